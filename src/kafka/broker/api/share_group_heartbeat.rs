//! ShareGroupHeartbeat, 1: a member joins, stays in or leaves a share group (KIP-932).

use retrial_coordinator::group::{consumer::Refusal, share::ShareRequest};

use crate::api::{prelude::*, shares};
use crate::share::messages::fields;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 1, max: 1 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let mut response = ShareGroupHeartbeatResponse::default();
    match beat(services, call, call.request_to_keep()?).await {
        Ok(answer) => response = answer,
        Err(refusal) => (response.error_code, response.error_message) = fields(&refusal),
    }
    call.answer(&response)
}

async fn beat(
    services: &Services,
    call: &Call<'_>,
    body: ShareGroupHeartbeatRequest,
) -> Result<ShareGroupHeartbeatResponse, Refusal> {
    let group = shares::group(services, call, Operation::Read, &body.group_id)?;
    for topic in body.subscribed_topic_names.iter().flatten() {
        call.check(Operation::Describe, Resource::Topic(topic))?;
    }
    let mut answer = group.ask(call.caller(), ShareRequest::Heartbeat(body)).await?;
    let response = std::mem::take(&mut answer.heartbeat);
    if !answer.partitions.is_empty() {
        // Members receive these partitions in later heartbeats, which also retry a failed initialisation.
        let errand = async move { drop(group.initialize(&answer, &BTreeMap::new()).await) };
        services.shares.errands.push(errand);
    }
    Ok(response)
}
