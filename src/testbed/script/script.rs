//! Parses a script. Each line is a machine, a verb and the verb's arguments.
//!
//! ```text
//! shop acks 0..4                       five sends of shop, acknowledged at orders-0@0..4
//! billing/1 joins 1 orders-0           generation 1
//! billing/1 starts orders-0@0 committed
//! billing/1 polls 0..4                 of orders-0, unless specified: orders-1@0..4
//! billing/1 processes 0 1              begun, done, and an effect of each
//! billing/1 commits 5                  offset 5 is the next one to read; `tries-to-commit`: no response
//! billing/1 crashes
//! log 0..4                             what orders-0 holds at the end; 3=shop#9 names a record
//! step 0 b1 crashes; b2 crashes        the plan's first step, and what it causes at once
//! and b3 crashes                       in the same instant as the line before
//! wait 3000                            milliseconds; each other line takes one
//! ```
//!
//! An ack, or an explicit `=shop#9`, sets the id of the record at an offset. By default, offset N holds `shop#N`.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use retrial_history::{
    AppendedRecord, BrokerEvent, Cleaning, ClientEvent, CommitKind, Delivery, EventId, EventKind,
    Failure, FaultKind, FinalEvent, GroupChange, GroupSetup, History, LoadedOffsets, LogChange,
    LoggedRecord, Loss, MachineEvent, NodeName, Outcome, PROGRAM_FAILED, PartitionOffset,
    ProducerSetup, ProgramEvent, RecordId, Recorder, RemovalReason, Setup, TopicSetup, TrialEvent,
};
use retrial_types::{Offset, Timestamp, TopicPartition};

/// Returns the history that a script describes.
///
/// By default `orders` has two partitions, `shop` and `till` produce to it, and the group `billing` consumes it with
/// the members `billing/1` and `billing/2` and appends its effects. Lines of a single word change this setup:
///
/// - producers: `acks-1`, `acks-0` (of billing/1), `lacks-idempotence`, `has-keys` (even and odd), `shop-is-a-program`;
/// - topics: `compacts-orders`, `keeps-a-minute` (`retention.ms`), `syncs-each-append`;
/// - effects: `upserts`, `produces` (to `refunds`), `is-a-program`, `has-effects`, `hides-its-work`, `has-user-code`;
/// - the group: `reads-committed`, `is-static`, `shares-an-instance-id`, `matches-once`, `is-eager`, `has-sessions` (of
///   45 s), `is-a-reader`, `is-a-share-group` (with a delivery limit of 2);
/// - the plan's steps, in order: `plans={"delete-group":{"group":"billing"}}`;
/// - the cluster: `on-apache-kafka`, `with-truncation` (or another historical bug).
///
/// On the compacted topic a record's number is its key. The records of `eraser` are tombstones, which are kept for a
/// minute.
///
/// # Panics
/// Panics on a malformed line.
pub fn history_of(text: &str) -> History {
    let mut script = Script {
        recorder: Recorder::new(setup(text)),
        records: BTreeMap::new(),
        at: 0,
        cause: None,
        epochs: (0, 0),
        leader: None,
        isr: Vec::new(),
        deleted: Vec::new(),
        log_histories: BTreeMap::new(),
        keys: [("compacts-orders", u64::MAX), ("has-keys", 2)]
            .into_iter()
            .find(|it| has_flag(text, it.0))
            .map(|it| it.1),
    };
    for line in text.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        // Lines of a single word describe the setup.
        if words.len() < 2 && !matches!(words[..], ["panic" | "log"]) {
            continue;
        }
        if let ["and", rest @ ..] = &words[..] {
            script.line(rest);
            continue;
        }
        script.at += 1_000_000;
        match words[0] {
            "log" => script.final_log(&words[1..]),
            "stuck" => script.trial(TrialEvent::NoProgress { what: words[1..].join(" ").into() }),
            "still" => script.trial(TrialEvent::Stalled { what: words[1..].join(" ").into() }),
            "wait" => script.at += words[1].parse::<u64>().unwrap() * 1_000_000,
            "step" => script.step(words[1], &words[2..]),
            "panic" => script.trial(MachineEvent::Crashed { message: "bug".into() }),
            "left" => script.left(&words[1..]),
            _ => script.line(&words),
        }
    }
    for (partition, (records, cleanings)) in std::mem::take(&mut script.log_histories) {
        script.trial(FinalEvent::LogHistory { partition, records, cleanings });
    }
    script.recorder.finish()
}

