//! ConsumerGroupHeartbeat from a member that joins or stays in the group.

use kafka_protocol::messages::{
    consumer_group_heartbeat_request::TopicPartitions as OwnedPartitions,
    consumer_group_heartbeat_response::{Assignment as SentAssignment, TopicPartitions},
};

use super::{
    draft::Draft,
    group::{JOINING, LEAVING_STATIC, Member},
    patterns::PatternChange,
    reconcile::{Goal, advance},
    response::{HeartbeatResult, Rejection},
};
use crate::prelude::*;
use crate::{
    interface::Caller,
    records::consumer::{Assignment, ConsumerRecord, MemberDetails, Owned, Partitions},
};

impl Draft<'_> {
    /// Applies a heartbeat, and advances the member one step towards its target assignment.
    pub(super) fn apply_heartbeat(
        &mut self,
        caller: &Caller,
        body: &ConsumerGroupHeartbeatRequest,
    ) -> Result<HeartbeatResult, Rejection> {
        self.check_capacity(&body.member_id, body.instance_id.as_ref())?;
        let member = self.find_or_join(body)?;
        let details = updated_details(&member.details, caller, body);
        let names_changed = details.topics != member.details.topics;
        let assignor_before = self.assignor_name();
        let last_search = self.last_search();
        if details != member.details || !self.members.contains_key(&member.id) {
            self.write(ConsumerRecord::Member(member.id.clone(), Some(details.clone())));
        }
        let pattern = self.change_pattern(&member)?;
        let has_changed = names_changed
            || pattern == PatternChange::Resolved
            || self.assignor_name() != assignor_before;
        self.renew_epoch(has_changed);
        self.renew_target();
        let has_new_topics = names_changed || pattern != PatternChange::None;
        let owned = body.topic_partitions.as_deref();
        let assignment = self.reconcile(&member, has_new_topics, owned)?;
        let mut response = ConsumerGroupHeartbeatResponse::default()
            .with_member_id(Some(text(member.id.as_str())))
            .with_member_epoch(assignment.epoch)
            .with_heartbeat_interval_ms(self.heartbeat_interval());
        if body.member_epoch == JOINING
            || is_full_request(body)
            || assignment.assigned != member.assignment.assigned
        {
            response.assignment = Some(sent(&assignment.assigned));
        }
        Ok(HeartbeatResult { response, unresolved: self.unresolved(last_search) })
    }

    pub(super) fn check_capacity(
        &self,
        id: &str,
        instance: Option<&StrBytes>,
    ) -> Result<(), Rejection> {
        let max = self.context.config.max_size;
        let is_known = self.members.contains_key(id)
            || instance.is_some_and(|it| self.static_members.contains_key(it));
        if is_known || self.members.len() < max {
            return Ok(());
        }
        let message =
            format!("The consumer group has reached its maximum capacity of {max} members.");
        Err(Rejection::new(ResponseError::GroupMaxSizeReached, message))
    }

    /// Returns the member as it was before this heartbeat.
    fn find_or_join(
        &mut self,
        body: &ConsumerGroupHeartbeatRequest,
    ) -> Result<Arc<Member>, Rejection> {
        let id = MemberId::from(body.member_id.as_str());
        let is_joining = body.member_epoch == JOINING;
        let Some(instance) = &body.instance_id else {
            let known = self.members.get(&id).cloned();
            let member = match known {
                None if is_joining => Arc::new(Member::new(id)),
                None => return Err(self.unknown(id.as_str())),
                Some(member) => member,
            };
            check_epoch(&member, body)?;
            return Ok(member);
        };
        let Some(known) = self.static_member(instance).cloned() else {
            if !is_joining {
                let message = format!("Instance id {instance} is unknown.");
                return Err(Rejection::new(ResponseError::UnknownMemberId, message));
            }
            return Ok(self.member_or_new(id));
        };
        if is_joining {
            check_released(&known, &id, instance)?;
            reached!("consumer groups: gives a static member's partitions to its successor");
            return Ok(self.replace(&known, id));
        }
        self.check_instance(&known, &id, instance)?;
        check_epoch(&known, body)?;
        Ok(known)
    }

    pub(super) fn member_or_new(&self, id: MemberId) -> Arc<Member> {
        self.members.get(&id).cloned().unwrap_or_else(|| Arc::new(Member::new(id)))
    }

    pub(super) fn unknown(&self, member: &str) -> Rejection {
        let message = format!("Member {member} is not a member of group {}.", self.id);
        Rejection::new(ResponseError::UnknownMemberId, message)
    }

    /// Checks that a static member uses the member id with which it last joined.
    pub(super) fn check_instance(
        &self,
        known: &Member,
        id: &MemberId,
        instance: &str,
    ) -> Result<(), Rejection> {
        if known.id == *id {
            return Ok(());
        }
        let owner = &known.id;
        let message =
            format!("Static member {id} with instance id {instance} was fenced by member {owner}.");
        Err(Rejection::new(ResponseError::FencedInstanceId, message))
    }

    /// Transfers a static member's state to its new member id.
    pub(super) fn replace(&mut self, old: &Member, id: MemberId) -> Arc<Member> {
        let target = self.targets.get(&old.id).map_or_else(Partitions::new, |it| (**it).clone());
        self.remove(&old.id);
        let assignment =
            Assignment { epoch: JOINING, previous_epoch: JOINING, ..old.assignment.clone() };
        self.write(ConsumerRecord::Member(id.clone(), Some(old.details.clone())));
        self.write(ConsumerRecord::MemberTarget(id.clone(), Some(target)));
        self.write(ConsumerRecord::Assignment(id.clone(), Some(assignment)));
        Arc::clone(&self.members[&id])
    }

    fn assignor_name(&self) -> String {
        let default = self.context.config.default_assignor().name();
        self.preferred_assignor().unwrap_or(default).to_owned()
    }

    /// Advances a member one step towards the target assignment, and returns its new assignment.
    pub(super) fn reconcile(
        &mut self,
        member: &Member,
        has_new_topics: bool,
        owned: Option<&[OwnedPartitions]>,
    ) -> Result<Assignment, Rejection> {
        if !has_new_topics && member.has_reached(self.target.epoch) {
            return Ok(member.assignment.clone());
        }
        let known = self.members.get(&member.id).map_or(member, |member| member);
        let nothing = Partitions::new();
        let goal = Goal {
            epoch: self.target.epoch,
            target: self.targets.get(&member.id).map_or(&nothing, |target| target),
            topics: &self.topics_of(known, self.image()),
            has_new_topics,
            owned,
            is_taken: &|topic, partition| self.is_held_by_another(&member.id, topic, partition),
        };
        let Some(next) = advance(&member.assignment, &goal) else {
            let message = "The consumer group member is in a unknown state. The member must \
                           abandon all its partitions and rejoin.";
            return Err(Rejection::new(ResponseError::FencedMemberEpoch, message));
        };
        if next != member.assignment {
            self.write(ConsumerRecord::Assignment(member.id.clone(), Some(next.clone())));
        }
        Ok(next)
    }

    fn heartbeat_interval(&self) -> i32 {
        let own = self.context.setting(self.id.as_str(), "consumer.heartbeat.interval.ms");
        let interval = own.unwrap_or(self.context.config.heartbeat_interval.as_millis() as u64);
        i32::try_from(interval).unwrap_or(i32::MAX)
    }
}

