//! Adds random settings on which no claim depends, and some admin operations, to a generated plan (swarm testing).
//!
//! A plan gets none, a few or many of them. Settings that the campaign has chosen are kept.

use proptest::{prelude::*, test_runner::TestRng};
use retrial_config::{BrokerConfig, ConfigError, Settings, Side};
use retrial_plan::{ClientLibrary, ConfigMap, Guarantee, Plan};

use super::{
    admin_operations,
    blank::set,
    fault_patterns::one_of,
    free_settings::{SECTIONS, is_claimed},
};

/// The probability of adding each row. Each plan picks one of these values.
const CHANCES: [f64; 5] = [0.0, 0.0, 0.05, 0.15, 0.4];

/// Returns the same plans, each with its own additions.
pub(super) fn varied(plans: impl Strategy<Value = Plan> + 'static) -> BoxedStrategy<Plan> {
    let rng = Just(()).prop_perturb(|(), rng| rng);
    let varied = (plans, rng).prop_map(|(mut plan, mut rng)| {
        if needs_quick_start(&plan) {
            return plan;
        }
        let chance = one_of(&CHANCES, &mut rng);
        let topics = plan.topics.clone();
        add_settings(&mut plan, chance, &mut rng);
        shorten_waits(&mut plan);
        add_racks(&mut plan);
        if chance > 0.0 {
            // Kafka's default leaves a gap if a producer's first batch is rejected, which is likely now (entry 28).
            set(&mut plan, "first-sequence-on-empty-state", "zero");
            admin_operations::add(&mut plan, &topics, &mut rng);
        }
        plan
    });
    varied.boxed()
}

/// True if a slow cluster start would leave a claim with nothing to check: a static member would restart before its
/// group is stable, or all of the producers' few records would expire.
fn needs_quick_start(plan: &Plan) -> bool {
    let mut producers = plan.producers.values();
    is_claimed(plan, Guarantee::StaticMembersKeepPartitions)
        || producers.all(|it| it.records < 40 && it.config.contains_key("delivery.timeout.ms"))
}

/// Picks the values of a row.
pub(super) fn values_of(row: &str, rng: &mut TestRng) -> ConfigMap {
    let settings = row.split(' ').map(|setting| {
        let (name, values) = setting.split_once('=').expect("a row has `name=values`");
        let values: Vec<_> = values.split('|').collect();
        (name.to_owned(), one_of(&values, rng).to_owned())
    });
    settings.collect()
}

fn add_settings(plan: &mut Plan, chance: f64, rng: &mut TestRng) {
    for section in SECTIONS {
        let mut names = names(plan, section.side);
        names.retain(|name| (section.applies)(plan, name));
        for name in names {
            for row in section.rows {
                if rng.random_bool(chance) {
                    add(plan, section.side, &name, values_of(row, rng));
                }
            }
        }
    }
}

/// Adds those of the settings that are not set yet, unless Kafka or the client's library rejects them.
fn add(plan: &mut Plan, side: Side, name: &str, settings: ConfigMap) {
    let config = config_of(plan, side, name);
    let before = config.len();
    for (setting, value) in settings {
        config.entry(setting).or_insert(value);
    }
    if check(plan, side, name).is_err() {
        config_of(plan, side, name).truncate(before);
    }
}

/// Returns the names of everything that has settings of this side. A group's name also covers the producers of its
/// members.
fn names(plan: &Plan, side: Side) -> Vec<String> {
    let groups = plan.groups.iter().filter(|(_, group)| match side {
        Side::Broker | Side::Topic => false,
        Side::Producer => group.producer.is_some(),
        Side::Consumer => true,
        Side::Group => group.share.is_some(),
    });
    let mut names: Vec<_> = groups.map(|(name, _)| name.clone()).collect();
    match side {
        Side::Broker => names.push(String::new()),
        Side::Topic => names.extend(plan.topics.keys().cloned()),
        Side::Producer => names.extend(plan.producers.keys().cloned()),
        Side::Consumer | Side::Group => {}
    }
    names
}

fn config_of<'a>(plan: &'a mut Plan, side: Side, name: &str) -> &'a mut ConfigMap {
    match side {
        Side::Broker => &mut plan.cluster.config,
        Side::Topic => &mut plan.topics[name].config,
        Side::Producer => match plan.producers.get_mut(name) {
            Some(producer) => &mut producer.config,
            None => &mut plan.groups[name].producer.as_mut().expect("it has one").config,
        },
        Side::Consumer => &mut plan.groups[name].config,
        Side::Group => plan.groups[name].share.as_mut().expect("it is a share group"),
    }
}

fn check(plan: &Plan, side: Side, name: &str) -> Result<(), Vec<ConfigError>> {
    match side {
        Side::Broker | Side::Topic => {
            let broker = BrokerConfig::from_settings(&read(Side::Broker, &plan.cluster.config)?)?;
            plan.topics.values().try_for_each(|topic| {
                broker.topic_defaults.with_overrides(&read(Side::Topic, &topic.config)?).map(drop)
            })
        }
        Side::Producer => match plan.producers.get(name) {
            Some(producer) => producer.client_config(name).map(drop),
            None => plan.groups[name].producer_config(name).transpose().map(drop),
        },
        Side::Consumer => plan.groups[name].client_configs(name).map(drop),
        Side::Group => Ok(()),
    }
}

fn read(side: Side, config: &ConfigMap) -> Result<Settings, Vec<ConfigError>> {
    Settings::from_pairs(side, config.iter().map(|(name, value)| (name.as_str(), value.as_str())))
}

/// Shortens `fetch.max.wait.ms` where a consumer would otherwise not finish within a trial.
fn shorten_waits(plan: &mut Plan) {
    let closes_early =
        plan.cluster.config.get("connections.max.idle.ms").is_some_and(|it| it == "3000");
    for group in plan.groups.values_mut() {
        let config = &mut group.config;
        // kafkajs waits for 5 s by default. The broker would close the connection before it responds with too few
        // bytes, as Apache Kafka does, and a scenario with these settings is rejected.
        if closes_early
            && group.client == ClientLibrary::Kafkajs
            && config.contains_key("fetch.min.bytes")
        {
            config.entry("fetch.max.wait.ms".into()).or_insert("2000".into());
        }
        // A consumer that gets one batch with each fetch may wait for each.
        if config.get("max.partition.fetch.bytes").is_some_and(|it| it == "1")
            && config.get("fetch.max.wait.ms").is_some_and(|it| it == "2000")
        {
            config.insert("fetch.max.wait.ms".into(), "200".into());
        }
    }
}

/// Gives each broker and each member a rack, if consumers may read from followers.
fn add_racks(plan: &mut Plan) {
    if !plan.cluster.config.contains_key("replica.selector.class") {
        return;
    }
    plan.cluster.racks = (1..=plan.cluster.brokers).map(|id| format!("rack-{id}")).collect();
    for group in plan.groups.values_mut().filter(|group| group.share.is_none()) {
        group.config.insert("client.rack".into(), "rack-{i}".into());
    }
}
