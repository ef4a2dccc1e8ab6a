//! The programs that use the cluster: producers, consumer groups and readers.

use std::{borrow::Cow, fmt};

use indexmap::IndexMap;
use retrial_types::TopicPartition;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{MapAccess, value::MapAccessDeserializer};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::settings::{
    consumer_settings, group_settings, member_settings, producer_settings, settings, some_settings,
};
use super::written::{Written, written};
use super::{
    ClientLibrary, Command, ConfigMap, Effects, Environment, EventName, RecordAt, Span, SpanRange,
    expect::records, trigger::one,
};

/// A text for each record or member: `{i}` is its number, `{i%4}` the remainder.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(inline)]
pub struct TextTemplate(pub String);

/// The number of the record.
impl Default for TextTemplate {
    fn default() -> Self {
        TextTemplate("{i}".to_owned())
    }
}

impl TextTemplate {
    /// Returns the first unknown placeholder: a word in braces such as `{key}`. Braces around other text, as in JSON,
    /// are text.
    pub fn unknown_placeholder(&self) -> Option<&str> {
        self.0.split('{').skip(1).find_map(|after| {
            let (inside, _) = after.split_once('}')?;
            let is_word = inside
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "_%.-".contains(letter));
            let is_placeholder = is_word && !inside.is_empty();
            (is_placeholder && number(inside, 0).is_none()).then_some(inside)
        })
    }

    /// Returns the template with the UUID of a producer's record `i` in place of `{uuid}`.
    pub fn with_uuid(&self, producer: &str, i: u64) -> Cow<'_, Self> {
        if !self.0.contains("{uuid}") {
            return Cow::Borrowed(self);
        }
        let hash = xxh3_128_with_seed(producer.as_bytes(), i);
        let uuid = uuid::Builder::from_random_bytes(hash.to_be_bytes()).into_uuid();
        Cow::Owned(TextTemplate(self.0.replace("{uuid}", &uuid.to_string())))
    }

    /// Returns the text of record `i`.
    pub fn render(&self, i: u64) -> String {
        let mut text = String::with_capacity(self.0.len() + 8);
        let mut rest = self.0.as_str();
        while let Some((before, after)) = split(rest, b'{') {
            text.push_str(before);
            match split(after, b'}').and_then(|(inside, tail)| Some((number(inside, i)?, tail))) {
                Some((number, tail)) => {
                    text.push_str(&number.to_string());
                    rest = tail;
                }
                None => {
                    text.push('{');
                    rest = after;
                }
            }
        }
        text + rest
    }
}

/// Splits a text at the first such letter. In a short text this takes half the time of `split_once`.
fn split(text: &str, letter: u8) -> Option<(&str, &str)> {
    let at = text.as_bytes().iter().position(|byte| *byte == letter)?;
    Some((&text[..at], &text[at + 1..]))
}

/// Returns the value of `i` or `i%N`, and `None` for any other text.
fn number(inside: &str, i: u64) -> Option<u64> {
    match inside.strip_prefix('i')? {
        "" => Some(i),
        remainder => i.checked_rem(remainder.strip_prefix('%')?.parse().ok()?),
    }
}

/// When an actor starts: `"500ms"`, `{ when = "done", of = "shop" }`, or `"by-step"`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Start {
    /// At this time since the trial began.
    At(Span),
    /// On that actor's `count`-th event of that name.
    When { event: EventName, of: String, count: u64 },
    /// Only when a step starts it.
    ByStep,
}

impl Default for Start {
    fn default() -> Self {
        Start::At(Span::default())
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StartWhen {
    when: EventName,
    of: String,
    #[serde(default = "one")]
    count: u64,
}

impl Written for Start {
    const EXPECTED: &'static str =
        "a time like \"500ms\", \"by-step\", or { when = \"done\", of = \"shop\" }";

    fn from_text(text: &str) -> Result<Self, String> {
        Ok(if text == "by-step" { Start::ByStep } else { Start::At(text.parse()?) })
    }

    fn from_table<'de, A: MapAccess<'de>>(map: A) -> Result<Self, A::Error> {
        let StartWhen { when, of, count } =
            StartWhen::deserialize(MapAccessDeserializer::new(map))?;
        Ok(Start::When { event: when, of, count })
    }
}

written!(Start, schemars::json_schema!({ "type": ["string", "object"] }));

impl Serialize for Start {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Start::At(at) => at.serialize(serializer),
            Start::ByStep => serializer.serialize_str("by-step"),
            Start::When { event: when, of, count } => {
                StartWhen { when: *when, of: of.clone(), count: *count }.serialize(serializer)
            }
        }
    }
}

