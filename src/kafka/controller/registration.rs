//! Broker registration (`ClusterControlManager`). A broker registers on every start, and gets a new broker epoch.

use kafka_protocol::messages::broker_registration_request::Feature;
use retrial_metadata::{BrokerEndpoint, BrokerFeature, directory};

use super::{
    BrokerEpochCheck, Controller, ControllerResponse, Effect, EligibleLeaders, Rejection, Request,
    isr_updates::BrokerChange, reject, state::ControllerResult, wire,
};
use crate::prelude::*;

impl Controller {
    /// Handles BrokerRegistration, returning the broker's epoch.
    pub fn handle_registration(
        &mut self,
        now: Instant,
        request: Request<BrokerRegistrationRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let (records, response) = match self.register(now, &request.body) {
            Ok((records, epoch)) => {
                (records, BrokerRegistrationResponse::default().with_broker_epoch(epoch.0))
            }
            Err((code, message)) => {
                tracing::info!(
                    broker = request.body.broker_id.0,
                    message,
                    "broker registration rejected"
                );
                let response = BrokerRegistrationResponse::default().with_broker_epoch(-1);
                (Vec::new(), response.with_error_code(code.code()))
            }
        };
        let response = ControllerResponse::Registration(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    fn register(
        &self,
        now: Instant,
        request: &BrokerRegistrationRequest,
    ) -> Result<(Vec<MetadataRecord>, BrokerEpoch), Rejection> {
        let id = wire::broker(request.broker_id);
        let existing = self.image.broker(id);
        self.check_registration(now, id, request)?;
        let known = existing.filter(|broker| broker.incarnation == request.incarnation_id);
        let mut records = Vec::new();
        if known.is_none() {
            let detects = self.config.policies.eligible_leaders == EligibleLeaders::Kip966;
            let last_epoch = existing.map(|broker| broker.epoch.0);
            let is_clean = last_epoch.is_some_and(|epoch| epoch == request.previous_broker_epoch);
            let broker_change = if detects && !is_clean {
                BrokerChange::UncleanShutdown(id)
            } else {
                BrokerChange::Gone(id)
            };
            self.isr_updates(broker_change, &mut records);
        }
        let epoch = known.map_or(BrokerEpoch(self.next_offset().0), |broker| broker.epoch);
        let endpoints = request.listeners.iter().map(|listener| BrokerEndpoint {
            name: listener.name.to_string(),
            host: listener.host.to_string(),
            port: listener.port,
            security_protocol: listener.security_protocol,
        });
        let features = request.features.iter().map(|feature| BrokerFeature {
            name: feature.name.to_string(),
            min: feature.min_supported_version,
            max: feature.max_supported_version,
        });
        let mut directories = request.log_dirs.clone();
        directories.sort();
        records.push(MetadataRecord::RegisterBroker(BrokerRegistration {
            id,
            epoch,
            incarnation: request.incarnation_id,
            endpoints: endpoints.collect(),
            features: features.collect(),
            rack: request.rack.as_ref().map(ToString::to_string),
            fenced: known.is_none_or(|broker| broker.fenced),
            in_controlled_shutdown: known.is_some_and(|broker| broker.in_controlled_shutdown),
            directories,
        }));
        Ok((records, epoch))
    }

    fn check_registration(
        &self,
        now: Instant,
        id: BrokerId,
        request: &BrokerRegistrationRequest,
    ) -> Result<(), Rejection> {
        let cluster_id = &self.config.cluster_id;
        if request.cluster_id.as_str() != cluster_id {
            let given = &request.cluster_id;
            let message = format!("Expected cluster ID {cluster_id}, but got cluster ID {given}");
            return reject(ResponseError::InconsistentClusterId, message);
        }
        if !self.config.one_process
            && self.heartbeats.has_valid_session(now, id)
            && self
                .image
                .broker(id)
                .is_some_and(|broker| broker.incarnation != request.incarnation_id)
        {
            let message = "Another broker is registered with that broker id.";
            return reject(ResponseError::DuplicateBrokerRegistration, message);
        }
        if request.is_migrating_zk_broker {
            let message = "Controller does not support registering ZK brokers.";
            return reject(ResponseError::BrokerIdNotRegistered, message);
        }
        self.check_directories(id, request)?;
        self.check_features(&request.features)
    }

    fn check_directories(
        &self,
        id: BrokerId,
        request: &BrokerRegistrationRequest,
    ) -> Result<(), Rejection> {
        let dirs = &request.log_dirs;
        let taken = dirs.iter().find_map(|dir| {
            let mut others = self.image.brokers().filter(|broker| broker.id != id);
            let owner = others.find(|broker| broker.directories.contains(dir))?;
            Some((owner.id, dir))
        });
        let problem = if dirs.is_empty() {
            "No directories specified in request".into()
        } else if dirs.iter().any(|id| directory::is_reserved(*id)) {
            "Reserved directory ID in request".into()
        } else if dirs.iter().collect::<SortedSet<_>>().len() != dirs.len() {
            "Duplicate directory ID in request".into()
        } else if let Some((owner, dir)) = taken {
            format!("Broker {owner} is already registered with directory {dir}")
        } else {
            return Ok(());
        };
        reject(ResponseError::InvalidRegistration, problem)
    }

    /// Checks that the broker supports every feature at the cluster's level.
    fn check_features(&self, given: &[Feature]) -> Result<(), Rejection> {
        for (name, level) in self.image.features() {
            let range = given.iter().find(|feature| feature.name.as_str() == name);
            let (min, max) = range.map_or((0, 0), |feature| {
                (feature.min_supported_version, feature.max_supported_version)
            });
            if !(min..=max).contains(level) {
                let message = format!(
                    "Unable to register because the broker does not support finalized version {level} of \
                     {name}. The broker wants a version between {min} and {max}, inclusive."
                );
                return reject(ResponseError::UnsupportedVersion, message);
            }
        }
        Ok(())
    }

    /// Handles UnregisterBroker, with which an operator removes a broker.
    pub fn handle_unregistration(
        &mut self,
        now: Instant,
        request: Request<UnregisterBrokerRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let id = wire::broker(request.body.broker_id);
        let response = UnregisterBrokerResponse::default();
        let mut records = Vec::new();
        let response = match self.image.broker(id).map(|broker| broker.epoch) {
            Some(epoch) => {
                self.isr_updates(BrokerChange::Gone(id), &mut records);
                records.push(MetadataRecord::UnregisterBroker { id, epoch });
                response
            }
            None => {
                let message = format!("Broker ID {id} is not currently registered");
                response
                    .with_error_code(ResponseError::BrokerIdNotRegistered.code())
                    .with_error_message(Some(wire::text(message)))
            }
        };
        let response = ControllerResponse::Unregistration(response);
        self.write_and_reply(now, request.token, ControllerResult { records, response }, effects);
    }

    /// Checks that a request comes from the broker's current incarnation.
    pub(super) fn check_broker_epoch(
        &self,
        id: BrokerId,
        epoch: BrokerEpoch,
    ) -> Result<&Arc<BrokerRegistration>, Rejection> {
        let Some(broker) = self.image.broker(id) else {
            let message = format!("No broker registration found for broker id {id}");
            return reject(ResponseError::StaleBrokerEpoch, message);
        };
        let is_checked = self.config.policies.broker_epoch_check == BrokerEpochCheck::On;
        if is_checked && broker.epoch != epoch {
            let expected = broker.epoch;
            let message = format!("Expected broker epoch {expected}, but got broker epoch {epoch}");
            return reject(ResponseError::StaleBrokerEpoch, message);
        }
        Ok(broker)
    }
}
