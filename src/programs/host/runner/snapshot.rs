//! Runs the commands of `[setup]` in a trial of their own, and keeps its files for all other trials. Later commands
//! find them in the user's cache, until a file changes that the commands or their servers have used.
//!
//! Each machine and topic changes the timing of that trial, and with it the data. A cached result must be that of a new
//! process, so it is shared only if the trial's whole plan is equal. To share it widely, the commands first get little of
//! the scenario, and begin again with more if they ask for it.

use std::sync::{Arc, LazyLock};

use crate::Observations;
use retrial_env::WallTime;
use retrial_history::{ClientEvent, PROGRAM_FAILED, ProgramEvent, Recorder};
use retrial_model::Model;
use retrial_plan::{End, Plan, ProducerPlan, RunPlan, ServiceCall, ServicePlan, Span};
use retrial_processes::TrialDirectories;
use retrial_sinks::{Prepared, SetupError, copy_commands};
use retrial_verdicts::{Trial, TrialEnd};

use super::{
    drive::{SETUP, Scope, Stage},
    memo::Memo,
};

/// Runs a plan with a seed.
pub(super) type Runner = fn(&Arc<Plan>, u64, Stage) -> (Trial, Observations);

/// In a trial with the same seed, a server would generate the random ids of the seeded rows again.
const SEED: u64 = 0x5e70_9c1d_44a7_03b9;

/// The limit in virtual time for all commands.
const LIMIT: Span = Span::from_millis(600_000);

/// The line that is printed before each command, to find the one that has failed.
const MARKER: &str = "retrial: the next set-up command";

/// Its arguments are the marker and the commands.
const SCRIPT: &str = r#"for each; do echo "$0"; sh -ec "$each"; done"#;

/// The note of a cached trial that has exceeded its scope. Any other is the duration and the servers, one on each line.
const EXCEEDED: &str = "exceeded";

/// The results by plan and scope; `None` for commands that exceed it.
type Taken = Memo<(Plan, Scope), Option<Arc<Snapshot>>>;
static TAKEN: LazyLock<Taken> = LazyLock::new(Memo::new);

/// The result of the commands.
#[derive(Default)]
pub(super) struct Snapshot {
    /// `None` if they have failed.
    directories: Option<Arc<TrialDirectories>>,
    /// The servers that they may have changed.
    servers: Vec<String>,
    failure: Option<SetupError>,
    /// The last lines of the machine that has failed.
    output: Vec<String>,
    /// What each trial repeats: an escape from the simulation, and the lines of a failed command.
    events: Vec<ProgramEvent>,
    /// What they asked for, if they have failed.
    observations: Observations,
    /// Their duration, rounded up to whole minutes.
    millis: i64,
}

/// Returns the result of the plan's commands; `None` if it has none.
pub(super) fn snapshot(plan: &Plan, run: Runner) -> Option<Arc<Snapshot>> {
    if plan.setup.commands.is_empty() || !plan.has_programs() {
        return None;
    }
    let whole = derived(plan, Scope::All);
    // What the commands do to a real server must not be repeated.
    let scopes = [Scope::Stores, Scope::Peers].into_iter().filter(|_| plan.is_repeatable());
    let parts =
        scopes.map(|scope| (derived(plan, scope), scope)).take_while(|(part, _)| *part != whole);
    parts.chain([(whole.clone(), Scope::All)]).find_map(|key| {
        TAKEN.get(&key, || Snapshot::restore_or_take(&key.0, key.1, run).map(Arc::new))
    })
}

/// Returns the plan whose only client runs the commands, without faults.
fn derived(plan: &Plan, scope: Scope) -> Plan {
    let shell = ["sh", "-ec", SCRIPT, MARKER].map(String::from);
    let producer = ProducerPlan {
        program: Some([&shell[..], &plan.setup.commands, &copy_commands(plan)].concat()),
        env: plan.setup.env.clone(),
        ..ProducerPlan::default()
    };
    // A server that callers call is under test, and may not start without its migrations.
    let mut servers = plan.servers.clone();
    for call in plan.callers.values().filter_map(|it| it.call.0.parse::<ServiceCall>().ok()) {
        servers.retain(|name, it| it.kind.is_some() || *name != call.service);
    }
    let mut plan = Plan {
        name: SETUP.into(),
        title: String::new(),
        run: RunPlan {
            seed: SEED,
            trials: None,
            paced: false,
            end: End::Quiescent,
            heal: true,
            limit: Some(LIMIT),
            idle_timeout: None,
            apache_kafka: None,
            thread_switches: 0.0,
            ..plan.run.clone()
        },
        network: Default::default(),
        historical_bugs: Default::default(),
        producers: [(SETUP.to_owned(), producer)].into(),
        groups: Default::default(),
        readers: Default::default(),
        callers: Default::default(),
        inputs: Default::default(),
        contract: Default::default(),
        servers,
        steps: Vec::new(),
        chaos: None,
        expectations: Vec::new(),
        ..plan.clone()
    };
    // The check shares this result, unless a program turns out to use TLS.
    if let Some(discovery) = &mut plan.run.discovery {
        plan.security.tls &= !std::mem::take(&mut discovery.probes_tls);
    }
    plan.services.values_mut().for_each(ServicePlan::remove_faults);
    plan.servers.values_mut().for_each(|it| it.grace_period = None);
    if scope != Scope::All {
        plan.topics.clear();
    }
    if scope == Scope::Stores {
        // A discovery sets it for the topics that it lacks. Without it, the check shares this result.
        if plan.run.discovery.take().is_some() {
            plan.cluster.config.shift_remove("num.partitions");
        }
        plan.cluster.names.clear();
        plan.services.clear();
        plan.servers.retain(|_, it| it.kind.is_some());
    }
    plan
}

