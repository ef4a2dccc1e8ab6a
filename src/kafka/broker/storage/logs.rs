//! The logs of this node's partitions.

use crate::prelude::*;
use crate::{
    context::Context, partition::partitions::Partitions, storage::checkpoints::Checkpoints,
};

/// A cheaply cloneable handle to the partitions and their checkpoints.
#[derive(Clone)]
pub struct Logs {
    pub context: Context,
    pub partitions: Arc<Partitions>,
    pub checkpoints: Arc<Checkpoints>,
}
