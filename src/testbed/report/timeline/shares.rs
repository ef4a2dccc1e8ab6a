//! Timeline lines about share groups: deliveries that end without being accepted, and failed acknowledgements.

use retrial_history::{
    ClientEvent, Event, EventKind, GroupChange, Outcome, PositionReason, Settlement,
};

use super::super::{layout::Tone, text};
use super::line::TimelineEntry;

/// Returns the line of an event, and the member whose merged rounds it interrupts.
pub(super) fn line(event: &Event) -> Option<(TimelineEntry, &std::sync::Arc<str>)> {
    let mut member = &event.node;
    let (word, text, tone) = match &event.kind {
        EventKind::Group { group, change: GroupChange::ShareLoaded { partition, start, why } } => {
            let why = if *why == PositionReason::Committed {
                "stored".into()
            } else {
                why.to_string().replace('-', " ")
            };
            ("serves", format!("{group} from {partition}@{start} ({why})"), Tone::Plain)
        }
        EventKind::Group { change: GroupChange::Acquired { client, records }, .. }
            if records.delivery > 1 =>
        {
            member = client;
            (
                "redelivers",
                format!("{records} to {client}, delivery {}", records.delivery),
                Tone::Warning,
            )
        }
        EventKind::Group {
            change: GroupChange::Settled { client, records, how, is_archived: is_given_up },
            ..
        } => {
            member = client;
            match how {
                Settlement::Accepted | Settlement::Gap => return None,
                _ if *is_given_up => (
                    "✗ archives",
                    format!("{records} after delivery {}: {how}", records.delivery),
                    Tone::Bad,
                ),
                Settlement::Rejected => {
                    ("✗ archives", format!("{records} of {client}: {how}"), Tone::Bad)
                }
                _ => ("releases", format!("{records} of {client}: {how}"), Tone::Warning),
            }
        }
        EventKind::Client(ClientEvent::Acknowledged { partition, offsets, outcome, .. }) => {
            let records = text::offsets(partition, offsets);
            match outcome {
                Outcome::Ok => return None,
                Outcome::Failed { error } => {
                    ("✗ commit", format!("{records} rejected: {error}"), Tone::Bad)
                }
                Outcome::Unknown { error } => {
                    ("? commit", format!("{records} unknown: {error}"), Tone::Warning)
                }
            }
        }
        _ => return None,
    };
    Some((
        TimelineEntry::new(event.id, event.at, &event.node, word, text).tone(tone).notable(),
        member,
    ))
}
