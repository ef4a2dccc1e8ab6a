//! Heartbeat, 0 to 4: keeps a member's session in a classic group alive.

use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 4 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let body: HeartbeatRequest = call.request()?;
    if let Err(code) = call.check(Operation::Read, Resource::Group(&body.group_id)) {
        return call.answer(&HeartbeatResponse::default().with_error_code(code.code()));
    }
    let group = body.group_id.clone();
    let answer =
        services.groups.handle(&group, call.caller(), body, GroupCoordinator::handle_heartbeat);
    let response = match answer.await {
        Some(GroupResponse::Heartbeat(response)) => response,
        _ => HeartbeatResponse::default().with_error_code(ResponseError::NotCoordinator.code()),
    };
    call.answer(&response)
}
