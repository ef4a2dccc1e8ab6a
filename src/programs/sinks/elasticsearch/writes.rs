//! Index, create, update and delete, alone and in bulk.

use std::{collections::BTreeMap, sync::Arc};

use retrial_history::{Change, Content, Field};
use retrial_plan::Action;
use serde_json::{Value, json};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::json::{
    Reply, illegal, injected, invalid, members, merge, parse, required, shards, text,
};
use super::node::{Product, identity};
use super::store::{Document, Store};
use super::validation::{check_action, check_document, parse_document};
use super::{operation::Write, script};
use crate::http::{Call, Failure, Request};
use crate::service::rejection;

/// How the kind of one item of a bulk request begins: `ITEM index orders`.
const ITEM: &str = "ITEM ";

pub(super) fn single(
    store: &mut Store,
    kind: &str,
    index: &str,
    id: Option<&str>,
    call: &mut Call<'_>,
) -> Reply {
    let request = call.request;
    check_refresh(request)?;
    let (index, id) = (index.to_owned(), id.map(str::to_owned));
    let write =
        Write { kind, index, id, options: request.parameters().collect(), body: &request.body };
    write.execute(store, call.failure, call)
}

pub(super) fn bulk(store: &mut Store, index: &str, call: &mut Call<'_>) -> Reply {
    let Call { request, service, .. } = *call;
    // A step that fails all calls has had its turn with the whole request.
    let has_item_faults = service.context.plan.steps.iter().any(
        |it| matches!(&it.action, Action::FailCalls { to: Some(to), .. } if to.starts_with(ITEM)),
    );
    let (mut results, mut has_errors, mut overloaded) = (Vec::new(), false, BTreeMap::new());
    let product = Product::expected_by(request);
    check_refresh(request)?;
    let writes = items(required(&request.body)?, index, product)?;
    // An invalid item fails the whole request. Only it counts as rejected, because the others would work without it.
    let refused = writes.iter().filter(|it| it.validate(product).is_err());
    let refused = Vec::from_iter(refused.map(|it| it.execute(store, call.failure, call)));
    if let Some(error) = refused.into_iter().next() {
        return error;
    }
    for write in writes {
        let id = write.id.clone().unwrap_or_default();
        let document = xxh3_64(format!("{}/{id}", write.index).as_bytes());
        let failure = call.failure.or(overloaded.get(&document).copied()).or_else(|| {
            let what =
                has_item_faults.then(|| format!("{ITEM}{}", store.destination(&write.index)))?;
            service.injected_status(&what, xxh3_64_with_seed(write.body, document))
        });
        // A shard rejects its items together, so a later write to a document never overtakes one that is worth a retry.
        if let Some(status @ (429 | 500..)) = failure.filter(|_| write.id.is_some()) {
            overloaded.insert(document, status);
        }
        let (status, mut result) = match write.execute(store, failure, call) {
            Err(Failure::Error(status, code, why)) => {
                has_errors = true;
                let mut result = identity(&write.index, &id, request);
                result["error"] = json!({ "type": code, "reason": why });
                (status, result)
            }
            other => other?,
        };
        result["status"] = status.into();
        results.push(json!({ write.kind: result }));
    }
    Ok((200, json!({ "took": 1, "errors": has_errors, "items": results })))
}

fn check_refresh(request: &Request) -> Result<(), Failure> {
    match request.parameter("refresh").as_deref() {
        None | Some("" | "true" | "false" | "wait_for") => Ok(()),
        Some(other) => Err(illegal(&format!("Unknown value for refresh: [{other}]."))),
    }
}

