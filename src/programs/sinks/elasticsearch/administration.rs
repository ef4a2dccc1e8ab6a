//! The APIs for indices, aliases and templates.

use serde_json::{Value, json};

use super::json::{Reply, illegal, list, members, merge, parse, shards, text};
use super::store::{Index, Store, is_one_name, is_selected};
use super::{node::Product, settings, writes::report_removal};
use crate::http::{Call, Failure};

fn acknowledged() -> Reply {
    Ok((200, json!({ "acknowledged": true })))
}

/// Executes a request for `api` below the path of `index`, which may be empty.
pub(super) fn execute(store: &mut Store, index: &str, api: &[&str], call: &mut Call<'_>) -> Reply {
    let (request, product) = (call.request, Product::expected_by(call.request));
    let body = || parse(&request.body, product.bad_definition());
    match (request.method(), api) {
        (
            method,
            [
                kind @ ("_template" | "_index_template" | "_component_template" | "_scripts"),
                name @ ..,
            ],
        )
        | (method, [kind @ ("_ilm" | "_ingest"), "policy" | "pipeline", name @ ..])
        | (method, ["_plugins", kind @ "_ism", "policies", name @ ..])
            if name.len() < 2 =>
        {
            resource(store, method, kind, &name.concat(), &body()?, product)
        }
        ("PUT", []) => create(store, index, &body()?, call.now),
        ("PUT", ["_data_stream", name]) => create(store, name, &body()?, call.now),
        ("GET" | "HEAD", []) => describe(store, index, |it| it.definition.clone()),
        ("DELETE", []) => {
            // That is the default of `action.destructive_requires_name`.
            if matches!(product, Product::Elasticsearch(8..)) && !is_one_name(index) {
                return Err(illegal("Wildcard expressions or all indices are not allowed"));
            }
            if let Some(alias) = index.split(',').find(|it| store.is_alias(it)) {
                return Err(illegal(&format!(
                    "The provided expression [{alias}] matches an alias, specify the corresponding concrete indices instead."
                )));
            }
            if request.parameter("ignore_unavailable").is_none_or(|it| it == "false") {
                describe(store, index, |_| Value::Null)?;
            }
            for name in store.select(index) {
                report_removal(store, &name, call);
                store.indices.remove(&name);
            }
            acknowledged()
        }
        (method, [api @ ("_mapping" | "_mappings" | "_settings"), ..]) => {
            let part = if *api == "_settings" { "settings" } else { "mappings" };
            if matches!(method, "GET" | "HEAD") {
                return describe(store, index, |it| json!({ part: it.definition[part] }));
            }
            let body = if part == "settings" {
                parse(&request.body, product.bad_request())?
            } else {
                body()?
            };
            let definition = json!({ part: body.get(part).unwrap_or(&body) });
            settings::validate(&definition)?;
            change(store, index, |it| it.define(&definition, call.now))
        }
        (_, [api @ ("_refresh" | "_flush" | "_forcemerge")]) => {
            for name in store.select(index).iter().filter(|_| *api == "_refresh") {
                store.open(name)?.refresh();
            }
            Ok((200, json!({ "_shards": shards() })))
        }
        ("POST", ["_open" | "_close"]) => {
            Ok((200, json!({ "acknowledged": true, "shards_acknowledged": true, "indices": {} })))
        }
        ("GET" | "HEAD", ["_alias" | "_aliases", name @ ..]) => {
            aliases(store, index, &name.concat())
        }
        (method, ["_alias" | "_aliases", name]) => {
            set_alias(store, index, name, (method != "DELETE").then_some(&body()?))
        }
        ("POST", ["_aliases"]) => update_aliases(store, &body()?),
        ("GET", ["_cat", "indices", name @ ..]) => {
            let all = store.select(&name.concat()).into_iter();
            let row = |it| json!({ "health": "green", "status": "open", "index": it });
            Ok(match request.parameter("format") {
                Some(_) => (200, all.map(row).collect()),
                None => {
                    (200, all.map(|it| format!("green open {it}\n")).collect::<String>().into())
                }
            })
        }
        _ => Err(Failure::unknown_operation()),
    }
}

fn create(store: &mut Store, name: &str, definition: &Value, now: i64) -> Reply {
    let is_part = |it: &str| matches!(it, "aliases" | "mappings" | "settings");
    if let Some((key, _)) = members(definition).find(|(key, _)| !is_part(key)) {
        return Err(Failure::Error(
            400,
            "parse_exception",
            format!("unknown key [{key}] for create index"),
        ));
    }
    settings::validate(definition)?;
    if store.indices.contains_key(name) {
        let why = format!("index [{name}] already exists");
        return Err(Failure::Error(400, "resource_already_exists_exception", why));
    }
    store.open(name)?.define(definition, now);
    Ok((200, json!({ "acknowledged": true, "shards_acknowledged": true, "index": name })))
}

/// Returns an object with a member for each of these indices.
fn describe(store: &Store, patterns: &str, member: impl Fn(&Index) -> Value) -> Reply {
    if let Some(name) =
        patterns.split(',').find(|it| is_one_name(it) && store.select(it).is_empty())
    {
        let why = format!("no such index [{name}]");
        return Err(Failure::Error(404, "index_not_found_exception", why));
    }
    Ok((200, store.select(patterns).iter().map(|it| (it, member(&store.indices[it]))).collect()))
}

