//! Every lesson is the same in the terminal, in the book, on a saved page and in the playground.

use std::path::Path;

use serde_json::Value;

use super::{Page, joined, list, narration, number, result, single_faults, text, time_of};
use crate::lessons;
use crate::tests::commands::{output_of, retrial, text_of};

fn data_of(page: &Path) -> Value {
    let html = text_of(page);
    let (_, data) = html.split_once("id=\"data\">").unwrap();
    serde_json::from_str(data.split_once("</script>").unwrap().0).unwrap()
}

/// Returns a text without the line breaks and margins of the terminal.
fn words(text: &str) -> String {
    Vec::from_iter(text.split_whitespace().filter(|word| *word != "│")).join(" ")
}

#[test]
fn all_front_ends_show_the_same_trial_finding_numbers_and_narration() {
    let dir = tempfile::tempdir().unwrap();
    let (_, _, untranslated) = retrial(&["book", dir.path().to_str().unwrap()]);
    assert_eq!(untranslated, "");
    assert!(text_of(&dir.path().join("zh/index.html")).contains("至多一次"));
    for name in lessons::ALL.iter().map(|it| it.name).filter(|name| !name.starts_with('e')) {
        let saved = dir.path().join("saved.html");
        let terminal =
            output_of(&["run", name, "--variant=base", "--html", saved.to_str().unwrap()]);
        let (terminal, played) = (words(&terminal), Page::open(name).run());
        let in_book = dir.path().join(format!("{name}.html"));
        for shown in [&in_book, &saved].map(|page| data_of(page)["runs"][0].take()) {
            assert_eq!(result(&shown)["digest"], result(&played)["digest"], "{name}");
            for part in ["finding", "scenes", "tables", "changes", "records", "orders", "timeline"]
            {
                assert!(shown[part] == played[part], "{name}: {part}");
            }
        }
        let told = narration(&played).into_iter().map(|(_, sentence)| sentence);
        for part in told.chain([&*joined(&played["finding"]), text(&result(&played)["digest"])]) {
            assert!(terminal.contains(part), "{name}: no `{part}` in {terminal}");
        }
        for line in list(&played["timeline"]).iter().filter(|line| line[4] == "sends") {
            assert!(
                terminal.contains(text(&line[5])) || terminal.contains(" omitted"),
                "{name}: {line}"
            );
        }
        let (_, next) = lessons::next(name)[0];
        assert!(terminal.contains(&format!(" {next}.")), "{name}");
        assert_eq!(data_of(&saved)["nextCommand"], format!("retrial play {next}"));
        assert!(text_of(&in_book).contains("rel=\"next\""), "{name}");
    }
}

#[test]
fn each_lesson_asks_narrates_at_its_events_and_concludes() {
    for name in lessons::ALL[1..].iter().map(|it| it.name).filter(|name| !name.starts_with('e')) {
        let mut page = Page::in_chinese(name);
        let view = page.inspect(None, &[])["view"].take();
        assert!(view["predict"].is_object() && view["takeaway"].is_string(), "{name}");
        page.run();
        page.assert_is_translated();

        let (run, plan) = (Page::open(name).run(), page.file.load(&page.text).unwrap().plan);
        let steps = plan.steps.iter().enumerate();
        let mut expected = Vec::from_iter(steps.filter_map(|(index, step)| {
            let say = words(step.say.as_ref()?);
            let fired = list(&run["lines"]).iter().find(|line| line["step"] == step.name(index));
            let fired = fired.unwrap_or_else(|| panic!("{name} never says: {say}"));
            Some((number(&fired["event"]), number(&fired["at"]), say))
        }));
        expected.sort();
        let expected = Vec::from_iter(expected.iter().map(|(_, at, say)| (*at, say.as_str())));
        assert!(!expected.is_empty() && narration(&run) == expected, "{name}");

        // No lesson about a violation looks all green.
        let is_violated = |line: &Value| line["verdict"] == "violated";
        let shows =
            list(&run["cards"]).iter().any(|it| it[1] == "violated" || it[0] == "exactly once");
        assert_eq!(shows, list(&run["lines"]).iter().any(is_violated), "{name}");
    }
}

#[test]
fn the_first_hour_stays_in_chinese_after_any_single_fault() {
    for name in ["00"].into_iter().chain(lessons::FIRST_HOUR) {
        let mut page = Page::in_chinese(name);
        let (lesson, run) = (page.text.clone(), page.run());
        let processed = list(&run["orders"][0][1]);
        let millis = time_of(&run, &processed[processed.len() / 4][0]) / 1_000_000;
        for (action, target) in single_faults(&run) {
            page.text.clone_from(&lesson);
            page.click(millis, action, &target);
            assert_eq!(result(&page.run())["end"], "finished", "{name}: {action} {target}");
        }
        page.assert_is_translated();
    }
}
