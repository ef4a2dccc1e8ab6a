//! What every component of a node shares: clock, disk, tasks, configuration and metadata.

use std::{ops::Deref, sync::Arc};

use crate::{
    config::NodeConfig, current_config::CurrentConfig, events::Observer,
    metadata::store::MetadataStore, runtime::runtime::Runtime,
};

/// A cheaply cloneable handle to the node's shared state.
#[derive(Clone)]
pub struct Context(Arc<ContextInner>);

/// The state that a [`Context`] points to.
pub struct ContextInner {
    pub runtime: Arc<Runtime>,
    /// The static configuration.
    pub config: Arc<NodeConfig>,
    /// The static configuration with dynamic changes applied.
    pub current_config: Arc<CurrentConfig>,
    pub events: Arc<dyn Observer>,
    pub metadata: Arc<MetadataStore>,
}

impl From<ContextInner> for Context {
    fn from(inner: ContextInner) -> Self {
        Context(Arc::new(inner))
    }
}

impl PartialEq for Context {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Deref for Context {
    type Target = ContextInner;

    fn deref(&self) -> &ContextInner {
        &self.0
    }
}

/// Lets components write `context.now()` and `context.disk`.
impl Deref for ContextInner {
    type Target = Runtime;

    fn deref(&self) -> &Runtime {
        &self.runtime
    }
}
