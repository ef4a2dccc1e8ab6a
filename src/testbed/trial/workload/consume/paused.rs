//! Processes a batch concurrently while the loop keeps calling `poll()` with its partitions paused, so that the handler
//! may take longer than `max.poll.interval.ms` (`KafkaConsumer`, "Detecting Consumer Failures").

use std::{pin::pin, time::Duration};

use super::{Next, Run, handle, next_offsets};

/// Timeout of a poll that returns no records.
const SHORT_POLL: Duration = Duration::from_millis(100);

impl Run {
    pub(super) async fn process_while_polling(&mut self) -> Next {
        let mut next = Next::Step;
        while !self.batch.is_empty() && matches!(next, Next::Step) {
            next = self.process_paused().await;
        }
        // A partition that was lost is not paused any more.
        let _ = self.consumer.resume(&self.consumer.paused());
        self.flush_output().await;
        next
    }

    async fn process_paused(&mut self) -> Next {
        let batch = std::mem::take(&mut self.batch);
        self.committed.1 += batch.len() as u64;
        let mut done = None;
        {
            let mut work = pin!(async {
                for record in &batch {
                    let sending = self.sending.as_mut();
                    let next = handle(&mut self.handler, &mut self.backoff, record, sending).await;
                    if !matches!(next, Next::Step) {
                        return next;
                    }
                }
                Next::Step
            });
            while done.is_none() {
                let _ = self.consumer.pause(&self.consumer.assignment());
                let mut poll = pin!(self.consumer.poll(SHORT_POLL));
                let polled = loop {
                    tokio::select! {
                        biased;
                        next = &mut work, if done.is_none() => done = Some(next),
                        polled = &mut poll => break polled,
                    }
                };
                match polled {
                    Ok(records) if records.is_empty() => {}
                    // A newly assigned partition may deliver records before it is paused. Each poll is its own event, because
                    // a rebalance may move the position before the next one.
                    Ok(records) => {
                        let delivered =
                            records.iter().map(|(at, record)| self.app.delivery(at, record));
                        self.batch.extend(self.app.record_poll(delivered.collect()));
                    }
                    Err(error) => self.app.recorder.error(&error),
                }
            }
        }
        if !self.batch.is_empty() {
            self.next = next_offsets(&self.batch);
        }
        done.unwrap_or(Next::Step)
    }
}
