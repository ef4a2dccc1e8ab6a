//! Subscriptions by regular expression.
//!
//! The coordinator keeps the topics that match. To find them may take long, so the shell does it, when the answer to a
//! heartbeat asks for it. The topics are those that the sender of the heartbeat may describe.

use super::{answer::Refusal, draft::Draft, group::Member, search::FoundTopics};
use crate::prelude::*;
use crate::records::consumer::{ConsumerRecord, MatchingTopics};

/// The shortest time between two searches for the topics of a group.
pub(super) const SEARCH_PAUSE: Duration = Duration::from_secs(10);

/// The change of a member's regular expression.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PatternChange {
    None,
    /// It is new, and its topics are not known yet.
    Unresolved,
    Resolved,
}

/// The last search for topics, and the version of the metadata in which it looked.
#[derive(Clone, Copy, Debug)]
pub(super) struct Search {
    at: Timestamp,
    version: i64,
}

impl Draft<'_> {
    /// Notes a member's new regular expression. `before` is the member before this heartbeat.
    pub(super) fn change_pattern(&mut self, before: &Member) -> Result<PatternChange, Refusal> {
        let old = before.pattern().cloned();
        let new = self.members.get(&before.id).and_then(|member| member.pattern()).cloned();
        if old == new {
            return Ok(PatternChange::None);
        }
        if let Some(old) = old
            && self.readers_of(&old) == 0
        {
            self.write(ConsumerRecord::Pattern(old, None));
        }
        let Some(new) = new else { return Ok(PatternChange::Resolved) };
        if self.patterns.contains_key(&new) {
            return Ok(PatternChange::Resolved);
        }
        if self.readers_of(&new) == 1 && Pattern::new(&new).is_none() {
            let message =
                format!("SubscribedTopicRegex `{new}` is not a valid regular expression.");
            return Err(Refusal::new(ResponseError::InvalidRegularExpression, message));
        }
        Ok(PatternChange::Unresolved)
    }

    pub(super) fn last_search(&self) -> Option<Search> {
        let found = self.patterns.values().next()?;
        Some(Search { at: found.found_at, version: found.version })
    }

    /// Returns the regular expressions of all members if their topics must be found again: some are not known, there are
    /// new topics, or `group.consumer.regex.refresh.interval.ms` has passed.
    pub(super) fn unresolved(&self, last: Option<Search>) -> Vec<StrBytes> {
        let patterns = self.members.values().filter_map(|member| member.pattern());
        let patterns: SortedSet<&StrBytes> = patterns.collect();
        let has_passed = |since: Timestamp, time: Duration| {
            let time = i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
            self.around.now.timestamp().0 > since.0.saturating_add(time)
        };
        let is_due = last.is_none_or(|last| {
            has_passed(last.at, SEARCH_PAUSE)
                && (patterns.len() != self.patterns.len()
                    || last.version < self.around.metadata.new_topics_at
                    || has_passed(last.at, self.around.config.pattern_refresh_interval))
        });
        if is_due { patterns.into_iter().cloned().collect() } else { Vec::new() }
    }

    /// Takes the topics that were found.
    pub(super) fn take_topics(&mut self, found: FoundTopics) {
        let version = found.version;
        let found_at = self.around.now.timestamp();
        let mut has_changed = false;
        for (pattern, topics) in found.topics {
            if self.readers_of(&pattern) == 0 {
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
