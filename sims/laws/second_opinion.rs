//! A naive checker of loss, duplicates and order. It reads only the JSON of a trace, and uses none of Retrial's code.
//!
//! It knows no exemptions. It can only say whether an exclusion's event bears it out.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

const KINDS: &str = "truncated recovered sent send-ended transaction-begun transaction-ended polled processing processed effect \
    processing-failed joined position-set offsets-committed appended replicated start-moved created topic-deleted log log-history";

/// The events about one topic, its producers and its only group. Without a topic's name, those of all topics.
pub struct Trace(Vec<Value>);

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

impl Trace {
    pub fn read(trace: &str, topic: &str) -> Trace {
        let kinds: BTreeSet<_> = KINDS.split(' ').collect();
        let lines = trace.lines().skip(1).filter(|line| {
            let kind = line.split_once("\"event\":\"").and_then(|(_, rest)| rest.split_once('"'));
            kind.is_some_and(|(kind, _)| kinds.contains(kind))
                && (line.contains(topic) || line.contains("transaction-"))
        });
        Trace(lines.map(|line| serde_json::from_str(line).unwrap()).collect())
    }

    fn all(&self, kind: &str) -> impl DoubleEndedIterator<Item = &Value> {
        self.0.iter().filter(move |event| event["event"] == kind)
    }

    fn acks(&self) -> impl Iterator<Item = &Value> {
        self.all("send-ended").filter(|end| end["outcome"] == "Ok")
    }

    /// Returns the records that events of this kind list, each with its event.
    fn listed(&self, kind: &str) -> impl DoubleEndedIterator<Item = (&Value, &Value)> {
        self.all(kind)
            .flat_map(|event| list(&event["records"]).iter().map(move |record| (event, record)))
    }

