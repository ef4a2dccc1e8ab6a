//! Describes a plan for checkers, with the settings as clients and brokers read them.

use std::{sync::Arc, time::Duration};

use indexmap::IndexMap;
use retrial_config::{
    BrokerConfig, CleanupPolicy, ConfigError, GroupProtocol, IsolationLevel, ProducerConfig,
    Settings, ShareGroupConfig, Side, TopicConfig,
};
use retrial_history::{EffectSetup, GroupSetup, ProducerSetup, Retention, Setup, TopicSetup};
use retrial_plan::{
    Action, ClientLibrary, CodeAct, CodeEffect, ConfigMap, EffectKind, EffectPlan, GroupPlan,
    Observable, Plan, ReaderPlan,
};

/// Describes a plan for checkers.
pub fn setup(plan: &Plan) -> Setup {
    let broker = broker_config(plan);
    let defaults = broker.topic_defaults;
    let groups = plan
        .groups
        .iter()
        .map(|(name, it)| (name.as_str().into(), of_group(name, it, plan, broker.share.group)));
    let readers =
        plan.readers.iter().map(|(name, it)| (name.as_str().into(), of_reader(name, it, plan)));
    let topics = plan.topics.keys().map(|it| (it.as_str().into(), of_topic(plan, it, &defaults)));
    let producers = plan.producers.iter().map(|(producer, plan)| {
        let setup = of_producer(&plan.topic, &read(plan.client_config(producer)));
        let setup = ProducerSetup { tombstones: plan.tombstones, ..setup };
        (Arc::from(producer.as_str()), setup)
    });
    let programs = plan.producers.iter().filter(|(_, producer)| producer.is_program());
    let follows = plan.producers.iter().filter_map(|(name, producer)| {
        Some((name.as_str().into(), producer.follows.as_deref()?.into()))
    });
    let callers = plan.callers.iter();
    let callers = callers.map(|(name, it)| (name.as_str().into(), of_hops(&it.via, &it.effect)));
    let inputs = plan.inputs.iter();
    let inputs = inputs.map(|(name, it)| (name.as_str().into(), of_hops(&it.via, &it.effect)));
    let mut setup = Setup {
        seen_settings: Vec::new(),
        topics: topics.collect(),
        main_groups: IndexMap::new(),
        producers: producers.chain(of_members(plan)).collect(),
        groups: groups.chain(readers).collect(),
        loses_packets: plan.network.loss > 0.0,
        apache_kafka: plan.run.apache_kafka.is_some(),
        longest_session: longest_session(plan),
        longest_poll_interval: Duration::ZERO,
        skips_verification: !broker.transactions.partition_verification,
        producer_id_expiration: broker.producer_id_expiration,
        programs: programs.map(|(name, _)| name.as_str().into()).collect(),
        callers: callers.chain(inputs).collect(),
        contracts: IndexMap::new(),
        follows: follows.collect(),
        actions: plan.steps.iter().map(|step| step.action.clone()).collect(),
        printed_inputs: printed_inputs(plan),
        servers: plan.servers.keys().map(|name| name.as_str().into()).collect(),
        historical_bugs: plan
            .historical_bugs
            .changed()
            .map(|(switch, _)| switch.key.into())
            .collect(),
        voters: plan.cluster.controllers.names().map(Into::into).collect(),
        min_insync_replicas: replicas(&defaults),
        retention: retention(&defaults),
    };
    for (main, group) in &plan.groups {
        for (name, topics) in &group.additional_groups {
            let members = group.members.iter().map(|member| GroupPlan::client_in(member, name));
            let additional = GroupSetup {
                topics: topics.iter().map(|topic| topic.as_str().into()).collect(),
                members: members.map(Into::into).collect(),
                ..setup.groups[main.as_str()].clone()
            };
            setup.groups.insert(name.as_str().into(), additional);
            setup.main_groups.insert(name.as_str().into(), main.as_str().into());
        }
    }
    setup
}

fn printed_inputs(plan: &Plan) -> IndexMap<Arc<str>, Vec<Arc<str>>> {
    let printed = plan
        .inputs
        .iter()
        .filter(|(_, input)| input.accepted.iter().any(|it| of_effect(it).is_printed));
    let machines = |of: &str| plan.programs_at(of).into_iter().map(Into::into).collect();
    printed.map(|(name, input)| (name.as_str().into(), machines(&input.of))).collect()
}

