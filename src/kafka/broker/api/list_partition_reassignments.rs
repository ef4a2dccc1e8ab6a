//! ListPartitionReassignments, 0: lists the reassignments in progress.

use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 0 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let request: ListPartitionReassignmentsRequest = call.request_to_keep()?;
    if let Err(code) = call.check(Operation::Describe, Resource::Cluster) {
        let response = ListPartitionReassignmentsResponse::default().with_error_message(None);
        return call.answer(&response.with_error_code(code.code()));
    }
    let answer =
        services.quorum.ask_controller(request, Controller::handle_list_reassignments).await;
    call.answer(&answer?)
}
