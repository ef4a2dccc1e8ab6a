//! Finds the closest known name to a misspelt one, for "did you mean" suggestions.

/// Returns the closest name, if it is close enough to suggest.
pub fn nearest<'n>(wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    // As in rustc, up to a third of the characters may differ. Jaro-Winkler also accepts the first half of a long name.
    let allowed = wrong.chars().count().max(3) / 3;
    let ranked = names.into_iter().map(|name| (strsim::damerau_levenshtein(wrong, name), name));
    let (best, name) = ranked.min()?;
    (best <= allowed || strsim::jaro_winkler(wrong, name) > 0.9).then_some(name)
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
}
