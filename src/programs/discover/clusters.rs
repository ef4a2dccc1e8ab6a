//! Tells the brokers of one cluster from those of two.
//!
//! Every address leads to the one simulated cluster, so the traffic does not show what the program takes them for. Its
//! configuration does: the bootstrap servers of a cluster stand in one list.

use super::peers::Address;

/// Returns the addresses that stand in a text, each list of them separately.
fn lists(text: &str) -> Vec<Vec<Address>> {
    let is_inside = |letter: char| letter.is_alphanumeric() || ".-_:".contains(letter);
    let mut lists = vec![Vec::new()];
    let text = ["SASL_", "PLAINTEXT://", "SSL://"]
        .iter()
        .fold(text.to_owned(), |text, scheme| text.replace(scheme, ""));
    for word in text.split(|letter| !is_inside(letter)) {
        let mut parts = word.trim_matches(':').rsplit(':');
        match parts.next().and_then(|port| port.parse().ok()).zip(parts.next()) {
            Some((port, host)) => {
                lists.last_mut().expect("there is one").push((host.to_lowercase(), port));
            }
            None if !word.contains(char::is_alphabetic) => {}
            None => lists.extend(lists.last().is_some_and(|last| !last.is_empty()).then(Vec::new)),
        }
    }
    lists
}

/// The lists of addresses in the configuration of some programs.
pub(super) struct Lists(Vec<Vec<Address>>);

impl Lists {
    pub fn of(texts: impl Iterator<Item = String>) -> Self {
        Lists(texts.flat_map(|text| lists(&text)).collect())
    }

    /// Returns two of these brokers that belong to different clusters.
    pub fn separate<'a>(&self, brokers: &[&'a Address]) -> Option<[&'a Address; 2]> {
        let mut pairs =
            brokers.iter().flat_map(|one| brokers.iter().map(move |other| [*one, *other]));
        pairs.find(|[one, other]| one < other && !self.are_together(one, other))
    }

    fn are_together(&self, one: &Address, other: &Address) -> bool {
        let is_listed = |address| self.0.iter().any(|list| list.contains(address));
        let stem = |(host, _): &Address| host.replace(char::is_numeric, "");
        let is_local = [one, other].map(|(host, _)| host == "localhost");
        // A broker has several listeners, of which one is often published on localhost. A program may also compute its list.
        is_local[0] != is_local[1]
            || (one.0 == other.0 && !is_local[0])
            || self.0.iter().any(|list| list.contains(one) && list.contains(other))
            || (stem(one) == stem(other) && !(is_listed(one) && is_listed(other)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_are_one_cluster_if_they_stand_in_one_list_or_are_computed() {
        let are_two = |text: &str, hosts: [&str; 2]| {
            let [one, other] = hosts.map(|host| (host.to_owned(), 9092));
            Lists::of([text.to_owned()].into_iter()).separate(&[&one, &other]).is_some()
        };
        for list in [
            "servers=east:9092,west:9092",
            "brokers:\n  - east:9092\n  - west:9092\n",
            "['PLAINTEXT://east:9092', 'PLAINTEXT://west:9092']",
        ] {
            assert!(!are_two(list, ["east", "west"]), "{list}");
        }
        assert!(are_two("a.servers=east:9092\nb.servers=west:9092", ["east", "west"]));
        assert!(are_two("SOURCE: kafka1:9092\nTARGET: kafka2:9092", ["kafka1", "kafka2"]));
        assert!(are_two("", ["east", "west"]));
        assert!(!are_two("f'kafka{i}:9092'", ["kafka1", "kafka2"]));
        assert!(!are_two("a=kafka:9092\nb=localhost:9092", ["kafka", "localhost"]));
    }
}
