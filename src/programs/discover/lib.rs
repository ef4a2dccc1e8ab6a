//! Builds a plan for a command line, by running the program and supplying what it asks for.
//!
//! 1. The program runs in a network where every address accepts connections, and gets the samples and their variants. A
//!    database is started when the program connects to it.
//! 2. If it does no work, or prints errors, the project's migrations, the other framing of records, current times in them, and
//!    the status 201 are tried.
//! 3. If samples of different topics have met in the program, they are tried as one story.
//! 4. It runs with two members while each of its peers fails, which shows its dead-letter topics and fallbacks.
//!
//! What counts as its work is not discovered: its contract is proposed from serial runs. `RETRIAL_LOG=retrial_discover=trace` prints the scenario
//! and the program's output for each trial.
//!
//! | module | contents |
//! |---|---|
//! | `project`, `dockerfile`, `services` | reads Compose files, and selects the programs |
//! | `topics` | guesses the topics that a program never asks for |
//! | `samples`, `variants`, `probes` | reads the samples, renames their ids, and finds out which of those may change |
//! | `streams` | recognizes stream processors, and plans their event time |
//! | `peers`, `clusters` | derives services and servers from handshakes, and notices a second cluster |
//! | `draft`, `plan` | all that is known, and its plan |
//! | `explain` | the notes of the report, and the errors |

mod clusters;
mod dockerfile;
mod draft;
mod explain;
mod peers;
mod plan;
mod probes;
mod project;
mod samples;
mod services;
mod streams;
mod topics;
mod variants;

use std::{path::Path, sync::Arc};

use retrial_history::{ClientEvent, Loss, MachineEvent, PROGRAM_FAILED, ProgramEvent, Treatment};
use retrial_host::{Protocol, find_migrations, run_discovery, setup_of};
use retrial_plan::{Discovery, GroupPlan, Level, Plan, ServiceKind};
use retrial_propose::hint;
use retrial_scenario::{Scenario, Variables, to_toml};
use retrial_search::Find;
use retrial_verdicts::{Trial, TrialEnd};

pub use self::draft::Program;
use self::draft::{Draft, Guesses};
use self::explain::{
    Problem, configuration_help, failed_program, failure, first_error, lacks_table,
    require_known_peers,
};
use self::plan::{CALM, MALFORMED, Purpose, START_SECONDS};
use self::probes::Input;
pub use self::samples::{Request, Response, Sample};
use self::services::HOST;
pub use self::services::Selection;
use self::variants::Chain;
use retrial_check::trials::{Serial, economise, paced, unclaimed_plan};

/// The most trials of a discovery.
const MAX_TRIALS: usize = 20;
/// The most producers whose records fit into a serial run.
const MAX_PRODUCERS: usize = 8;
/// The second of the first probe, unless the program turns out to start later.
const FIRST_PROBE: u64 = 30;

/// The beginning of a discovered scenario file.
const HEADER: &str = "\
# Discovered by `retrial check`. Correct what differs in production: the replicas decide what Kafka
# itself can lose, and a service with an `idempotency-key` ignores a repeated call that has that header.
";

/// The result of a discovery, whether or not it has succeeded.
#[derive(Debug)]
pub struct Discovered {
    /// The name of the scenario.
    pub name: String,
    /// The scenario file. After a failure it has all that was found until then.
    pub text: String,
    /// The names and values of the variables that it refers to. The notes and the failure may quote those.
    pub variables: Vec<(String, String)>,
    /// What was taken from where.
    pub notes: Vec<String>,
    /// What the scenario leaves out, as noun phrases.
    pub gaps: Vec<String>,
    /// For a producer, which has no contract, and for several programs: the peers that it may do without, and the owner's levels.
    pub outputs: Vec<(String, Option<Level>)>,
    /// Why the scenario cannot be checked, with the program's first error and the remedy.
    pub failure: Option<String>,
}

