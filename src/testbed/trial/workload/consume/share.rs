//! Runs the program of a share group's member.

use std::sync::Arc;

use retrial_client::ShareConsumer;
use retrial_env::Env;
use retrial_history::{ProgramEvent, Settlement};
use retrial_machines::Exit;
use retrial_plan::{LoopStep, OnError};

use super::super::{
    handle::{Handler, PolledRecord},
    pace::Backoff,
};
use super::{CLOSE_TIMEOUT, ConsumerApp, Next, POLL_TIMEOUT};

struct Run {
    app: Arc<ConsumerApp>,
    consumer: ShareConsumer,
    handler: Handler,
    batch: Vec<PolledRecord>,
    /// True if the last poll returned records.
    busy: bool,
    backoff: Backoff,
}

pub(super) async fn run(app: Arc<ConsumerApp>, env: &Env, topics: &[String]) -> Exit {
    let topics = topics.iter().map(|topic| topic.as_str().into()).collect();
    let observer = Arc::new(app.recorder.clone());
    let mut run = Run {
        consumer: ShareConsumer::new(
            env,
            &app.bootstrap,
            app.config.clone(),
            topics,
            Some(observer),
        ),
        handler: Handler::new(&app, env, "app"),
        app: Arc::clone(&app),
        batch: Vec::new(),
        busy: false,
        backoff: Backoff::default(),
    };
    let mut exit = Exit::Graceful;
    'round: while !app.control.is_stopping() {
        for step in &app.app.steps {
            match run.step(*step).await {
                Next::Step => {}
                Next::PollAgain | Next::Idle | Next::Abort => continue 'round,
                Next::End(exit) => return exit,
                Next::Close => {
                    exit = Exit::Failed;
                    break 'round;
                }
            }
        }
    }
    if app.app.commit_on_close {
        run.consumer.commit_sync().await;
    }
    run.consumer.close(CLOSE_TIMEOUT).await;
    app.recorder.record(None, ProgramEvent::ConsumerClosed);
    exit
}

impl Run {
    async fn step(&mut self, step: LoopStep) -> Next {
        match step {
            LoopStep::Poll => return self.poll().await,
            LoopStep::Process | LoopStep::ProcessThenCommit => {
                return self.process(step == LoopStep::ProcessThenCommit).await;
            }
            LoopStep::Commit => self.consumer.commit_sync().await,
            LoopStep::CommitAsync => self.consumer.commit_async(),
            _ => unreachable!("a scenario with {step:?} in a share group is rejected"),
        }
        Next::Step
    }

    async fn poll(&mut self) -> Next {
        let records = match self.consumer.poll(POLL_TIMEOUT).await {
            Ok(records) => records,
            Err(error) => {
                self.app.recorder.error(&error);
                self.backoff.wait(&*self.handler.clock).await;
                return self.after_error().unwrap_or(Next::PollAgain);
            }
        };
        // An empty poll is an event only if it follows one with records.
        if std::mem::replace(&mut self.busy, !records.is_empty()) || self.busy {
            let records: Vec<_> =
                records.iter().map(|it| self.app.delivery(&it.partition, &it.record)).collect();
            self.batch = self.app.record_poll(records);
        }
        if self.busy { Next::Step } else { Next::PollAgain }
    }

    /// Returns how the program ends after an error, if it does.
    fn after_error(&self) -> Option<Next> {
        match self.app.app.on_error {
            OnError::Crash => Some(Next::End(Exit::Died)),
            OnError::Close => Some(Next::Close),
            _ => None,
        }
    }

    /// Handles the batch. In the explicit mode the program acknowledges each record.
    async fn process(&mut self, commits_each: bool) -> Next {
        for record in std::mem::take(&mut self.batch) {
            let has_failed = self.handler.handle(&record, None).await.is_err();
            if let Some(end) = self.after_error().filter(|_| has_failed) {
                return end;
            }
            let how = match self.app.app.on_error {
                OnError::Release if has_failed => Settlement::Released,
                OnError::Reject if has_failed => Settlement::Rejected,
                _ => Settlement::Accepted,
            };
            if self.app.config.share.is_explicit {
                self.consumer.acknowledge(&record.partition, record.offset, how);
            }
            if commits_each {
                self.consumer.commit_sync().await;
            }
        }
        Next::Step
    }
}
