//! Describes any event in one short sentence, for traces and event lists. The timeline has its own wording.

use std::fmt::{Debug, Display};

use retrial_history::{
    BrokerEvent, ClientEvent, ClusterEvent, Delivery, ElectionKind, EventKind, FinalEvent,
    GroupChange, LogChange, MachineEvent, NodeName, Outcome, PartitionChange, PartitionOffset,
    ProgramEvent, ReplicaChange, TransactionChange, TrialEvent,
};
use retrial_types::TopicPartition;

use super::text::{self, Naming, Places, count, partitions};

/// Generates `sentence` from one table per event family. The first row whose pattern matches supplies the text.
macro_rules! sentences {
    ($($family:pat, $event:ident: $type:ident {
        $($name:ident $({ $($field:tt)* })? $words:literal $(, $value:expr)*;)*
    })*) => {
        /// Describes an event, without its machine and time.
        pub fn sentence(kind: &EventKind) -> String {
            match kind {
                $($family => match $event {
                    $($type::$name { $($($field)*,)? .. } => format!($words $(, $value)*),)*
                },)*
            }
        }
    };
}

sentences! {
    EventKind::Trial(event), event: TrialEvent {
        Phase { phase } "phase {}", lower(phase);
        Step { step } "step {} fires", step + 1;
        Stalled { what } "stalled: {what}";
        NoProgress { what } "no progress: {what}";
        CutOff { client, what } "stops waiting for {client}: {what}";
        SetupFailed { client, what } "set-up error of {client}: {what}";
        InexactTotal { output } "injects no further fault: a total of {output} could hide its damage";
        Milestone { name } "{name}";
        IdleTimeout { what } "stops waiting: {what}";
    }
    EventKind::Machine(event), event: MachineEvent {
        Started { incarnation } "started, incarnation {incarnation}";
        Stopped { loss } "stopped, losing {}", lower(loss);
        Paused "paused";
        Resumed "resumed";
        Fault { fault, what } "fault: {}", fault.describe(what);
        Healed { what } "healed: {what}";
        Crashed { message } "panicked: {message}";
    }
    EventKind::Broker(event), event: BrokerEvent {
        Started "broker up";
        StorageFailed { error } "storage failed: {error}";
        Voted { epoch, candidate } "votes for {candidate} in epoch {epoch}";
        ElectionRead { epoch, chosen } "starts in epoch {epoch} of the quorum, with {}", who(chosen);
        MetadataApplied { upto } "has applied metadata up to {upto}";
    }
    EventKind::Log { partition, change }, change: LogChange {
        Recovered { end, cut_bytes } "recovers {partition} up to {end}, {cut_bytes} bytes truncated";
        Appended { base_offset, records, base_sequence } "appends {} at {partition}@{base_offset}, sequence {base_sequence}", count(*records as usize, "record");
        Deduplicated { base_offset, base_sequence } "recognises sequence {base_sequence}, appended at {partition}@{base_offset}";
        AppendRejected { error } "rejects an append to {partition}: {error}";
        Flushed { upto } "flushes {partition} up to {upto}";
        Replicated { base_offset, records, epoch } "has {} of epoch {epoch} at {partition}@{base_offset}", count(*records as usize, "record");
        Truncated { from, to } "truncates {partition} from {from} to {to}";
        Restarted { offset } "resets the log of {partition} to {offset}";
        StartMoved { offset } "{partition} starts at {offset}";
        Cleaned { upto } "compacts {partition} up to {upto}";
        Damaged { base, last, how } "{how} in the batch {partition}@{base}..{last}";
        ProducersRebuilt { producers } "knows {} of {partition}", count(producers.len(), "producer");
        ProducerExpired { producer_id } "expires producer {producer_id} in {partition}";
        Found { batches } "{partition} is found on the disk, ending at {}", batches.last().map_or(0, |batch| batch.last.0 + 1);
    }
    EventKind::Replica { partition, change }, change: ReplicaChange {
        Leads { epoch, start } "leads {partition} in epoch {epoch} from {start} on";
        Follows { leader: Some(leader), epoch } "follows {leader} in {partition}, epoch {epoch}";
        Follows { epoch } "has no leader to follow in {partition}, epoch {epoch}";
        HighWatermark { offset } "high watermark of {partition} is {offset}";
        Diverged { leader, epoch, end } "{partition} diverges from {leader}'s, where epoch {epoch} ends at {end}";
        IsrChangeRequested { joining, leaving } "requests an ISR change of {partition}: {}", changes(joining, leaving);
        IsrChangeRejected "the ISR change of {partition} is rejected";
        IsrConfirmed { isr, partition_epoch } "knows the ISR of {partition}: {} (epoch {partition_epoch})", set(isr);
    }
    EventKind::Partition { partition, change }, change: PartitionChange {
        Created { replicas, leader } "{partition} is created on {}, led by {}", set(replicas), who(leader);
        Elected { leader, epoch, how: ElectionKind::Unclean } "{} is elected for {partition}, epoch {epoch}, uncleanly", who(leader);
        Elected { leader, epoch } "{} is elected for {partition}, epoch {epoch}", who(leader);
        IsrShrunk { isr, was } "ISR of {partition} shrinks from {} to {}", set(was), set(isr);
        IsrExpanded { isr, was } "ISR of {partition} expands from {} to {}", set(was), set(isr);
        ReplicasChanged { replicas } "{partition} is assigned to {}", set(replicas);
    }
    EventKind::Cluster(event), event: ClusterEvent {
        TopicDeleted { topic } "{topic} is deleted";
        BrokerRegistered { broker, epoch } "{broker} is registered, epoch {epoch}";
        BrokerFenced { broker } "{broker} is fenced";
        BrokerUnfenced { broker } "{broker} is unfenced";
    }
    EventKind::Group { group, change }, change: GroupChange {
        MemberJoined { member, client } "{client} joins {group} as {member}";
        MemberLeft { client, reason } "{client} is out of {group}: {reason}";
        GenerationFormed { generation, members } "{group} generation {generation} has {}", count(members.len(), "member");
        RebalanceStarted { reason } "rebalances {group}: {reason}";
        Loaded { generation, members } "{group} loaded in generation {generation}, {}", count(members.len(), "member");
        Generation { generation, owners } "{group} generation {generation}: {}", holders(owners);
        Reconciling { epoch, owners, revoking } "{group} reconciles epoch {epoch}: {}; {} to revoke", holders(owners), count(revoking.len(), "partition");
        OffsetsCommitted { client, offsets } "{group} commit by {client}: {}", reach(offsets);
        OffsetsPending { client, offsets } "{group} has offsets in an open transaction of {client}: {}", reach(offsets);
        TransactionEnded { result, offsets } "{group} has offsets of a transaction that is {result}: {}", reach(offsets);
        OffsetsRemoved { partitions: removed } "deletes the offsets of {group}: {}", partitions(removed);
        ShareLoaded { partition, start, why } "serves {group} from {partition}@{start} ({why})";
        Acquired { client, records } "locks {records} for {client}, delivery {}", records.delivery;
        Settled { client, records, how, is_archived: true } "archives {records} after {client}: {how}";
        Settled { client, records, how } "unlocks {records} of {client}: {how}";
        ShareAdvanced { partition, start } "{group} has finished {partition} up to {start}";
        ShareInitialising { partition } "asks to initialise the state of {group} in {partition}";
        ShareInitialised { partition } "initialises the state of {group} in {partition}";
        CommitRejected { client, error } "{group} commit by {client} rejected: {error}";
    }
    EventKind::Transaction { transactional_id, change }, change: TransactionChange {
        ProducerSet { producer } "{transactional_id} belongs to producer {} in epoch {}", producer.id, producer.epoch;
        Begun { producer } "{transactional_id} begins a transaction in epoch {}", producer.epoch;
        PartitionsAdded { partitions: added } "the transaction of {transactional_id} has {}", partitions(added);
        Decided { result, reason } "the transaction of {transactional_id} is {result}: {reason}";
        MarkerRejected { partition, error } "{partition} rejects the marker of {transactional_id}: {error}";
        MarkerWritten { partition } "{partition} has the marker of {transactional_id}";
        Completed { result } "the transaction of {transactional_id} is {result} in all partitions";
        Fenced { producer } "rejects {transactional_id} in the stale epoch {}", producer.epoch;
        Expired "{transactional_id} has expired";
    }
    EventKind::Client(event), event: ClientEvent {
        EpochBumped { epoch, partitions: of } "bumps its epoch to {epoch} after an error in {}", partitions(of);
        BatchRetried { partition, base_sequence, attempt, error } "sends batch {base_sequence} to {partition} again ({attempt}) after {error}";
        Joined { generation, partitions: owned } "joined generation {generation}, owns {}", partitions(owned);
        Revoked { partitions: revoked } "revokes {}", partitions(revoked);
        Lost { partitions: lost } "lost {}", partitions(lost);
        LeftGroup { reason } "leaves the group: {reason}";
        WentSilent { reason } "stops its heartbeats and stays in the group: {reason}";
        PositionSet { partition, offset, why } "reads from {partition}@{offset} ({why})";
        CommitInvoked { offsets } "commits {}", reach(offsets);
        CommitEnded { outcome, offsets } "commit {}: {}", reach(offsets), ended(outcome);
        Error { name, message } "{name}: {message}";
        Acknowledged { partition, offsets, how, outcome } "acknowledges {} as {how}: {}", text::offsets(partition, offsets), ended(outcome);
        ReadsFrom { partition, broker } "reads {partition} from {broker}";
    }
    EventKind::Program(event), event: ProgramEvent {
        Sent { record, topic, key: Some(key) } "sends {record} to {topic}, key {}", key.replace(char::is_control, ".");
        Sent { record, topic } "sends {record} to {topic}";
        SendEnded { record, outcome: Outcome::Ok, partition: Some(partition), offset } "{record} acked at {partition}@{offset}";
        SendEnded { record, outcome: Outcome::Ok } "{record} acked";
        SendEnded { record, outcome } "{record} {}", ended(outcome);
        ProducerDone { abandoned } "done, {abandoned} abandoned";
        Polled { records } "polls {}", places(records);
        Processing { partition, offset } "begins {partition}@{offset}";
        Processed { partition, offset } "has processed {partition}@{offset}";
        ProcessingFailed { partition, offset, error } "fails on {partition}@{offset}: {error}";
        Effect { partition, offset } "effect of {partition}@{offset}";
        HandedOff { partition, offset } "hands off {partition}@{offset}";
        ConsumerClosed "closed";
        Called { caller, request, has_worked: true } "{caller} calls {request}";
        Called { caller, request } "{caller} calls {request}, which changes nothing";
        Escaped { how } "{how}";
        Stuck { how } "{how}";
        Serialised { record, content } "serialises {record}: {content}";
        Unsupported { call } "made the system call {call}, which is not simulated and failed";
        Printed { line } "prints: {line}";
        TransactionsInitialised { transactional_id, outcome } "is the producer with transactional.id {transactional_id}: {}", ended(outcome);
        TransactionBegun "begins a transaction";
        OffsetsSent { offsets, outcome } "adds {} to the transaction: {}", reach(offsets), ended(outcome);
        TransactionEnding { result } "asks for the transaction to be {result}";
        TransactionEnded { result, outcome } "transaction {result}: {}", ended(outcome);
        Observed { effect, of } "effect {} of {}@{}", effect + 1, of.partition, of.offset;
        Forwarded { of, copy } "forwards {}@{} as {copy}", of.partition, of.offset;
        Requested { request, attempt: 1, line } "sends request {request}: {line}";
        Requested { request, attempt } "sends request {request} again, attempt {attempt}";
        Responded { request, status: Ok(status) } "request {request} gets the status {status}";
        Responded { request, status: Err(why) } "request {request} fails: {why}";
        Accepted { request, id, by } "{by} accepts {id} as request {request}";
        Reached { request, hop, by } "request {request} reaches hop {} through {by}", hop + 1;
        Withdrawn { request, hop } "the effect of request {request} at hop {} is gone", hop + 1;
        PeerRequested { peer, what } "sends {what} to {peer}";
        PeerResponded { peer, what } "{peer} responds to {what}";
        Listening { port } "accepts connections on port {port}";
        Input { 0: input } "input: {}", input.content;
        Output { 0: output } "{output}";
        Waived { record } "nothing is owed for {record}";
        Classified { record, class } "{record} is a record of {class}";
        CallDeduplicated { caller } "recognises the idempotency key of {caller}";
        ReadBack { output } "reads {output} back";
        Updated { what, has_changed: true } "changes something with {what}";
        Updated { what, has_changed: false } "changes nothing with {what}";
        Paused { partition } "no longer fetches {partition}";
        Unusual { record, how } "prepares {record}, which {how}";
        Hung { how } "{how}";
        Differed { of, how } "wrote a different output for {}@{} than expected: {how}", of.partition, of.offset;
        Diverted { of, to } "diverts {}@{} to {to}", of.partition, of.offset;
        Deviated { output, what } "{output} differs from the serial run: {what}";
        Asked { 0: question } "{question}";
        Repeats { of, first } "{}@{} repeats {first}", of.partition, of.offset;
        Retracted { effect, of } "effect {} of {}@{} is gone", effect + 1, of.partition, of.offset;
        Uncertain { reason } "uncertain: {reason}";
        SentEqual { record, previous } "{record} has the content of {previous}";
        Terminating { grace_period_ms } "gets SIGTERM, and has {} to exit", retrial_plan::Span::from_millis(*grace_period_ms);
        GracePeriodExpired { grace_period_ms } "gets SIGKILL: it still runs {} after SIGTERM", retrial_plan::Span::from_millis(*grace_period_ms);
    }
    EventKind::Final(event), event: FinalEvent {
        Transactions { partition, last_stable } "{partition} can be read up to {last_stable} with read_committed";
        Log { partition, start, end, records } "{partition} at the end: {start}..{end}, {}", count(records.len(), "record");
        Committed { group, partition, offset: Some(offset) } "{group} committed {offset} of {partition} at the end";
        Committed { group, partition } "{group} committed nothing of {partition}";
        Group { group, state } "{group} is {state} at the end";
        LogHistory { partition, records } "{partition} has had {} in all", count(records.len(), "record");
        Leaderless { partition } "{partition} has no leader at the end";
        State { expectation, result: Err(why) } "the state for expectation {} is unknown: {why}", expectation + 1;
        State { expectation, is_reference: true } "reads the state for expectation {} without faults", expectation + 1;
        State { expectation } "reads the state for expectation {}", expectation + 1;
    }
}

