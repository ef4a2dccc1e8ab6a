//! Executes the operations of S3.
//!
//! Every bucket exists, because most programs expect that someone else has created theirs.

use std::collections::BTreeMap;

use jiff::Timestamp;
use retrial_history::{Change, Content};

use super::listing::{list, list_parts};
use super::markup::{document, elements, group, texts};
use super::object::{Algorithm, Object, algorithm, precondition_failed, stored_headers};
use super::target::{Operation, Target, setting};
use crate::http::{Call, Failure, Request, Response};
use crate::service::rejection;

/// The least size of any part but the last.
const MIN_PART_BYTES: usize = 5 << 20;

const OWNER: [(&str, &str); 2] = [("ID", "retrial"), ("DisplayName", "retrial")];

#[derive(Default)]
pub(super) struct Store {
    buckets: BTreeMap<String, BTreeMap<String, Object>>,
    settings: BTreeMap<(Target, &'static str), Vec<u8>>,
    uploads: BTreeMap<(Target, String), Upload>,
    uploads_begun: u64,
}

struct Upload {
    initiated: Timestamp,
    headers: Vec<(String, String)>,
    algorithm: Option<Algorithm>,
    is_composite: bool,
    parts: BTreeMap<u16, Object>,
    /// The response to its completion, which a retry gets too.
    completed: Option<Response>,
}

fn error(status: u16, code: &'static str, message: &str) -> Failure {
    Failure::Error(status, code, message.to_owned())
}

/// Returns the status and the code that S3 has for an injected status.
fn injected(status: u16) -> (u16, &'static str) {
    match status {
        429 => (503, "SlowDown"),
        503 => (503, "ServiceUnavailable"),
        500.. => (status, "InternalError"),
        401 | 403 => (403, "AccessDenied"),
        408 => (400, "RequestTimeout"),
        422 => (400, "InvalidRequest"),
        _ => (status, "InvalidRequest"),
    }
}

impl Store {
    pub fn execute(&mut self, target: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let operation = target.operation(call.request);
        // A write that has to fail still reports what it would have written.
        let written = match operation {
            Operation::PutObject | Operation::CopyObject => Some(self.put(target, call)),
            Operation::CompleteMultipartUpload => Some(self.complete(target, call)),
            Operation::DeleteObjects => Some(self.delete_all(target, call)),
            Operation::DeleteObject => {
                Some(self.write(target, None, call).map(|()| Response::new(204, "")))
            }
            _ => None,
        };
        match call.failure.map(injected) {
            Some((status, code)) => Err(error(status, code, "The request has failed.")),
            None => written.unwrap_or_else(|| self.execute_other(operation, target, call)),
        }
    }

    /// Executes an operation that changes no object.
    fn execute_other(
        &mut self,
        operation: Operation,
        target: &Target,
        call: &Call<'_>,
    ) -> Result<Response, Failure> {
        let (request, bucket) = (call.request, &target.bucket);
        match operation {
            Operation::Health => Ok(Response::new(200, "")),
            Operation::ListBuckets => {
                let created = ("CreationDate", "2020-01-01T00:00:00.000Z");
                let all = self.buckets.keys().map(|it| group("Bucket", &[("Name", it), created]));
                let owner = group("Owner", &OWNER);
                let inner = format!("{owner}<Buckets>{}</Buckets>", all.collect::<String>());
                Ok(document("ListAllMyBucketsResult", &inner))
            }
            Operation::CreateBucket | Operation::HeadBucket => {
                let roots = texts(&request.body, "CreateBucketConfiguration").unwrap_or_default();
                // It is an object then, which must not vanish.
                if roots.is_empty() && !request.body.is_empty() {
                    let what = "a bucket in a host name whose endpoint is not in `names`";
                    return Err(Failure::Unsupported(what.into()));
                }
                self.objects(target);
                Ok(Response::new(200, "").with("Location", format!("/{}", bucket.escape_default())))
            }
            Operation::DeleteBucket => {
                if !self.objects(target).is_empty() {
                    return Err(error(409, "BucketNotEmpty", "The bucket is not empty."));
                }
                self.buckets.remove(bucket);
                Ok(Response::new(204, ""))
            }
            Operation::ListObjects => Ok(list(bucket, self.objects(target), request)),
            Operation::GetObject | Operation::HeadObject => self.object(target)?.read(request),
            Operation::CreateMultipartUpload => Ok(self.begin(target, request, call.now)),
            Operation::UploadPart => {
                let number = request.parameter("partNumber").and_then(|it| it.parse().ok());
                let number = number.filter(|it| (1..=10_000).contains(it));
                let number = number.ok_or(error(400, "InvalidArgument", "Invalid part number."))?;
                let (part, response) = self.receive("CopyPartResult", call)?;
                self.upload(target, request)?.parts.insert(number, part);
                Ok(response)
            }
            Operation::AbortMultipartUpload => {
                self.upload(target, request)?;
                self.uploads.remove(&upload_key(target, request));
                Ok(Response::new(204, ""))
            }
            Operation::ListMultipartUploads => Ok(self.list_uploads(bucket, request)),
            Operation::ListParts => Ok(list_parts(&self.upload(target, request)?.parts)),
            Operation::Setting => self.configure(target, request),
            _ => Err(Failure::unknown_operation()),
        }
    }

