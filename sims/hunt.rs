//! Runs campaigns as `retrial hunt` does, and checks that they found no anomaly and were not vacuous.

use std::{io::Write, ops::ControlFlow, ops::RangeInclusive};

use retrial_scenario::to_toml;
use retrial_search::campaign::{Campaign, campaigns};
use retrial_search::{FoundAnomaly, Hunt, SearchSpace, Shard, Summary, shrink};

/// Largest acceptable fraction of unknown verdicts per guarantee. Some are inevitable: a generated plan may leave a
/// producer or a group with nothing to do.
const UNKNOWN_SHARE: f64 = 0.02;

/// Looks up a campaign by name.
pub fn campaign(name: &str) -> &'static Campaign {
    campaigns().into_iter().find(|campaign| campaign.name == name).unwrap()
}

fn hunt_of(campaign: &str, seeds: RangeInclusive<u64>) -> Hunt {
    Hunt {
        spaces: vec![SearchSpace::named(campaign, &[]).unwrap()],
        seeds,
        shard: Shard { index: 0, count: 1 },
        variations: 1,
    }
}

fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Runs a campaign on `seeds`, using all cores.
pub fn sweep(campaign: &str, seeds: RangeInclusive<u64>) -> Summary {
    let mut summary = Summary::default();
    let ended = hunt_of(campaign, seeds).run(0, threads(), |of_seed| {
        summary.merge(of_seed);
        ControlFlow::Continue(())
    });
    ended.unwrap();
    summary
}

/// Panics with the shrunk plan of the first anomaly that the sweep found, if any.
pub fn assert_no_anomaly(name: &str, summary: &Summary) {
    if let Some(first) = summary.found.iter().min_by_key(|found| found.seeds[0]) {
        let seed = first.seeds[0];
        let smallest = smallest_plan(&hunt_of(name, seed..=seed), first);
        panic!("{}", failure_report(campaign(name), summary, first, &smallest));
    }
}

/// Returns the shrunk plan as a scenario file. Shrinking may take minutes, so the anomaly and the original plan are
/// reported first, bypassing the output capture of the test harness.
fn smallest_plan(hunt: &Hunt, found: &FoundAnomaly) -> String {
    let Some(trial) = hunt.repeat(found).filter(|_| found.find.anomaly.can_be_shrunk()) else {
        return "# This anomaly cannot be shrunk.".to_owned();
    };
    let file = format!("{}/failed-{}.scenario.toml", env!("CARGO_TARGET_TMPDIR"), trial.plan.name);
    std::fs::write(&file, to_toml(&trial.plan)).expect("the target directory is writable");
    let text = format!("{}\n  retrial run {file}\nShrinking this plan...\n", found.find);
    std::io::stderr().write_all(text.as_bytes()).expect("stderr is writable");
    let origin = format!("From seed {} of the campaign {}.", trial.seed, found.space);
    shrink(trial, found.find.clone(), threads(), |_| {}).to_file(&origin)
}

/// Formats a failure. The last line is the command that reproduces it.
fn failure_report(
    campaign: &Campaign,
    summary: &Summary,
    first: &FoundAnomaly,
    smallest: &str,
) -> String {
    let all =
        summary.found.iter().map(|it| format!("  seeds {:?}: {}\n", it.seeds, it.find.anomaly));
    format!(
        "\n{}\nthe first is {}\n\n\
         the smallest plan that still shows it, as a scenario file:\n\n{smallest}\n\n\
         claim      {}\n\
         reproduce  cargo run -- hunt {} --seeds {}\n",
        all.collect::<String>(),
        first.find,
        campaign.claim,
        campaign.name,
        first.seeds[0],
    )
}

/// Checks that the campaign reached all of its required states and obtained a verdict for every guarantee it claims.
pub fn assert_not_vacuous(campaign: &Campaign, summary: &Summary) {
    let states = campaign.must_reach.iter().map(ToString::to_string);
    let missed: Vec<_> = states.filter(|state| !summary.reached.contains_key(state)).collect();
    assert!(missed.is_empty(), "vacuous: {} trials never reached {missed:?}", summary.trials);
    for (guarantee, reasons) in &summary.unknown {
        let unknown: u64 = reasons.values().sum();
        let held = summary.held.get(guarantee).copied().unwrap_or_default();
        let is_rare = held > 0 && unknown as f64 <= UNKNOWN_SHARE * (held + unknown) as f64;
        assert!(is_rare, "vacuous: {guarantee} held {held} times, and was unknown: {reasons:?}");
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use retrial_plan::Guarantee;
    use retrial_scenario::Scenario;
    use retrial_search::campaign::{DELIVERY, general_campaigns};

    use super::*;

    /// A failing campaign prints its plan as a scenario file, which must load as the same plan.
    #[test]
    fn generated_plans_round_trip_through_toml() {
        for campaign in general_campaigns() {
            for seed in 0..30 {
                let plan = campaign.plan(seed);
                let text = to_toml(&plan);
                let scenario = Scenario::load(&plan.name, "drawn", &text, &[]);
                let scenario = scenario.unwrap_or_else(|problems| panic!("{problems}\n{text}"));
                assert_eq!(scenario.plan, plan, "{text}");
            }
        }
    }

    #[test]
    fn a_failure_report_has_the_shrunk_plan_and_a_command() {
        let hunt = hunt_of("acks1-failover", 0..=9);
        let mut summary = Summary::default();
        let ended = hunt.run(0, 1, |of_seed| {
            summary.merge(of_seed);
            if summary.found.is_empty() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        ended.unwrap();
        let first = &summary.found[0];
        let report = failure_report(&DELIVERY, &summary, first, &smallest_plan(&hunt, first));
        assert!(report.contains("[[step]]") && report.contains("is not in the log"), "{report}");
        assert!(
            report.ends_with(&format!("hunt delivery --seeds {}\n", first.seeds[0])),
            "{report}"
        );
    }

    #[test]
    #[should_panic(expected = "never reached")]
    fn a_campaign_that_saw_nothing_is_vacuous() {
        assert_not_vacuous(&DELIVERY, &Summary::default());
    }

    #[test]
    #[should_panic(expected = "was unknown")]
    fn a_campaign_that_cannot_judge_its_claim_is_vacuous() {
        let unknown = [(Guarantee::LagDrains, [("idle".into(), 1)].into())].into();
        let campaign = Campaign { must_reach: &[], ..DELIVERY };
        assert_not_vacuous(&campaign, &Summary { unknown, ..Summary::default() });
    }

    #[test]
    fn the_seed_determines_the_plan() {
        assert_eq!(DELIVERY.plan(7), DELIVERY.plan(7));
        let plans: BTreeSet<_> = (0..50).map(|seed| format!("{:?}", DELIVERY.plan(seed))).collect();
        assert_eq!(plans.len(), 50);
    }
}
