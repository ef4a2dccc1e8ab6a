//! Subscriptions by regular expression.
//!
//! A classic member requests metadata for all topics and subscribes to those that match
//! (`ConsumerCoordinator.updatePatternSubscription`), so it discovers a new topic within `metadata.max.age.ms`. kafkajs
//! matches only once, when it subscribes. A KIP-848 member sends the expression to its coordinator, which resolves it.

use retrial_types::Pattern;

use crate::prelude::*;
use crate::{
    error::{ClientError, Result},
    network::Metadata,
};

#[derive(Debug)]
pub(crate) struct TopicPattern {
    pub(crate) text: StrBytes,
    pattern: Pattern,
    /// The metadata version against which the pattern was last matched.
    matched_in: Option<u64>,
    /// The metadata version when the member started to join.
    joins_after: Option<u64>,
}

impl TopicPattern {
    pub(crate) fn new(expression: &str) -> Result<Self> {
        let Some(pattern) = Pattern::new(expression) else {
            let message = format!("`{expression}` is not a valid regular expression");
            return Err(ClientError::IllegalArgument(message));
        };
        Ok(TopicPattern { text: text(expression), pattern, matched_in: None, joins_after: None })
    }

    /// Returns the matching topics, or `None` if there is no new metadata to match. Internal topics are excluded
    /// (`exclude.internal.topics`).
    pub(crate) fn match_topics(
        &mut self,
        metadata: &Metadata,
        library: ClientLibrary,
    ) -> Option<SortedSet<TopicName>> {
        let has_matched = self.matched_in.is_some_and(|version| {
            version == metadata.version() || library == ClientLibrary::Kafkajs
        });
        if !metadata.has_all_topics() || has_matched {
            return None;
        }
        self.matched_in = Some(metadata.version());
        let names = metadata.topics().map(|(name, _)| name);
        let names =
            names.filter(|it| !metadata.is_internal(it) && self.pattern.matches(it.as_str()));
        Some(names.cloned().collect())
    }

    /// True if the metadata is fresh enough for a JoinGroup; otherwise requests a refresh. Joining with a stale topic
    /// list would cause a second rebalance.
    pub(crate) fn may_join(&mut self, metadata: &mut Metadata) -> bool {
        let Some(after) = self.joins_after else {
            self.joins_after = Some(metadata.version());
            metadata.request_update();
            return false;
        };
        let is_fresh = metadata.version() > after && metadata.has_all_topics();
        if is_fresh {
            self.joins_after = None;
        }
        is_fresh
    }
}
