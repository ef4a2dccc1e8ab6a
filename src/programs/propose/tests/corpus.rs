//! Proposes contracts for recorded programs, and judges their trials. `benches/corpus/README.md` describes the recordings.

#![allow(clippy::disallowed_methods, reason = "the files are the test's own")]

use std::{
    collections::BTreeSet,
    fmt, fs,
    path::Path,
    sync::{
        LazyLock, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use retrial_env::WallTime;
use retrial_plan::Guarantee;
use serde::Deserialize;

use super::*;
use retrial_attribution::recording::Fact;

#[derive(Deserialize)]
pub(super) struct Recorded {
    #[serde(skip)]
    pub name: String,
    plan: Arc<Plan>,
    /// The groups and callers.
    names: Vec<String>,
    planted: PlantedIds,
    /// Two serial runs, and one with a backlog.
    pub runs: [Recording; 3],
    /// The last two of those runs are added to them.
    pub trials: Vec<Trial>,
    #[serde(skip)]
    pub specs: BTreeMap<String, Arc<Spec>>,
}

#[derive(Clone, Deserialize)]
pub(super) struct Trial {
    pub variant: String,
    pub plan: Arc<Plan>,
    pub recording: Recording,
    pub logs: Logs,
    /// Whether each guarantee has held, by the ledger that the program keeps.
    ledger: Vec<(String, Guarantee, bool)>,
}

/// What is wrong in a trial, with the first example of each kind.
#[derive(Default, Debug)]
pub(super) struct Verdict {
    pub missing: Option<String>,
    pub duplicate: Option<String>,
    pub unexpected: Option<String>,
    pub unknown: Option<String>,
    /// By their patches, without those that concern only duplicates.
    pub questions: BTreeMap<String, String>,
    pub may_have_duplicate: bool,
}

impl Verdict {
    pub fn passes(&self) -> bool {
        self.questions.is_empty() && [&self.missing, &self.unexpected, &self.unknown] == [&None; 3]
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Verdict { missing, duplicate, unexpected, unknown, questions, .. } = self;
        let kinds = [
            ("missing", missing),
            ("duplicate", duplicate),
            ("unexpected", unexpected),
            ("unknown", unknown),
        ];
        let kinds =
            kinds.into_iter().filter(|(_, example)| example.is_some()).map(|(kind, _)| kind);
        let all = Vec::from_iter(kinds.chain(questions.keys().map(String::as_str)));
        f.write_str(&if all.is_empty() { "ok".into() } else { all.join(", ") })
    }
}

/// Maps the items on all cores.
pub(super) fn in_parallel<T: Sync, R: Send + Sync>(
    items: &[T],
    map: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let (next, results) =
        (AtomicUsize::new(0), Vec::from_iter(items.iter().map(|_| OnceLock::new())));
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                let indices = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                for index in indices.take_while(|index| *index < items.len()) {
                    results[index].get_or_init(|| map(&items[index]));
                }
            });
        }
    });
    results.into_iter().filter_map(OnceLock::into_inner).collect()
}

/// `RETRIAL_CORPUS` selects the recordings whose names contain it, and shows their details.
fn selection() -> Option<String> {
    std::env::var("RETRIAL_CORPUS").ok()
}

pub(super) static CORPUS: LazyLock<Vec<Recorded>> = LazyLock::new(|| {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/corpus");
    let files = fs::read_dir(&directory)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut files =
        Vec::from_iter(files.filter(|name| name.contains(&selection().unwrap_or_default())));
    files.sort();
    let all = in_parallel(&files, |file| {
        let json = zstd::decode_all(fs::File::open(directory.join(file)).unwrap()).unwrap();
        let mut programs: Vec<Recorded> = serde_json::from_slice(&json).expect(file);
        for (program, number) in programs.iter_mut().zip(1..) {
            program.name = file.replace(".json.zst", &format!(" {number}"));
            program.prepare();
        }
        programs
    });
    all.into_iter().flatten().collect()
});

