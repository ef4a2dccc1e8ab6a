//! The space of what a program's environment may legally do. Rounds, coverage and the reference page come from this table.

use std::{fmt, str::FromStr};

use retrial_plan::Span;

/// The part of the environment that a fault varies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Dimension {
    Input,
    Process,
    Peers,
    Network,
    Kafka,
}

impl Dimension {
    pub const ALL: [Self; 5] =
        [Self::Input, Self::Process, Self::Peers, Self::Network, Self::Kafka];
}

/// The points at which a fault is worth a round. Points at which it would have the same result share one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Aim {
    Topic,
    Fetch,
    Request,
    Route,
    Bulk,
    Peer,
    Response,
    Read,
    Write,
    Send,
    Append,
    CommitRequest,
    Commit,
    EarlyCommit,
    Transaction,
    Recovery,
    Failure,
    Work,
}

impl Aim {
    fn text(self) -> &'static str {
        match self {
            Aim::Topic => "in each input topic",
            Aim::Fetch => "after a fetch",
            Aim::Request => "before each kind of request",
            Aim::Route => {
                "before each kind of request to a service, and one request to each server"
            }
            Aim::Bulk => "before a bulk request to Elasticsearch",
            Aim::Peer => "before one request to each peer",
            Aim::Response => "before the response to each kind of write",
            Aim::Read => "after each kind of read, if several records write one entry",
            Aim::Write => "after each local write",
            Aim::Send => "at a send to each topic",
            Aim::Append => "before the response to a send",
            Aim::CommitRequest => "at a commit request",
            Aim::Commit => "before the response to a commit",
            Aim::EarlyCommit => "after a commit that passes unfinished work",
            Aim::Transaction => "after adding offsets to a transaction",
            Aim::Recovery => "at each step of a recovery",
            Aim::Failure => "after a failed send or an abort",
            Aim::Work => "during a record's work",
        }
    }
}

/// How long a fault lasts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Length {
    /// The fault has no duration, or one of its own.
    Own,
    OneRequest,
    /// One request for each of several HTTP statuses. No retry fails.
    EachStatus,
    /// It outlasts a broker's session (9 s) and most retries with a backoff.
    Seconds,
    /// It outlasts `request.timeout.ms` (30 s), the usual timeouts of HTTP clients, and a JVM's DNS cache.
    Timeouts,
    Session,
    PollInterval,
    /// Until the program gives up, so that no retry count outlasts it.
    Patience,
    /// Chosen at random, by `--for`.
    Of(Span),
}

impl Length {
    /// Returns its time, unless that depends on the program.
    pub fn time(self) -> Option<Span> {
        match self {
            Length::Own | Length::OneRequest => Some(Span::from_millis(1_000)),
            Length::Seconds => Some(Span::from_millis(12_000)),
            Length::Timeouts | Length::EachStatus => Some(Span::from_millis(35_000)),
            Length::Of(time) => Some(time),
            Length::Session | Length::PollInterval | Length::Patience => None,
        }
    }

    /// True if it takes virtual minutes.
    pub fn is_long(self) -> bool {
        matches!(self, Length::PollInterval | Length::Patience)
    }
}

/// Writes it as the end of a phrase, with a leading space.
impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Length::Own => Ok(()),
            Length::OneRequest => f.write_str(" for one request"),
            Length::EachStatus => f.write_str(" for one request with each status"),
            Length::Session => f.write_str(" past the session timeout"),
            Length::PollInterval => f.write_str(" past the poll interval"),
            Length::Patience => f.write_str(" until the program gives up"),
            _ => write!(f, " for {}", self.time().unwrap_or_default()),
        }
    }
}

/// A record or a request that a source sends once in each pass.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Sample {
    /// Its index among the samples of its source.
    pub index: u64,
    /// The index of that source among all.
    pub source: usize,
}

/// How the input of a round arrives.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Load {
    /// Several records of each partition at once, and then a few more one by one.
    Burst,
    /// One by one.
    Trickle,
    /// One by one, for longer than the usual interval of auto-commit.
    Steady,
    /// It ends with this sample, from which the fault's point is counted. So no other record overwrites, removes or resumes what the
    /// fault leaves.
    Until(Sample),
    /// One pass over the samples at once, and at least two records of each source. A failure may hold up the rest of their batch, and no other follows.
    Batch,
    /// The first records of several stories before the fault, their second ones as it hits, and the rest later.
    Interleaved,
    /// All records of the serial run at once.
    Whole,
}

impl Load {
    /// True if it ends with the record or the batch that meets the fault.
    pub fn ends_at_fault(self) -> bool {
        matches!(self, Load::Until(_) | Load::Batch)
    }
}

