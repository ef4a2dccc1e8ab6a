//! librdkafka joins its group with only those subscribed topics that exist (`rd_kafka_cgrp_join`).
//!
//! It checks for missing topics when it joins and on each periodic metadata refresh, but does not create them. If all
//! of its topics are missing, it does not join, and checks again every second.

use super::context::Context;
use crate::prelude::*;

/// The interval between checks while no subscribed topic exists (`rkcg_join_intvl`).
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The existing topics of the subscription, each with its number of partitions.
pub(crate) type KnownTopics = SortedMap<TopicName, usize>;

/// The state of the check for missing topics.
#[derive(Default)]
pub(crate) struct Search {
    /// The metadata version when the check started; only a newer one can complete it.
    after_version: Option<u64>,
    /// No search before this instant.
    next_at: Instant,
    /// Missing topics that have been reported to the application.
    reported: SortedSet<TopicName>,
}

impl Search {
    /// Returns when a blocked poll must check again.
    pub(crate) fn next_at(&self) -> Instant {
        self.next_at
    }

    /// Returns the topics to join with; `None` while a check is in progress or no topic exists.
    pub(crate) fn topics(&mut self, cx: &mut Context) -> Option<KnownTopics> {
        let known = known(cx);
        let subscribed = cx.subscription.topics().map_or(0, SortedSet::len);
        let version = cx.cluster.metadata().version();
        if known.len() < subscribed {
            if self.next_at > cx.now {
                return None;
            }
            let after = *self.after_version.get_or_insert(version);
            if version <= after {
                cx.request_metadata();
                return None;
            }
        }
        self.after_version = None;
        if known.is_empty() {
            self.next_at = cx.now + CHECK_INTERVAL;
            return None;
        }
        Some(known)
    }

    /// Reports each missing topic to the application, once.
    pub(crate) fn report_missing(&mut self, cx: &Context) {
        for topic in cx.subscription.topics().into_iter().flatten() {
            match cx.cluster.metadata().error(topic) {
                None => {
                    self.reported.remove(topic);
                }
                Some(error) => {
                    if self.reported.insert(topic.clone()) {
                        cx.events.emit(|| ClientEvent::Error {
                            name: exception_of(error).into(),
                            message: format!("subscribed topic not available: {topic}").into(),
                        });
                    }
                }
            }
        }
    }
}

/// True if each topic of the subscription has as many partitions as when the consumer joined.
pub(crate) fn are_current(cx: &Context, joined: &KnownTopics) -> bool {
    let metadata = cx.cluster.metadata();
    let mut subscribed = cx.subscription.topics().into_iter().flatten();
    subscribed.all(|topic| joined.get(topic).copied() == metadata.partitions(topic).map(<[_]>::len))
}

/// Returns the topics of the subscription that exist.
fn known(cx: &Context) -> KnownTopics {
    let metadata = cx.cluster.metadata();
    let subscribed = cx.subscription.topics().into_iter().flatten();
    subscribed
        .filter_map(|topic| Some((topic.clone(), metadata.partitions(topic)?.len())))
        .collect()
}