fn lower(value: &impl Debug) -> String {
    format!("{value:?}").to_lowercase()
}

fn joined(parts: impl Iterator<Item = impl Display>, separator: &str) -> String {
    parts.map(|part| part.to_string()).collect::<Vec<_>>().join(separator)
}

fn holders(owners: &[(TopicPartition, NodeName)]) -> String {
    joined(owners.iter().map(|(partition, owner)| format!("{partition} {owner}")), ", ")
}

fn ended(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Ok => "ok".to_owned(),
        Outcome::Failed { error } => format!("failed, {error}"),
        Outcome::Unknown { error } => format!("unknown, {error}"),
    }
}

fn set(names: &[NodeName]) -> String {
    format!("{{{}}}", names.join(","))
}

fn who(leader: &Option<NodeName>) -> &str {
    leader.as_deref().unwrap_or("nobody")
}

/// Returns the changes of an ISR: `+b3 -b2`.
fn changes(joining: &[NodeName], leaving: &[NodeName]) -> String {
    let joining = joining.iter().map(|name| format!("+{name}"));
    joined(joining.chain(leaving.iter().map(|name| format!("-{name}"))), " ")
}

fn reach(offsets: &[PartitionOffset]) -> String {
    text::reach(offsets, Naming::Full)
}

fn places(records: &[Delivery]) -> String {
    if records.is_empty() {
        return "nothing".to_owned();
    }
    let mut places = Places::default();
    records.iter().for_each(|record| places.add(&record.partition, record.offset));
    places.text(Naming::Full)
}
