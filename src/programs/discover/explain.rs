//! Says what was discovered, or else what is missing.

use std::path::Path;

use retrial_history::{ClientEvent, PROGRAM_FAILED, ProgramEvent};
use retrial_host::Protocol;
use retrial_plan::{EventName, ServiceKind, TextTemplate, shortened};
use retrial_types::SortedSet;
use retrial_verdicts::{Trial, TrialEnd};

use super::clusters::Lists;
use super::draft::Draft;
use super::plan::written;
use super::probes::{SECOND, is_error};
use super::samples::Sample;
use super::variants::Variant;
use retrial_check::trials::activities;

/// Why a discovery cannot go on.
pub(super) struct Problem {
    pub what: String,
    pub error: Option<String>,
    /// The one thing that is missing.
    pub help: String,
}

impl Problem {
    pub fn new(what: impl Into<String>, help: impl Into<String>) -> Problem {
        Problem { what: what.into(), error: None, help: help.into() }
    }

    /// Adds the program's first error from this second on. What that says is missing replaces the help.
    pub fn with_error(self, draft: &Draft<'_>, trial: &Trial, since: u64) -> Problem {
        let error = first_error(trial, since).or_else(|| first_error(trial, 0));
        self.with_line(draft, trial, error)
    }

    fn with_line(self, draft: &Draft<'_>, trial: &Trial, error: Option<String>) -> Problem {
        let text = format!("{} {}", self.what, error.as_deref().unwrap_or_default()).to_lowercase();
        let has = |parts: &[&str]| parts.iter().any(|it| text.contains(it));
        let help = if has(&[
            "exit code 127",
            "no module named",
            "cannot find module",
            "classnotfound",
            "unable to access jarfile",
            "can't open file",
        ]) {
            "build the program and install its dependencies first. It runs in the current directory"
                .into()
        } else if let Some(request) = &draft.peers.obsolete_request {
            format!(
                "it sends {request}, which Kafka 4 has removed (KIP-896): configure or install a client for Kafka 2.1 or newer"
            )
        } else if lacks_table(trial) {
            "a table is missing: create it with --migrations FILE.sql or DIRECTORY, or with --setup COMMAND"
                .into()
        } else if has(&["read-only file system"]) {
            "a program can write only to relative paths, to its home and to /tmp: configure such a path".into()
        } else if has(&["foreign key"]) {
            "the samples refer to rows that do not exist: load those with --migrations FILE.sql, or with --setup COMMAND".into()
        } else if has(&["magic byte", "wire-format", "invalidprotocolbuffer"])
            && draft.program.value_formats.is_empty()
        {
            "the records need their schema: pass --schema FILE".into()
        } else if has(&["size of data received by"]) {
            "the keys are binary numbers: pass --schema key:int, or --schema key:long".into()
        } else if let Some(set) = missing_setting(draft, &text) {
            format!(
                "if the server lacks that setting, pass --set {set}=VALUE, or add it to its `command` in the Compose file"
            )
        } else {
            self.help
        };
        Problem { error: error.filter(|it| !self.what.contains(it)), help, ..self }
    }
}

/// Returns the key of the setting that an error seems to demand of a server, as in `wal_level must be logical`.
fn missing_setting(draft: &Draft<'_>, error: &str) -> Option<String> {
    let mut peers = draft.supplied(false).into_iter();
    let server = peers.find(|peer| matches!(peer.handshake.protocol, Protocol::Server(_)))?;
    let is_demand = ["must be", "requires", "not configured"].iter().any(|own| error.contains(own));
    let mut words = error.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let name = words.rfind(|word| word.trim_matches('_').contains('_')).filter(|_| is_demand)?;
    Some(format!("servers.{}.config.{name}", server.name))
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.what)?;
        self.error.iter().try_for_each(|it| write!(f, "\n  = its first error: {it}"))?;
        if self.help.is_empty() { Ok(()) } else { write!(f, "\n  = help: {}", self.help) }
    }
}

/// Returns the printed lines from this second on, each with whether it is the program's own.
fn lines(trial: &Trial, since: u64) -> impl Iterator<Item = (&str, bool)> {
    trial.history.events.iter().filter(move |it| it.at >= since * SECOND).filter_map(|it| match it
        .kind
        .program()?
    {
        ProgramEvent::Printed { line } => Some((&**line, !trial.plan.has_sink_at(&it.node))),
        _ => None,
    })
}

/// Returns the program's first line that reports an error, with the innermost cause of its stack trace.
pub(super) fn first_error(trial: &Trial, since: u64) -> Option<String> {
    error_among(lines(trial, since).filter(|it| it.1).map(|it| it.0).collect())
}

