//! A follower of a partition: its requests to the leader, and its handling of the responses.

mod phase;
mod state;
mod truncation;

pub use state::{Follower, FollowerRequest, LeaderQuery, LeaderResponse};
