//! Tests that loading a corrupted file never panics, but returns a scenario or problems.

use proptest::prelude::*;

use super::GOOD;
use crate::Scenario;

/// One mutation of a text. Positions are fractions of its length.
#[derive(Clone, Debug)]
enum Mutation {
    Cut { from: f64, length: usize },
    Insert { at: f64, text: String },
    SwapLines { a: f64, b: f64 },
    RepeatLine { line: f64, at: f64 },
}

fn mutation() -> impl Strategy<Value = Mutation> {
    let piece = prop_oneof![
        Just("[".to_owned()),
        Just("]]".to_owned()),
        Just("\"".to_owned()),
        Just("=".to_owned()),
        Just("\n[[step]]\n".to_owned()),
        Just("\n[variant.set.topics]\nx = 1\n".to_owned()),
        Just("999999999999999999999".to_owned()),
        Just("1979-05-27".to_owned()),
        Just("-".to_owned()),
        Just("é".to_owned()),
        "\\PC{0,8}",
    ];
    prop_oneof![
        (0.0..1.0, 1..40usize).prop_map(|(from, length)| Mutation::Cut { from, length }),
        (0.0..1.0, piece).prop_map(|(at, text)| Mutation::Insert { at, text }),
        (0.0..1.0, 0.0..1.0).prop_map(|(a, b)| Mutation::SwapLines { a, b }),
        (0.0..1.0, 0.0..1.0).prop_map(|(line, at)| Mutation::RepeatLine { line, at }),
    ]
}

fn mutate(text: &str, mutation: &Mutation) -> String {
    let position = |share: f64| {
        let at = (text.len() as f64 * share) as usize;
        (0..=at.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0)
    };
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    let line =
        |share: f64| ((lines.len() as f64 * share) as usize).min(lines.len().saturating_sub(1));
    match mutation {
        Mutation::Cut { from, length } => {
            let kept = text[position(*from)..].chars().skip(*length);
            text[..position(*from)].chars().chain(kept).collect()
        }
        Mutation::Insert { at, text: piece } => {
            format!("{}{piece}{}", &text[..position(*at)], &text[position(*at)..])
        }
        Mutation::SwapLines { a, b } if !lines.is_empty() => {
            let (a, b) = (line(*a), line(*b));
            lines.swap(a, b);
            lines.concat()
        }
        Mutation::RepeatLine { line: from, at } if !lines.is_empty() => {
            let (from, at) = (line(*from), line(*at));
            lines.insert(at, lines[from]);
            lines.concat()
        }
        Mutation::SwapLines { .. } | Mutation::RepeatLine { .. } => text.to_owned(),
    }
}

/// Checks that loading returns a scenario, or problems that can be rendered.
fn assert_no_panic(bytes: &[u8], sets: &[String]) {
    if let Err(problems) = Scenario::load_bytes("x", "x.toml", bytes, sets) {
        assert!(!problems.is_empty());
        assert!(problems.to_string().ends_with("nothing was run\n"));
        assert!(!problems.coloured().is_empty());
        assert_eq!(problems.to_json().len(), problems.len());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn a_damaged_file_is_a_scenario_or_has_problems(
        damages in proptest::collection::vec(mutation(), 1..6),
    ) {
        let text = damages.iter().fold(GOOD.to_owned(), |text, mutation| mutate(&text, mutation));
        assert_no_panic(text.as_bytes(), &[]);
    }

    #[test]
    fn any_bytes_are_a_scenario_or_have_problems(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        assert_no_panic(&bytes, &[]);
        let begun = [b"scenario = 1\n".as_slice(), &bytes].concat();
        assert_no_panic(&begun, &[]);
    }

    #[test]
    fn any_override_is_accepted_or_rejected(key in "[a-z.\"]{0,20}", value in "\\PC{0,12}") {
        assert_no_panic(GOOD.as_bytes(), &[format!("{key}={value}")]);
    }
}
