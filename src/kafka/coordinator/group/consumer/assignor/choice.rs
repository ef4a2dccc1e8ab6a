//! Selection of an assignor by name.

use super::{range, spec::GroupSpec, spread, uniform};
use crate::records::consumer::Partitions;

/// A server-side assignor that members can request with `group.remote.assignor`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Assignor {
    /// Balances the number of partitions per member, and moves as few as possible.
    Uniform,
    /// Gives each member a contiguous range of each topic, so that co-partitioned topics stay together.
    Range,
}

impl Assignor {
    pub const ALL: [Assignor; 2] = [Assignor::Uniform, Assignor::Range];

    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Assignor::ALL.into_iter().find(|assignor| assignor.name() == name)
    }

    /// Returns each member's partitions, in the order of [`GroupSpec::subscribers`].
    pub fn assign(self, spec: &GroupSpec<'_>) -> Vec<Partitions> {
        match self {
            Assignor::Uniform if spec.is_homogeneous => uniform::assign(spec),
            Assignor::Uniform => spread::assign(spec),
            Assignor::Range => range::assign(spec),
        }
    }
}
