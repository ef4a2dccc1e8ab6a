//! ElectLeaders, 0 to 2: triggers preferred or unclean leader elections.

use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 2 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let request: ElectLeadersRequest = call.request_to_keep()?;
    if let Err(code) = call.check(Operation::Alter, Resource::Cluster) {
        return call.answer(&ElectLeadersResponse::default().with_error_code(code.code()));
    }
    let answer = services.quorum.ask_controller(request, Controller::handle_elect_leaders).await;
    call.answer(&answer?)
}
