//! Writes the guide for a scenario by hand: which program starts when, and which steps a person carries out.

use std::fmt::Write as _;

use retrial_config::SMALLEST_SEGMENT;
use retrial_plan::{
    Action, ClientLibrary, Controllers, EventName, GroupPlan, Links, NodeRef, Plan, RecordAt,
    Start, Step, TopicPlan, Trigger, replicas_of_topics,
};
use retrial_types::{SortedSet, node_id, node_name};

use super::reading::{Ends, Reading};
use super::{consumer, producer, python::ADDRESS, transactions::Output};

/// Returns a plan as programs for real clients: the commands for the cluster, the order of steps, and each program
/// after a line that begins with `---`.
pub fn client_scripts(plan: &Plan, about: Option<&str>) -> String {
    let mut text = format!("{}: {}\n\n", plan.name, plan.title);
    if let Some(about) = about {
        let _ = writeln!(text, "{}\n", about.trim());
    }
    if plan.share_groups().next().is_some() {
        return text
            + "These programs would be in Python, and kafka-python has no share consumer.\n";
    }
    let mut packages = "kafka-python==3.0.12".to_owned();
    if uses(plan, ClientLibrary::Librdkafka) {
        packages += " confluent-kafka==2.16.1";
    }
    if uses(plan, ClientLibrary::Kafkajs) {
        packages += "\n    npm install kafkajs@2.2.4";
    }
    let _ = writeln!(
        text,
        "To play it by hand with real clients, save each program below under its name.\n\n    \
         pip install {packages}\n    {}\n\n{}. Then, in this order:\n",
        serve(plan),
        match strikes_nodes(plan) {
            true =>
                "The last command prints one command for each node. Run them in terminals of their own.\n\
                     Take another directory for each scenario",
            false => "Start `retrial serve` again before each scenario",
        }
    );
    for (number, line) in order(plan).iter().enumerate() {
        let _ = writeln!(text, "{:4}. {}", number + 1, line.replace('\n', "\n      "));
    }
    text.push('\n');
    let addresses = addresses(plan);
    for (name, body) in programs(plan) {
        let body = body.replace(ADDRESS, &addresses);
        let _ = writeln!(text, "--- {}\n{}", file(plan, name), body);
    }
    text
}

fn uses(plan: &Plan, library: ClientLibrary) -> bool {
    plan.groups.values().any(|group| group.client == library)
}

/// Returns each program with its name.
fn programs(plan: &Plan) -> Vec<(&str, String)> {
    let mut programs = vec![("topics", topics(plan))];
    if strikes_nodes(plan) {
        programs.push(("leaders", leaders()));
    }
    for (name, producer) in &plan.producers {
        programs.push((name, producer::program(producer, &pauses(plan, name))));
    }
    for (name, group) in &plan.groups {
        for member in &group.members {
            programs.push((member, of_member(plan, name, group, member)));
        }
    }
    for (name, reader) in &plan.readers {
        let reading = Reading {
            library: reader.client,
            group: reader.group_id.as_deref(),
            topics: &[],
            pattern: None,
            reader: Some(reader),
            config: &reader.config,
            output: None,
            app: &reader.app,
            ends: &ends(plan, name),
        };
        programs.push((name, consumer::program(&reading)));
    }
    programs
}

fn of_member(plan: &Plan, name: &str, group: &GroupPlan, member: &str) -> String {
    let config = group.producer_settings(member);
    let topic = group.producer.as_ref().map(|producer| producer.topic.as_str());
    consumer::program(&Reading {
        library: group.client,
        group: Some(name),
        topics: &group.topics,
        pattern: group.pattern.as_ref().map(|pattern| format!("^({pattern})$")),
        reader: None,
        config: &group.settings_of(member),
        output: topic.map(|topic| Output { topic, config: &config }),
        app: &group.app,
        ends: &ends(plan, member),
    })
}

/// Returns the name of a program's file.
fn file(plan: &Plan, program: &str) -> String {
    let ending = if is_for_node(plan, program) { "js" } else { "py" };
    format!("{}.{ending}", program.replace('/', "-"))
}

