//! Get, search, and the writes that select by a query.
//!
//! A missing index is read as an empty one, because many programs expect that someone else has created theirs.

use std::{cell::Cell, cmp::Ordering};

use serde_json::{Value, json};

use super::json::{Reply, illegal, invalid, list, members, merge, parse, required, shards, text};
use super::node::{Product, identity};
use super::operation::Write;
use super::query::Candidate;
use super::settings::MAX_RESULT_WINDOW;
use super::store::{Document, Store, is_one_name, is_selected};
use crate::http::{Call, Failure, Request};

/// The options of a search that are applied, or that do not change which documents it finds.
const OPTIONS: &str = "query from size sort script conflicts refresh _source _source_includes _source_excludes version \
    seq_no_primary_term track_total_hits track_scores explain timeout typed_keys search_type pretty human error_trace \
    filter_path routing preference request_cache ignore_unavailable ignore_throttled allow_no_indices expand_wildcards \
    batched_reduce_size max_concurrent_shard_requests ccs_minimize_roundtrips requests_per_second slices scroll_size \
    scroll wait_for_active_shards wait_for_completion";

const DEFAULT_SIZE: usize = 10;

/// The default of `track_total_hits`.
const MAX_COUNTED_HITS: usize = 10_000;

struct Hit<'s> {
    index: String,
    document: &'s Document,
    candidate: Candidate<'s>,
}

/// Returns a document as responses have it, with `more` members.
fn describe(index: &str, id: &str, document: &Document, request: &Request, more: &Value) -> Value {
    let Document { source, version, sequence, .. } = document;
    let mut all =
        json!({ "_version": version, "_seq_no": sequence, "_primary_term": 1, "_source": source });
    merge(&mut all, &identity(index, id, request));
    merge(&mut all, more);
    all
}

pub(super) fn get(
    store: &Store,
    index: &str,
    id: &str,
    request: &Request,
) -> Result<Value, Failure> {
    if store.is_alias(index) && store.select(index).len() > 1 {
        return Err(illegal(&format!(
            "alias [{index}] has more than one index associated with it"
        )));
    }
    let index = store.resolve(index)?;
    if let Some(document) = store.document(&index, id).filter(|it| it.source.is_some()) {
        return Ok(describe(&index, id, &document, request, &json!({ "found": true })));
    }
    let mut missing = identity(&index, id, request);
    missing["found"] = false.into();
    Ok(missing)
}

pub(super) fn get_all(store: &Store, index: &str, request: &Request) -> Reply {
    let body = parse(required(&request.body)?, Product::expected_by(request).bad_request())?;
    if list(&body["docs"]).is_empty() && list(&body["ids"]).is_empty() {
        return Err(invalid("no documents to get"));
    }
    let all = list(&body["docs"]).iter().chain(list(&body["ids"])).map(|it| {
        let id = text(it.get("_id").unwrap_or(it));
        get(store, it["_index"].as_str().unwrap_or(index), &id, request)
    });
    Ok((200, json!({ "docs": all.collect::<Result<Value, _>>()? })))
}

/// Returns the options of a search, and its matches in the order of their writes. `code` is the error for a malformed body.
fn find<'s>(
    store: &'s Store,
    patterns: &str,
    request: &Request,
    code: &'static str,
) -> Result<(Value, Vec<Hit<'s>>), Failure> {
    let mut options = parse(&request.body, code)?;
    merge(&mut options, &request.parameters().collect());
    let unknown = members(&options).find(|(name, _)| !OPTIONS.split(' ').any(|it| it == *name));
    if let Some((name, _)) = unknown {
        return Err(Failure::Unsupported(format!("`{name}` in a search")));
    }
    let mut hits = Vec::new();
    for name in store.select(patterns) {
        let index = &store.indices[&name];
        let mut filtered = index.aliases().filter(|(_, it)| !it["filter"].is_null());
        if !is_selected(patterns, &name) && filtered.any(|(alias, _)| is_selected(patterns, alias))
        {
            return Err(Failure::Unsupported("an alias with a filter".into()));
        }
        for (id, document) in &index.searchable {
            let Some(source) = &document.source else { continue };
            let candidate =
                Candidate { definition: &index.definition, id, source, is_ranked: Cell::default() };
            let query = &options["query"];
            let unsupported = || Failure::Unsupported(format!("the query {query}"));
            if query.is_null() || candidate.matches(query).ok_or_else(unsupported)? {
                hits.push(Hit { index: name.clone(), document, candidate });
            }
        }
    }
    hits.sort_by_key(|it| it.document.sequence);
    Ok((options, hits))
}