/// A program with a producer.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ProducerPlan {
    /// A real program in place of a simulated producer: ["python3", "shop.py"]. It finds the files beside the scenario, and
    /// the brokers in KAFKA_BOOTSTRAP_SERVERS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<Command>,
    /// Environment variables of the program. {member} is its machine's name, and {i} its number.
    #[serde(default, skip_serializing_if = "Environment::is_empty")]
    pub env: Environment,
    /// The topic that it sends to.
    pub topic: String,
    /// The number of records that it sends.
    pub records: u64,
    /// Time between two sends.
    #[serde(default)]
    pub every: SpanRange,
    /// Key of each record; {i} is its number, {i%4} the remainder, and {uuid} an id that no other record has.
    pub key: Option<TextTemplate>,
    /// Value of each record, with the same placeholders.
    #[serde(default)]
    pub value: TextTemplate,
    /// True if its records have no value. On a compacted topic such a record, a tombstone, deletes its key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tombstones: bool,
    /// The partition, instead of the partitioner's choice.
    pub partition: Option<i32>,
    /// The client library that it behaves like.
    #[serde(default)]
    #[schemars(schema_with = "client_library")]
    pub client: ClientLibrary,
    /// A time, { when = "done", of = "shop" }, or "by-step".
    #[serde(default)]
    pub start: Start,
    /// The program around the client.
    #[serde(default)]
    pub app: ProducerApp,
    /// Producer settings by Kafka's names.
    #[serde(default, deserialize_with = "settings")]
    #[schemars(schema_with = "producer_settings")]
    pub config: ConfigMap,
}

/// The program around a producer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ProducerApp {
    /// True if it calls flush() at the end.
    pub flush: bool,
    /// The time after which flush() returns with records that are not sent: "2s". Without it, flush() waits for all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flush_timeout: Option<Span>,
    /// Whether it waits for each send.
    #[serde(rename = "await")]
    pub await_send: AwaitSend,
    /// The reaction to a failed send.
    pub on_error: OnSendError,
    /// The end of the program.
    pub exit: ProducerExit,
    /// The number of records in a transaction, for a producer with a transactional.id.
    #[serde(skip_serializing_if = "is_single")]
    pub records_per_transaction: u64,
    /// With 3, the program aborts every third transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub abort_every: Option<u64>,
    /// If an error ends the program, a supervisor starts it again after this time: "1s".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_after: Option<Span>,
}

fn is_single(records: &u64) -> bool {
    *records == 1
}

