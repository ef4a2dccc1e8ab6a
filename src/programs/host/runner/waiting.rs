//! Decides how long a trial waits for real programs, and which of them it cuts off when it stops waiting.
//!
//! A trial waits while a program has pending work, until nothing has made progress for `run.idle-timeout`, and until a thread
//! that sleeps for longer has woken. A program that evidently could still act is then cut off, and its unfinished work counts
//! as unknown. For any other program, unfinished work counts as lost.

mod setup_errors;

use std::{ops::Deref, sync::Arc, time::Duration};

use retrial_env::{Instant, Lock};
use retrial_history::{
    Delivery, NodeName, ProgramEvent, RecordId, TrialEvent, Uncertainty, cut_off_reason,
};
use retrial_machines::{Machines, Stored};
use retrial_model::{Process, Program, extra_name, machine_of};
use retrial_plan::{End, ProducerPlan, ServiceCall, Span, payloads::Generator};
use retrial_sinks::{Context, SharedSchemas};
use retrial_trial::plugin::{Account, Progress, RealClients};
use retrial_types::{SortedMap, TopicPartition};
use retrial_wire::{LastFetch, Written};

use crate::{Probes, TimedWait};

pub(crate) const IDLE_TIMEOUT_KEY: &str = "run.idle-timeout";

/// How long a member that has done everything is still watched for duplicates.
const LINGER: Duration = Duration::from_secs(5);

/// Replaces [`LINGER`] if the member may repeat work: it holds a record that is already done, a call has failed, or it
/// has not committed.
const LINGER_IN_DOUBT: Duration = Duration::from_secs(60);

/// The time within which a woken thread is expected to act.
const REACTION: Duration = Duration::from_secs(1);

/// The longest timed wait of a shared thread that a member without pending work is watched for. Longer ones are mostly
/// housekeeping, such as the keep-alive of a thread pool.
const LONGEST_SHARED_TIMER: Duration = Duration::from_secs(30);

/// How long after the idle timeout sleeping threads are awaited. Other timed waits than plain sleeps are mostly housekeeping, so
/// only this many in a row are.
const LONGEST_SLEEP: Duration = Duration::from_secs(3_600);
const MAX_TIMED_WAITS: u32 = 2;

/// The time within which a consumer finds a new topic: the default of `metadata.max.age.ms`, and a rebalance.
const FINDS_TOPIC_WITHIN: Duration = Duration::from_secs(330);

/// What is known of the real clients of a trial beyond its history.
pub(super) struct Clients {
    probes: Probes,
    written: Arc<Written>,
    schemas: SharedSchemas,
    /// Until when they are watched for duplicates.
    lingers_until: Lock<Instant>,
    /// When the idle timeout has last passed, and how many sleeps have been awaited since.
    awaited_sleeps: Lock<(Instant, u32)>,
    /// The nonexistent topics that each requested before its first record, to which it evidently subscribes.
    awaited_topics: Lock<SortedMap<NodeName, Vec<String>>>,
}

impl Clients {
    pub fn new(context: &Context, probes: Probes) -> Self {
        let (written, schemas) = (Arc::clone(&context.written), context.schemas.clone());
        let (lingers_until, awaited_sleeps, awaited_topics) = Default::default();
        Clients { probes, written, schemas, lingers_until, awaited_sleeps, awaited_topics }
    }

    pub fn with<'a>(&'a self, progress: &'a Progress) -> Waiting<'a> {
        Waiting { progress, clients: self }
    }
}

impl RealClients for Clients {
    fn identify(&self, partition: &TopicPartition, record: Stored<'_>) -> Option<RecordId> {
        self.written.identify(partition, record)
    }

    fn generator(&self, name: &str, producer: &ProducerPlan) -> Generator {
        self.schemas.generator(name, producer)
    }

    fn decode(&self, topic: &str, [key, value]: [&[u8]; 2]) -> [Vec<u8>; 2] {
        self.schemas.decode(topic, key, value).or(key, value).map(<[u8]>::to_vec)
    }

    fn describe(
        &self,
        id: &RecordId,
        topic: &str,
        [key, value]: [&[u8]; 2],
    ) -> Option<ProgramEvent> {
        self.schemas.decode(topic, key, value).event(id)
    }

