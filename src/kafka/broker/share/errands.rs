//! Background work for share groups, which one task runs concurrently.

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::sync::mpsc;

use crate::{context::Context, prelude::*};

#[derive(Clone)]
pub(crate) struct Errands(mpsc::UnboundedSender<BoxFuture<'static, ()>>);

impl Errands {
    /// Starts the task, if the node has share groups.
    pub(crate) fn start(context: &Context) -> Self {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let own = context.clone();
        let task = async move {
            let mut under_way = FuturesUnordered::new();
            loop {
                tokio::select! {
                    biased;
                    () = own.shutdown.wait() => return,
                    Some(()) = under_way.next() => {}
                    Some(errand) = receiver.recv() => under_way.push(errand),
                }
            }
        };
        if context.config.has_share_groups() {
            context.tasks.spawn("share", Box::pin(task));
        }
        Errands(sender)
    }

    pub(crate) fn push(&self, errand: impl Future<Output = ()> + Send + 'static) {
        // The task stops with the broker.
        let _ = self.0.send(Box::pin(errand));
    }
}
