//! The configured limits of one quota type, and which of them applies to a client (`DefaultQuotaCallback`).

use retrial_metadata::{
    ClientQuotas, QuotaEntity,
    quota_type::{CLIENT_ID, IP, USER},
};
use retrial_types::SortedMap;

/// How a quota entity specifies the user or client id: by name, as the default, or not at all.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Own,
    Default,
    Absent,
}

/// The precedence of (user, client id) entities, most specific first.
const ORDER: [(Part, Part); 8] = [
    (Part::Own, Part::Own),
    (Part::Own, Part::Default),
    (Part::Own, Part::Absent),
    (Part::Default, Part::Own),
    (Part::Default, Part::Default),
    (Part::Default, Part::Absent),
    (Part::Absent, Part::Own),
    (Part::Absent, Part::Default),
];

/// A client's identity for quotas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClientIdentity<'a> {
    pub user: &'a str,
    pub client_id: &'a str,
}

/// The user and client id under which usage is aggregated. A part is empty if the quota is shared across all its
/// values.
pub(crate) type QuotaKey = (String, String);

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Limits(SortedMap<QuotaEntity, f64>);

impl Limits {
    pub(crate) fn new(quotas: &ClientQuotas, name: &str) -> Self {
        let limits = quotas.iter().filter_map(|(entity, values)| {
            values.get(name).map(|value| (entity.clone(), value.get()))
        });
        Limits(limits.collect())
    }

    /// Returns the key under which a client's usage is aggregated, and its limit; `None` without a limit.
    pub(crate) fn find(&self, client: ClientIdentity<'_>) -> Option<(QuotaKey, f64)> {
        if self.0.is_empty() {
            return None;
        }
        ORDER.into_iter().find_map(|(user, client_id)| {
            let mut entity = QuotaEntity::new();
            for (kind, part, name) in
                [(USER, user, client.user), (CLIENT_ID, client_id, client.client_id)]
            {
                let name = match part {
                    Part::Absent => continue,
                    // An empty name matches neither a named entity nor the default one.
                    _ if name.is_empty() => return None,
                    Part::Own => Some(name.to_owned()),
                    Part::Default => None,
                };
                entity.insert(kind.to_owned(), name);
            }
            let limit = *self.0.get(&entity)?;
            Some(((key_part(user, client.user), key_part(client_id, client.client_id)), limit))
        })
    }

    /// Returns the limit of an address.
    pub(crate) fn of_address(&self, address: &str) -> Option<f64> {
        if self.0.is_empty() {
            return None;
        }
        let mut names = [Some(address.to_owned()), None].into_iter();
        names.find_map(|name| self.0.get(&QuotaEntity::from([(IP.to_owned(), name)])).copied())
    }
}

/// Returns one part of the aggregation key, which is empty if the quota does not depend on that part.
fn key_part(part: Part, name: &str) -> String {
    match part {
        Part::Absent => String::new(),
        _ => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use retrial_metadata::QuotaValue;

    use super::*;

    fn entity(user: Option<Option<&str>>, client_id: Option<Option<&str>>) -> QuotaEntity {
        let part = |kind: &str, name: Option<Option<&str>>| {
            name.map(|name| (kind.to_owned(), name.map(str::to_owned)))
        };
        part("user", user).into_iter().chain(part("client-id", client_id)).collect()
    }

    /// The order in the documentation of `ClientQuotaManager`.
    #[test]
    fn the_most_specific_quota_applies() {
        let own = Some("bob");
        let default = None;
        let order = [
            (entity(Some(own), Some(Some("x"))), ("bob", "x")),
            (entity(Some(own), Some(default)), ("bob", "x")),
            (entity(Some(own), None), ("bob", "")),
            (entity(Some(default), Some(Some("x"))), ("bob", "x")),
            (entity(Some(default), Some(default)), ("bob", "x")),
            (entity(Some(default), None), ("bob", "")),
            (entity(None, Some(Some("x"))), ("", "x")),
            (entity(None, Some(default)), ("", "x")),
        ];
        let mut quotas = ClientQuotas::new();
        let other = [("other".to_owned(), QuotaValue::new(99.0))].into();
        quotas.insert(entity(Some(own), Some(Some("x"))), other);
        let client = ClientIdentity { user: "bob", client_id: "x" };
        assert_eq!(Limits::new(&quotas, "rate").find(client), None);
        for (rank, (entity, (user, client_id))) in order.into_iter().enumerate().rev() {
            let value = rank as f64 + 1.0;
            quotas.insert(entity, [("rate".to_owned(), QuotaValue::new(value))].into());
            let key = (user.to_owned(), client_id.to_owned());
            assert_eq!(Limits::new(&quotas, "rate").find(client), Some((key, value)));
        }
    }

    #[test]
    fn a_client_without_an_id_has_the_quota_of_its_user() {
        let quota = |value| [("rate".to_owned(), QuotaValue::new(value))].into();
        let quotas = ClientQuotas::from([
            (entity(None, Some(None)), quota(1.0)),
            (entity(Some(None), None), quota(2.0)),
        ]);
        let found =
            Limits::new(&quotas, "rate").find(ClientIdentity { user: "bob", client_id: "" });
        assert_eq!(found, Some((("bob".into(), String::new()), 2.0)));
    }
}
