//! The file `quorum-state`: epoch, leader and vote, which a voter must never lose.
//!
//! One line of JSON as `FileQuorumStateStore` writes it, in data version 1. Version 0, from before directory ids, can
//! be read too. This module only converts to and from bytes; the shell does the I/O.

use serde_json::{Map, Value};

use super::ReplicaKey;
use crate::prelude::*;

/// The file with the epoch, the leader and the vote, in the directory of the metadata log.
pub const QUORUM_STATE_FILE: &str = "quorum-state";

/// Version 1 has the directory of the replica voted for, and no voters (KIP-853).
const DATA_VERSION: i64 = 1;

/// What a replica knows about the latest election.
///
/// - The epoch never decreases.
/// - Within an epoch, neither the leader nor the vote is ever replaced by a different one. They may be cleared: a
///   leader drops its vote for itself, and a restarting voter may drop its leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub struct ElectionState {
    pub epoch: LeaderEpoch,
    pub leader: Option<BrokerId>,
    pub voted: Option<ReplicaKey>,
}

/// Why `quorum-state` cannot be parsed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum ElectionStateError {
    #[error("quorum-state is empty")]
    Empty,
    #[error("quorum-state is not a line of JSON: {0}")]
    NotJson(String),
    #[error("quorum-state holds no object")]
    NotAnObject,
    #[error("quorum-state has data_version {0}, of which only 0 and 1 are known")]
    Version(i64),
    #[error("quorum-state has no {0}")]
    Missing(&'static str),
    #[error("quorum-state has {field} {value}, which is not {expected}")]
    InvalidField { field: &'static str, value: String, expected: &'static str },
}

impl ElectionState {
    /// Asserts that the transition to `next` is legal.
    pub(super) fn check_next(self, next: Self) {
        let is_other_leader =
            next.leader.is_some() && self.leader.is_some() && self.leader != next.leader;
        let is_other_vote =
            next.voted.is_some() && self.voted.is_some() && self.voted != next.voted;
        let contradicts = self.epoch == next.epoch && (is_other_leader || is_other_vote);
        assert!(self.epoch <= next.epoch && !contradicts, "{next:?} follows {self:?}");
    }

    /// Returns the content of `quorum-state`, as Kafka writes it.
    pub fn to_json(self) -> Vec<u8> {
        let directory = self.voted.map_or(Uuid::nil(), |voted| voted.directory);
        // Fields are written in the same order as Kafka writes them.
        format!(
            "{{\"leaderId\":{},\"leaderEpoch\":{},\"votedId\":{},\"votedDirectoryId\":\"{}\",\"data_version\":{}}}",
            self.leader.map_or(-1, |leader| leader.0),
            self.epoch,
            self.voted.map_or(-1, |voted| voted.id.0),
            base64(directory),
            DATA_VERSION,
        )
        .into_bytes()
    }

    /// Reads the content of `quorum-state`.
    pub fn from_json(bytes: &[u8]) -> Result<Self, ElectionStateError> {
        let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
        if line.is_empty() {
            return Err(ElectionStateError::Empty);
        }
        let value: Value = serde_json::from_slice(line)
            .map_err(|error| ElectionStateError::NotJson(error.to_string()))?;
        let Value::Object(object) = value else { return Err(ElectionStateError::NotAnObject) };
        let version = number(&object, "data_version", i64::MIN)?;
        if !(0..=DATA_VERSION).contains(&version) {
            return Err(ElectionStateError::Version(version));
        }
        let epoch = number(&object, "leaderEpoch", 0)?;
        let leader = number(&object, "leaderId", -1)?;
        let voted = number(&object, "votedId", -1)?;
        let directory = if version == 0 { Uuid::nil() } else { directory(&object)? };
        Ok(ElectionState {
            epoch: LeaderEpoch(int(epoch)),
            leader: (leader >= 0).then(|| BrokerId(int(leader))),
            voted: (voted >= 0).then(|| ReplicaKey::new(BrokerId(int(voted)), directory)),
        })
    }
}

/// Converts a number that [`number`] has checked.
fn int(number: i64) -> i32 {
    i32::try_from(number).expect("the range was checked during parsing")
}

fn number(
    object: &Map<String, Value>,
    field: &'static str,
    min: i64,
) -> Result<i64, ElectionStateError> {
    let value = object.get(field).ok_or(ElectionStateError::Missing(field))?;
    let number = value
        .as_i64()
        .filter(|number| min == i64::MIN || (min..=i64::from(i32::MAX)).contains(number));
    number.ok_or_else(|| ElectionStateError::InvalidField {
        field,
        value: value.to_string(),
        expected: "a number it can have",
    })
}

fn directory(object: &Map<String, Value>) -> Result<Uuid, ElectionStateError> {
    let field = "votedDirectoryId";
    let value = object.get(field).ok_or(ElectionStateError::Missing(field))?;
    value.as_str().and_then(from_base64).ok_or_else(|| ElectionStateError::InvalidField {
        field,
        value: value.to_string(),
        expected: "a directory id",
    })
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// Encodes an id as Kafka's `Uuid.toString`: URL-safe base64, without padding.
fn base64(id: Uuid) -> String {
    // 128 bits are 22 digits, the last of which holds two bits.
    let digits = (0..22).map(|index| {
        let shifted =
            if index == 21 { id.as_u128() << 4 } else { id.as_u128() >> (122 - 6 * index) };
        let digit = usize::try_from(shifted & 63).expect("six bits");
        char::from(ALPHABET[digit])
    });
    digits.collect()
}

fn from_base64(text: &str) -> Option<Uuid> {
    if text.len() != 22 {
        return None;
    }
    let mut bits: u128 = 0;
    for (index, letter) in text.bytes().enumerate() {
        let digit = ALPHABET.iter().position(|known| *known == letter)? as u128;
        bits = if index < 21 { (bits << 6) | digit } else { (bits << 2) | (digit >> 4) };
    }
    Some(Uuid::from_u128(bits))
}