/// True if the program is written for Node, and not for Python.
fn is_for_node(plan: &Plan, program: &str) -> bool {
    let mut groups = plan.groups.values();
    let group = groups.find(|group| group.members.iter().any(|member| member == program));
    group.is_some_and(|group| group.client == ClientLibrary::Kafkajs)
}

/// Returns the addresses of all brokers, because the first one may be down.
fn addresses(plan: &Plan) -> String {
    let (host, first) = ADDRESS.rsplit_once(':').expect("an address has a port");
    let first: u32 = first.parse().expect("a port is a number");
    let ports = (first..).take(plan.cluster.brokers.max(1) as usize);
    ports.map(|port| format!("{host}:{port}")).collect::<Vec<_>>().join(",")
}

/// True if a step strikes a single broker or controller, which then needs a process of its own.
fn strikes_nodes(plan: &Plan) -> bool {
    plan.steps.iter().any(|step| match &step.action {
        Action::Crash { node } | Action::Pause { node, .. } | Action::Stop { node } => {
            !is_client(plan, node)
        }
        Action::NetworkPartition { links, .. }
        | Action::Hold { links, .. }
        | Action::Delay { links, .. } => struck(links).is_some(),
        _ => false,
    })
}

fn serve(plan: &Plan) -> String {
    let mut command = "retrial serve".to_owned();
    if strikes_nodes(plan) {
        command.push_str(" --data cluster --apart");
    }
    if plan.cluster.brokers > 1 {
        let _ = write!(command, " --brokers {}", plan.cluster.brokers);
    }
    if let Controllers::Dedicated(count) = plan.cluster.controllers {
        let _ = write!(command, " --controllers {count}");
    }
    let small = small_segments(plan);
    for (name, value) in &plan.cluster.config {
        if name == LOG_SEGMENT && small.is_some() {
            continue;
        }
        let _ = write!(command, " --set {name}={value}");
    }
    command
}

const LOG_SEGMENT: &str = "log.segment.bytes";

/// True if only a trial's segments may be so small (KIP-1030).
fn is_small(bytes: &str) -> bool {
    bytes.parse::<i64>().is_ok_and(|bytes| bytes < SMALLEST_SEGMENT)
}

/// Returns the size of segments that real brokers take from topics alone.
fn small_segments(plan: &Plan) -> Option<&str> {
    plan.cluster.config.get(LOG_SEGMENT).map(String::as_str).filter(|bytes| is_small(bytes))
}

/// Returns the topic's settings, where `internal.segment.bytes` takes the place of small segments.
fn settings_of(plan: &Plan, topic: &TopicPlan) -> Vec<String> {
    const SEGMENT: &str = "segment.bytes";
    let inherited = small_segments(plan).filter(|_| !topic.config.contains_key(SEGMENT));
    let inherited = inherited.map(|bytes| (SEGMENT, bytes));
    let own = topic.config.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let all = own.chain(inherited).map(|(name, value)| match name {
        SEGMENT if is_small(value) => format!("\"internal.{SEGMENT}\": {value:?}"),
        _ => format!("{name:?}: {value:?}"),
    });
    all.collect()
}

fn topics(plan: &Plan) -> String {
    let mut text = format!(
        "from kafka.admin import KafkaAdminClient, NewTopic\n\n\
         admin = KafkaAdminClient(bootstrap_servers={ADDRESS:?})\n\
         there = admin.list_topics()\n"
    );
    for ((name, topic), replicas) in plan.topics.iter().zip(replicas_of_topics(plan)) {
        let config = settings_of(plan, topic);
        let place = match strikes_nodes(plan) {
            // The steps name brokers, so these must lead what they lead in a trial.
            true => {
                let mut partitions = Vec::new();
                for (partition, replicas) in replicas.iter().enumerate() {
                    let ids: Vec<_> = replicas.iter().map(|id| id.0).collect();
                    partitions.push(format!("{partition}: {ids:?}"));
                }
                format!("replica_assignments={{{}}}", partitions.join(", "))
            }
            false => format!("{}, {}", topic.partitions, replicas.first().map_or(1, Vec::len)),
        };
        let _ = writeln!(
            text,
            "if {name:?} in there:\n    \
                 print({name:?}, \"is there already: start `retrial serve` again for a clean one\")\n\
             else:\n    \
                 admin.create_topics([NewTopic({name:?}, {place}, topic_configs={{{}}})])",
            config.join(", ")
        );
    }
    text
}

