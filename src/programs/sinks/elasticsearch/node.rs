//! The version that a client gets, and what it asks at its start. Typed clients reject a response that lacks any of these members.

use serde_json::{Value, json};

use crate::http::{Call, Request};

const NAME: &str = "retrial";

/// The numbers in the health of a cluster that has nothing to do.
const IDLE: &str = "relocating_shards initializing_shards unassigned_shards unassigned_primary_shards delayed_unassigned_shards \
                    number_of_pending_tasks number_of_in_flight_fetch task_max_waiting_in_queue_millis";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Product {
    /// With its major version.
    Elasticsearch(u32),
    OpenSearch,
}

impl Product {
    /// Returns the server that the client was made for. Only those for version 7 and before may not say so.
    pub fn expected_by(request: &Request) -> Self {
        if request.header("user-agent").is_some_and(|it| it.to_lowercase().contains("opensearch")) {
            return Product::OpenSearch;
        }
        let after = |header, prefix| {
            request.header(header)?.split_once::<&str>(prefix)?.1.chars().next()?.to_digit(10)
        };
        let major = after("accept", "compatible-with=").or(after("x-elastic-client-meta", "es="));
        Product::Elasticsearch(major.unwrap_or(7))
    }

    /// True if it accepts mapping types.
    pub fn has_types(self) -> bool {
        matches!(self, Product::Elasticsearch(..=7))
    }

    /// Returns the type of the error for a document that cannot be indexed.
    pub fn bad_document(self) -> &'static str {
        match self {
            Product::Elasticsearch(8..) => "document_parsing_exception",
            _ => "mapper_parsing_exception",
        }
    }

    /// Returns the type of the error for a request that is not JSON.
    pub fn bad_request(self) -> &'static str {
        match self {
            Product::Elasticsearch(8..) => "x_content_parse_exception",
            _ => "json_parse_exception",
        }
    }

    /// Returns the type of the error for a definition, such as a mapping, that is not JSON.
    pub fn bad_definition(self) -> &'static str {
        match self {
            Product::Elasticsearch(8..) => self.bad_request(),
            _ => "parse_exception",
        }
    }

    /// Returns the type of the error for a full queue.
    pub fn overloaded(self) -> &'static str {
        match self {
            Product::Elasticsearch(_) => "es_rejected_execution_exception",
            Product::OpenSearch => "rejected_execution_exception",
        }
    }

    fn version(self) -> &'static str {
        match self {
            Product::Elasticsearch(..=7) => "7.17.28",
            Product::Elasticsearch(8) => "8.19.0",
            Product::Elasticsearch(_) => "9.1.0",
            Product::OpenSearch => "2.19.0",
        }
    }
}

/// Returns the members that identify a document in a response.
pub(super) fn identity(index: &str, id: &str, request: &Request) -> Value {
    match Product::expected_by(request).has_types() {
        true => json!({ "_index": index, "_type": "_doc", "_id": id }),
        false => json!({ "_index": index, "_id": id }),
    }
}

/// Returns the response to a request about the cluster; `None` for any other.
pub(super) fn describe(path: &[&str], call: &Call<'_>) -> Option<Value> {
    let product = Product::expected_by(call.request);
    Some(match path {
        [] => {
            let mut version = json!({
                "number": product.version(), "build_flavor": "default", "build_type": "docker", "build_hash": "unknown",
                "build_date": "2025-01-01T00:00:00.000Z", "build_snapshot": false, "lucene_version": "9.12.0",
                "minimum_wire_compatibility_version": "7.17.0", "minimum_index_compatibility_version": "7.0.0",
            });
            if product == Product::OpenSearch {
                version["distribution"] = "opensearch".into();
            }
            json!({ "name": NAME, "cluster_name": NAME, "cluster_uuid": NAME, "version": version, "tagline": "You Know, for Search" })
        }
        ["_cluster", "health", ..] => {
            let mut health = json!({
                "cluster_name": NAME, "status": "green", "timed_out": false, "number_of_nodes": 1, "number_of_data_nodes": 1,
                "active_primary_shards": 1, "active_shards": 1, "active_shards_percent_as_number": 100.0,
            });
            IDLE.split(' ').for_each(|name| health[name] = 0.into());
            health
        }
        ["_cat", "health"] if call.request.parameter("format").is_some() => {
            json!([{ "cluster": NAME, "status": "green" }])
        }
        ["_cat", "health"] => format!("0 00:00:00 {NAME} green 1 1 1 1 0 0 0 0 - 100.0%\n").into(),
        ["_cluster", "settings"] => {
            json!({ "acknowledged": true, "persistent": {}, "transient": {} })
        }
        ["_license"] => json!({ "license": { "status": "active", "type": "basic", "uid": NAME } }),
        ["_nodes", ..] => {
            // A client that sniffs goes on with this address, so it is the one that has just worked.
            let own = format!("{}:{}", call.service.name, call.service.plan.port);
            let address = call.request.header("host").filter(|it| it.contains(':')).unwrap_or(&own);
            let host = address.rsplit_once(':')?.0;
            let http = json!({ "bound_address": [address], "publish_address": address, "max_content_length_in_bytes": 100 << 20 });
            let node = json!({
                "name": NAME, "host": host, "ip": host, "transport_address": address, "version": product.version(),
                "build_flavor": "default", "build_type": "docker", "build_hash": "unknown",
                "roles": ["data", "ingest", "master"], "attributes": {}, "http": http,
            });
            json!({ "_nodes": { "total": 1, "successful": 1, "failed": 0 }, "cluster_name": NAME, "nodes": { NAME: node } })
        }
        _ => return None,
    })
}