impl Snapshot {
    /// Returns `None` if the commands exceed the scope.
    fn restore_or_take(plan: &Plan, scope: Scope, run: Runner) -> Option<Snapshot> {
        let key = (format!("{plan:?}"), scope, Prepared::templates(plan));
        let restored = plan.is_repeatable().then(|| TrialDirectories::restore(plan, SEED, &key));
        if let Some((directories, note)) = restored.flatten() {
            tracing::debug!(note, "the result of the set-up commands is cached");
            if note == EXCEEDED {
                return None;
            }
            let mut lines = note.lines();
            if let Some(millis) = lines.next().and_then(|first| first.parse().ok()) {
                return Some(Snapshot {
                    directories: Some(Arc::new(directories)),
                    servers: lines.map(String::from).collect(),
                    millis,
                    ..Snapshot::default()
                });
            }
        }
        let directories = match TrialDirectories::new(plan, SEED) {
            Ok(directories) if plan.is_repeatable() => Arc::new(directories.recording()),
            Ok(directories) => Arc::new(directories),
            Err(why) => {
                let failure = Some((SETUP.into(), why.to_string()));
                return Some(Snapshot { failure, ..Snapshot::default() });
            }
        };
        tracing::debug!("running the set-up commands");
        let (trial, observations) =
            run(&Arc::new(plan.clone()), SEED, Stage::Setup(Arc::clone(&directories), scope));
        if scope.is_exceeded(plan, &observations) {
            directories.save(&key, EXCEEDED);
            return None;
        }
        let snapshot = Snapshot::of(&trial, observations, &directories);
        if snapshot.failure.is_none() && snapshot.events.is_empty() {
            directories
                .save(&key, &format!("{}\n{}", snapshot.millis, snapshot.servers.join("\n")));
        }
        Some(snapshot)
    }

    fn of(
        trial: &Trial,
        observations: Observations,
        directories: &Arc<TrialDirectories>,
    ) -> Snapshot {
        let (plan, mut snapshot) = (&*trial.plan, Snapshot { observations, ..Snapshot::default() });
        let model = Model::of(&trial.history);
        match &trial.end {
            TrialEnd::Finished | TrialEnd::Broken(_) => {
                let is_used =
                    |name: &String| snapshot.observations.peers.keys().any(|it| it.0 == *name);
                let servers =
                    plan.servers.iter().filter(|(name, it)| it.kind.is_some() || is_used(name));
                snapshot.servers = servers.map(|(name, _)| name.clone()).collect();
                snapshot.directories = Some(Arc::clone(directories));
                snapshot.millis = (trial.virtual_time.as_secs() / 60 + 1).cast_signed() * 60_000;
                let mut events = model.events_on(SETUP, ..).filter_map(|it| it.kind.program());
                snapshot
                    .events
                    .extend(events.find(|it| matches!(it, ProgramEvent::Escaped { .. })).cloned());
            }
            TrialEnd::SetupFailed { client, what, output } => {
                let what =
                    if client == SETUP { snapshot.blame(plan, &model, what) } else { what.clone() };
                snapshot.failure = Some((client.as_str().into(), what));
                snapshot.output =
                    output.rsplit(|it| it == MARKER).next().unwrap_or_default().to_vec();
            }
            TrialEnd::NoProgress { what } | TrialEnd::Crashed { message: what, .. } => {
                snapshot.failure = Some((SETUP.into(), what.clone()));
            }
        }
        snapshot
    }

    /// Keeps the lines of the last command, and adds that command and its error to the runner's message.
    fn blame(&mut self, plan: &Plan, model: &Model<'_>, what: &str) -> String {
        let mut commands = plan.setup.commands.iter();
        let (mut command, mut what) = ("", what.to_owned());
        for kind in model.events_on(SETUP, ..).map(|it| &it.kind) {
            match (kind.program(), kind.client()) {
                (Some(ProgramEvent::Printed { line }), _) if **line == *MARKER => {
                    command = commands.next().map_or("copies", String::as_str);
                    self.events.clear();
                }
                (Some(printed @ ProgramEvent::Printed { .. }), _) => {
                    self.events.push(printed.clone())
                }
                (_, Some(ClientEvent::Error { name, message }))
                    if **name == *PROGRAM_FAILED && !what.contains(&**message) =>
                {
                    what = format!("{message}. {what}");
                }
                _ => {}
            }
        }
        format!("the command `{command}`: {what}")
    }

    /// Returns the start of a trial that would otherwise begin at this time. No seeded row is then from the future, and the
    /// date is still the one for which a migration may have created a partition.
    pub fn start_time(&self, planned: Option<WallTime>) -> WallTime {
        WallTime(planned.unwrap_or(WallTime::SIMULATION_START).0 + self.millis)
    }

    /// Returns what a trial begins with, or why it cannot.
    pub fn begin(&self, recorder: &Recorder) -> Result<Stage, SetupError> {
        self.events.iter().for_each(|it| _ = recorder.record(0, &SETUP.into(), None, it.clone()));
        let stage = self.directories.clone().map(|it| Stage::After(it, self.servers.clone()));
        stage.ok_or_else(|| self.failure.clone().unwrap_or_default())
    }

    /// If the commands have failed, adds what they printed and asked for to a trial that could not begin.
    pub fn explain(&self, end: &mut TrialEnd, observations: &mut Observations) {
        if let (Some(_), TrialEnd::SetupFailed { output, .. }) = (&self.failure, end) {
            output.clone_from(&self.output);
            *observations = self.observations.clone();
        }
    }
}
