//! Listener security and request authorization, built on `retrial-security`.

pub(crate) mod access;
pub(crate) mod config;
pub(crate) mod envelope;
