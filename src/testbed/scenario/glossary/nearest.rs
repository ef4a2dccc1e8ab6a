//! Finds the closest known name to a misspelt one, for "did you mean" suggestions.

/// Returns the closest name, if it is close enough to suggest.
pub fn nearest<'n>(wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    // As in rustc, up to a third of the characters may differ. Jaro-Winkler also accepts the first half of a long name.
    let allowed = wrong.chars().count().max(3) / 3;
    let ranked = names.into_iter().map(|name| (strsim::damerau_levenshtein(wrong, name), name));
    let (best, name) = ranked.min()?;
    let is_near = best <= allowed || strsim::jaro_winkler(wrong, name) > 0.9;
    (is_near && !replaces_a_word(wrong, name)).then_some(name)
}

/// True if two names of several words differ in one word, and by more than a typing error. The words that they share make them
/// look alike, but they mean different things, as `not-fetched` and `not-fenced` do.
fn replaces_a_word(wrong: &str, name: &str) -> bool {
    let [wrong, name] = [wrong, name].map(|it| Vec::from_iter(it.split(['-', '.', '_'])));
    let different = Vec::from_iter(wrong.iter().zip(&name).filter(|(one, other)| one != other));
    let [(one, other)] = different[..] else { return false };
    let is_typo = strsim::damerau_levenshtein(one, other) <= one.len().max(other.len()).max(4) / 4;
    let is_abbreviated = one.starts_with(other) || other.starts_with(one);
    name.len() > 1 && wrong.len() == name.len() && !is_typo && !is_abbreviated
}

/// Returns a "did you mean" help text, if any name is close enough.
pub(crate) fn did_you_mean<'n>(
    wrong: &str,
    names: impl IntoIterator<Item = &'n str>,
) -> Option<String> {
    nearest(wrong, names).map(|near| format!("did you mean `{near}`?"))
}

#[cfg(test)]
mod tests {
    use super::nearest;

    #[test]
    fn only_a_near_name_is_suggested() {
        let verbs = ["crash", "restart", "pause"];
        assert_eq!(nearest("crsh", verbs), Some("crash"));
        assert_eq!(nearest("restrat", verbs), Some("restart"));
        assert_eq!(nearest("explode", verbs), None);
        assert_eq!(nearest("", []), None);
    }

    #[test]
    fn a_name_with_another_word_is_not_suggested() {
        let names = ["not-fenced", "session.timeout.ms", "replication-factor"];
        assert_eq!(nearest("not-fetched", names), None);
        assert_eq!(nearest("socket.timeout.ms", names), None);
        assert_eq!(nearest("not-fneced", names), Some("not-fenced"));
        assert_eq!(nearest("session_timeout_ms", names), Some("session.timeout.ms"));
        assert_eq!(nearest("replica-factor", names), Some("replication-factor"));
    }
}
