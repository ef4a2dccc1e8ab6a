//! Counts the situations in which clients usually go wrong, so that a sweep can say which of them it never tested.

use retrial_plan::Plan;
use retrial_verdicts::CoverageGoal::{self, *};
use retrial_verdicts::Trial;

struct Situation {
    /// Its name in JSON.
    id: &'static str,
    name: &'static str,
    /// A trial has it if it reaches one of these.
    goals: &'static [CoverageGoal],
    /// True if the plan's cluster and clients can have it at all.
    is_possible: fn(&Plan) -> bool,
}

const SITUATIONS: [Situation; 5] = [
    Situation {
        id: "crash-between-work-and-commit",
        name: "a crash between work and commit",
        goals: &[MemberKilledBetweenProcessingAndCommit],
        is_possible: |plan| !(plan.groups.is_empty() && plan.readers.is_empty()),
    },
    Situation {
        id: "zombie",
        name: "a zombie",
        goals: &[ProcessedAfterLosingThePartition],
        is_possible: |plan| !plan.groups.is_empty(),
    },
    Situation {
        id: "rebalance-with-work-in-hand",
        name: "a rebalance with work in hand",
        goals: &[RebalanceWithUnfinishedRecords],
        is_possible: |plan| !plan.groups.is_empty(),
    },
    Situation {
        id: "resend",
        name: "a resend",
        goals: &[BatchRetried, RecordResent],
        is_possible: |plan| !plan.producers.is_empty(),
    },
    Situation {
        id: "new-leader-with-send-in-flight",
        name: "a new leader with a send in flight",
        goals: &[LeaderMovedDuringSend],
        is_possible: |plan| !plan.producers.is_empty(),
    },
];

/// The number of trials that had each situation.
#[derive(Clone, Debug, Default)]
pub(super) struct Situations([usize; SITUATIONS.len()]);

impl Situations {
    pub(super) fn add(&mut self, trial: &Trial) {
        for (count, situation) in self.0.iter_mut().zip(&SITUATIONS) {
            *count += usize::from(situation.goals.iter().any(|goal| trial.reached.contains(goal)));
        }
    }

    fn possible(&self, plan: &Plan) -> impl Iterator<Item = (&'static Situation, usize)> {
        SITUATIONS.iter().zip(self.0).filter(|(it, count)| *count > 0 || (it.is_possible)(plan))
    }

    /// Returns the id and the count of each that the plan can have.
    pub(super) fn counts(&self, plan: &Plan) -> impl Iterator<Item = (&'static str, usize)> {
        self.possible(plan).map(|(situation, count)| (situation.id, count))
    }

    /// Returns `reached: a zombie (3 trials), ...` and `never reached: a resend`, each unless it would be empty.
    pub(super) fn lines(&self, plan: &Plan) -> Vec<String> {
        let (mut reached, mut never) = (Vec::new(), Vec::new());
        for (Situation { name, .. }, count) in self.possible(plan) {
            match count {
                0 => never.push((*name).to_owned()),
                _ => reached.push(format!("{name} ({})", super::text::count(count, "trial"))),
            }
        }
        let lists = [("reached", reached), ("never reached", never)].into_iter();
        let lists = lists.filter(|(_, names)| !names.is_empty());
        lists.map(|(label, names)| format!("{label}: {}", names.join(", "))).collect()
    }
}