/// True if the word is a line of its own.
fn has_flag(text: &str, wanted: &str) -> bool {
    text.lines().any(|line| line.trim() == wanted)
}

fn setup(text: &str) -> Setup {
    let effect = match (has_flag(text, "upserts"), has_flag(text, "produces")) {
        (true, _) => "upsert",
        (_, true) => "produce",
        _ => "append",
    };
    let producer = ProducerSetup {
        topic: "orders".into(),
        idempotent: !has_flag(text, "lacks-idempotence"),
        acks: if has_flag(text, "acks-1") { "1" } else { "all" }.into(),
        tombstones: false,
    };
    let eraser = ProducerSetup { tombstones: true, ..producer.clone() };
    let careless = ProducerSetup { acks: "0".into(), idempotent: false, ..producer.clone() };
    let member = has_flag(text, "acks-0").then_some(("billing/1", careless));
    let producers = [("shop", producer.clone()), ("till", producer), ("eraser", eraser)];
    let orders = TopicSetup {
        partitions: 2,
        min_insync_replicas: 2,
        compacted: has_flag(text, "compacts-orders"),
        syncs_each_append: has_flag(text, "syncs-each-append"),
        retention: retrial_history::Retention {
            records: Duration::from_secs(if has_flag(text, "keeps-a-minute") { 60 } else { 0 }),
            tombstones: Duration::from_secs(60),
        },
        has_chosen_timestamps: false,
    };
    let refunds = TopicSetup { partitions: 1, ..orders.clone() };
    let members: Vec<Arc<str>> = vec!["billing/1".into(), "billing/2".into()];
    let statics = members.iter().filter_map(|member| {
        let shared = has_flag(text, "shares-an-instance-id").then(|| "pod".into());
        let id = shared.or_else(|| has_flag(text, "is-static").then(|| Arc::clone(member)))?;
        Some((Arc::clone(member), id))
    });
    let billing = GroupSetup {
        effects: crate::programs::effects(
            has_flag(text, "has-effects"),
            has_flag(text, "is-a-program"),
        ),
        topics: vec!["orders".into()],
        instance_ids: statics.collect(),
        members,
        effect: serde_json::from_value(effect.into()).unwrap(),
        program: has_flag(text, "is-a-program") || has_flag(text, "hides-its-work"),
        has_user_code: ["is-a-program", "hides-its-work", "has-user-code"]
            .iter()
            .any(|flag| has_flag(text, flag)),
        shows_work: !has_flag(text, "hides-its-work"),
        reader: has_flag(text, "is-a-reader"),
        rebalance_timeout: Duration::from_secs(300),
        read_committed: has_flag(text, "reads-committed"),
        matches_once: has_flag(text, "matches-once"),
        is_eager: has_flag(text, "is-eager"),
        delivery_limit: has_flag(text, "is-a-share-group").then_some(2),
    };
    Setup {
        topics: [("orders".into(), orders), ("refunds".into(), refunds)].into(),
        producers: producers
            .into_iter()
            .chain(member)
            .map(|(name, setup)| (name.into(), setup))
            .collect(),
        groups: [("billing".into(), billing)].into(),
        callers: crate::programs::callers(has_flag(text, "has-two-effects")),
        follows: has_flag(text, "till-follows-shop")
            .then(|| ("till".into(), "shop".into()))
            .into_iter()
            .collect(),
        actions: text
            .lines()
            .filter_map(|line| line.trim().strip_prefix("plans="))
            .map(|action| serde_json::from_str(action).unwrap())
            .collect(),
        voters: vec!["b1".into(), "b2".into(), "b3".into()],
        min_insync_replicas: 1,
        producer_id_expiration: Duration::from_secs(60),
        apache_kafka: has_flag(text, "on-apache-kafka"),
        historical_bugs: text
            .lines()
            .filter_map(|it| Some(it.trim().strip_prefix("with-")?.into()))
            .collect(),
        longest_poll_interval: Duration::from_secs(300),
        longest_session: Duration::from_secs(if has_flag(text, "has-sessions") { 45 } else { 0 }),
        programs: Vec::from_iter(has_flag(text, "shop-is-a-program").then(|| "shop".into())),
        ..Setup::default()
    }
}