/// Finds the scenario of a program. `progress` is told of each activity, and about how many trials of one member it takes.
///
/// # Errors
/// Fails if one of the owner's files cannot be read.
pub fn discover(
    program: &Program,
    progress: &mut dyn FnMut(&str, u32),
) -> Result<Discovered, String> {
    let mut search = Search { draft: Draft::new(program)?, trials: 0, progress };
    let failure = search.complete().err().map(|it| it.to_string());
    let draft = &search.draft;
    let (notes, gaps) = (explain::notes(draft), explain::gaps(draft));
    let waived = draft.contract().waive.into_keys().map(|name| (name, None));
    let required = program.outputs.iter().filter(|(_, level)| level.is_some()).cloned();
    let is_producer = !draft.has_group() && program.request.is_none();
    let outputs = waived
        .chain(required)
        .filter(|(_, level)| is_producer || (draft.services.len() > 1 && level.is_some()))
        .collect();
    Ok(Discovered {
        name: draft.name(),
        text: format!("{HEADER}{}", to_toml(&plan::plan(draft, Purpose::Check))),
        variables: draft.referenced(),
        notes,
        gaps,
        outputs,
        failure,
    })
}

struct Search<'s> {
    draft: Draft<'s>,
    trials: usize,
    progress: &'s mut dyn FnMut(&str, u32),
}

