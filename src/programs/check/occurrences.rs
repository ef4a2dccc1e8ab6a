//! Aims faults at each occurrence of a point, since each may have error handling of its own.
//!
//! For each sample, a round without faults ends with that sample, and shows which calls follow it. So the occurrences are
//! observed under the load with which a fault then meets them, however the program batches or delays its work.

use crate::attempt::Tried;
use crate::faults::Injection;
use crate::points::Point;
use crate::rounds::Round;
use crate::space::{Fault, Load, Sample};
use crate::stage::Stage;

/// The most occurrences of a point that get rounds of their own.
pub(crate) const MAX_OCCURRENCES: usize = 6;

/// The points that follow each sample, in the order in which the samples are sent.
pub(crate) struct Occurrences(Vec<(Sample, Vec<Point>)>);

impl Occurrences {
    /// Returns the rounds that show them.
    pub fn observing(stage: &Stage) -> Vec<Round> {
        let ending = |last| Round { faults: Vec::new(), load: Load::Until(last) };
        stage.samples().into_iter().map(ending).collect()
    }

    /// Takes them from the results of those rounds, which may be among others.
    pub fn of(tried: &[Tried]) -> Occurrences {
        let observed = tried.iter().filter_map(|tried| match tried.round() {
            Round { faults, load: Load::Until(last) } if faults.is_empty() => {
                Some((*last, tried.points.clone()))
            }
            _ => None,
        });
        let mut all = Vec::from_iter(observed);
        all.sort_by_key(|(sample, _)| *sample);
        Occurrences(all)
    }

    /// Returns a round that ends at this fault for each occurrence of its point.
    fn each<'s>(&'s self, fault: &'s Injection) -> impl Iterator<Item = Round> + 's {
        self.0.iter().flat_map(move |(sample, points)| {
            let point = points.iter().find(|point| point.kind == fault.point.kind);
            let times = point.map_or(0, |point| point.times);
            (1..=times).map(move |count| Round::of(fault, count, Load::Until(*sample)))
        })
    }

    /// Aims a round that ends at its fault at the first sample that reaches its point. If none does, it gets a longer load.
    pub fn aimed(&self, round: Round) -> Round {
        let fault = &round.faults[0];
        let first = || self.each(fault).next().unwrap_or_else(|| Round::of(fault, 1, Load::Steady));
        if round.load.ends_at_fault() { first() } else { round }
    }

    /// Returns the rounds of a fault for the occurrences of its point, up to the limit, and one with a batch. Each
    /// request of that one can fail with another status.
    pub fn rounds_of(&self, fault: &Injection, stage: &Stage) -> Vec<Round> {
        let mut all = Vec::from_iter(self.each(fault).take(MAX_OCCURRENCES));
        let count = all.len() as u64;
        // A later sample may overtake the retry of a write.
        if fault.fault == Fault::Error && fault.point.is_write && self.0.len() > 1 {
            all.extend((1..=count).map(|count| Round::of(fault, count, Load::Trickle)));
        }
        all.extend((count > 0).then(|| Round::of(&fault.with_each_status(stage), 1, Load::Batch)));
        all
    }

    /// Says which occurrences of a fault's point are beyond the limit, if any are.
    pub fn gap(&self, fault: &Injection) -> Option<String> {
        let point = &fault.point;
        self.each(fault).nth(MAX_OCCURRENCES)?;
        Some(format!("faults at more than {MAX_OCCURRENCES} occurrences of a point ({point})"))
    }
}
