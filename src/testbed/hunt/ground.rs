//! The plans in which a hunt searches: those of a campaign, or the one of a file.

use std::sync::Arc;

use retrial_campaign::{Campaign, Entry, campaigns, entries};
use retrial_plan::{EventName, Expectation, Guarantee, Obstacle, Part, Plan, Trigger};
use retrial_scenario::{NameKind, Renamed, Scenario, nearest, to_toml};

/// Gives a plan for each seed.
pub struct Ground {
    /// The word that names it on the command line.
    pub name: String,
    plans: Plans,
    /// The release of Apache Kafka on which its plans run.
    release: Option<String>,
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
        Ground { name: name.to_owned(), plans: Plans::Written(plan), release: None }
    }

    /// Returns the campaign with this name. For the name or the number of a past behaviour, it returns the campaign of
    /// that entry, with the behaviour switched on.
    ///
    /// # Errors
    /// Names what there is.
    pub fn named(name: &str, overrides: &[String]) -> Result<Ground, String> {
        let name = Renamed::find(NameKind::Campaign, name).map_or(name, |renamed| renamed.new);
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
        Ok(Ground { name: name.to_owned(), plans, release: None })
    }

    /// Lets the plans of a campaign run on this release of Apache Kafka.
    pub fn on(self, release: Option<String>) -> Ground {
        Ground { release, ..self }
    }

    /// Returns why the plan of a seed cannot run on the release.
    pub(crate) fn obstacle(&self, seed: u64) -> Option<Obstacle> {
        self.release.as_ref()?;
        self.plan(seed).ok()?.obstacles().into_iter().next()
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
    pub fn plan(&self, seed: u64) -> Result<Arc<Plan>, String> {
        let (campaign, past, overrides) = match &self.plans {
            Plans::Written(plan) => return Ok(Arc::clone(plan)),
            Plans::Drawn { campaign, past, overrides } => (campaign, past, overrides),
        };
        let mut plan = Arc::unwrap_or_clone(campaign.plan(seed));
        if let Some(entry) = past {
            (entry.past)(&mut plan);
            // Its settings may break other claims too, and the hunt would end at one of those.
            plan.expectations.retain(|claim| {
                matches!(claim, Expectation::Guarantee { guarantee, .. } if entry.breaks.contains(guarantee) || *guarantee == Guarantee::ProtocolConformance)
            });
        }
        if !overrides.is_empty() {
            let loaded = Scenario::load(&plan.name, &plan.name, &to_toml(&plan), overrides);
            let scenario = loaded.map_err(|problems| {
                format!("--set does not fit the plan of seed {seed}:\n{problems}")
            })?;
            plan = Arc::unwrap_or_clone(scenario.plan);
        }
        if let Some(release) = &self.release {
            fit(&mut plan, release);
        }
        Ok(Arc::new(plan))
    }
}

/// Fits a drawn plan to a release of Apache Kafka.
fn fit(plan: &mut Plan, release: &str) {
    plan.run.apache_kafka = Some(release.to_owned());
    // Campaigns choose a check that no release has.
    plan.historical_bugs.log.first_sequence_on_empty_state = Default::default();
    // No claim depends on the moment of a fault. The end of a rebalance shows for every group, and its start does not.
    for obstacle in plan.obstacles() {
        if let Part::Step(index) = obstacle.part
            && let Trigger::When { event, .. } = &mut plan.steps[index].trigger
        {
            *event = EventName::Rebalanced;
        }
    }
}

/// True if a file may say what this plan says.
pub(crate) fn is_valid(plan: &Plan) -> bool {
    let file = format!("{}/{}", plan.folder, plan.name);
    Scenario::load(&plan.name, &file, &to_toml(plan), &[]).is_ok()
}