/// Parses a bulk request. One malformed action fails all of it, whereas a malformed document fails only its item.
fn items<'b>(body: &'b [u8], index: &str, product: Product) -> Result<Vec<Write<'b>>, Failure> {
    let body = body.strip_suffix(b"\n");
    let body = body.ok_or_else(|| illegal("The bulk request must be terminated by a newline"))?;
    let (mut lines, mut all) = (body.split(|it| *it == b'\n'), Vec::new());
    while let Some(line) = lines.find(|it| !it.trim_ascii().is_empty()) {
        let action = serde_json::from_slice::<Value>(line);
        let mut action =
            action.map_err(|it| Failure::Error(400, product.bad_request(), it.to_string()))?;
        let kind =
            ["index", "create", "update", "delete"].into_iter().find(|it| action[*it].is_object());
        let kind = kind.ok_or_else(|| illegal("Malformed action/metadata line"))?;
        let options = action[kind].take();
        check_action(kind, &options, product)?;
        // Elasticsearch ignores a last action that lacks its document.
        let Some(body) = (if kind == "delete" { Some(&[][..]) } else { lines.next() }) else {
            break;
        };
        all.push(Write {
            kind,
            index: options["_index"].as_str().unwrap_or(index).to_owned(),
            id: Some(&options["_id"]).filter(|it| !it.is_null()).map(text),
            body,
            options,
        });
    }
    if all.is_empty() { Err(invalid("no requests added")) } else { Ok(all) }
}

/// Reports that an index takes its documents along.
pub(super) fn report_removal(store: &Store, index: &str, call: &mut Call<'_>) {
    for (id, _) in store.indices[index].documents.iter().filter(|(_, it)| it.source.is_some()) {
        let content = content(Some(id), None, call);
        call.write(&store.destination(index), Change::Delete(key(index, id)), content);
    }
}

fn key(index: &str, id: &str) -> Arc<str> {
    format!("{index}/{id}").into()
}

fn content(id: Option<&str>, source: Option<&Value>, call: &Call<'_>) -> Content {
    let mut decoder = call.service.context.decoder();
    if let Some(id) = id {
        decoder.scalar("_id", id);
    }
    if let Some(source) = source {
        decoder.text(Field::VALUE, &source.to_string());
    }
    decoder.finish()
}