impl Recorded {
    fn prepare(&mut self) {
        let Recorded { plan, planted, .. } = &*self;
        let all = self.names.iter().map(|name| {
            let read = |run: usize| SerialRun::of(&self.runs[run], plan, name);
            let mut runs = [read(0), read(1)];
            let spec = propose(plan, name, planted, &mut runs, &|| read(2)).into_spec(
                plan,
                name,
                &mut runs[0],
            );
            (name.clone(), Arc::new(spec))
        });
        self.specs = all.collect();
        for (variant, run) in ["second run", "backlog"].into_iter().zip(&self.runs[1..]) {
            let copies = run.aborted.keys().map(|record| (record.clone(), 0)).collect();
            // A trial begins when the first run does.
            let mut run = run.clone();
            let later =
                (SerialRun::SECOND_START.0 - WallTime::SIMULATION_START.0) as u64 * 1_000_000;
            run.observations
                .iter_mut()
                .filter(|_| variant == "second run")
                .for_each(|own| own.at += later);
            self.trials.push(Trial {
                variant: variant.into(),
                plan: Arc::clone(&self.plan),
                recording: run,
                logs: Logs { copies, ..Logs::default() },
                ledger: Vec::new(),
            });
        }
    }

    /// Returns the verdict on all groups and callers. Like the checkers, it counts the events that the judge derives.
    pub fn judge(&self, trial: &Trial) -> Verdict {
        let mut attribution = Attribution::new(
            &trial.plan,
            &self.specs,
            |name| self.planted.contract(&trial.plan, name),
            PATCHES,
        );
        let observations = trial.recording.observations.iter();
        let mut derived =
            Vec::from_iter(observations.flat_map(|observed| attribution.apply(observed)));
        derived.extend(attribution.finish(&trial.logs));
        let mut verdict = Verdict::default();
        for (name, spec) in &self.specs {
            if spec.setup.problem.is_some() {
                verdict.unknown.clone_from(&spec.setup.problem);
                continue;
            }
            let mut tally = Tally::new(trial, name, spec);
            let own = derived.iter().filter(|derived| is_of(trial, name, &derived.node));
            own.for_each(|derived| tally.add(&derived.event, &mut verdict));
            tally.conclude(&mut verdict);
        }
        verdict
    }
}

fn is_of(trial: &Trial, name: &str, node: &str) -> bool {
    let machine = retrial_attribution::recording::machine_of(node);
    node == name || trial.plan.group_of(machine).is_some_and(|(group, _)| group == name)
}

/// A producer or a caller, and a number.
type InputId = (Arc<str>, u64);

fn id(record: &RecordId) -> InputId {
    (record.producer.clone(), record.number)
}

struct Tally<'t> {
    trial: &'t Trial,
    name: &'t str,
    spec: &'t Spec,
    expected: BTreeMap<InputId, Option<&'t Vec<usize>>>,
    waived: BTreeSet<InputId>,
    /// The input that each record in a retry topic continues.
    originals: BTreeMap<InputId, InputId>,
    actual: BTreeMap<(InputId, usize), i64>,
}

impl<'t> Tally<'t> {
    fn new(trial: &'t Trial, name: &'t str, spec: &'t Spec) -> Self {
        let (setup, mut expected, mut waived) = (&spec.setup, BTreeMap::new(), BTreeSet::new());
        let reads = |topic| {
            trial.recording.groups.get(name).is_some_and(|group| group.inputs.contains(topic))
        };
        for Observation { node, fact, .. } in &trial.recording.observations {
            match fact {
                Fact::Sent(record @ RecordId { producer, number, .. }, topic)
                    if reads(topic) && trial.logs.copies(record) > 0 =>
                {
                    let is_required = trial.logs.is_required(name, producer, *number);
                    waived.extend((!is_required).then(|| id(record)));
                    expected.insert(
                        id(record),
                        setup.owed_by(producer, *number).or(setup.owed_by_topic.get(topic)),
                    );
                }
                Fact::Accepted(Some(number)) if **node == *name => {
                    expected.insert((node.clone(), *number), setup.owed_by(node, *number));
                }
                Fact::Irregular(record, _) => _ = waived.insert(id(record)),
                _ => {}
            }
        }
        Tally {
            trial,
            name,
            spec,
            expected,
            waived,
            originals: BTreeMap::new(),
            actual: BTreeMap::new(),
        }
    }