    fn objects(&mut self, target: &Target) -> &mut BTreeMap<String, Object> {
        self.buckets.entry(target.bucket.clone()).or_default()
    }

    fn object(&self, target: &Target) -> Result<&Object, Failure> {
        let object = self.buckets.get(&target.bucket).and_then(|it| it.get(&target.key));
        object.ok_or_else(|| error(404, "NoSuchKey", "The specified key does not exist."))
    }

    fn upload(&mut self, target: &Target, request: &Request) -> Result<&mut Upload, Failure> {
        let upload = self.uploads.get_mut(&upload_key(target, request));
        upload.ok_or_else(|| error(404, "NoSuchUpload", "The specified upload does not exist."))
    }

    fn configure(&mut self, target: &Target, request: &Request) -> Result<Response, Failure> {
        let (name, unset) = setting(request).ok_or_else(Failure::unknown_operation)?;
        let key = (target.clone(), name);
        if request.method() != "GET" {
            self.settings.insert(key, request.body.clone());
            let is_empty = request.method() == "DELETE" || name == "policy";
            return Ok(Response::new(if is_empty { 204 } else { 200 }, ""));
        }
        match (self.settings.get(&key).filter(|it| !it.is_empty()), unset) {
            (Some(value), _) => Ok(Response::new(200, value.clone())),
            (None, Ok(root)) => Ok(document(root, "")),
            (None, Err(code)) => Err(error(404, code, "The configuration does not exist.")),
        }
    }

    /// Returns what a request sends or copies, and the response to it. That to a copy has this root.
    fn receive(&self, root: &str, call: &Call<'_>) -> Result<(Object, Response), Failure> {
        let request = call.request;
        let new = |data| {
            let mut object = Object::new(data, algorithm(request), call.now);
            object.headers = stored_headers(request);
            object
        };
        let Some(source) = request.header("x-amz-copy-source") else {
            let object = new(request.body.clone().into());
            let response = object.describe(Response::new(200, ""));
            return Ok((object, response));
        };
        let source = self.object(&Target::at(source))?;
        if request.header("x-amz-copy-source-if-match").is_some_and(|it| !source.matches(it)) {
            return Err(precondition_failed());
        }
        let mut copy = new(match request.header("x-amz-copy-source-range") {
            Some(range) => source.data.slice(source.range(range)?),
            None => source.data.clone(),
        });
        call.service.count_bytes(copy.data.len());
        if request.header("x-amz-metadata-directive") != Some("REPLACE") {
            copy.headers.clone_from(&source.headers);
        }
        let inner = elements(&[("ETag", &copy.etag), ("LastModified", &copy.modified())]);
        Ok((copy, document(root, &inner)))
    }

    fn put(&mut self, target: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let (object, response) = self.receive("CopyObjectResult", call)?;
        self.write(target, Some(object), call).map(|()| response)
    }

    fn delete_all(&mut self, bucket: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let is_quiet = texts(&call.request.body, "Quiet")? == ["true"];
        let mut inner = String::new();
        for key in texts(&call.request.body, "Key")? {
            inner.extend((!is_quiet).then(|| group("Deleted", &[("Key", &key)])));
            self.write(&Target { key, ..bucket.clone() }, None, call)?;
        }
        Ok(document("DeleteResult", &inner))
    }

