//! Decoding of records, in every version that Kafka reads.

use retrial_security::{
    Acl, Operation, PatternType, Permission, ResourceType, ScramCredential, ScramMechanism,
};
use retrial_types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, ProducerId};
use uuid::Uuid;

use super::{
    super::{
        BrokerEndpoint, BrokerFeature, BrokerRegistration, LeaderRecoveryState, PartitionChange,
        PartitionImage, QuotaValue,
    },
    ConfigResource, FRAME_VERSION, MetadataRecord, RecordError, RegistrationChange, kind, resource,
    wire::{
        skip_tags, take_array, take_bool, take_brokers, take_bytes, take_i8, take_i16, take_i32,
        take_i64, take_id, take_ids, take_nullable_array, take_nullable_text, take_tags, take_text,
        take_varint,
    },
};

/// `LeaderRecoveryState.NO_CHANGE`, and the leader id that means no change.
const NO_RECOVERY_CHANGE: i8 = -1;
const NO_LEADER_CHANGE: i32 = -2;

impl MetadataRecord {
    /// Reads the value of a record of the metadata log.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let input = &mut { bytes };
        let frame = take_varint(input)?;
        if frame != FRAME_VERSION {
            return Err(RecordError::FrameVersion(frame));
        }
        let kind = take_varint(input)?;
        let version = take_varint(input)?;
        let record = match (kind, version) {
            (kind::REGISTER_BROKER, 0..=4) => take_broker(input, version)?,
            (kind::REGISTRATION_CHANGE, 0..=3) => take_registration_change(input)?,
            (kind::PARTITION, 0..=2) => take_partition(input, version)?,
            (kind::PARTITION_CHANGE, 0..=2) => take_partition_change(input)?,
            (kind, 0) => {
                let record = take_simple(input, kind)?;
                skip_tags(input)?;
                record
            }
            (kind, version) => return Err(RecordError::Unknown { kind, version }),
        };
        if input.is_empty() { Ok(record) } else { Err(RecordError::TrailingBytes(input.len())) }
    }
}

/// Decodes the records with one version and no tagged field.
fn take_simple(input: &mut &[u8], kind: u32) -> Result<MetadataRecord, RecordError> {
    Ok(match kind {
        kind::UNREGISTER_BROKER => {
            let (id, epoch) = take_broker_and_epoch(input)?;
            MetadataRecord::UnregisterBroker { id, epoch }
        }
        kind::FENCE_BROKER => {
            let (id, epoch) = take_broker_and_epoch(input)?;
            MetadataRecord::FenceBroker { id, epoch }
        }
        kind::UNFENCE_BROKER => {
            let (id, epoch) = take_broker_and_epoch(input)?;
            MetadataRecord::UnfenceBroker { id, epoch }
        }
        kind::TOPIC => {
            MetadataRecord::Topic { name: take_text(input)?.into(), id: take_id(input)? }
        }
        kind::REMOVE_TOPIC => MetadataRecord::RemoveTopic { id: take_id(input)? },
        kind::CONFIG => {
            let resource = take_resource(input)?;
            let name = take_text(input)?;
            MetadataRecord::Config { resource, name, value: take_nullable_text(input)? }
        }
        kind::CLIENT_QUOTA => {
            let entity = take_array(input, 3, |input| {
                let part = (take_text(input)?, take_nullable_text(input)?);
                skip_tags(input)?;
                Ok(part)
            })?;
            let name = take_text(input)?;
            let value = QuotaValue::new(f64::from_bits(take_i64(input)?.cast_unsigned()));
            let value = if take_bool(input)? { None } else { Some(value) };
            MetadataRecord::ClientQuota { entity: entity.into_iter().collect(), name, value }
        }
        kind::PRODUCER_IDS => {
            let (broker, epoch) = take_broker_and_epoch(input)?;
            MetadataRecord::ProducerIds { broker, epoch, next: ProducerId(take_i64(input)?) }
        }
        kind::FEATURE_LEVEL => {
            MetadataRecord::FeatureLevel { name: take_text(input)?, level: take_i16(input)? }
        }
        kind::SCRAM_CREDENTIAL => {
            let (user, mechanism) = take_scram_user(input)?;
            let credential = ScramCredential {
                salt: take_bytes(input)?,
                stored_key: take_bytes(input)?,
                server_key: take_bytes(input)?,
                iterations: take_i32(input)?,
            };
            MetadataRecord::ScramCredential { user, mechanism, credential }
        }
        kind::REMOVE_SCRAM_CREDENTIAL => {
            let (user, mechanism) = take_scram_user(input)?;
            MetadataRecord::RemoveScramCredential { user, mechanism }
        }
        kind::ACL => MetadataRecord::Acl { id: take_id(input)?, acl: take_acl(input)? },
        kind::REMOVE_ACL => MetadataRecord::RemoveAcl { id: take_id(input)? },
        kind::NO_OP => MetadataRecord::NoOp,
        kind => return Err(RecordError::Unknown { kind, version: 0 }),
    })
}

