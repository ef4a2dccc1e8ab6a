//! Makes a program trust the trial's certificate authority.

use retrial_kernel::Program;
use retrial_processes::add_jvm_option;

use crate::security::{Authority, TRUSTSTORE_PASSWORD};

/// The machine path of the authority's files.
const DIRECTORY: &str = "/retrial/tls";

/// The CA bundles of Debian, Fedora and Arch. A statically linked librdkafka reads them and ignores the variables.
const SYSTEM_BUNDLES: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ca-certificates/extracted/tls-ca-bundle.pem",
];

/// The variables that name a CA bundle: for OpenSSL and Go, Python's requests, curl, and Node.js.
const VARIABLES: [&str; 4] =
    ["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"];

/// Gives the machine the authority's files, points the usual runtimes at them, and expands `{ca}` and `{truststore}` in
/// the environment. Variables of the scenario take precedence.
pub(super) fn trust(authority: &Authority, program: &mut Program) {
    let pem = authority.pem.as_bytes();
    let directory = DIRECTORY.to_owned();
    let [ca, truststore] = ["ca.pem", "truststore.jks"].map(|name| format!("{directory}/{name}"));
    let files = [(ca.clone(), pem.to_vec()), (truststore.clone(), authority.truststore.clone())];
    let bundles = SYSTEM_BUNDLES.map(|path| (path.to_owned(), pem.to_vec()));
    program.files.provided.extend(files.into_iter().chain(bundles));
    for (_, value) in &mut program.environment {
        if let Some(text) = value.to_str() {
            *value = text.replace("{ca}", &ca).replace("{truststore}", &truststore).into();
        }
    }
    // Without `SSL_CERT_DIR`, Go reads all of the host's certificates too.
    let variables =
        VARIABLES.map(|name| (name, &ca)).into_iter().chain([("SSL_CERT_DIR", &directory)]);
    program.add_missing_variables(variables.map(|(name, it)| (name.into(), it.into())).collect());
    for (key, value) in [("trustStore", &*truststore), ("trustStorePassword", TRUSTSTORE_PASSWORD)]
    {
        add_jvm_option(&mut program.environment, &format!("-Djavax.net.ssl.{key}={value}"));
    }
}
