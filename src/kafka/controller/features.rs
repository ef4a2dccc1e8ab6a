//! Changes of the cluster's features, such as `transaction.version` (KIP-584).

use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use retrial_metadata::METADATA_VERSION;

use super::{
    Controller, ControllerResponse, Effect, Rejection, Request, reject, state::ControllerResult,
    wire,
};
use crate::prelude::*;

/// `FeatureUpdate.UpgradeType`; 2 is a safe downgrade, 3 an unsafe one.
const UPGRADE: i8 = 1;
const DOWNGRADES: [i8; 2] = [2, 3];
/// `KRaftVersion.FEATURE_NAME`.
const KRAFT_VERSION: &str = "kraft.version";

impl Controller {
    /// Handles UpdateFeatures atomically: all updates are applied, or none.
    pub fn handle_feature_updates(
        &mut self,
        now: Instant,
        request: Request<UpdateFeaturesRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let updates = &request.body.feature_updates;
        let changes: Result<Vec<_>, _> = updates.iter().map(|update| self.update(update)).collect();
        let response = UpdateFeaturesResponse::default().with_error_message(None);
        let (mut records, response) = match changes {
            Ok(records) => (records, response),
            Err((code, message)) => {
                let message = format!(
                    "The update failed for all features since the following feature had an error: {message}"
                );
                let response = response.with_error_code(code.code());
                (Vec::new(), response.with_error_message(Some(wire::text(message))))
            }
        };
        if request.body.validate_only {
            records.clear();
        }
        let response = ControllerResponse::Features(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn update(&self, update: &FeatureUpdateKey) -> Result<MetadataRecord, Rejection> {
        let name = update.feature.as_str();
        let level = update.max_version_level;
        let now = self.image.features().get(name).copied().unwrap_or_default();
        // Version 0 of the request has a flag in place of the type.
        let kind = if update.allow_downgrade { DOWNGRADES[0] } else { update.upgrade_type };
        let reason = if kind != UPGRADE && !DOWNGRADES.contains(&kind) {
            "The controller does not support the given upgrade type.".to_owned()
        } else if level < 0 {
            "A feature version cannot be less than 0.".to_owned()
        } else if let Some(reason) = self.unsupported(name, level) {
            reason
        } else if level < now && kind == UPGRADE {
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or \
             unsafe downgrade."
                .to_owned()
        } else if level > now && kind != UPGRADE {
            "Can't downgrade to a newer version.".to_owned()
        } else if level < now && name == KRAFT_VERSION {
            "Can't downgrade the version of this feature.".to_owned()
        } else if level < now && name == METADATA_VERSION {
            let message = format!(
                "Unsupported {name} downgrade from {now} to {level}. Refusing to perform the requested \
                 downgrade because it might delete metadata information."
            );
            return reject(ResponseError::InvalidUpdateVersion, message);
        } else {
            return Ok(MetadataRecord::FeatureLevel { name: name.to_owned(), level });
        };
        let message = format!("Invalid update version {level} for feature {name}. {reason}");
        reject(ResponseError::InvalidUpdateVersion, message)
    }

    /// Returns an error message if some broker does not support the feature at this level.
    fn unsupported(&self, name: &str, level: i16) -> Option<String> {
        self.image.brokers().find_map(|broker| {
            let who = if broker.id == self.config.node { "Local controller" } else { "Broker" };
            match broker.features.iter().find(|feature| feature.name == name) {
                None => Some(format!("{who} {} does not support this feature.", broker.id)),
                Some(feature) if !(feature.min..=feature.max).contains(&level) => Some(format!(
                    "{who} {} only supports versions {}-{}",
                    broker.id, feature.min, feature.max
                )),
                Some(_) => None,
            }
        })
    }
}