fn take_scram_user(input: &mut &[u8]) -> Result<(String, ScramMechanism), RecordError> {
    Ok((take_text(input)?, take_code(input, "a SCRAM mechanism", ScramMechanism::from_code)?))
}

fn take_acl(input: &mut &[u8]) -> Result<Acl, RecordError> {
    Ok(Acl {
        resource_type: take_code(input, "the type of a resource", ResourceType::from_code)?,
        resource_name: take_text(input)?,
        pattern_type: take_code(input, "the type of a pattern", PatternType::from_code)?,
        principal: take_text(input)?,
        host: take_text(input)?,
        operation: take_code(input, "an operation", Operation::from_code)?,
        permission: take_code(input, "a permission", Permission::from_code)?,
    })
}

fn take_code<T>(
    input: &mut &[u8],
    field: &'static str,
    read: impl FnOnce(i8) -> Option<T>,
) -> Result<T, RecordError> {
    let value = take_i8(input)?;
    read(value).ok_or(RecordError::Value { field, value })
}

fn take_broker_and_epoch(input: &mut &[u8]) -> Result<(BrokerId, BrokerEpoch), RecordError> {
    Ok((BrokerId(take_i32(input)?), BrokerEpoch(take_i64(input)?)))
}

fn take_resource(input: &mut &[u8]) -> Result<ConfigResource, RecordError> {
    let code = take_i8(input)?;
    let name = take_text(input)?;
    match code {
        resource::TOPIC => Ok(ConfigResource::Topic(name.into())),
        resource::BROKER => Ok(ConfigResource::Broker(name)),
        resource::GROUP => Ok(ConfigResource::Group(name)),
        value => Err(RecordError::Value { field: "the type of a resource", value }),
    }
}

fn take_broker(input: &mut &[u8], version: u32) -> Result<MetadataRecord, RecordError> {
    let id = BrokerId(take_i32(input)?);
    if version >= 2 {
        let _migrating = take_bool(input)?;
    }
    let incarnation = take_id(input)?;
    let epoch = BrokerEpoch(take_i64(input)?);
    let endpoints = take_array(input, 7, |input| {
        let name = take_text(input)?;
        let host = take_text(input)?;
        let port = take_i16(input)?.cast_unsigned();
        let security_protocol = take_i16(input)?;
        skip_tags(input)?;
        Ok(BrokerEndpoint { name, host, port, security_protocol })
    })?;
    let features = take_array(input, 6, |input| {
        let name = take_text(input)?;
        let min = take_i16(input)?;
        let max = take_i16(input)?;
        skip_tags(input)?;
        Ok(BrokerFeature { name, min, max })
    })?;
    let rack = take_nullable_text(input)?;
    let fenced = take_bool(input)?;
    let in_controlled_shutdown = version >= 1 && take_bool(input)?;
    let mut directories = Vec::new();
    take_tags(input, |tag, value| {
        if tag == 0 {
            directories = take_ids(value)?;
        }
        Ok(())
    })?;
    Ok(MetadataRecord::RegisterBroker(BrokerRegistration {
        id,
        epoch,
        incarnation,
        endpoints,
        features,
        rack,
        fenced,
        in_controlled_shutdown,
        directories,
    }))
}