    /// Returns the records that violate each guarantee, if nothing excuses them.
    pub fn suspects(&self) -> [(&'static str, BTreeSet<&str>); 5] {
        let processed: Vec<_> = self
            .all("processed")
            .map(|done| (text(&done["record"]), number(&done["offset"])))
            .collect();
        let mut once = BTreeSet::new();
        let twice =
            processed.iter().filter(|done| !once.insert(**done)).map(|(id, _)| *id).collect();
        let owed = self.acks().chain(self.listed("polled").map(|(_, record)| record));
        let mut unprocessed: BTreeSet<_> = owed.map(|record| text(&record["record"])).collect();
        unprocessed.retain(|id| processed.iter().all(|(done, _)| done != id));
        let left: BTreeSet<_> = self
            .listed("log")
            .map(|(_, record)| (text(&record["id"]), number(&record["offset"])))
            .collect();
        let acked = self.acks().map(|ack| (text(&ack["record"]), number(&ack["offset"])));
        let (duplicated, overtaken) = self.replay();
        [
            ("processed-at-most-once", twice),
            ("processed-at-least-once", unprocessed),
            (
                "acked-records-survive",
                acked.filter(|ack| !left.contains(ack)).map(|(id, _)| id).collect(),
            ),
            ("no-duplicate-append", duplicated),
            ("partition-order", overtaken),
        ]
    }

    /// Returns the records that were processed once, and whose output follows that of a later record with their key in the final
    /// log of `outputs`.
    pub fn with_late_output(&self, outputs: &Trace) -> BTreeSet<&str> {
        let (mut highest, mut seen, mut late) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
        for (_, output) in outputs.listed("log") {
            let send = outputs.all("sent").find(|send| send["record"] == output["id"]).unwrap();
            let Some(work) = self.all("processing").find(|work| work["e"] == send["cause"]) else {
                continue;
            };
            let is_same = |event: &&Value| event["record"] == work["record"];
            // After a truncation or a recovery, the offsets of two records may be from different versions of the log.
            let is_reused =
                [("truncated", "to"), ("recovered", "end")].iter().any(|(kind, end)| {
                    let mut cuts =
                        self.all(kind).filter(|cut| cut["partition"] == work["partition"]);
                    cuts.any(|cut| number(&cut[end]) <= number(&work["offset"]))
                });
            if self.all("processing").filter(is_same).count() == 1
                && !is_reused
                && seen.insert(text(&work["record"]))
            {
                let key = text(&self.all("sent").find(is_same).unwrap()["key"]);
                let offset = number(&work["offset"]);
                let highest = highest.entry((text(&work["partition"]), key)).or_insert(offset);
                late.extend((offset < *highest).then(|| text(&work["record"])));
                *highest = offset.max(*highest);
            }
        }
        late
    }

    /// Follows each effect of a group back to the record with which its work began. Returns those with several effects, each with
    /// the records from which the group has applied it.
    pub fn orders_applied_twice(&self, group: &str) -> BTreeMap<&str, BTreeSet<&str>> {
        let sends: BTreeMap<_, _> =
            self.all("sent").map(|send| (text(&send["record"]), &send["cause"])).collect();
        let inputs: BTreeMap<_, _> = self
            .all("processing")
            .map(|work| (number(&work["e"]), text(&work["record"])))
            .collect();
        let mut applied: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for effect in self.all("effect").filter(|effect| effect["group"] == group) {
            let mut origin = text(&effect["record"]);
            while let Some(input) = sends[origin].as_i64().and_then(|cause| inputs.get(&cause)) {
                origin = input;
            }
            let order = origin.split('.').next().unwrap();
            applied.entry(order).or_default().push(text(&effect["record"]));
        }
        let twice = applied.into_iter().filter(|(_, records)| records.len() > 1);
        twice.map(|(order, records)| (order, records.into_iter().collect())).collect()
    }

    /// Replays each broker's log without ever deleting. Returns the records that were appended after a copy of themselves, and
    /// those that were appended after a later record of their producer.
    fn replay(&self) -> (BTreeSet<&str>, BTreeSet<&str>) {
        let mut contents = BTreeMap::new();
        for (log, record) in self.listed("log").chain(self.listed("log-history")) {
            let append = record["append"].as_i64();
            contents.insert(
                (text(&log["partition"]), number(&record["offset"]), append),
                text(&record["id"]),
            );
        }
        let sent: BTreeMap<_, _> = self
            .all("sent")
            .map(|send| (text(&send["record"]), (text(&send["node"]), number(&send["e"]))))
            .collect();
        let mut logs: BTreeMap<_, BTreeMap<i64, &str>> = BTreeMap::new();
        let mut leaders = BTreeMap::new();
        let (mut duplicated, mut overtaken) = (BTreeSet::new(), BTreeSet::new());
        for write in self.0.iter().filter(|event| event["base_offset"].is_i64()) {
            let (partition, base) = (text(&write["partition"]), number(&write["base_offset"]));
            let (epoch, end) =
                ((partition, number(&write["epoch"])), base + number(&write["records"]));
            let log = logs.entry((text(&write["node"]), partition)).or_default();
            if write["event"] == "replicated" {
                log.clone_from(&leaders[&epoch]);
                log.split_off(&end);
                continue;
            }
            log.split_off(&base);
            for offset in (base..end).filter(|_| write["transaction"]["marker"].is_null()) {
                let found = [write["e"].as_i64(), None]
                    .map(|append| contents.get(&(partition, offset, append)));
                let Some(&id) = found[0].or(found[1]) else { continue };
                if log.values().any(|earlier| *earlier == id) {
                    duplicated.insert(id);
                } else if log
                    .values()
                    .any(|earlier| sent[earlier].0 == sent[id].0 && sent[earlier] > sent[id])
                {
                    overtaken.insert(id);
                }
                log.insert(offset, id);
            }
            leaders.insert(epoch, log.clone());
        }
        (duplicated, overtaken)
    }

    /// True if the event with the id `event` bears out this exemption of the record, from a guarantee of the group or the topic.
    pub fn bears_out(&self, exemption: &str, id: &str, event: i64, is_of_group: bool) -> bool {
        let polls =
            self.listed("polled").filter(|(_, record)| is_of_group && record["record"] == id);
        let received = polls.map(|(poll, _)| number(&poll["e"])).next_back();
        match exemption {
            "acks-zero" => {
                received.is_none()
                    && self.acks().any(|ack| ack["record"] == id && ack["offset"] == -1)
            }
            "uncommitted-transaction" => {
                let later = self.0.iter().skip_while(|sent| sent["record"] != id);
                let mut own = later.take_while(|next| next["event"] != "transaction-begun");
                !own.any(|end| end["result"] == "commit" && end["outcome"] == "Ok")
            }
            "outside-assignment" => self.acks().filter(|ack| ack["record"] == id).all(|ack| {
                let first =
                    self.all("position-set").find(|start| start["partition"] == ack["partition"]);
                received.is_none()
                    && first.is_none_or(|first| number(&first["offset"]) > number(&ack["offset"]))
            }),
            "lost-by-kafka" => {
                self.acks().all(|ack| ack["record"] != id || ack["offset"] == -1)
                    && self.listed("log").all(|(_, left)| left["id"] != id)
            }
            _ => self.listed("log-history").filter(|(_, copy)| copy["id"] == id).any(
                |(log, copy)| {
                    self.was_removed(exemption, log, copy, event)
                        && (!is_of_group
                            || self.was_ahead(
                                exemption,
                                (&log["partition"], copy),
                                event,
                                received,
                            ))
                },
            ),
        }
    }

    fn was_removed(&self, exemption: &str, log: &Value, copy: &Value, event: i64) -> bool {
        let offset = number(&copy["offset"]);
        let mut later = list(&log["records"])
            .iter()
            .filter(|other| (number(&copy["append"])..event).contains(&number(&other["append"])));
        let is_replaced =
            later.clone().any(|other| other["offset"] == offset && other["id"] != copy["id"]);
        let cleanings =
            list(&log["cleanings"]).iter().filter(|cleaning| cleaning["event"] == event);
        let mut gaps = cleanings.flat_map(|cleaning| list(&cleaning["gaps"]));
        let is_cleaned =
            gaps.any(|gap| (number(&gap["start"])..number(&gap["end"])).contains(&offset));
        let expiries = self.all("start-moved").filter(|start| {
            start["partition"] == log["partition"] && number(&start["offset"]) > offset
        });
        !is_replaced
            && match exemption {
                "superseded-by-compaction" => {
                    is_cleaned
                        && later.any(|other| {
                            other["key"] == copy["key"] && number(&other["offset"]) > offset
                        })
                }
                "tombstone-expired" => is_cleaned && copy["is_tombstone"] == true,
                "deleted-by-policy" | "deleted-before-start" => {
                    expiries.chain(self.all("topic-deleted")).any(|deletion| deletion["e"] == event)
                }
                _ => false,
            }
    }

    /// True if the group had not come to the record at the event, or went back to it after it had last `received` it.
    fn was_ahead(
        &self,
        exemption: &str,
        (partition, copy): (&Value, &Value),
        event: i64,
        received: Option<i64>,
    ) -> bool {
        let starts = self.all("position-set").filter(|start| start["partition"] == *partition);
        let is_past = |place: &Value| {
            place["partition"] == *partition && number(&place["offset"]) > number(&copy["offset"])
        };
        let commits = self
            .all("offsets-committed")
            .filter(|commit| list(&commit["offsets"]).iter().any(is_past));
        let passes = commits.chain(self.all("position-set").filter(|start| is_past(start)));
        let passed = passes
            .map(|pass| number(&pass["e"]))
            .filter(|pass| (number(&copy["append"])..event).contains(pass))
            .min();
        if exemption == "deleted-before-start" {
            let created = self.all("created").rfind(|created| {
                created["partition"] == *partition && number(&created["e"]) < event
            });
            let is_new = self.all("position-set").any(|start| {
                created.is_some_and(|created| number(&start["e"]) < number(&created["e"]))
            });
            let joins =
                self.all("joined").filter(|join| list(&join["partitions"]).contains(partition));
            return !is_new
                && passed.is_none()
                && starts.chain(joins).all(|start| number(&start["e"]) > event);
        }
        let rewinds: Vec<_> =
            starts.filter(|start| !is_past(start)).map(|start| number(&start["e"])).collect();
        let failures = self.all("processing-failed").filter(|failure| {
            (&failure["partition"], &failure["offset"]) == (partition, &copy["offset"])
        });
        let is_skipped =
            failures.filter(|failure| Some(number(&failure["e"])) > received).any(|failure| {
                let rewind = rewinds.iter().find(|rewind| **rewind > number(&failure["e"]));
                let until = number(&failure["e"])..rewind.copied().unwrap_or(i64::MAX);
                self.all("processing")
                    .any(|next| is_past(next) && until.contains(&number(&next["e"])))
            });
        !is_skipped
            && passed
                .is_none_or(|passed| rewinds.iter().any(|rewind| (passed..event).contains(rewind)))
            && received.is_none_or(|received| rewinds.last() > Some(&received))
    }
}
