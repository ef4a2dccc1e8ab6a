//! The running digest of all events in a world. Two runs with the same digest behaved identically.
//!
//! Events are hashed as they occur and not stored, so the digest costs nanoseconds per event and no memory. xxh3 is
//! portable, so digests can be compared across machines.

use retrial_env::Lock;
use std::{fmt, sync::Arc};

use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use super::timers::Timers;

/// The number of bytes buffered before they are hashed.
const CHUNK: usize = 4 << 10;

/// The kind of an event. The discriminants are hashed, so never renumber them.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Event {
    MachineAdded = 1,
    MachineStarted = 2,
    MachineEnded = 3,
    MachinePaused = 4,
    MachineResumed = 5,
    Sent = 10,
    Delivered = 11,
    Stalled = 12,
    LinkChanged = 13,
    FileWritten = 20,
    FileTruncated = 21,
    SyncBegun = 22,
    SyncEnded = 23,
    DirectoryChanged = 24,
    DiskFault = 25,
    PowerLoss = 26,
    ClockChanged = 30,
}

/// A 128-bit hash of all events so far.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Digest(pub u128);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// The recorder of events. Cheap to clone; all clones feed one digest.
#[derive(Clone)]
pub struct Trace {
    timers: Arc<Timers>,
    state: Arc<Lock<TraceState>>,
}

/// The running hash and the event counters.
#[derive(Default)]
struct TraceState {
    hasher: Xxh3,
    /// Encoded events not yet hashed. They are batched because each call to the hasher has a fixed cost.
    pending: Vec<u8>,
    events: u64,
    /// Writes to the network: each is a request or a response.
    messages: u64,
}

impl TraceState {
    fn hash_pending(&mut self) {
        self.hasher.update(&self.pending);
        self.pending.clear();
    }
}

impl Trace {
    pub(super) fn new(timers: Arc<Timers>) -> Self {
        Trace { timers, state: Arc::new(Lock::new(TraceState::default())) }
    }

    /// Records an event at `time`, with up to three numbers that distinguish it from others.
    pub(super) fn record(&self, time: u64, event: Event, a: u64, b: u64, c: u64) {
        let mut bytes = [0; 40];
        bytes[..8].copy_from_slice(&time.to_le_bytes());
        bytes[8..16].copy_from_slice(&a.to_le_bytes());
        bytes[16..24].copy_from_slice(&b.to_le_bytes());
        bytes[24..32].copy_from_slice(&c.to_le_bytes());
        bytes[32] = event as u8;
        let mut state = self.state.lock();
        state.pending.extend_from_slice(&bytes);
        if state.pending.len() >= CHUNK {
            state.hash_pending();
        }
        state.events += 1;
        state.messages += u64::from(matches!(event, Event::Sent));
    }

    /// Records an event at the present time.
    pub(super) fn record_now(&self, event: Event, a: u64, b: u64, c: u64) {
        self.record(self.timers.now(), event, a, b, c);
    }

    pub fn digest(&self) -> Digest {
        let mut state = self.state.lock();
        state.hash_pending();
        Digest(state.hasher.digest128())
    }

    /// Returns the number of events in the digest.
    pub fn events(&self) -> u64 {
        self.state.lock().events
    }

    /// Returns the number of messages written to the network, in both directions.
    pub fn messages(&self) -> u64 {
        self.state.lock().messages
    }
}

/// Hashes bytes into a number that can be recorded in an event.
pub(super) fn fingerprint(bytes: &[u8]) -> u64 {
    xxh3_64(bytes)
}
