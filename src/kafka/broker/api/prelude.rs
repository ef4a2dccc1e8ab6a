//! The names that nearly every handler needs.

pub(crate) use kafka_protocol::protocol::VersionRange;

pub(crate) use crate::api::{
    call::{Call, CloseReason, HandlerResult, Operation, Resource},
    services::Services,
};
pub(crate) use crate::prelude::*;
