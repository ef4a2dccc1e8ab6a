//! What the course once said although it had not happened.

use serde_json::{Value, json};

use super::{Edit, Page, joined, list, narration, number, result, text, time_of};
use crate::{
    scenarios,
    tests::commands::{assert_has, retrial},
};

const README: &str = "../../examples/replicated.scenario.toml";

fn cards(run: &Value) -> Vec<String> {
    list(&run["cards"])
        .iter()
        .map(|card| format!("{}: {}", text(&card[0]), text(&card[1])))
        .collect()
}

/// Returns the rows of this kind after an event: the letters of their cells, their notes and their records.
fn rows<'r>(run: &'r Value, kind: &str, event: u64) -> Vec<&'r Value> {
    let heads = list(&run["tables"][0]["rows"]).iter().enumerate().filter(|(_, it)| it[2] == kind);
    let changes = list(&run["changes"]).iter().filter(|it| it[1] == 0 && number(&it[0]) <= event);
    heads.filter_map(|(row, _)| changes.clone().rfind(|it| it[2] == row)).collect()
}

fn count(run: &Value, kind: &str, letters: &str) -> usize {
    let cells = rows(run, kind, u64::MAX).into_iter().flat_map(|row| text(&row[3]).chars());
    cells.filter(|letter| letters.contains(*letter)).count()
}

fn story(run: &Value, label: &str) -> String {
    let record = list(&run["records"]).iter().find(|record| record["label"] == label).unwrap();
    Vec::from_iter(list(&record["story"]).iter().map(|episode| text(&episode[2]))).join("; ")
}

#[test]
fn the_cards_show_what_a_lesson_is_about() {
    assert_eq!(cards(&Page::open("04").run())[2], "in order: violated");
    assert_eq!(cards(&Page::open("16").run())[3], "only-moved-partitions-stop: violated");
    let once = Page::open("28").run();
    assert_eq!(cards(&once), ["at least once: holds", "exactly once: holds", "in order: holds"]);
    let violations = list(&once["lines"]).iter().filter_map(|line| line["violations"].as_array());
    assert!(violations.flatten().all(|violation| violation["remedy"].is_null()));
}

#[test]
fn an_election_and_an_abort_are_narrated_when_they_happen() {
    for (lesson, sentence, word) in
        [("20", "The controller has declared", "▶ leads"), ("28", "Its init", "aborts")]
    {
        let run = Page::open(lesson).run();
        let (told, _) =
            narration(&run).into_iter().find(|(_, it)| it.starts_with(sentence)).unwrap();
        let happened = list(&run["timeline"]).iter().rfind(|line| line[4] == word).unwrap();
        assert_eq!(told, number(&happened[1]), "{lesson}");
    }
}

#[test]
fn lost_records_have_one_number_and_each_acknowledged_one_has_a_cell() {
    let run = Page::open("20").run();
    assert_eq!(joined(&run["finding"]), "15 orders were lost.");
    assert_eq!([count(&run, "acknowledged", "x"), count(&run, "acknowledged", "k")], [15, 25]);
    assert_eq!(count(&run, "processed", "m"), 0);
    assert_has(
        &story(&run, "#10"),
        &["b1 and b2 becomes slow", "b1 crashes", "b2 is elected", "it is lost"],
    );
    assert!(!story(&run, "#0").contains("crashes"));
}