macro_rules! space {
    ($($name:ident $id:literal $dimension:ident $load:ident $text:literal { $($length:ident: $($aim:ident)+),+ })*) => {
        /// Something that happens to a service in production. The likeliest come first.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Fault {
            $(#[doc = $text] $name,)*
        }

        const TABLE: &[Entry] = &[$(Entry {
            fault: Fault::$name,
            id: $id,
            dimension: Dimension::$dimension,
            load: Load::$load,
            text: $text,
            aims: &[$($((Length::$length, Aim::$aim),)+)+],
        },)*];
    };
}

/// One row of the table.
pub(crate) struct Entry {
    pub fault: Fault,
    /// Its name for `--only` and `--skip`.
    pub id: &'static str,
    pub dimension: Dimension,
    pub load: Load,
    text: &'static str,
    pub aims: &'static [(Length, Aim)],
}

space! {
    FirstKill "first-kill" Process Burst "SIGKILL before the first commit" { Own: Fetch }
    Kill "kill" Process Burst "SIGKILL" { Own: Response Write Send Append Commit EarlyCommit Transaction Failure }
    Terminate "terminate" Process Burst "SIGTERM" { Own: Fetch Work Recovery }
    Error "error" Peers Burst "an error response" { OneRequest: Request }
    Unavailable "unavailable" Peers Burst "503 Service Unavailable" { Seconds: Request, Patience: Request }
    Reset "reset" Network Burst "a connection reset" { Own: Fetch Request Response Send Append CommitRequest Commit Recovery }
    Refuse "refuse" Peers Burst "a peer that is down" { Seconds: Route, Patience: Peer }
    Flaky "flaky" Peers Burst "an error for the first attempt of each request" { Timeouts: Request }
    Throttle "throttle" Peers Burst "429 Too Many Requests" { Seconds: Request }
    BulkItem "bulk-item" Peers Burst "failed items in a bulk response with status 200" { OneRequest: Bulk, Patience: Bulk }
    Hang "hang" Peers Burst "a delayed response" { Timeouts: Route Append Commit, PollInterval: Work }
    RollingDeploy "deploy" Process Steady "a rolling deployment" { Own: Work }
    Rebalance "rebalance" Process Burst "a member that leaves and joins" { Own: Fetch }
    Handover "handover" Process Burst "partitions that leave a member and return" { Own: Work }
    KillInOutage "kill-in-outage" Process Burst "SIGKILL during an outage" { Own: Peer Send }
    TerminateInOutage "terminate-in-outage" Process Burst "SIGTERM during an outage" { Own: Peer Send }
    RebalanceInOutage "rebalance-in-outage" Process Burst "a rebalance during an outage" { Own: Peer Send }
    HandoverInOutage "handover-in-outage" Process Burst "partitions that leave a member and return during an outage" { Own: Peer Send }
    Pause "pause" Process Burst "a pause" { Session: Work Read CommitRequest Transaction, PollInterval: Work }
    Malformed "malformed" Input Burst "a malformed record" { Own: Topic }
    Unusual "unusual" Input Burst "an unusual record" { Own: Topic }
    Duplicate "duplicate" Input Burst "a duplicate record" { Own: Topic }
    LargeRecord "large-record" Input Burst "a large record" { Own: Topic }
    HotKey "hot-key" Input Burst "a hot key" { Own: Topic }
    Backlog "backlog" Input Burst "a backlog" { Own: Topic }
    Lag "lag" Input Burst "a topic that lags behind the others" { Own: Topic }
    MissingKey "missing-key" Input Burst "a record without a key" { Own: Topic }
    Tombstone "tombstone" Input Burst "a tombstone" { Own: Topic }
    Reject "reject" Peers Burst "a permanent 422 for one request" { Own: Response }
    Overtake "overtake" Peers Trickle "a transaction that commits after a later one" { Own: Peer }
    Freeze "freeze" Peers Burst "a peer that hangs and then reboots" { Own: Route }
    FullDisk "full-disk" Process Trickle "a full disk" { Seconds: Write }
    Clock "clock" Process Trickle "a clock that jumps back and forth" { Own: Work }
    IdleReset "idle-reset" Network Burst "a connection reset while idle" { Own: Work }
    Blackhole "blackhole" Network Burst "connections to brokers that silently die" { Own: Fetch Append }
    Dns "dns" Network Burst "a DNS failure" { Timeouts: Work }
    Unreachable "unreachable" Network Trickle "unreachable brokers" { Session: Work, Patience: Send }
    Offline "offline" Kafka Trickle "an unavailable output partition" { Timeouts: Send, Patience: Send }
    RejectRecords "reject-records" Kafka Trickle "a topic that rejects records" { Seconds: Send, Patience: Send }
    LeaderMove "leader-move" Kafka Trickle "a leader that moves" { Own: Fetch Append }
    LeaderStop "leader-stop" Kafka Trickle "a leader shutdown" { Seconds: Fetch Append }
    LeaderCrash "leader-crash" Kafka Trickle "a leader crash" { Seconds: Fetch Append }
    CoordinatorStop "coordinator-stop" Kafka Trickle "a coordinator shutdown" { Seconds: CommitRequest }
    CoordinatorCrash "coordinator-crash" Kafka Trickle "a coordinator crash" { Seconds: CommitRequest Recovery }
    LeaderIsolated "leader-isolated" Kafka Trickle "a leader crash before replication" { Seconds: Append }
    FollowersPaused "followers-pause" Kafka Trickle "stalled followers" { Timeouts: Append }
    FollowersStop "followers-stop" Kafka Trickle "too few in-sync replicas" { Seconds: Append }
    BrokerDisk "broker-disk" Kafka Trickle "a broker's failing disk" { Seconds: Fetch Append }
    ClusterOutage "cluster-outage" Kafka Trickle "a crash of all brokers" { Seconds: Work }
    StartInOutage "start-in-outage" Kafka Trickle "a start while all brokers are down" { Own: Work }
    StartOffline "start-offline" Kafka Trickle "a start while an input partition is unavailable" { Timeouts: Fetch }
    PowerLoss "power-loss" Process Burst "a power loss" { Own: Commit Work }
    PeerPowerLoss "peer-power-loss" Peers Trickle "a power loss of the database" { Own: Peer }
    Transactions "transactions" Input Burst "transactions, some aborted" { Own: Topic }
    Compaction "compaction" Input Burst "compaction" { Own: Topic }
    Retention "retention" Input Burst "retention that passes the committed offsets" { Own: Topic }
    AddPartitions "add-partitions" Input Burst "added partitions" { Own: Topic }
    Rewind "rewind" Input Burst "an operator who resets the group's offsets to the beginning" { Own: Topic }
    RecreateTopic "recreate-topic" Input Burst "an operator who recreates the topic" { Own: Topic }
}