/// Returns the program that says which broker leads what, for steps that strike a leader or its followers.
fn leaders() -> String {
    format!(
        "from kafka.admin import KafkaAdminClient\n\n\
         admin = KafkaAdminClient(bootstrap_servers={ADDRESS:?})\n\
         for topic in admin.describe_topics():\n    \
             for partition in topic[\"partitions\"]:\n        \
                 name = f\"{{topic['name']}}-{{partition['partition_index']}}\"\n        \
                 print(name, \"leader:\", partition[\"leader_id\"], \"in sync:\", partition[\"isr_nodes\"])\n"
    )
}

/// Returns the numbers of records after which a person strikes a node. The producer waits there, because it would be done
/// before anybody has typed a command.
fn pauses(plan: &Plan, producer: &str) -> SortedSet<u64> {
    if !strikes_nodes(plan) {
        return SortedSet::new();
    }
    let counts = plan.steps.iter().filter_map(|step| match &step.trigger {
        Trigger::When {
            event: EventName::Acked | EventName::Sent, of: Some(of), count, ..
        } => (of == producer).then_some(*count),
        _ => None,
    });
    counts.collect()
}

/// Returns the records on which steps end the client's program, possibly some time after the handler began.
fn ends(plan: &Plan, client: &str) -> Vec<(Ends, RecordAt)> {
    plan.steps.iter().filter_map(|step| ended_by(plan, step, client)).collect()
}

fn ended_by(plan: &Plan, step: &Step, client: &str) -> Option<(Ends, RecordAt)> {
    let (ends, node) = match &step.action {
        Action::Crash { node } | Action::PowerLoss { node } => (Ends::Crash, node),
        Action::Throw { node } => (Ends::Fail, node),
        _ => return None,
    };
    let mut trigger = &step.trigger;
    while let Trigger::After { step, .. } = trigger {
        trigger = &plan.steps.iter().find(|other| other.id.as_deref() == Some(step))?.trigger;
    }
    match trigger {
        Trigger::When { event: EventName::Processing, record: Some(record), .. }
            if *node == NodeRef::Name(client.to_owned()) =>
        {
            Some((ends, record.clone()))
        }
        _ => None,
    }
}

/// Returns a line for each start and each step, each after the one that it waits for.
fn order(plan: &Plan) -> Vec<String> {
    let mut lines = vec!["python topics.py".to_owned()];
    let mut said: SortedSet<String> = SortedSet::new();
    let clients = plan.producers.iter().map(|(name, it)| (name, vec![name.clone()], &it.start));
    let groups = plan.groups.iter().map(|(name, it)| (name, it.members.clone(), &it.start));
    let readers = plan.readers.iter().map(|(name, it)| (name, vec![name.clone()], &it.start));
    let mut starts: Vec<_> = clients.chain(groups).chain(readers).collect();
    starts.sort_by_key(|(_, _, start)| match start {
        Start::At(at) => at.0,
        _ => std::time::Duration::MAX,
    });
    let mut steps: Vec<&Step> = plan.steps.iter().collect();
    loop {
        let ready = starts.iter().position(|(_, _, start)| match start {
            Start::At(_) => true,
            Start::When { of, .. } => said.contains(of),
            Start::ByStep => false,
        });
        if let Some(ready) = ready {
            let (name, machines, start) = starts.remove(ready);
            let when = match start {
                Start::When { event, of, count } => {
                    format!("  # when {}", awaited(*event, Some(of), None, *count))
                }
                _ => String::new(),
            };
            for machine in &machines {
                lines.push(format!("{}{when}", run(plan, machine, None)));
                said.insert(machine.clone());
            }
            said.insert(name.clone());
            continue;
        }
        let ready = steps.iter().position(|step| match &step.trigger {
            Trigger::After { step, .. } => said.contains(&format!("step:{step}")),
            _ => true,
        });
        // The remaining steps wait for something that cannot happen by hand.
        let Some(ready) = ready else { return lines };
        let step = steps.remove(ready);
        lines.extend(line_of(plan, step));
        said.extend(step.id.as_ref().map(|id| format!("step:{id}")));
        if let Action::Start { actor } = &step.action {
            said.insert(actor.clone());
            starts.retain(|(name, machines, _)| *name != actor && !machines.contains(actor));
        }
    }
}

