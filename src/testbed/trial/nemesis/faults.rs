//! Injects and heals faults on links and disks.

use std::num::NonZeroU64;

use retrial_history::{EventId, FaultKind, LogChange, MachineEvent, NodeName};
use retrial_machines::{Status, StoredBatch, stored_batch};
use retrial_plan::{Action, Damage, Link, Links, NodeRef, Span, Target};
use retrial_sim::{
    DiskControl, Effect, Latency, LinkControl, LinkOptions, Operation, Probability, Repeat,
};
use retrial_types::{Offset, TopicPartition};

use super::lasting::{Ends, Lasting, Place};
use super::{Nemesis, targets::name};

/// The bytes that a full disk still accepts: less than one batch, so that the next append is partial.
const LEFT_ON_A_FULL_DISK: u64 = 60;

/// A fault of a link in one direction.
#[derive(Clone, Copy)]
pub(super) enum LinkFault {
    NetworkPartition,
    Hold,
    Delay(Span),
    /// Drops packets with this probability.
    Lose(f64),
    /// Limits the bandwidth, in bytes per second.
    Throttle(u64),
    Reset,
    Forget,
}

impl LinkFault {
    fn kind(self) -> FaultKind {
        match self {
            LinkFault::NetworkPartition => FaultKind::NetworkPartition,
            LinkFault::Hold => FaultKind::Hold,
            LinkFault::Delay(_) => FaultKind::Delay,
            LinkFault::Lose(_) => FaultKind::LosePackets,
            LinkFault::Throttle(_) => FaultKind::Throttle,
            LinkFault::Reset => FaultKind::Reset,
            LinkFault::Forget => FaultKind::ForgottenConnections,
        }
    }

    fn apply(self, link: &LinkControl) {
        match self {
            LinkFault::NetworkPartition => link.start_network_partition(),
            LinkFault::Hold => link.hold(),
            LinkFault::Delay(by) => link.set_latency(longer(link.options().latency, by)),
            LinkFault::Lose(share) => link.set_loss(Probability::of(share)),
            LinkFault::Throttle(bytes) => link.set_bandwidth(NonZeroU64::new(bytes)),
            LinkFault::Reset => link.reset(),
            LinkFault::Forget => link.blackhole_connections(),
        }
    }
}

/// A fault of a whole disk.
#[derive(Clone, Copy)]
pub(super) enum DiskFault {
    Slow(Span),
    Full,
    Lying,
    Failing,
    Wiped,
}

impl DiskFault {
    /// Returns its kind and its description in the history.
    fn kind(self) -> (FaultKind, &'static str) {
        match self {
            DiskFault::Slow(_) => (FaultKind::SlowDisk, "slow disk"),
            DiskFault::Full => (FaultKind::FullDisk, "full disk"),
            DiskFault::Lying => (FaultKind::LyingDisk, "lying disk"),
            DiskFault::Failing => (FaultKind::FailingDisk, "I/O errors"),
            DiskFault::Wiped => (FaultKind::WipedDisk, "wiped disk"),
        }
    }

    fn apply(self, disk: &DiskControl) {
        match self {
            DiskFault::Slow(by) => disk.set_sync_latency(longer(disk.options().sync_latency, by)),
            DiskFault::Full => disk.set_capacity(Some(disk.used() + LEFT_ON_A_FULL_DISK)),
            DiskFault::Lying => always(disk, Operation::Sync, Effect::Lie),
            DiskFault::Failing => {
                always(disk, Operation::Write, Effect::Error);
                always(disk, Operation::Sync, Effect::Error);
            }
            DiskFault::Wiped => disk.wipe(),
        }
    }
}

/// Gives every such operation of the disk this effect.
fn always(disk: &DiskControl, operation: Operation, effect: Effect) {
    let repeat = Repeat::Always;
    disk.add_fault(retrial_sim::DiskFault {
        operation,
        path_prefix: String::new(),
        effect,
        repeat,
    });
}

/// The execution of one action.
pub(super) struct Injection<'a> {
    pub nemesis: &'a Nemesis,
    pub action: &'a Action,
    pub cause: Option<EventId>,
    /// The faults that it ends, if it is a repair.
    pub ends: Ends,
}

