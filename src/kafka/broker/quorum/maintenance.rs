//! Snapshot maintenance in the quorum task: installing fetched snapshots, writing local ones, and retention.

use crate::prelude::*;
use crate::{
    quorum::{
        reconcile::advance_log_start,
        snapshots::write_local,
        task::{Stopped, Task},
    },
    storage::removal::{remove_deleted, remove_later},
};

impl Task {
    /// Replaces the log with a fetched snapshot. The new log start is durable before anything is removed.
    pub(super) async fn install(&mut self, snapshot: OffsetAndEpoch) -> Result<(), Stopped> {
        let completed = self.snapshots.complete_fetched(snapshot).await;
        self.check(completed)?;
        let contents = self.check(self.snapshots.contents(snapshot))?;
        self.parts.context.metadata.log.set_pending_start(snapshot.offset);
        self.parts.checkpoints.store_log_starts().await;
        let emptied = {
            let now = self.parts.context.wall_time();
            self.parts.context.metadata.log.lock().truncate_fully_and_start_at(snapshot.offset, now)
        };
        self.check(emptied)?;
        self.observe_log(LogChange::Restarted { offset: snapshot.offset });
        self.forget_before(snapshot).await?;
        self.parts.context.metadata.load_snapshot(self.parts.context.now(), snapshot, contents);
        tracing::info!(broker = self.parts.context.config.broker_id.0, %snapshot, "snapshot installed");
        self.log_changed = true;
        Ok(())
    }

    /// Starts writing a local snapshot, unless it already exists or does not end after the log start.
    pub(super) fn write_snapshot(&mut self, id: OffsetAndEpoch, contents: Bytes) {
        let (start, dir) = {
            let log = self.parts.context.metadata.log.lock();
            (log.start_offset(), log.dir().to_owned())
        };
        if id.offset <= start || self.snapshots.size(id).is_some() {
            return self.parts.context.metadata.on_snapshot_written();
        }
        let disk = Arc::clone(&self.parts.context.disk);
        let written = async move { (id, write_local(disk, dir, id, contents).await) };
        self.writing = Some(Box::pin(written));
    }

    pub(super) fn on_snapshot_written(
        &mut self,
        id: OffsetAndEpoch,
        written: Result<u64, LogError>,
    ) -> Result<(), Stopped> {
        self.writing = None;
        let added = written.and_then(|size| self.snapshots.add(id, size));
        self.check(added)?;
        self.parts.context.metadata.on_snapshot_written();
        tracing::info!(broker = self.parts.context.config.broker_id.0, snapshot = %id, "snapshot written");
        Ok(())
    }

    /// Enforces retention: removes the oldest snapshot and the records before the next one, until the limits are met.
    pub(super) async fn clean(&mut self) -> Result<(), Stopped> {
        let context = self.parts.context.clone();
        let log = &context.metadata.log;
        loop {
            let now = self.parts.context.wall_time();
            let next = {
                let mut log = log.lock();
                let next =
                    self.snapshots.next_start(log.size(), now, &context.config.broker.metadata_log);
                let committed = log.start_offset()..=log.high_watermark();
                let Some(next) = next.filter(|next| committed.contains(&next.offset)) else {
                    return Ok(());
                };
                let raised = advance_log_start(&mut log, next.offset);
                drop(log);
                self.check(raised)?;
                next
            };
            self.parts.checkpoints.store_log_starts().await;
            let deleted = log.lock().delete_below_start();
            self.check(deleted)?;
            self.forget_before(next).await?;
            remove_deleted(&self.parts.context, &mut log.lock());
            tracing::info!(broker = context.config.broker_id.0, start = %next, "metadata log cleaned");
            self.log_changed = true;
        }
    }

    /// Removes the snapshots before `start`. Syncs the directory, so that deleted files do not reappear after a crash.
    async fn forget_before(&mut self, start: OffsetAndEpoch) -> Result<(), Stopped> {
        let forgotten = self.snapshots.forget_before(start);
        let forgotten = self.check(forgotten)?;
        let (dir, delay) = {
            let log = self.parts.context.metadata.log.lock();
            (log.dir().to_owned(), log.config().file_delete_delay)
        };
        let context = &self.parts.context;
        let synced = context.disk.sync_dir(&dir).await;
        self.check(synced.map_err(|source| LogError::Io { action: "sync", path: dir, source }))?;
        if !forgotten.is_empty() {
            remove_later(context, forgotten, delay);
        }
        Ok(())
    }
}
