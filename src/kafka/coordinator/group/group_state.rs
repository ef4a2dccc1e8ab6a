//! One group: its state, generation and members (`ClassicGroup`). The changes are in `join`, `rebalance`, `sync` and
//! `leave`.

use std::fmt;

use indexmap::IndexMap;
use kafka_protocol::messages::{
    join_group_request::JoinGroupRequestProtocol, join_group_response::JoinGroupResponseMember,
};

use super::{
    Now,
    effect::wire_id,
    member::{Member, millis},
    subscription::{PROTOCOL_TYPE, subscribed_topics},
};
use crate::prelude::*;
use crate::records::{GroupValue, MemberValue};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum GroupState {
    /// No members. The group may still have offsets, and pending members that must rejoin with their assigned id.
    Empty,
    /// Waiting for members to join.
    PreparingRebalance,
    /// Waiting for the leader's assignment.
    CompletingRebalance,
    Stable,
}

impl fmt::Display for GroupState {
    /// Writes Kafka's name of the state.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            GroupState::Empty => "Empty",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::Stable => "Stable",
        })
    }
}

/// The kind of wait in `PreparingRebalance`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JoinWait {
    /// Existing members may rejoin until the rebalance timeout; the wait ends early once all have.
    Rejoin,
    /// The group was empty (`group.initial.rebalance.delay.ms`). It waits for `delay`, and extends the wait by at most
    /// `remaining` while new members keep joining.
    Initial { delay: Duration, remaining: Duration },
}

/// One classic group. Its invariants, which hold between inputs:
///
/// - Without members the state is `Empty` or `PreparingRebalance`; with members it is not `Empty`.
/// - A group with members has one of them as leader; without members there is no leader.
/// - `static_members` has exactly the members with an instance id.
/// - A member id is never both pending and a member.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Group {
    pub id: GroupId,
    pub state: GroupState,
    /// Unknown for groups loaded from records of old versions.
    pub state_since: Option<Timestamp>,
    pub generation: GenerationId,
    /// `None` until the first member joins.
    pub protocol_type: Option<StrBytes>,
    pub protocol: Option<StrBytes>,
    pub leader: Option<MemberId>,
    /// In the order of joining.
    pub members: IndexMap<MemberId, Member>,
    pub static_members: SortedMap<StrBytes, MemberId>,
    /// Member ids given to clients that have not joined with them yet (KIP-394).
    pub pending_joins: SortedSet<MemberId>,
    /// Members of this generation that have not sent SyncGroup.
    pub pending_syncs: SortedSet<MemberId>,
    pub join_wait: JoinWait,
    /// True if a member joined since the initial wait began or was extended. As in Kafka it outlives its rebalance, and
    /// can extend the next initial wait.
    pub new_member_added: bool,
    /// The subscribed topics, for protocol type `consumer`; `None` if unknown.
    pub subscribed_topics: Option<SortedSet<TopicName>>,
}

impl Group {
    pub(super) fn new(id: GroupId, now: Now) -> Self {
        Group::empty(id, Some(now.timestamp()))
    }

    fn empty(id: GroupId, state_since: Option<Timestamp>) -> Self {
        Group {
            id,
            state: GroupState::Empty,
            state_since,
            generation: GenerationId(0),
            protocol_type: None,
            protocol: None,
            leader: None,
            members: IndexMap::new(),
            static_members: SortedMap::new(),
            pending_joins: SortedSet::new(),
            pending_syncs: SortedSet::new(),
            join_wait: JoinWait::Rejoin,
            new_member_added: false,
            subscribed_topics: None,
        }
    }

    /// Asserts the invariants above. Static members are only counted, because this also runs on every heartbeat.
    pub(super) fn check_invariants(&self) {
        let Group { id, state, members, leader, .. } = self;
        let count = members.len();
        let fits = match state {
            GroupState::Empty => count == 0,
            GroupState::PreparingRebalance => true,
            GroupState::CompletingRebalance | GroupState::Stable => count > 0,
        };
        assert!(fits, "group {id} is {state} with {count} members");
        let is_led = leader.as_ref().map_or(count == 0, |leader| members.contains_key(leader));
        assert!(is_led, "group {id} has the leader {leader:?} and {count} members");
        let fixed = self.static_members.len();
        assert!(fixed <= count, "group {id} has {fixed} static members of {count}");
        let both = self.pending_joins.iter().find(|member| members.contains_key(*member));
        assert!(both.is_none(), "group {id} has {both:?} both as a member and as pending");
    }