/// Checks that a static member has released its instance id. Classic members never do so explicitly, and always pass.
fn check_released(old: &Member, id: &MemberId, instance: &str) -> Result<(), Rejection> {
    if old.assignment.epoch == LEAVING_STATIC || old.is_classic() {
        return Ok(());
    }
    let owner = &old.id;
    let message = format!(
        "Static member {id} with instance id {instance} cannot join the group because the instance \
         id is owned by {owner} member."
    );
    Err(Rejection::new(ResponseError::UnreleasedInstanceId, message))
}

/// Returns the member's details, updated from a heartbeat. Omitted fields keep their values.
fn updated_details(
    known: &MemberDetails,
    caller: &Caller,
    body: &ConsumerGroupHeartbeatRequest,
) -> MemberDetails {
    let topics = body.subscribed_topic_names.as_ref();
    let topics = topics.map(|names| -> SortedSet<TopicName> {
        names.iter().map(|name| TopicName::from(name.as_str())).collect()
    });
    MemberDetails {
        instance_id: body.instance_id.clone().or_else(|| known.instance_id.clone()),
        rack_id: body.rack_id.clone().or_else(|| known.rack_id.clone()),
        client_id: caller.client_id.clone(),
        client_host: caller.client_host.clone(),
        topics: topics.unwrap_or_else(|| known.topics.clone()),
        pattern: body.subscribed_topic_regex.clone().or_else(|| known.pattern.clone()),
        rebalance_timeout_ms: match body.rebalance_timeout_ms {
            -1 => known.rebalance_timeout_ms,
            own => own,
        },
        assignor: body.server_assignor.clone().or_else(|| known.assignor.clone()),
        classic: None,
    }
}

/// Validates the member epoch in a heartbeat. The previous epoch is accepted, in case the last response was lost,
/// provided that the member owns no partition outside its current assignment.
fn check_epoch(member: &Member, body: &ConsumerGroupHeartbeatRequest) -> Result<(), Rejection> {
    let reported = body.member_epoch;
    let known = member.assignment.epoch;
    let comparison = match reported {
        JOINING => return Ok(()),
        _ if reported == known => return Ok(()),
        _ if reported > known => "greater",
        _ if reported == member.assignment.previous_epoch
            && owns_only(body.topic_partitions.as_deref(), &member.assignment.assigned) =>
        {
            reached!("consumer groups: accepts the previous epoch after a lost answer");
            return Ok(());
        }
        _ => "smaller",
    };
    let message = format!(
        "The consumer group member has a {comparison} member epoch ({reported}) than the one known by \
         the group coordinator ({known}). The member must abandon all its partitions and rejoin."
    );
    Err(Rejection::new(ResponseError::FencedMemberEpoch, message))
}

fn owns_only(owned: Option<&[OwnedPartitions]>, assigned: &Owned) -> bool {
    owned.is_some_and(|owned| {
        owned.iter().all(|topic| {
            let assigned = assigned.get(&topic.topic_id);
            assigned.is_some_and(|it| topic.partitions.iter().all(|number| it.contains_key(number)))
        })
    })
}

/// True for a full request, which a member sends after a lost response. The response must then include its assignment.
fn is_full_request(body: &ConsumerGroupHeartbeatRequest) -> bool {
    body.rebalance_timeout_ms != -1
        && (body.subscribed_topic_names.is_some() || body.subscribed_topic_regex.is_some())
        && body.topic_partitions.is_some()
}

fn sent(assigned: &Owned) -> SentAssignment {
    let topics = assigned.iter().map(|(topic, partitions)| {
        TopicPartitions::default()
            .with_topic_id(*topic)
            .with_partitions(partitions.keys().copied().collect())
    });
    SentAssignment::default().with_topic_partitions(topics.collect())
}
