//! Whether the cluster has started, as one of its brokers sees it.
//!
//! A program that starts all brokers together waits for this before it tells clients where they are. It asks each
//! broker, because each applies the metadata with its own lag, and a client may ask any of them. This is about the
//! start: a broker that has seen the others does not report when one of them stops.

use crate::{context::Context, node::Node, prelude::*, runtime::signal::Signal};

/// The cluster's start as one broker sees it, also while the broker runs.
pub struct Readiness {
    context: Context,
    listening: Arc<Signal<bool>>,
}

impl Node {
    /// Returns a handle that tells when the node serves clients.
    pub fn readiness(&self) -> Readiness {
        Readiness { context: self.basis.context.clone(), listening: Arc::clone(&self.listening) }
    }
}

impl Readiness {
    /// Waits until clients can connect to the broker. Waits forever if the broker stops before.
    pub async fn wait(&self) {
        self.listening.wait_for(|is_listening| is_listening).await;
    }

    /// Waits until the broker serves clients and has applied metadata in which all brokers are unfenced. Only then they
    /// lead partitions and get replicas.
    pub(super) async fn wait_for_brokers(&self) {
        self.context.metadata.wait_until_open().await;
        self.context.metadata.wait_until(|image| self.fenced_in(image).next().is_none()).await;
    }

    /// Returns the brokers for which this one waits: those that are not unfenced as far as it knows, and of a cluster in
    /// several processes only itself.
    pub fn awaited(&self) -> Vec<BrokerId> {
        let config = &self.context.config;
        let image = self.context.metadata.applied_image();
        self.fenced_in(&image).filter(|id| config.one_process || *id == config.broker_id).collect()
    }

    fn fenced_in(&self, image: &Image) -> impl Iterator<Item = BrokerId> {
        let all = self.context.config.brokers.iter().map(|broker| broker.id);
        all.filter(|id| image.broker(*id).is_none_or(|broker| broker.fenced))
    }
}