pub(crate) struct Script {
    recorder: Recorder,
    /// The controller's last leader epoch and partition epoch.
    pub(crate) epochs: (i32, i32),
    /// The controller's latest leader and ISR.
    pub(crate) leader: Option<NodeName>,
    pub(crate) isr: Vec<NodeName>,
    /// The topic of each deletion so far.
    pub(crate) deleted: Vec<String>,
    /// The appends that name their record, and the compactions that have removed records.
    pub(crate) log_histories: BTreeMap<TopicPartition, (Vec<AppendedRecord>, Vec<Cleaning>)>,
    /// The step that causes the events.
    cause: Option<EventId>,
    /// The number of different keys, if records have one.
    keys: Option<u64>,
    /// The id of the record at each offset.
    records: BTreeMap<(TopicPartition, Offset), RecordId>,
    at: u64,
}

pub(crate) fn offset(word: &str) -> Offset {
    Offset(word.parse().unwrap())
}

pub(crate) fn partition(word: &str) -> TopicPartition {
    word.to_owned().try_into().unwrap()
}

/// Splits `orders-1@3`, or `3` for `orders-0@3`; the part before any `=`.
pub(crate) fn place(word: &str) -> (TopicPartition, &str) {
    match word.split_once('@') {
        Some((name, offsets)) => (partition(name), offsets),
        None => (TopicPartition::new("orders", 0), word),
    }
}

/// Returns the offsets of `0..4` or `3`, ends included.
pub(crate) fn range(word: &str) -> impl Iterator<Item = Offset> + use<> {
    let (first, last) = word.split_once("..").unwrap_or((word, word));
    (first.parse().unwrap()..=last.parse().unwrap()).map(Offset)
}

fn partitions(words: &[&str]) -> Vec<TopicPartition> {
    words.iter().copied().map(partition).collect()
}

/// Returns the partitions of words such as `billing/1=orders-0`, each with its member.
fn owners(words: &[&str], separator: char) -> Vec<(TopicPartition, Arc<str>)> {
    let pairs = words.iter().filter_map(|word| word.split_once(separator));
    let pairs = pairs.filter(|(_, owned)| !owned.is_empty());
    pairs.map(|(member, owned)| (partition(owned), member.into())).collect()
}

pub(crate) fn reach(word: &str) -> PartitionOffset {
    let (partition, at) = place(word);
    PartitionOffset { partition, offset: offset(at) }
}

pub(crate) fn reaches(words: &[&str]) -> Vec<PartitionOffset> {
    words.iter().copied().map(reach).collect()
}

/// Parses `2 billing/1 orders-0@5 7`: a generation, members, committed offsets, and producers with open transactions.
fn loaded(words: &[&str]) -> GroupChange {
    let rest = words[1..].iter().copied();
    let committed = rest.clone().filter(|word| word.contains('@')).map(reach).collect();
    let open = rest.clone().filter_map(|word| word.parse().ok()).collect();
    GroupChange::Loaded {
        generation: words[0].parse().unwrap(),
        members: rest.filter(|word| word.contains('/')).map(Arc::from).collect(),
        offsets: Some(Box::new(LoadedOffsets { committed, open })),
    }
}

impl Script {
    pub(crate) fn event(&self, node: &str, kind: impl Into<EventKind>) {
        self.recorder.record(self.at, &node.into(), self.cause, kind);
    }

    fn line(&mut self, words: &[&str]) {
        let actor = words[0];
        let verb = words[1];
        let words = &words[2..];
        if !self.transact(actor, verb, words)
            && !self.replicate(actor, verb, words)
            && !self.share(actor, verb, words)
            && !self.program(actor, verb, words)
        {
            self.act(actor, verb, words);
        }
    }