    fn reads_committed(&self, client: &str) -> bool {
        self.written.reads_committed(client)
    }

    fn have_transactions(&self) -> bool {
        self.written.has_transactions()
    }

    fn extra_groups(&self) -> Vec<(String, Vec<String>)> {
        self.written.extra_groups()
    }

    fn longest_session(&self) -> Duration {
        self.written.longest_session()
    }

    fn on_event(&self, account: &Account, node: &NodeName) {
        let mut awaited = self.awaited_topics.lock();
        if !awaited.contains_key(node) && account.last_receipt(node).is_some() {
            awaited.insert(node.clone(), self.written.unknown_topics(node));
        }
    }

    fn pending_work(
        &self,
        progress: &Progress,
        account: &Account,
        node: &str,
        machines: &Machines,
    ) -> Option<String> {
        self.with(progress).pending_work(account, node, machines)
    }

    fn has_sent_all(
        &self,
        progress: &Progress,
        account: &Account,
        node: &str,
        machines: &Machines,
    ) -> bool {
        self.with(progress).has_sent_all(account, node, machines)
    }
}

/// The progress of a trial, to which it dereferences, with its real clients.
pub(super) struct Waiting<'a> {
    progress: &'a Progress,
    clients: &'a Clients,
}

impl Deref for Waiting<'_> {
    type Target = Progress;

    fn deref(&self) -> &Progress {
        self.progress
    }
}