    fn begin(&mut self, target: &Target, request: &Request, now: i64) -> Response {
        self.uploads_begun += 1;
        let id = format!("upload{}", self.uploads_begun);
        let inner =
            elements(&[("Bucket", &target.bucket), ("Key", &target.key), ("UploadId", &id)]);
        let upload = Upload {
            initiated: Timestamp::from_millisecond(now).unwrap_or_default(),
            headers: stored_headers(request),
            algorithm: algorithm(request),
            is_composite: request.header("x-amz-checksum-type") != Some("FULL_OBJECT"),
            parts: BTreeMap::new(),
            completed: None,
        };
        self.uploads.insert((target.clone(), id), upload);
        document("InitiateMultipartUploadResult", &inner)
    }

    /// Lists the unfinished uploads, in one page. MinIO's client looks for one to resume before it sends a stream.
    fn list_uploads(&self, bucket: &str, request: &Request) -> Response {
        let prefix = request.parameter("prefix").unwrap_or_default();
        let mut inner = elements(&[("Bucket", bucket), ("IsTruncated", "false")]);
        for ((target, id), upload) in &self.uploads {
            if target.bucket == bucket
                && target.key.starts_with(&prefix)
                && upload.completed.is_none()
            {
                let initiated = format!("{:.3}", upload.initiated);
                let own =
                    elements(&[("Key", &target.key), ("UploadId", id), ("Initiated", &initiated)]);
                let users = ["Initiator", "Owner"].map(|it| group(it, &OWNER)).concat();
                inner += &format!("<Upload>{own}{users}</Upload>");
            }
        }
        document("ListMultipartUploadsResult", &inner)
    }

    fn complete(&mut self, target: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let request = call.request;
        let upload = &*self.upload(target, request)?;
        if let Some(response) = &upload.completed {
            return Ok(response.clone());
        }
        let numbers = texts(&request.body, "PartNumber")?;
        let numbers: Vec<u16> = numbers.iter().map(|it| it.parse().unwrap_or(0)).collect();
        if !numbers.is_sorted_by(|one, next| one < next) {
            return Err(error(400, "InvalidPartOrder", "The parts are not in ascending order."));
        }
        let parts =
            numbers.iter().zip(texts(&request.body, "ETag")?).filter_map(|(number, tag)| {
                upload.parts.get(number).filter(|it| it.matches(&tag)).map(|it| &*it.data)
            });
        let parts: Vec<_> = parts.collect();
        if parts.len() < numbers.len().max(1) {
            return Err(error(400, "InvalidPart", "A specified part could not be found."));
        }
        if parts.iter().rev().skip(1).any(|it| it.len() < MIN_PART_BYTES) {
            return Err(error(400, "EntityTooSmall", "A part is smaller than the minimum size."));
        }
        let mut object = Object::join(&parts, upload.algorithm, upload.is_composite, call.now);
        object.headers.clone_from(&upload.headers);
        let host = request.header("host").unwrap_or_default();
        let mut inner = elements(&[
            ("Location", &format!("http://{host}{}", request.path())),
            ("Bucket", &target.bucket),
            ("Key", &target.key),
            ("ETag", &object.etag),
        ]);
        if let Some((name, value)) = &object.checksum {
            inner += &elements(&[(&format!("Checksum{name}"), value)]);
        }
        let response = document("CompleteMultipartUploadResult", &inner);
        self.write(target, Some(object), call)?;
        if call.failure.is_none() {
            let upload = self.upload(target, request)?;
            (upload.parts, upload.completed) = (BTreeMap::new(), Some(response.clone()));
        }
        Ok(response)
    }

    /// Sets or removes an object, unless the call has to fail.
    fn write(
        &mut self,
        target: &Target,
        object: Option<Object>,
        call: &mut Call<'_>,
    ) -> Result<(), Failure> {
        let (request, key) = (call.request, &target.key);
        let (change, content) = match &object {
            Some(object) => object.output(key, call.service.context.decoder()),
            None => (Change::Delete(key.as_str().into()), Content::of([("path", &**key)])),
        };
        if let Some(status) = call.failure {
            let change = rejection(&request.line, injected(status).0, status);
            call.write(&target.destination(), change, content);
            return Ok(());
        }
        let matches = |header| {
            request.header(header).map(|tags| self.object(target).map(|it| it.matches(tags)))
        };
        if matches("if-none-match") == Some(Ok(true))
            || matches("if-match").transpose()? == Some(false)
        {
            return Err(precondition_failed());
        }
        match object {
            Some(object) => self.objects(target).insert(key.clone(), object),
            None => self.objects(target).remove(key),
        };
        call.write(&target.destination(), change, content);
        Ok(())
    }
}

fn upload_key(target: &Target, request: &Request) -> (Target, String) {
    (target.clone(), request.parameter("uploadId").unwrap_or_default())
}