/// A framework logs its settings and many warnings at its start, so a line with a severe level takes precedence.
fn error_among(lines: Vec<&str>) -> Option<String> {
    let has_level = |line: &str, levels: &[&str]| {
        line.split(|letter: char| !letter.is_alphabetic())
            .take(24)
            .any(|word| levels.contains(&word))
    };
    let severe =
        lines.iter().position(|line| has_level(line, &["ERROR", "FATAL", "SEVERE", "CRITICAL"]));
    let other = || lines.iter().position(|line| is_error(line) && !has_level(line, &["INFO"]));
    let mut rest = lines[severe.or_else(other)?..].iter().copied();
    let first = shortened(rest.next()?, 400);
    let next: Vec<_> = rest.filter(|it| !it.starts_with([' ', '\t'])).take(16).collect();
    let is_exception = |line: &&&str| {
        line.split_once(": ").is_some_and(|it| !it.0.contains(' ') && is_error(it.0))
    };
    let cause = next
        .iter()
        .rfind(|it| it.starts_with("Caused by"))
        .or_else(|| next.iter().take(2).find(is_exception));
    Some(
        cause
            .filter(|it| ***it != *first)
            .map_or(first.clone(), |it| format!("{first} / {}", shortened(it, 400))),
    )
}

/// Says whether the program has fetched the samples from this second on, and what it did after the first.
pub(super) fn how_far(trial: &Trial, since: u64) -> String {
    let own = trial
        .history
        .events
        .iter()
        .filter(|event| event.at >= since * SECOND && !trial.plan.has_sink_at(&event.node));
    let polls = own.filter_map(|event| match event.kind.program()? {
        ProgramEvent::Polled { records } if !records.is_empty() => Some((event, records)),
        _ => None,
    });
    let fetched: SortedSet<_> = polls
        .clone()
        .flat_map(|(_, records)| records)
        .map(|record| (&record.partition, record.offset))
        .collect();
    let (fetched, sent) = (
        fetched.len(),
        trial
            .plan
            .producers
            .values()
            .filter(|it| !it.is_program())
            .map(|it| it.records)
            .sum::<u64>(),
    );
    let Some((first, _)) = polls.clone().next() else {
        return format!("It has fetched none of the {sent} records that were sent");
    };
    let requests = activities(trial)
        .into_iter()
        .filter(|act| act.event > first.id && act.point.kind.name == EventName::Requested);
    let requests: SortedSet<_> = requests.map(|act| act.point.kind.what).collect();
    let requests = Vec::from_iter(requests.iter().take(5).map(|what| &**what)).join(", ");
    let last = lines(trial, first.at / SECOND).filter(|(_, is_own)| *is_own).last();
    let last = last.map_or("printed nothing".to_owned(), |(line, _)| {
        format!("printed `{}` last", shortened(line, 200))
    });
    let requests = if requests.is_empty() {
        "sent no request to a peer".to_owned()
    } else {
        format!("sent {requests}")
    };
    format!("It has fetched {fetched} of {sent} records, then {requests}, and {last}")
}

/// Says why the samples cannot be repeated with other ids, and what to supply; `None` if they can.
fn unvaried(Draft { input, .. }: &Draft<'_>) -> Option<String> {
    let variants = input.chains.iter().flat_map(|chain| &chain.variants);
    let fields: SortedSet<_> = variants
        .flat_map(|variant| &variant.fields)
        .filter_map(|field| field.split(" (").next())
        .collect();
    let error = input
        .error_of_variants()
        .map(|line| format!(", and prints `{}`", shortened(line, 200)))
        .unwrap_or_default();
    let is_varied =
        |sample: &&Sample| sample.texts().any(|text| TextTemplate(text.clone()).is_varied());
    let why = match Vec::from_iter(fields).join(" or ") {
        _ if input.templates().iter().flat_map(|producer| &producer.samples).all(is_varied) => {
            return None;
        }
        fields if fields.is_empty() || !input.is_fixed() => {
            "a sample has nothing that looks like an id".to_owned()
        }
        fields => format!(
            "the program does not work on copies of the samples with another {fields}{error}"
        ),
    };
    Some(format!(
        "Each fault needs a trial of its own, which is slow: {why}. Put {{i}} or {{uuid}} into a field that may be new in each record"
    ))
}

/// True if the program or its database says that a table does not exist.
pub(super) fn lacks_table(trial: &Trial) -> bool {
    let ending = if let TrialEnd::SetupFailed { what, .. } = &trial.end { what } else { "" };
    lines(trial, 0).map(|it| it.0).chain([ending]).any(|it| {
        (it.contains("relation ") && it.contains("does not exist"))
            || (it.contains("Table ") && it.contains("t exist"))
            || it.contains("no such table")
    })
}

