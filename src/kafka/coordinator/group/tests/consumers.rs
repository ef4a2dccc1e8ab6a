//! Consumer groups (KIP-848).
//!
//! `topics t=2` creates topics with the given partition counts. `in a topics=t` is a member's heartbeat, which reports
//! what has changed: its topics, and the partitions that it owns (`owns=t-0`, or by default those of the last
//! response). `out a` leaves the group, `away a` leaves it temporarily, and `found` resolves regular expressions to
//! topics.

use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use proptest::{collection::vec, prelude::*};
use retrial_metadata::{MetadataRecord, PartitionImage};
use retrial_types::BrokerId;

use super::*;
use super::{
    super::consumer::{FoundTopics, HeartbeatResult, find_topics},
    driver::Groups,
    show::topic_id,
};

/// The members of random runs.
const NAMES: [&str; 3] = ["a", "b", "c"];

/// A member's client-side state.
#[derive(Default)]
pub struct Consumer {
    pub epoch: i32,
    instance: Option<String>,
    /// The last assignment received, until the member has acknowledged it.
    assigned: Option<Vec<TopicPartitions>>,
    /// The partitions that the member has.
    has: SortedSet<(Uuid, i32)>,
    unresolved: Vec<StrBytes>,
}

impl Driver {
    pub fn play_for_consumers(&mut self, input: &Input<'_>) {
        let Input { verb, names, options, .. } = input;
        match *verb {
            "topics" => self.create(options),
            "in" => self.heartbeat(names[0], options),
            "out" => self.leave_with(names[0], -1),
            "away" => self.leave_with(names[0], -2),
            "found" => self.find(names[0]),
            "show" => {
                let group = self.coordinator.describe_consumer_group("g");
                self.transcript.push(format!(
                    "{} {} of {} with {} members by {}",
                    group.group_state.as_str(),
                    group.assignment_epoch,
                    group.group_epoch,
                    group.members.len(),
                    group.assignor_name.as_str()
                ));
            }
            other => panic!("`{other}` is no input"),
        }
    }

    fn create(&mut self, options: &Options<'_>) {
        let mut image = Image::clone(&self.kind.image);
        for (name, count) in &options.0 {
            let id = topic_id(name);
            let known = image.topic_by_id(id).map(|topic| topic.partitions.len() as i32);
            if known.is_none() {
                image.apply(MetadataRecord::Topic { name: TopicName::from(*name), id });
            }
            for partition in known.unwrap_or(0)..count.parse().unwrap() {
                let replicas = PartitionImage::new(vec![BrokerId(1)]);
                image.apply(MetadataRecord::Partition { topic_id: id, partition, image: replicas });
            }
        }
        self.kind.image = Arc::new(image);
        self.coordinator.handle_metadata(&self.kind.image, Offset(2), true);
    }

    fn heartbeat(&mut self, who: &str, options: &Options<'_>) {
        let consumer = self.kind.consumers.entry(who.to_owned()).or_default();
        consumer.epoch = options.number("epoch", consumer.epoch);
        if let Some(instance) = options.get("instance") {
            consumer.instance = Some(instance.to_owned());
        }
        let names = |topics: &str| {
            topics.split(',').filter(|it| !it.is_empty()).map(|it| text(it).into()).collect()
        };
        let mut body = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(text("g").into())
            .with_member_id(text(who))
            .with_instance_id(consumer.instance.as_deref().map(text))
            .with_member_epoch(consumer.epoch)
            .with_rebalance_timeout_ms(options.number("rebalance", -1))
            .with_subscribed_topic_names(options.get("topics").map(names))
            .with_subscribed_topic_regex(options.get("pattern").map(text))
            .with_server_assignor(options.get("assignor").map(text))
            .with_topic_partitions(options.get("owns").map(owned).or(consumer.assigned.take()));
        if consumer.epoch == 0 {
            body.rebalance_timeout_ms = options.number("rebalance", 60_000);
            body.topic_partitions = Some(Vec::new());
        }
        let request = self.new_request(who, body, options.number("v", 1));
        self.with(|coordinator, now, effects| {
            coordinator.handle_consumer_group_heartbeat(now, request, Uuid::nil(), effects);
        });
    }

