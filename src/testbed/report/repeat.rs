//! Compares a trial with its repetition, for `--twice`, campaigns and tests.

use retrial_checker::Trial;
use retrial_history::ProgramEvent;

use crate::sentence::sentence;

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
    Some(format!("seed {} gave trace {digest}, then {repeated}: {what}", first.seed))
}

/// Returns why the trial cannot be repeated exactly; `None` if it can.
pub(crate) fn unrepeatable(trial: &Trial) -> Option<String> {
    if trial.plan.run.real_time {
        return Some("it ran in real time".to_owned());
    }
    trial.history.events.iter().find_map(|event| match event.kind.program() {
        Some(ProgramEvent::Escaped { how }) => Some(format!("{} {how}", event.node)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use retrial_checker::{Trial, TrialEnd};
    use retrial_history::MachineEvent;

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
