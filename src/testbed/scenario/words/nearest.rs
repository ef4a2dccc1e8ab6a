//! Finds the known name that is nearest to a wrong one, for "did you mean".

/// Returns the nearest name, if it is near enough.
pub fn nearest<'n>(wrong: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    // A third of the letters may differ, as in rustc. Jaro-Winkler also accepts the first half of a long name.
    let allowed = wrong.chars().count().max(3) / 3;
    let ranked = names.into_iter().map(|name| (strsim::damerau_levenshtein(wrong, name), name));
    let (best, name) = ranked.min()?;
    (best <= allowed || strsim::jaro_winkler(wrong, name) > 0.9).then_some(name)
}

/// Returns the help for a wrong name, if one of the names is near enough.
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
