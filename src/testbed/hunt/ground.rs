//! The plans in which a hunt searches: those of a campaign, or the one of a file.

use std::sync::Arc;

use retrial_campaign::{Campaign, Entry, campaigns, entries};
use retrial_plan::{Expectation, Guarantee, Plan};
use retrial_scenario::{Scenario, nearest, to_toml};

/// Gives a plan for each seed.
pub struct Ground {
    /// The word that names it on the command line.
    pub name: String,
    plans: Plans,
}

enum Plans {
    /// `past` is a former behaviour of Kafka, and `overrides` are as for a file.
    Drawn {
        campaign: &'static Campaign,
        past: Option<Entry>,
        overrides: Vec<String>,
    },
    Written(Arc<Plan>),
}

impl Ground {
    /// Returns the plan of a file. Only its `[chaos]` and its timing differ from seed to seed.
    pub fn of_file(name: &str, plan: Arc<Plan>) -> Ground {
        Ground { name: name.to_owned(), plans: Plans::Written(plan) }
    }

    /// Returns the campaign with this name. For the name or the number of a past behaviour, it returns the campaign of
    /// that entry, with the behaviour switched on.
    ///
    /// # Errors
    /// Names what there is.
    pub fn named(name: &str, overrides: &[String]) -> Result<Ground, String> {
        let overrides = overrides.to_vec();
        let entries = entries();
        let plans = if let Some(campaign) = campaigns().into_iter().find(|it| it.name == name) {
            Plans::Drawn { campaign, past: None, overrides }
        } else if let Some(entry) = entries.iter().find(|it| it.name == name || it.number == name) {
            Plans::Drawn { campaign: entry.campaign, past: Some(*entry), overrides }
        } else {
            let names = campaigns().into_iter().map(|campaign| campaign.name);
            let near = nearest(name, names.chain(entries.iter().map(|entry| entry.name)));
            let help = near.map(|near| format!("did you mean `{near}`? ")).unwrap_or_default();
            return Err(format!(
                "`{name}` is no file, campaign or past behaviour: {help}`retrial hunt --list` names them"
            ));
        };
        Ok(Ground { name: name.to_owned(), plans })
    }

    /// Returns the plan of a file as text; `None` for a campaign.
    pub fn written(&self) -> Option<String> {
        let Plans::Written(plan) = &self.plans else { return None };
        Some(to_toml(plan))
    }

    /// True for a campaign, whose faults may be moved.
    pub(crate) fn is_drawn(&self) -> bool {
        matches!(self.plans, Plans::Drawn { .. })
    }

    /// Returns the plan of a seed.
    ///
    /// # Errors
    /// Says why the overrides do not fit that plan.
    pub(crate) fn plan(&self, seed: u64) -> Result<Arc<Plan>, String> {
        let (campaign, past, overrides) = match &self.plans {
            Plans::Written(plan) => return Ok(Arc::clone(plan)),
            Plans::Drawn { campaign, past, overrides } => (campaign, past, overrides),
        };
        let mut plan = Arc::unwrap_or_clone(campaign.plan(seed));
        if let Some(entry) = past {
            (entry.past)(&mut plan);
            // Its settings may break other claims too, and the hunt would end at one of those.
            plan.expectations.retain(|claim| {
                matches!(claim, Expectation::Guarantee { guarantee, .. } if entry.breaks.contains(guarantee) || *guarantee == Guarantee::ProtocolKept)
            });
        }
        if overrides.is_empty() {
            return Ok(Arc::new(plan));
        }
        match Scenario::load(&plan.name, &plan.name, &to_toml(&plan), overrides) {
            Ok(scenario) => Ok(scenario.plan),
            Err(problems) => {
                Err(format!("--set does not fit the plan of seed {seed}:\n{problems}"))
            }
        }
    }
}

/// True if a file may say what this plan says.
pub(crate) fn is_valid(plan: &Plan) -> bool {
    let file = format!("{}/{}", plan.folder, plan.name);
    Scenario::load(&plan.name, &file, &to_toml(plan), &[]).is_ok()
}