impl Default for ProducerApp {
    fn default() -> Self {
        ProducerApp {
            flush: true,
            flush_timeout: None,
            await_send: AwaitSend::None,
            on_error: OnSendError::Ignore,
            exit: ProducerExit::Close,
            records_per_transaction: 1,
            abort_every: None,
            restart_after: None,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum AwaitSend {
    /// The program waits for the result of each send before the next one.
    Each,
    /// The program does not wait.
    None,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum OnSendError {
    /// The program ignores the results of its sends.
    Ignore,
    /// The program stops sending after the first failed send.
    Stop,
    /// The program sends the record again. This is a new send, so idempotence does not recognise it.
    Resend,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum ProducerExit {
    /// The program calls close(), which first sends all records in the buffer.
    Close,
    /// The program ends without flush() or close(). The records in the buffer are never sent, and a transaction that
    /// has not got all of its records stays open.
    Abandon,
}

/// A consumer group.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct GroupPlan {
    /// A real program that each member runs, in place of a simulated consumer: ["python3", "billing.py"]. It finds the
    /// files beside the scenario, and the brokers in KAFKA_BOOTSTRAP_SERVERS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<Command>,
    /// Environment variables of the program. {member} is its machine's name, with - for /, and {i} its number.
    #[serde(default, skip_serializing_if = "Environment::is_empty")]
    pub env: Environment,
    /// How the program shows that it has processed a record: { line = "charged {record}" }, { topic = "invoices" } or
    /// { call = "POST http://payments/charges" }. In a list of effects, a record needs all of them, or one with
    /// alternative = true. A record that the program sends on to a topic that it consumes itself, such as a retry topic,
    /// stays the same piece of work.
    ///
    /// An effect names the received records whose id it contains. An id is the record's place (orders-0@17), its whole
    /// value, or a field of its key or value that is different in each record of the topic. Fields are the values in
    /// JSON, the words of other text, and the strings and integers that binary values show without a schema. An id with
    /// letters and digits, like order-3 or a UUID, counts anywhere. A number or a plain word could be anything, so it
    /// counts only if it stands alone or under the id's name ({"id": 3}, order_id=3, "ids": [3, 4]); if the records have a
    /// field named `id` or after their topic, no other number counts. Several ids side by side are a batch. Its
    /// records are done in that order, and an element that is twice in a list counts twice.
    ///
    /// A second effect of one kind for a record is a repetition, even with another timestamp, counter or UUID. If two
    /// effects for one delivery differ in a plain word or in a code from the record, they may be parts of the work, such
    /// as line items, and the verdicts are unknown. Parts that differ only in numbers look like a repetition. For such a
    /// program, choose an effect that it has once for each record.
    ///
    /// If an effect names no record, or can be read in two ways, the verdicts about the group's work are unknown. Then put
    /// {uuid} into the value and into the effect, or name the field with the key `id`. That key is needed if a second field
    /// always has the id of a received record too, as in {"id": 7, "source": 8}. The verdicts are also unknown if {*}
    /// matches words that may mean a failure, as in "ERROR not charged 4" beside "INFO charged 3".
    #[serde(default, skip_serializing_if = "Effects::is_empty")]
    pub effect: Effects,
    /// The topics that the group subscribes to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub topics: Vec<String>,
    /// A regular expression in place of `topics`: "orders-.*". The group reads each topic whose whole name matches, also
    /// if a step creates it. Classic members look for such topics every metadata.max.age.ms, and kafkajs only when it
    /// starts. With group.protocol = "consumer" the coordinator looks for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pattern: Option<String>,
    /// Makes it a share group (KIP-932), a queue: its members read the same partitions, and acknowledge single records.
    /// The table has the settings of the group itself, by Kafka's names.
    #[serde(default, deserialize_with = "some_settings", skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "group_settings")]
    pub share: Option<ConfigMap>,
    /// The machine names of the members: `billing/1`, `billing/2`. A file has their number, or a list of names.
    #[schemars(schema_with = "members")]
    pub members: Vec<String>,
    /// The client library that its members behave like.
    #[serde(default)]
    #[schemars(schema_with = "client_library")]
    pub client: ClientLibrary,
    /// A time, { when = "done", of = "shop" }, or "by-step".
    #[serde(default)]
    pub start: Start,
    /// The program around the client.
    #[serde(default)]
    pub app: App,
    /// The producer that each member has as well.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub producer: Option<MemberProducer>,
    /// Settings of every member; {i} is the member's number.
    #[serde(default, deserialize_with = "settings")]
    #[schemars(schema_with = "consumer_settings")]
    pub config: ConfigMap,
    /// Settings of single members, by name. They override the group's.
    #[serde(default, rename = "member", skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(schema_with = "member_settings")]
    pub member_config: IndexMap<String, MemberPlan>,
}

/// The producer of a group's member, for `effect = "produce"` and for transactions.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct MemberProducer {
    /// The topic that it sends to.
    pub topic: String,
    /// Producer settings by Kafka's names. {i} is the member's number. In transactional.id, {start} is the number of the
    /// process: each restart then has an id of its own.
    #[serde(default, deserialize_with = "settings")]
    #[schemars(schema_with = "producer_settings")]
    pub config: ConfigMap,
}

/// The settings of one member.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberPlan {
    /// Consumer settings by Kafka's names.
    #[serde(default, deserialize_with = "settings")]
    pub config: ConfigMap,
}

/// A consumer that calls `assign()` and `seek()` and is no member of a group.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ReaderPlan {
    /// The partitions that it reads: orders-0.
    #[schemars(with = "Vec<String>")]
    pub assign: Vec<TopicPartition>,
    /// The offset at which it starts: "beginning", "end", a number, a time of the trial like "90s", or a table by
    /// partition.
    #[serde(default)]
    #[schemars(schema_with = "anything")]
    pub seek: IndexMap<TopicPartition, SeekTo>,
    /// The group for which it commits offsets.
    pub group_id: Option<String>,
    /// The client library that it behaves like.
    #[serde(default)]
    #[schemars(schema_with = "client_library")]
    pub client: ClientLibrary,
    /// A time, { when = "done", of = "shop" }, or "by-step".
    #[serde(default)]
    pub start: Start,
    /// The program around the client.
    #[serde(default)]
    pub app: App,
    /// Consumer settings by Kafka's names.
    #[serde(default, deserialize_with = "settings")]
    #[schemars(schema_with = "consumer_settings")]
    pub config: ConfigMap,
}

/// An offset, one end of the log, or the first record since a time of the trial: `2`, `"beginning"`, `"end"`, `"90s"`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum SeekTo {
    Beginning,
    End,
    Offset(i64),
    /// The first record whose timestamp is not before this time, or the end of the log.
    Time(Span),
}

