//! One run of MariaDB, from its start until its machine stops.

use std::{io, path::Path, sync::Arc};

use retrial_env::{Env, Stream};
use retrial_sim::Endpoint;

use super::connection::{Connection, Running};
use super::dialogue::MysqlDialogue;
use super::monitor::Monitor;
use super::packet::command::{CLOSE, QUIT};
use crate::relational::database::Databases;
use crate::relational::servers::{Run, Statement};
use crate::{server::Server, view::Table};

pub(super) struct Relay {
    monitor: Monitor,
    running: Running,
}

impl Run for Relay {
    type Dialogue = MysqlDialogue;

    fn is_one_way(bytes: &[u8]) -> bool {
        matches!(bytes, [1, 0, 0, 0, QUIT] | [5, 0, 0, 0, CLOSE, _, _, _, _])
    }

    fn new(
        server: Arc<Server>,
        databases: Arc<Databases>,
        env: Env,
        data: &Path,
        last: Option<&Self>,
    ) -> Arc<Self> {
        // All databases of a server share one log, so they are recorded as one.
        let monitor = Monitor::new(
            server,
            Arc::clone(&databases.main),
            env,
            data,
            last.map(|it| &it.monitor),
        );
        Arc::new(Relay { monitor, running: Running::default() })
    }

    async fn recover(&self) {
        self.monitor.observe().await;
    }

    async fn forward(&self, mut client: Stream, machine: &str) -> io::Result<()> {
        let mut server = self.monitor.connect().await?;
        if let Some((inner, outer)) = Endpoint::of(&mut server).zip(Endpoint::of(&mut client)) {
            inner.peer().delegate_timeouts(&outer);
        }
        Connection::new(&self.monitor, &self.running, machine, client, server).run().await
    }

    async fn refresh(&self) -> bool {
        self.monitor.try_observe().await.is_ok() || self.monitor.try_observe().await.is_ok()
    }

    async fn running_statement(&self) -> Option<Statement> {
        if self.refresh().await {
            self.running.first()
        } else {
            Some(Statement::Unknown("it accepts no session".into()))
        }
    }

    async fn query(&self, query: &str) -> io::Result<Table> {
        self.monitor.query(query).await
    }
}