impl Search<'_> {
    fn complete(&mut self) -> Result<(), Problem> {
        let trial = self.make_work()?;
        self.link_samples()?;
        let unused = explain::unused_responses(&self.draft, &trial);
        self.draft.notes.extend(unused);
        self.draft.notes.extend(explain::unused_schemas(&self.draft));
        explain::require_pipeline(&self.draft, &trial)?;
        explain::require_database(&self.draft)?;
        if !self.draft.has_group() {
            return load(&self.draft, Purpose::Check).map(drop);
        }
        for index in 0..self.draft.services.len() {
            let is_alone = self.draft.services.len() == 1;
            let service = &mut self.draft.services[index];
            service.only_logs = !is_alone && !has_worked(&trial, &service.machine);
            let has_joined = |group: &String| {
                let client = GroupPlan::client_in(&service.machine, group);
                let mut own = trial.history.events.iter().filter(|event| *event.node == client);
                own.any(|event| matches!(event.kind.client(), Some(ClientEvent::Joined { .. })))
            };
            if !service
                .group
                .iter()
                .chain(service.additional.iter().map(|(id, _)| id))
                .all(has_joined)
            {
                service.alone = Some("it assigns its partitions itself");
                self.draft.drop_unread_partitions(&trial);
            } else if service.is_named_after_host() {
                service.alone = Some("its group id has its host name");
            }
        }
        let is_alone = self.draft.services.iter().all(|service| service.alone.is_some());
        let is_known = is_alone && self.draft.guessed_topics.is_none();
        if !is_known || !self.draft.supplied(false).is_empty() {
            self.fail_peers()?;
        }
        (self.progress)("making serial runs", 3);
        if self.draft.services.iter().any(|service| service.alone.is_none()) {
            let local = with_local_state(&self.draft)?;
            for service in
                self.draft.services.iter_mut().filter(|service| local.contains(&service.name()))
            {
                service.alone.get_or_insert("it keeps an aggregate on its own disk");
            }
        }
        load(&self.draft, Purpose::Check).map(drop)
    }

    /// Makes one story of the samples that have met in the program, unless it accepts no copy of that.
    fn link_samples(&mut self) -> Result<(), Problem> {
        let draft = &mut self.draft;
        if !draft.input.needs_links() {
            return Ok(());
        }
        let before = (std::mem::take(&mut draft.input), draft.services.clone());
        draft.guesses.links = true;
        draft.choose_samples();
        let is_usable = draft.input.templates().len() <= MAX_PRODUCERS && self.probe()?.1.is_none();
        let draft = &mut self.draft;
        let mut linked =
            draft.input.chains.iter().enumerate().filter(|(_, chain)| chain.is_linked());
        if !is_usable || linked.any(|(index, _)| draft.input.is_rejected(index)) {
            (draft.input, draft.services) = before;
        }
        Ok(())
    }

    /// Runs the program until it works on its input, and returns the last trial.
    fn make_work(&mut self) -> Result<Trial, Problem> {
        let (mut trial, mut problem) = self.probe()?;
        if lacks_table(&trial)
            && (problem.is_some() || !self.draft.input.work().any(|it| it.starts_with("table ")))
        {
            let given = &self.draft.program.migrations;
            let mut found = find_migrations(Path::new(".")).into_iter();
            self.draft.guesses.migrations =
                found.next().filter(|_| !given.iter().any(|it| Path::new(it).is_dir()));
            if self.draft.guesses.migrations.is_some() {
                (trial, problem) = self.probe()?;
            }
        }
        let (draft, known) = (&self.draft, self.draft.guesses.clone());
        let has_schema = draft.program.value_formats.iter().any(|it| it.contains('.'));
        let framing = has_schema && draft.has_group() && !draft.uses(ServiceKind::SchemaRegistry);
        let has_erred = problem.is_some() || draft.input.lasting_error().is_some();
        // A program may drop what it cannot decode without a word, and work on its other topics.
        let idle = draft.input.idle();
        if !has_erred && (idle == 0 || !framing) {
            return Ok(trial);
        }
        let status = has_erred
            && draft.input.work().any(|it| it.starts_with("POST "))
            && draft.program.responses.is_empty();
        let has_times = has_erred
            && draft.ready > 0
            && draft.program.samples.iter().any(|it| it.at_start() != *it);
        let guesses = [
            framing.then(|| Guesses { is_framed: !known.is_framed, ..known.clone() }),
            has_times.then(|| Guesses { moves_times: true, ..known.clone() }),
            status.then(|| Guesses { status: Some(201), ..known.clone() }),
        ];
        let first = (std::mem::take(&mut self.draft.input), self.draft.services.clone());
        for guess in guesses.into_iter().flatten() {
            self.draft.guesses = guess;
            if let (trial, None) = self.probe()?
                && (problem.is_some()
                    || self.draft.input.idle() < idle
                    || (has_erred && self.draft.input.lasting_error().is_none()))
            {
                return Ok(trial);
            }
        }
        self.draft.guesses = known;
        (self.draft.input, self.draft.services) = first;
        problem.map_or(Ok(trial), Err)
    }

    /// Sends probes until the program asks for nothing new, and has accepted a variant of each sample. Returns the last trial,
    /// and why the program does not work.
    fn probe(&mut self) -> Result<(Trial, Option<Problem>), Problem> {
        self.draft.choose_samples();
        self.drop_unencodable()?;
        self.draft.input.reset();
        loop {
            let start = self.draft.ready.max(FIRST_PROBE);
            let before = (self.draft.peers.handshakes.len(), self.draft.topic_count());
            self.draft.services.iter_mut().for_each(|service| service.groups.clear());
            let Some(trial) = self.run(Purpose::Probes(start), "sending samples")? else {
                continue;
            };
            let draft = &mut self.draft;
            let has_other_samples = draft
                .services
                .iter()
                .all(|service| service.group.is_none() || !service.groups.is_empty());
            let has_other_samples = has_other_samples && draft.choose_samples();
            draft.learn_start(&trial, start);
            if has_other_samples || draft.ready > start {
                self.drop_unencodable()?;
                continue;
            }
            draft.input.learn(&trial, start);
            let problem = obstacle(draft, &trial, start);
            let has_erred = problem.is_some() || draft.input.lasting_error().is_some();
            // A consumer finds a topic only minutes after another program has created it, and a send to a missing topic
            // may fail without a word.
            let is_waiting = draft.services.len() > 1
                && draft.services.iter().any(|service| {
                    (service.groups.is_empty() && service.written.is_empty())
                        || !has_worked(&trial, &service.machine)
                });
            if (has_erred || is_waiting)
                && before != (draft.peers.handshakes.len(), draft.topic_count())
            {
                draft.input.reset();
            } else if problem.is_some() || !draft.input.needs_trial() {
                require_known_peers(draft)?;
                return Ok((trial, problem));
            }
        }
    }

    fn fail_peers(&mut self) -> Result<(), Problem> {
        let known: Vec<_> = self.draft.groups().map(|(id, _)| id.clone()).collect();
        let trial = loop {
            if let Some(trial) = self.run(Purpose::Failures, "failing its peers")? {
                break trial;
            }
        };
        let draft = &mut self.draft;
        let calm = draft.ready * probes::SECOND..(draft.ready + CALM - MALFORMED) * probes::SECOND;
        let events = || trial.history.events.iter();
        let has_read = |client: &String| {
            let mut own = events().filter(|event| *event.node == **client);
            own.any(|event| {
                matches!(
                    event.kind.client(),
                    Some(ClientEvent::Joined { .. } | ClientEvent::PositionSet { .. })
                )
            })
        };
        for service in &mut draft.services {
            let Some(group) = trial.plan.groups.get(&service.name()) else { continue };
            let consumers = |topic: &String| {
                Vec::from_iter(group.members.iter().map(|member| group.consumer_of(member, topic)))
            };
            let unread = service.inputs().filter(|topic| !consumers(topic).iter().any(has_read));
            for topic in unread {
                let readers = service.groups.iter().filter(|(_, topics)| topics.contains(topic));
                let (old, new): (Vec<_>, Vec<_>) =
                    readers.map(|(id, _)| id).partition(|id| known.contains(id));
                if let Some((old, new)) = old.first().zip(new.first()) {
                    let what = format!(
                        "the program has another group id at each start ({old}, then {new}), so it never resumes"
                    );
                    return Err(Problem::new(
                        what,
                        "give it a fixed group id, for example with --env",
                    ));
                }
            }
            // A second reader whose id differs at each start, as for a broadcast, cannot be followed.
            let main = Vec::from_iter(service.topics().cloned());
            service.additional.retain(|(id, topics)| {
                topics.iter().any(|topic| !main.contains(topic))
                    || group
                        .members
                        .iter()
                        .all(|member| has_read(&GroupPlan::client_in(member, id)))
            });
            let has_failed = events().any(|event| {
                calm.contains(&event.at)
                    && event.kind.is_error(PROGRAM_FAILED)
                    && group.members.iter().any(|member| **member == *event.node)
            });
            if has_failed || !group.members.iter().all(has_read) {
                service.alone.get_or_insert("with two, the program fails");
            }
        }
        require_known_peers(draft)
    }

    /// Runs one trial, and adds what it shows to the draft. Returns `None` if it lacked a peer.
    fn run(&mut self, purpose: Purpose, activity: &str) -> Result<Option<Trial>, Problem> {
        let draft = &mut self.draft;
        self.trials += 1;
        if self.trials > MAX_TRIALS {
            let what =
                format!("the program still asked for something new after {MAX_TRIALS} trials");
            return Err(Problem::new(what, "complete the draft by hand"));
        }
        let found: Vec<_> = draft.supplied(false).into_iter().map(|it| it.name).collect();
        let found = if found.is_empty() {
            String::new()
        } else {
            format!(", with {}", found.join(" and "))
        };
        let cost = if purpose == Purpose::Failures { 2 } else { 1 };
        (self.progress)(&format!("discovery, trial {}: {activity}{found}", self.trials), cost);
        let before = draft.peers.clone();
        let plan_of = |draft: &Draft<'_>| {
            let mut plan = load(draft, purpose)?;
            economise(&mut plan);
            let probes_tls = plan.security.tls && !draft.peers.has_tls;
            plan.run.discovery = Some(Discovery { probes_tls, ..draft.peers.discovery.clone() });
            Ok::<_, Problem>(plan)
        };
        let first = Arc::new(plan_of(draft)?);
        let mut plan = Arc::clone(&first);
        let (mut trial, asked) = run_discovery(&first, first.run.seed, &mut |asked| {
            // A peer that shows only now has to fail too, in a further trial.
            (purpose != Purpose::Failures).then(|| draft.peers.add_servers(asked, &plan))?;
            plan = Arc::new(plan_of(draft).ok()?);
            Some(Plan::clone(&plan))
        });
        trial.plan = Arc::clone(&plan);
        tracing::debug!(number = self.trials, end = ?trial.end, ?asked.handshakes, "discovery");
        tracing::trace!("{}", to_toml(&plan));
        for (at, output) in trial
            .history
            .events
            .iter()
            .filter_map(|it| Some((it.at / probes::SECOND, it.kind.output()?)))
        {
            tracing::trace!(at, "{output}");
        }
        draft.learn_kafka(&trial, &asked);
        let is_void = draft.peers.learn(&asked, &plan, &draft.compose)
            || matches!(purpose, Purpose::Probes(start) if has_waited(&trial, &first, start));
        if draft.peers.handshakes != before.handshakes {
            explain::require_one_cluster(draft)?;
        }
        match (&trial.end, asked.failed_handshake) {
            _ if is_void => Ok(None),
            // The installed server may be another version than the image, or lack a library.
            (TrialEnd::SetupFailed { client, what, output }, _)
                if draft.drop_settings(client, &format!("{what} {}", output.join(" "))) =>
            {
                Ok(None)
            }
            (_, Some(why)) => {
                Err(Problem::new(why.replace("`env`", "--env"), "").with_error(draft, &trial, 0))
            }
            (TrialEnd::SetupFailed { .. }, _) if draft.peers != before => Ok(None),
            (TrialEnd::Crashed { .. }, _) => {
                Err(Problem::new(Find::of_end(&trial).expect("it has crashed").to_string(), ""))
            }
            _ => Ok(Some(trial)),
        }
    }

    /// Drops the variants that do not fit their schema, such as those with another symbol of an enum.
    fn drop_unencodable(&mut self) -> Result<(), Problem> {
        let draft = &mut self.draft;
        if draft.program.value_formats.is_empty() && draft.program.key_formats.is_empty() {
            return Ok(());
        }
        let mut chains = std::mem::take(&mut draft.input).chains;
        for chain in &mut chains {
            let mut fit = |samples: &[Sample]| {
                draft.input = Input::new(vec![Chain::unvaried(samples)], false);
                load(draft, Purpose::Probes(FIRST_PROBE))
            };
            fit(&chain.samples).map_err(|it| Problem {
                what: format!("{}: {}", chain.samples[0].origin, it.what),
                ..it
            })?;
            chain.variants.retain(|it| fit(&it.samples).is_ok());
            if chain.variants.iter().all(|variant| variant.entity.is_some()) {
                *chain = Chain::unvaried(&chain.samples);
            }
        }
        draft.input = Input::new(chains, draft.program.needs_order);
        Ok(())
    }
}

