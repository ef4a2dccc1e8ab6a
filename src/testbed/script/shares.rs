//! The lines about `billing` as a share group.
//!
//! ```text
//! b3 asks-for-state                      the group coordinator, for orders-0; a share coordinator `resets-state`
//! b1 serves 0 committed                  reads the state of orders-0, with its start and the reason for it
//! b1 locks 0..1 billing/1 1              the first delivery
//! b1 unlocks 0..1 billing/1 accepted     or `archives`; a trailing number is the delivery count
//! b1 advances 2                          all records before it are finished
//! billing/1 is-notified 0..1 accepted    its acknowledgement has succeeded
//! ```

use retrial_history::{ClientEvent, GroupChange, Outcome, Settlement, SharedRecords};

use crate::script::{Script, offset, place, range};

impl Script {
    /// Returns false if the verb is not about share groups.
    pub(crate) fn share(&self, node: &str, verb: &str, words: &[&str]) -> bool {
        let (partition, at) =
            place(words.first().copied().filter(|_| VERBS.contains(&verb)).unwrap_or(""));
        let records = |delivery| SharedRecords {
            partition: partition.clone(),
            first: range(at).next().unwrap(),
            last: range(at).last().unwrap(),
            delivery,
        };
        let change = match verb {
            "asks-for-state" => GroupChange::ShareInitialising { partition },
            "resets-state" => GroupChange::ShareInitialised { partition },
            "serves" => {
                let why = serde_json::from_value(words[1].into()).unwrap();
                GroupChange::ShareLoaded { partition, start: offset(at), why }
            }
            "locks" => GroupChange::Acquired {
                client: words[1].into(),
                records: records(words[2].parse().unwrap()),
            },
            "unlocks" | "archives" => GroupChange::Settled {
                client: words[1].into(),
                records: records(words.get(3).map_or(2, |delivery| delivery.parse().unwrap())),
                how: settlement(words[2]),
                is_archived: verb == "archives",
            },
            "advances" => GroupChange::ShareAdvanced { partition, start: offset(at) },
            "is-notified" => {
                let offsets = range(at).collect();
                let how = settlement(words[1]);
                self.event(
                    node,
                    ClientEvent::Acknowledged { partition, offsets, how, outcome: Outcome::Ok },
                );
                return true;
            }
            _ => return false,
        };
        self.event(node, change.of("billing".into()));
        true
    }
}

const VERBS: [&str; 8] = [
    "asks-for-state",
    "resets-state",
    "serves",
    "locks",
    "unlocks",
    "archives",
    "advances",
    "is-notified",
];

fn settlement(word: &str) -> Settlement {
    match word {
        "accepted" => Settlement::Accepted,
        "released" => Settlement::Released,
        "rejected" => Settlement::Rejected,
        "lock-expired" => Settlement::LockExpired,
        "session-ended" => Settlement::SessionEnded,
        other => panic!("no delivery ends as `{other}`"),
    }
}
