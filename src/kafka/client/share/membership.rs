//! A member of a share group: it finds the coordinator, and learns its partitions from the answers to its heartbeats.

use uuid::Uuid;

use super::session::Purpose;
use crate::prelude::*;
use crate::{
    error::{ClientError, check_code},
    network::{
        Answer, Cluster, CoordinatorType, NodeKey, Readiness, find_coordinator, read_coordinator,
        wire_name,
    },
};

const JOINING: i32 = 0;
const LEAVING: i32 = -1;

pub(super) struct Membership {
    pub group: StrBytes,
    /// The member chooses it, and keeps it for the life of its process.
    pub id: StrBytes,
    pub topics: SortedSet<TopicName>,
    pub epoch: i32,
    pub assignment: SortedSet<(Uuid, i32)>,
    coordinator: Option<NodeKey>,
    /// When the next request is due; `None` while one is on its way.
    due: Option<Instant>,
    /// True if the next heartbeat must have the subscription, and so gets the whole assignment.
    says_all: bool,
    backoff: Duration,
}

impl Membership {
    pub(super) fn new(
        group: &str,
        id: Uuid,
        topics: SortedSet<TopicName>,
        backoff: Duration,
    ) -> Self {
        Membership {
            group: text(group),
            id: text(&id.to_string()),
            topics,
            epoch: JOINING,
            assignment: SortedSet::new(),
            coordinator: None,
            due: Some(Instant::default()),
            says_all: true,
            backoff,
        }
    }

    /// Sends the request that is due. Returns when to call again.
    pub(super) fn send(&mut self, cluster: &mut Cluster<Purpose>, now: Instant) -> Instant {
        let Some(due) = self.due else { return Instant::FAR_FUTURE };
        if due > now {
            return due;
        }
        let Some(node) = self.coordinator else {
            let Some(node) = cluster.any_ready_node(now) else { return now + self.backoff };
            cluster.send(node, Purpose::Coordinator, now, |version| {
                find_coordinator(CoordinatorType::Group, &self.group, version)
            });
            self.due = None;
            return Instant::FAR_FUTURE;
        };
        match cluster.ready(node, now) {
            Readiness::Ready => {
                let topics = self.says_all.then(|| self.topics.iter().map(wire_name).collect());
                let request = self.heartbeat(self.epoch).with_subscribed_topic_names(topics);
                cluster.send(node, Purpose::Heartbeat, now, |_| request);
                self.due = None;
            }
            Readiness::Connecting => {}
            Readiness::BackingOff(_) => {
                self.coordinator = None;
                self.due = Some(now + self.backoff);
                return now + self.backoff;
            }
        }
        Instant::FAR_FUTURE
    }

    fn heartbeat(&self, epoch: i32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest::default()
            .with_group_id(self.group.clone().into())
            .with_member_id(self.id.clone())
            .with_member_epoch(epoch)
    }

    /// Sends the last heartbeat. Returns false if the coordinator cannot be reached now.
    pub(super) fn leave(&mut self, cluster: &mut Cluster<Purpose>, now: Instant) -> bool {
        self.due = None;
        let node = self.coordinator.filter(|node| cluster.can_send(*node));
        node.inspect(|node| cluster.send(*node, Purpose::Leave, now, |_| self.heartbeat(LEAVING)))
            .is_some()
    }

    pub(super) fn handle_coordinator(
        &mut self,
        cluster: &mut Cluster<Purpose>,
        answer: Answer,
        now: Instant,
    ) {
        let found =
            answer.read().and_then(|(response, version)| read_coordinator(&response, version));
        self.due = Some(now + self.backoff);
        if let Ok((broker, address)) = found {
            let node = NodeKey::Coordinator(broker);
            cluster.set_node(node, &address, now);
            self.coordinator = Some(node);
            self.due = Some(now);
        }
    }

    /// Returns the error that the program must get.
    pub(super) fn handle_heartbeat(&mut self, answer: Answer, now: Instant) -> Option<ClientError> {
        let response = answer.read::<ShareGroupHeartbeatResponse>();
        let response = response.and_then(|(it, _)| check_code(it.error_code).map(|()| it));
        self.says_all = response.is_err();
        self.due = Some(now + self.backoff);
        match response {
            Ok(response) => {
                self.epoch = response.member_epoch;
                let interval = response.heartbeat_interval_ms.unsigned_abs();
                self.due = Some(now + Duration::from_millis(interval.into()));
                if let Some(assignment) = response.assignment {
                    let topics = assignment.topic_partitions.iter();
                    let all = topics
                        .flat_map(|it| it.partitions.iter().map(|index| (it.topic_id, *index)));
                    self.assignment = all.collect();
                }
            }
            Err(ClientError::Broker(
                ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch,
            )) => {
                self.epoch = JOINING;
                self.assignment = SortedSet::new();
            }
            Err(error) if error.is_retriable() => self.coordinator = None,
            Err(error) => return Some(error),
        }
        None
    }
}