/// Returns the plan of a draft, validated and with its files read. The user has not written it, so an error has no place in it.
fn load(draft: &Draft<'_>, purpose: Purpose) -> Result<Plan, Problem> {
    let text = to_toml(&plan::plan(draft, purpose));
    let load = |overrides: &[String]| {
        Scenario::load(&draft.name(), "draft.scenario.toml", &text, overrides)
    };
    let given = draft.program.overrides.iter().filter_map(|set| applicable(draft, purpose, set));
    let given = Vec::from_iter(given);
    // One may be about a server that has not shown yet. One that never applies is an error of the check.
    let loaded = load(&given).or_else(|_| {
        let mut valid = Vec::new();
        for set in given {
            valid.push(set);
            valid.truncate(valid.len() - usize::from(load(&valid).is_err()));
        }
        load(&valid)
    });
    let mut plan = loaded.map(|it| Arc::unwrap_or_clone(it.plan)).map_err(|problems| {
        let first = problems.findings().next().expect("an error has a problem");
        Problem::new(first.message, first.help.unwrap_or_default())
    })?;
    Variables::new(&draft.program.variables)
        .resolve(&mut plan)
        .map_err(|why| Problem::new(why, ""))?;
    Ok(plan)
}

/// Returns a value of `--set` as it applies to a trial of the discovery; `None` if it is about the input or the schedule, which
/// the discovery has its own of.
fn applicable(draft: &Draft<'_>, purpose: Purpose, set: &str) -> Option<String> {
    const OF_SYSTEM: [&str; 9] = [
        "cluster.",
        "topics.",
        "servers.",
        "services.",
        "security.",
        "setup.",
        "network.",
        "run.tune-runtimes",
        "run.timer-slack",
    ];
    let of_program = set.strip_prefix("groups.").and_then(|rest| rest.split_once(".env."));
    match (purpose, of_program, &draft.services[..]) {
        (Purpose::Probes(_), Some((_, variable)), [only]) => {
            Some(format!("producers.{}.env.{variable}", only.machine))
        }
        (Purpose::Check, ..) | (_, Some(_), _) => Some(set.to_owned()),
        _ => OF_SYSTEM.iter().any(|table| set.starts_with(table)).then(|| set.to_owned()),
    }
}

