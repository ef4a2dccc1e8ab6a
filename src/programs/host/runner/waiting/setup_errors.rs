//! Recognises misconfigured real programs, whose trials would test nothing.
//!
//! Programs also look up hosts and topics that they do not need. So a symptom counts only if it is unambiguous, if the
//! program has not started working for a while, or if it leaves work unfinished at the end.

use std::time::Duration;

use crate::{Probe, Target, is_kafka_port};
use retrial_env::Instant;
use retrial_history::{NodeName, PROGRAM_FAILED};
use retrial_machines::{Machines, Status};
use retrial_model::{Program, Timelines};
use retrial_plan::{Action, Cause, EventName, Expectation, Plan, Start, Trigger};

use super::{Account, Waiting};

/// How long a program may look for brokers at a wrong address without trying a right one.
const FINDS_BROKER_WITHIN: Duration = Duration::from_secs(10);

/// How long a discovery goes on once it needs another trial, because programs connect to several peers at once.
const CONNECTS_WITHIN: Duration = Duration::from_secs(2);

/// The time allowed for start-up, including restarts while a dependency is not available yet.
const STARTS_WITHIN: Duration = Duration::from_secs(30);

/// The time within which a program dies of a failed lookup that it does not retry.
const DIES_WITHIN: Duration = Duration::from_secs(1);

/// The messages with which glibc, musl, Python, Java, Node.js and Go report an unknown host.
const LOOKUP_ERRORS: [&str; 7] = [
    "Name or service not known",
    "Name does not resolve",
    "failure in name resolution",
    "gaierror",
    "UnknownHostException",
    "ENOTFOUND",
    "no such host",
];

/// A real program, as the checks for set-up errors see it.
struct Suspect<'a> {
    progress: &'a Waiting<'a>,
    account: &'a Account,
    machines: &'a Machines,
    node: &'a NodeName,
    program: &'a Program,
    /// True if the trial has stopped waiting for it.
    is_final: bool,
}

impl Waiting<'_> {
    /// Returns the first machine that is certainly misconfigured, with a message. `is_final` is true once the trial has
    /// stopped waiting.
    pub(crate) fn setup_error(
        &self,
        machines: &Machines,
        is_final: bool,
    ) -> Option<(NodeName, String)> {
        let account = &*self.account.lock();
        account.work.programs.iter().find_map(|(node, program)| {
            machines.status(node).filter(|status| *status != Status::Waiting)?;
            let suspect = Suspect { progress: self, account, machines, node, program, is_final };
            let what = self.clients.probes.with(node, |probe| suspect.of_security(probe));
            // A discovery draws its own conclusions from all else.
            if self.plan.run.discovery.is_some() {
                return Some((node.clone(), what?));
            }
            let what = what
                .or_else(|| self.clients.probes.with(node, |probe| suspect.of_connections(probe)));
            let what = what.or_else(|| suspect.missing_topic()).or_else(|| suspect.wrong_group());
            let what = what
                .or_else(|| self.clients.probes.with(node, |probe| suspect.unknown_host(probe)));
            let what = what.or_else(|| suspect.of_start()).or_else(|| suspect.of_subscription())?;
            Some((node.clone(), what))
        })
    }

    /// Returns a machine that needs a peer which a discovery has to add to the plan first. What set-up commands leave is
    /// cached, so they must not succeed with a substitute.
    pub(crate) fn missing_peer(
        &self,
        machines: &Machines,
        is_final: bool,
    ) -> Option<(NodeName, String)> {
        self.plan.run.discovery.as_ref()?;
        let node = machines.names().into_iter().find(|node| {
            let substituted = self.clients.probes.with(node, |probe| probe.substituted_since);
            let since = self
                .clients
                .probes
                .unserved_since(node)
                .or(substituted.filter(|_| &**node == "setup"));
            since.is_some_and(|it| is_final || machines.world.now() >= it + CONNECTS_WITHIN)
        })?;
        Some((node, "it needs a peer that the scenario lacks".to_owned()))
    }

    /// Returns the last lines that a real program printed.
    pub(crate) fn last_output(&self, node: &str) -> Vec<String> {
        self.account.lock().work.last_lines(node).map(str::to_owned).collect()
    }
}