fn take_registration_change(input: &mut &[u8]) -> Result<MetadataRecord, RecordError> {
    let (id, epoch) = take_broker_and_epoch(input)?;
    let mut change = RegistrationChange::default();
    take_tags(input, |tag, value| {
        match tag {
            0 => {
                change.fenced = match take_i8(value)? {
                    -1 => Some(false),
                    0 => None,
                    1 => Some(true),
                    value => return Err(RecordError::Value { field: "fencing", value }),
                };
            }
            1 => {
                change.enters_controlled_shutdown = match take_i8(value)? {
                    0 => false,
                    1 => true,
                    value => return Err(RecordError::Value { field: "a shutdown", value }),
                };
            }
            2 => change.directories = take_ids(value)?,
            _ => {}
        }
        Ok(())
    })?;
    Ok(MetadataRecord::RegistrationChange { id, epoch, change })
}

fn take_recovery(input: &mut &[u8]) -> Result<LeaderRecoveryState, RecordError> {
    take_code(input, "a recovery state", LeaderRecoveryState::from_code)
}

fn take_optional_brokers(input: &mut &[u8]) -> Result<Option<Vec<BrokerId>>, RecordError> {
    take_nullable_array(input, 4, |input| take_i32(input).map(BrokerId))
}

fn take_partition_id(input: &mut &[u8]) -> Result<(i32, Uuid), RecordError> {
    Ok((take_i32(input)?, take_id(input)?))
}

/// Rejects epochs below -1: a replica starts at epoch -1, and its epoch never decreases.
fn take_leader_epoch(input: &mut &[u8]) -> Result<i32, RecordError> {
    match take_i32(input)? {
        epoch @ ..-1 => Err(RecordError::LeaderEpoch(epoch)),
        epoch => Ok(epoch),
    }
}

fn take_partition(input: &mut &[u8], version: u32) -> Result<MetadataRecord, RecordError> {
    let (partition, topic_id) = take_partition_id(input)?;
    let mut image = PartitionImage {
        replicas: take_brokers(input)?,
        isr: take_brokers(input)?,
        removing: take_brokers(input)?,
        adding: take_brokers(input)?,
        leader: BrokerId(take_i32(input)?),
        leader_epoch: LeaderEpoch(take_leader_epoch(input)?),
        partition_epoch: PartitionEpoch(take_i32(input)?),
        directories: if version > 0 { take_ids(input)? } else { Vec::new() },
        recovery: LeaderRecoveryState::Recovered,
        eligible: Vec::new(),
        last_known_eligible: Vec::new(),
    };
    take_tags(input, |tag, value| {
        match tag {
            0 => image.recovery = take_recovery(value)?,
            1 => image.eligible = take_optional_brokers(value)?.unwrap_or_default(),
            2 => image.last_known_eligible = take_optional_brokers(value)?.unwrap_or_default(),
            _ => {}
        }
        Ok(())
    })?;
    Ok(MetadataRecord::Partition { topic_id, partition, image })
}

fn take_partition_change(input: &mut &[u8]) -> Result<MetadataRecord, RecordError> {
    let (partition, topic_id) = take_partition_id(input)?;
    let mut change = PartitionChange::default();
    take_tags(input, |tag, value| {
        match tag {
            0 => change.isr = take_optional_brokers(value)?,
            1 => {
                let leader = take_i32(value)?;
                change.leader = (leader != NO_LEADER_CHANGE).then_some(BrokerId(leader));
            }
            2 => change.replicas = take_optional_brokers(value)?,
            3 => change.removing = take_optional_brokers(value)?,
            4 => change.adding = take_optional_brokers(value)?,
            5 if value.first() == Some(&NO_RECOVERY_CHANGE.cast_unsigned()) => {}
            5 => change.recovery = Some(take_recovery(value)?),
            6 => change.eligible = take_optional_brokers(value)?,
            7 => change.last_known_eligible = take_optional_brokers(value)?,
            8 => change.directories = take_nullable_array(value, 16, take_id)?,
            _ => {}
        }
        Ok(())
    })?;
    Ok(MetadataRecord::PartitionChange { topic_id, partition, change })
}
