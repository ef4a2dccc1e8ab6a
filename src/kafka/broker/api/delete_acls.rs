//! DeleteAcls, 1 to 3: deletes the ACLs that match the filters.

use kafka_protocol::messages::delete_acls_response::DeleteAclsFilterResult;

use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 1, max: 3 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let request: DeleteAclsRequest = call.request_to_keep()?;
    let allowed = call.check(Operation::Alter, Resource::Cluster);
    if let Err(code) = allowed.and_then(|()| services.check_authorizer()) {
        let refused =
            DeleteAclsFilterResult::default().with_error_message(None).with_error_code(code.code());
        let results = vec![refused; request.filters.len()];
        return call.answer(&DeleteAclsResponse::default().with_filter_results(results));
    }
    let answer = services.quorum.ask_controller(request, Controller::handle_delete_acls).await;
    call.answer(&answer?)
}
