//! Computes the digest of a history, by which two runs are compared.
//!
//! The simulator's own digest covers only I/O. This one covers the events of clients, brokers and applications, so it
//! also detects a difference that leaves every packet unchanged.

use std::hash::{Hash, Hasher};

use xxhash_rust::xxh3::Xxh3;

use super::History;

/// Input is buffered up to this many bytes before hashing, because most of it arrives as single integers.
const CHUNK: usize = 4 << 10;

/// A hasher that encodes integers as fixed-width little-endian, so that the result is the same on every platform.
struct PortableHasher {
    hash: Xxh3,
    buffer: Vec<u8>,
}

impl PortableHasher {
    fn digest(mut self) -> u128 {
        self.hash.update(&self.buffer);
        self.hash.digest128()
    }
}

impl Hasher for PortableHasher {
    fn write(&mut self, bytes: &[u8]) {
        if self.buffer.len() + bytes.len() > CHUNK {
            self.hash.update(&self.buffer);
            self.buffer.clear();
        }
        self.buffer.extend_from_slice(bytes);
    }

    fn write_u16(&mut self, number: u16) {
        self.write(&number.to_le_bytes());
    }

    fn write_u32(&mut self, number: u32) {
        self.write(&number.to_le_bytes());
    }

    fn write_u64(&mut self, number: u64) {
        self.write(&number.to_le_bytes());
    }

    fn write_u128(&mut self, number: u128) {
        self.write(&number.to_le_bytes());
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn write_isize(&mut self, number: isize) {
        self.write_u64(number as u64);
    }

    fn finish(&self) -> u64 {
        let mut hash = self.hash.clone();
        hash.update(&self.buffer);
        hash.digest()
    }
}

impl History {
    /// Returns the digest of all events. `seed` mixes in whatever the history does not contain.
    pub fn digest(&self, seed: u128) -> u128 {
        let mut hasher = PortableHasher { hash: Xxh3::new(), buffer: Vec::with_capacity(CHUNK) };
        seed.hash(&mut hasher);
        self.events.hash(&mut hasher);
        hasher.digest()
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        BrokerEvent, ClientEvent, EventKind, History, Loss, MachineEvent, Recorder, Setup,
    };

    fn history(kind: impl Into<EventKind>) -> History {
        let recorder = Recorder::new(Setup::default());
        let b1 = "b1".into();
        recorder.record(1, &b1, None, BrokerEvent::Started);
        recorder.record(2, &b1, None, kind);
        recorder.finish()
    }

    #[test]
    fn histories_that_differ_in_one_word_differ_in_their_digest() {
        let stopped = |loss| history(MachineEvent::Stopped { loss });
        assert_eq!(stopped(Loss::Power).digest(7), stopped(Loss::Power).digest(7));
        assert_ne!(stopped(Loss::Power).digest(7), stopped(Loss::Process).digest(7));
        assert_ne!(stopped(Loss::Power).digest(7), stopped(Loss::Power).digest(8));
        assert_ne!(stopped(Loss::Power).digest(7), history(MachineEvent::Paused).digest(7));
        let error = |name: &str, message: &str| {
            history(ClientEvent::Error { name: name.into(), message: message.into() }).digest(0)
        };
        assert_ne!(error("ab", "c"), error("a", "bc"));
    }
}