    fn step(&mut self, number: &str, caused: &[&str]) {
        let step = TrialEvent::Step { step: number.parse().unwrap(), say: None };
        self.cause = Some(self.recorder.record(self.at, &"trial".into(), None, step));
        for line in caused.join(" ").split_terminator(';') {
            self.line(&line.split_whitespace().collect::<Vec<_>>());
        }
        self.cause = None;
    }

    pub(crate) fn caused(&self, node: &str, cause: EventId, kind: impl Into<EventKind>) {
        self.recorder.record(self.at, &node.into(), Some(cause), kind);
    }

    pub(crate) fn find(&self, wanted: impl Fn(&EventKind) -> bool) -> EventId {
        self.recorder.with(|history| {
            history.events.iter().rev().find(|event| wanted(&event.kind)).unwrap().id
        })
    }

    fn trial(&self, kind: impl Into<EventKind>) {
        self.event("trial", kind);
    }

    /// Returns the deliveries for the offsets that a word names.
    fn records_of(&mut self, word: &str) -> Vec<Delivery> {
        let (places, id) = match word.split_once('=') {
            Some((places, id)) => (places, Some(id.parse::<RecordId>().unwrap())),
            None => (word, None),
        };
        let (partition, offsets) = place(places);
        let mut records = Vec::new();
        for offset in range(offsets) {
            let known = self.records.get(&(partition.clone(), offset)).cloned();
            let usual = RecordId { producer: "shop".into(), number: offset.0 as u64, attempt: 1 };
            let record = id.clone().or(known).unwrap_or(usual);
            self.records.insert((partition.clone(), offset), record.clone());
            let record = Some(record);
            records.push(Delivery { partition: partition.clone(), offset, record });
        }
        records
    }

    pub(crate) fn all_of(&mut self, words: &[&str]) -> Vec<Delivery> {
        words.iter().flat_map(|word| self.records_of(word)).collect()
    }

    fn act(&mut self, node: &str, verb: &str, words: &[&str]) {
        match verb {
            "sends" | "acks" | "doubts" | "gives-up-on" | "is-acked" => {
                self.produce(node, verb, words)
            }
            // `is-rejected orders-0@shop#3 TimeoutException`: a send fails.
            "is-rejected" => {
                let record = words[0].rsplit('@').next().unwrap().parse().unwrap();
                let partition = words[0].split_once('@').map(|(at, _)| partition(at));
                let error = Failure::from(words.get(1).copied().unwrap_or("an error"));
                self.send_ended(node, record, Outcome::Failed { error }, partition);
            }
            "retries" => {
                let partition = partition(words[0]);
                // `retries orders-0 -1`: without idempotence, a batch has no sequence number.
                let base_sequence = words.get(1).map_or(0, |number| number.parse().unwrap());
                // `retries orders-0 0 NotEnoughReplicasException`: after that error.
                let error = Failure::from(words.get(2).copied().unwrap_or("NetworkException"));
                let retry =
                    ClientEvent::BatchRetried { partition, base_sequence, attempt: 2, error };
                self.event(node, retry);
            }
            "crashes" => self.stop(node, Loss::Process),
            // `fails-with KeyError`: a real program ends with this error, and its machine stops.
            "fails-with" => {
                let name = PROGRAM_FAILED.into();
                let message = words.join(" ").into();
                self.event(node, ClientEvent::Error { name, message });
                self.stop(node, Loss::Process);
            }
            "loses-power" => self.stop(node, Loss::Power),
            "ends" => self.stop(node, Loss::Nothing),
            "pauses" => self.event(node, MachineEvent::Paused),
            "resumes" => self.event(node, MachineEvent::Resumed),
            // A fault by its name in saved histories; `lies` is the commonest.
            "lies" | "suffers" => {
                // `suffers network-partition billing/1 -> b1`: a fault on a link
                let name = words.first().copied().unwrap_or("lying-disk");
                let fault: FaultKind = serde_json::from_value(name.into()).unwrap();
                let what = if words.is_empty() { name.to_owned() } else { words.join(" ") };
                let what =
                    fault.recorded(&what.replace("network-partition", "network partition")).into();
                self.event(node, MachineEvent::Fault { fault, what });
            }
            "recovers" => {
                let PartitionOffset { partition, offset: end } = reach(words[0]);
                self.event(node, LogChange::Recovered { end, cut_bytes: 1 }.of(partition));
            }
            // `appends 3 shop#7` also names the record, in case no client sees it.
            "appends" => {
                let PartitionOffset { partition, offset } = reach(words[0]);
                let appended = LogChange::Appended {
                    base_offset: offset,
                    records: 1,
                    epoch: 0,
                    checksum: 0,
                    producer_id: 1,
                    base_sequence: 0,
                    transaction: None,
                };
                self.event(node, appended.of(partition.clone()));
                if let Some(id) = words.get(1).map(|id| id.parse().unwrap()) {
                    let append = self.find(|_| true);
                    let record = AppendedRecord {
                        append,
                        offset,
                        id,
                        key: None,
                        is_tombstone: false,
                        created_ms: (self.at / 1_000_000) as i64,
                    };
                    self.log_histories.entry(partition).or_default().0.push(record);
                }
            }
            "is-done" => {
                let abandoned = words.first().map_or(0, |number| number.parse().unwrap());
                self.event(node, ProgramEvent::ProducerDone { abandoned });
            }
            "halts" => {
                self.event(node, BrokerEvent::StorageFailed { error: words.join(" ").into() })
            }
            "generation" | "reconciles" | "loads" | "accepts" | "rejects" | "rebalances"
            | "admits" | "removes" | "removes-old" | "forgets" | "keeps" => {
                self.coordinate(node, verb, words)
            }
            _ => self.consume(node, verb, words),
        }
    }

