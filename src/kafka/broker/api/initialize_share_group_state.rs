//! InitializeShareGroupState, 0: a group's coordinator initialises the state of share partitions (KIP-932).

use crate::api::{prelude::*, shares::answer_state};

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 0 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    answer_state::<InitializeShareGroupStateRequest>(services, call).await
}
