//! Settings of topics and brokers.

use kafka_protocol::messages::{
    AlterConfigsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
    ListConfigResourcesRequest, alter_configs_request as whole,
    describe_configs_request::DescribeConfigsResource, incremental_alter_configs_request as single,
};
use kafka_protocol::protocol::StrBytes;

use crate::oracle::{message::message, session::Session};

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// Returns a request that gives one setting of a resource this value.
pub fn set(
    resource_type: i8,
    resource_name: &'static str,
    (name, value): (&'static str, &'static str),
) -> IncrementalAlterConfigsRequest {
    use single::{AlterConfigsResource, AlterableConfig};
    let configs = [message!(AlterableConfig { name, value })];
    let resources = [message!(AlterConfigsResource { resource_type, resource_name, configs })];
    message!(IncrementalAlterConfigsRequest { resources })
}

pub fn describe_configs(session: &mut Session<'_>) {
    session.topic("configured", 1, &[("retention.ms", "1000")]);
    let ask = |resource_type, resource_name: &'static str, keys: Option<&[&'static str]>| {
        let keys = keys.map(|keys| keys.iter().copied().map(StrBytes::from).collect::<Vec<_>>());
        let resource = message!(DescribeConfigsResource { resource_type, resource_name });
        message!(DescribeConfigsRequest { resources: [resource.with_configuration_keys(keys)] })
    };
    let some = &["retention.ms", "cleanup.policy", "no.such.setting"][..];
    let mut synonyms = ask(TOPIC, "configured", Some(some));
    session.call_all_versions(&synonyms);
    synonyms.include_synonyms = true;
    session.call_all_versions(&synonyms);
    synonyms.include_documentation = true;
    session.call(4, &synonyms);
    let of_broker = ["log.retention.ms", "num.io.threads", "advertised.listeners"];
    session.call(4, &ask(BROKER, "1", Some(&of_broker)));
    session.about("all names of a topic");
    let all = session.call_unrecorded(4, &ask(TOPIC, "configured", None));
    let mut configs = all.results[0].configs.clone();
    configs.sort_by_key(|config| config.name.to_string());
    for config in &configs {
        let (value, kind) = (config.value.as_deref(), (config.config_type, config.config_source));
        session.note(&format!("{} = {value:?}, {kind:?}", config.name.as_str()));
    }
    session.about("resources that do not exist");
    for (resource_type, name) in [
        (TOPIC, "none"),
        (TOPIC, "no topic"),
        (TOPIC, ""),
        (BROKER, "7"),
        (BROKER, "x"),
        (3, "a"),
        (99, "a"),
    ] {
        session.call_all_versions(&ask(resource_type, name, Some(&[])));
    }
    session.about("resources with settings");
    session.call(0, &ListConfigResourcesRequest::default());
    for types in [vec![8], vec![99], vec![4, 16, 32]] {
        session.call_all_versions(&message!(ListConfigResourcesRequest { resource_types: types }));
    }
}

pub fn alter_configs(session: &mut Session<'_>) {
    session.topic("altered", 1, &[]);
    let cases: [(i8, &'static str, &'static str, Option<&'static str>); 10] = [
        (TOPIC, "altered", "retention.ms", Some("5000")),
        (TOPIC, "altered", "retention.ms", Some("soon")),
        (TOPIC, "altered", "retention.ms", None),
        (TOPIC, "altered", "no.such.setting", Some("1")),
        (TOPIC, "altered-none", "retention.ms", Some("1")),
        (TOPIC, "no topic", "retention.ms", Some("1")),
        (BROKER, "7", "log.retention.ms", Some("1000")),
        (BROKER, "1", "node.id", Some("3")),
        (BROKER, "x", "log.retention.ms", Some("1000")),
        (99, "a", "b", Some("c")),
    ];
    session.about("one by one");
    for (resource_type, resource_name, name, value) in cases {
        let value = value.map(StrBytes::from);
        for config_operation in [0, 1, 2, 3, 9] {
            use single::{AlterConfigsResource, AlterableConfig};
            if config_operation > 0 && resource_name != "altered" {
                continue;
            }
            let configs =
                [message!(AlterableConfig { name, value: value.clone(), config_operation })];
            let resource = message!(AlterConfigsResource { resource_type, resource_name, configs });
            session.call_all_versions(&message!(IncrementalAlterConfigsRequest {
                resources: [resource]
            }));
        }
    }
    session.about("all at once");
    for (resource_type, resource_name, name, value) in cases {
        use whole::{AlterConfigsResource, AlterableConfig};
        let configs = [message!(AlterableConfig { name, value: value.map(StrBytes::from) })];
        let resource = message!(AlterConfigsResource { resource_type, resource_name, configs });
        session.call_all_versions(&message!(AlterConfigsRequest { resources: [resource] }));
    }
}
