//! IncrementalAlterConfigs, 0 to 1: sets, deletes, appends to or subtracts from individual settings of topics, brokers
//! and groups.

use kafka_protocol::messages::{
    incremental_alter_configs_request::AlterConfigsResource,
    incremental_alter_configs_response::AlterConfigsResourceResponse,
};
use retrial_controller::adjustments;

use crate::api::config_resources::{put_back, take_refused};
use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 1 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let mut request: IncrementalAlterConfigsRequest = call.request_to_keep()?;
    let refused = take_refused(services, call, &mut request.resources, key, adjustments);
    let handle = Controller::handle_incremental_alter_configs;
    let mut response = services.quorum.ask_controller(request, handle).await?;
    put_back(&mut response.responses, refused, |asked, (code, message)| {
        AlterConfigsResourceResponse::default()
            .with_resource_type(asked.resource_type)
            .with_resource_name(asked.resource_name)
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_string(message)))
    });
    call.answer(&response)
}

fn key(asked: &AlterConfigsResource) -> (i8, &StrBytes) {
    (asked.resource_type, &asked.resource_name)
}
