//! Save loses neither the student's text nor a good file.

use serde_json::json;

use super::super::file::{EditedFile, SaveResult};
use crate::{scenarios, tests::commands::text_of};

const GOOD: &str = "scenario = 1\n";

#[test]
fn a_broken_text_or_a_conflict_is_saved_only_after_a_question() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("mine.scenario.toml");
    scenarios::write(&path, GOOD).unwrap();
    let save = |before: &str, text: &str, how: Option<&str>| {
        let request = json!({ "before": before, "text": text, "how": how });
        EditedFile::new(&path).save(serde_json::from_value(request).unwrap()).unwrap()
    };
    assert_eq!(save(GOOD, "broken", None), SaveResult::Broken);
    for how in [None, Some("with-errors")] {
        assert_eq!(save("older", "broken", how), SaveResult::Changed { text: GOOD.into() });
    }
    for copy in ["mine-2.scenario.toml", "mine-3.scenario.toml"].map(|it| dir.path().join(it)) {
        assert_eq!(
            save("older", "mine", Some("as-copy")),
            SaveResult::Copied { name: copy.clone() }
        );
        assert_eq!(text_of(&copy), "mine");
    }
    assert_eq!(text_of(&path), GOOD);

    save(GOOD, "broken", Some("with-errors"));
    assert_eq!(text_of(&path), "broken");
    std::fs::remove_file(&path).unwrap();
    save("broken", GOOD, None);
    assert_eq!(text_of(&path), GOOD);
}