/// True if the machine has written anything but logs and caches.
fn has_worked(trial: &Trial, machine: &str) -> bool {
    let mut outputs = trial.history.events.iter().filter_map(|event| event.kind.output());
    outputs.any(|output| *output.by == *machine && hint(output).is_none())
}

/// True if a server that the trial's first plan lacks has kept a probe waiting, whose outputs may then be taken for those of the
/// next. `start` is the second of the first probe.
fn has_waited(trial: &Trial, first: &Plan, start: u64) -> bool {
    let mut added = trial.plan.servers.keys().filter(|name| !first.servers.contains_key(*name));
    added.any(|name| {
        let mut events = trial.history.events.iter().filter(|event| *event.node == **name);
        let started = events.next().map_or(0, |event| event.at);
        let ready = events
            .find(|event| matches!(event.kind.program(), Some(ProgramEvent::Listening { .. })));
        ready.is_none_or(|ready| ready.at > (start * probes::SECOND).max(started + probes::SECOND))
    })
}

/// Returns the groups that keep an aggregate on their own disks, which a second member would split.
fn with_local_state(draft: &Draft<'_>) -> Result<Vec<String>, Problem> {
    let plan = load(draft, Purpose::Check)?;
    // The check needs these very serial runs.
    let serial = if draft.program.is_to_be_saved { Serial::Full } else { Serial::Brief };
    let setup = setup_of(&unclaimed_plan(paced(&plan, serial).as_ref().unwrap_or(&plan)));
    let local = setup.contracts.iter().filter(|(name, contract)| {
        let mut treatments = contract.outputs.iter().map(|output| &output.treatment);
        plan.groups.contains_key(&***name)
            && treatments.any(|treatment| {
                matches!(treatment, Treatment::Judged { is_state: true, is_local: true, .. })
            })
    });
    Ok(local.map(|(name, _)| name.to_string()).collect())
}