fn shards_searched() -> Value {
    let mut shards = shards();
    shards["skipped"] = 0.into();
    shards
}

pub(super) fn count(store: &Store, patterns: &str, request: &Request) -> Reply {
    let (_, hits) = find(store, patterns, request, "parsing_exception")?;
    Ok((200, json!({ "count": hits.len(), "_shards": shards_searched() })))
}

pub(super) fn search(store: &Store, patterns: &str, request: &Request) -> Reply {
    let product = Product::expected_by(request);
    let (options, mut hits) = find(store, patterns, request, product.bad_request())?;
    if !options["scroll"].is_null() {
        return Err(Failure::Unsupported("scrolling".into()));
    }
    let from = page_option(&options, "from", request)?.unwrap_or(0);
    let (total, size) =
        (hits.len(), page_option(&options, "size", request)?.unwrap_or(DEFAULT_SIZE));
    if let Some(why) = exceeded_window(store, patterns, from + size)? {
        let cause = json!({ "type": "illegal_argument_exception", "reason": why });
        let error = json!({
            "root_cause": [cause], "type": "search_phase_execution_exception", "reason": "all shards failed",
            "phase": "query", "grouped": true, "failed_shards": [{ "shard": 0, "reason": cause }], "caused_by": cause,
        });
        return Ok((400, json!({ "error": error, "status": 400 })));
    }
    if total > 1 && size > 0 {
        hits = sorted(hits, list(&options["sort"]))
            .ok_or_else(|| Failure::Unsupported("the order of those hits".into()))?;
    }
    let page = hits.iter().skip(from).take(size);
    let score = json!({ "_score": 1.0 });
    let page: Value =
        page.map(|it| describe(&it.index, it.candidate.id, it.document, request, &score)).collect();
    let mut hits = json!({ "max_score": 1.0, "hits": page });
    let most = match &*text(&options["track_total_hits"]) {
        "false" | "-1" => None,
        "true" => Some(total),
        other => Some(other.parse().unwrap_or(MAX_COUNTED_HITS)),
    };
    if let Some(most) = most {
        hits["total"] = json!({ "value": total.min(most), "relation": if total > most { "gte" } else { "eq" } });
    }
    Ok((200, json!({ "took": 1, "timed_out": false, "_shards": shards_searched(), "hits": hits })))
}

/// Returns `from` or `size`, if it is set.
fn page_option(options: &Value, name: &str, request: &Request) -> Result<Option<usize>, Failure> {
    let given = text(&options[name]);
    // Version 7 takes -1 for the default.
    if given.is_empty()
        || given == "-1" && matches!(Product::expected_by(request), Product::Elasticsearch(..=7))
    {
        return Ok(None);
    }
    let why = format!("[{name}] must be a number that is not negative, found [{given}]");
    match given.parse::<i32>() {
        Err(_) if request.parameter(name).is_none() => {
            Err(Failure::Error(400, "number_format_exception", why))
        }
        number => number
            .ok()
            .and_then(|it| usize::try_from(it).ok())
            .map(Some)
            .ok_or_else(|| illegal(&why)),
    }
}