/// Returns the longest session timeout of a simulated member.
pub fn longest_session(plan: &Plan) -> Duration {
    let simulated = plan.groups.iter().filter(|(_, group)| !group.is_program());
    let configs = simulated.filter_map(|(name, group)| group.client_configs(name).ok());
    let deployed = plan.steps.iter().filter_map(|step| {
        let Action::Deploy { node, config, .. } = &step.action else { return None };
        let (name, group) = plan.group_of(&node.to_string()).filter(|(_, it)| !it.is_program())?;
        group.deployed_config(name, &node.to_string(), config).ok()
    });
    let of_brokers =
        std::cell::LazyCell::new(|| broker_config(plan).consumer_groups.session_timeout);
    let sessions = configs.flatten().chain(deployed).map(|config| match config.group_protocol {
        GroupProtocol::Classic => config.session_timeout,
        GroupProtocol::Consumer => *of_brokers,
    });
    sessions.max().unwrap_or_default()
}

/// Returns the settings of the brokers.
pub fn broker_config(plan: &Plan) -> BrokerConfig {
    read(BrokerConfig::from_settings(&settings(Side::Broker, &plan.cluster.config)))
}

fn settings(side: Side, config: &ConfigMap) -> Settings {
    let given = config.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    read(Settings::from_pairs(side, given))
}

fn read<T>(config: Result<T, Vec<ConfigError>>) -> T {
    config.unwrap_or_else(|errors| panic!("the plan was checked when it was made: {errors:?}"))
}

fn replicas(topic: &TopicConfig) -> u32 {
    u32::try_from(topic.min_insync_replicas).unwrap_or(1)
}

fn of_topic(plan: &Plan, name: &str, defaults: &TopicConfig) -> TopicSetup {
    let topic = &plan.topics[name];
    let config = read(defaults.with_overrides(&settings(Side::Topic, &topic.config)));
    // A recreated topic has different settings.
    let changes = plan.steps.iter().any(|step| match &step.action {
        Action::AlterConfig { topic, .. } | Action::DeleteTopic { topic } => topic == name,
        _ => false,
    });
    let is_compacted_later = plan.steps.iter().any(|step| {
        matches!(&step.action, Action::AlterConfig { topic, config, .. }
            if topic == name && config.get("cleanup.policy").is_some_and(|it| it.contains("compact")))
    });
    let has_chosen_timestamps = !plan.code.is_empty()
        || plan.producers.values().any(|it| it.topic == name && it.timestamp.is_some());
    TopicSetup {
        partitions: topic.partitions,
        min_insync_replicas: replicas(&config),
        compacted: config.cleanup_policy != CleanupPolicy::Delete || is_compacted_later,
        syncs_each_append: config.flush_messages == Some(1) && !changes,
        retention: retention(&config),
        has_chosen_timestamps,
    }
}

fn retention(topic: &TopicConfig) -> Retention {
    let by_size = topic.retention_bytes.map(|_| Duration::ZERO);
    Retention {
        records: by_size.or(topic.retention).unwrap_or(Duration::MAX),
        tombstones: Duration::from_millis(topic.delete_retention_ms.unsigned_abs()),
    }
}

fn of_producer(topic: &str, config: &ProducerConfig) -> ProducerSetup {
    ProducerSetup {
        topic: topic.into(),
        idempotent: config.enable_idempotence,
        acks: config.acks.name().into(),
        tombstones: false,
    }
}

/// Returns the producers of members, by member. That of the user's code counts if it has settings or a declared output.
fn of_members(plan: &Plan) -> impl Iterator<Item = (Arc<str>, ProducerSetup)> {
    let topics = plan.groups.iter().filter_map(|(name, group)| {
        let topic = match plan.code.get(name) {
            None => group.producer.as_ref()?.topic.clone(),
            Some(code) => match code.effects.iter().find_map(|effect| effect.topic().cloned()) {
                None if code.producer.is_empty() => return None,
                declared => declared.or_else(|| plan.topics_of(group).pop())?,
            },
        };
        Some((group, topic))
    });
    topics.flat_map(move |(group, topic)| {
        group.members.iter().filter_map(move |member| {
            let config = read(plan.member_producer(member)?);
            Some((member.as_str().into(), of_producer(&topic, &config)))
        })
    })
}

