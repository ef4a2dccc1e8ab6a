//! Consistency rules that every admin response must satisfy, whatever has happened to the cluster.

use kafka_protocol::messages::*;
use retrial_types::SortedSet;

/// A response that can contradict itself.
pub(super) trait Plausible {
    /// Returns the first rule that the response violates as an error.
    fn check(&self) -> Checked;
}

type Checked = Result<(), &'static str>;

fn rule(holds: bool, rule: &'static str) -> Checked {
    if holds { Ok(()) } else { Err(rule) }
}

fn distinct<T: Ord>(items: impl IntoIterator<Item = T>, message: &'static str) -> Checked {
    let mut seen = SortedSet::new();
    rule(items.into_iter().all(|item| seen.insert(item)), message)
}

fn within(some: &[BrokerId], all: &[BrokerId]) -> bool {
    some.iter().all(|id| all.contains(id))
}

fn are_disjoint(first: &[BrokerId], second: &[BrokerId]) -> bool {
    !first.iter().any(|id| second.contains(id))
}

fn members_fit(state: &str, members: usize) -> Checked {
    rule(state != "Empty" || members == 0, "an empty group has no members")?;
    rule(state != "Stable" || members > 0, "a stable group has members")
}

fn epochs_fit(group: i32, assignment: i32, mut members: impl Iterator<Item = i32>) -> Checked {
    rule(assignment <= group, "an assignment is not newer than its group")?;
    rule(members.all(|epoch| epoch <= assignment), "a member is not newer than the assignment")
}

impl Plausible for DescribeClusterResponse {
    fn check(&self) -> Checked {
        distinct(self.brokers.iter().map(|it| it.broker_id), "a cluster has each broker once")?;
        rule(
            self.brokers.iter().all(|it| !it.is_fenced),
            "fenced brokers are shown only on request",
        )
    }
}

impl Plausible for DescribeLogDirsResponse {
    fn check(&self) -> Checked {
        let topics = self.results.iter().flat_map(|directory| &directory.topics);
        let logs = topics
            .flat_map(|topic| topic.partitions.iter().map(|it| (&topic.name, it.partition_index)));
        distinct(logs, "a broker has one log of a partition")
    }
}

impl Plausible for DescribeTopicPartitionsResponse {
    fn check(&self) -> Checked {
        self.topics.iter().flat_map(|topic| &topic.partitions).try_for_each(|it| {
            let eligible = it.eligible_leader_replicas.as_deref().unwrap_or_default();
            distinct(&it.replica_nodes, "a broker has one replica of a partition")?;
            rule(within(&it.isr_nodes, &it.replica_nodes), "the ISR has only replicas")?;
            rule(
                are_disjoint(eligible, &it.isr_nodes),
                "an eligible leader replica is outside of the ISR",
            )?;
            rule(
                *it.leader_id < 0 || it.isr_nodes.contains(&it.leader_id),
                "a leader is in the ISR",
            )
        })
    }
}

impl Plausible for DescribeProducersResponse {
    fn check(&self) -> Checked {
        self.topics.iter().flat_map(|topic| &topic.partitions).try_for_each(|partition| {
            let producers = partition.active_producers.iter();
            distinct(
                producers.clone().map(|it| it.producer_id),
                "a log has one state of a producer",
            )?;
            let starts = producers.map(|it| it.current_txn_start_offset).filter(|it| *it >= 0);
            distinct(starts, "open transactions begin at different offsets")
        })
    }
}

impl Plausible for ListConfigResourcesResponse {
    fn check(&self) -> Checked {
        let resources = self.config_resources.iter();
        distinct(
            resources.map(|it| (it.resource_type, &it.resource_name)),
            "a resource is listed once",
        )
    }
}

impl Plausible for DescribeConfigsResponse {
    fn check(&self) -> Checked {
        self.results.iter().try_for_each(|result| {
            distinct(result.configs.iter().map(|it| &it.name), "a setting has one value")
        })
    }
}

impl Plausible for ListGroupsResponse {
    fn check(&self) -> Checked {
        distinct(self.groups.iter().map(|it| &it.group_id), "a group is listed once")
    }
}

impl Plausible for DescribeGroupsResponse {
    fn check(&self) -> Checked {
        self.groups.iter().try_for_each(|group| {
            members_fit(&group.group_state, group.members.len())?;
            let instances = group.members.iter().filter_map(|it| it.group_instance_id.as_ref());
            distinct(instances, "an instance id belongs to one member")
        })
    }
}

impl Plausible for ConsumerGroupDescribeResponse {
    fn check(&self) -> Checked {
        self.groups.iter().try_for_each(|group| {
            members_fit(&group.group_state, group.members.len())?;
            let epochs = group.members.iter().map(|it| it.member_epoch);
            epochs_fit(group.group_epoch, group.assignment_epoch, epochs)?;
            let owned = group.members.iter().flat_map(|it| &it.assignment.topic_partitions);
            let owned =
                owned.flat_map(|topic| topic.partitions.iter().map(|it| (topic.topic_id, it)));
            distinct(owned, "a partition belongs to one member")
        })
    }
}

