//! The options of a check.

use std::str::FromStr;

use retrial_host::Deadline;
use retrial_plan::{Level, ProducerPlan};
use retrial_scenario::Acceptance;
use retrial_search::Shard;

use crate::{claims::Semantics, space::Fault};

/// What a check requires, and how much it tries.
#[derive(Clone, Debug)]
pub struct Options {
    /// What is required in addition to [`Semantics::AtLeastOnce`] and the plan's own expectations.
    pub required: Vec<Semantics>,
    /// Further entries for `require` in each contract or, with `None`, for `waive`.
    pub outputs: Vec<(String, Option<Level>)>,
    /// The known findings.
    pub accepted: Vec<Acceptance>,
    /// The faults to inject; all if it is empty.
    pub only: Vec<Fault>,
    /// The faults to leave out.
    pub skip: Vec<Fault>,
    /// The most pairs of faults to try.
    pub pairs: usize,
    /// The value of the malformed record. If it is given, the programs must get past it.
    pub malformed: Option<String>,
    /// If true, the search ends with the first finding that fails the check.
    pub fails_fast: bool,
    /// This machine's share of the single faults. Its pairs begin with those.
    pub shard: Shard,
    /// The number of trials that run in parallel.
    pub threads: usize,
    /// Once it has passed, the search reports the rounds that have ended, and nothing further.
    pub deadline: Deadline,
}

impl Options {
    pub(crate) fn allows(&self, fault: Fault) -> bool {
        (self.only.is_empty() || self.only.contains(&fault)) && !self.skip.contains(&fault)
    }
}

/// One argument of `--expect`: a list of words, of which only the last may have a value, since that may contain commas.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Requirement {
    /// As it was typed.
    pub text: String,
    /// For [`Options::required`].
    pub semantics: Vec<Semantics>,
    /// For [`Options::outputs`].
    pub output: Option<(String, Option<Level>)>,
    /// For [`Options::malformed`].
    pub malformed: Option<String>,
}

impl FromStr for Requirement {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const ALLOWED: &str = "expected at-least-once, exactly-once, ordered, \
            survives-operators, skips-malformed[=TEXT], or an output with best-effort, at-least-once or exactly-once, \
            as in 'table audit=best-effort'";
        let mut parsed = Requirement { text: text.to_owned(), ..Requirement::default() };
        let mut rest = text;
        loop {
            let (word, others) = rest.split_once(',').unzip();
            match word.unwrap_or(rest) {
                "at-least-once" => parsed.semantics.push(Semantics::AtLeastOnce),
                "exactly-once" => parsed.semantics.push(Semantics::ExactlyOnce),
                "ordered" => parsed.semantics.push(Semantics::Ordered),
                "survives-operators" => parsed.semantics.push(Semantics::SurvivesOperators),
                "skips-malformed" => {
                    parsed.malformed = Some(ProducerPlan::MALFORMED_VALUE.to_owned())
                }
                _ => break,
            }
            let Some(others) = others else { return Ok(parsed) };
            rest = others;
        }
        if let Some(value) = rest.strip_prefix("skips-malformed=") {
            // It would be sent as a part of the record, and never be required.
            if value.rsplit_once(',').is_some_and(|(_, last)| last.parse::<Self>().is_ok()) {
                return Err("skips-malformed=TEXT must be the last of a list");
            }
            return Ok(Requirement { malformed: Some(value.to_owned()), ..parsed });
        }
        let (name, level) =
            rest.rsplit_once('=').filter(|(name, _)| !name.is_empty()).ok_or(ALLOWED)?;
        if name.contains(',') {
            return Err("give each output an --expect of its own, with * for a comma in its name");
        }
        let level = Some(level).filter(|level| *level != "best-effort");
        let level = serde_json::from_value(level.into()).or(Err(ALLOWED))?;
        Ok(Requirement { output: Some((name.to_owned(), level)), ..parsed })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_requirement_of_a_list_is_taken_for_a_part_of_another() {
        let parse = |text: &str| text.parse::<Requirement>();
        let all = parse("exactly-once,ordered,skips-malformed,table a=best-effort").unwrap();
        assert_eq!(all.semantics, [Semantics::ExactlyOnce, Semantics::Ordered]);
        assert_eq!(all.output, Some(("table a".into(), None)));
        assert_eq!(all.malformed.unwrap(), ProducerPlan::MALFORMED_VALUE);
        assert_eq!(parse("skips-malformed={a=1,").unwrap().malformed.unwrap(), "{a=1,");
        for bad in [
            "",
            "ordered,",
            "=best-effort",
            "a=twice",
            "a=best-effort,ordered",
            "a=exactly-once,b=best-effort",
            "orderd,a=best-effort",
            "skips-malformed=x,ordered",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
