//! Checks that campaigns are not vacuous, and that their plans are valid.

use retrial::Summary;
use retrial_search::campaign::{Campaign, campaigns};

/// Largest acceptable fraction of unknown verdicts per guarantee. Some are inevitable: a generated plan may leave a
/// producer or a group with nothing to do.
const UNKNOWN_SHARE: f64 = 0.02;

/// Looks up a campaign by name.
pub fn campaign(name: &str) -> &'static Campaign {
    campaigns().into_iter().find(|campaign| campaign.name == name).unwrap()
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
    use retrial_scenario::{Scenario, to_toml};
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
