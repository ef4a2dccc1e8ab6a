//! Checks simulated HTTP clients.

use retrial_plan::{CallerPlan, Observable, Plan, ServiceCall, Subject, TextTemplate};

use super::{cursor::Cursor, programs, references::References, validate::within};
use crate::problem::{Findings, Place};

const MAX_REQUESTS: i64 = 10_000;
const MAX_RETRIES: i64 = 100;

pub(super) fn caller(
    caller: &CallerPlan,
    plan: &Plan,
    references: References<'_>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    if plan.run.real_time {
        found.add(at.header, "a caller runs only in virtual time");
    }
    let requests = i64::try_from(caller.requests).unwrap_or(i64::MAX);
    within("requests", requests, 1..=MAX_REQUESTS, at, found);
    within("retries", caller.retries, 0..=MAX_RETRIES, at, found);
    target(&caller.call, plan, references, at.value("call"), found);
    template(&caller.call, at.value("call"), found);
    caller.body.iter().for_each(|body| template(body, at.value("body"), found));
    for (name, value) in &caller.headers {
        let place = at.inner("headers").entry(name);
        template(value, place, found);
        let is_token = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
        if name.is_empty() || !name.chars().all(is_token) || value.0.contains(char::is_control) {
            found.add(place, format!("`{name}` is not a valid header"));
        }
    }
    let is_varied = |it: &TextTemplate| it.0.contains("{i}") || it.0.contains("{uuid}");
    if caller.requests > 1 && !is_varied(&caller.call) && !caller.body.iter().any(is_varied) {
        found
            .add(at.value("body"), "nothing tells the requests apart")
            .help("put {i} or {uuid} into `body`, or into the path");
    }
    if caller.effect.len() != 1 {
        found
            .add(at.value("effect"), "a caller has exactly one effect")
            .help("list the effects on the way to it in `via`");
    }
    for (key, effects) in [("via", &caller.via), ("effect", &caller.effect)] {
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
    if [method, path].iter().any(|it| it.contains(|it: char| it.is_whitespace() || it.is_control()))
    {
        found.add(place, "an address cannot contain white space").help("write a space as %20");
    }
    if references.check(&host, place, &[Subject::Server, Subject::Producer], found).is_none() {
        return;
    }
    match plan.servers.get(&host).map(|server| server.port()) {
        None if !plan.runs_program(&host) => {
            found.add(place, format!("`{host}` is simulated, so it accepts no requests"));
        }
        Some(own) if own != port => {
            found
                .add(place, format!("`{host}` listens on port {own}, not on {port}"))
                .help(format!("write http://{host}:{own}"));
        }
        _ => {}
    }
}

fn template(template: &TextTemplate, place: Place, found: &mut Findings) {
    if let Some(unknown) = retrial_payloads::unknown_placeholder(template) {
        found
            .add(place, format!("unknown placeholder `{{{unknown}}}`"))
            .help("a request can have {i}, {i%4}, {uuid}, {now} and {millis}");
    }
}
