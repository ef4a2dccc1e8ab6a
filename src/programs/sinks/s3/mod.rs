//! A simulated Amazon S3. Each object is an entry of its bucket.
//!
//! | module | contents |
//! |---|---|
//! | `target` | the bucket, the key and the operation of a request |
//! | `store` | executes the operations |
//! | `object` | one object: its headers, its ranges, and its content as an output |
//! | `upload` | one multipart upload |
//! | `checksum` | the algorithms of checksums, and the digests of a request |
//! | `limits` | the limits on names, sizes and numbers |
//! | `listing` | lists objects, uploads and parts |
//! | `markup` | reads and writes XML |

mod checksum;
mod limits;
mod listing;
mod markup;
mod object;
mod store;
mod target;
mod upload;

use std::sync::Arc;

use retrial_env::Lock;
use retrial_plan::ServiceKind;

use self::{store::Store, target::Target};
use crate::http::{Api, Call, Failure, HttpServer, Request, Response};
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

    fn decode(&self, request: &Request) -> Result<Option<Vec<u8>>, Failure> {
        checksum::decode(request)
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
