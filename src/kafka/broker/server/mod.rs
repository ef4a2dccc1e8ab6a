//! The network layer: listeners, connections, authentication and request dispatch.

pub(crate) mod added_listeners;
pub(crate) mod authentication;
pub(crate) mod connection;
pub(crate) mod dispatch;
pub(crate) mod open_listener;
pub(crate) mod quotas;
pub(crate) mod request_memory;
