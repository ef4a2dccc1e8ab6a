//! The bucket, the key and the operation of a request.

use crate::http::{Request, unescape};
use crate::{names::generalise, service::Service};

/// The settings that are kept and have no effect, each with the error if it is not set, or else the root of its empty form.
const SETTINGS: [(&str, Result<&str, &str>); 12] = [
    ("acl", Ok("AccessControlPolicy")),
    ("cors", Err("NoSuchCORSConfiguration")),
    ("encryption", Err("ServerSideEncryptionConfigurationNotFoundError")),
    ("lifecycle", Err("NoSuchLifecycleConfiguration")),
    ("location", Ok("LocationConstraint")),
    ("notification", Ok("NotificationConfiguration")),
    ("object-lock", Err("ObjectLockConfigurationNotFoundError")),
    ("ownershipControls", Err("OwnershipControlsNotFoundError")),
    ("policy", Err("NoSuchBucketPolicy")),
    ("publicAccessBlock", Err("NoSuchPublicAccessBlockConfiguration")),
    ("tagging", Err("NoSuchTagSet")),
    ("versioning", Ok("VersioningConfiguration")),
];

/// The other parameters that are understood, in lower case. An unknown one may select another operation.
const PARAMETERS: &str = "awsaccesskeyid content-type continuation-token delete delimiter encoding-type expires fetch-owner \
                          key-marker list-type marker max-buckets max-keys max-parts max-uploads part-number-marker partnumber \
                          prefix signature start-after upload-id-marker uploadid uploads";

/// The usual endpoints that have no label `s3`.
const ENDPOINTS: [&str; 4] = ["localhost", "localstack", "minio", "storage.googleapis.com"];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    ListBuckets,
    CreateBucket,
    HeadBucket,
    DeleteBucket,
    ListObjects,
    PutObject,
    CopyObject,
    GetObject,
    HeadObject,
    DeleteObject,
    DeleteObjects,
    CreateMultipartUpload,
    UploadPart,
    CompleteMultipartUpload,
    AbortMultipartUpload,
    ListMultipartUploads,
    ListParts,
    Setting,
    Health,
    Unknown,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub bucket: String,
    /// Empty for the bucket itself.
    pub key: String,
}

impl Target {
    pub fn of(service: &Service, request: &Request) -> Self {
        let endpoints = service.plan.names.iter().map(|it| without_port(it));
        let host = without_port(request.header("host").unwrap_or_default());
        let bucket = bucket_in_host(host, endpoints.chain([&*service.name]));
        Target::at(&format!("{}{}", bucket.unwrap_or_default(), request.path()))
    }

    /// Reads `/bucket/key`, whose first slash is optional.
    pub fn at(path: &str) -> Self {
        let path = unescape(path);
        let path = path.trim_start_matches('/');
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        Target { bucket: bucket.to_owned(), key: key.to_owned() }
    }

    /// Returns `bucket archive/orders/*.json`. The name of a batch may come from any of its records, so none of it is kept.
    pub fn destination(&self) -> String {
        let Target { bucket, key } = self;
        if key.is_empty() {
            return format!("bucket {bucket}");
        }
        let (directory, name) = key.split_at(key.rfind('/').map_or(0, |it| it + 1));
        let extension = name.rfind('.').map(|at| &name[at..]);
        let extension = extension.filter(|it| it[1..].bytes().all(|it| it.is_ascii_lowercase()));
        format!("bucket {bucket}/{}*{}", generalise(directory), extension.unwrap_or_default())
    }

    pub fn operation(&self, request: &Request) -> Operation {
        use Operation::*;
        let has = |name| request.parameter(name).is_some();
        let is_known = |name: String| {
            ["x-", "response-"].iter().any(|it| name.starts_with(it))
                || PARAMETERS.split(' ').any(|it| it == name)
        };
        match (request.method(), !self.key.is_empty()) {
            // The tags of an object may be a program's work, and are no part of its output.
            (_, true) if has("tagging") => Unknown,
            _ if setting(request).is_some() => Setting,
            _ if !request.parameters().all(|(name, _)| is_known(name.to_lowercase())) => Unknown,
            ("GET" | "HEAD", _) if request.path().starts_with("/minio/health/") => Health,
            ("GET" | "HEAD", _) if self.bucket.is_empty() => ListBuckets,
            ("POST", true) if has("uploads") => CreateMultipartUpload,
            ("PUT", true) if has("uploadId") => UploadPart,
            ("POST", true) if has("uploadId") => CompleteMultipartUpload,
            ("DELETE", true) if has("uploadId") => AbortMultipartUpload,
            ("GET", false) if has("uploads") => ListMultipartUploads,
            ("GET", true) if has("uploadId") => ListParts,
            _ if has("uploads") || has("uploadId") || has("partNumber") => Unknown,
            ("PUT", false) => CreateBucket,
            ("HEAD", false) => HeadBucket,
            ("DELETE", false) => DeleteBucket,
            ("GET", false) => ListObjects,
            ("POST", false) if has("delete") => DeleteObjects,
            ("PUT", true) if request.header("x-amz-copy-source").is_some() => CopyObject,
            ("PUT", true) => PutObject,
            ("GET", true) => GetObject,
            ("HEAD", true) => HeadObject,
            ("DELETE", true) => DeleteObject,
            _ => Unknown,
        }
    }
}

/// Returns the row of [`SETTINGS`] that a request is about.
pub(super) fn setting(
    request: &Request,
) -> Option<(&'static str, Result<&'static str, &'static str>)> {
    SETTINGS.into_iter().find(|(name, _)| request.parameter(name).is_some())
}

fn without_port(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Returns the bucket of a request in the virtual-hosted style.
fn bucket_in_host<'h>(host: &'h str, own: impl Iterator<Item = &'h str>) -> Option<&'h str> {
    // Kubernetes puts the namespace second, which may be called s3.
    if host.ends_with(".svc") || host.contains(".svc.") {
        return None;
    }
    let before_s3 = host.rfind(".s3.").max(host.rfind(".s3-")).map(|at| &host[..at]);
    let before_endpoint =
        || own.chain(ENDPOINTS).find_map(|it| host.strip_suffix(it)?.strip_suffix('.'));
    before_s3.or_else(before_endpoint).filter(|it| !matches!(*it, "s3" | "minio"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_is_what_precedes_the_endpoint() {
        for (host, bucket) in [
            ("a.b.s3.eu-west-1.amazonaws.com", Some("a.b")),
            ("logs.store.example", Some("logs")),
            ("logs.localhost", Some("logs")),
            ("s3.amazonaws.com", None),
            ("store.example", None),
            ("s3.localhost", None),
            ("gateway.s3.svc.cluster.local", None),
        ] {
            assert_eq!(bucket_in_host(host, ["store.example"].into_iter()), bucket, "{host}");
        }
    }
}
