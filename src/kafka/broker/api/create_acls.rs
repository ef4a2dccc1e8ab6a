//! CreateAcls, 1 to 3: creates ACLs.

use kafka_protocol::messages::create_acls_response::AclCreationResult;

use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 1, max: 3 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let request: CreateAclsRequest = call.request_to_keep()?;
    let allowed = call.check(Operation::Alter, Resource::Cluster);
    if let Err(code) = allowed.and_then(|()| services.check_authorizer()) {
        let refused =
            AclCreationResult::default().with_error_message(None).with_error_code(code.code());
        let results = vec![refused; request.creations.len()];
        return call.answer(&CreateAclsResponse::default().with_results(results));
    }
    let decided = services.quorum.decide(move |controller, moment, effects| {
        controller.handle_create_acls(moment.now, moment.request(request), moment.choices, effects);
    });
    let response: CreateAclsResponse = decided.await?;
    call.answer(&response)
}