/// Returns why the program has not worked on the probes from this second on.
fn obstacle(draft: &Draft<'_>, trial: &Trial, start: u64) -> Option<Problem> {
    if let Some(problem) = obstacle_at_start(draft, trial, start) {
        return Some(problem.with_error(draft, trial, 0));
    }
    let Draft { program, input, .. } = draft;
    let help = match () {
        () if program.request.is_some() => "correct --request, or add what it lacks with --header",
        () if program.samples.is_empty() => "pass samples of its input with --records",
        () if draft.uses(ServiceKind::Http) => {
            "if it expects other responses from an HTTP service, set them with --respond"
        }
        () => {
            "pass samples that it accepts. If they refer to existing data, load that with --migrations or --setup"
        }
    };
    let is_declared = program.line.is_some() || program.outputs.iter().any(|it| it.1.is_some());
    let dead: Option<Vec<_>> = input
        .originals()
        .map(|it| it.1.dead_letter().filter(|it| draft.level_of(it).is_none()))
        .collect();
    // A program with a database has more to do than to print a line.
    let has_store = draft
        .peers
        .handshakes
        .values()
        .any(|it| it.protocol > Protocol::Service(ServiceKind::SchemaRegistry));
    let what = if let Some((sample, _)) = input.originals().find(|it| it.1.has_failed) {
        format!(
            "{} failed on {}: {}",
            failed_program(draft, trial),
            sample.origin,
            failure(trial, 0)?.1
        )
    } else if input.chains.is_empty() {
        return None;
    } else if program.request.is_none() && input.work().next().is_none() && has_exited_unfed(trial)
    {
        let what = "the program exited without an error before it had received a sample";
        let help = "it has to keep polling while its topic is idle: raise its limit, such as consumer_timeout_ms, or start it in a loop";
        return Some(Problem::new(what, help).with_error(draft, trial, 0));
    } else if program.request.is_some() && !is_declared && input.work().next().is_none() {
        let status = trial.history.events.iter().find_map(|it| match it.kind.program()? {
            ProgramEvent::Responded { status, .. } => {
                Some(status.as_ref().map_or_else(ToString::to_string, |it| format!("status {it}")))
            }
            _ => None,
        });
        format!("the program did no work for the request ({})", status.unwrap_or_default())
    } else if let Some([name, ..]) = dead.as_deref() {
        format!("every sample ends in {name}, so the program has probably rejected them all")
    } else if !is_declared
        && input.work().next().is_none()
        && (has_store || first_error(trial, start).is_some())
    {
        format!("the samples cause no output other than logs. {}", explain::how_far(trial, start))
    } else {
        return None;
    };
    Some(Problem::new(what, help).with_error(draft, trial, start))
}