/// Returns the command that starts a client, with the argument for its own end if a step after `after` demands it.
fn run(plan: &Plan, client: &str, after: Option<&Step>) -> String {
    let from = after.and_then(|after| plan.steps.iter().position(|step| step == after));
    let later = plan.steps.iter().skip(from.map_or(0, |at| at + 1));
    let ends = later.filter_map(|step| ended_by(plan, step, client)).next();
    let argument = ends.map(|(ends, _)| format!(" {}", ends.argument())).unwrap_or_default();
    let runs = if is_for_node(plan, client) { "node" } else { "python" };
    format!("{runs} {}{argument}", file(plan, client))
}

fn awaited(event: EventName, of: Option<&str>, record: Option<&RecordAt>, count: u64) -> String {
    let who = of.unwrap_or("any client");
    let what = record.map_or_else(String::new, |record| format!(" {record}"));
    let times = if count > 1 { format!(", {count} times") } else { String::new() };
    match event {
        EventName::Done => format!("{who} has ended"),
        EventName::Processing => format!("{who} processes{what}{times}"),
        EventName::Processed => format!("{who} has processed{what}{times}"),
        EventName::Committed => format!("{who} has committed{what}{times}"),
        EventName::Joined => format!("{who} has joined its group"),
        EventName::Positioned => format!("{who} reads"),
        other => format!("`{}` of {who}{what}{times}", other),
    }
}

/// Returns the client that a step acts on, directly or through the step that stopped it.
fn client(plan: &Plan, node: &NodeRef) -> Option<String> {
    let name = match node {
        NodeRef::Name(name) => name.clone(),
        NodeRef::Step(id) => plan.steps.iter().find_map(|other| match &other.action {
            Action::Crash { node: NodeRef::Name(name) }
            | Action::PowerLoss { node: NodeRef::Name(name) }
                if other.id.as_ref() == Some(id) =>
            {
                Some(name.clone())
            }
            _ => None,
        })?,
        _ => return None,
    };
    let member = plan.groups.values().any(|group| group.members.contains(&name));
    let is_client =
        member || plan.producers.contains_key(&name) || plan.readers.contains_key(&name);
    is_client.then_some(name)
}

/// True for a client and for a group of them.
fn is_client(plan: &Plan, node: &NodeRef) -> bool {
    client(plan, node).is_some() || plan.groups.contains_key(&node.to_string())
}

/// Returns the members of a group, or the one client of this name.
fn clients(plan: &Plan, name: &str) -> Vec<String> {
    match plan.groups.get(name) {
        Some(group) => group.members.clone(),
        None => vec![name.to_owned()],
    }
}

/// Returns the action of a person at a step; `None` if a program does it by itself and the step has no text.
fn line_of(plan: &Plan, step: &Step) -> Option<String> {
    let when = match &step.trigger {
        Trigger::At(at) => format!("{at} after the start"),
        Trigger::When { event, of, record, count, .. } => {
            format!("when {}", awaited(*event, of.as_deref(), record.as_ref(), *count))
        }
        Trigger::After { step, wait } if wait.0.is_zero() => format!("right after `{step}`"),
        Trigger::After { step, wait } => format!("{wait} after `{step}`"),
    };
    let name = match &step.action {
        Action::Crash { node }
        | Action::PowerLoss { node }
        | Action::Throw { node }
        | Action::Restart { node }
        | Action::Deploy { node, .. }
        | Action::Pause { node, .. }
        | Action::Resume { node } => client(plan, node),
        _ => None,
    };
    let what = match (&step.action, &name) {
        (Action::Note, _) => String::new(),
        (Action::Start { actor }, _) => {
            let clients = clients(plan, actor);
            let commands: Vec<_> = clients.iter().map(|name| run(plan, name, Some(step))).collect();
            commands.join(", ")
        }
        (Action::Stop { node }, _) if is_client(plan, node) => {
            let clients = clients(plan, &node.to_string());
            let files: Vec<_> = clients.iter().map(|name| file(plan, name)).collect();
            format!("press Ctrl-C in {}", files.join(" and "))
        }
        (Action::Deploy { config, .. }, Some(name)) if config.is_empty() => {
            format!("press Ctrl-C in {}, then {}", file(plan, name), run(plan, name, Some(step)))
        }
        (Action::Restart { .. }, Some(name)) => run(plan, name, Some(step)),
        (Action::Crash { .. } | Action::PowerLoss { .. } | Action::Throw { .. }, Some(name)) => {
            match ended_by(plan, step, name) {
                Some(_) => format!("{} ends by itself", file(plan, name)),
                None => format!("kill -9 {}", file(plan, name)),
            }
        }
        (Action::Pause { lasts, .. }, Some(name)) => {
            let lasts = lasts.map(|lasts| format!(" for {lasts}")).unwrap_or_default();
            format!("kill -STOP {}{lasts}, then kill -CONT", file(plan, name))
        }
        (Action::Resume { .. }, Some(name)) => format!("kill -CONT {}", file(plan, name)),
        (Action::Restart { .. }, _) if !strikes_nodes(plan) => step.action.to_string(),
        (other, _) => format!("{other}{}", by_hand(other)),
    };
    let say = step.say.as_deref().unwrap_or_default().trim().replace('\n', "\n  ");
    let mut line = match what.is_empty() {
        true if say.is_empty() => return None,
        true => when,
        false => format!("{what}  # {when}"),
    };
    if !say.is_empty() {
        let _ = write!(line, "\n  {say}");
    }
    Some(line)
}