    /// Restores a group from the log; a generation with members is stable.
    pub(super) fn from_value(id: GroupId, value: GroupValue) -> Self {
        let protocol_name = value.protocol.clone().unwrap_or_default();
        let mut group = Group {
            state: if value.members.is_empty() { GroupState::Empty } else { GroupState::Stable },
            generation: value.generation,
            protocol_type: Some(value.protocol_type).filter(|kind| !kind.is_empty()),
            protocol: value.protocol,
            leader: value.leader,
            ..Group::empty(id, value.state_since)
        };
        for loaded in value.members {
            // No coordinator writes a member twice, but a client may write to the topic, too.
            if group.members.contains_key(&loaded.member) {
                continue;
            }
            let rebalance_timeout_ms = match loaded.rebalance_timeout_ms {
                -1 => loaded.session_timeout_ms,
                known => known,
            };
            let protocol = JoinGroupRequestProtocol::default()
                .with_name(protocol_name.clone())
                .with_metadata(loaded.subscription);
            group.add(Member {
                id: loaded.member,
                instance_id: loaded.instance_id,
                client_id: loaded.client_id.as_str().into(),
                client_host: loaded.client_host,
                rebalance_timeout_ms,
                session_timeout_ms: loaded.session_timeout_ms,
                protocols: vec![protocol],
                assignment: loaded.assignment,
                awaiting_join: None,
                awaiting_sync: None,
                is_new: false,
            });
        }
        if group.leader.as_ref().is_none_or(|leader| !group.members.contains_key(leader)) {
            group.leader = group.members.keys().next().cloned();
        }
        group.subscribed_topics = group.read_subscriptions();
        group
    }

