//! The REST API of Confluent's Schema Registry, as far as serializers and deserializers use it. The error codes are those
//! of its class `Errors`.

use percent_encoding::percent_decode_str;
use retrial_plan::SchemaType;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Entry, Level, MAX_VERSIONS, Reference, Registry};
use crate::schema::{Schema, Source};

/// An HTTP response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// From the registry, JSON or the bare text of a schema.
    pub body: String,
}

impl Response {
    /// The media type of the registry's responses.
    pub const CONTENT_TYPE: &'static str = "application/vnd.schemaregistry.v1+json";

    /// Returns the response of a registry that cannot reach its store.
    pub fn store_error() -> Self {
        error(50001, "Error in the backend data store")
    }
}

/// An error code begins with its HTTP status.
fn error(code: u16, message: &str) -> Response {
    let status = if code < 1000 { code } else { code / 100 };
    Response { status, body: json!({ "error_code": code, "message": message }).to_string() }
}

fn no_subject(subject: &str) -> Response {
    error(40401, &format!("Subject '{subject}' not found."))
}

/// The body of a request that registers, looks up or tests a schema.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Submission {
    schema: String,
    schema_type: Option<SchemaType>,
    references: Option<Vec<Reference>>,
}

struct Request<'r> {
    query: &'r str,
    body: &'r [u8],
}

impl Request<'_> {
    fn has(&self, parameter: &str) -> bool {
        self.query.split('&').any(|it| it.eq_ignore_ascii_case(parameter))
    }
}

impl Registry {
    /// Executes a request, such as `GET /schemas/ids/1`.
    pub fn respond(&mut self, line: &str, body: &[u8]) -> Response {
        let (method, target) = line.split_once(' ').unwrap_or((line, ""));
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments = path.split('/').filter(|segment| !segment.is_empty());
        let decoded: Vec<_> =
            segments.map(|it| percent_decode_str(it).decode_utf8_lossy()).collect();
        let path: Vec<&str> = decoded.iter().map(|segment| &**segment).collect();
        match self.route(method, &path, &Request { query, body }) {
            Ok(Value::String(body)) => Response { status: 200, body },
            Ok(body) => Response { status: 200, body: body.to_string() },
            Err(response) => response,
        }
    }

    fn route(
        &mut self,
        method: &str,
        path: &[&str],
        request: &Request<'_>,
    ) -> Result<Value, Response> {
        Ok(match (method, path) {
            ("GET", []) => json!({}),
            ("GET", ["schemas", "types"]) => json!(["JSON", "PROTOBUF", "AVRO"]),
            ("GET", ["schemas", "ids", id]) => self.describe(self.known_id(id)?, request),
            ("GET", ["schemas", "ids", id, "schema"]) => {
                self.describe(self.known_id(id)?, request)["schema"].take()
            }
            ("GET", ["schemas", "ids", id, "subjects"]) => {
                self.uses(self.known_id(id)?).map(|(subject, _)| subject).collect()
            }
            ("GET", ["schemas", "ids", id, "versions"]) => {
                let uses = self.uses(self.known_id(id)?);
                uses.map(|(subject, version)| json!({ "subject": subject, "version": version }))
                    .collect()
            }
            ("GET", ["schemas", "guids", guid]) => {
                let id = guid.parse().ok().and_then(|guid| self.id_of(guid));
                self.describe(
                    id.ok_or_else(|| error(40403, &format!("Schema {guid} not found")))?,
                    request,
                )
            }
            ("GET", ["subjects"]) => self.subjects.keys().cloned().collect(),
            ("GET", ["subjects", subject, "versions"]) => {
                (1..=self.known_version(subject, "latest")?.0).collect()
            }
            ("GET", ["subjects", subject, "versions", version, rest @ ..])
                if matches!(rest, [] | ["schema"]) =>
            {
                let (version, id) = self.known_version(subject, version)?;
                let mut whole = self.describe_version(subject, (id, version), request);
                if rest.is_empty() { whole } else { whole["schema"].take() }
            }
            ("POST", ["subjects", subject]) => {
                self.known_version(subject, "latest")?;
                let found = self.find(subject, &self.submitted(request)?);
                self.describe_version(
                    subject,
                    found.ok_or_else(|| error(40403, "Schema not found"))?,
                    request,
                )
            }
            ("POST", ["subjects", subject, "versions"]) => self.register(subject, request)?,
            ("POST", ["compatibility", "subjects", subject, "versions", version @ ..])
                if version.len() <= 1 =>
            {
                self.test(subject, version.first().copied(), request)?
            }
            ("GET", ["config"]) => json!({ "compatibilityLevel": self.level }),
            ("GET", ["config", subject]) => {
                let global = request.has("defaultToGlobal=true").then_some(&self.level);
                let level = self.subject_levels.get(*subject).or(global).ok_or_else(|| {
                    let message = "does not have subject-level compatibility configured";
                    error(40408, &format!("Subject '{subject}' {message}"))
                })?;
                json!({ "compatibilityLevel": level })
            }
            ("PUT", ["config"]) => self.configure(None, request)?,
            ("PUT", ["config", subject]) => self.configure(Some(subject), request)?,
            ("GET", ["mode"]) => json!({ "mode": "READWRITE" }),
            // Serializers take this for a registry that is older than the feature, as they do for associations.
            _ => return Err(error(404, "HTTP 404 Not Found")),
        })
    }

