//! Checks clients that are real programs.

use retrial_plan::{
    Command, EffectPlan, GroupPlan, Observable, Plan, ProducerPlan, ServerKind, ServiceCall,
    ServiceKind, Subject,
};

use super::{cursor::Cursor, references::References};
use crate::problem::{Findings, Place};

/// The keys that apply to a real program. All others configure a simulated client.
pub(crate) const OF_PRODUCERS: [&str; 7] =
    ["program", "env", "grace-period", "unique", "topic", "start", "app"];
pub(crate) const OF_GROUPS: [&str; 12] = [
    "program",
    "env",
    "grace-period",
    "unique",
    "effect",
    "hostname",
    "topics",
    "additional-groups",
    "members",
    "spare-members",
    "start",
    "app",
];

/// The only `app` key that applies to a real program, because a supervisor can restart any program.
pub(crate) const OF_APP: [&str; 1] = ["restart-after"];

/// Checks a producer that is a real program. Returns false if it is simulated.
pub(super) fn producer(plan: &ProducerPlan, at: Cursor<'_>, found: &mut Findings) -> bool {
    let Some(program) = &plan.program else {
        without_effect("env", at, found);
        without_effect("unique", at, found);
        without_effect("grace-period", at, found);
        return false;
    };
    command(program, at, found);
    only(&OF_PRODUCERS, at, found);
    true
}

