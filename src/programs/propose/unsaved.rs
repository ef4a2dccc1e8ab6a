//! Keeps a guess from yielding a pass: an output that is compared by less than `each`, or not at all, needs a saved contract.

use retrial_attribution::SerialRun;
use retrial_history::{Medium, Question};
use retrial_plan::{CausedOutput, ContractPlan};

/// Returns a question for each such output of a proposal, unless the `given` contract of the scenario says the same.
pub(super) fn questions(
    of: &str,
    proposed: &ContractPlan,
    given: &ContractPlan,
    run: &SerialRun,
) -> Vec<Question> {
    let questions = run.destinations().into_iter().filter_map(|name| {
        let medium = run.ledger.writes_to(name).next()?.output.medium;
        let comparison = proposed.comparison_of(name);
        let has_sum = |cause: &CausedOutput| cause.output == **name && cause.has_sum();
        let waived = |how: &str| (how.to_owned(), Question::waiver(name, "it does not matter"));
        let (how, answer) = match (proposed.state_pattern(name), proposed.ask.get(&**name)) {
            // A query changes nothing.
            _ if given.waiver(name).is_some() || medium == Medium::Query => return None,
            (Some(pattern), _) => {
                let answer = Question::waiver(pattern, "it is the program's own state");
                ("is taken for state, and is not compared".to_owned(), answer)
            }
            (_, Some(kind)) if matches!(medium, Medium::File | Medium::Request) => {
                waived(&format!("is taken for {kind}, so a write with any other content passes"))
            }
            _ if proposed.background.contains_key(&**name) && medium != Medium::Printed => {
                waived("is taken for the work of a timer, and may occur any number of times")
            }
            _ if given.compare.get(&**name) == Some(&comparison) => return None,
            _ => {
                let how = match comparison.blind_spot() {
                    Some(blind_spot) => format!("is compared by `{comparison}`, so {blind_spot}"),
                    None if proposed.causes.iter().any(has_sum) => {
                        "is taken for a running total".into()
                    }
                    None => return None,
                };
                (how, format!("compare.{name:?} = \"{comparison}\""))
            }
        };
        Some(Question::unsaved(of, &format!("{name} {how}"), answer))
    });
    let mut questions = Vec::from_iter(questions);
    questions.dedup_by(|one, other| one.answer == other.answer);
    questions
}