#[test]
fn a_changed_lesson_has_no_narration_of_the_old_run() {
    let mut page = Page::open("12");
    let told = narration(&page.run()).len();
    page.click(4_000, "pause", "b1");
    assert_eq!((told, narration(&page.run()).len()), (3, 1));

    let mut page = Page::open("12");
    let view = page.set("groups.billing.app.loop", r#"["poll", "process", "commit"]"#);
    assert!(view["view"]["predict"]["ask"].to_string().contains("commits it, and only then"));
    assert_eq!(narration(&page.run()), []);
    let dir = tempfile::tempdir().unwrap();
    let saved = dir.path().join("mine.scenario.toml");
    scenarios::write(&saved, &page.text).unwrap();
    let (_, terminal, _) = retrial(&["run", saved.to_str().unwrap(), "--variant=base"]);
    assert!(
        !terminal.contains("skips") && terminal.contains("narration is left out"),
        "{terminal}"
    );
}

#[test]
fn the_captions_of_the_readme_agree_with_its_picture() {
    let (mut page, mut ranges, mut crashes) = (Page::open(README), 0, 0);
    // Its member then has a backlog, and so a crash repeats several records.
    page.set("producers.shop.every", "100ms");
    for run in (1..=12).map(|seed| page.request(Some(seed), false)["run"].take()) {
        for scene in list(&run["scenes"]) {
            let (row, caption) = (rows(&run, "processed", number(&scene[0])), text(&scene[1]));
            let range = caption.strip_prefix("billing/1 processed orders-0@");
            if let Some((_, last)) = range.and_then(|it| it.split_once("..")) {
                let (last, times) =
                    last.strip_suffix(" again").map_or((last, b'1'), |it| (it, b'2'));
                let cell = text(&row[0][3]).as_bytes()[last.parse::<usize>().unwrap()];
                assert_eq!(cell, times, "{caption}");
                ranges += 1;
            } else if caption.starts_with("billing/1 crashed") {
                assert!(text(&row[0][4]).starts_with("billing/1 is down"), "{}", row[0]);
                crashes += 1;
            }
        }
    }
    assert!(ranges > 0 && crashes > 0, "{ranges} {crashes}");
}

#[test]
fn a_pause_charges_orders_twice_and_their_story_says_so() {
    let mut page = Page::open("e02");
    page.click(5_000, "pause", "billing/1");
    page.click(13_000, "resume", "billing/1");
    let response = page.request(None, true);
    assert_eq!(response["judged"]["isSolved"], true);
    assert_has(
        &joined(&response["judged"]["feedback"]),
        &["at 5s, pause billing/1", "11 orders were processed twice."],
    );
    assert_has(&story(&response["run"], "#1"), &["billing/1 is paused", "processes it again"]);
}

#[test]
fn a_headline_begins_with_the_unmet_goal_and_counts_records() {
    let solved = || {
        let mut page = Page::open("e08");
        page.set("topics.orders.replication-factor", "3");
        page.set("producers.shop.config.acks", "all");
        page.set("groups.billing.app.loop", r#"["poll", "process", "commit"]"#);
        page
    };
    let mut impatient = solved();
    impatient.set("producers.shop.config.enable.idempotence", "true");
    let response = impatient.request(None, true);
    assert!(
        text(&response["run"]["finding"][0]).ends_with(" sends of shop were not acknowledged."),
        "{}",
        response["run"]["finding"]
    );
    assert_has(
        &joined(&response["judged"]["feedback"]),
        &["not met: shop gets an acknowledgement"],
    );

    let mut repeating = solved();
    repeating.set("producers.shop.config.delivery.timeout.ms", "120000");
    for seed in 1..=10 {
        let finding = repeating.request(Some(seed), false)["run"]["finding"].take();
        let numbers =
            list(&finding).iter().filter_map(|it| text(it).split(' ').next()?.parse().ok());
        assert!(numbers.into_iter().all(|orders: u64| orders <= 24), "{finding}");
    }
}

#[test]
fn a_member_that_is_paused_or_cut_off_loses_nothing() {
    for (action, target) in [("pause", "billing/1"), ("network-partition", "b2 <-> billing/1")] {
        let mut page = Page::open("00");
        page.click(6_800, action, target);
        assert_eq!(cards(&page.run())[0], "at least once: holds", "{action}");
    }
}

#[test]
fn records_that_share_an_offset_are_each_counted() {
    let mut page = Page::open("00");
    let calm = page.run();
    let record = list(&calm["records"]).iter().find(|record| record["label"] == "#4").unwrap();
    let acked = list(&record["story"]).iter().find(|it| text(&it[2]).ends_with("acknowledgement"));
    for broker in ["b1", "b2", "b3"] {
        page.click(time_of(&calm, &acked.unwrap()[0]).div_ceil(1_000_000), "power-loss", broker);
    }
    let run = page.run();
    let records = list(&run["records"]).iter().map(|record| story(&run, text(&record["label"])));
    let harmed = records.filter(|it| {
        it.contains("gets the ack") && (it.contains("it is lost") || !it.contains("processes it"))
    });
    assert_eq!(text(&run["finding"][0]), format!("{} orders were lost.", harmed.count()));
}

#[test]
fn an_aborted_record_has_the_crash_and_then_the_abort_in_its_story() {
    let run = Page::open("28").run();
    assert!(
        story(&run, "B3").ends_with("billing/1 crashes; its transaction is aborted"),
        "{}",
        story(&run, "B3")
    );
}

#[test]
fn a_typed_loop_that_misses_the_task_is_rejected_with_the_reason() {
    let mut page = Page::in_chinese("e01");
    let view = page.set("groups.billing.app.loop", r#"["poll", "process"]"#)["view"].take();
    assert_eq!(list(&view["controls"][0]["choices"]).len(), 2);
    assert_eq!(joined(&page.request(None, true)["judged"]["feedback"]), "billing 从不提交。");
    page.assert_is_translated();

    let mut page = Page::open("e10");
    page.set("groups.mailer.config.isolation.level", "read_committed");
    page.set(
        "groups.billing.app.loop",
        r#"["poll", "begin-transaction", "process", "commit", "commit-transaction"]"#,
    );
    assert_has(
        &joined(&page.request(None, true)["judged"]["feedback"]),
        &["not met: There is one committed"],
    );
}

#[test]
fn removing_the_steps_keeps_the_variants_and_the_random_faults() {
    let mut page = Page::open(README);
    page.text.push_str("\n[[variant]]\nid = \"more\"\nset.producers.shop.records = 30\n");
    let (before, digest) = (page.text.clone(), result(&page.run())["digest"].clone());
    page.click(7_545, "crash", "billing/1");
    assert_eq!(page.inspect(None, &[])["view"]["mayRemoveSteps"], json!(true));
    page.inspect(Some(Edit::RemoveSteps), &[]);
    assert_eq!((&page.text, &result(&page.run())["digest"]), (&before, &digest));
}
