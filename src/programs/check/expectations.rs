//! The `[[expect]]` tables of a scenario that `--write` saves.

use retrial_plan::{Expectation, Guarantee, Plan};
use retrial_types::SortedSet;

use crate::claims::{Semantics, claims, for_each_output, relax_hops};
use crate::options::Options;

const REQUIRED: &str = "
# What `--expect` required. `retrial run` tests it only under the faults that you add to this file.
";
const UNDECIDED: &str = "
# `retrial check` needs no expectations. To run this file as a test, add faults, and uncomment what must hold.
";

/// Returns the delivery guarantees of the required semantics, as text to append to the plan's file.
///
/// If none is required, all are returned as comments. No default would be right: at-least-once would let a test against
/// duplicates pass, and exactly-once would make a check of the file stricter than that of its program.
pub fn expectations(plan: &Plan, options: &Options) -> String {
    let required = &options.required[..];
    let (mut text, prefix, required) = match required {
        [] => (UNDECIDED.to_owned(), "# ", &[Semantics::ExactlyOnce, Semantics::Ordered][..]),
        _ => (REQUIRED.to_owned(), "", required),
    };
    let mut claims = claims(plan, required, false);
    let outputs = |of: &str| {
        let contract = plan.contract.get(of).into_iter();
        let required = contract.flat_map(|contract| {
            let caused = contract.causes.iter().map(|cause| &*cause.output);
            caused.filter(|output| contract.level_of(output).is_some())
        });
        Vec::from_iter(required.collect::<SortedSet<_>>())
    };
    claims.extend(for_each_output(&claims, plan, outputs));
    relax_hops(&mut claims, plan, &options.outputs);
    for claim in claims.iter().filter(|it| it.is_required) {
        // A check weighs these two against the work that was done. Alone they would fail a program that never commits.
        if let Expectation::Guarantee { guarantee, of, .. } = &claim.expectation
            && !matches!(guarantee, Guarantee::LagDrains | Guarantee::KeepsWorking)
        {
            let of = toml::Value::from(of.as_str());
            let output =
                claim.output().map(|name| format!("\noutput = {}", toml::Value::from(name)));
            let output = output.unwrap_or_default();
            let table = format!(
                "[[expect]]\nguarantee = \"{guarantee}\"\nof = {of}{output}\nverdict = \"holds\""
            );
            text.push('\n');
            text.extend(table.lines().map(|line| format!("{prefix}{line}\n")));
        }
    }
    text
}