    fn known_id(&self, text: &str) -> Result<u32, Response> {
        let id = text.parse().ok().filter(|id| self.entry(*id).is_some());
        id.ok_or_else(|| error(40403, &format!("Schema {text} not found")))
    }

    /// Returns the number and the id of a version.
    fn known_version(&self, subject: &str, text: &str) -> Result<(usize, u32), Response> {
        let number = if text == "latest" { Some(-1) } else { text.parse().ok() };
        let number = number.filter(|number| *number > 0 || *number == -1).ok_or_else(|| {
            error(42202, &format!("The specified version '{text}' is not a valid version id."))
        })?;
        self.subjects.get(subject).ok_or_else(|| no_subject(subject))?;
        self.version(subject, number)
            .ok_or_else(|| error(40402, &format!("Version {number} not found.")))
    }

    /// Returns the subjects that have a schema, each with its version.
    fn uses(&self, id: u32) -> impl Iterator<Item = (&str, usize)> {
        self.subjects.iter().filter_map(move |(subject, ids)| {
            Some((subject.as_str(), ids.iter().position(|it| *it == id)? + 1))
        })
    }

    fn describe(&self, id: u32, request: &Request<'_>) -> Value {
        let Some(Entry { kind, text, references, schema, guid, .. }) = self.entry(id) else {
            return Value::Null;
        };
        let text = match &**schema {
            Schema::Protobuf(protobuf) if request.has("format=serialized") => protobuf.serialised(),
            _ => text.to_string(),
        };
        let mut body = json!({ "guid": guid, "schemaType": kind, "schema": text });
        if !references.is_empty() {
            body["references"] = json!(references);
        }
        body
    }

    fn describe_version(
        &self,
        subject: &str,
        (id, version): (u32, usize),
        request: &Request<'_>,
    ) -> Value {
        let mut body = self.describe(id, request);
        body["subject"] = subject.into();
        body["version"] = version.into();
        body["id"] = id.into();
        body
    }

    fn submitted(&self, request: &Request<'_>) -> Result<Entry, Response> {
        let invalid = |why: String| error(42201, &format!("Invalid schema: {why}"));
        let Submission { schema, schema_type, references } =
            serde_json::from_slice(request.body).map_err(|why| invalid(why.to_string()))?;
        let source = Source { name: "default".to_owned(), text: schema.into() };
        let kind = schema_type.unwrap_or(SchemaType::Avro);
        self.parse(kind, &source, references.unwrap_or_default()).map_err(invalid)
    }

    fn register(&mut self, subject: &str, request: &Request<'_>) -> Result<Value, Response> {
        let entry = self.submitted(request)?;
        if self.find(subject, &entry).is_none() {
            self.check(subject, &entry.schema, None).map_err(|why| {
                let message =
                    "Schema being registered is incompatible with an earlier schema for subject";
                error(40901, &format!("{message} \"{subject}\", details: [{why}]"))
            })?;
        }
        let added = self.add(subject, entry).map_err(|why| error(50001, &why))?;
        Ok(self.describe_version(subject, added, request))
    }

    fn test(
        &self,
        subject: &str,
        version: Option<&str>,
        request: &Request<'_>,
    ) -> Result<Value, Response> {
        // Anything is compatible with the latest version of a subject that has none.
        let version = version.filter(|it| *it != "latest" || self.subjects.contains_key(subject));
        let only = version.map(|version| self.known_version(subject, version)).transpose()?;
        let checked = self.check(subject, &self.submitted(request)?.schema, only.map(|(_, id)| id));
        let mut body = json!({ "is_compatible": checked.is_ok() });
        if request.has("verbose=true") {
            body["messages"] = checked.err().into_iter().collect();
        }
        Ok(body)
    }

    fn configure(
        &mut self,
        subject: Option<&str>,
        request: &Request<'_>,
    ) -> Result<Value, Response> {
        let body: Value = serde_json::from_slice(request.body).unwrap_or_default();
        let name = body["compatibility"].as_str().unwrap_or_default().to_uppercase();
        let level: Level = serde_json::from_value(name.into())
            .map_err(|why| error(42203, &format!("Invalid compatibility level: {why}")))?;
        match subject {
            None => self.level = level,
            Some(_) if self.subject_levels.len() >= MAX_VERSIONS => {
                return Err(Response::store_error());
            }
            Some(subject) => _ = self.subject_levels.insert(subject.to_owned(), level),
        }
        Ok(json!({ "compatibility": level }))
    }
}