impl Written for SeekTo {
    const EXPECTED: &'static str =
        "an offset, \"beginning\", \"end\", or a time of the trial like \"90s\"";

    fn from_text(text: &str) -> Result<Self, String> {
        match text {
            "beginning" => Ok(SeekTo::Beginning),
            "end" => Ok(SeekTo::End),
            time => match time.parse() {
                Ok(time) => Ok(SeekTo::Time(time)),
                Err(_) => Err(format!("expected {}, found text", Self::EXPECTED)),
            },
        }
    }

    fn from_number(offset: i64) -> Option<Self> {
        (offset >= 0).then_some(SeekTo::Offset(offset))
    }
}

written!(SeekTo, schemars::json_schema!({ "type": ["integer", "string"] }));

impl fmt::Display for SeekTo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SeekTo::Beginning => f.write_str("beginning"),
            SeekTo::End => f.write_str("end"),
            SeekTo::Offset(offset) => offset.fmt(f),
            SeekTo::Time(time) => write!(f, "{time}"),
        }
    }
}

impl Serialize for SeekTo {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            SeekTo::Offset(offset) => serializer.serialize_i64(*offset),
            end => serializer.collect_str(end),
        }
    }
}

/// The program around a consumer.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct App {
    /// The calls of the loop, in order. They decide the delivery semantics.
    #[serde(rename = "loop")]
    pub steps: Vec<LoopStep>,
    /// Time that the handler takes for a record.
    pub process: SpanRange,
    /// The number of tasks that process handed-off records.
    #[serde(skip_serializing_if = "is_one")]
    pub workers: u32,
    /// The effect of a processed record.
    pub effect: EffectKind,
    /// The reaction of the loop when a call or the handler fails.
    pub on_error: OnError,
    /// With on-error = "retry": how often the handler tries a record before the loop goes on with the next one. Without
    /// it, it tries for ever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub attempts: Option<u32>,
    /// Records on which the handler fails every time: orders-0@3.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "records")]
    pub fails_on: Vec<RecordAt>,
    /// The records or the time between two commits of the loop: 100, or "5s". Without it, the loop commits each time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_every: Option<CommitEvery>,
    /// True if it commits before close(), even after an error.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub commit_on_close: bool,
    /// If an error ends the program, a supervisor starts it again after this time: "1s".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_after: Option<Span>,
}

fn is_one(workers: &u32) -> bool {
    *workers == 1
}

impl Default for App {
    fn default() -> Self {
        App {
            steps: vec![LoopStep::Poll, LoopStep::Process],
            process: SpanRange::default(),
            workers: 1,
            effect: EffectKind::Append,
            on_error: OnError::Crash,
            attempts: None,
            fails_on: Vec::new(),
            commit_every: None,
            commit_on_close: false,
            restart_after: None,
        }
    }
}

/// The least number of records, or the least time, between two commits of one member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum CommitEvery {
    Records(u64),
    Time(Span),
}

impl Written for CommitEvery {
    const EXPECTED: &'static str = "a number of records, or a time like \"5s\"";

    fn from_text(text: &str) -> Result<Self, String> {
        Ok(CommitEvery::Time(text.parse()?))
    }

    fn from_number(records: i64) -> Option<Self> {
        (records > 0).then_some(CommitEvery::Records(records.unsigned_abs()))
    }
}

written!(CommitEvery, schemars::json_schema!({ "type": ["integer", "string"] }));

