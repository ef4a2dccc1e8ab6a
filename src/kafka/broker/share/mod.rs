//! Share groups (KIP-932). A broker has three roles:
//!
//! - As partition leader it delivers records (`sessions`, `share_partition`) and persists their delivery state (`persister`).
//! - As share coordinator it stores that state (`coordinators`).
//! - As group coordinator it has the state initialised and deleted (`groups`).

pub(crate) mod background;
pub(crate) mod coordinators;
pub(crate) mod groups;
pub(crate) mod messages;
pub(crate) mod persister;
pub(crate) mod reading;
pub(crate) mod sessions;
pub(crate) mod share_partition;
pub(crate) mod shares;
