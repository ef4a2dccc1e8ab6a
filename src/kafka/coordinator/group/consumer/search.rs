//! Resolves regular expressions to topics. This can be slow, so it runs outside the coordinator.

use crate::prelude::*;

/// The topics that the regular expressions of a group match.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct FoundTopics {
    pub version: i64,
    pub topics: Vec<(StrBytes, SortedSet<TopicName>)>,
}

/// Finds the topics that each regular expression matches.
pub fn find_topics(
    patterns: &[StrBytes],
    topics: &[&TopicName],
) -> Vec<(StrBytes, SortedSet<TopicName>)> {
    let found = patterns.iter().map(|text| {
        // An invalid pattern matches nothing. It can only come from a log written by another release.
        let pattern = Pattern::new(text);
        let topics = topics
            .iter()
            .filter(|name| pattern.as_ref().is_some_and(|it| it.matches(name.as_str())));
        let topics = topics.map(|name| TopicName::clone(name));
        (text.clone(), topics.collect())
    });
    found.collect()
}
