//! Executes the operations of S3.
//!
//! Every bucket exists, because most programs expect that someone else has created theirs.

use std::collections::BTreeMap;

use retrial_history::{Change, Content};

use super::checksum::{Algorithm, algorithm, has_digest};
use super::limits::{MAX_KEYS, check_bucket, check_object, part_number};
use super::listing::{OWNER, list, list_parts, list_uploads};
use super::markup::{document, elements, group, texts};
use super::object::{Object, precondition_failed, stored_headers};
use super::target::{Operation, Target, setting};
use super::upload::Upload;
use crate::http::{Call, Failure, Request, Response};
use crate::service::rejection;

/// The headers with which a copy of an object onto itself changes something, besides its metadata.
const CHANGES_IN_PLACE: [&str; 5] = [
    "x-amz-checksum-algorithm",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

#[derive(Default)]
pub(super) struct Store {
    buckets: BTreeMap<String, BTreeMap<String, Object>>,
    settings: BTreeMap<(Target, &'static str), Vec<u8>>,
    uploads: BTreeMap<(Target, String), Upload>,
    /// The list of parts and the response of each completed upload, for a retry of its completion.
    completed: BTreeMap<(Target, String), (Vec<u8>, Response)>,
    uploads_begun: u64,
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
            Some((status, code)) => Err(Failure::error(status, code, "The request has failed.")),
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
                if operation == Operation::CreateBucket {
                    check_bucket(bucket)?;
                }
                self.objects(target);
                Ok(Response::new(200, "").with("Location", format!("/{}", bucket.escape_default())))
            }
            Operation::DeleteBucket => {
                if !self.objects(target).is_empty() {
                    return Err(Failure::error(409, "BucketNotEmpty", "The bucket is not empty."));
                }
                self.buckets.remove(bucket);
                Ok(Response::new(204, ""))
            }
            Operation::ListObjects => list(bucket, self.objects(target), request),
            Operation::GetObject | Operation::HeadObject => self.object(target)?.read(request),
            Operation::CreateMultipartUpload => self.begin(target, request, call.now),
            Operation::UploadPart => {
                let number = part_number(request)?;
                let algorithm = self.upload(target, request)?.part_algorithm(request)?;
                let (part, response) = self.receive("CopyPartResult", algorithm, call)?;
                self.upload(target, request)?.parts.insert(number, part);
                Ok(response)
            }
            Operation::AbortMultipartUpload => {
                self.upload(target, request)?;
                self.uploads.remove(&upload_key(target, request));
                Ok(Response::new(204, ""))
            }
            Operation::ListMultipartUploads => list_uploads(bucket, &self.uploads, request),
            Operation::ListParts => list_parts(self.upload(target, request)?, request),
            Operation::Setting => self.configure(target, request),
            _ => Err(Failure::unknown_operation()),
        }
    }

    fn objects(&mut self, target: &Target) -> &mut BTreeMap<String, Object> {
        self.buckets.entry(target.bucket.clone()).or_default()
    }

    fn object(&self, target: &Target) -> Result<&Object, Failure> {
        let object = self.buckets.get(&target.bucket).and_then(|it| it.get(&target.key));
        object.ok_or_else(|| Failure::error(404, "NoSuchKey", "The specified key does not exist."))
    }

    fn upload(&mut self, target: &Target, request: &Request) -> Result<&mut Upload, Failure> {
        let upload = self.uploads.get_mut(&upload_key(target, request));
        upload.ok_or_else(|| {
            Failure::error(404, "NoSuchUpload", "The specified upload does not exist.")
        })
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
            (None, Err(code)) => {
                Err(Failure::error(404, code, "The configuration does not exist."))
            }
        }
    }

    /// Returns what a request sends or copies, and the response to it. That to a copy has this root.
    fn receive(
        &self,
        root: &str,
        algorithm: Option<Algorithm>,
        call: &Call<'_>,
    ) -> Result<(Object, Response), Failure> {
        let request = call.request;
        let new = |data| {
            let mut object = Object::new(data, algorithm, call.now);
            object.headers = stored_headers(request);
            object
        };
        let Some(source) = request.header("x-amz-copy-source") else {
            let object = new(request.body.clone().into());
            let response = object.describe(Response::new(200, ""));
            return Ok((object, response));
        };
        let source = self.object(&Target::at(source))?;
        let mut copy = new(source.copy(request)?);
        call.service.count_bytes(copy.data.len());
        if !replaces_metadata(request) {
            copy.headers.clone_from(&source.headers);
        }
        let inner = elements(&[("ETag", &copy.etag), ("LastModified", &copy.modified())]);
        let response = document(root, &(inner + &copy.checksum_element()));
        Ok((copy, response))
    }

    fn put(&mut self, target: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let request = call.request;
        let (object, response) = self.receive("CopyObjectResult", algorithm(request), call)?;
        if request.header("x-amz-copy-source").is_some_and(|it| Target::at(it) == *target)
            && !replaces_metadata(request)
            && CHANGES_IN_PLACE.iter().all(|it| request.header(it).is_none())
        {
            let why = "This copy request is illegal because it copies an object to itself without a change.";
            return Err(Failure::error(400, "InvalidRequest", why));
        }
        self.write(target, Some(object), call).map(|()| response)
    }

    fn delete_all(&mut self, bucket: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let is_quiet = texts(&call.request.body, "Quiet")? == ["true"];
        let keys = texts(&call.request.body, "Key")?;
        if !(1..=MAX_KEYS).contains(&keys.len()) {
            let why = format!("The request must list between 1 and {MAX_KEYS} keys.");
            return Err(Failure::error(400, "MalformedXML", &why));
        }
        if !has_digest(call.request) {
            let why = "Missing required header for this request: Content-MD5 or x-amz-checksum-*";
            return Err(Failure::error(400, "InvalidRequest", why));
        }
        let mut inner = String::new();
        for key in keys {
            inner.extend((!is_quiet).then(|| group("Deleted", &[("Key", &key)])));
            self.write(&Target { key, ..bucket.clone() }, None, call)?;
        }
        Ok(document("DeleteResult", &inner))
    }

    fn begin(&mut self, target: &Target, request: &Request, now: i64) -> Result<Response, Failure> {
        let upload = Upload::new(request, now);
        check_object(&target.key, &upload.headers)?;
        self.uploads_begun += 1;
        let id = format!("upload{}", self.uploads_begun);
        let inner =
            elements(&[("Bucket", &target.bucket), ("Key", &target.key), ("UploadId", &id)]);
        self.uploads.insert((target.clone(), id), upload);
        Ok(document("InitiateMultipartUploadResult", &inner))
    }

    fn complete(&mut self, target: &Target, call: &mut Call<'_>) -> Result<Response, Failure> {
        let request = call.request;
        let key = upload_key(target, request);
        if let Some((_, response)) =
            self.completed.get(&key).filter(|(parts, _)| *parts == request.body)
        {
            return Ok(response.clone());
        }
        let object = self.upload(target, request)?.join(request, call.now)?;
        let host = request.header("host").unwrap_or_default();
        let inner = elements(&[
            ("Location", &format!("http://{host}{}", request.path())),
            ("Bucket", &target.bucket),
            ("Key", &target.key),
            ("ETag", &object.etag),
        ]);
        let response =
            document("CompleteMultipartUploadResult", &(inner + &object.checksum_element()));
        self.write(target, Some(object), call)?;
        if call.failure.is_none() {
            self.uploads.remove(&key);
            self.completed.insert(key, (request.body.clone(), response.clone()));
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
        if let Some(Err(error)) = object.as_ref().map(|it| check_object(key, &it.headers)) {
            call.write(&target.destination(), rejection(&request.line, 400, 400), content);
            return Err(error);
        }
        if request.header("if-none-match").is_some_and(|it| it != "*") {
            let why = "A header you provided implies functionality that is not implemented";
            return Err(Failure::error(501, "NotImplemented", why));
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

fn replaces_metadata(request: &Request) -> bool {
    request.header("x-amz-metadata-directive") == Some("REPLACE")
}

fn upload_key(target: &Target, request: &Request) -> (Target, String) {
    (target.clone(), request.parameter("uploadId").unwrap_or_default())
}
