//! AlterConfigs, 0 to 2: replaces the whole configuration of a topic, broker or group. Settings that the request omits
//! revert to their defaults.

use kafka_protocol::messages::{
    alter_configs_request::AlterConfigsResource,
    alter_configs_response::AlterConfigsResourceResponse,
};
use retrial_controller::replacement;

use crate::api::config_resources::{put_back, take_refused};
use crate::api::prelude::*;

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 2 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    let mut request: AlterConfigsRequest = call.request_to_keep()?;
    let refused = take_refused(services, call, &mut request.resources, key, replacement);
    let mut response =
        services.quorum.ask_controller(request, Controller::handle_alter_configs).await?;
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
