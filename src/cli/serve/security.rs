//! Builds the TLS, SASL and ACL configuration of the client listener from Kafka's settings.
//!
//! Departure: a broker has only one client listener, so a setting prefixed with `listener.name.NAME.` differs from the
//! plain setting only in taking precedence.

use std::sync::Arc;

use anyhow::Context;
use retrial_broker::{Sasl, Security, SecurityProtocol, TlsFactory};
use retrial_config::{Settings, Side, Support, find, protocol_of};
use retrial_real::{ClientAuth, Tls, TlsSettings, TlsVersion};
use retrial_security::{Authorizer, Mechanism, PlainUsers};

use super::settings::SettingError;
use crate::address::Listen;

/// The size limit of a key store or trust store.
const MAX_STORE_BYTES: u64 = 16 << 20;

/// The names of the type and location settings of a key store or trust store.
struct Store {
    kind: &'static str,
    location: &'static str,
}

const KEY_STORE: Store = Store { kind: "ssl.keystore.type", location: "ssl.keystore.location" };
const TRUST_STORE: Store =
    Store { kind: "ssl.truststore.type", location: "ssl.truststore.location" };

/// Returns the listener's security configuration.
pub(super) fn security(listen: &Listen, settings: &Settings) -> Result<Security, SettingError> {
    let protocol = protocol(&listen.name, settings)?;
    check_effects(&listen.name, settings)?;
    let super_users = settings.text("super.users").split(';').map(str::trim);
    let authorizer = settings.is_set("authorizer.class.name").then(|| Authorizer {
        super_users: super_users.filter(|user| !user.is_empty()).map(str::to_owned).collect(),
        allow_if_no_acl: settings.boolean("allow.everyone.if.no.acl.found"),
    });
    Ok(Security {
        listener: listen.name.clone(),
        protocol,
        tls: if protocol.has_tls() {
            // Load the stores once now, so that errors are reported with their hints.
            tls(settings)?;
            Some(Arc::new(KeyStores))
        } else {
            None
        },
        sasl: if protocol.has_sasl() { Some(sasl(&listen.name, settings)?) } else { None },
        authorizer,
        first_users: Vec::new(),
    })
}

/// Rejects a public listener that requires no authentication, or that would send passwords in clear text.
pub(super) fn check_exposure(
    listen: &Listen,
    security: &Security,
    settings: &Settings,
) -> Result<(), SettingError> {
    let shows_certificate = security.protocol == SecurityProtocol::Ssl
        && settings.text("ssl.client.auth") == "required";
    let has_plain =
        security.sasl.as_ref().is_some_and(|sasl| sasl.mechanisms.contains(&Mechanism::Plain));
    let problem = if !security.protocol.has_sasl() && !shows_certificate {
        "anyone who can reach it could read and change everything"
    } else if has_plain && !security.protocol.has_tls() {
        "PLAIN passwords would be sent in clear text"
    } else {
        return Ok(());
    };
    let message = format!("{} is not a loopback address: {problem}", listen.address.host);
    let help = "secure it with --listen SASL_SSL://HOST:PORT, or pass --allow-everyone";
    Err(SettingError::new(message, Some(help.into())))
}

/// Finds the listener in `listener.security.protocol.map`.
fn protocol(listener: &str, settings: &Settings) -> Result<SecurityProtocol, SettingError> {
    protocol_of(listener, settings).and_then(SecurityProtocol::from_name).ok_or_else(|| {
        let message = format!(
            "`listener.security.protocol.map` has no security protocol for the listener {listener}"
        );
        let help = "the protocols are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL";
        SettingError::new(message, Some(help.into()))
    })
}

/// True for a TLS or SASL setting that the listener's security protocol does not use.
pub(super) fn is_idle(name: &str, listener: &str, settings: &Settings) -> bool {
    protocol(listener, settings).is_ok_and(|protocol| {
        (name.starts_with("ssl.") && !protocol.has_tls())
            || (name.starts_with("sasl.") && !protocol.has_sasl())
    })
}

/// Rejects TLS or SASL settings that the listener's security protocol does not use.
fn check_effects(listener: &str, settings: &Settings) -> Result<(), SettingError> {
    let names = settings.given().map(|(name, _)| name);
    let mut served = names
        .filter(|name| find(Side::Broker, name).is_some_and(|row| row.support == Support::Served));
    let idle = served.find(|name| is_idle(name, listener, settings));
    match idle {
        None => Ok(()),
        Some(name) => {
            let message = format!("`{name}` has no effect on the listener {listener}");
            let help = "--listen names the listener, as in SASL_SSL://127.0.0.1:9092";
            Err(SettingError::new(message, Some(help.into())))
        }
    }
}