/// Returns the second at which the program first exited with an error from this second on, and that error.
pub(super) fn failure(trial: &Trial, since: u64) -> Option<(u64, &str)> {
    let mut events = trial
        .history
        .events
        .iter()
        .filter(|it| it.at >= since * SECOND && !trial.plan.has_sink_at(&it.node));
    events.find_map(|event| match event.kind.client()? {
        ClientEvent::Error { name, message } if **name == *PROGRAM_FAILED => {
            Some((event.at / SECOND, &**message))
        }
        _ => None,
    })
}

/// Returns the likeliest way to give the program the configuration that it lacks.
pub(super) fn configuration_help(draft: &Draft<'_>) -> String {
    let file =
        [".env", ".env.example", ".env.sample"].into_iter().find(|it| Path::new(it).is_file());
    let how = match file.filter(|_| draft.program.env_files.is_empty()) {
        _ if !draft.services[0].is_defined && !draft.compose.built().is_empty() => {
            format!(
                "--service with its name in {}: {}",
                draft.compose.file,
                draft.compose.built().join(", ")
            )
        }
        Some(file) => format!("--env-file {file}"),
        None => "--env NAME=VALUE, or --env-file".to_owned(),
    };
    format!("the program inherits no environment variables. If it lacks one, pass {how}")
}

/// Returns how a message calls the program that has failed first in a trial with probes.
pub(super) fn failed_program(draft: &Draft<'_>, trial: &Trial) -> String {
    let mut failures =
        trial.history.events.iter().filter(|event| event.kind.is_error(PROGRAM_FAILED));
    let failed = failures
        .find_map(|event| draft.services.iter().find(|service| service.machine == *event.node));
    match failed.filter(|_| draft.services.len() > 1) {
        Some(service) => format!("the service {}", service.label),
        None => "the program".into(),
    }
}

/// Fails unless each of several programs takes part in the work on the samples, under a name of its own.
pub(super) fn require_pipeline(draft: &Draft<'_>, trial: &Trial) -> Result<(), Problem> {
    let Draft { services, program, .. } = draft;
    for (index, service) in services.iter().enumerate().filter(|_| services.len() > 1) {
        let (label, name) = (&service.label, service.name());
        if let Some(other) = services[..index].iter().find(|other| other.name() == name) {
            let what = format!("{} and {label} are both the group {name}", other.label);
            return Err(Problem::new(what, "give each its own group id, or check them separately"));
        }
        let mut read = service.groups.values().flatten();
        let is_relay =
            !service.written.is_empty() && read.all(|topic| service.written.contains(topic));
        if service.group.is_none() && !is_relay && (index > 0 || program.request.is_none()) {
            let what = match Vec::from_iter(service.groups.values().flatten().cloned())
                .join(" and ")
            {
                topics if topics.is_empty() => {
                    format!("the service {label} neither reads nor writes a topic")
                }
                topics => format!("no sample leads to a record in {topics}, which {label} reads"),
            };
            let help = "pass input for it with --records or --request, or select the others with --service";
            let own = trial.history.events.iter().filter(|event| *event.node == *service.machine);
            let lines = own.filter_map(|event| match event.kind.program()? {
                ProgramEvent::Printed { line } => Some(&**line),
                _ => None,
            });
            return Err(Problem::new(what, help).with_line(
                draft,
                trial,
                error_among(lines.collect()),
            ));
        }
    }
    Ok(())
}

/// Fails if the programs use two Kafka clusters.
pub(super) fn require_one_cluster(draft: &Draft<'_>) -> Result<(), Problem> {
    let brokers = Vec::from_iter(draft.peers.speaking(Protocol::Kafka));
    let lists = (brokers.len() > 1).then(|| Lists::of(draft.configuration()));
    let Some([one, other]) =
        lists.and_then(|lists| lists.separate(&brokers)).map(|two| two.map(written))
    else {
        return Ok(());
    };
    Err(Problem::new(
        format!("the program uses two Kafka clusters, {one} and {other}, and a trial has only one"),
        format!(
            "if those are brokers of one cluster, or if its topics in the two have different names, pass \
             --set 'cluster.names=[\"{one}\", \"{other}\"]'"
        ),
    ))
}