    fn stop(&self, node: &str, loss: Loss) {
        self.event(node, MachineEvent::Stopped { loss });
    }

    /// Records a producer's events. `sends`: only invoked. `acks PLACES`: sent if needed, and acknowledged.
    /// `is-acked PLACES`: acknowledged, sent before. `doubts ID`: sent, outcome unknown. `gives-up-on ID`: the same,
    /// sent before. `ID` is for orders-0, `orders-1@ID` for another partition, `?@ID` for none.
    fn produce(&mut self, node: &str, verb: &str, words: &[&str]) {
        if matches!(verb, "sends" | "doubts" | "gives-up-on") {
            for word in words {
                let (partition, id) = word.split_once('@').unwrap_or(("orders-0", word));
                let partition = TopicPartition::try_from(partition.to_owned()).ok();
                let record: RecordId = id.parse().unwrap();
                if verb != "gives-up-on" {
                    self.event(node, self.sent(&record));
                }
                if verb != "sends" {
                    let outcome = Outcome::Unknown { error: "TimeoutException".into() };
                    self.send_ended(node, record, outcome, partition);
                }
            }
            return;
        }
        let records = self.all_of(words);
        if verb == "acks" {
            for record in &records {
                self.event(node, self.sent(record.record.as_ref().unwrap()));
            }
        }
        for Delivery { partition, offset, record } in records {
            let ended = ProgramEvent::SendEnded {
                record: record.unwrap(),
                outcome: Outcome::Ok,
                partition: Some(partition),
                offset,
            };
            self.event(node, ended);
        }
    }

    /// Records the end of a send without an offset.
    fn send_ended(
        &self,
        node: &str,
        record: RecordId,
        outcome: Outcome,
        to: Option<TopicPartition>,
    ) {
        let offset = Offset(-1);
        self.event(node, ProgramEvent::SendEnded { record, outcome, partition: to, offset });
    }

    fn sent(&self, record: &RecordId) -> ProgramEvent {
        let key = self.keys.map(|keys| (record.number % keys).to_string().into());
        ProgramEvent::Sent { record: record.clone(), topic: "orders".into(), key }
    }