impl Waiting<'_> {
    /// Returns the work that a real program has pending, apart from records that its group has not received yet.
    pub(super) fn pending_work(
        &self,
        account: &Account,
        node: &str,
        machines: &Machines,
    ) -> Option<String> {
        let programs = &account.work.programs;
        let (node, program) = programs.get_key_value(node).filter(|_| machines.is_up(node))?;
        let process = &program.process;
        if !process.sends.is_empty() {
            return Some(format!("{node} has {} unacknowledged sends", process.sends.len()));
        }
        let Some(group) = &program.group else {
            return Some(format!("{node} has not sent everything"));
        };
        if let Some(Delivery { partition, offset, .. }) =
            account.work.groups.get(group)?.undone.first()
        {
            return Some(format!("{group} has received {partition}@{offset} and not finished it"));
        }
        if let Some(service) = self.called_service(node) {
            return Some(format!("{node} waits for a response from {service}"));
        }
        // The process may have additional groups, and topics that the scenario does not name, such as retry topics.
        let clients = account.consumers.iter().filter(|(client, _)| machine_of(client) == &**node);
        for (client, consumer) in clients {
            let log = self.log(account, client, machines);
            for (partition, _) in
                consumer.reading().filter(|(partition, _)| account.is_work(partition))
            {
                if let Some(unread) = account.partition_pending(partition, &[&**client], log) {
                    return Some(unread);
                }
            }
        }
        let (client, partition) =
            account.uncommitted_by(group, node, true).filter(|_| !account.has_rounds)?;
        Some(format!("{client} has not committed all of {partition}"))
    }

    /// Returns a simulated service or a known kind of server that has not responded to a request of the program. Other
    /// servers may have requests without a response.
    fn called_service(&self, node: &NodeName) -> Option<String> {
        self.clients.probes.with(node, |probe| {
            let mut hosts = probe.open_requests().map(|(to, _)| &to.host);
            let responds = |host: &&String| {
                self.plan.services.get(*host).is_some_and(|it| it.real.is_none())
                    || self.plan.servers.get(*host).is_some_and(|it| it.kind.is_some())
            };
            hosts.find(responds).cloned()
        })
    }

    /// True while a member that has nothing pending may still repeat an effect.
    pub(crate) fn lingers(&self, machines: &Machines) -> bool {
        let account = self.account.lock();
        let now = machines.world.now();
        if self.is_idle(&account, now) {
            return false;
        }
        let members = account.work.programs.iter().filter(|(node, _)| machines.is_up(node));
        let ends = members.filter_map(|(node, it)| self.lingers_until(&account, node, it, now));
        // Nothing shows whether a program has finished with a request.
        let callers =
            account.requests.callers.values().map(|it| it.last_progress + LINGER_IN_DOUBT);
        let ends = ends.chain(callers);
        // A timer disappears when it fires, before its thread has acted.
        let mut until = self.clients.lingers_until.lock();
        *until = ends.fold(*until, Instant::max);
        now < *until
    }

    fn lingers_until(
        &self,
        account: &Account,
        node: &NodeName,
        program: &Program,
        now: Instant,
    ) -> Option<Instant> {
        let process = &program.process;
        let active = process.last_active.max(process.started);
        let is_in_doubt = !process.unfinished.is_empty()
            || account.uncommitted_by(program.group.as_ref()?, node, false).is_some();
        let least = if is_in_doubt { LINGER_IN_DOUBT } else { LINGER } + self.plan.output_delay();
        // A program that flushes periodically gets two more periods.
        // In rounds, the longest silence is that of an outage.
        let longest = if self.plan.run.paced { LONGEST_SHARED_TIMER } else { Duration::MAX };
        let usual = active + least.max((2 * program.longest_silence).min(longest));
        let retry = process.last_error.map(|failed| failed + LINGER_IN_DOUBT);
        // A periodic timer counts once: its next wait begins too late.
        let has_timer = self.clients.probes.with(node, |probe| {
            probe.timers.iter().any(|timer| {
                (may_act_for(timer, process) || is_set_at_work(timer, process))
                    && timer.began <= active + REACTION
                    && timer.due + REACTION < active + self.plan.idle_timeout()
            })
        });
        [Some(usual), retry, has_timer.then(|| now + REACTION)].into_iter().flatten().max()
    }

    /// True for a running real producer whose sends have all completed, if it is merely idle or the plan ends the load
    /// here.
    pub(super) fn has_sent_all(&self, account: &Account, name: &str, machines: &Machines) -> bool {
        let is_planned = matches!(self.plan.run.end, End::At(_)) && !self.plan.run.heal;
        account.work.programs.get_key_value(name).is_some_and(|(node, program)| {
            program.group.is_none()
                && machines.is_up(node)
                && program.process.sends.is_empty()
                && (is_planned || self.could_still_act(account, node, program, machines).is_none())
        })
    }

    /// Returns an event for each idle member that may have forwarded its unfinished records to a retry topic which it has
    /// not found yet. A copy is recognised only once the group reads that topic.
    pub(crate) fn unseen_retries(&self, machines: &Machines) -> Vec<(NodeName, ProgramEvent)> {
        let account = self.account.lock();
        let is_idle = self.is_idle(&account, machines.world.now());
        let live = account.work.programs.iter().filter(|(node, _)| is_idle && machines.is_up(node));
        let events = live.filter_map(|(node, program)| {
            let what = self.unassigned_retry_topic(&account, node, program)?;
            let reason = cut_off_reason(node, &what, IDLE_TIMEOUT_KEY);
            let event =
                ProgramEvent::Uncertain { about: Uncertainty::Effects, reason: reason.into() };
            Some((node.clone(), event))
        });
        events.collect()
    }

    /// Describes a new, non-empty topic that a member with unfinished work subscribes to and may yet be assigned.
    fn unassigned_retry_topic(
        &self,
        account: &Account,
        node: &str,
        program: &Program,
    ) -> Option<String> {
        let group = account.work.groups.get(program.group.as_ref()?)?;
        if group.undone.is_empty()
            || !program.has_sent
            || self.plan.idle_timeout() >= FINDS_TOPIC_WITHIN
        {
            return None;
        }
        let awaited = self.clients.awaited_topics.lock();
        let topic = awaited.get(node)?.iter().find(|topic| {
            account.partitions(topic, &self.plan).iter().any(|partition| {
                let mut clients = account.consumers.iter();
                account.end(partition).0 > 0
                    && !clients.any(|(client, it)| {
                        account.work.programs.get(machine_of(client)).is_some_and(|other| {
                            other.group == program.group && it.positions.contains_key(partition)
                        })
                    })
            })
        })?;
        Some(format!("it has not been assigned the new topic `{topic}` yet"))
    }

    /// Postpones the idle timeout until a sleeping thread has woken, if that may do pending work. Virtual time is cheap, and
    /// the verdict would otherwise be unknown.
    pub(crate) fn await_sleeper(&self, machines: &Machines) {
        let (mut account, now) = (self.account.lock(), machines.world.now());
        if !self.is_idle(&account, now) || self.plan.run.ignores_sleeps {
            return;
        }
        let (deadline, mut awaited) =
            (self.idle_deadline(&account), self.clients.awaited_sleeps.lock());
        let count = if awaited.0 == deadline { awaited.1 } else { 0 };
        let is_awaited = |timer: &TimedWait| {
            timer.due <= deadline + LONGEST_SLEEP && (timer.is_sleep || count < MAX_TIMED_WAITS)
        };
        let wakes = self.sleepers(&account, machines, &is_awaited).into_iter().map(|(_, due)| due);
        if let Some(due) = wakes.max() {
            (*awaited, account.awaited_until) = ((deadline, count + 1), due + LINGER_IN_DOUBT);
        }
    }

    /// Returns the running programs that have pending work and a thread that sleeps for longer than the idle timeout, each with
    /// the end of that sleep. Only the timers count that are `is_wanted`.
    fn sleepers(
        &self,
        account: &Account,
        machines: &Machines,
        is_wanted: &dyn Fn(&TimedWait) -> bool,
    ) -> Vec<(NodeName, Instant)> {
        let (plan, now) = (&*self.plan, machines.world.now());
        let sleep = |node: NodeName, may_act: &dyn Fn(&TimedWait) -> bool| {
            let due = self.clients.probes.with(&node, |probe| {
                let long = probe.timers.iter().filter(|timer| {
                    timer.due > now && timer.due - timer.began >= plan.idle_timeout()
                });
                let own = long.filter(|timer| may_act(timer) && is_wanted(timer));
                own.map(|timer| timer.due).min()
            })?;
            machines.is_up(&node).then_some((node, due))
        };
        let pending = account.work.programs.iter().filter(|(node, program)| {
            !program.process.unfinished.is_empty()
                || self.program_pending(account, node, program, machines).is_some()
        });
        let mut all = Vec::from_iter(pending.filter_map(|(node, program)| {
            sleep(node.clone(), &|timer| may_act_for(timer, &program.process))
        }));
        // A server, or a program that takes requests or input, may pass a request on afterwards. A timed wait that began before
        // the first request is housekeeping.
        let owing = account.requests.callers.values().filter(|caller| caller.owed().is_some());
        if let Some(since) = owing.filter_map(|caller| caller.first_sent).min() {
            let servers = plan.servers.iter().filter(|(_, server)| server.kind.is_none());
            let calls =
                plan.callers.values().filter_map(|own| own.call.0.parse::<ServiceCall>().ok());
            let called = calls.flat_map(|call| plan.programs_at(&call.service));
            let readers = plan.inputs.values().flat_map(|input| plan.programs_at(&input.of));
            let programs = servers.map(|(name, _)| name.as_str()).chain(called).chain(readers);
            all.extend(programs.filter_map(|name| {
                sleep(name.into(), &|timer| timer.is_sleep || timer.began >= since)
            }));
        }
        all
    }

    /// True if a timer has begun while the trial was only waiting for a sleeping thread, or if the plan ignores those.
    fn is_spent(&self, account: &Account, timer: &TimedWait) -> bool {
        self.plan.run.ignores_sleeps
            || (self.idle_deadline(account)..account.awaited_until).contains(&timer.began)
    }

    /// Returns an event for each partition that a running member has stopped fetching, once the idle timeout has passed.
    ///
    /// A client also stops if its buffer is full, because the application is blocked. But then its last response has had records,
    /// and it fetches no other partition either.
    pub(crate) fn pauses(&self, machines: &Machines) -> Vec<(NodeName, ProgramEvent)> {
        let (account, now) = (self.account.lock(), machines.world.now());
        let is_old =
            |last: &LastFetch| now >= Instant::default() + last.at + self.plan.idle_timeout() / 2;
        let members = account.consumers.iter().filter(|(client, _)| {
            self.is_idle(&account, now) && machines.is_up(machine_of(client))
        });
        let mut events = Vec::new();
        for (client, consumer) in members {
            let fetches = Vec::from_iter(consumer.reading().filter_map(|(partition, _)| {
                Some((partition, self.clients.written.last_fetch(client, partition)?))
            }));
            let is_fetching = fetches.iter().any(|(_, last)| !is_old(last));
            let paused = fetches.into_iter().filter(|(partition, last)| {
                is_old(last) && (is_fetching || !last.has_records) && account.is_work(partition)
            });
            events.extend(paused.map(|(partition, last)| {
                let (partition, since) = (partition.clone(), last.at.as_nanos() as u64);
                (machine_of(client).into(), ProgramEvent::Paused { partition, since })
            }));
        }
        events
    }

    /// Returns the events that say what was pending when the idle timeout passed, and which programs it cuts off.
    pub(crate) fn idle_events(&self, machines: &Machines) -> Vec<TrialEvent> {
        let account = self.account.lock();
        if !self.is_idle(&account, machines.world.now()) {
            return Vec::new();
        }
        let (mut first, mut cut_off) = (None, SortedMap::new());
        for (node, due) in
            self.sleepers(&account, machines, &|timer| !self.is_spent(&account, timer))
        {
            cut_off.insert(node, describe_sleep(due));
        }
        for (node, program) in &account.work.programs {
            let pending = self.program_pending(&account, node, program, machines);
            let is_pending = pending.is_some() || !program.process.unfinished.is_empty();
            first = first.or(pending);
            if is_pending
                && machines.is_up(node)
                && let Some(what) = self.could_still_act(&account, node, program, machines)
            {
                cut_off.insert(node.clone(), what);
            }
        }
        let cut_off = cut_off.into_iter().map(|(client, what)| TrialEvent::CutOff {
            client,
            what: what.into(),
            key: IDLE_TIMEOUT_KEY.into(),
        });
        let timeout = Span(self.plan.idle_timeout());
        let idle = first.map(|what| format!("no progress for {timeout}: {what}").into());
        idle.map(|what| TrialEvent::IdleTimeout { what }).into_iter().chain(cut_off).collect()
    }

    /// Returns the work that a program or its group has pending.
    fn program_pending(
        &self,
        account: &Account,
        node: &NodeName,
        program: &Program,
        machines: &Machines,
    ) -> Option<String> {
        self.pending_work(account, node, machines).or_else(|| {
            let group = program.group.as_ref()?;
            let pending = self.group_pending(account, group, machines);
            pending.or_else(|| self.group_unsettled(account, group, machines))
        })
    }

    /// Returns the evidence that an idle program may yet finish its work.
    pub(super) fn could_still_act(
        &self,
        account: &Account,
        node: &NodeName,
        program: &Program,
        machines: &Machines,
    ) -> Option<String> {
        let now = machines.world.now();
        let timeout = self.plan.idle_timeout();
        let process = &program.process;
        let waits = self.clients.probes.with(node, |probe| {
            // A long poll is open all the time, but each one only briefly.
            // Brokers do not respond to a producer with acks=0.
            let has_sent_all =
                program.group.is_none() && program.has_sent && process.sends.is_empty();
            let mut requests = probe
                .open_requests()
                .filter(|(to, _)| !has_sent_all || self.plan.is_callable(&to.host));
            // In rounds the timeout runs only while all peers are healthy, so a response that is missing will not come.
            if let Some((to, since)) =
                requests.find(|(_, since)| !account.has_rounds && now >= *since + timeout / 2)
            {
                return Some(format!(
                    "it has waited for a response from {} since {since}",
                    to.host
                ));
            }
            // Shorter timers have fired without any progress, and so has one that was awaited.
            let mut timers = probe
                .timers
                .iter()
                .filter(|timer| timer.due > now && !self.is_spent(account, timer));
            let timer = timers.find(|timer| {
                (may_act_for(timer, process) && timer.due - timer.began >= timeout)
                    || (program.group.is_none() && follows_send(timer, process))
            })?;
            Some(describe_sleep(timer.due))
        });
        // Paced input has gone on after the last fault, so the program is not waiting for more.
        if waits.is_some() || self.plan.run.paced {
            return waits;
        }
        if account.is_in_transaction(node) && account.open_transaction(machines).is_some() {
            return Some("its transaction is still open".into());
        }
        let name = program.group.as_ref()?;
        let is_crash_loop = now < process.started + timeout / 2;
        if is_crash_loop || account.is_outside(name, node) {
            return None;
        }
        let group = account.work.groups.get(name)?;
        let undone = || {
            let held = process.unfinished.keys();
            held.filter(|it| group.undone.contains(account.consumption.original_delivery(name, it)))
        };
        // A program that has committed past an unfinished record drops records: it is not holding the others for later.
        let drops = undone().any(|Delivery { partition, offset, .. }| {
            // A retry topic may be read by another group of the process, which then commits it.
            let reader = account.received_by(node).find(|(_, it, _)| *it == partition);
            let committer = reader.and_then(|(client, ..)| extra_name(client)).unwrap_or(name);
            account.committed(committer, partition) > *offset
        });
        let Delivery { partition, offset, .. } = undone().next().filter(|_| !drops)?;
        Some(format!("it holds {partition}@{offset}, which it has neither finished nor committed"))
    }

    /// Returns an event for each real program that has stopped working, or may have. The idle timeout must have passed without a
    /// fault. `is_short` is true if a total lacks some work, or if that cannot be known.
    pub(crate) fn hangs(
        &self,
        machines: &Machines,
        is_short: bool,
    ) -> Vec<(NodeName, ProgramEvent)> {
        let account = self.account.lock();
        let hangs = account.work.programs.iter().filter_map(|(node, program)| {
            let left = program.group.as_deref().and_then(|group| {
                let additional = account.left_additional(&self.plan.groups[group], node);
                account.is_outside(group, node).then_some(group).or(additional.map(String::as_str))
            });
            let how = match &program.group {
                _ if machines.is_restarting(node) => "keeps exiting with an error".to_owned(),
                _ if !machines.is_up(node)
                    || self.could_still_act(&account, node, program, machines).is_some() =>
                {
                    return None;
                }
                None if self.plan.run.paced => return None,
                None => "is running, and has neither sent a record nor exited".to_owned(),
                Some(_) if left.is_some() => format!("is running, and has not rejoined {}", left?),
                Some(group) => {
                    let log = self.log(&account, group, machines);
                    let read =
                        account.consumers.get(node)?.reading().map(|(partition, _)| partition);
                    let mut read = read.filter(|partition| account.is_work(partition));
                    let unread =
                        read.find(|it| account.partition_pending(it, &[node], log).is_some());
                    let has_unfinished = !program.process.unfinished.is_empty();
                    let held = account.uncommitted_by(group, node, true);
                    let held = held.filter(|_| is_short || has_unfinished);
                    let partition = unread.or(held.map(|(_, partition)| partition))?;
                    // A total does not show which record it lacks. A missing commit does, but only if the group commits at all.
                    if unread.is_none() && !has_unfinished && !account.has_committed(group) {
                        let reason = format!(
                            "a total may lack some work, and {group} commits no offsets, so nothing shows whether {node} has \
                             stopped. Correct the total, or commit the offsets"
                        );
                        let (about, reason) = (Uncertainty::Progress, reason.into());
                        return Some((node.clone(), ProgramEvent::Uncertain { about, reason }));
                    }
                    format!("is running, and has not gone on with {partition}")
                }
            };
            Some((node.clone(), ProgramEvent::Hung { how: how.into() }))
        });
        hangs.collect()
    }
}

fn describe_sleep(due: Instant) -> String {
    format!("one of its threads sleeps until {due}")
}

/// True unless the timer looks like housekeeping of a runtime or library: a timed wait for another thread that began
/// before the process received the records that it holds.
fn may_act_for(timer: &TimedWait, process: &Process) -> bool {
    timer.is_sleep || process.unfinished.values().any(|received| *received <= timer.began)
}

/// True if the timer began after the first record, and is short or has a thread of its own.
fn is_set_at_work(timer: &TimedWait, process: &Process) -> bool {
    process.first_received.is_some_and(|first| first <= timer.began)
        && (timer.has_own_thread || timer.due - timer.began <= LONGEST_SHARED_TIMER + REACTION)
}

/// True if the timer began with the last send. The JVM's `Thread.sleep` is a timed wait like any other.
fn follows_send(timer: &TimedWait, process: &Process) -> bool {
    process.last_sent.is_some_and(|sent| {
        sent <= timer.began + REACTION && timer.began <= sent.max(process.last_active) + REACTION
    })
}
