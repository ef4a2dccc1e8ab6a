//! Counts what a check has tried against the space, and says what it has not.

use retrial_report::count;
use retrial_types::SortedMap;
use serde::Serialize;
use serde_json::{Value, json};

use crate::options::Options;
use crate::rounds::Round;
use crate::space::{Dimension, Fault};
use crate::stage::Stage;

/// How many rounds there are, and in how many the faults were injected.
#[derive(Clone, Copy, Default, Debug, Serialize)]
pub(crate) struct Share {
    pub planned: usize,
    pub tried: usize,
}

/// What a check has tried.
#[derive(Default, Debug)]
pub(crate) struct Coverage {
    pub points: Vec<String>,
    /// The faults that apply to the programs.
    pub faults: SortedMap<Fault, Share>,
    pub pairs: Share,
    /// The faults that were injected as the second of a pair.
    pub seconds: retrial_types::SortedSet<Fault>,
    pub random: usize,
    /// The single faults that could not be injected.
    pub missed: Vec<Round>,
    /// The long faults that were left out, because the same fault fails the check when it is short.
    pub implied: usize,
    /// What else was not tried, as noun phrases.
    pub gaps: Vec<String>,
}

impl Coverage {
    /// Notes what the input of a stage leaves out. `unpaced` says why it is not sent in rounds.
    pub fn add_input(&mut self, stage: &Stage, unpaced: Option<&str>) {
        self.gaps.extend(
            unpaced.map(|why| format!("other loads, and fresh input after each fault ({why})")),
        );
        if !stage.unreached.is_empty() {
            self.gaps.push(format!(
                "fresh input in {} (too few keys belong there)",
                stage.unreached.join(", ")
            ));
        }
        if stage.plan.run.paced && stage.has_totals() {
            let records = crate::stage::RECORDS;
            self.gaps.push(format!("aborted records, and a backlog of more than {records} (a total is not known for those)"));
        }
    }

    pub fn singles(&self) -> Share {
        let sum = |of: fn(&Share) -> usize| self.faults.values().map(of).sum();
        Share { planned: sum(|it| it.planned), tried: sum(|it| it.tried) }
    }

    fn untried(&self, options: &Options) -> Vec<String> {
        let missed = self
            .missed
            .iter()
            .flat_map(|it| &it.faults)
            .map(|it| format!("{it}, which did not fire"));
        let others = [
            (
                !options.only.is_empty() || !options.skip.is_empty(),
                "the faults that --only or --skip excludes",
            ),
            (options.shard.count > 1, "the faults of other shards"),
            (self.implied > 0, "the longer forms of faults that fail the check"),
            (self.pairs.planned > options.pairs, "further pairs (--pairs)"),
            (true, "further timings and combinations (--for)"),
        ];
        self.gaps
            .iter()
            .cloned()
            .chain(missed)
            .chain(others.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()))
            .collect()
    }

    pub fn text(&self, options: &Options) -> String {
        let Share { planned, tried } = self.singles();
        let random =
            (self.random > 0).then(|| format!(" Then {}.", count(self.random, "random round")));
        let mut text = format!(
            "Tried {tried} of {} at {}, and {} of {}.{}\n",
            count(planned, "fault"),
            count(self.points.len(), "point"),
            self.pairs.tried,
            count(self.pairs.planned, "pair"),
            random.unwrap_or_default()
        );
        let mut line = |head: &str, items: Vec<String>, separator| {
            text.extend(
                (!items.is_empty()).then(|| format!("    {head:10}  {}\n", items.join(separator))),
            );
        };
        for dimension in Dimension::ALL {
            let own = self
                .faults
                .iter()
                .filter(|(it, share)| it.entry().dimension == dimension && share.tried > 0);
            let items = own.map(|(fault, Share { planned, tried })| match tried < planned {
                true => format!("{} ({tried} of {planned})", fault.entry().id),
                false => fault.entry().id.to_owned(),
            });
            line(&format!("{dimension:?}"), items.collect(), ", ");
        }
        let ids = |tried| {
            Fault::all()
                .filter(move |it| {
                    self.faults.get(it).map(|it| it.tried) == tried
                        && options.allows(*it)
                        && !self.seconds.contains(it)
                })
                .map(|it| it.entry().id.to_owned())
        };
        line("In pairs", self.seconds.iter().map(|it| it.entry().id.to_owned()).collect(), ", ");
        line("No target", ids(None).collect(), ", ");
        let unused = Some(ids(Some(0)).collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty());
        line("Not tried", unused.into_iter().chain(self.untried(options)).collect(), "; ");
        text
    }

    pub fn json(&self, options: &Options) -> Value {
        let space = Fault::all().map(|fault| {
            let Share { planned, tried } = self.faults.get(&fault).copied().unwrap_or_default();
            let dimension = format!("{:?}", fault.entry().dimension).to_lowercase();
            json!({ "fault": fault.entry().id, "dimension": dimension, "planned": planned, "tried": tried })
        });
        json!({ "space": space.collect::<Vec<_>>(), "random": self.random, "untried": self.untried(options) })
    }
}