impl Write<'_> {
    /// Executes and reports it. With a `failure` it changes nothing.
    ///
    /// A conflict or a missing document is no rejection: programs ask for those answers, to deduplicate or to insert.
    pub fn execute(&self, store: &mut Store, failure: Option<u16>, call: &mut Call<'_>) -> Reply {
        let (product, is_bulk) =
            (Product::expected_by(call.request), call.request.path().ends_with("_bulk"));
        let index = store.resolve(&self.index)?;
        // A generated id is a new key each time, so a repeated write is a duplicate.
        let id = self.id.clone().unwrap_or_else(|| store.generate_id());
        let old = store.document(&index, &id);
        let old_source = old.as_ref().and_then(|it| it.source.as_ref());
        let has_generated_id = old.as_ref().map_or(self.id.is_none(), |it| it.has_generated_id);
        let source = self.source(old_source, store, product);
        let written = source.as_ref().ok().and_then(Option::as_ref);
        let content = content((!has_generated_id).then_some(&id), written, call);
        let destination = store.destination(&index);
        let admitted = match failure {
            Some(status) => Err(injected(status, product)),
            None if !is_bulk && matches!(self.kind, "index" | "create") => {
                required(self.body).and_then(|_| self.validate(product))
            }
            None => self.validate(product),
        };
        let opened = admitted.and_then(|()| store.open(&index)).and_then(|shard| {
            let source = source?;
            source.iter().try_for_each(|it| check_document(it, product))?;
            Ok((shard, source))
        });
        let (shard, source) = match opened {
            Err(error @ Failure::Error(status, ..)) if failure.is_some() || status != 404 => {
                let is_item = call.failure.is_none() && is_bulk;
                let what =
                    format!("{}{}", if is_item { "an item of " } else { "" }, call.request.line);
                // An error in the write itself is permanent, whatever its status.
                call.write(&destination, rejection(&what, status, failure.unwrap_or(400)), content);
                return Err(error);
            }
            other => other?,
        };
        let version = self.version(&id, old.as_deref())?;
        let (status, result) = match (old_source, &source) {
            (old, new) if old == new.as_ref() && self.detects_noop() => (200, "noop"),
            (None, Some(_)) => (201, "created"),
            (Some(_), Some(_)) => (200, "updated"),
            (Some(_), None) => (200, "deleted"),
            (None, None) => (404, "not_found"),
        };
        let change = if source.is_some() { Change::Set } else { Change::Delete };
        call.write(&destination, change(key(&index, &id)), content);
        let new = old.filter(|_| result == "noop").unwrap_or_else(|| {
            let (sequence, written) = (shard.next_sequence, call.now);
            let new = Arc::new(Document { source, version, sequence, written, has_generated_id });
            shard.insert(&id, Arc::clone(&new));
            new
        });
        let mut response = json!({
            "_version": new.version, "result": result, "_shards": shards(), "_seq_no": new.sequence, "_primary_term": 1,
        });
        match call.request.parameter("refresh").as_deref().filter(|_| result != "noop") {
            Some("wait_for") => call.waits.push(shard.wait_for_refresh(call.now)),
            Some("" | "true") => {
                shard.refresh();
                response["forced_refresh"] = true.into();
            }
            _ => {}
        }
        merge(&mut response, &identity(&index, &id, call.request));
        if !matches!(&*self.option("_source"), "" | "false") {
            response["get"] = json!({ "found": true, "_source": new.source });
        }
        Ok((status, response))
    }

    fn detects_noop(&self) -> bool {
        self.kind == "update"
            && self.option("detect_noop") != "false"
            && self.option("script").is_empty()
    }

    /// Returns the document after the write.
    fn source(
        &self,
        old: Option<&Value>,
        store: &Store,
        product: Product,
    ) -> Result<Option<Value>, Failure> {
        match self.kind {
            "delete" => Ok(None),
            "update" => updated(old, &parse(self.body, product.bad_request())?, store).map(Some),
            _ if self.id.as_deref() == Some("") => {
                Err(illegal("if _id is specified it must not be empty"))
            }
            _ => parse_document(self.body, product).map(Some),
        }
    }

    /// Checks its conditions, and returns the version after it.
    fn version(&self, id: &str, old: Option<&Document>) -> Result<u64, Failure> {
        let number = |name| self.number(name).map(i64::unsigned_abs);
        let conflict = |why: &str| {
            let why = format!("[{id}]: version conflict, {why}");
            Err(Failure::Error(409, "version_conflict_engine_exception", why))
        };
        let (live, current) = (old.filter(|it| it.source.is_some()), old.map(|it| it.version));
        if live.is_some() && self.only_creates() {
            return conflict("document already exists");
        }
        if let Some(sequence) = number("if_seq_no")
            && (live.is_none_or(|it| it.sequence != sequence)
                || number("if_primary_term") != Some(1))
        {
            return conflict(&format!("required seqNo [{sequence}]"));
        }
        match (number("version"), &*self.option("version_type")) {
            (None, _) => Ok(current.unwrap_or(0).saturating_add(1)),
            (Some(given), "external_gte") if current == Some(given) => Ok(given),
            (Some(given), _) if current < Some(given) => Ok(given),
            _ => conflict("current version is higher or equal to the one provided"),
        }
    }
}

fn updated(old: Option<&Value>, update: &Value, store: &Store) -> Result<Value, Failure> {
    let upsert = &update[if update["doc_as_upsert"] == true { "doc" } else { "upsert" }];
    let missing = || Failure::Error(404, "document_missing_exception", "document missing".into());
    let mut source = old.or(upsert.is_object().then_some(upsert)).ok_or_else(missing)?.clone();
    match (&update["script"], &update["doc"]) {
        _ if old.is_none() && update["scripted_upsert"] != true => {}
        (Value::Null, part) => merge(&mut source, part),
        (given, _) => {
            let stored = store.resource("_scripts", &text(&given["id"]));
            let script = stored.map_or(given, |it| &it["script"]);
            let code = members(script).find(|(name, _)| matches!(&***name, "source" | "inline"));
            let code = text(code.map_or(script, |it| it.1));
            script::run(&code, &given["params"], &mut source)
                .ok_or_else(|| Failure::Unsupported(format!("the script `{code}`")))?;
        }
    }
    Ok(source)
}
