//! A simulated Amazon S3. Each object is an entry of its bucket.
//!
//! | module | contents |
//! |---|---|
//! | `target` | the bucket, the key and the operation of a request |
//! | `store` | executes the operations |
//! | `object` | one object: its checksums, its headers, and its content as an output |
//! | `listing` | lists a bucket |
//! | `markup` | reads and writes XML |

mod listing;
mod markup;
mod object;
mod store;
mod target;

use std::sync::Arc;

use retrial_env::Lock;
use retrial_plan::ServiceKind;

use self::{store::Store, target::Target};
use crate::http::{Api, Call, Failure, HttpServer, Request, Response, chunks};
use crate::service::{Service, install};
use crate::{
    context::{Context, StartError},
    sink::Sink,
};

#[derive(Default)]
struct S3(Lock<Store>);

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    install(context, &[ServiceKind::S3], |it| HttpServer::new(it, Some(Arc::new(S3::default()))))
}

impl Api for S3 {
    fn name(&self, service: &Service, request: &Request) -> Arc<str> {
        let target = Target::of(service, request);
        format!("{:?} {}", target.operation(request), target.destination()).trim_end().into()
    }

    /// The signatures of the chunks and the checksum after them are skipped: the simulated network corrupts nothing.
    fn decode(&self, request: &Request) -> Result<Option<Vec<u8>>, Failure> {
        if !request.header("x-amz-content-sha256").is_some_and(|it| it.starts_with("STREAMING-")) {
            return Ok(None);
        }
        match chunks(&request.body) {
            Ok(Some((body, _))) => Ok(Some(body)),
            _ => Err(Failure::Error(400, "IncompleteBody", "The chunks are malformed.".into())),
        }
    }

    fn execute(&self, call: &mut Call<'_>) -> Result<Response, Failure> {
        self.0.lock().execute(&Target::of(call.service, call.request), call)
    }

    fn error(&self, request: &Request, status: u16, code: &str, message: &str) -> Response {
        let fields = [("Code", code), ("Message", message), ("Resource", request.path())];
        Response::new(status, format!("{}{}", markup::PROLOGUE, markup::group("Error", &fields)))
    }

    fn headers(&self, _: &Request) -> Vec<(&'static str, String)> {
        vec![("Content-Type", "application/xml".into()), ("x-amz-request-id", "RETRIAL".into())]
    }
}
