//! The broker's side of talking to the active controller: channels, registration, forwarding and producer ids.

pub(crate) mod channel;
pub(crate) mod forwarding;
pub(crate) mod producer_ids;
pub(crate) mod registration;