impl Suspect<'_> {
    fn plan(&self) -> &Plan {
        &self.progress.plan
    }

    fn now(&self) -> Instant {
        self.machines.world.now()
    }

    /// True if its last process ended by itself.
    fn has_ended(&self) -> bool {
        let process = &self.program.process;
        process.failure.is_some() || (process.has_exited && self.account.first_fault.is_none())
    }

    /// Detects a wrong security protocol.
    fn of_security(&self, probe: &Probe) -> Option<String> {
        if let Some(host) = &probe.wants_tls {
            return Some(format!(
                "it wants a TLS handshake with {host}, which speaks only plaintext. Add `tls = true` to `[security]`"
            ));
        }
        if let Some(failure) = &probe.failed_handshake {
            return Some(failure.clone());
        }
        let written = &self.progress.clients.written;
        let gives_up = probe.abandons_brokers()
            && (self.is_final || self.account.first_fault.is_none())
            && !written.has_metadata(self.node);
        let security = &self.plan().security;
        if (written.uses_sasl(self.node) || gives_up) && !security.sasl && security.users.is_empty()
        {
            let message = "it wants a SASL handshake, but the brokers have no users. Add `users = { NAME = \"PASSWORD\" }` \
                           to `[security]`, or `sasl = true` to accept any";
            return Some(message.to_owned());
        }
        None
    }

    /// Detects a wrong broker address.
    fn of_connections(&self, probe: &Probe) -> Option<String> {
        let is_lost = !probe.has_found_broker;
        let wrong = probe.unreachable.iter().find_map(|target| {
            let is_over = self.has_ended() || self.now() >= target.since + FINDS_BROKER_WITHIN;
            // One client of the process may have the right address, and its producer a wrong one.
            let is_stuck = self.is_final && !self.program.has_sent && self.leaves_work();
            ((is_lost && is_over) || is_stuck).then(|| self.as_broker(target, is_lost))?
        });
        if let Some(address) = wrong {
            return Some(format!(
                "it looks for its brokers at {address}, which does not exist in the trial. Add `names = [\"{address}\"]` to \
                 `[cluster]`, or let the program read KAFKA_BOOTSTRAP_SERVERS"
            ));
        }
        let process = &self.program.process;
        let timeout = self.plan().idle_timeout();
        let sleeps = probe.timers.iter().any(|it| it.is_sleep && it.due - it.began >= timeout);
        let is_idle = self.progress.is_idle(self.account, self.now()) && !sleeps;
        let gave_up = (self.has_ended() && process.has_exited)
            || (self.is_final && is_idle && process.failure.is_none());
        (is_lost && gave_up && self.program.group.is_some()).then(|| {
            format!(
                "it never connected to a broker{}. Let the program read KAFKA_BOOTSTRAP_SERVERS, or add the address that it \
                 uses to `names` in `[cluster]`",
                unreachable(probe)
            )
        })
    }

    /// True if its group has received a record and not finished it, or if it is a producer.
    fn leaves_work(&self) -> bool {
        let group = self.program.group.as_ref().and_then(|it| self.account.work.groups.get(it));
        group.is_none_or(|group| !group.undone.is_empty())
    }

    /// Returns `host:port` if the program evidently expects a broker at the target. The host name alone is evidence
    /// only if the program has found no broker.
    fn as_broker(&self, target: &Target, is_lost: bool) -> Option<String> {
        let plan = self.plan();
        let host = &target.host;
        let (command, env) = match &self.program.group {
            Some(group) => plan.groups.get(&**group).map(|it| (&it.program, &it.env))?,
            None => plan.producers.get(&**self.node).map(|it| (&it.program, &it.env))?,
        };
        let given = env.values().chain(command.iter().flatten()).map(String::as_str);
        let mut texts = given.chain(self.account.work.last_lines(self.node));
        let port = target.port.or_else(|| texts.find_map(|text| port_after(host, text)));
        let mut bootstrap = env.iter().filter(|(name, _)| name.contains("BOOTSTRAP"));
        let is_named = bootstrap
            .any(|(_, servers)| port.is_some() && port_after(host, servers) == port)
            || (port.is_none() && ["kafka", "broker"].iter().any(|word| host.contains(word)));
        let has_kafkas_port = port.is_some_and(is_kafka_port);
        (has_kafkas_port || (is_lost && is_named))
            .then(|| format!("{host}:{}", port.unwrap_or(9092)))
    }

    /// True if its start-up time is over, and nothing can have delayed it.
    fn has_had_time(&self) -> bool {
        let began = self.program.first_failure.unwrap_or(self.program.process.started);
        let is_over = self.has_ended() && !self.machines.is_restarting(self.node);
        self.account.first_fault.is_none()
            && (is_over || self.now() >= began + STARTS_WITHIN)
            && self.all_started()
    }

    /// Detects a topic that never existed, if the program requested it and is making no progress.
    fn missing_topic(&self) -> Option<String> {
        let Suspect { account, node, program, .. } = *self;
        let is_idle = self.is_final && self.machines.is_up(node);
        let is_stuck = if program.group.is_some() {
            // A member that has joined may be a standby, and one with a partition may wait for records.
            let has_begun = program.has_worked || account.timelines.consumers.contains_key(node);
            let is_late = !has_begun && (is_idle || self.has_had_time());
            is_late || (is_idle && self.leaves_work()) || self.unread_topic().is_some()
        } else {
            !program.has_sent && (is_idle || (self.has_ended() && self.has_had_time()))
        };
        let mut unknown =
            is_stuck.then(|| self.progress.clients.written.unknown_topics(node))?.into_iter();
        let topic = unknown.find(|topic| {
            let mut actions = self.plan().steps.iter().map(|step| &step.action);
            !account.timelines.partitions.topics().contains_key(topic.as_str())
                && !self.plan().topics.contains_key(topic)
                && !actions.any(
                    |it| matches!(it, Action::CreateTopic { topic: name, .. } if name == topic),
                )
        })?;
        Some(format!(
            "it uses the topic `{topic}`, which does not exist. Add `[topics.{}]` to the scenario, or correct the name \
             in the program",
            toml_key(&topic)
        ))
    }

    fn wrong_group(&self) -> Option<String> {
        let named =
            self.program.group.as_deref().filter(|_| self.is_final || self.has_had_time())?;
        let own = self.progress.clients.written.used_instead_of(named)?;
        Some(format!(
            "its group.id is {own}, so the scenario has to say [groups.{}], not [groups.{}]",
            toml_key(&own),
            toml_key(named)
        ))
    }

    fn of_subscription(&self) -> Option<String> {
        let group = self.program.group.as_ref()?;
        let topic = self.unread_topic()?;
        Some(format!(
            "its group was never assigned a partition of `{topic}`. Subscribe to that topic in the program, or correct \
             `topics` in `[groups.{}]`",
            toml_key(group)
        ))
    }

    /// Returns a topic of the scenario to which its group has evidently not subscribed.
    fn unread_topic(&self) -> Option<&str> {
        let Suspect { account, node, .. } = *self;
        let group = self.program.group.as_deref().filter(|_| self.is_final)?;
        account.joined(node).filter(|_| self.progress.is_idle(account, self.now()))?;
        let assignments = account.timelines.groups.get(group)?.assignments.changes();
        let unread = account.subscriptions.get(group)?.iter().find(|topic| {
            let mut owners = assignments.iter().flat_map(|(_, it)| &it.owners);
            // A topic that appears later may be missed through a bug.
            self.plan().topics.contains_key(&***topic)
                && account.partitions(topic, self.plan()).iter().any(|it| account.end(it).0 > 0)
                && !self.has_read(topic)
                && !owners.any(|(partition, _)| partition.topic.0 == **topic)
        })?;
        Some(unread)
    }

    /// True if any real program has had a position in the topic.
    fn has_read(&self, topic: &str) -> bool {
        let Timelines { consumers, work, .. } = &**self.account;
        let real = consumers.iter().filter(|(node, _)| work.programs.contains_key(*node));
        real.flat_map(|(_, it)| it.positions.keys()).any(|it| it.topic.as_str() == topic)
    }

    /// True if no real program waits for its first start.
    fn all_started(&self) -> bool {
        let mut nodes = self.account.work.programs.keys();
        nodes.all(|node| {
            self.machines.status(node) != Some(Status::Waiting) || self.progress.plan.is_spare(node)
        })
    }

    /// Detects a running program that died of an unknown host, unless a fault came first or the plan expects a failure.
    fn unknown_host(&self, probe: &Probe) -> Option<String> {
        let program = self.program;
        let (failed, message) = program.process.failure.as_ref().filter(|_| program.has_worked)?;
        if self.account.first_fault.is_some_and(|at| at <= *failed) || expects_failure(self.plan())
        {
            return None;
        }
        // A program may also survive a failed lookup, and die of something else.
        let is_reported = LOOKUP_ERRORS.iter().any(|error| message.contains(error));
        let mut lines = self.account.work.last_lines(self.node);
        let is_shown = lines.any(|line| LOOKUP_ERRORS.iter().any(|it| line.contains(it)));
        let names = probe.unreachable.iter().filter(|it| it.port.is_none());
        let suspects = names.filter(|it| {
            let is_sudden = it.since <= *failed && *failed <= it.since + DIES_WITHIN;
            let is_first = program.group.is_some() && !program.has_completed();
            is_reported || (is_sudden && (is_shown || is_first))
        });
        let host = &suspects.max_by_key(|it| (message.contains(&it.host), it.since))?.host;
        Some(format!(
            "it failed after it looked up the host `{host}`, which does not exist in the trial: {message}. Add \
             `[services.{key}]` or `[servers.{key}]` to the scenario, or give the program another address through `env`",
            key = toml_key(host)
        ))
    }

    /// Detects a program that fails at start-up, unless a fault may be the reason or the plan expects a failure.
    fn of_start(&self) -> Option<String> {
        let process = &self.program.process;
        let (failed, message) = process.failure.as_ref().filter(|_| !self.program.has_worked)?;
        if *failed > process.started + STARTS_WITHIN || expects_failure(self.plan()) {
            return None;
        }
        let first_failure = self.program.first_failure?;
        if self.machines.is_restarting(self.node)
            && !(self.now() >= first_failure + STARTS_WITHIN && self.all_started())
        {
            return None;
        }
        self.progress.clients.probes.with(self.node, |probe| {
            let is_disturbed = self.account.first_fault.is_some_and(|at| at <= first_failure);
            let is_tuned = self.progress.plan.run.tune_runtimes == Some(true);
            let tuning = match is_tuned && message.contains("signal") {
                true => ". If its runtime has crashed, try --set run.tune-runtimes=false",
                false => "",
            };
            (!is_disturbed || !probe.has_connected).then(|| {
                format!(
                    "it failed at its start{}: {message}. Check its command line and environment. It runs in the \
                     directory of the scenario file, or without one in the current directory{tuning}",
                    unreachable(probe)
                )
            })
        })
    }
}