    /// Returns the record of this generation, with each member's assignment from `assignment`.
    pub(super) fn to_value(&self, assignment: impl Fn(&Member) -> Bytes) -> GroupValue {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let members = self.members.values().map(|member| MemberValue {
            member: member.id.clone(),
            instance_id: member.instance_id.clone(),
            client_id: text(&member.client_id),
            client_host: member.client_host.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: member.session_timeout_ms,
            subscription: member.metadata(protocol),
            assignment: assignment(member),
        });
        GroupValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            state_since: self.state_since,
            members: members.collect(),
        }
    }

    pub(super) fn transition(&mut self, state: GroupState, now: Now) {
        self.state = state;
        self.state_since = Some(now.timestamp());
    }

    /// Adds a member; the caller has checked it.
    pub(super) fn add(&mut self, member: Member) {
        if let Some(instance) = &member.instance_id {
            self.static_members.insert(instance.clone(), member.id.clone());
        }
        if self.leader.is_none() {
            self.leader = Some(member.id.clone());
        }
        self.pending_joins.remove(&member.id);
        self.members.insert(member.id.clone(), member);
    }

    /// Removes a member or a pending one. If it was the leader, the member that joined first becomes leader.
    pub(super) fn remove(&mut self, id: &str) -> Option<Member> {
        self.pending_joins.remove(id);
        self.pending_syncs.remove(id);
        let removed = self.members.shift_remove(id)?;
        if let Some(instance) = &removed.instance_id {
            self.static_members.remove(instance);
        }
        if self.is_leader(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(removed)
    }

    /// Gives a static member a new id, in the same position and role.
    pub(super) fn rename_static(&mut self, old: &MemberId, new: &MemberId) {
        let Some((index, _, mut member)) = self.members.shift_remove_full(old) else { return };
        member.id = new.clone();
        if let Some(instance) = &member.instance_id {
            self.static_members.insert(instance.clone(), new.clone());
        }
        if self.is_leader(old.as_str()) {
            self.leader = Some(new.clone());
        }
        self.members.shift_insert(index, new.clone(), member);
    }

    pub(super) fn is_leader(&self, id: &str) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.as_str() == id)
    }

    pub(super) fn is_pending(&self, id: &str) -> bool {
        self.pending_joins.contains(id)
    }

    /// Checks that `id` is a member and, if it is static, that its instance has this id.
    pub(super) fn validate_member(
        &self,
        id: &str,
        instance: Option<&StrBytes>,
    ) -> Result<(), ResponseError> {
        if let Some(instance) = instance {
            match self.static_members.get(instance) {
                None => return Err(ResponseError::UnknownMemberId),
                Some(owner) if owner.as_str() != id => return Err(ResponseError::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains_key(id) { Ok(()) } else { Err(ResponseError::UnknownMemberId) }
    }

    pub(super) fn awaiting_join(&self) -> usize {
        self.members.values().filter(|member| member.awaiting_join.is_some()).count()
    }

    pub(super) fn has_all_members_joined(&self) -> bool {
        self.pending_joins.is_empty()
            && self.members.values().all(|member| member.awaiting_join.is_some())
    }

    /// Returns the longest rebalance timeout of the members; zero without members.
    pub(super) fn rebalance_timeout(&self) -> Duration {
        millis(self.members.values().map(|member| member.rebalance_timeout_ms).max().unwrap_or(0))
    }

    pub(super) fn can_rebalance(&self) -> bool {
        self.state != GroupState::PreparingRebalance
    }

    /// True if a client with these protocols may join: all members must support one of them.
    pub(super) fn supports(
        &self,
        protocol_type: &str,
        protocols: &[JoinGroupRequestProtocol],
    ) -> bool {
        if self.state == GroupState::Empty {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        self.protocol_type.as_deref() == Some(protocol_type)
            && protocols.iter().any(|protocol| self.all_support(&protocol.name))
    }

    fn all_support(&self, protocol: &str) -> bool {
        self.members.values().all(|member| member.supports(protocol))
    }

    /// Returns the protocol with the most votes. Each member votes for the first of its protocols that all members
    /// support. A tie goes to the first member's preference; in Kafka it depends on the order of a hash map.
    pub(super) fn select_protocol(&self) -> Option<StrBytes> {
        let first = self.members.values().next()?;
        let mut votes: IndexMap<&StrBytes, usize> = first
            .protocols
            .iter()
            .filter(|protocol| self.all_support(&protocol.name))
            .map(|protocol| (&protocol.name, 0))
            .collect();
        for member in self.members.values() {
            let mut names = member.protocols.iter().map(|known| &known.name);
            if let Some(count) =
                names.find(|name| votes.contains_key(name)).and_then(|name| votes.get_mut(name))
            {
                *count += 1;
            }
        }
        let mut winner: Option<(&StrBytes, usize)> = None;
        for (protocol, count) in votes {
            if winner.is_none_or(|(_, most)| count > most) {
                winner = Some((protocol, count));
            }
        }
        winner.map(|(protocol, _)| protocol.clone())
    }

    /// Replaces a leader that has not rejoined with the first member that has. Returns false if no member has rejoined.
    pub(super) fn elect_joined_leader(&mut self) -> bool {
        let Some(leader) = self.leader.as_ref().and_then(|leader| self.members.get(leader)) else {
            return false;
        };
        if leader.awaiting_join.is_some() {
            return true;
        }
        let joined = self.members.values().find(|member| member.awaiting_join.is_some());
        let Some(joined) = joined else { return false };
        self.leader = Some(joined.id.clone());
        true
    }

    pub(super) fn begin_next_generation(&mut self, now: Now) {
        self.generation = GenerationId(self.generation.0.wrapping_add(1).max(0));
        self.protocol = self.select_protocol();
        self.subscribed_topics = self.read_subscriptions();
        let next = if self.members.is_empty() {
            GroupState::Empty
        } else {
            GroupState::CompletingRebalance
        };
        self.transition(next, now);
        self.pending_syncs.clear();
    }

    /// Returns the members' metadata, from which the leader computes the assignment.
    pub(super) fn members_for_leader(&self) -> Vec<JoinGroupResponseMember> {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let members = self.members.values().map(|member| {
            JoinGroupResponseMember::default()
                .with_member_id(wire_id(Some(&member.id)))
                .with_group_instance_id(member.instance_id.clone())
                .with_metadata(member.metadata(protocol))
        });
        members.collect()
    }

    /// Returns the hosts of the members.
    pub(super) fn clients(&self) -> Vec<Arc<str>> {
        self.members.values().map(Member::client).collect()
    }

    pub(super) fn is_consumer_group(&self) -> bool {
        self.protocol_type.as_deref() == Some(PROTOCOL_TYPE)
    }

    /// Returns the topics that members subscribe to; `None` for another kind of group, or if a subscription is
    /// unreadable.
    pub(super) fn read_subscriptions(&self) -> Option<SortedSet<TopicName>> {
        if !self.is_consumer_group() {
            return None;
        }
        if self.members.is_empty() {
            return Some(SortedSet::new());
        }
        let protocol = self.protocol.as_deref()?;
        let mut topics = Vec::new();
        for member in self.members.values() {
            topics.extend(subscribed_topics(member.metadata(protocol))?);
        }
        Some(topics.into_iter().collect())
    }

    /// True if a member is subscribed to the topic. A consumer group with unknown subscriptions counts as subscribed to
    /// every topic.
    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed_topics {
            Some(topics) => topics.contains(topic),
            None => self.is_consumer_group(),
        }
    }
}
