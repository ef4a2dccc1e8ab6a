//! Tests the help for names that have changed, and for names with dots.

use super::load;
use crate::Scenario;

const BASE: &str = "scenario = 1
[topics.t]
[producers.p]
topic = 't'
records = 1
[groups.g]
topics = ['t']
";

/// Returns each problem of a file with these further lines, and its help.
fn problems(lines: &str) -> Vec<String> {
    let problems = load(&format!("{BASE}{lines}")).unwrap_err();
    problems
        .findings()
        .map(|it| format!("{}: {}", it.message, it.help.unwrap_or_default()))
        .collect()
}

#[test]
fn a_name_that_is_gone_is_not_taken_for_a_misspelt_one() {
    let cause = |name| {
        format!(
            "[[expect]]\nguarantee = 'lag-drains'\nof = 'g'\nverdict = 'violated'\ncause = '{name}'"
        )
    };
    for (lines, allowed) in [
        (cause("not-fetched"), "`retrial explain`"),
        (cause("parallel-workers"), "`retrial explain`"),
        ("[game]\nchanges = 5".to_owned(), "exercise"),
        ("[[contract.g.causes]]\noutput = 'stdout'\nbatched = true".to_owned(), "times, content"),
    ] {
        let problem = problems(&lines).into_iter().find(|it| it.starts_with("unknown")).unwrap();
        assert!(problem.contains(allowed) && problem.contains("CHANGELOG.md"), "{problem}");
        assert!(!problem.contains("did you mean") && !problem.contains("folder"), "{problem}");
    }
}

#[test]
fn a_name_with_dots_is_shown_in_quotes() {
    for (lines, quoted) in [
        ("[topics.shop.orders]", r#"[topics."shop.orders"]"#),
        ("[topics.eu.shop.orders]\nconfig.retention.ms = 1", r#"[topics."eu.shop.orders"]"#),
        ("[topics.shop.replicas]", r#"[topics."shop.replicas"]"#),
        (
            "[topics.app.config]\n[groups.h]\ntopics = ['app.config']",
            r#""app.config" in its header"#,
        ),
        ("[topics.t.retry]", r#"[topics."t.retry"]"#),
        ("[producers.eu.shop]\ntopic = 't'\nrecords = 1", r#"[producers."eu.shop"]"#),
        ("[groups.eu.billing]\ntopics = ['t']", r#"[groups."eu.billing"]"#),
        ("[readers.eu.audit]\npartitions = ['t-0']", r#"[readers."eu.audit"]"#),
        ("[services.api.stripe.com]", r#"[services."api.stripe.com"]"#),
        ("[servers.db.local]\nkind = 'redis'", r#"[servers."db.local"]"#),
        ("[callers.eu.web]\nrequests = 1", r#"[callers."eu.web"]"#),
        ("[inputs.eu.rows]", r#"[inputs."eu.rows"]"#),
        ("[contract.eu.billing]", r#"[contract."eu.billing"]"#),
        ("[producers.p.headers]\ntrace.id = '{i}'", r#"headers."trace.id""#),
        ("env.spring.profiles.active = 'test'", r#"env."spring.profiles.active""#),
        (
            "[[contract.g.causes]]\noutput = 'stdout'\ncontent.value.id = '1'",
            r#"content."value.id""#,
        ),
    ] {
        let problems = problems(lines);
        let [problem] = &problems[..] else { panic!("{problems:#?}") };
        assert!(problem.contains(&format!("it needs quotes: {quoted}")), "{lines}\n{problem}");
    }
}

#[test]
fn only_a_table_can_be_part_of_a_tables_name() {
    assert_eq!(
        problems("[topics.'a.b']\npartitons = 1"),
        [r#"unknown key `partitons` in [topics."a.b"]: did you mean `partitions`?"#]
    );
    assert!(problems("[topics.t.confg]")[0].ends_with("otherwise: did you mean `config`?"));
}

#[test]
fn an_override_of_a_name_with_dots_is_shown_in_quotes() {
    let (text, set) = (format!("{BASE}[topics.'shop.orders']"), "topics.shop.orders.partitions=2");
    let problems =
        Scenario::load("test", "test", &text, &[set.to_owned()]).unwrap_err().to_string();
    assert!(problems.contains(r#"it needs quotes: topics."shop.orders""#), "{problems}");
}
