//! The surroundings that every part of a node shares: clock, disk, tasks, settings, metadata.

use std::{ops::Deref, sync::Arc};

use crate::{
    config::NodeConfig, current_config::CurrentConfig, events::Observer,
    metadata::store::MetadataStore, runtime::runtime::Runtime,
};

/// The surroundings of a part. All clones are the same.
#[derive(Clone)]
pub struct Context(Arc<Surroundings>);

/// The parts behind a [`Context`].
pub struct Surroundings {
    pub runtime: Arc<Runtime>,
    /// The settings of the node's start.
    pub config: Arc<NodeConfig>,
    /// The same with the changes since then.
    pub current_config: Arc<CurrentConfig>,
    pub events: Arc<dyn Observer>,
    pub metadata: Arc<MetadataStore>,
}

impl From<Surroundings> for Context {
    fn from(surroundings: Surroundings) -> Self {
        Context(Arc::new(surroundings))
    }
}

impl PartialEq for Context {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Deref for Context {
    type Target = Surroundings;

    fn deref(&self) -> &Surroundings {
        &self.0
    }
}

/// So `context.now()` and `context.disk` are those of the runtime.
impl Deref for Surroundings {
    type Target = Runtime;

    fn deref(&self) -> &Runtime {
        &self.runtime
    }
}