/// Checks a group whose members are real programs. Returns false if they are simulated.
pub(super) fn group(
    plan: &GroupPlan,
    whole: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) -> bool {
    let Some(program) = &plan.program else {
        without_effect("env", at, found);
        without_effect("unique", at, found);
        without_effect("grace-period", at, found);
        for key in ["effect", "hostname", "additional-groups"] {
            without_effect(key, at, found);
        }
        return false;
    };
    command(program, at, found);
    only(&OF_GROUPS, at, found);
    additional_groups(plan, whole, references, at.inner("additional-groups"), found);
    let is_label = |it: &str| {
        (1..64).contains(&it.len()) && it.chars().all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    if plan.hostname.as_deref().is_some_and(|it| !is_label(it)) {
        found
            .add(at.value("hostname"), "this is no host name")
            .help("use 1 to 63 letters, digits and `-`");
    }
    for (index, effect) in plan.effect.iter().enumerate() {
        let place = at.item("effect", index);
        self::effect(effect, place, whole, references, found);
        if plan.effect[..index].iter().any(|earlier| earlier.observable == effect.observable) {
            found.add(place, format!("the effect {} is listed twice", effect.observable));
        }
    }
    if !plan.effect.is_empty() && plan.effect.iter().all(|effect| effect.is_alternative) {
        found
            .add(at.value("effect"), "at least one effect must not be an alternative")
            .help("remove `alternative` from the effect that a record usually has");
    }
    true
}

/// Checks that each group has one program, and topics that exist.
fn additional_groups(
    plan: &GroupPlan,
    whole: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    for (name, topics) in &plan.additional_groups {
        let owners =
            whole.groups.values().filter(|group| group.additional_groups.contains_key(name));
        let is_client = whole.groups.contains_key(name)
            || whole.readers.contains_key(name)
            || whole.callers.contains_key(name)
            || whole.inputs.contains_key(name);
        if is_client || owners.count() > 1 {
            found.add(at.value(name), format!("the name `{name}` is already in use"));
        } else if name.is_empty() {
            found.add(at.value(name), "a group needs an id");
        } else if topics.is_empty() {
            found.add(at.value(name), format!("the group `{name}` has no topic"));
        }
        for (index, topic) in topics.iter().enumerate() {
            references.check(topic, at.item(name, index), &[Subject::Topic], found);
        }
    }
}

pub(super) fn effect(
    plan: &EffectPlan,
    place: Place,
    whole: &Plan,
    references: References<'_>,
    found: &mut Findings,
) {
    if plan.id.as_ref().is_some_and(|id| !id.contains(char::is_alphabetic)) {
        found.add(place, "`id` must be the name of a field, like \"order_id\"");
    }
    if let Some(problem) = plan.observable.problem() {
        found.add(place, problem);
        return;
    }
    match &plan.observable {
        Observable::Line(_) => {}
        Observable::Rows { query, database: name }
            if !whole.servers.contains_key(name) && name.contains(['.', '/']) =>
        {
            sqlite(name, query, [place; 2], found);
        }
        Observable::Rows { database: name, .. } => database(name, whole, references, place, found),
        Observable::Topic(topic) => {
            references.check(topic, place, &[Subject::Topic], found);
        }
        Observable::Call(call) => {
            if let Ok(call) = call.parse() {
                service(&call, whole, references, place, found);
            }
        }
    }
}

/// Checks that a call goes to a service, by its own name.
fn service(
    ServiceCall { service, port, .. }: &ServiceCall,
    plan: &Plan,
    references: References<'_>,
    place: Place,
    found: &mut Findings,
) {
    let mut aliases =
        plan.aliases().filter(|it| it.of != service && plan.services.contains_key(it.of));
    if let Some(alias) = aliases.find(|it| (&it.address.host, &it.address.port) == (service, port))
    {
        found
            .add(place, format!("`{}` is one of the `names` of a service", alias.address))
            .help(format!("write `{}`, which stands for all of its addresses", alias.of));
    } else if plan.services.get(service).is_some_and(|it| it.kind == ServiceKind::Smtp) {
        found
            .add(place, format!("`{service}` is an SMTP server, so it gets no HTTP calls"))
            .help("remove `effect`, so that mails are judged by a contract");
    } else {
        references.check(service, place, &[Subject::Service], found);
    }
}

/// Checks that the name is that of a server which understands SQL.
pub(super) fn database(
    name: &str,
    plan: &Plan,
    references: References<'_>,
    place: Place,
    found: &mut Findings,
) {
    if plan.servers.is_empty() {
        let help =
            "name an SQLite file in `in`, like \"billing.db\" or \"./billing\", or add a server";
        found.add(place, format!("`{name}` is not a server")).help(help);
        return;
    }
    references.check(name, place, &[Subject::Server], found);
    if plan.servers.get(name).is_some_and(|it| !it.kind.is_some_and(ServerKind::is_sql)) {
        let message = format!(
            "a query needs a server of kind \"postgres\" or \"mysql\", and `{name}` is none"
        );
        found.add(place, message).help("`command` in an [[expect]] can inspect any server");
    }
}

/// Checks the path of an SQLite file and a query of it, which are at these places.
pub(super) fn sqlite(path: &str, query: &str, at: [Place; 2], found: &mut Findings) {
    let names: Vec<_> = path.split('/').collect();
    if names.contains(&"..") || matches!(names[..], [.., "" | "."]) {
        found
            .add(at[0], format!("`{path}` is not a file of the program"))
            .help("write a path like \"data/billing.db\", without `..`");
    }
    if let Some(problem) =
        crate::LANGUAGES.get().and_then(|languages| languages.sqlite_error(query))
    {
        found.add(at[1], format!("SQLite rejects the query: {problem}"));
    }
}

pub(super) fn command(program: &Command, at: Cursor<'_>, found: &mut Findings) {
    command_at("program", program, at, found);
}

pub(super) fn command_at(key: &str, command: &Command, at: Cursor<'_>, found: &mut Findings) {
    if command.is_empty() {
        found
            .add(at.value(key), format!("`{key}` is empty"))
            .help("write a command and its arguments: [\"python3\", \"billing.py\"]");
    }
}

/// Reports a key of a simulated client that applies only to real programs.
fn without_effect(key: &str, at: Cursor<'_>, found: &mut Findings) {
    if at.table.get(key).is_some() {
        let message = format!("`{key}` has no effect: this client is simulated");
        found.add(at.entry(key), message).help("add `program`, or remove it");
    }
}

fn only(keys: &[&str], at: Cursor<'_>, found: &mut Findings) {
    let app = at.inner("app");
    for (allowed, table) in [(keys, at), (&OF_APP, app)] {
        for entry in &table.table.entries {
            // A key that `shape` filled in has the span of the table's header.
            let is_given = entry.key_place != table.header;
            if is_given && !allowed.contains(&entry.key.as_str()) {
                let message =
                    format!("`{}` has no effect: a real program controls this itself", entry.key);
                let help = format!("allowed with `program`: {}", allowed.join(", "));
                found.add(entry.place(), message).help(help);
            }
        }
    }
}
