//! Membership and assignment of share groups (KIP-932).
//!
//! Members send heartbeats, as in `consumer`. But a partition may be assigned to several members, so nothing needs to
//! be revoked first: each member gets its target assignment at its next heartbeat. A partition is assigned only once a
//! share coordinator has initialised its state for the group. The shell requests that initialisation and reports back.
//!
//! A change takes effect once its records are committed, and the group's other inputs are queued until then.

mod assignor;
mod group;
mod heartbeat;
mod inputs;
mod request;
mod states;

pub(super) use group::ShareGroup;
pub use heartbeat::is_member_id;
pub(super) use request::{ShareChange, ShareInput};
pub use request::{ShareRequest, ShareResult};