    fn leave_with(&mut self, who: &str, epoch: i32) {
        let consumer = self.kind.consumers.entry(who.to_owned()).or_default();
        let body = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(text("g").into())
            .with_member_id(text(who))
            .with_instance_id(consumer.instance.as_deref().map(text))
            .with_member_epoch(epoch);
        let request = self.new_request(who, body, 1);
        self.with(|coordinator, now, effects| {
            coordinator.handle_consumer_group_heartbeat(now, request, Uuid::nil(), effects);
        });
    }

    /// Resolves the regular expressions that this member's last heartbeat requested.
    fn find(&mut self, who: &str) {
        let patterns = std::mem::take(&mut self.kind.consumers.get_mut(who).unwrap().unresolved);
        let image = Arc::clone(&self.kind.image);
        let names: Vec<&TopicName> = image.topics().map(|topic| &topic.name).collect();
        let found = FoundTopics { version: 1, topics: find_topics(&patterns, &names) };
        self.with(|coordinator, now, effects| {
            coordinator.handle_topics_found(now, "g", found, effects);
        });
    }
}

impl Groups {
    pub fn learn_assignment(&mut self, who: &str, beat: &HeartbeatResult) {
        let Some(consumer) = self.consumers.get_mut(who) else { return };
        consumer.unresolved = beat.unresolved.clone();
        if beat.response.error_code != 0 {
            return;
        }
        consumer.epoch = beat.response.member_epoch.max(0);
        if consumer.epoch == 0 {
            consumer.has.clear();
        }
        if let Some(assignment) = &beat.response.assignment {
            let topics = assignment.topic_partitions.iter().map(|topic| {
                TopicPartitions::default()
                    .with_topic_id(topic.topic_id)
                    .with_partitions(topic.partitions.clone())
            });
            let assigned: Vec<TopicPartitions> = topics.collect();
            let each = assigned.iter().flat_map(|topic| {
                topic.partitions.iter().map(|partition| (topic.topic_id, *partition))
            });
            consumer.has = each.collect();
            consumer.assigned = Some(assigned);
        }
    }
}

fn owned(names: &str) -> Vec<TopicPartitions> {
    let topic = |name: &str| {
        let partition = partition(name);
        TopicPartitions::default()
            .with_topic_id(topic_id(partition.topic.as_str()))
            .with_partitions(vec![partition.partition])
    };
    names.split(',').filter(|name| !name.is_empty()).map(topic).collect()
}