/// Fails if the program needs a peer that Retrial cannot supply.
pub(super) fn require_known_peers(draft: &Draft<'_>) -> Result<(), Problem> {
    for (address, what) in draft.peers.unsupported() {
        let (name, port) = (written(address), address.1);
        if let Some(what) = what.filter(|_| draft.level_of(&format!("peer {name}")) != Some(None)) {
            let help = format!(
                "if it works without that peer, pass --expect 'peer {name}=best-effort'. Otherwise add a server to the draft: \
                 [servers.NAME] with program = [...], port = {port} and names = [\"{name}\"]"
            );
            let trust = "if it has a trust store of its own, replace that with --env 'NAME={ca}' (PEM) or --env 'NAME={truststore}' (JKS)";
            let help = if draft.peers.handshakes[address].protocol == Protocol::Tls {
                trust.into()
            } else {
                help
            };
            return Err(Problem::new(format!("at {name} the program speaks {what}"), help));
        }
    }
    Ok(())
}

/// Fails if no server gets the files of `--migrations`.
pub(super) fn require_database(draft: &Draft<'_>) -> Result<(), Problem> {
    let is_used = || draft.supplied(false).iter().any(|peer| !draft.init(peer).is_empty());
    match draft.program.migrations.is_empty() || is_used() {
        true => Ok(()),
        false => Err(Problem::new(
            "--migrations has no effect, because the program connects to neither PostgreSQL nor MySQL",
            "pass samples that reach its database, or prepare another kind of database with --setup",
        )),
    }
}

/// Returns a note on each `--schema` for a topic that the program has not used. It may still do so under a fault.
pub(super) fn unused_schemas(draft: &Draft<'_>) -> Vec<String> {
    let topics = draft.formats.iter().flatten().filter_map(|(topic, _)| topic.as_ref());
    let is_written = |topic: &String| draft.services.iter().any(|it| it.written.contains(topic));
    let unused = topics.filter(|topic| !draft.topics.contains_key(*topic) && !is_written(topic));
    unused.map(|topic| format!("Not used without faults: --schema for {topic}")).collect()
}

/// Returns a note on each `--respond` that no call of the trial matches.
pub(super) fn unused_responses(draft: &Draft<'_>, trial: &Trial) -> Vec<String> {
    let routes = trial.history.events.iter().filter_map(|it| {
        let ProgramEvent::Called { request, .. } = it.kind.program()? else { return None };
        let service = trial.plan.services.get(&*it.node)?;
        Some(service.routes.get_index(service.route(request)?.0)?.0.split_once(' ')?.1)
    });
    let paths: Vec<_> = routes.chain(["/"]).collect();
    let unused = draft.program.responses.iter().filter(|it| {
        !paths.contains(&&*it.call.path)
            || !draft.peers.handshakes.keys().any(|address| it.is_for(address))
    });
    unused
        .map(|it| {
            format!("Not used without faults: --respond for {}{}", it.call.service, it.call.path)
        })
        .collect()
}

/// Returns what stands at the address of each peer that Retrial has supplied.
fn supplied_peers(draft: &Draft<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    for peer in draft.supplied(true) {
        let mut parts = vec![match peer.handshake.protocol {
            Protocol::Server(kind) => kind.to_string(),
            Protocol::Service(ServiceKind::Http)
                if draft.program.responses.iter().any(|it| it.is_for(&peer.addresses[0])) =>
            {
                "simulated http, as --respond says".into()
            }
            Protocol::Service(ServiceKind::Http) => format!(
                "a simulated HTTP service, which responds with status {} and the body {{}}",
                draft.guesses.status.unwrap_or(200)
            ),
            Protocol::Service(kind) => format!("simulated {kind}"),
            _ => "an open port".into(),
        }];
        parts.extend(peer.handshake.database.iter().map(|it| format!("database {it}")));
        parts.extend(
            peer.container.map(|it| format!("service {} of {}", it.name, draft.compose.file)),
        );
        let settings = peer.container.into_iter().flat_map(|container| &container.settings);
        parts.extend(settings.map(|(name, _)| format!("with its {name}")));
        let init = draft.init(&peer);
        parts
            .extend((!init.is_empty()).then(|| format!("initialised from {}", init.join(" and "))));
        parts.extend(
            peer.container
                .iter()
                .flat_map(|it| &it.init)
                .filter(|it| !init.contains(it))
                .map(|it| format!("WITHOUT {it}")),
        );
        notes.push(format!(
            "At {}: {}",
            peer.addresses.iter().map(written).collect::<Vec<_>>().join(" and "),
            parts.join(", ")
        ));
    }
    notes
}

