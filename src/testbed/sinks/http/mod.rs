//! Simulated HTTP services, and the calls of real programs to them.
//!
//! A service with `real` instead forwards its connections to a real server (`relay`). A Schema Registry is a service
//! whose responses come from `retrial_payloads`.

mod calls;
mod dialogue;
mod relay;
mod server;

use std::sync::Arc;

use retrial_plan::Plan;

use self::dialogue::HttpDialogue;
pub use self::server::{MAX_HEADERS, chunked};
use crate::dialogue::Dialogue;
use crate::{context::Context, sink::Sink};

struct Services(Arc<Plan>);

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, String> {
    server::add_services(context)?;
    Ok(Arc::new(Services(Arc::clone(&context.plan))))
}

impl Sink for Services {
    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        self.understands(host).then(|| Box::new(HttpDialogue::new(host)) as _)
    }

    fn understands(&self, host: &str) -> bool {
        self.0.services.get(host).is_some_and(|it| it.real.is_none())
    }
}
