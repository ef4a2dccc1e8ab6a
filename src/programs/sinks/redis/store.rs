//! A primary and its replicas, over all their runs. They hold one set of data, so a failover is like a restart.

use retrial_env::Lock;
use retrial_history::NodeName;

use super::keyspace::Keyspace;
use crate::context::Context;

pub(super) struct Store {
    /// The first primary. All outputs are its events, so that a key stays the same entry after a failover.
    pub name: NodeName,
    /// The server that was promoted last.
    pub primary: Lock<NodeName>,
    /// True if that has become a replica since. Any server that is not one then succeeds it.
    pub is_demoted: Lock<bool>,
    /// The machine that has sent something to the primary since the last observation.
    pub sender: Lock<Option<NodeName>>,
    keyspace: Lock<Keyspace>,
    context: Context,
}

impl Store {
    /// `is_named` is true if its destinations have to be told from those of another store.
    pub fn new(context: &Context, name: &str, is_named: bool) -> Self {
        let suffix = if is_named { format!(" in {name}") } else { String::new() };
        Store {
            name: name.into(),
            primary: Lock::new(name.into()),
            is_demoted: Lock::default(),
            sender: Lock::default(),
            keyspace: Lock::new(Keyspace::new(name.into(), suffix, context.decoder())),
            context: context.clone(),
        }
    }

    /// Uses the keyspace, and then records its outputs.
    pub fn with<T>(&self, act: impl FnOnce(&mut Keyspace) -> T) -> T {
        let result = act(&mut self.keyspace.lock());
        let outputs = std::mem::take(&mut self.keyspace.lock().outputs);
        for output in outputs {
            self.context.record(&self.name, None, output);
        }
        result
    }
}