    fn add(&mut self, event: &ProgramEvent, verdict: &mut Verdict) {
        let copies = |record: &Option<_>| {
            record.as_ref().map_or(1, |record| self.trial.logs.copies(record)) as i64
        };
        let input = |of: &Delivery| {
            let own = of
                .record
                .as_ref()
                .map_or((of.partition.to_string().into(), of.offset.0 as u64), id);
            self.originals.get(&own).cloned().unwrap_or(own)
        };
        let mut count =
            |input, effect, change| *self.actual.entry((input, effect)).or_default() += change;
        match event {
            ProgramEvent::Observed { effect, of, output } => {
                count(input(of), *effect, copies(output))
            }
            ProgramEvent::Retracted { effect, of } => count(input(of), *effect, -1),
            ProgramEvent::Reached { request, hop, output, .. } => {
                let name = Arc::from(self.name);
                count((Arc::clone(&name), *request), *hop, copies(output));
                let owed = self.spec.setup.owed_by(&name, *request);
                if copies(output) > 0 && owed.is_some_and(|owed| owed.contains(hop)) {
                    self.expected.insert((name, *request), owed);
                }
            }
            ProgramEvent::Withdrawn { request, hop, .. } => {
                count((self.name.into(), *request), *hop, -1)
            }
            ProgramEvent::Forwarded { of, copy } => _ = self.originals.insert(id(copy), input(of)),
            ProgramEvent::Repeats { of, first } => _ = self.originals.insert(input(of), id(first)),
            ProgramEvent::Classified { record, class } => {
                self.expected.insert(id(record), self.spec.setup.owed_by_topic.get(class));
            }
            ProgramEvent::Waived { record, .. } => _ = self.waived.insert(id(record)),
            ProgramEvent::Deviated { how, what, .. } => {
                let kind = match how {
                    Deviation::Shortfall => &mut verdict.missing,
                    Deviation::Excess => &mut verdict.duplicate,
                    Deviation::Unexpected => &mut verdict.unexpected,
                    Deviation::Stale => return,
                };
                kind.get_or_insert(what.to_string());
            }
            ProgramEvent::Asked(question) if question.about == Some(Deviation::Excess) => {
                verdict.may_have_duplicate = true
            }
            ProgramEvent::Asked(question) => {
                _ = verdict.questions.insert(question.answer.clone(), question.what.clone())
            }
            ProgramEvent::Uncertain { reason, .. } => verdict.unknown = Some(reason.to_string()),
            _ => {}
        }
    }

    fn conclude(&self, verdict: &mut Verdict) {
        let alternatives = Vec::from_iter(self.spec.alternatives());
        for (input, owed) in &self.expected {
            let is_due = !self.originals.contains_key(input);
            let Some(owed) = owed.filter(|owed| is_due && !owed.is_empty()) else { continue };
            let count =
                |effect: &usize| self.actual.get(&(input.clone(), *effect)).copied().unwrap_or(0);
            let outcomes =
                owed.iter().map(count).min().unwrap() + alternatives.iter().map(count).sum::<i64>();
            // As for the checkers, a waiver excuses a loss and no duplicate.
            let is_waived = self.waived.contains(input);
            if outcomes == 0 && !is_waived {
                verdict.missing.get_or_insert(format!("{input:?}"));
            }
            if outcomes > 1 || owed.iter().any(|effect| count(effect) > 1) {
                verdict.duplicate.get_or_insert(format!("{input:?}"));
            }
        }
    }
}

#[test]
fn recorded_trials_keep_their_verdicts_and_agree_with_the_ledgers() {
    let reports = in_parallel(&CORPUS, |program| {
        let (mut text, mut wrong) = (format!("{}\n", program.name), Vec::new());
        for (name, spec) in &program.specs {
            text.extend(
                spec.setup.untested.iter().map(|question| format!("  {}\n", question.answer)),
            );
            let contract = [(name.clone(), spec.setup.contract.clone())].into();
            text.extend(
                selection().map(|_| contracts(&Plan { contract, ..Plan::clone(&program.plan) })),
            );
        }
        for trial in &program.trials {
            let verdict = program.judge(trial);
            text += &format!("  {}: {verdict}\n", trial.variant);
            text.extend(
                selection().filter(|_| !verdict.passes()).map(|_| format!("    {verdict:?}\n")),
            );
            for (_, guarantee, holds) in &trial.ledger {
                let is_violated = match guarantee {
                    // A question is no false alarm.
                    Guarantee::EffectAtLeastOnce if *holds => {
                        verdict.missing.is_some() || verdict.unexpected.is_some()
                    }
                    Guarantee::EffectAtLeastOnce => !verdict.passes(),
                    Guarantee::EffectAtMostOnce if !verdict.may_have_duplicate => {
                        verdict.duplicate.is_some() || verdict.unexpected.is_some()
                    }
                    _ => continue,
                };
                if is_violated == *holds {
                    wrong
                        .push(format!("{}: {guarantee} is {holds}, but {verdict:?}", program.name));
                }
            }
        }
        (text, wrong)
    });
    let (text, wrong): (String, Vec<_>) = reports.into_iter().unzip();
    match selection() {
        Some(_) => println!("{text}"),
        None => insta::assert_snapshot!("verdicts", text),
    }
    assert_eq!(wrong.concat().join("\n"), "");
}