/// Changes these indices. A missing one is created, because the program expects that someone else has done so.
fn change(store: &mut Store, patterns: &str, change: impl Fn(&mut Index)) -> Reply {
    let mut all = store.select(patterns);
    all.extend((all.is_empty() && is_one_name(patterns)).then(|| patterns.to_owned()));
    for name in all {
        change(store.open(&name)?);
    }
    acknowledged()
}

fn aliases(store: &Store, index: &str, names: &str) -> Reply {
    let (_, all) = describe(store, index, |index| {
        let own = index.aliases().filter(|(name, _)| is_selected(names, name));
        own.map(|(name, it)| (name, it.clone())).collect()
    })?;
    let all = members(&all).filter(|(_, it)| names.is_empty() || members(it).next().is_some());
    let all: Value = all.map(|(name, it)| (name, json!({ "aliases": it }))).collect();
    if is_one_name(names) && members(&all).next().is_none() {
        return Ok((404, json!({ "error": format!("alias [{names}] missing"), "status": 404 })));
    }
    Ok((200, all))
}

/// Adds an alias, or without options removes it.
fn set_alias(store: &mut Store, index: &str, name: &str, options: Option<&Value>) -> Reply {
    if options.is_some() && store.indices.contains_key(name) {
        let why =
            format!("Invalid alias name [{name}]: an index exists with the same name as the alias");
        return Err(Failure::Error(400, "invalid_alias_name_exception", why));
    }
    change(store, index, |index| {
        let Some(all) = index.definition["aliases"].as_object_mut() else { return };
        all.retain(|own, _| !is_selected(name, own));
        all.extend(options.map(|options| {
            let kept = members(options).filter(|it| matches!(&**it.0, "filter" | "is_write_index"));
            (name.to_owned(), kept.map(|(name, it)| (name, it.clone())).collect())
        }));
    })
}

fn update_aliases(store: &mut Store, body: &Value) -> Reply {
    for (action, options) in list(&body["actions"]).iter().flat_map(members) {
        if !matches!(&**action, "add" | "remove") {
            return Err(Failure::Unsupported(format!("the action `{action}`")));
        }
        let names =
            |keys: [&'static str; 2]| keys.into_iter().flat_map(|it| list(&options[it])).map(text);
        for index in names(["index", "indices"]) {
            for alias in names(["alias", "aliases"]) {
                set_alias(store, &index, &alias, (action == "add").then_some(options))?;
            }
        }
    }
    acknowledged()
}

/// Stores, returns or removes a template, a policy, a pipeline or a script.
fn resource(
    store: &mut Store,
    method: &str,
    kind: &str,
    name: &str,
    body: &Value,
    product: Product,
) -> Reply {
    if matches!(method, "PUT" | "POST") {
        settings::validate(body.get("template").unwrap_or(body)).map_err(|error| match error {
            Failure::Error(status, _, why)
                if kind == "_index_template" && product != Product::OpenSearch =>
            {
                Failure::Error(status, "invalid_index_template_exception", why)
            }
            other => other,
        })?;
        // Pipelines do not run. That changes a verdict only if one decides which documents there are.
        if kind == "_ingest"
            && ["\"_id\"", "ctx._id", "\"drop\""].iter().any(|it| body.to_string().contains(it))
        {
            return Err(Failure::Unsupported("a pipeline that sets ids or drops documents".into()));
        }
        let mut stored = match kind {
            "_template" => json!({ "order": 0, "aliases": {}, "mappings": {}, "settings": {} }),
            "_index_template" => json!({ "composed_of": [] }),
            "_ilm" => json!({ "version": 1, "modified_date": "2025-01-01T00:00:00.000Z" }),
            "_scripts" => json!({ "_id": name, "found": true }),
            "_ism" => json!({ "_id": name, "_seq_no": 0, "_primary_term": 1 }),
            _ => json!({}),
        };
        merge(&mut stored, body);
        store.resources.insert((kind.to_owned(), name.to_owned()), stored);
        return acknowledged();
    }
    let is_meant = |key: &(String, String)| key.0 == kind && is_selected(name, &key.1);
    let found = store.resources.iter().filter(|(key, _)| is_meant(key));
    let mut found: Vec<_> = found.map(|((_, name), it)| (name.clone(), it.clone())).collect();
    if found.is_empty() && is_one_name(name) {
        return missing_resource(method, kind, name, product);
    }
    if method == "DELETE" {
        store.resources.retain(|key, _| !is_meant(key));
        return acknowledged();
    }
    let body = match &kind[1..] {
        kind @ ("index_template" | "component_template") => {
            let all: Value =
                found.iter().map(|(name, it)| json!({ "name": name, kind: it })).collect();
            json!({ format!("{kind}s"): all })
        }
        "scripts" | "ism" => found.pop().unwrap_or_default().1,
        _ => found.into_iter().collect(),
    };
    Ok((200, body))
}

fn missing_resource(method: &str, kind: &str, name: &str, product: Product) -> Reply {
    let code = match (method, kind) {
        ("DELETE", "_template" | "_index_template") => "index_template_missing_exception",
        ("DELETE", "_component_template") if product == Product::OpenSearch => {
            "index_template_missing_exception"
        }
        ("GET", "_template" | "_ingest") => return Ok((404, json!({}))),
        ("GET", "_scripts") => return Ok((404, json!({ "_id": name, "found": false }))),
        _ => "resource_not_found_exception",
    };
    Err(Failure::Error(404, code, format!("[{name}] not found")))
}
