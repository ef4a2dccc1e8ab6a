//! Lists the outputs of a program that may be the effects of its records.

use retrial_checker::Trial;
use retrial_history::{ProgramEvent, Uncertainty};
use retrial_plan::Observable;
use retrial_types::{SortedMap, SortedSet};

/// The number of records that a consumer gets.
pub(super) const RECORDS: usize = 40;

/// The most kinds of call, and of line, that are tried. Each costs a trial or two.
const MAX_KINDS: usize = 6;

fn events(trial: &Trial) -> impl Iterator<Item = &ProgramEvent> {
    trial.history.events.iter().filter_map(|event| event.kind.program())
}

/// True for the topics of Kafka itself, and for those in which frameworks keep their state.
pub(super) fn is_internal(topic: &str) -> bool {
    topic.starts_with("__")
        || ["-changelog", "-repartition"].iter().any(|suffix| topic.ends_with(suffix))
        || ["changelog__", "repartition__"].iter().any(|prefix| topic.starts_with(prefix))
}

/// Returns the topics that the program has written, and does not read itself.
pub(super) fn topics(trial: &Trial) -> Vec<Observable> {
    let plan = &trial.plan;
    let sent = events(trial).filter_map(|event| match event {
        ProgramEvent::Sent { topic, .. } => Some(topic.to_string()),
        _ => None,
    });
    let is_read = |topic: &String| plan.groups.values().any(|group| group.topics.contains(topic));
    let sent: SortedSet<String> =
        sent.filter(|it| plan.topics.contains_key(it) && !is_read(it)).collect();
    sent.into_iter().map(Observable::Topic).collect()
}

/// Returns each kind of call that can change something, in its spellings: with the id in the path, or else in the body.
pub(super) fn calls(trial: &Trial) -> Vec<Vec<Observable>> {
    let calls = trial.history.events.iter().filter_map(|event| {
        let ProgramEvent::Called { request, .. } = event.kind.program()? else { return None };
        let (method, target) =
            request.split_once(' ').filter(|it| !["GET", "HEAD"].contains(&it.0))?;
        let port = Some(trial.plan.services[&*event.node].port).filter(|port| *port != 80);
        let address = format!(
            "{method} http://{}{}",
            event.node,
            port.map(|it| format!(":{it}")).unwrap_or_default()
        );
        let segments = target.split('?').next().unwrap_or_default().split('/').skip(1);
        Some([address].into_iter().chain(segments.map(str::to_owned)).collect())
    });
    // The address has no id in it, even if it has digits.
    let kinds = kinds(calls, |index, word| index > 0 && has_digit(word));
    kinds.iter().map(|kind| spellings(kind, "/", true).map(Observable::Call).collect()).collect()
}

/// Returns each kind of line that was printed at least once per record, in its spellings.
pub(super) fn lines(trial: &Trial) -> Vec<Vec<Observable>> {
    let lines = events(trial).filter_map(|event| {
        let ProgramEvent::Printed { line } = event else { return None };
        // Nothing after the start of an object is taken literally, since its fields may vary.
        let (plain, rest) = line.split_at(line.find('{').unwrap_or(line.len()));
        let words = plain.split(' ').chain([rest]).map(str::to_owned);
        Some(words.filter(|word| !word.is_empty()).collect())
    });
    let mut kinds = kinds(lines, |_, word| has_digit(word) || word.starts_with('{'));
    kinds.retain(|kind| kind.count >= RECORDS);
    kinds.iter().map(|kind| spellings(kind, " ", false).map(Observable::Line).collect()).collect()
}

fn has_digit(word: &str) -> bool {
    word.contains(|it: char| it.is_ascii_digit())
}

/// The outputs that differ only in variable words.
#[derive(Debug)]
struct Kind {
    /// `None` for a word that differs between them.
    words: Vec<Option<String>>,
    count: usize,
}

/// Groups lists of words that are equal except where `may_vary`. The most frequent kinds come first.
fn kinds(
    all: impl Iterator<Item = Vec<String>>,
    may_vary: impl Fn(usize, &str) -> bool,
) -> Vec<Kind> {
    let mut kinds: SortedMap<Vec<Option<String>>, Kind> = SortedMap::new();
    for words in all {
        let shape =
            words.iter().enumerate().map(|(at, it)| (!may_vary(at, it)).then(|| it.clone()));
        let first = || Kind { words: words.iter().cloned().map(Some).collect(), count: 0 };
        let kind = kinds.entry(shape.collect()).or_insert_with(first);
        kind.count += 1;
        for (known, word) in kind.words.iter_mut().zip(&words) {
            known.take_if(|known| known != word);
        }
    }
    let mut kinds: Vec<Kind> = kinds.into_values().collect();
    kinds.sort_by_key(|kind| std::cmp::Reverse(kind.count));
    kinds.truncate(MAX_KINDS);
    kinds
}

/// Returns the patterns of a kind: one for each varying word as the id, from the last, and with `has_body` one with none.
fn spellings<'k>(
    kind: &'k Kind,
    separator: &'k str,
    has_body: bool,
) -> impl Iterator<Item = String> + 'k {
    let varying = kind.words.iter().enumerate().filter(|(_, word)| word.is_none());
    let ids = varying.rev().take(3).map(|(index, _)| Some(index));
    ids.chain(has_body.then_some(None)).map(move |id| {
        let words = kind.words.iter().enumerate().map(|(index, word)| match word {
            Some(word) => word.as_str(),
            None if id == Some(index) => "{record}",
            None => "{*}",
        });
        words.collect::<Vec<_>>().join(separator)
    })
}

/// Returns the number of records to which the group's effect was attributed; 0 if an attribution was uncertain.
pub(super) fn records_with_effect(trial: &Trial) -> usize {
    if events(trial)
        .any(|it| matches!(it, ProgramEvent::Uncertain { about: Uncertainty::Effects, .. }))
    {
        return 0;
    }
    let records = events(trial).filter_map(|event| match event {
        ProgramEvent::Observed { of, .. } => Some(of),
        _ => None,
    });
    records.collect::<SortedSet<_>>().len().min(RECORDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_that_differ_become_placeholders() {
        let paths = ["v2/customers/7/orders/a1", "v2/customers/8/orders/a2", "v2/health"];
        let paths = paths.iter().map(|path| path.split('/').map(str::to_owned).collect());
        let kinds = kinds(paths, |_, word| has_digit(word));
        let all: Vec<Vec<String>> =
            kinds.iter().map(|it| spellings(it, "/", true).collect()).collect();
        let orders = [
            "v2/customers/{*}/orders/{record}",
            "v2/customers/{record}/orders/{*}",
            "v2/customers/{*}/orders/{*}",
        ];
        assert_eq!(all, [&orders[..], &["v2/health"]]);
    }
}