impl Plausible for ShareGroupDescribeResponse {
    fn check(&self) -> Checked {
        self.groups.iter().try_for_each(|group| {
            members_fit(&group.group_state, group.members.len())?;
            let epochs = group.members.iter().map(|it| it.member_epoch);
            epochs_fit(group.group_epoch, group.assignment_epoch, epochs)
        })
    }
}

impl Plausible for DescribeShareGroupOffsetsResponse {
    fn check(&self) -> Checked {
        self.groups.iter().flat_map(|group| &group.topics).try_for_each(|topic| {
            let numbers = topic.partitions.iter().map(|it| it.partition_index);
            distinct(numbers, "a share partition has one start offset")
        })
    }
}

impl Plausible for ListTransactionsResponse {
    fn check(&self) -> Checked {
        let producers = self.transaction_states.iter().map(|it| it.producer_id);
        distinct(producers, "a producer id belongs to one transactional id")
    }
}

impl Plausible for DescribeTransactionsResponse {
    fn check(&self) -> Checked {
        self.transaction_states.iter().try_for_each(|it| match it.transaction_state.as_str() {
            "Ongoing" => rule(!it.topics.is_empty(), "an ongoing transaction has partitions"),
            "Empty" | "CompleteCommit" | "CompleteAbort" => {
                rule(it.topics.is_empty(), "a transaction that is over has no partitions")
            }
            _ => Ok(()),
        })
    }
}

impl Plausible for DescribeQuorumResponse {
    fn check(&self) -> Checked {
        let logs = self.topics.iter().flat_map(|topic| &topic.partitions);
        logs.filter(|log| log.error_code == 0).try_for_each(|log| {
            let voters = &log.current_voters;
            rule(
                voters.iter().any(|it| it.replica_id == log.leader_id),
                "the quorum's leader is a voter",
            )?;
            rule(
                voters.iter().any(|it| it.log_end_offset >= log.high_watermark),
                "a voter has all that is committed",
            )
        })
    }
}

impl Plausible for ListPartitionReassignmentsResponse {
    fn check(&self) -> Checked {
        self.topics.iter().flat_map(|topic| &topic.partitions).try_for_each(|it| {
            let moving = [&it.adding_replicas[..], &it.removing_replicas].concat();
            rule(within(&moving, &it.replicas), "replicas that come or go are replicas")?;
            distinct(moving, "a replica either comes or goes")
        })
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::{
        consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
        describe_topic_partitions_response::{
            DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
        },
    };

    use super::*;

    #[test]
    fn a_partition_that_contradicts_itself_is_seen() {
        let check = |leader: i32, isr: &[i32], eligible: &[i32]| {
            let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
            let partition = DescribeTopicPartitionsResponsePartition::default()
                .with_leader_id(leader.into())
                .with_replica_nodes(ids(&[1, 2]))
                .with_isr_nodes(ids(isr))
                .with_eligible_leader_replicas(Some(ids(eligible)));
            let topic =
                DescribeTopicPartitionsResponseTopic::default().with_partitions(vec![partition]);
            DescribeTopicPartitionsResponse::default().with_topics(vec![topic]).check()
        };
        assert_eq!((check(1, &[1], &[2]), check(-1, &[], &[1])), (Ok(()), Ok(())));
        assert_eq!(check(1, &[2], &[]), Err("a leader is in the ISR"));
        assert_eq!(check(1, &[1, 3], &[]), Err("the ISR has only replicas"));
        assert_eq!(check(1, &[1], &[1]), Err("an eligible leader replica is outside of the ISR"));
    }

    #[test]
    fn a_group_that_contradicts_itself_is_seen() {
        let check = |state: &'static str, members: &[(i32, i32)]| {
            let members = members.iter().map(|(epoch, partition)| {
                let owned = TopicPartitions::default().with_partitions(vec![*partition]);
                let assignment = Assignment::default().with_topic_partitions(vec![owned]);
                Member::default().with_member_epoch(*epoch).with_assignment(assignment)
            });
            let group = DescribedGroup::default().with_group_state(state.into());
            let group =
                group.with_group_epoch(3).with_assignment_epoch(3).with_members(members.collect());
            ConsumerGroupDescribeResponse::default().with_groups(vec![group]).check()
        };
        assert_eq!(check("Stable", &[(3, 0), (3, 1)]), Ok(()));
        assert_eq!(check("Stable", &[]), Err("a stable group has members"));
        assert_eq!(check("Empty", &[(3, 0)]), Err("an empty group has no members"));
        assert_eq!(check("Stable", &[(4, 0)]), Err("a member is not newer than the assignment"));
        assert_eq!(check("Stable", &[(3, 0), (3, 0)]), Err("a partition belongs to one member"));
    }
}
