//! Checks simulated HTTP services.

use retrial_plan::{RoutePlan, ServicePlan};

use super::{
    cluster::check_probability,
    cursor::{Cursor, within},
};
use crate::problem::{Findings, Place};

/// The headers by which a client finds the end of a response.
const FRAMING: [&str; 2] = ["content-length", "transfer-encoding"];

pub(super) fn service(service: &ServicePlan, at: Cursor<'_>, found: &mut Findings) {
    within("port", service.port, 1..=u16::MAX.into(), at, found);
    response(service.status, [Some(service.fails), Some(service.loses_responses)], at, found);
    let (has_names, has_routes) = (!service.names.is_empty(), !service.routes.is_empty());
    for (key, is_given) in [("names", has_names), ("routes", has_routes)] {
        if is_given && service.real.is_some() {
            found.add(at.entry(key), format!("`{key}` does not apply to a `real` server"));
        }
    }
    for (index, (call, route)) in service.routes.iter().enumerate() {
        let at = at.inner("routes").inner(call);
        self::route(call, route, at, found);
        if let Some((first, _)) = service.route(call).filter(|(first, _)| *first < index) {
            let earlier = service.routes.keys().nth(first).map_or("", String::as_str);
            found
                .add(at.header, format!("`{call}` never applies, because `{earlier}` comes first"))
                .help("put the more specific route first");
        }
    }
}

fn route(call: &str, route: &RoutePlan, at: Cursor<'_>, found: &mut Findings) {
    let (method, path) = call.split_once(" /").unwrap_or_default();
    let is_valid = |segment: &str| {
        let name = segment.strip_prefix('{').and_then(|it| it.strip_suffix('}'));
        !name.unwrap_or(segment).contains(['{', '}', '?', ' '])
    };
    if method.is_empty() || !method.chars().all(|it| it.is_ascii_uppercase()) {
        found.add(at.header, format!("`{call}` is not a route like \"GET /customers/{{id}}\""));
    } else if !path.split('/').all(is_valid) {
        found
            .add(at.header, format!("`{call}` can match no call"))
            .help("a route has no query and no spaces, and a placeholder is a whole segment");
    }
    response(route.status, [route.fails, route.loses_responses], at, found);
    for (name, value) in &route.headers {
        let place = at.inner("headers").entry(name);
        header(name, value, place, found);
        if FRAMING.contains(&name.to_lowercase().as_str()) {
            found.add(place, format!("Retrial frames the body itself: remove `{name}`"));
        }
    }
}

fn response(status: u16, fractions: [Option<f64>; 2], at: Cursor<'_>, found: &mut Findings) {
    within("status", status, 200..=599, at, found);
    for (key, fraction) in ["fails", "loses-responses"].into_iter().zip(fractions) {
        check_probability(key, fraction.unwrap_or_default(), at, found);
    }
}

/// Checks a header of a request or a response.
pub(super) fn header(name: &str, value: &str, place: Place, found: &mut Findings) {
    let is_token = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
    if name.is_empty() || !name.chars().all(is_token) || value.contains(char::is_control) {
        found.add(place, format!("`{name}` is not a valid header"));
    }
}