/// True if the program has ended by itself, and never received a record.
fn has_exited_unfed(trial: &Trial) -> bool {
    let mut own = trial.history.events.iter().filter(|it| it.node.starts_with(HOST));
    own.clone().any(|it| it.kind.machine() == Some(&MachineEvent::Stopped { loss: Loss::Nothing }))
        && !own.any(|it| matches!(it.kind.program(), Some(ProgramEvent::Polled { .. })))
}

/// Returns why the program has not become ready for input, unless it is a producer that has finished.
fn obstacle_at_start(draft: &Draft<'_>, trial: &Trial, start: u64) -> Option<Problem> {
    let has = |is: fn(&ProgramEvent) -> bool| {
        trial
            .history
            .events
            .iter()
            .any(|it| it.node.starts_with(HOST) && it.kind.program().is_some_and(is))
    };
    let help = configuration_help(draft);
    let is_reading = draft.groups().next().is_some();
    let (what, help) = match (&trial.end, failure(trial, 0), &draft.program.request) {
        (_, Some((at, why)), request) if at < start || (!is_reading && request.is_none()) => (format!("{} failed at its start: {why}", failed_program(draft, trial)), help),
        (TrialEnd::SetupFailed { client, .. }, _, Some(request)) if client == HOST && draft.services.len() > 1 => {
            let help = "make the name of the web service the host in --request";
            (format!("the service {} does not listen on port {}", draft.services[0].label, request.call.port), help.into())
        }
        (TrialEnd::SetupFailed { client, .. }, _, Some(request)) if client == HOST => {
            (format!("the program does not listen on port {}", request.call.port), "correct the port in --request".into())
        }
        (TrialEnd::SetupFailed { client, what, .. }, ..) => (format!("{client}: {what}"), if client == "setup" { help } else { String::new() }),
        (.., Some(_)) => return None,
        _ if is_reading && draft.has_group() => return None,
        _ if is_reading => {
            let topics: Vec<_> = draft.groups().flat_map(|(_, topics)| topics).cloned().collect();
            (format!("the program reads only {}", topics.join(", ")), "name one of those in the samples, or with --topic".into())
        }
        _ if draft.program.samples.is_empty() && has(|it| matches!(it, ProgramEvent::Sent { .. })) => {
            if has(|it| matches!(it, ProgramEvent::ProducerDone { .. })) {
                return None;
            }
            let help = "a web service needs --request, and a program that reads its input elsewhere needs [inputs] in the draft";
            (format!("the program sent records and did not exit within {START_SECONDS} s of virtual time"), help.into())
        }
        _ if draft.program.samples.is_empty() && first_error(trial, 0).is_none() => (
            format!("the program neither read a topic nor sent a record within {START_SECONDS} s of virtual time"),
            "a web service needs --request, and a subscription by pattern needs --records or --topic".into(),
        ),
        _ => (format!("the program read no topic within {START_SECONDS} s of virtual time"), help),
    };
    Some(Problem::new(what, help))
}