/// Returns a name as a key of a scenario file: in quotes, unless it is a bare key.
fn toml_key(name: &str) -> String {
    let is_bare = name.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
    if is_bare { name.to_owned() } else { format!("{name:?}") }
}

/// Returns ` (it could not reach a, b:80)`, or nothing.
fn unreachable(probe: &Probe) -> String {
    let targets = probe.unreachable.iter().map(|Target { host, port, .. }| match port {
        Some(port) => format!("{host}:{port}"),
        None => host.clone(),
    });
    let list = targets.collect::<Vec<_>>().join(", ");
    if list.is_empty() { list } else { format!(" (it could not reach {list})") }
}

/// Returns the port in the first `host:port` of a text.
fn port_after(host: &str, text: &str) -> Option<u16> {
    text.match_indices(host).find_map(|(at, _)| {
        let is_part = text[..at].ends_with(|c: char| c.is_alphanumeric() || ".-_".contains(c));
        let rest = text[at + host.len()..].strip_prefix(':').filter(|_| !is_part)?;
        rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    })
}

/// True if the plan counts the failures of programs, names them as a cause, or waits for an error.
fn expects_failure(plan: &Plan) -> bool {
    let is_expected = plan.expectations.iter().any(|expectation| match expectation {
        Expectation::Guarantee { causes, .. } => causes.contains(&Cause::ProgramFailed),
        Expectation::Fact { name, .. } => name.as_deref() == Some(PROGRAM_FAILED),
        Expectation::State(_) => false,
    });
    let mut triggers = plan.steps.iter().map(|step| &step.trigger);
    let producers = plan.producers.values().map(|producer| &producer.start);
    let mut starts = producers.chain(plan.groups.values().map(|group| &group.start));
    is_expected
        || triggers.any(|it| matches!(it, Trigger::When { event: EventName::Error, .. }))
        || starts.any(|it| matches!(it, Start::When { event: EventName::Error, .. }))
}

#[cfg(test)]
mod tests {
    use super::port_after;

    #[test]
    fn a_port_belongs_to_the_whole_host_name() {
        assert_eq!(port_after("kafka", "my-kafka:1,kafka:29092/bootstrap: failed"), Some(29092));
        assert_eq!(port_after("kafka", "kafka: no such host"), None);
    }
}
