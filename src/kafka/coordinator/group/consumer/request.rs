//! The checks of a heartbeat that do not depend on its group (`throwIfConsumerGroupHeartbeatRequestIsInvalid`).

use super::{
    Assignor,
    group::{JOINING, LEAVING, LEAVING_STATIC},
    response::Rejection,
};
use crate::{fields::fits_record, interface::Request, prelude::*};

/// The first version in which clients generate their own member ids (KIP-1082).
const OWN_ID_SINCE: i16 = 1;

fn invalid(message: &str) -> Rejection {
    Rejection::new(ResponseError::InvalidRequest, message)
}

pub(super) fn check(
    request: &Request<ConsumerGroupHeartbeatRequest>,
    assignors: &[Assignor],
) -> Result<(), Rejection> {
    let body = &request.body;
    let epoch = body.member_epoch;
    let needs_id =
        request.caller.api_version >= OWN_ID_SINCE || epoch > JOINING || epoch == LEAVING;
    if needs_id && body.member_id.trim().is_empty() {
        return Err(invalid("MemberId can't be empty."));
    }
    if body.group_id.trim().is_empty() {
        return Err(invalid("GroupId can't be empty."));
    }
    if is_blank(body.instance_id.as_deref()) {
        return Err(invalid("InstanceId can't be empty."));
    }
    if is_blank(body.rack_id.as_deref()) {
        return Err(invalid("RackId can't be empty."));
    }
    match epoch {
        JOINING => check_joining(body)?,
        LEAVING_STATIC if body.instance_id.is_none() => {
            return Err(invalid("InstanceId can't be null."));
        }
        ..LEAVING_STATIC => return Err(invalid("MemberEpoch is invalid.")),
        _ => {}
    }
    check_assignor(body, assignors)?;
    if fits(request) { Ok(()) } else { Err(invalid("A text is too long.")) }
}

fn check_joining(body: &ConsumerGroupHeartbeatRequest) -> Result<(), Rejection> {
    if body.rebalance_timeout_ms == -1 {
        return Err(invalid("RebalanceTimeoutMs must be provided in first request."));
    }
    if body.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) {
        return Err(invalid("TopicPartitions must be empty when (re-)joining."));
    }
    if body.subscribed_topic_names.is_none() && body.subscribed_topic_regex.is_none() {
        let message = "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when \
                       (re-)joining.";
        return Err(invalid(message));
    }
    Ok(())
}

fn check_assignor(
    body: &ConsumerGroupHeartbeatRequest,
    assignors: &[Assignor],
) -> Result<(), Rejection> {
    let Some(requested) = body.server_assignor.as_deref() else { return Ok(()) };
    let names: Vec<&str> = assignors.iter().map(|assignor| assignor.name()).collect();
    if names.contains(&requested) {
        return Ok(());
    }
    let names = names.join(", ");
    let message =
        format!("ServerAssignor {requested} is not supported. Supported assignors: {names}.");
    Err(Rejection::new(ResponseError::UnsupportedAssignor, message))
}

/// True if all strings are short enough to be stored in the group's records.
fn fits(request: &Request<ConsumerGroupHeartbeatRequest>) -> bool {
    let caller = &request.caller;
    let body = &request.body;
    let optional = [&body.instance_id, &body.rack_id, &body.subscribed_topic_regex];
    let topics = body.subscribed_topic_names.iter().flatten();
    [&*body.group_id.0, &*body.member_id, &*caller.client_id, &*caller.client_host]
        .into_iter()
        .chain(optional.into_iter().flatten().map(|text| &**text))
        .chain(topics.map(|topic| topic.as_str()))
        .all(fits_record)
}

fn is_blank(text: Option<&str>) -> bool {
    text.is_some_and(|text| text.trim().is_empty())
}
