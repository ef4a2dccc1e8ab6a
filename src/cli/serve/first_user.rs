//! `--add-scram`: an initial user of a new cluster, in the syntax of `kafka-storage format`.

use retrial_metadata::MetadataRecord;
use retrial_security::{ScramCredential, ScramMechanism, random_bytes};

use super::settings::SettingError;

/// Parses `SCRAM-SHA-256=[name=alice,password=secret]`. The error never quotes the input, which contains a password.
pub(super) fn read(text: &str) -> Result<MetadataRecord, SettingError> {
    let parsed = parse(text).filter(|(_, user, password)| !user.is_empty() && !password.is_empty());
    let (mechanism, user, password) = parsed.ok_or_else(|| {
        let help = "write --add-scram 'SCRAM-SHA-256=[name=alice,password=secret]'";
        SettingError::new("invalid --add-scram credential", Some(help.into()))
    })?;
    let salt = random_bytes::<16>().to_vec();
    let credential = ScramCredential::from_password(mechanism, password, salt);
    Ok(MetadataRecord::ScramCredential { user: user.to_owned(), mechanism, credential })
}

fn parse(text: &str) -> Option<(ScramMechanism, &str, &str)> {
    let (mechanism, rest) = text.split_once('=')?;
    let mechanism = ScramMechanism::ALL.into_iter().find(|known| known.name() == mechanism)?;
    let fields = rest.strip_prefix("[name=")?.strip_suffix(']')?;
    // A password may contain commas.
    let (user, password) = fields.split_once(",password=")?;
    Some((mechanism, user.trim_matches('"'), password.trim_matches('"')))
}

#[cfg(test)]
mod tests {
    use super::{parse, read};

    #[test]
    fn a_user_is_written_as_for_kafka_storage() {
        let user = |text| {
            parse(text).map(|(mechanism, user, password)| (mechanism.name(), user, password))
        };
        let expected = Some(("SCRAM-SHA-512", "alice", "a,b=c]"));
        assert_eq!(user("SCRAM-SHA-512=[name=\"alice\",password=\"a,b=c]\"]"), expected);
        for wrong in
            ["", "alice", "PLAIN=[name=a,password=hush]", "SCRAM-SHA-256=[name=,password=hush]"]
        {
            let error = read(wrong).unwrap_err();
            assert!(!error.message.contains("hush"), "{wrong}");
        }
    }
}
