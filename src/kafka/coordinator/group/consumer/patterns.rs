//! Subscriptions by regular expression.
//!
//! The coordinator stores the matching topics. Resolving them can be slow, so the shell does it when a heartbeat's
//! result requests it. Only topics that the heartbeat's sender is authorised to describe are matched.

use super::{draft::Draft, group::Member, response::Rejection, search::FoundTopics};
use crate::prelude::*;
use crate::records::consumer::{ConsumerRecord, MatchingTopics};

/// Minimum interval between two resolutions of a group's regular expressions.
pub(super) const SEARCH_PAUSE: Duration = Duration::from_secs(10);

/// The change of a member's regular expression.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PatternChange {
    None,
    /// It is new, and its topics are not known yet.
    Unresolved,
    Resolved,
}

/// When the regular expressions were last resolved, and against which metadata version.
#[derive(Clone, Copy, Debug)]
pub(super) struct Search {
    at: Timestamp,
    version: i64,
}

impl Draft<'_> {
    /// Handles a change of a member's regular expression. `before` is the member before this heartbeat.
    pub(super) fn change_pattern(&mut self, before: &Member) -> Result<PatternChange, Rejection> {
        let old = before.pattern().cloned();
        let new = self.members.get(&before.id).and_then(|member| member.pattern()).cloned();
        if old == new {
            return Ok(PatternChange::None);
        }
        if let Some(old) = old
            && self.subscriber_count(&old) == 0
        {
            self.write(ConsumerRecord::Pattern(old, None));
        }
        let Some(new) = new else { return Ok(PatternChange::Resolved) };
        if self.patterns.contains_key(&new) {
            return Ok(PatternChange::Resolved);
        }
        if self.subscriber_count(&new) == 1 && Pattern::new(&new).is_none() {
            let message =
                format!("SubscribedTopicRegex `{new}` is not a valid regular expression.");
            return Err(Rejection::new(ResponseError::InvalidRegularExpression, message));
        }
        Ok(PatternChange::Unresolved)
    }

    pub(super) fn last_search(&self) -> Option<Search> {
        let found = self.patterns.values().next()?;
        Some(Search { at: found.found_at, version: found.version })
    }

    /// Returns the regular expressions of all members if they are due to be resolved: some are unresolved, there are
    /// new topics, or `group.consumer.regex.refresh.interval.ms` has passed.
    pub(super) fn unresolved(&self, last: Option<Search>) -> Vec<StrBytes> {
        let patterns = self.members.values().filter_map(|member| member.pattern());
        let patterns: SortedSet<&StrBytes> = patterns.collect();
        let has_passed = |since: Timestamp, time: Duration| {
            let time = i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
            self.context.now.timestamp().0 > since.0.saturating_add(time)
        };
        let is_due = last.is_none_or(|last| {
            has_passed(last.at, SEARCH_PAUSE)
                && (patterns.len() != self.patterns.len()
                    || last.version < self.context.metadata.new_topics_at
                    || has_passed(last.at, self.context.config.pattern_refresh_interval))
        });
        if is_due { patterns.into_iter().cloned().collect() } else { Vec::new() }
    }

    /// Stores the resolved topics, and bumps the group epoch if they changed.
    pub(super) fn on_topics_resolved(&mut self, found: FoundTopics) {
        let version = found.version;
        let found_at = self.context.now.timestamp();
        let mut has_changed = false;
        for (pattern, topics) in found.topics {
            if self.subscriber_count(&pattern) == 0 {
                continue;
            }
            let known = self.patterns.get(&pattern).map(|known| &known.topics);
            has_changed |= known.map_or(!topics.is_empty(), |known| *known != topics);
            let found = MatchingTopics { topics, version, found_at };
            self.write(ConsumerRecord::Pattern(pattern, Some(found)));
        }
        self.renew_epoch(has_changed);
    }
}
