//! Checks simulated HTTP clients, and input that programs declare.

use retrial_plan::{
    CallerPlan, Effects, InputPlan, Observable, Plan, ServerPlan, ServiceCall, Subject,
    TextTemplate, host_name,
};

use super::{
    cursor::{Cursor, positive, within},
    programs,
    references::References,
    services::header,
};
use crate::problem::{Findings, Place};

pub(super) const MAX_REQUESTS: i64 = 10_000;
const MAX_RETRIES: i64 = 100;

pub(super) fn caller(
    caller: &CallerPlan,
    plan: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let requests = i64::try_from(caller.requests).unwrap_or(i64::MAX);
    within("requests", requests, 1..=MAX_REQUESTS, at, found);
    positive("timeout", caller.timeout, at, found);
    within("retries", caller.retries, 0..=MAX_RETRIES, at, found);
    target(&caller.call, plan, references, at.value("call"), found);
    template(&caller.call, caller, at.value("call"), found);
    caller.body.iter().for_each(|body| template(body, caller, at.value("body"), found));
    for (name, value) in &caller.headers {
        let place = at.inner("headers").entry(name);
        template(value, caller, place, found);
        header(name, &value.0, place, found);
    }
    if let Some(field) = &caller.response_id {
        if field.split('.').any(str::is_empty) {
            found
                .add(at.value("response-id"), format!("`{field}` is not the name of a field"))
                .help("write \"id\", or \"data.id\" for a nested one");
        }
    } else if caller.requests > 1
        && !caller
            .body
            .iter()
            .chain([&caller.call])
            .chain(&caller.samples)
            .any(TextTemplate::is_varied)
    {
        found
            .add(at.value("body"), "nothing tells the requests apart")
            .help("put {i} or {uuid} into `body`, or into the path. If the program makes the id, name it with `response-id`");
    }
    hops(Subject::Caller, [&caller.via, &caller.effect], plan, references, at, found);
}

pub(super) fn input(
    input: &InputPlan,
    plan: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let InputPlan { of, accepted, effect, via } = input;
    if references.resolve(of, at.value("of"), InputPlan::SUBJECTS, found).is_some()
        && plan.programs_at(of).is_empty()
    {
        found.add(at.value("of"), format!("`{of}` is simulated, so it reads no input"));
    }
    hops(Subject::Input, [via, effect], plan, references, at, found);
    let place = at.value("accepted");
    let [declaration] = &accepted[..] else {
        found.add(place, "an input is declared in exactly one way");
        return;
    };
    let has_no_id = |line: &str| !line.contains("{record}") && !line.contains("{records}");
    match &declaration.observable {
        Observable::Line(line) if has_no_id(line) => {
            found.add(place, format!("`{line}` has no id: add {{record}} or {{records}} to it"));
        }
        other if declaration.is_alternative || matches!(other, Observable::Topic(_)) => {
            found
                .add(place, "`accepted` cannot be a topic or an alternative")
                .help("use `line`, `call` or `rows`");
        }
        other if effect.iter().any(|it| it.observable == *other) => {
            found.add(place, "`accepted` is the same as `effect`, so nothing could be lost");
        }
        _ => programs::effect(declaration, place, plan, references, found),
    }
}

/// Checks the keys `via` and `effect` of a caller or an input.
fn hops(
    owner: Subject,
    [via, effect]: [&Effects; 2],
    plan: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let has_contract = owner == Subject::Caller && at.table.get("response-id").is_none();
    if effect.is_empty() && !has_contract {
        found.add(at.value("effect"), format!("{} needs an effect", owner.noun()));
    }
    for (key, effects) in [("via", via), ("effect", effect)] {
        for (index, effect) in effects.iter().enumerate() {
            let place = at.item(key, index);
            programs::effect(effect, place, plan, references, found);
            if effect.is_alternative || matches!(effect.observable, Observable::Line(_)) {
                found
                    .add(place, "the effect of a request cannot be a line or an alternative")
                    .help("use `rows`, `topic` or `call`");
            }
        }
    }
}

fn target(
    call: &TextTemplate,
    plan: &Plan,
    references: References<'_>,
    place: Place,
    found: &mut Findings,
) {
    let ServiceCall { service: host, port, method, path } = match call.0.parse() {
        Ok(call) => call,
        Err(problem) => {
            found.add(place, problem);
            return;
        }
    };
    if call.0.starts_with(&format!("{method} https:")) {
        found.add(place, "a caller does not use TLS").help("write http://");
    }
    if [method, path].iter().any(|it| it.contains(|it: char| it.is_whitespace() || it.is_control()))
    {
        found.add(place, "an address cannot contain white space").help("write a space as %20");
    }
    if plan.services.contains_key(&host)
        && let Some(member) = plan.groups.get(&host).and_then(|it| it.members.first())
    {
        let message = format!("the host `{host}` is the service, not the group of that name");
        found.add(place, message).help(format!("call a member, such as {}", host_name(member)));
    } else if plan.programs_at(&host).is_empty() {
        let kinds = [Subject::Server, Subject::Producer, Subject::Group];
        if references.names.members().any(|member| host_name(member) == host)
            || references.check(&host, place, &kinds, found).is_some()
        {
            found.add(place, format!("`{host}` is simulated, so it accepts no requests"));
        }
    } else if let Some(own) = plan.servers.get(&host).map(ServerPlan::port)
        && own != port
    {
        found
            .add(place, format!("`{host}` listens on port {own}, not on {port}"))
            .help(format!("write http://{host}:{own}"));
    }
}

fn template(template: &TextTemplate, caller: &CallerPlan, place: Place, found: &mut Findings) {
    if let Some(unknown) = retrial_plan::payloads::unknown_placeholder(template, &caller.samples) {
        found
            .add(place, format!("unknown placeholder `{{{unknown}}}`"))
            .help("a request can have {i}, {i%4}, {uuid}, {id}, {now}, {millis}, and the fields that all of its `samples` have");
    }
}
