//! `retrial diff`: runs a scenario with and without a change, and shows where the runs diverge.

use anyhow::bail;
use retrial_report::{BASE, Notices, diff_trials};
use retrial_trial::run_trial;

use super::scenarios::{self, plan_of};
use super::{args::Diff, exit::Exit, streams::Streams};

/// Exits with 0 even if the runs differ: that is the expected outcome, not a failure.
pub(super) fn diff(args: &Diff, streams: &mut Streams) -> anyhow::Result<Exit> {
    let is_changed = args.seed.is_some() || args.variant.is_some() || !args.overrides.is_empty();
    if !is_changed {
        bail!("the second run needs a change: pass --seed, --variant or --set");
    }
    let scenario = scenarios::load_one(&args.file, &[])?;
    let changed = scenarios::load_one(&args.file, &args.overrides)?;
    let (mut scenario, changed) = match (scenario, changed) {
        (Ok(scenario), Ok(changed)) => (scenario, changed),
        (Err(problems), _) | (_, Err(problems)) => {
            scenarios::print_problems(&[problems], streams)?;
            return Ok(Exit::BadInput);
        }
    };
    let own = scenario.plan.run.seed;
    let seed = args.seed.unwrap_or(own);
    let variant = args.variant.as_deref();
    streams.consent.admit(&mut scenario.plan)?;
    let mut changed = plan_of(&changed, variant)?.clone();
    streams.consent.admit(&mut changed)?;
    let first = run_trial(&scenario.plan, None, own);
    let second = run_trial(&changed, variant, seed);
    let mut name: Vec<String> = variant.iter().map(|id| format!("variant {id}")).collect();
    name.extend(args.seed.iter().map(|seed| format!("seed {seed}")));
    name.extend(args.overrides.iter().cloned());
    let one = format!("{BASE}, seed {own}");
    let other = name.join(", ");
    streams.print(&diff_trials([&first, &second], [&one, &other], &streams.layout()))?;
    let mut notices = Notices::of(&first);
    notices.merge(Notices::of(&second));
    streams.eprint(&notices.lines("warning: "))?;
    Ok(Exit::AsExpected)
}
