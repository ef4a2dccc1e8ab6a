//! Reconstructs requests and responses from the list of network writes.
//!
//! A frame starts with its size. A request continues with its API key, version and correlation id, and its response
//! with the same correlation id. A frame may span several writes, but no write spans two frames.

use std::{collections::HashMap, sync::Arc};

use kafka_protocol::messages::ApiKey;
use retrial_history::Message;
use retrial_sim as sim;

/// The length of a frame's size prefix.
const SIZE_LEN: u64 = 4;

/// The partly sent frame in one direction of a connection.
struct Frame {
    /// Its index in the list of messages.
    message: usize,
    /// The number of its bytes that are still to be sent.
    left: u64,
}

/// Returns the messages, each labelled with the name of its API.
pub(super) fn named(writes: &[sim::Message]) -> Vec<Message> {
    let mut messages: Vec<Message> = Vec::with_capacity(writes.len());
    let mut frames: HashMap<(u64, bool), Frame> = HashMap::new();
    let mut requests: HashMap<(u64, [u8; 4]), Arc<str>> = HashMap::new();
    for write in writes {
        let direction = (write.connection, write.from_client);
        let bytes = u64::from(write.bytes);
        if let Some(frame) = frames.get_mut(&direction).filter(|frame| frame.left > 0) {
            frame.left = frame.left.saturating_sub(bytes);
            let message = &mut messages[frame.message];
            message.arrived = write.arrived;
            message.bytes += bytes;
            continue;
        }
        let [a, b, c, d, e, f, g, h, number @ ..] = write.head;
        let size = SIZE_LEN + u64::from(u32::from_be_bytes([a, b, c, d]));
        frames
            .insert(direction, Frame { message: messages.len(), left: size.saturating_sub(bytes) });
        let api = if write.from_client {
            let api = api_name(i16::from_be_bytes([e, f]));
            requests.insert((write.connection, number), Arc::clone(&api));
            api
        } else {
            // The correlation id is unknown only if the list of writes has reached its limit.
            requests.remove(&(write.connection, [e, f, g, h])).unwrap_or_else(|| "answer".into())
        };
        messages.push(Message {
            from: Arc::clone(&write.from),
            to: Arc::clone(&write.to),
            api,
            is_response: !write.from_client,
            sent: write.sent,
            arrived: write.arrived,
            bytes,
        });
    }
    messages
}

fn api_name(key: i16) -> Arc<str> {
    match ApiKey::try_from(key) {
        Ok(api) => format!("{api:?}").into(),
        Err(()) => format!("request {key}").into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(from_client: bool, bytes: u32, head: [u8; 12]) -> sim::Message {
        let (from, to) = if from_client { ("shop", "b1") } else { ("b1", "shop") };
        sim::Message {
            connection: 7,
            from: from.into(),
            to: to.into(),
            from_client,
            sent: 10,
            arrived: Some(u64::from(bytes)),
            bytes,
            head,
        }
    }

    #[test]
    fn a_response_has_the_name_of_its_request_and_a_fragmented_frame_is_one_message() {
        let writes = [
            // Produce without a response (acks=0), then Fetch in two writes.
            write(true, 104, [0, 0, 0, 100, 0, 0, 0, 9, 0, 0, 0, 1]),
            write(true, 12, [0, 0, 0, 20, 0, 1, 0, 17, 0, 0, 0, 2]),
            write(true, 12, [9; 12]),
            write(false, 34, [0, 0, 0, 30, 0, 0, 0, 2, 0, 0, 0, 0]),
        ];
        let messages = named(&writes);
        let reported = messages.iter().map(|one| (&*one.api, one.is_response, one.bytes));
        let reported: Vec<_> = reported.collect();
        assert_eq!(reported, [("Produce", false, 104), ("Fetch", false, 24), ("Fetch", true, 34)]);
    }
}