impl Serialize for CommitEvery {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            CommitEvery::Records(records) => serializer.serialize_u64(*records),
            CommitEvery::Time(time) => time.serialize(serializer),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum LoopStep {
    /// Calls poll(), which returns a batch of records, or one record in librdkafka.
    Poll,
    /// Takes the next record of `for record in consumer`. For kafka-python only.
    Next,
    /// Processes all records of the batch, one after the other.
    Process,
    /// Calls commitSync(), which covers all records that the client has returned.
    Commit,
    /// Calls commitAsync(), which covers the same records. The loop does not wait for the answer.
    CommitAsync,
    /// In the loop over the batch: processes a record, then calls commit(), which covers the whole batch.
    #[serde(rename = "process+commit")]
    ProcessThenCommit,
    /// In the loop over the batch: processes a record, then commits its offset + 1.
    #[serde(rename = "process+commit-record")]
    ProcessThenCommitRecord,
    /// Processes the batch in another task. Meanwhile the loop polls on with its partitions paused, so a handler may take
    /// longer than max.poll.interval.ms.
    ProcessWhilePolling,
    /// Counts the batch as done, so that the next commit covers it. For librdkafka with enable.auto.offset.store=false.
    StoreOffsets,
    /// The handler gets the whole batch at once (`eachBatch`): if it fails, the whole batch comes again. For kafkajs only.
    ProcessBatch,
    /// Gives the batch to worker tasks and polls again. A commit may then cover unfinished records.
    HandOff,
    /// Calls beginTransaction() of the member's producer.
    BeginTransaction,
    /// Calls sendOffsetsToTransaction() with the offsets behind the batch. They are committed with the transaction.
    SendOffsets,
    /// Calls commitTransaction().
    CommitTransaction,
}

impl LoopStep {
    /// True if the step commits offsets, by itself or in a transaction.
    pub fn commits(self) -> bool {
        use LoopStep::*;
        matches!(
            self,
            Commit | CommitAsync | ProcessThenCommit | ProcessThenCommitRecord | SendOffsets
        )
    }

    /// True if the step is a call of a transactional producer.
    pub fn is_transactional(self) -> bool {
        use LoopStep::{BeginTransaction, CommitTransaction, SendOffsets};
        matches!(self, BeginTransaction | SendOffsets | CommitTransaction)
    }
}

/// The effect of a processed record in the sink.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EffectKind {
    /// Each processing adds an entry to the sink, so a repetition is visible.
    Append,
    /// The sink has one entry for each topic, partition and offset. A repetition overwrites it.
    Upsert,
    /// The member's producer sends a record. In a transaction, the effect counts once the transaction is committed.
    Produce,
    /// Processing has no effect.
    None,
}

/// The reaction of the loop when a call of the client or the handler fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OnError {
    /// The process dies without closing its client.
    Crash,
    /// The program calls close() and ends. With auto-commit, close() commits all returned records.
    Close,
    /// The loop goes on with the next record.
    Skip,
    /// The loop tries the same again. kafkajs does so by itself: five times, with longer and longer pauses, and then it
    /// joins its group again.
    Retry,
    /// The program logs the error and polls again, as many programs do.
    PollAgain,
    /// The program calls abortTransaction(), moves the consumer back to the committed offsets, and polls again. A fatal
    /// error, such as fencing, ends the process.
    Abort,
    /// The same, but the consumer goes on behind the records of the aborted transaction.
    AbortWithoutRewind,
    /// A member of a share group releases the record, so that it is delivered again, and goes on with the next one.
    Release,
    /// A member of a share group rejects the record, so that it is never delivered again, and goes on with the next one.
    Reject,
}

fn anything(_: &mut SchemaGenerator) -> Schema {
    json_schema!({})
}

fn members(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": ["integer", "array"] })
}

/// [`ClientLibrary`] belongs to the clients, which have no schemas.
fn client_library(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "$ref": "#/$defs/ClientLibrary" })
}

#[cfg(test)]
mod tests {
    use super::TextTemplate;

    #[test]
    fn a_template_knows_the_record_number_and_its_remainder() {
        let text = |template: &str| TextTemplate(template.into()).render(9);
        assert_eq!(text("user-{i%4}-{i}"), "user-1-9");
        assert_eq!(text("{\"id\": {i}}"), "{\"id\": 9}");
    }

    #[test]
    fn a_uuid_depends_on_the_producer_and_the_number_only() {
        let template = TextTemplate("{uuid}".into());
        let text = |producer, i| template.with_uuid(producer, i).render(i);
        assert_eq!(text("shop", 1), text("shop", 1));
        assert_ne!(text("shop", 1), text("shop", 2));
        assert_ne!(text("shop", 1), text("web", 1));
        assert_eq!(uuid::Uuid::parse_str(&text("shop", 1)).unwrap().get_version_num(), 4);
    }

    #[test]
    fn an_unknown_placeholder_is_found() {
        let unknown =
            |template: &str| TextTemplate(template.into()).unknown_placeholder().map(str::to_owned);
        assert_eq!(unknown("{i} {key}"), Some("key".to_owned()));
        assert_eq!(unknown("{i%0}"), Some("i%0".to_owned()));
        assert_eq!(unknown("{\"id\": {i%3}, \"tags\": {}}"), None);
    }
}
