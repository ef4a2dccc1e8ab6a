//! CreatePartitions, 0 to 3: adds partitions to existing topics.

use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use retrial_controller::Request;

use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 3 };
const STRICT_QUOTA_SINCE: i16 = 3;

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let mut request: CreatePartitionsRequest = call.request_to_keep()?;
    let denied = request.topics.extract_if(.., |topic| {
        call.check(Operation::Alter, Resource::Topic(&topic.name)).is_err()
    });
    let refused = CreatePartitionsTopicResult::default()
        .with_error_code(ResponseError::TopicAuthorizationFailed.code());
    let denied: Vec<_> = denied.map(|topic| refused.clone().with_name(topic.name)).collect();
    let quota = call.partition_quota(STRICT_QUOTA_SINCE);
    let decided = services.quorum.decide(move |controller, moment, effects| {
        let request = Request { quota, ..moment.request(request) };
        controller.handle_create_partitions(moment.now, request, moment.choices, effects);
    });
    let mut response: CreatePartitionsResponse = decided.await?;
    response.results.extend(denied);
    call.answer(&response)
}