/// Returns why these indices refuse a page that ends here, if they do.
fn exceeded_window(store: &Store, patterns: &str, end: usize) -> Result<Option<String>, Failure> {
    let all = store
        .select(patterns)
        .into_iter()
        .map(|it| MAX_RESULT_WINDOW.of(&store.indices[&it].definition));
    let mut all = Vec::from_iter(all);
    all.extend(
        (all.is_empty() && is_one_name(patterns)).then(|| MAX_RESULT_WINDOW.of(&Value::Null)),
    );
    match all.iter().find(|it| end as i64 > **it) {
        None => Ok(None),
        Some(_) if all.iter().any(|it| end as i64 <= *it) => Err(Failure::Unsupported(
            "a search that exceeds the result window of only some of its indices".into(),
        )),
        Some(window) => Ok(Some(format!(
            "Result window is too large, from + size must be less than or equal to: [{window}] but was [{end}]. \
             This limit can be set by changing the [index.max_result_window] index level setting."
        ))),
    }
}

/// Returns `None` if the order depends on relevance, or on a value that is missing.
fn sorted<'s>(mut hits: Vec<Hit<'s>>, criteria: &[Value]) -> Option<Vec<Hit<'s>>> {
    if criteria.is_empty() && hits.iter().any(|it| it.candidate.is_ranked.get()) {
        return None;
    }
    for criterion in criteria.iter().rev().filter(|it| *it != "_doc") {
        let (field, order) = match (criterion.as_str(), &members(criterion).collect::<Vec<_>>()[..])
        {
            (Some(it), _) if !it.contains(',') => it.split_once(':').unwrap_or((it, "asc")),
            (_, [(field, it)]) => {
                (field.as_str(), it.as_str().or(it["order"].as_str()).unwrap_or("asc"))
            }
            _ => return None,
        };
        let keyed = hits.into_iter().map(|it| Some((it.candidate.sort_key(field)?, it)));
        let mut keyed: Vec<_> = keyed.collect::<Option<_>>()?;
        keyed.sort_by(|one, other| {
            let ascending = one.0.partial_cmp(&other.0).unwrap_or(Ordering::Equal);
            if order.eq_ignore_ascii_case("desc") { ascending.reverse() } else { ascending }
        });
        hits = keyed.into_iter().map(|it| it.1).collect();
    }
    Some(hits)
}

/// Applies a `delete` or an `update` to each match. One that has changed since the last refresh is a conflict.
pub(super) fn by_query(
    store: &mut Store,
    kind: &str,
    patterns: &str,
    call: &mut Call<'_>,
) -> Reply {
    let (options, hits) =
        find(store, patterns, call.request, Product::expected_by(call.request).bad_request())?;
    if options["wait_for_completion"] == "false" || !options["size"].is_null() {
        return Err(Failure::Unsupported("a task, or a limit on the documents".into()));
    }
    let body = match &options["script"] {
        Value::Null => json!({ "doc": {} }).to_string(),
        script => json!({ "script": script }).to_string(),
    };
    let writes = hits.into_iter().map(|it| Write {
        kind,
        index: it.index,
        id: Some(it.candidate.id.to_owned()),
        options: json!({ "if_seq_no": it.document.sequence, "if_primary_term": 1 }),
        body: body.as_bytes(),
    });
    let (writes, mut failures) = (writes.collect::<Vec<_>>(), Vec::new());
    for write in &writes {
        match write.execute(store, call.failure, call) {
            Err(Failure::Error(status, code, why)) => {
                let cause = json!({ "type": code, "reason": why });
                failures.push(json!({ "index": write.index, "type": "_doc", "id": write.id, "cause": cause, "status": status }));
            }
            other => _ = other?,
        }
    }
    let conflicts = failures.len();
    failures.retain(|_| options["conflicts"] != "proceed");
    let mut response = json!({
        "took": 1, "timed_out": false, "total": writes.len(), "deleted": 0, "batches": 1, "version_conflicts": conflicts,
        "noops": 0, "retries": { "bulk": 0, "search": 0 }, "throttled_millis": 0, "requests_per_second": -1.0,
        "throttled_until_millis": 0, "failures": failures,
    });
    response[format!("{kind}d")] = (writes.len() - conflicts).into();
    Ok((if failures.is_empty() { 200 } else { 409 }, response))
}
