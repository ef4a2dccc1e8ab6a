//! ReadShareGroupStateSummary, 0 to 1: a group's coordinator reads the start offsets of its share partitions (KIP-932).

use crate::api::{prelude::*, shares::answer_state};

pub(crate) const VERSIONS: VersionRange = VersionRange { min: 0, max: 1 };

pub(crate) async fn handle(services: &Services, call: &Call<'_>) -> Answer {
    answer_state::<ReadShareGroupStateSummaryRequest>(services, call).await
}
