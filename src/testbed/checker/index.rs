//! Joins the model of a history with that of its replicas.

use std::{ops::Deref, sync::Arc};

use retrial_history::{ClientEvent, History, ProgramEvent};
use retrial_invariants::Invariants;
pub(crate) use retrial_model::{A_MINUTE, Acked, Commit, FinalLog, first_after};
use retrial_model::{HiddenWork, Model, NoEnd};
use retrial_types::TopicPartition;

use super::faults::FaultModel;

/// The history and the tables that all checkers use.
pub struct Index<'a> {
    model: Model<'a>,
    pub(super) fault_model: FaultModel,
    pub(super) invariants: Invariants<'a>,
}

impl<'a> Deref for Index<'a> {
    type Target = Model<'a>;

    fn deref(&self) -> &Model<'a> {
        &self.model
    }
}

impl<'a> Index<'a> {
    /// Builds all tables.
    pub fn of(history: &'a History) -> Self {
        let model = Model::of(history);
        Index { fault_model: FaultModel::of(&model), model, invariants: Invariants::of(history) }
    }

    pub(super) fn is_of(partition: &TopicPartition, of: &str) -> bool {
        Model::is_of(partition, of)
    }

    /// Says why the history does not show on which records a group, or a member, has worked; `None` if it does.
    pub(super) fn hidden_work(&self, of: &str) -> Option<String> {
        let name = self.group_of(of).unwrap_or(of);
        Some(match self.model.hidden_work(of)? {
            HiddenWork::NoEffect => format!(
                "the program of {name} does not show its work. Say with `effect` how to see it"
            ),
            HiddenWork::Uncertain(event) => match (event.kind.program(), event.kind.client()) {
                (Some(ProgramEvent::Uncertain { reason, .. }), _) => reason.to_string(),
                (_, Some(ClientEvent::Error { message, .. })) => {
                    format!("{message}. See `retrial explain effect`")
                }
                _ => return None,
            },
            HiddenWork::NothingMatched => {
                format!("{name} has committed records, and did nothing that its `effect` describes")
            }
        })
    }

    /// Returns why guarantees that need the end of the trial cannot be judged.
    pub(super) fn no_end(&self) -> Option<Arc<str>> {
        Some(match self.model.no_end()? {
            NoEnd::Limit(what) => format!("the trial did not come to its end: {what}").into(),
            NoEnd::Crashed => "the trial crashed".into(),
            NoEnd::NotReadBack => "the logs were not read back".into(),
        })
    }
}