/// Reads certificates and keys from the files that the settings name.
struct KeyStores;

impl TlsFactory for KeyStores {
    fn create(&self, settings: &Settings) -> Result<retrial_broker::Tls, String> {
        let tls = tls(settings).map_err(|error| error.message)?;
        let subject = tls.subject().to_owned();
        let hosts = tls.hosts().to_vec();
        Ok(retrial_broker::Tls { handshake: Arc::new(tls), subject, hosts })
    }
}

/// Returns the value of a setting, unless it is empty.
fn given<'s>(settings: &'s Settings, name: &str) -> Option<&'s str> {
    Some(settings.text(name)).filter(|text| !text.is_empty())
}

fn tls(settings: &Settings) -> Result<Tls, SettingError> {
    let stored = read(&KEY_STORE, settings)?;
    let chain = given(settings, "ssl.keystore.certificate.chain").or(stored.as_deref());
    let key = given(settings, "ssl.keystore.key").or(stored.as_deref());
    let (Some(chain), Some(key)) = (chain, key) else {
        let help = "set ssl.keystore.type=PEM and ssl.keystore.location=FILE";
        return Err(SettingError::new(
            "TLS needs a private key and a certificate",
            Some(help.into()),
        ));
    };
    let client_auth = match settings.text("ssl.client.auth") {
        "required" => ClientAuth::Required,
        "requested" => ClientAuth::Requested,
        _ => ClientAuth::None,
    };
    let stored = match client_auth {
        ClientAuth::None => None,
        _ => read(&TRUST_STORE, settings)?,
    };
    let trusted = given(settings, "ssl.truststore.certificates").or(stored.as_deref());
    let versions = settings.list("ssl.enabled.protocols").into_iter().map(|name| match name {
        "TLSv1.2" => TlsVersion::V1_2,
        _ => TlsVersion::V1_3,
    });
    let versions: Vec<_> = versions.collect();
    let tls = Tls::new(TlsSettings {
        chain,
        key,
        client_auth,
        trusted: trusted.unwrap_or_default(),
        versions: &versions,
    });
    tls.map_err(|error| SettingError::new(format!("TLS cannot start: {error}"), None))
}

/// Reads a store, if its settings name a file.
fn read(store: &Store, settings: &Settings) -> Result<Option<String>, SettingError> {
    let format = settings.text(store.kind);
    if format != "PEM" {
        let message = format!("`{}` is {format}, and only PEM is supported", store.kind);
        let help = "set it to PEM; `openssl pkcs12 -in STORE -nodes` converts a store";
        return Err(SettingError::new(message, Some(help.into())));
    }
    let location = settings.text(store.location);
    if location.is_empty() {
        return Ok(None);
    }
    let bytes = retrial_scenario::read_whole(location.as_ref(), MAX_STORE_BYTES, "a store")
        .map_err(anyhow::Error::new);
    let text = bytes.and_then(|bytes| {
        String::from_utf8(bytes).with_context(|| format!("failed to read {location}"))
    });
    text.map(Some)
        .map_err(|error| SettingError::new(format!("`{}`: {error:#}", store.location), None))
}

fn sasl(listener: &str, settings: &Settings) -> Result<Sasl, SettingError> {
    let names = settings.list("sasl.enabled.mechanisms");
    let mechanisms: Option<Vec<_>> = names.iter().map(|name| Mechanism::from_name(name)).collect();
    let Some(mechanisms) = mechanisms.filter(|all| !all.is_empty()) else {
        let help = "set sasl.enabled.mechanisms to PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512";
        return Err(SettingError::new("GSSAPI is not supported", Some(help.into())));
    };
    let config = settings.text("sasl.jaas.config");
    let plain = if mechanisms.contains(&Mechanism::Plain) {
        PlainUsers::from_jaas(config).map_err(|error| {
            let name = format!("listener.name.{}.plain.sasl.jaas.config", listener.to_lowercase());
            let help = "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\";";
            SettingError::new(format!("`{name}`: {error}"), Some(help.into()))
        })?
    } else {
        PlainUsers::default()
    };
    let max_receive_bytes = settings.int("sasl.server.max.receive.size") as usize;
    let max_session = settings.duration("connections.max.reauth.ms").filter(|it| !it.is_zero());
    Ok(Sasl { mechanisms, plain, max_receive_bytes, max_session })
}