impl Injection<'_> {
    pub(crate) fn record(&self, node: &NodeName, fault: FaultKind, what: String) {
        let fault = MachineEvent::Fault { fault, what: what.into() };
        self.nemesis.machines.record(node, self.cause, fault);
    }

    pub(crate) fn record_healed(&self, node: &NodeName, what: &str) {
        self.nemesis.machines.record(node, self.cause, MachineEvent::Healed { what: what.into() });
    }

    /// `is_of_store` is true for a client with code, whose store records the fault once a call has it.
    pub(crate) fn fail_calls(&self, node: &NodeName, lasts: Span, is_of_store: bool) {
        let Some(how) = self.action.call_failure() else { return };
        let what = format!("calls fail for {lasts}{}", how.details());
        self.nemesis.machines.with_failures(node, |it, now| it.fail_calls(how, now + lasts.0));
        if !is_of_store {
            self.record(node, FaultKind::FailingService, what);
        }
    }

    /// The server records the fault once a commit has it.
    pub(crate) fn delay_commit(&self, node: &NodeName, by: Option<&String>, lasts: Span) {
        self.nemesis.machines.with_failures(node, |it, _| it.delay_commit(by.cloned(), lasts.0));
    }

    /// Applies the fault to each directed link, and records it on the link's source machine.
    pub(crate) fn on_links(&self, links: &Links, fault: LinkFault) {
        let mut one = self.action.clone();
        for (from, to) in directed(self.nemesis, links) {
            fault.apply(&self.nemesis.machines.world.link(&from, &to));
            if !matches!(fault, LinkFault::Reset | LinkFault::Forget) {
                self.keep(Place::Link(from.clone(), to.clone()), Lasting::Link(fault));
            }
            if let Target::Links(links) = one.target() {
                let link = Link { from: name(&from), to: name(&to), both_ways: false };
                *links = Links::Some(vec![link]);
            }
            self.record(&from, fault.kind(), fault.kind().recorded(&one.to_string()));
        }
    }

    fn keep(&self, place: Place, fault: Lasting) {
        self.nemesis.lasting.lock().add(place, self.cause, fault);
    }

    /// Returns the faults of the place that outlast this repair.
    fn remaining(&self, place: &Place) -> Vec<Lasting> {
        self.nemesis.lasting.lock().end(place, self.ends)
    }

    pub(crate) fn heal_links(&self, links: &Links) {
        for (from, to) in directed(self.nemesis, links) {
            let remaining = self.remaining(&Place::Link(from.clone(), to.clone()));
            let link = self.nemesis.machines.world.link(&from, &to);
            heal_link(&link, &self.nemesis.healthy, &remaining);
            if remaining.is_empty() {
                self.record_healed(&from, &format!("{from} -> {to}"));
            }
        }
    }

    pub(crate) fn heal_disk(&self, node: &NodeName) {
        let disk = self.nemesis.machines.world.disk(node);
        disk.heal();
        let remaining = self.remaining(&Place::Disk(node.clone()));
        for fault in &remaining {
            if let Lasting::Disk(fault) = fault {
                fault.apply(&disk);
            }
        }
        if remaining.is_empty() {
            self.record_healed(node, "disk");
        }
    }

    pub(crate) fn pause(&self, node: &NodeName) {
        let (machines, place) = (&self.nemesis.machines, Place::Process(node.clone()));
        // The pauses of an earlier process have ended with it.
        if machines.status(node) != Some(Status::Paused) {
            self.nemesis.lasting.lock().end(&place, Ends::All);
        }
        self.keep(place, Lasting::Pause);
        machines.pause(node, self.cause);
    }

    pub(crate) fn resume(&self, node: &NodeName) {
        if self.remaining(&Place::Process(node.clone())).is_empty() {
            self.nemesis.machines.resume(node, self.cause);
        }
    }

    pub(crate) fn on_disk(&self, node: &NodeRef, fault: DiskFault) {
        let (kind, description) = fault.kind();
        for node in self.nemesis.resolve(node) {
            fault.apply(&self.nemesis.machines.world.disk(&node));
            if !matches!(fault, DiskFault::Wiped) {
                self.keep(Place::Disk(node.clone()), Lasting::Disk(fault));
            }
            if let (DiskFault::Wiped, Some(files)) =
                (fault, self.nemesis.machines.real_files(&node))
            {
                files.after_wipe();
            }
            self.record(&node, kind, description.to_owned());
        }
    }

    /// Damages the batch that holds the record, if the log has it.
    pub(crate) fn damage_log(
        &self,
        node: &NodeName,
        log: &TopicPartition,
        at: Offset,
        damage: Damage,
    ) {
        let machines = &self.nemesis.machines;
        let disk = machines.world.disk(node);
        let Some(batch) = stored_batch(&disk, log, at) else { return };
        let StoredBatch { path, position, mut bytes, base, last } = batch;
        match damage {
            // Flip the top bit of the last byte, which leaves the batch's length intact.
            Damage::FlippedBit => *bytes.last_mut().expect("a batch has bytes") ^= 0x80,
            Damage::TornWrite => {
                let half = bytes.len() / 2;
                bytes[half..].fill(0);
            }
        }
        disk.overwrite(&path, position, &bytes).expect("the batch was read from there");
        machines
            .real_files(node)
            .inspect(|files| files.after_damage(path.as_ref(), position, &bytes));
        let how = damage.to_string().into();
        machines.record(node, self.cause, LogChange::Damaged { base, last, how }.of(log.clone()));
    }
}

