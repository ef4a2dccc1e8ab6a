//! Compares a trial with its repetition, for `--twice`, campaigns and tests.

use retrial_history::SystemLog;
use retrial_verdicts::Trial;

use crate::sentence::sentence;

/// The most files that are listed as loaded by one run only.
const MAX_FILES: usize = 5;

/// Describes the first difference between a trial and its repetition with the same plan and seed; `None` if they are
/// identical.
pub fn difference(first: &Trial, again: &Trial) -> Option<String> {
    let digest = first.digest();
    let repeated = again.digest();
    let mut events = first.history.events.iter().zip(&again.history.events);
    let what = if let Some((one, two)) = events.find(|(one, two)| one != two) {
        format!(
            "{} was `{} {}` at {} ns, then `{} {}` at {} ns",
            one.id,
            one.node,
            sentence(&one.kind),
            one.at,
            two.node,
            sentence(&two.kind),
            two.at
        )
    } else if first.history.events.len() != again.history.events.len() {
        let [one, two] = [first, again].map(|trial| trial.history.events.len());
        format!("{one} events, then {two}, with a common prefix")
    } else if digest != repeated {
        "the same history, but not the same packets, syncs or machine restarts".to_owned()
    } else if (&first.end, &first.expectation_results, &first.unfired)
        != (&again.end, &again.expectation_results, &again.unfired)
    {
        "the same history, but different verdicts".to_owned()
    } else {
        return None;
    };
    let logs = first.history.system.as_ref().zip(again.history.system.as_ref());
    let calls = logs.map(|logs| system_difference(logs.into(), ["first", "again"]));
    let calls = calls.unwrap_or_default().replace('\n', "\n    ");
    Some(format!("seed {} gave trace {digest}, then {repeated}: {what}{calls}", first.seed))
}

/// Describes the files and the first system call in which two runs differ, as indented lines that each begin with a line
/// break. `labels` name the runs.
pub(crate) fn system_difference(logs: [&SystemLog; 2], labels: [&str; 2]) -> String {
    let [first, again] = logs;
    let [then, now] = labels;
    let mut lines = Vec::new();
    for (path, hash) in &first.loaded {
        if again.loaded.get(path).is_some_and(|other| other != hash) {
            lines.push(format!("{path} has changed"));
        }
    }
    // A missing script or module follows from any difference, but another library may be its cause.
    for (one, other, label) in [(first, again, then), (again, first, now)] {
        let only = one.loaded.keys().filter(|path| !other.loaded.contains_key(*path));
        let only = only.filter(|path| path.starts_with('/')).take(MAX_FILES);
        lines.extend(only.map(|path| format!("{path} was loaded by one run only ({label})")));
    }
    lines.truncate(3 * MAX_FILES);
    let same = first.calls.iter().zip(&again.calls).take_while(|(one, two)| one == two).count();
    if first.calls.len().max(again.calls.len()) > same {
        lines.push(format!("first system call that differs, after {same} equal ones"));
        for (log, label) in [(first, then), (again, now)] {
            let call = log.calls.get(same).map_or("(none)", String::as_str);
            lines.push(format!("  {label:9} {call}"));
        }
    }
    lines.iter().map(|line| format!("\n  {line}")).collect()
}

#[cfg(test)]
mod tests {
    use retrial_history::MachineEvent;
    use retrial_verdicts::{Trial, TrialEnd};

    use super::difference;
    use crate::tests::lesson;

    /// Returns the reported difference when `change` simulates nondeterminism in the repetition.
    fn reported(change: impl Fn(&mut Trial)) -> Option<String> {
        let first = lesson();
        let mut again = first.clone();
        change(&mut again);
        difference(&first, &again)
    }

    #[test]
    fn the_same_trial_twice_is_no_difference() {
        assert_eq!(reported(|_| {}), None);
    }

    #[test]
    fn a_difference_is_seen_wherever_it_lies() {
        let is_reported = |change: &dyn Fn(&mut Trial), part: &str| {
            let reported = reported(change).unwrap_or_else(|| panic!("not seen: {part}"));
            assert!(reported.contains(part), "{reported}");
        };
        is_reported(&|trial| trial.world += 1, ": the same history, but not");
        is_reported(&|trial| trial.history.events[3].at += 1, "e3 was ");
        is_reported(
            &|trial| trial.history.events[3].kind = MachineEvent::Paused.into(),
            " paused` at ",
        );
        is_reported(&|trial| trial.history.events.truncate(5), "events, then 5");
        is_reported(&|trial| trial.expectation_results[0].met = false, "but different verdicts");
        is_reported(
            &|trial| trial.end = TrialEnd::NoProgress { what: String::new() },
            "different verdicts",
        );
    }
}
