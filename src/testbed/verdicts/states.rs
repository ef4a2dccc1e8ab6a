//! Compares the final state of a server or topic with the expected one.

use retrial_model::Model;
use retrial_plan::{StateExpectation, shortened};

/// The most characters of a line that a result quotes.
const MAX_QUOTED_CHARS: usize = 80;

/// Returns whether the state is the one that the expectation with this index gives, and a description of it.
///
/// # Errors
/// Says why either state is unknown.
pub(crate) fn compare(
    model: &Model<'_>,
    index: usize,
    state: &StateExpectation,
) -> Result<(bool, String), String> {
    let actual = lines(model.inspected(index, false).map_err(|why| why.to_string())?);
    let wanted = lines(match &state.result {
        Some(result) => result,
        None => model.inspected(index, true).map_err(|why| format!("without faults, {why}"))?,
    });
    let count = |lines: &[&str]| match lines {
        [] => "empty".to_owned(),
        [one] => quoted(one),
        all => format!("{} lines", all.len()),
    };
    if actual == wanted {
        // Two runs in which a program did nothing agree, too.
        if actual.is_empty() && state.result.is_none() {
            return Err(
                "the result is empty with and without faults, so there is nothing to compare"
                    .into(),
            );
        }
        return Ok((true, count(&actual)));
    }
    let same = actual.iter().zip(&wanted).take_while(|(one, other)| one == other).count();
    let [is, instead] =
        [&actual, &wanted].map(|it| it.get(same).map_or("nothing".into(), |it| quoted(it)));
    let place = if actual.len().max(wanted.len()) > 1 {
        format!(" in line {}", same + 1)
    } else {
        String::new()
    };
    Ok((false, format!("{is} instead of {instead}{place}")))
}

/// Returns the lines without white space at their ends, and without empty lines at the start and the end.
fn lines(text: &str) -> Vec<&str> {
    text.trim().lines().map(str::trim).collect()
}

fn quoted(line: &str) -> String {
    format!("`{}`", shortened(line, MAX_QUOTED_CHARS))
}