/// An input of a random run; the number names a member.
#[derive(Clone, Copy, Debug)]
enum Step {
    Beat(usize),
    /// The member changes its subscription.
    Read(usize, &'static str),
    Leave(usize),
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let member = 0..3_usize;
    let topics = prop::sample::select(vec!["t", "u", "t,u", ""]);
    prop_oneof![
        8 => member.clone().prop_map(Step::Beat),
        2 => (member.clone(), topics).prop_map(|(member, topics)| Step::Read(member, topics)),
        1 => member.prop_map(Step::Leave),
        1 => Just(Step::Restart),
    ]
}

/// Sends a heartbeat of a member, with which it joins if it is not in the group.
fn beat(driver: &mut Driver, who: &str, topics: Option<&str>) {
    let is_new = driver.kind.consumers.get(who).is_none_or(|consumer| consumer.epoch == 0);
    let topics = topics.or(is_new.then_some("t,u"));
    driver.heartbeat(who, &Options(topics.map(|topics| ("topics", topics)).into_iter().collect()));
}

proptest! {
    #[test]
    fn no_partition_has_two_owners_and_eventually_each_has_one(steps in vec(step(), 1..40)) {
        let mut driver = coordinator();
        driver.create(&Options(vec![("t", "3"), ("u", "2")]));
        for step in steps {
            match step {
                Step::Beat(member) => beat(&mut driver, NAMES[member], None),
                Step::Read(member, topics) => beat(&mut driver, NAMES[member], Some(topics)),
                Step::Leave(member) if driver.kind.consumers.contains_key(NAMES[member]) => {
                    driver.leave_with(NAMES[member], -1);
                }
                Step::Leave(_) => {}
                Step::Restart => driver.restart(&Options(Vec::new())),
            }
            let mut read = SortedSet::new();
            for (name, consumer) in driver.kind.consumers.iter() {
                for partition in &consumer.has {
                    prop_assert!(read.insert(*partition), "{name} has {partition:?} of another");
                }
            }
        }
        for name in NAMES {
            beat(&mut driver, name, Some("t,u"));
        }
        for _ in 0..4 {
            NAMES.iter().for_each(|name| beat(&mut driver, name, None));
        }
        let counts: Vec<usize> = driver.kind.consumers.values().map(|it| it.has.len()).collect();
        prop_assert_eq!(counts.iter().sum::<usize>(), 5, "{:?}", counts);
        prop_assert!(counts.iter().all(|count| (1..=2).contains(count)), "{:?}", counts);
    }
}

#[test]
fn a_partition_moves_when_its_owner_has_revoked_it() {
    coordinator().with_two_consumers().plays(transcript!(@r"
    in a owns=t-0,t-1
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
        * reconciling 3 t-0:a -t-1:a
        a <- epoch 2 [t-0]
    in b
        + g b unreleased in 3 []
        * reconciling 3 t-0:a -t-1:a
        b <- epoch 3
    in a
        + g a stable in 3 [t-0@2]
        * reconciling 3 t-0:a
        a <- epoch 3
    in b
        + g b stable in 3 [t-1@3]
        * assignment 3 t-0:a t-1:b
        b <- epoch 3 [t-1]
    in a
        a <- epoch 3
    show
        Stable 3 of 3 with 2 members by uniform
    "));
}

#[test]
fn a_member_that_keeps_its_partitions_for_too_long_is_removed() {
    coordinator().with_two_consumers().plays(transcript!(@r"
    in a rebalance=30000
        + g a reads t
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
        * reconciling 3 t-0:a -t-1:a
        a <- epoch 2 [t-0]
    tick 20s
    in a owns=t-0,t-1
        a <- epoch 2
    in b
        + g b unreleased in 3 []
        * reconciling 3 t-0:a -t-1:a
        b <- epoch 3
    tick 20s
        at 30.000s
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 4
        * a left: it did not rejoin within the rebalance timeout
        * rebalance: epoch 4 begins: a is gone
        * reconciling 4
    in a
        a <- UNKNOWN_MEMBER_ID
    in b
        + g b shall have [t-0 t-1]
        + g target 4
        + g b stable in 4 [t-0@4 t-1@4]
        * assignment 4 t-0:b t-1:b
        b <- epoch 4 [t-0 t-1]
    "));
}

#[test]
fn a_heartbeat_that_waits_for_a_change_is_in_time() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    tick 43s
    hold
    in b topics=u
        + g b reads u
        + g epoch 3
        + g b shall have []
        + g target 3
        + g b stable in 3 []
    in a
    tick 3s
    flow
        * b joined
        * rebalance: epoch 3 begins: b joined
        * reconciling 3 t-0:a t-1:a
        b <- epoch 3 []
        + g a stable in 3 [t-0@2 t-1@2]
        * assignment 3 t-0:a t-1:a
        a <- epoch 3
    show
        Stable 3 of 3 with 2 members by uniform
    "));
}

#[test]
fn a_static_member_that_is_away_need_not_revoke_partitions() {
    coordinator().plays(transcript!(@r"
    topics t=2
    in a topics=t instance=i rebalance=10000
        + g a reads t
        + g epoch 2
        + g a shall have [t-0 t-1]
        + g target 2
        + g a stable in 2 [t-0@2 t-1@2]
        * a joined
        * rebalance: epoch 2 begins: a joined
        * assignment 2 t-0:a t-1:a
        a <- epoch 2 [t-0 t-1]
    in b topics=t
        + g b reads t
        + g epoch 3
        + g a shall have [t-0]
        + g b shall have [t-1]
        + g target 3
        + g b unreleased in 3 []
        * b joined
        * rebalance: epoch 3 begins: b joined
        * reconciling 3 t-0:a t-1:a
        b <- epoch 3 []
    in a
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
        * reconciling 3 t-0:a -t-1:a
        a <- epoch 2 [t-0]
    away a
        + g a unrevoked in -2 [t-0@0]
        * reconciling 3 t-0:a
        a <- epoch -2
    tick 20s
    "));
}

#[test]
fn a_member_that_names_another_instance_id_frees_the_first() {
    coordinator().plays(transcript!(@r"
    in a topics=t instance=i
        + g a reads t
        + g epoch 2
        + g a shall have []
        + g target 2
        + g a stable in 2 []
        * a joined
        * rebalance: epoch 2 begins: a joined
        * assignment 2
        a <- epoch 2 []
    in a topics=t epoch=0 instance=j
        + g a reads t
        a <- epoch 2 []
    in b topics=t instance=i
        + g b reads t
        + g epoch 3
        + g b shall have []
        + g target 3
        + g b stable in 3 []
        * b joined
        * rebalance: epoch 3 begins: b joined
        * reconciling 3
        b <- epoch 3 []
    "));
}

#[test]
fn a_silent_member_is_removed() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    tick 45s
        at 45.000s
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 3
        + g target 3
        * a left: no heartbeat within session.timeout.ms
        * rebalance: epoch 3 begins: a is gone
        * assignment 3
    show
        Empty 3 of 3 with 0 members by uniform
    "));
}

#[test]
fn a_member_that_is_being_removed_cannot_commit() {
    coordinator().with_two_consumers().plays(transcript!(@r"
    hold
    out a
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 4
    commit a t-0=5 v=9
        * commit by a rejected: UnknownMemberId
        a <- commit t-0 UNKNOWN_MEMBER_ID
    "));
}

#[test]
fn an_input_waits_for_the_change_before_it() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    hold
    in b topics=t
        + g b reads t
        + g epoch 3
        + g a shall have [t-0]
        + g b shall have [t-1]
        + g target 3
        + g b unreleased in 3 []
    in a owns=t-0,t-1
    in b epoch=3
    done
        * b joined
        * rebalance: epoch 3 begins: b joined
        * reconciling 3 t-0:a t-1:a
        b <- epoch 3 []
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
    fail NOT_LEADER_OR_FOLLOWER
        a <- NOT_COORDINATOR
        + g b unreleased in 3 []
    done
        * reconciling 3 t-0:a t-1:a
        b <- epoch 3
    "));
}

#[test]
fn clients_do_not_wait_for_a_change_that_takes_too_long() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    hold
    out a
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 3
        + g target 3
    in a
    tick 5s
        at 5.000s
        a <- COORDINATOR_NOT_AVAILABLE
        a <- COORDINATOR_NOT_AVAILABLE
    in a
        a <- COORDINATOR_NOT_AVAILABLE
    done
        * a left: it left the group
        * rebalance: epoch 3 begins: a is gone
        * assignment 3
    in a
        a <- UNKNOWN_MEMBER_ID
    "));
}

#[test]
fn the_next_coordinator_continues_with_the_group() {
    coordinator().with_two_consumers().plays(transcript!(@r"
    in a owns=t-0,t-1
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
        * reconciling 3 t-0:a -t-1:a
        a <- epoch 2 [t-0]
    restart
        * loaded in generation 3 [a b]
    in a
        + g a stable in 3 [t-0@2]
        * reconciling 3 t-0:a
        a <- epoch 3
    in b
        + g b stable in 3 [t-1@3]
        * assignment 3 t-0:a t-1:b
        b <- epoch 3 [t-1]
    "));
}

#[test]
fn a_static_member_comes_back_to_its_partitions() {
    coordinator().plays(transcript!(@r"
    topics t=1
    in a topics=t instance=i
        + g a reads t
        + g epoch 2
        + g a shall have [t-0]
        + g target 2
        + g a stable in 2 [t-0@2]
        * a joined
        * rebalance: epoch 2 begins: a joined
        * assignment 2 t-0:a
        a <- epoch 2 [t-0]
    in b topics=t instance=i
        b <- UNRELEASED_INSTANCE_ID
    away a
        + g a stable in -2 [t-0@0]
        a <- epoch -2
    in b topics=t instance=i
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g b reads t
        + g b shall have [t-0]
        + g b stable in 0 [t-0@0]
        + g b reads t
        + g b stable in 2 [t-0@0]
        * b joined
        b <- epoch 2 [t-0]
    in a epoch=2
        a <- FENCED_INSTANCE_ID
    "));
}

#[test]
fn a_regular_expression_finds_topics_old_and_new() {
    coordinator().plays(transcript!(@r"
    topics tea=1 coffee=1
    in a pattern=t.*
        + g a reads t.*
        + g a shall have []
        + g target 1
        + g a stable in 1 []
        * a joined
        * assignment 1
        a <- epoch 1 [] find t.*
    found a
        + g t.* matches tea
        + g epoch 2
        * rebalance: epoch 2 begins: a subscription or a topic has changed
        * reconciling 2
    in a
        + g a shall have [tea-0]
        + g target 2
        + g a stable in 2 [tea-0@2]
        * assignment 2 tea-0:a
        a <- epoch 2 [tea-0]
    out a
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g t.* removed
        + g epoch 3
        + g target 3
        * a left: it left the group
        * rebalance: epoch 3 begins: a is gone
        * assignment 3
        a <- epoch -1
    in a pattern=t(
        a <- INVALID_REGULAR_EXPRESSION
    "));
}

#[test]
fn members_commit_in_their_epoch_or_for_partitions_of_an_earlier_one() {
    coordinator().with_two_consumers().plays(transcript!(@r"
    commit a t-1=5 v=9
        + g t-1@5
        * committed by a t-1@5
        a <- commit t-1 ok
    in a owns=t-0,t-1
        + g a unrevoked in 2 [t-0@2] without [t-1@2]
        * reconciling 3 t-0:a -t-1:a
        a <- epoch 2 [t-0]
    in a
        + g a stable in 3 [t-0@2]
        * reconciling 3 t-0:a
        a <- epoch 3
    commit a epoch=2 t-0=6 v=9
        + g t-0@6
        * committed by a t-0@6
        a <- commit t-0 ok
    commit a epoch=2 t-1=6 v=9
        * commit by a rejected: StaleMemberEpoch
        a <- commit t-1 STALE_MEMBER_EPOCH
    commit a t-0=6
        * commit by a rejected: UnsupportedVersion
        a <- commit t-0 UNSUPPORTED_VERSION
    "));
}

#[test]
fn an_empty_group_is_replaced_by_one_of_the_other_protocol() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    out a
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 3
        + g target 3
        * a left: it left the group
        * rebalance: epoch 3 begins: a is gone
        * assignment 3
        a <- epoch -1
    join c v=3
        + g target removed
        + g topics removed
        + g removed
        * c~4 joined
        * rebalance: c~4 joined
        + g generation 0
    "));
}

#[test]
fn an_empty_group_can_be_deleted() {
    coordinator().with_one_consumer().plays(transcript!(@r"
    delete g
        admin <- deleted g NON_EMPTY_GROUP
    out a
        + g a has nothing
        + g a shall have nothing
        + g a removed
        + g epoch 3
        + g target 3
        * a left: it left the group
        * rebalance: epoch 3 begins: a is gone
        * assignment 3
        a <- epoch -1
    delete g
        + g target removed
        + g topics removed
        + g removed
        admin <- deleted g ok
    "));
}
