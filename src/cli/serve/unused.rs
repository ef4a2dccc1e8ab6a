//! Sorts out the keys of `--properties` that have no effect. The file was written for Apache Kafka, so they are named and skipped,
//! unless the broker would then admit more than the file says.
//!
//! Addresses and directories come only from the flags. So a file cannot open a port to other machines, or make the broker write
//! into the data of Apache Kafka.

use retrial_config::{Settings, Side, Support, find, listeners, protocol_of};
use retrial_plan::payloads::shortened;

use super::properties::Property;
use super::security;
use super::settings::{Given, LISTENER, SettingError, instead, is_scram_login, unknown};
use crate::address::Listen;

/// The settings without effect that decide who a client is, or what it may do.
const RESTRICTIONS: [&str; 8] = [
    "alter.config.policy.class.name",
    // Without it, a reference to a password would be the password.
    "config.providers",
    "create.topic.policy.class.name",
    "principal.builder.class",
    "sasl.server.callback.handler.class",
    "ssl.cipher.suites",
    "ssl.engine.factory.class",
    "ssl.principal.mapping.rules",
];

const CONTROLLERS: &str = "controller.listener.names";

/// Removes the file's keys that have no effect, and returns a warning for each. Adds an error for those that cannot be skipped.
pub(super) fn remove(given: &mut Given, listen: &Listen) -> Vec<String> {
    let mut kafka = Settings::new(Side::Broker);
    let pairs = given.arguments.iter().map(|(name, value)| (name, value));
    for (name, value) in pairs.chain(given.file.iter().map(|it| (&it.name, &it.value))) {
        // Each error is reported when its setting is skipped or applied.
        let _ = kafka.set(name, value);
    }
    let declared = declared(&given.file, &kafka, listen).unwrap_or_else(|error| {
        given.errors.push(error);
        Vec::new()
    });
    let file = File { kafka, declared, served: &listen.name };
    let mut warnings = Vec::new();
    given.file.retain(|property| {
        match file.why_unused(property) {
            Ok(None) => return true,
            Ok(Some(why)) => warnings.push(format!("{}: {why}", property.place)),
            Err(error) => given.errors.push(error.at(&property.place)),
        }
        false
    });
    warnings
}

/// Returns the names of the file's listeners for clients.
///
/// Fails if all of them are secured and `listen` is none of them, because its clients would then bypass that.
fn declared(
    file: &[Property],
    kafka: &Settings,
    listen: &Listen,
) -> Result<Vec<String>, SettingError> {
    let named = |name: &str| file.iter().find(|it| it.name == name && !it.value.is_empty());
    let Some(Property { name, place, .. }) = named("listeners").or(named("advertised.listeners"))
    else {
        return Ok(Vec::new());
    };
    let mut entries = kafka.list(name);
    entries.retain(|entry| {
        !entry.split_once("://").is_some_and(|(name, _)| is_of_controllers(name, kafka))
    });
    let mut clients = kafka.clone();
    let set = clients.set("listeners", &entries.join(",")).map_err(|error| error.to_string());
    let all = set.and_then(|()| listeners(&clients));
    let all = all.map_err(|why| SettingError::new(why, None).at(place))?;
    let names: Vec<_> = all.into_iter().map(|listener| listener.name).collect();
    let is_open = |name: &String| protocol_of(name, kafka) == Some("PLAINTEXT");
    let can_replace = names.iter().any(is_open) && protocol_of(&listen.name, kafka).is_some();
    match names.first() {
        Some(first) if !names.contains(&listen.name) && !can_replace => {
            let message =
                format!("`{name}` has {}, but --listen has {}", names.join(" and "), listen.name);
            let help = format!("name one of them, as in --listen {first}://{}", listen.address);
            Err(SettingError::new(message, Some(help)).at(place))
        }
        _ => Ok(names),
    }
}

fn is_of_controllers(listener: &str, kafka: &Settings) -> bool {
    kafka.list(CONTROLLERS).iter().any(|name| name.eq_ignore_ascii_case(listener))
}

struct File<'l> {
    /// The settings as Apache Kafka would have them.
    kafka: Settings,
    /// The names of its listeners for clients.
    declared: Vec<String>,
    /// The name of the listener of `--listen`.
    served: &'l str,
}

impl File<'_> {
    /// Returns the warning for a key without effect, or `None` for one that is to be applied.
    fn why_unused(
        &self,
        Property { name, value, .. }: &Property,
    ) -> Result<Option<String>, SettingError> {
        let unused = |why: &str| Ok(Some(format!("`{name}` has no effect{why}")));
        let mut setting = name.as_str();
        if let Some((listener, rest)) =
            name.strip_prefix(LISTENER).and_then(|it| it.split_once('.'))
        {
            if listener != self.served.to_lowercase() {
                // Without `listeners` in the file, it is more likely that --listen lacks the name.
                let is_unused = self.declared.iter().any(|it| it == self.served)
                    || is_of_controllers(listener, &self.kafka);
                let why = format!(": the only listener is {}", self.served);
                return if is_unused { unused(&why) } else { Ok(None) };
            }
            if is_scram_login(rest) {
                return unused(": the users of SCRAM come from --add-scram and kafka-configs");
            }
            let of_mechanism = rest.split_once('.').map(|(_, setting)| setting);
            setting = of_mechanism.filter(|it| it.starts_with("sasl.")).unwrap_or(rest);
        }
        let Some(row) = find(Side::Broker, setting) else {
            let name = shortened(name);
            let help = unknown(&name).map(|help| format!("; {help}")).unwrap_or_default();
            return Ok(Some(format!(
                "`{name}` has no effect: Kafka has no such broker setting{help}"
            )));
        };
        if value.is_empty() && row.default.is_empty() {
            return unused(": it is empty, as by default");
        }
        let is_for_others = self.declared.iter().any(|it| it == self.served)
            && security::is_idle(setting, self.served, &self.kafka);
        if row.support != Support::NotModelled && instead(setting).is_none() && !is_for_others {
            return Ok(None);
        }
        let checked = Settings::new(Side::Broker).set(setting, value);
        checked.map_err(|error| SettingError::new(error.to_string(), None))?;
        if is_for_others {
            return unused(&format!(" on the listener {}", self.served));
        }
        if RESTRICTIONS.contains(&setting) && !value.is_empty() && value != row.default {
            let message = format!(
                "`{name}` is not supported, and skipping it would weaken the broker's security"
            );
            return Err(SettingError::new(message, Some("remove it to start without it".into())));
        }
        unused(&instead(setting).map(|help| format!(": {help}")).unwrap_or_default())
    }
}
