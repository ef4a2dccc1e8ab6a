//! Share groups (KIP-932). A broker has three roles:
//!
//! - As partition leader it delivers records (`sessions`, `led`) and persists their delivery state (`persister`).
//! - As share coordinator it stores that state (`coordinators`).
//! - As group coordinator it has the state initialised and deleted (`groups`).

pub(crate) mod coordinators;
pub(crate) mod errands;
pub(crate) mod groups;
pub(crate) mod led;
pub(crate) mod messages;
pub(crate) mod persister;
pub(crate) mod reading;
pub(crate) mod sessions;
pub(crate) mod shares;
