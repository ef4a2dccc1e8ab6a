//! Simulated HTTP services, and the calls of real programs to them.
//!
//! A service with `real` instead forwards its connections to a real server (`relay`). A Schema Registry is a service
//! whose responses come from `retrial_schemas`. Other sinks put a store behind the same server, as an [`Api`].

mod api;
mod calls;
mod dialogue;
mod message;
mod relay;
mod server;

use std::sync::Arc;

use retrial_plan::ServiceKind;

pub(crate) use self::api::{Api, Call, Failure, Wait};
pub use self::message::{MAX_HEADERS, chunked};
pub(crate) use self::message::{Request, Response, chunks, unescape};
pub(crate) use self::server::HttpServer;
use crate::{
    context::{Context, StartError},
    service::install,
    sink::Sink,
};

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    let kinds = [ServiceKind::Http, ServiceKind::SchemaRegistry];
    install(context, &kinds, |service| HttpServer::new(service, None))
}