impl Fault {
    /// Returns its name in `--only` and `--skip`.
    pub fn id(self) -> &'static str {
        self.entry().id
    }

    pub(crate) fn all() -> impl Iterator<Item = Fault> {
        TABLE.iter().map(|it| it.fault)
    }

    pub(crate) fn entry(self) -> &'static Entry {
        &TABLE[self as usize]
    }

    /// Returns the table in Markdown, one section for each dimension.
    pub fn reference() -> String {
        let mut text = String::new();
        for dimension in Dimension::ALL {
            text += &format!("\n## {dimension:?}\n\n| name | fault | when |\n|---|---|---|\n");
            for entry in TABLE.iter().filter(|it| it.dimension == dimension) {
                for aims in entry.aims.chunk_by(|a, b| a.0 == b.0) {
                    let points: Vec<_> = aims.iter().map(|it| it.1.text()).collect();
                    text += &format!(
                        "| `{}` | {}{} | {} |\n",
                        entry.id,
                        entry.text,
                        aims[0].0,
                        points.join("; ")
                    );
                }
            }
        }
        text
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.entry().text)
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let ids = || TABLE.iter().map(|it| it.id).collect::<Vec<_>>().join(", ");
        Fault::all()
            .find(|it| it.entry().id == text)
            .ok_or_else(|| format!("expected one of {}", ids()))
    }
}

/// Returns `SIGKILL`, `a slow response and then SIGKILL`, or `no fault`.
pub(crate) fn condition(faults: &[Fault]) -> String {
    let faults: Vec<String> = faults.iter().map(Fault::to_string).collect();
    if faults.is_empty() { "no fault at all".to_owned() } else { faults.join(" and then ") }
}

/// True if the first faults are among the second.
pub(crate) fn is_part(part: &[Fault], whole: &[Fault]) -> bool {
    part.len() <= whole.len() && part.iter().all(|fault| whole.contains(fault))
}

/// Adds these faults to a list of conditions, which keeps none that has another as a part.
pub(crate) fn add_condition(conditions: &mut Vec<Vec<Fault>>, faults: Vec<Fault>) {
    if !conditions.iter().any(|known| is_part(known, &faults)) {
        conditions.retain(|known| !is_part(&faults, known));
        conditions.push(faults);
    }
}