/// Returns what Retrial has supplied, and where it took that from.
pub(super) fn notes(draft: &Draft<'_>) -> Vec<String> {
    let mut notes = draft.notes.clone();
    notes.extend(supplied_peers(draft));
    for (index, chain) in draft.input.chains.iter().enumerate() {
        let fields = draft
            .input
            .best(index)
            .map(|(Variant { fields, .. }, _)| {
                let firsts = fields
                    .iter()
                    .enumerate()
                    .filter(|(index, name)| !fields[..*index].contains(name));
                Vec::from_iter(firsts.map(|(_, name)| &**name)).join(", ")
            })
            .filter(|names| !names.is_empty());
        let note =
            fields.map(|it| format!("Each copy of {} gets new values in: {it}", chain.origins()));
        notes.extend(note.filter(|it| !notes.contains(it)));
        notes.extend(
            chain.is_linked().then(|| format!("One story, in this order: {}", chain.origins())),
        );
        if let Some((Variant { entity: Some(entity), samples, .. }, _)) = draft.input.best(index) {
            let origins = chain.origins();
            notes.push(match chain.samples.len() {
                1 if draft.input.late().is_some() => format!("Each {entity} of {origins} gets two records in one window, one 1,000 s later, and a late one"),
                1 => format!("Each {entity} of {origins} gets {} records", samples.len()),
                _ => format!("Every other {entity} of {origins} gets its first record again"),
            });
        }
    }
    notes.extend(
        draft.guesses.moves_times.then(|| {
            "The times in the samples are set to 1 January 2026, when trials begin".into()
        }),
    );
    notes.extend(draft.input.within.map(|within| {
        format!("An output follows its record by about {within}, and each round waits for it")
    }));
    notes.extend(
        draft
            .input
            .copies(false)
            .filter(|_| {
                draft
                    .peers
                    .handshakes
                    .values()
                    .any(|peer| matches!(peer.protocol, Protocol::Server(kind) if kind.is_sql()))
            })
            .map(|(_, id)| format!("The rows of {id} are copied for each new id")),
    );
    let error = draft.input.lasting_error();
    notes.extend(error.map(|it| format!("Even without faults it prints `{}`", shortened(it, 300))));
    notes.extend(unvaried(draft));
    notes.extend((draft.program.samples.is_empty() && draft.has_group()).then(|| {
        "The records are made up. If the program treats yours differently, pass them with --records".into()
    }));
    for service in &draft.services {
        let (label, name, is_only) = (&service.label, service.name(), draft.services.len() == 1);
        notes.extend(
            (!is_only && *label != name)
                .then(|| format!("The service {label} is the group {name}")),
        );
        let of = if is_only { String::new() } else { format!(" of {name}") };
        notes.extend(service.alone.map(|why| format!("One member{of}: {why}")));
    }
    notes
}

/// Returns what the scenario leaves out, as noun phrases.
pub(super) fn gaps(draft: &Draft<'_>) -> Vec<String> {
    let Draft { peers, input, .. } = draft;
    let lookups =
        peers.lookups.iter().filter(|name| peers.handshakes.keys().all(|it| it.0 != **name));
    let mut gaps: Vec<_> = lookups.map(|it| format!("what it may send to {it} over UDP")).collect();
    gaps.extend(input.is_fixed().then(|| "more records than the samples (it accepts no copy with other ids, so pass more samples)".into()));
    gaps.extend(
        input.unlinked().map(|[first, later]| format!("{first} and {later} for the same entity")),
    );
    gaps.extend(
        (input.stream.has_windows && input.late().is_none())
            .then(|| "a window that closes (all records have one timestamp)".into()),
    );
    gaps.extend(
        (!input.chains.is_empty() && input.within.is_none())
            .then(|| "timers of more than five minutes (`within` in the contract)".into()),
    );
    let is_single = |chain| {
        input.best(chain).is_some_and(|(variant, _)| {
            variant.samples.len() == 1 && variant.has_ids && !variant.fields.is_empty()
        })
    };
    if !input.chains.is_empty()
        && (0..input.chains.len()).all(is_single)
        && draft.program.request.is_none()
    {
        gaps.push(
            "a second record for one id (if the program has state, pass samples with the same key)"
                .into(),
        );
    }
    for container in draft.supplied(true).iter().filter_map(|peer| peer.container) {
        let (name, left_out) = (&container.name, container.left_out.join(", "));
        gaps.extend(
            (!left_out.is_empty())
                .then(|| format!("these settings of {name} in {}: {left_out}", draft.compose.file)),
        );
    }
    gaps.extend(draft.less_replicated.iter().map(|(topic, factor)| {
        format!("the replication factor of {factor} with which the program creates {topic}")
    }));
    gaps.extend(draft.narrowed.iter().map(|it| {
        format!(
            "the partitions of {it} from {} on (it never reads them)",
            draft.topics[it].partitions
        )
    }));
    gaps
}
