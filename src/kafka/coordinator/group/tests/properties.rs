//! The coordinator under random operations. Clients join, sync, send heartbeats, leave and commit at any time; appends
//! are slow or fail, and time jumps.

use proptest::{collection::vec, prelude::*};
use retrial_env::WallTime;

use super::*;
use super::{
    super::{AppendToken, Caller, Effect, GroupState, Now, Request, RequestToken},
    driver::{assignment, config, in_transaction, marker, subscription},
};
use crate::tests::{Handler, at, replay};

const CLIENTS: usize = 5;

/// Returns the generation that the change began. One without members has its assignment at once.
fn begun(change: &GroupChange) -> Option<i32> {
    match change {
        GroupChange::GenerationFormed { generation, .. } => Some(*generation),
        GroupChange::Generation { generation, members, .. } if members.is_empty() => {
            Some(*generation)
        }
        _ => None,
    }
}

#[derive(Clone, Debug)]
enum Step {
    Join(usize, Subscription),
    Sync(usize),
    Beat(usize),
    Leave(usize),
    Commit(usize, i64),
    /// A commit in the transaction of the client's producer.
    CommitInTransaction(usize, i64),
    EndTransaction(usize, &'static str),
    Fetch(usize, OffsetsVisible),
    Delete(usize),
    /// The oldest append in flight completes.
    Finish(WriteOutcome),
    /// Milliseconds.
    Tick(u64),
    /// A client loses its state, as in a restart.
    Forget(usize),
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Subscription {
    Same,
    Other,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum WriteOutcome {
    Committed,
    Lost,
}

fn step() -> impl Strategy<Value = Step> {
    let client = || 0..CLIENTS;
    let kind = prop_oneof![5 => Just(Subscription::Same), 1 => Just(Subscription::Other)];
    let visible = prop_oneof![Just(OffsetsVisible::Committed), Just(OffsetsVisible::Stable)];
    prop_oneof![
        8 => (client(), kind).prop_map(|(client, kind)| Step::Join(client, kind)),
        8 => client().prop_map(Step::Sync),
        3 => client().prop_map(Step::Beat),
        1 => client().prop_map(Step::Leave),
        4 => (client(), 0..100_i64).prop_map(|(client, offset)| Step::Commit(client, offset)),
        3 => (client(), 0..100_i64).prop_map(|(client, offset)| {
            Step::CommitInTransaction(client, offset)
        }),
        2 => (client(), prop_oneof![Just("commit"), Just("abort")])
            .prop_map(|(client, result)| Step::EndTransaction(client, result)),
        1 => (client(), visible).prop_map(|(client, visible)| Step::Fetch(client, visible)),
        1 => client().prop_map(Step::Delete),
        8 => Just(Step::Finish(WriteOutcome::Committed)),
        1 => Just(Step::Finish(WriteOutcome::Lost)),
        6 => (0..7_000_u64).prop_map(Step::Tick),
        1 => client().prop_map(Step::Forget),
    ]
}

/// Steps without deletions and lost appends.
fn calm_step() -> impl Strategy<Value = Step> {
    step().prop_map(|step| match step {
        Step::Delete(_) | Step::Finish(_) => Step::Finish(WriteOutcome::Committed),
        other => other,
    })
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Pace {
    /// Appends may take longer than their timeout.
    Slow,
    /// No append takes that long.
    Prompt,
}

#[derive(Clone, Default, Debug)]
struct Client {
    member_id: StrBytes,
    generation: i32,
    /// The members to which it assigns partitions, if it leads.
    members: Vec<StrBytes>,
}

struct Harness {
    coordinator: GroupCoordinator,
    now: Instant,
    clients: Vec<Client>,
    /// The client of each request, with its state at that time.
    waiting: SortedMap<RequestToken, (usize, Client)>,
    pace: Pace,
    next: u64,
    appends: Vec<(AppendToken, Content)>,
    log: Vec<Content>,
    generations: SortedMap<GroupId, i32>,
    owners: SortedMap<(StrBytes, i32, TopicPartition), StrBytes>,
}

impl Harness {
    fn after(pace: Pace, steps: Vec<Step>) -> Self {
        let mut harness = Harness {
            pace,
            coordinator: GroupCoordinator::new(config()),
            now: Instant::from_nanos(0),
            clients: vec![Client::default(); CLIENTS],
            waiting: SortedMap::new(),
            next: 0,
            appends: Vec::new(),
            log: Vec::new(),
            generations: SortedMap::new(),
            owners: SortedMap::new(),
        };
        steps.into_iter().for_each(|step| harness.take(step));
        harness
    }

    /// Returns a client's group: four clients share one, the last is alone.
    fn group(client: usize) -> usize {
        usize::from(client + 1 == CLIENTS)
    }

    fn name(client: usize) -> StrBytes {
        text(["many", "one"][Self::group(client)])
    }

    fn request<R>(&mut self, client: usize, body: R) -> Request<R> {
        let token = RequestToken(self.next);
        self.next += 1;
        self.waiting.insert(token, (client, self.clients[client].clone()));
        let caller = Caller { client_id: text("c"), client_host: text("/h"), api_version: 9 };
        Request { token, caller, body }
    }

    fn handle<I>(&mut self, handle: Handler<GroupCoordinator, I>, input: I) {
        self.with(|coordinator, now, effects| handle(coordinator, now, input, effects));
    }

    fn with(&mut self, act: impl FnOnce(&mut GroupCoordinator, Now, &mut Vec<Effect>)) {
        let mut effects = Vec::new();
        act(&mut self.coordinator, at(self.now), &mut effects);
        for effect in effects {
            match effect {
                Effect::Reply { request, response } => {
                    let (client, then) = self.waiting.remove(&request).expect("one response each");
                    self.learn(client, &then, response);
                }
                Effect::Append { append, content } => self.appends.push((append, content)),
                Effect::Observe(Event::Group { group, change }) => {
                    let Some(generation) = begun(&change) else { continue };
                    // A group that was deleted or never written starts again at generation 1.
                    if generation == 1 {
                        self.owners.retain(|(name, ..), _| **name != *group);
                    }
                    let last = self.generations.insert(GroupId(group), generation).unwrap_or(0);
                    assert!(generation > last || generation == 1, "generations rise");
                }
                Effect::Observe(_) => {}
                Effect::Do(never) => match never {},
            }
        }
    }

    fn learn(&mut self, client: usize, then: &Client, response: GroupResponse) {
        match response {
            GroupResponse::Join(join) if join.error_code == 0 => {
                let members = join.members.into_iter().map(|member| member.member_id).collect();
                let (member_id, generation) = (join.member_id, join.generation_id);
                self.clients[client] = Client { member_id, generation, members };
            }
            GroupResponse::Join(join)
                if join.error_code == ResponseError::MemberIdRequired.code() =>
            {
                self.clients[client] = Client { member_id: join.member_id, ..Client::default() };
            }
            GroupResponse::Join(join)
                if join.error_code == ResponseError::UnknownMemberId.code() =>
            {
                self.clients[client] = Client::default();
            }
            GroupResponse::Sync(sync) if sync.error_code == 0 => {
                for partition in assigned_partitions(&sync.assignment) {
                    let key = (Self::name(client), then.generation, partition);
                    let owner = self.owners.entry(key).or_insert_with(|| then.member_id.clone());
                    assert_eq!(*owner, then.member_id, "one owner of a partition in a generation");
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, outcome: WriteOutcome) {
        if self.appends.is_empty() {
            return;
        }
        let (append, content) = self.appends.remove(0);
        let result = match outcome {
            WriteOutcome::Committed => {
                self.log.push(content);
                Ok(())
            }
            WriteOutcome::Lost => Err(ResponseError::NotEnoughReplicas),
        };
        self.with(|coordinator, now, effects| {
            coordinator.handle_append_done(now, append, result, effects);
        });
    }

    fn tick(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        self.keep_pace();
        while self.coordinator.next_deadline() <= end {
            self.now = self.coordinator.next_deadline().max(self.now);
            self.with(|coordinator, now, effects| coordinator.handle_deadline(now, effects));
            self.keep_pace();
        }
        self.now = end;
    }

    fn keep_pace(&mut self) {
        if self.pace == Pace::Prompt {
            self.finish_all();
        }
    }

    fn join(&mut self, client: usize, kind: Subscription) {
        let topics = if kind == Subscription::Same { "t" } else { "t,u" };
        let protocol = JoinGroupRequestProtocol::default()
            .with_name(text("range"))
            .with_metadata(subscription(topics));
        let body = JoinGroupRequest::default()
            .with_group_id(Self::name(client).into())
            .with_session_timeout_ms(10_000)
            .with_rebalance_timeout_ms(15_000)
            .with_member_id(self.clients[client].member_id.clone())
            .with_protocol_type(text("consumer"))
            .with_protocols(vec![protocol]);
        let request = self.request(client, body);
        let new_member = Uuid::from_u128(u128::from(self.next));
        self.with(|coordinator, now, effects| {
            coordinator.handle_join_group(now, request, new_member, effects);
        });
    }

    fn sync(&mut self, client: usize) {
        let known = self.clients[client].clone();
        let assign = |(number, member): (usize, &StrBytes)| {
            SyncGroupRequestAssignment::default()
                .with_member_id(member.clone())
                .with_assignment(assignment(&format!("t-{number}")))
        };
        let body = SyncGroupRequest::default()
            .with_group_id(Self::name(client).into())
            .with_generation_id(known.generation)
            .with_member_id(known.member_id)
            .with_assignments(known.members.iter().enumerate().map(assign).collect());
        let request = self.request(client, body);
        self.handle(GroupCoordinator::handle_sync_group, request);
    }

    fn commit_body(&self, client: usize, offset: i64) -> OffsetCommitRequest {
        let known = self.clients[client].clone();
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(0)
            .with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(text("t").into())
            .with_partitions(vec![partition]);
        let generation = if known.member_id.is_empty() { -1 } else { known.generation };
        OffsetCommitRequest::default()
            .with_group_id(Self::name(client).into())
            .with_generation_id_or_member_epoch(generation)
            .with_member_id(known.member_id)
            .with_topics(vec![topic])
    }

    fn commit(&mut self, client: usize, offset: i64) {
        let body = self.commit_body(client, offset);
        let request = self.request(client, body);
        self.handle(GroupCoordinator::handle_offset_commit, request);
    }

    fn commit_in_transaction(&mut self, client: usize, offset: i64) {
        let body = in_transaction(self.commit_body(client, offset), client as i64);
        let request = self.request(client, body);
        self.handle(GroupCoordinator::handle_txn_offset_commit, request);
    }

    fn end_transaction(&mut self, client: usize, result: &str) {
        let token = self.request(client, ()).token;
        let (producer, marker) = marker(client as i64, result);
        self.with(|coordinator, now, effects| {
            coordinator.handle_end_transaction(now, token, producer, marker, effects);
        });
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Join(client, kind) => self.join(client, kind),
            Step::Sync(client) => self.sync(client),
            Step::Commit(client, offset) => self.commit(client, offset),
            Step::CommitInTransaction(client, offset) => self.commit_in_transaction(client, offset),
            Step::EndTransaction(client, result) => self.end_transaction(client, result),
            Step::Finish(outcome) => self.finish(outcome),
            Step::Tick(ms) => self.tick(ms),
            Step::Forget(client) => self.clients[client] = Client::default(),
            Step::Beat(client) => {
                let known = self.clients[client].clone();
                let body = HeartbeatRequest::default()
                    .with_group_id(Self::name(client).into())
                    .with_generation_id(known.generation)
                    .with_member_id(known.member_id);
                let request = self.request(client, body);
                self.handle(GroupCoordinator::handle_heartbeat, request);
            }
            Step::Leave(client) => {
                let member = self.clients[client].member_id.clone();
                let body = LeaveGroupRequest::default()
                    .with_group_id(Self::name(client).into())
                    .with_members(vec![MemberIdentity::default().with_member_id(member)]);
                let request = self.request(client, body);
                self.handle(GroupCoordinator::handle_leave_group, request);
            }
            Step::Fetch(client, visible) => {
                let body =
                    OffsetFetchRequestGroup::default().with_group_id(Self::name(client).into());
                let request = self.request(client, body);
                self.with(|coordinator, _, effects| {
                    coordinator.handle_offset_fetch(request, visible, effects);
                });
            }
            Step::Delete(client) => {
                let request = self.request(client, vec![Self::name(client).into()]);
                self.handle(GroupCoordinator::handle_delete_groups, request);
            }
        }
        self.check();
    }

    /// Checks the invariants of `Group`.
    fn check(&self) {
        for group in self.coordinator.groups.values() {
            let without = matches!(group.state, GroupState::Empty | GroupState::PreparingRebalance);
            assert!(!group.members.is_empty() || without, "{:?} without members", group.state);
            assert!(group.state != GroupState::Empty || group.members.is_empty());
            assert_eq!(group.leader.is_some(), !group.members.is_empty());
            assert!(group.leader.iter().all(|leader| group.members.contains_key(leader)));
            assert!(!group.members.keys().any(|member| group.pending_joins.contains(member)));
        }
    }

    fn finish_all(&mut self) {
        while !self.appends.is_empty() {
            self.finish(WriteOutcome::Committed);
        }
    }

    /// Returns a coordinator loaded only from the log.
    fn replayed(&self) -> GroupCoordinator {
        let mut replayed = GroupCoordinator::new(config());
        let now = Now { instant: self.now, wall: WallTime(0) };
        replay(&mut replayed, now, &self.log);
        replayed
    }
}

/// Returns a group's offset of `t-0` according to the log alone, or the error of a stable fetch. The last
/// non-transactional or committed record wins. A tombstone removes everything before it.
fn offset_by_log(log: &[Content], group: &str) -> Result<Option<i64>, ResponseError> {
    let (mut committed, mut open) = (None, Vec::new());
    for (position, content) in log.iter().enumerate() {
        let (producer, records) = match content {
            Content::Records(records) => (None, records),
            Content::OfTransaction(producer, records) => (Some(producer), records),
            Content::EndOfTransaction(ended, marker) => {
                let ends = |it: &mut (_, _, _)| it.0 == ended;
                let last = open
                    .extract_if(.., ends)
                    .map(|(_, position, offset)| (position, offset))
                    .last();
                if marker.result == TransactionResult::Commit {
                    committed = committed.max(last);
                }
                continue;
            }
        };
        for record in records {
            let record = GroupRecord::decode(record.key.clone(), record.value.clone()).unwrap();
            let GroupRecord::Offset { group: own, value, .. } = record else { continue };
            match (value, producer) {
                _ if own.as_str() != group => {}
                (None, _) => (committed, open) = (None, Vec::new()),
                (Some(value), None) => committed = Some((position, value.offset.0)),
                (Some(value), Some(by)) => open.push((by, position, value.offset.0)),
            }
        }
    }
    if open.is_empty() {
        Ok(committed.map(|(_, offset)| offset))
    } else {
        Err(ResponseError::UnstableOffsetCommit)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    /// After more than ten minutes every session, join phase and append has timed out.
    #[test]
    fn every_request_gets_one_response(steps in vec(step(), 0..150)) {
        let mut harness = Harness::after(Pace::Slow, steps);
        harness.tick(400_000);
        harness.finish_all();
        harness.tick(400_000);
        harness.finish_all();
        prop_assert!(harness.waiting.is_empty(), "{:?} wait", harness.waiting);
    }

    #[test]
    fn responses_equal_a_replay_of_the_log(steps in vec(calm_step(), 0..150)) {
        let mut harness = Harness::after(Pace::Prompt, steps);
        harness.finish_all();
        let replayed = harness.replayed();
        prop_assert_eq!(&replayed.offsets, &harness.coordinator.offsets);
        let names = |coordinator: &GroupCoordinator| -> Vec<GroupId> {
            coordinator.groups.keys().cloned().collect()
        };
        prop_assert_eq!(names(&replayed), names(&harness.coordinator));
        // A rebalance in progress is not in the log.
        for group in harness.coordinator.groups.values() {
            if matches!(group.state, GroupState::Stable | GroupState::Empty) {
                let name = group.id.as_str();
                prop_assert_eq!(replayed.describe(name), harness.coordinator.describe(name));
            }
        }
    }

    #[test]
    fn stable_offsets_follow_from_the_log(steps in vec(step(), 0..150)) {
        let mut harness = Harness::after(Pace::Slow, steps);
        harness.finish_all();
        for group in ["many", "one"] {
            let wanted = offset_by_log(&harness.log, group);
            let offsets = &harness.coordinator.offsets;
            let found = if offsets.is_pending(group, "t", 0) { Err(ResponseError::UnstableOffsetCommit) } else { Ok(offsets.get(group, "t", 0).map(|value| value.offset.0)) };
            prop_assert_eq!(found, wanted, "{}", group);
        }
    }

    #[test]
    fn a_coordinator_that_resigns_completes_all_requests(steps in vec(step(), 0..80)) {
        let mut harness = Harness::after(Pace::Slow, steps);
        let fresh = GroupCoordinator::new(config());
        let coordinator = std::mem::replace(&mut harness.coordinator, fresh);
        harness.with(|_, _, effects| coordinator.resign(effects));
        prop_assert!(harness.waiting.is_empty());
    }
}