/// Removes all faults from a link, except for the remaining ones.
fn heal_link(link: &LinkControl, healthy: &LinkOptions, remaining: &[Lasting]) {
    link.set_latency(healthy.latency);
    let LinkOptions { loss, bandwidth, .. } = link.options();
    if loss != healthy.loss {
        link.set_loss(healthy.loss);
    }
    if bandwidth != healthy.bandwidth {
        link.set_bandwidth(healthy.bandwidth);
    }
    let (mut is_held, mut is_cut) = (false, false);
    for fault in remaining {
        match fault {
            Lasting::Link(LinkFault::Hold) => is_held = true,
            Lasting::Link(LinkFault::NetworkPartition) => is_cut = true,
            Lasting::Link(fault) => fault.apply(link),
            Lasting::Disk(_) | Lasting::Pause => {}
        }
    }
    if !is_held {
        link.release();
    }
    if !is_cut {
        link.heal();
    }
}

impl Nemesis {
    /// Removes every fault from the links of a machine, without an event in the history.
    pub(crate) fn heal_links_of(&self, node: &NodeName, all: &[NodeName]) {
        let all = all.iter().map(|it| &**it);
        self.machines.world.restore_links(node, all, |link| heal_link(link, &self.healthy, &[]));
    }
}

/// Returns the latency with `by` added.
fn longer(latency: Latency, by: Span) -> Latency {
    match latency {
        Latency::Constant(delay) => Latency::Constant(delay + by.0),
        Latency::Uniform { min, max } => Latency::Uniform { min: min + by.0, max: max + by.0 },
        Latency::Exponential { min, mean, max } => {
            Latency::Exponential { min: min + by.0, mean, max: max + by.0 }
        }
    }
}

/// Returns the links as (source, destination) pairs. Roles are already resolved, and explicit links are unidirectional.
fn directed(nemesis: &Nemesis, links: &Links) -> Vec<(NodeName, NodeName)> {
    let names = nemesis.machines.names();
    match links {
        Links::Some(links) => links
            .iter()
            .filter_map(|Link { from, to, .. }| match (from, to) {
                (NodeRef::Name(from), NodeRef::Name(to)) => {
                    Some((from.as_str().into(), to.as_str().into()))
                }
                _ => None,
            })
            .collect(),
        Links::Of(node) => {
            let mut pairs = Vec::new();
            for node in nemesis.resolve(node) {
                for other in names.iter().filter(|other| **other != node) {
                    pairs.push((node.clone(), other.clone()));
                    pairs.push((other.clone(), node.clone()));
                }
            }
            pairs
        }
        Links::All => {
            let pairs = names.iter().flat_map(|from| names.iter().map(move |to| (from, to)));
            pairs.filter(|(a, b)| a != b).map(|(a, b)| (a.clone(), b.clone())).collect()
        }
    }
}