fn of_group(name: &str, plan: &GroupPlan, whole: &Plan, shares: ShareGroupConfig) -> GroupSetup {
    let share = plan.share.clone().map(|own| shares.with(Some(&own.into_iter().collect())));
    let configs = read(plan.client_configs(name));
    let instance_ids = plan.members.iter().zip(&configs).filter_map(|(member, config)| {
        Some((member.as_str().into(), config.group_instance_id.as_deref()?.into()))
    });
    let of_code = whole.code.get(name).map_or(&[][..], |code| &code.effects);
    let produces =
        of_code.iter().find(|it| !it.is_alternative).is_some_and(|it| it.topic().is_some());
    GroupSetup {
        topics: whole.topics_of(plan).into_iter().map(Into::into).collect(),
        members: plan.members.iter().map(|member| member.as_str().into()).collect(),
        effect: if produces { EffectKind::Produce } else { effect(plan) },
        effects: plan
            .effect
            .iter()
            .map(of_effect)
            .chain(of_code.iter().map(of_code_effect))
            .collect(),
        program: plan.is_program(),
        has_user_code: plan.is_program() || whole.code.contains_key(name),
        shows_work: !plan.is_program() || !plan.effect.is_empty(),
        reader: false,
        rebalance_timeout: configs
            .iter()
            .map(|config| config.max_poll_interval)
            .min()
            .unwrap_or_default(),
        read_committed: match share {
            Some(share) => share.isolation == IsolationLevel::ReadCommitted,
            None => configs.iter().all(|config| config.reads_committed()),
        },
        matches_once: plan.pattern.is_some() && plan.client == ClientLibrary::Kafkajs,
        is_eager: configs.iter().all(|config| !config.is_cooperative()),
        delivery_limit: share.map(|share| share.delivery_limit),
        instance_ids: instance_ids.collect(),
    }
}

/// Returns the kind of a group's effects. For a real program it follows from the declared effects.
fn effect(plan: &GroupPlan) -> EffectKind {
    match plan.effect.iter().find(|effect| !effect.is_alternative).map(|effect| &effect.observable)
    {
        Some(Observable::Line(_) | Observable::Call(_) | Observable::Rows { .. }) => {
            EffectKind::Append
        }
        Some(Observable::Topic(_)) => EffectKind::Produce,
        None if plan.is_program() => EffectKind::None,
        None => plan.app.effect,
    }
}

fn of_effect(plan: &EffectPlan) -> EffectSetup {
    EffectSetup {
        name: plan.observable.to_string().into(),
        is_alternative: plan.is_alternative,
        is_printed: matches!(plan.observable, Observable::Line(_)),
        ..EffectSetup::default()
    }
}

fn of_code_effect(effect: &CodeEffect) -> EffectSetup {
    let name = match &effect.act {
        CodeAct::Processed => "call of `processed`".to_owned(),
        CodeAct::Skipped => "call of `skipped`".to_owned(),
        CodeAct::Output(topic) => Observable::Topic(topic.clone()).to_string(),
    };
    EffectSetup {
        name: name.into(),
        is_alternative: effect.is_alternative,
        ..EffectSetup::default()
    }
}

fn of_hops(via: &[EffectPlan], effects: &[EffectPlan]) -> Vec<EffectSetup> {
    via.iter()
        .map(|it| EffectSetup { is_via: true, ..of_hop(it) })
        .chain(effects.iter().map(of_hop))
        .collect()
}

/// Names a hop as a place that a request reaches.
fn of_hop(plan: &EffectPlan) -> EffectSetup {
    let name = match &plan.observable {
        Observable::Rows { query, database } => format!("the rows of \"{query}\" in {database}"),
        other => format!("the {other}"),
    };
    EffectSetup { name: name.into(), ..of_effect(plan) }
}

fn of_reader(name: &str, plan: &ReaderPlan, whole: &Plan) -> GroupSetup {
    let mut topics: Vec<Arc<str>> =
        plan.assign.iter().map(|partition| partition.topic.0.clone()).collect();
    topics.dedup();
    GroupSetup {
        topics,
        members: vec![name.into()],
        effect: plan.app.effect,
        effects: Vec::new(),
        program: false,
        has_user_code: whole.code.contains_key(name),
        shows_work: true,
        reader: true,
        rebalance_timeout: Duration::ZERO,
        read_committed: read(plan.client_config(name)).reads_committed(),
        instance_ids: IndexMap::new(),
        matches_once: false,
        is_eager: false,
        delivery_limit: None,
    }
}