    fn coordinate(&mut self, node: &str, verb: &str, words: &[&str]) {
        let change = match verb {
            // `generation 2 billing/1=orders-0 billing/2=`
            "generation" => {
                let pairs = words[1..].iter().filter_map(|word| word.split_once('='));
                GroupChange::Generation {
                    generation: words[0].parse().unwrap(),
                    members: pairs.map(|(member, _)| member.into()).collect(),
                    owners: owners(words, '='),
                }
            }
            // `reconciles 3 billing/1=orders-0 billing/2~orders-1`: the second member must revoke its partition
            "reconciles" => GroupChange::Reconciling {
                epoch: words[0].parse().unwrap(),
                members: words
                    .iter()
                    .filter_map(|it| Some(it.split_once(['=', '~'])?.0.into()))
                    .collect(),
                owners: owners(words, '='),
                revoking: owners(words, '~'),
                is_mixed: words.contains(&"mixed"),
            },
            "loads" if words.is_empty() => {
                GroupChange::Loaded { generation: 1, members: Vec::new(), offsets: None }
            }
            "loads" => loaded(words),
            // `accepts billing/1 orders-0@5`
            "accepts" => GroupChange::OffsetsCommitted {
                client: words[0].into(),
                offsets: reaches(&words[1..]),
            },
            // `keeps billing/1 7 orders-0@5`: offsets in the open transaction of producer 7
            "keeps" => GroupChange::OffsetsPending {
                client: words[0].into(),
                producer_id: words[1].parse().unwrap(),
                offsets: reaches(&words[2..]),
            },
            "rejects" => GroupChange::CommitRejected {
                client: words[0].into(),
                error: words.get(1).copied().unwrap_or("IllegalGeneration").into(),
            },
            // `admits billing/1-77 billing/1`: a member id, and its client
            "admits" => {
                GroupChange::MemberJoined { member: words[0].into(), client: words[1].into() }
            }
            // `removes billing/1`: the member id that it got last, or with `removes-old` the one before
            "removes" | "removes-old" => GroupChange::MemberLeft {
                member: self.member_id(words[0], verb),
                client: words[0].into(),
                reason: RemovalReason::SessionTimeout,
            },
            "forgets" => GroupChange::OffsetsRemoved { partitions: partitions(words) },
            _ => GroupChange::RebalanceStarted { reason: words.join(" ").into() },
        };
        self.event(node, change.of("billing".into()));
    }

    /// Returns the member id that a coordinator gave to the client last, or the one before.
    fn member_id(&self, client: &str, verb: &str) -> Arc<str> {
        let ids: Vec<Arc<str>> = self.recorder.with(|history| {
            let joined = history.events.iter().filter_map(|event| match event.kind.group() {
                Some((_, GroupChange::MemberJoined { member, client: of })) if **of == *client => {
                    Some(Arc::clone(member))
                }
                _ => None,
            });
            joined.collect()
        });
        let last = ids.iter().rev().nth(usize::from(verb == "removes-old"));
        last.cloned().unwrap_or_else(|| "m-1".into())
    }

    fn consume(&mut self, node: &str, verb: &str, words: &[&str]) {
        match verb {
            "joins" => {
                let generation = words[0].parse().unwrap();
                let partitions = partitions(&words[1..]);
                self.event(node, ClientEvent::Joined { generation, partitions });
            }
            "starts" => {
                let PartitionOffset { partition, offset } = reach(words[0]);
                let why = serde_json::from_value(words[1].into()).unwrap();
                self.event(node, ClientEvent::PositionSet { partition, offset, why });
            }
            "polls" => {
                let records = self.all_of(words);
                self.event(node, ProgramEvent::Polled { records });
            }
            "commits" | "closes-with" => {
                let closing = verb == "closes-with";
                let kind = if closing { CommitKind::Close } else { CommitKind::Sync };
                let offsets = reaches(words);
                self.event(node, ClientEvent::CommitInvoked { kind, offsets: offsets.clone() });
                self.event(node, ClientEvent::CommitEnded { kind, outcome: Outcome::Ok, offsets });
            }
            "tries-to-commit" => {
                let offsets = reaches(words);
                self.event(node, ClientEvent::CommitInvoked { kind: CommitKind::Sync, offsets });
            }
            "loses" => self.event(node, ClientEvent::Lost { partitions: partitions(words) }),
            "gives-up" => self.event(node, ClientEvent::Revoked { partitions: partitions(words) }),
            "leaves" => {
                let reason = serde_json::from_value(words[0].into()).unwrap();
                self.event(node, ClientEvent::LeftGroup { reason });
            }
            "goes-silent" => {
                let reason = serde_json::from_value(words[0].into()).unwrap();
                self.event(node, ClientEvent::WentSilent { reason });
            }
            "errs" => {
                let message = words[1..].join(" ").into();
                self.event(node, ClientEvent::Error { name: words[0].into(), message });
            }
            _ => self.handle(node, verb, words),
        }
    }

