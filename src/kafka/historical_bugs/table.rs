//! Every switch: its key, its values, the releases that have them, and their consequences.

use serde::de::{DeserializeOwned, IntoDeserializer, value::Error};

use super::bugs::{Choice, Switch};

/// Converts a value's name to the policy's enum, through its serde name.
fn value<T: DeserializeOwned>(name: &str) -> T {
    T::deserialize(IntoDeserializer::<Error>::into_deserializer(name))
        .expect("the list has the policies' own names")
}

/// Each entry has a key, the field that it sets, a description, and its values with the default first.
macro_rules! switches {
    ($($key:literal => $part:ident.$field:ident: $meaning:literal {
        $($name:literal ($versions:literal) $effect:literal)+
    })+) => {
        &[$(Switch {
            key: $key,
            description: $meaning,
            choices: &[$(Choice { name: $name, versions: $versions, effect: $effect }),+],
            is: |bugs, name| bugs.$part.$field == value(name),
            set: |bugs, name| bugs.$part.$field = value(name),
        }),+]
    };
}

pub(super) const SWITCHES: &[Switch] = switches! {
    "truncation" => replica.truncation:
        "How a follower truncates its log before it follows a new leader." {
        "on-fetch" ("since 2.7")
            "The follower sends its last epoch with each Fetch, and the leader responds with the point where their \
             logs diverge (KIP-595)."
        "leader-epoch-kip279" ("2.0 to 2.6")
            "The follower requests the leader's largest epoch not above its own, and repeats this until they find a \
             common epoch (KIP-279)."
        "leader-epoch-kip101" ("0.11 to 1.1")
            "The follower requests the end offset of its last epoch and ignores which epoch the response refers to \
             (KIP-101). After rapid leader changes it may keep records that its leader does not have (KAFKA-6361)."
        "high-watermark" ("before 0.11")
            "The follower truncates to its own high watermark, which it learns one Fetch late. Acknowledged records \
             may be lost, or replicas may diverge (KAFKA-1211)."
    }
    "fetch-epoch-check" => replica.fetch_epoch_check:
        "Whether a follower's requests carry its leader epoch, so that a leader in another epoch rejects them." {
        "kip-320" ("since 2.1") "Requests carry the leader epoch (KIP-320)."
        "off" ("before 2.1")
            "Requests carry no leader epoch. A follower that missed two leader changes keeps records that its leader \
             no longer has (KAFKA-6880). The bug shows only with a `truncation` from the same releases, because \
             `on-fetch` detects the divergence too."
    }
    "isr-join-gate" => replica.isr_join_gate:
        "How far a follower must have fetched before its leader asks the controller to add it to the ISR." {
        "epoch-start" ("since 2.1")
            "Up to the high watermark and to the start of the leader's epoch (KAFKA-7128)."
        "high-watermark" ("before 2.1")
            "Only up to the high watermark, which may be stale on a new leader. An ISR member may then lack \
             acknowledged records and still be elected."
    }
    "high-watermark-over" => replica.high_watermark_over:
        "Which replicas must have a record before it is committed, while an ISR change is pending." {
        "maximal-isr" ("since 2.7")
            "The current ISR plus the replicas that the leader has asked to add (KIP-497)."
        "committed-isr" ("never shipped")
            "Only the ISR that the controller last confirmed. A new member may lack acknowledged records. KIP-497 \
             rules this out."
    }
    "alter-response-match" => replica.alter_response_match:
        "Whether a leader can match an AlterPartition response to its request." {
        "sent-state" ("since 3.0")
            "It can, because it has only one request in flight at a time."
        "loose" ("2.7 and 2.8")
            "It cannot, and may mistake a late response for that of another request. It then commits with an ISR that \
             the controller does not have, and acknowledged records are lost (KAFKA-12686)."
    }
    "diverging-fetch" => replica.diverging_fetch:
        "Whether a Fetch from a diverging log counts as the follower's progress." {
        "ignored" ("since 2.8.1") "It does not count (KAFKA-13141)."
        "counts-as-progress" ("2.7.0 and 2.8.0")
            "It counts, so the high watermark advances past records that the follower does not have. They are lost if \
             it becomes the leader (KAFKA-13141)."
    }
    "fetch-broker-epoch" => replica.fetch_broker_epoch:
        "How a leader identifies its followers." {
        "kip-903" ("since 3.7")
            "By broker id and broker epoch, so it notices that a broker has restarted (KIP-903, KAFKA-15221)."
        "off" ("before 3.7")
            "By broker id alone. If a broker comes back with an empty disk, the leader still counts the records that \
             the previous process had fetched. The broker joins the ISR and may become the leader."
    }
    "follower-applies" => replica.follower_applies:
        "The order in which a follower applies a Fetch response that contains both a divergence and a new high \
         watermark." {
        "truncate-then-high-watermark" ("since 3.5")
            "It truncates first and takes the high watermark from the next response (KAFKA-14704)."
        "high-watermark-then-truncate" ("2.7 to 3.4")
            "It applies the high watermark first. Records that it is about to truncate look committed, and a consumer \
             that fetches from it reads them (KAFKA-14704)."
    }
    "under-min-isr" => replica.under_min_isr:
        "Whether the high watermark advances while the ISR is smaller than `min.insync.replicas`." {
        "holds" ("since 3.7")
            "It does not advance, so every committed record is on at least that many brokers (KIP-966)."
        "advances" ("before 3.7")
            "It advances. Consumers may read a record that exists on only one broker, and may be lost with that broker."
    }
    "missed-epochs" => replica.missed_epochs:
        "Whether a leader that missed some epochs still trusts the log end offsets that it previously recorded for \
         its followers." {
        "forgotten" ("never shipped")
            "It discards them, unless the new epoch immediately follows the old one. This is stricter than Kafka."
        "trusted" ("4.0 and 4.1")
            "It trusts them, although another broker may have led in between. A follower may still truncate records \
             that count as replicated (`Replica.resetReplicaState`)."
    }
    "quorum-flush" => quorum.quorum_flush:
        "Which records of a voter's metadata log count towards a majority." {
        "before-acknowledging" ("since 2.8")
            "Only the records that the voter has synced to disk (KAFKA-10533)."
        "never" ("before 2.8")
            "All records that the voter has appended. After a power loss a committed record may no longer be on a \
             majority, and a voter without it may be elected (KAFKA-10533)."
    }
    "commit-rule" => quorum.commit_rule:
        "When a new leader of the quorum may commit a record." {
        "own-epoch-record" ("since 3.0")
            "When a majority has a record of the leader's own epoch (KAFKA-12619)."
        "epoch-start" ("2.8")
            "When a majority has reached the start of the leader's epoch. This is one record too early, and a \
             committed record may be overwritten (KAFKA-12619)."
        "any-epoch" ("never shipped")
            "When a majority has the record, whatever its epoch. Another leader may still overwrite it, as figure 8 \
             of the Raft paper shows."
    }
    "pre-vote" => quorum.pre_vote:
        "Whether a voter checks that it could win an election before it increments the epoch." {
        "on" ("since 4.0") "It runs a pre-vote first (KIP-996)."
        "off" ("before 4.0")
            "It increments the epoch immediately. A voter that was disconnected deposes a healthy leader when it \
             reconnects."
    }
    "eligible-leaders" => controller.eligible_leaders:
        "Whether replicas that left the ISR when it fell below `min.insync.replicas` may still become the leader." {
        "kip-966" ("since 4.1, from 4.0 as an option") "They may, as eligible leader replicas (KIP-966)."
        "off" ("before 4.0")
            "They may not. The last replica stays in the ISR even if it fails, and is re-elected even if it has lost \
             records in a power loss."
    }
    "alter-partition-broker-epoch" => controller.alter_partition_broker_epoch:
        "Whether a request to add a replica to the ISR carries that replica's broker epoch." {
        "kip-903" ("since 3.5") "It does, and the controller rejects a stale epoch (KIP-903)."
        "off" ("before 3.5")
            "It does not. A late request may add a broker that has since lost its disk, and that broker may become \
             the leader (KAFKA-14139)."
    }
    "directory-check" => controller.directory_check:
        "Whether the controller elects a replica only if its broker still has the log directory that the replica was \
         assigned to." {
        "kip-858" ("since 3.7") "It checks the directory (KIP-858)."
        "off" ("before 3.7")
            "It does not track log directories. A broker that comes back with an empty disk may be elected immediately."
    }
    "broker-epoch-check" => controller.broker_epoch_check:
        "Whether a broker's requests must contain the epoch of its current registration." {
        "on" ("since 2.2") "They must (KIP-380)."
        "off" ("before 2.2")
            "They need not. The controller still accepts requests from a broker's previous process."
    }
    "stale-broker-epoch" => controller.stale_broker_epoch:
        "How a broker reacts if the controller has a newer registration for its id." {
        "registers-again" ("no release")
            "It registers again once it has read the other registration in the metadata. The controller rejects this \
             while another broker with that id is unfenced."
        "keeps-old-epoch" ("every release")
            "It keeps sending heartbeats with its old epoch. A slow controller may accept the previous process's \
             registration after the current one's. The broker then stays fenced until an operator restarts it."
    }
    "epoch-checkpoint-fsync" => log.epoch_checkpoint_fsync:
        "Whether `leader-epoch-checkpoint` is synced when a truncation removes entries from it." {
        "on" ("before 3.7 and since 3.9") "It is synced, as with every other change (KAFKA-16541)."
        "off" ("3.7.0, undone later")
            "It is not synced. After a power loss the file may be empty or stale. The broker then does not know which \
             epochs wrote its log, and divergence between replicas goes undetected (KAFKA-15046)."
    }
    "segment-dir-fsync" => log.segment_dir_fsync:
        "Whether syncing a new segment also syncs its directory, which makes the file's name durable." {
        "on" ("since 3.0") "It does (KAFKA-3968)."
        "off" ("before 3.0")
            "It does not. A power loss may delete a whole segment that was synced, and leave a gap in the log."
    }
    "truncation-fsync" => log.truncation_fsync:
        "Whether a truncation, by a follower or by recovery, is durable before the broker appends to the log." {
        "on" ("no release") "It is, so truncated records do not come back after a power loss."
        "off" ("every release")
            "It is not. A power loss may undo part of the truncation and leave old records between new ones. The last \
             epoch of the log is still the leader's, so no broker detects the divergence."
    }
    "first-sequence-on-empty-state" => log.first_sequence_on_empty_state:
        "Which first sequence number a leader accepts from an idempotent producer for which it has no state." {
        "any" ("2.5 to 4.4")
            "Any number (KIP-360). Two batches may be in flight to a new partition, and the leader may reject the \
             first and append the second. It then rejects the first permanently, and its records are missing."
        "zero-in-empty-log" ("since 4.5")
            "Only 0, if the log has never had a record (KAFKA-15591). If other producers have written to the log, the \
             leader still accepts any number."
        "zero" ("never shipped")
            "Always 0 (proposed as KAFKA-19880; 4.2 has it for transactions, KAFKA-18202). A producer whose state was \
             deleted along with its records starts a new epoch."
    }
    "high-watermark-checkpoint" => log.high_watermark_checkpoint:
        "Which high watermark a replica has after its broker starts." {
        "kept" ("since 0.8.2") "The one in `replication-offset-checkpoint`."
        "reset-at-start" ("before 0.8 always, before 0.8.2 if the leader was down")
            "The start of the log (KAFKA-769, KAFKA-1647). With `truncation = \"high-watermark\"` a follower then \
             deletes its whole log. If it becomes the leader, the other replicas do the same."
    }
    "duplicate-window" => log.duplicate_window:
        "How many of an idempotent producer's batches a leader remembers in order to detect duplicates." {
        "five-batches" ("since 1.0")
            "The last five, which is as many as a producer may have in flight (KAFKA-5494)."
        "last-batch" ("never shipped, but Redpanda before 21.11 did so")
            "Only the last one. If two responses are lost, the leader rejects the retry of the first batch as out of \
             order. A client that then bumps its epoch writes both batches twice."
    }
    "producer-state-retention" => log.producer_state_retention:
        "How long a leader keeps the epoch and sequence number of an idle producer." {
        "until-expiration" ("since 2.5") "For `producer.id.expiration.ms` (KIP-360, KAFKA-7190)."
        "with-records" ("before 2.5")
            "Until its last record is deleted. A producer that was fenced may then write again, and may start a \
             transaction that is never ended."
    }
    "transaction-verification" => log.transaction_verification:
        "Whether a leader checks with the transaction coordinator before it appends the first batch of a transaction." {
        "on" ("since 3.6") "It checks, and rejects a batch whose transaction is not open (KIP-890)."
        "off" ("before 3.6")
            "It does not. A batch that arrives after its transaction's marker starts a new transaction. Either that \
             one hangs and blocks `read_committed` consumers forever, or the producer's next transaction commits it \
             (KAFKA-14402)."
    }
    "transaction-version" => transactions.transaction_version:
        "The level of the cluster's `transaction.version` feature." {
        "2" ("since 4.0")
            "A producer gets a new epoch with each transaction, so a late request cannot affect the next transaction \
             (KIP-890)."
        "1" ("4.0 and later, as an option")
            "A producer keeps its epoch. A late EndTxn may commit or abort its next transaction (KAFKA-17754)."
        "0" ("0.11 to 3.9, later as an option")
            "The same as 1, except for the format of the records in `__transaction_state`."
    }
    "transaction-timeout-abort" => transactions.transaction_timeout_abort:
        "How the coordinator aborts a transaction that has timed out." {
        "new-epoch" ("since 1.0.1") "With a new epoch, so the producer is fenced (KAFKA-6119)."
        "same-epoch" ("0.11 and 1.0.0")
            "With the producer's current epoch. A slow producer does not notice the abort, and commits only the \
             records that it sends afterwards (KAFKA-6119)."
    }
    "offset-fetch" => transactions.offset_fetch:
        "How the coordinator responds to OffsetFetch while an open transaction has a pending offset for the \
         partition." {
        "require-stable" ("since 2.5")
            "With a retriable error. The consumer retries until the transaction has ended (KIP-447)."
        "last-stable" ("before 2.5")
            "With the last committed offset. A new owner of the partition may process the same records as the \
             transaction does (KAFKA-8587)."
    }
    "in-flight-limit" => producer.in_flight_limit:
        "Whether `max.in.flight.requests.per.connection=1` also limits the requests in flight per partition." {
        "per-partition" ("since 0.10")
            "It does. The producer sends one batch of a partition at a time, even if the leader changes."
        "per-connection" ("before 0.10")
            "It does not. After a leader change a batch can overtake an earlier one that is still in flight to the \
             old leader (KAFKA-3197)."
    }
    "renumbered-batches" => producer.renumbered_batches:
        "Which batches get new sequence numbers when an idempotent producer bumps its epoch to close a sequence gap." {
        "affected-partition" ("since 2.6") "Only those of the partition that has the gap (KIP-360, KAFKA-8805)."
        "all-partitions" ("librdkafka")
            "All unacknowledged batches. A leader that had already appended one of them no longer recognises it as a \
             duplicate, and appends it again (confluentinc/librdkafka#4953)."
    }
    "transaction-protocol" => producer.transaction_protocol:
        "Which protocol a producer's transactions use." {
        "cluster-version" ("since 4.0")
            "The one that the cluster's `transaction.version` selects. With version 2, each transaction has its own \
             epoch (KIP-890)."
        "v1" ("before 4.0")
            "Always version 1. A request that is delayed until the next transaction can end that one, or add records \
             to it (KAFKA-17754, KAFKA-14561)."
    }
    "offset-fencing" => producer.offset_fencing:
        "Which consumers may commit offsets in a transaction." {
        "by-generation" ("since 2.5") "Only current members of the group (KIP-447)."
        "by-producer-epoch" ("before 2.5")
            "Any consumer whose producer is not fenced. A consumer that has lost a partition can still commit, \
             although the new owner has processed the same records."
    }
    "commit-fencing" => groups.commit_fencing:
        "Which consumers may commit offsets outside a transaction." {
        "by-generation" ("since 0.9")
            "Members of the group's current generation, or any consumer if the group is empty."
        "off" ("before 0.9")
            "Any consumer. One that has lost a partition can rewind the offset that the new owner has committed."
    }
    "first-session" => groups.first_session:
        "When the session timer of a new member of a classic group starts." {
        "with-generation" ("since 2.5") "When the coordinator responds to its JoinGroup (KAFKA-9752)."
        "with-request" ("2.4.1")
            "With its next request. A member that dies while it waits for its first generation stays in the group, \
             unless `sync-timer` removes it (KAFKA-9752)."
    }
    "sync-timer" => groups.sync_timer:
        "How long a classic group waits for a member's SyncGroup." {
        "rebalance-timeout" ("since 3.0") "For the rebalance timeout, after which it removes the member (KAFKA-12890)."
        "none" ("before 3.0")
            "For as long as the member's session lasts. If the session never expires, the rebalance never completes \
             (KAFKA-12890)."
    }
    "offset-expiry" => groups.offset_expiry:
        "When `offsets.retention.minutes` starts to count for the offsets of a classic group." {
        "from-group-empty" ("since 2.1") "When the last member leaves (KIP-211)."
        "from-commit" ("before 2.1")
            "At each commit. A running group loses the offset of a partition that receives no records (KAFKA-4682)."
    }
    "owned-partitions" => consumer.owned_partitions:
        "Whose reports of owned partitions the `cooperative-sticky` assignor trusts." {
        "per-partition-generation" ("since 3.6")
            "Those of all members. If two claim a partition, the one with the later generation wins (KAFKA-14639)."
        "max-generation-only" ("before 3.6")
            "Only those of members in the latest generation. The partitions of a member that missed it can be \
             reassigned before it has revoked them (KAFKA-14639)."
    }
    "late-stored-offsets" => consumer.late_stored_offsets:
        "What librdkafka does with an offset that a program stores for a partition that was revoked." {
        "rejected" ("librdkafka since 1.9") "It rejects the offset."
        "kept" ("librdkafka before 1.9")
            "It keeps the offset, and commits it if the partition is assigned to it again. That undoes the commits of \
             the intervening owners."
    }
    "truncation-detection" => consumer.truncation_detection:
        "Whether a consumer validates its position against a new leader's log." {
        "kip-320" ("since 2.3") "It does, and rewinds to the point where the logs diverge (KIP-320)."
        "off" ("before 2.3")
            "It does not. If the log was truncated and has grown again, it skips the new records before its position \
             (KAFKA-7747)."
    }
};
