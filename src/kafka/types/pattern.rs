//! Client-supplied regular expressions, for transactional ids and topic subscriptions.

use regex_automata::{
    Anchored, Input, MatchKind,
    dfa::{Automaton, StartKind, dense},
    nfa::thompson,
    util::syntax,
};

/// The size limit of a compiled expression, in bytes, so that a client cannot exhaust the broker's memory.
const LIMIT: usize = 1 << 20;

/// A compiled regular expression. Like RE2/J, which Kafka uses, it matches in linear time and `\d` and `\w` are ASCII
/// only.
#[derive(Debug)]
pub struct Pattern(dense::DFA<Vec<u32>>);

impl Pattern {
    /// Returns `None` if the expression is invalid or too large.
    pub fn new(pattern: &str) -> Option<Self> {
        let config = dense::Config::new()
            .match_kind(MatchKind::All)
            .start_kind(StartKind::Anchored)
            .dfa_size_limit(Some(LIMIT))
            .determinize_size_limit(Some(LIMIT));
        let syntax = syntax::Config::new().unicode(false).utf8(false);
        let nfa = thompson::Config::new().nfa_size_limit(Some(LIMIT));
        let mut builder = dense::Builder::new();
        builder.configure(config).syntax(syntax).thompson(nfa).build(pattern).ok().map(Pattern)
    }

    /// True if the whole name matches.
    pub fn matches(&self, name: &str) -> bool {
        // With `MatchKind::All` the search returns the longest match.
        let found = self.0.try_search_fwd(&Input::new(name).anchored(Anchored::Yes));
        found.is_ok_and(|found| found.is_some_and(|end| end.offset() == name.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        let matches = |pattern, id| Pattern::new(pattern).unwrap().matches(id);
        assert!(
            matches("pay.*", "payments-7") && matches("a|ab", "ab") && matches(r"\w-\d", "x-1")
        );
        assert!(!matches("pay", "payments") && !matches("ments", "payments"));
        let rejected = ["pay(", "(a{99}){99}.*x.{99}", "((a{1000}){1000}){1000}"];
        assert!(rejected.iter().all(|pattern| Pattern::new(pattern).is_none()));
    }
}
