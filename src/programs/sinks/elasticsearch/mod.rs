//! A simulated Elasticsearch, which also serves the clients of OpenSearch. Each document is an entry of its index.
//!
//! | module | contents |
//! |---|---|
//! | `node` | the version that a client gets, and what it asks at its start |
//! | `store` | indices, aliases, templates and documents |
//! | `settings` | the settings of an index that have an effect |
//! | `administration` | the APIs for indices, aliases and templates |
//! | `writes` | index, create, update and delete, alone and in bulk |
//! | `operation` | one write and its options |
//! | `validation` | the rules for a write and its document |
//! | `reads` | get, search, and the writes that select by a query |
//! | `query`, `script` | the parts of the query language and of Painless that are evaluated |
//! | `json` | request bodies and errors |

mod administration;
mod json;
mod node;
mod operation;
mod query;
mod reads;
mod script;
mod settings;
mod store;
mod validation;
mod writes;

use std::sync::Arc;

use retrial_env::Lock;
use retrial_plan::ServiceKind;
use serde_json::json;

use self::json::{Reply, illegal, injected};
use self::{node::Product, store::Store};
use crate::content::decompress;
use crate::http::{Api, Call, Failure, HttpServer, Request, Response, unescape};
use crate::service::{MAX_REQUEST_BYTES, Service, install};
use crate::{
    context::{Context, StartError},
    sink::Sink,
};

#[derive(Default)]
struct Elasticsearch(Lock<Store>);

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    install(context, &[ServiceKind::Elasticsearch], |service| {
        HttpServer::new(service, Some(Arc::new(Elasticsearch::default())))
    })
}

/// Returns the segments of a request's path.
fn segments(request: &Request) -> Vec<String> {
    request.path().split('/').filter(|it| !it.is_empty()).map(unescape).collect()
}

/// Returns those segments in the current form, also if they have a mapping type.
fn typeless(request: &Request) -> Vec<String> {
    let all = segments(request);
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    let is_type = |it: &str| it == "_doc" || !it.starts_with('_');
    let current = match all[..] {
        [index, kind, ref rest @ ..] if !index.starts_with('_') && is_type(kind) => match *rest {
            [id, api @ ("_update" | "_create" | "_source")] => vec![index, api, id],
            [api @ ("_bulk" | "_search" | "_count" | "_mget" | "_mapping")] => vec![index, api],
            _ => [&[index, "_doc"], rest].concat(),
        },
        _ => all,
    };
    current.into_iter().map(str::to_owned).collect()
}

/// Returns the response to a method and a path that no API has. Its error is only a text.
fn unrouted(status: u16, request: &Request) -> Reply {
    let what = if status == 405 { "Incorrect HTTP method" } else { "no handler found" };
    let why = format!("{what} for uri [{}] and method [{}]", request.target(), request.method());
    Ok((status, json!({ "error": why, "status": status })))
}

impl Api for Elasticsearch {
    fn name(&self, service: &Service, request: &Request) -> Arc<str> {
        match &typeless(request)[..] {
            [.., last] if last == "_bulk" => format!("POST {}/_bulk", service.name).into(),
            [index, api, ..] if matches!(&**api, "_doc" | "_create" | "_update" | "_source") => {
                format!("{} {}", request.method(), self.0.lock().destination(index)).into()
            }
            _ => request.destination(&service.name),
        }
    }

    fn decode(&self, request: &Request) -> Result<Option<Vec<u8>>, Failure> {
        let encoding = request.header("content-encoding");
        let plain = encoding.and_then(|it| decompress(&request.body, it, MAX_REQUEST_BYTES));
        plain.transpose().map_err(|_| illegal("the request is too large"))
    }

    fn execute(&self, call: &mut Call<'_>) -> Result<Response, Failure> {
        let path = typeless(call.request);
        let path: Vec<_> = path.iter().map(String::as_str).collect();
        let mut store = self.0.lock();
        store.advance(call.now);
        let reply = route(&mut store, &path, call);
        if let Some(status) = call.failure {
            return Err(injected(status, Product::expected_by(call.request)));
        }
        let (status, body) = reply?;
        Ok(match body.as_str() {
            Some(text) => Response::new(status, text).with("Content-Type", "text/plain"),
            None => Response::new(status, body.to_string()),
        })
    }

    fn error(&self, _: &Request, status: u16, code: &str, message: &str) -> Response {
        let cause = json!({ "type": code, "reason": message });
        let error = json!({ "root_cause": [cause], "type": code, "reason": message });
        Response::new(status, json!({ "error": error, "status": status }).to_string())
    }

    fn headers(&self, request: &Request) -> Vec<(&'static str, String)> {
        const VENDOR_TYPE: &str = "application/vnd.elasticsearch+json";
        let mut all = vec![("X-Elastic-Product", "Elasticsearch".to_owned())];
        if let Product::Elasticsearch(major) = Product::expected_by(request)
            && request.header("accept").is_some_and(|it| it.contains(VENDOR_TYPE))
        {
            all.push(("Content-Type", format!("{VENDOR_TYPE};compatible-with={major}")));
        }
        all
    }
}

fn route(store: &mut Store, path: &[&str], call: &mut Call<'_>) -> Reply {
    let (request, product) = (call.request, Product::expected_by(call.request));
    if !product.has_types() && segments(request) != path {
        return unrouted(400, request);
    }
    let (index, api) = match path {
        [index, api @ ..] if !index.starts_with('_') || *index == "_all" => (*index, api),
        api => ("", api),
    };
    // A write that has to fail still reports what it would have written.
    match (request.method(), api) {
        ("POST" | "PUT", ["_bulk"]) => return writes::bulk(store, index, call),
        ("PUT" | "DELETE", ["_doc"]) => return unrouted(405, request),
        (_, ["_create" | "_update"]) => return unrouted(400, request),
        (
            method @ ("POST" | "PUT" | "DELETE"),
            [api @ ("_doc" | "_create" | "_update"), id @ ..],
        ) => {
            let kind = match (method, *api) {
                ("DELETE", _) => "delete",
                (_, "_doc") => "index",
                _ => &api[1..],
            };
            return writes::single(store, kind, index, id.first().copied(), call);
        }
        ("POST", ["_delete_by_query"]) => return reads::by_query(store, "delete", index, call),
        ("POST", ["_update_by_query"]) => return reads::by_query(store, "update", index, call),
        _ => {}
    }
    if let Some(status) = call.failure {
        return Err(injected(status, product));
    }
    match api {
        [api @ ("_doc" | "_source"), id] => {
            let mut document = reads::get(store, index, id, request)?;
            match document.get_mut("_source") {
                Some(source) if *api == "_source" => Ok((200, source.take())),
                Some(_) => Ok((200, document)),
                None if *api == "_source" => {
                    let why = format!("Document not found [{index}]/[{id}]");
                    Err(Failure::Error(404, "resource_not_found_exception", why))
                }
                None => Ok((404, document)),
            }
        }
        ["_mget"] => reads::get_all(store, index, request),
        ["_search"] => reads::search(store, index, request),
        ["_count"] => reads::count(store, index, request),
        _ => match node::describe(path, call) {
            Some(body) => Ok((200, body)),
            None => administration::execute(store, index, api, call),
        },
    }
}