const NOT_BY_HAND: &str = " (only the simulator does this with ease)";

/// Returns the broker or controller to cut off from the others in place of a fault of these links: the one that all
/// links have in common, or any. `None` if a link leads to a client.
fn struck(links: &Links) -> Option<String> {
    let links = match links {
        Links::Some(links) => links,
        Links::Of(node) => return node_id(&node.to_string()).map(node_name),
        Links::All => return None,
    };
    for end in links.iter().flat_map(|link| [&link.from, &link.to]) {
        if let NodeRef::Name(name) = end
            && node_id(name).is_none()
        {
            return None;
        }
    }
    let ends: Vec<_> =
        links.iter().map(|link| [link.from.to_string(), link.to.to_string()]).collect();
    let mut first = ends.first().into_iter().flatten();
    let hub = first.find(|end| ends.iter().all(|both| both.contains(end)));
    let hub = hub.filter(|end| node_id(end).is_some());
    Some(hub.map_or("b1".to_owned(), String::clone))
}

/// Returns the command that sends a signal to the node's process.
fn signal(signal: &str, node: &NodeRef) -> String {
    match node {
        NodeRef::Name(name) => format!(": pkill -{signal} -f 'only {name}$'"),
        NodeRef::Step(_) => format!(": pkill -{signal} -f 'only b1$', if it was b1"),
        _ => format!(": pkill -{signal} -f 'only b1$', if leaders.py says that it is b1"),
    }
}

/// Returns how a person does it to a broker or controller that runs in a process of its own.
fn by_hand(action: &Action) -> String {
    match action {
        Action::Crash { node } => signal("KILL", node),
        Action::Pause { node, .. } => signal("STOP", node) + "; then the same with CONT",
        Action::Resume { node } => signal("CONT", node),
        Action::Stop { node } => signal("TERM", node),
        Action::Restart { .. } => ": run its command again".into(),
        // A person can only cut a node off from all others, which has the same effect sooner.
        Action::NetworkPartition { links, .. }
        | Action::Hold { links, .. }
        | Action::Delay { links, .. } => match struck(links) {
            Some(node) => {
                format!(": pkill -USR1 -f 'only {node}$' cuts {node} off from the other nodes")
            }
            None => NOT_BY_HAND.into(),
        },
        Action::Heal { links } => {
            struck(links).map_or(String::new(), |node| format!(": pkill -USR2 -f 'only {node}$'"))
        }
        Action::PowerLoss { .. }
        | Action::LosePackets { .. }
        | Action::Throttle { .. }
        | Action::SlowDisk { .. }
        | Action::FullDisk { .. }
        | Action::FailingDisk { .. }
        | Action::LyingDisk { .. }
        | Action::WipeDisk { .. } => NOT_BY_HAND.into(),
        _ => String::new(),
    }
}