    fn handle(&mut self, node: &str, verb: &str, words: &[&str]) {
        let stages: &[_] = match verb {
            "begins" => &["begun"],
            // Shows the record in the sink again, without processing it.
            "repeats" => &["effect"],
            "processes" => &["begun", "done", "effect"],
            // Leaves nothing in the sink.
            "finishes" => &["begun", "done"],
            "fails-on" => &["begun", "failed"],
            "hands-off" => &["handed-off"],
            other => panic!("no verb {other}"),
        };
        for delivery in self.all_of(words) {
            for stage in stages {
                self.event(node, handled(stage, delivery.clone()));
            }
        }
    }

    /// Records the final logs. `log 0..2 3=shop#9`: the records of orders-0; `log orders-1@0..2`: of another; `log
    /// orders-1@`: an empty log. Keys follow a colon: `0:red`. A log ends after its last record, or at `end=5`.
    fn final_log(&mut self, words: &[&str]) {
        let mut logs: BTreeMap<TopicPartition, Vec<LoggedRecord>> = BTreeMap::new();
        let mut given_start = None;
        let mut given_end = None;
        for word in words {
            if let Some(start) = word.strip_prefix("start=") {
                given_start = Some(offset(start));
                continue;
            }
            if let Some(end) = word.strip_prefix("end=") {
                given_end = Some(offset(end));
                continue;
            }
            let (word, key) = match word.split_once(':') {
                Some((word, key)) => (word, Some(Arc::from(key))),
                None => (*word, None),
            };
            if let Some(empty) = word.strip_suffix('@') {
                logs.entry(partition(empty)).or_default();
                continue;
            }
            for Delivery { partition, offset, record: id } in self.records_of(word) {
                let record = LoggedRecord {
                    partition: partition.clone(),
                    offset,
                    id,
                    key: key.clone(),
                    timestamp: Timestamp::default(),
                };
                logs.entry(partition).or_default().push(record);
            }
        }
        for (partition, records) in logs {
            let start = given_start.unwrap_or(Offset(0));
            let end = records.last().map_or(start, |record| record.offset + 1);
            let end = given_end.unwrap_or(end);
            self.trial(FinalEvent::Log { partition, start, end, records });
        }
    }

    /// Records the group's final state: its offset of orders-0 (`left committed 5`), or `left state Stable`.
    fn left(&mut self, words: &[&str]) {
        let group = "billing".into();
        self.trial(match words[0] {
            "committed" => {
                let PartitionOffset { partition, offset } = reach(words[1]);
                FinalEvent::Committed { group, partition, offset: Some(offset) }
            }
            _ => FinalEvent::Group { group, state: words[1].into() },
        });
    }
}

/// Returns the event of one stage in the handling of a record.
fn handled(stage: &str, Delivery { partition, offset, record }: Delivery) -> ProgramEvent {
    match stage {
        "begun" => ProgramEvent::Processing { partition, offset, record },
        "done" => ProgramEvent::Processed { partition, offset, record },
        "effect" => ProgramEvent::Effect { group: "billing".into(), partition, offset, record },
        "failed" => {
            ProgramEvent::ProcessingFailed { partition, offset, error: "HandlerException".into() }
        }
        _ => ProgramEvent::HandedOff { partition, offset },
    }
}
