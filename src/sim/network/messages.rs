//! An optional log of all network writes, used to draw message diagrams of a trial.

use retrial_env::Lock;
use std::sync::Arc;

/// How many leading bytes of each write are kept: enough for a Kafka request's size, API key, version and correlation
/// id.
pub(crate) const HEAD_LEN: usize = 12;

/// The maximum number of writes that are kept. A ten-minute trial makes fewer.
const LIMIT: usize = 500_000;

/// One write to a connection: a request, a response, or a part of one.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Message {
    pub connection: u64,
    pub from: Arc<str>,
    pub to: Arc<str>,
    /// True if the sender opened the connection.
    pub from_client: bool,
    /// When it was sent, in virtual nanoseconds.
    pub sent: u64,
    /// When it arrived, in virtual nanoseconds; `None` if it never did.
    pub arrived: Option<u64>,
    pub bytes: u32,
    /// The leading bytes, padded with zeros.
    pub head: [u8; HEAD_LEN],
}

/// Returns the first bytes of a write.
pub(super) fn head_of<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> [u8; HEAD_LEN] {
    let mut head = [0; HEAD_LEN];
    let bytes = parts.into_iter().flatten();
    head.iter_mut().zip(bytes).for_each(|(to, byte)| *to = *byte);
    head
}

#[derive(Default)]
pub(crate) struct Messages(Option<Lock<Vec<Message>>>);

impl Messages {
    pub(crate) fn new(are_kept: bool) -> Self {
        Messages(are_kept.then(Lock::default))
    }

    /// Records a message and returns its index. Does not call `message` if recording is off or the log is full.
    pub(crate) fn add(&self, message: impl FnOnce() -> Message) -> Option<u32> {
        let mut list = self.0.as_ref()?.lock();
        if list.len() == LIMIT {
            return None;
        }
        list.push(message());
        Some(list.len() as u32 - 1)
    }

    pub(crate) fn on_arrival(&self, index: u32, at: u64) {
        // A message that was still in flight when the log was taken is no longer in it.
        let mut list = self.0.as_ref().map(Lock::lock);
        if let Some(message) = list.as_mut().and_then(|list| list.get_mut(index as usize)) {
            message.arrived = Some(at);
        }
    }

    /// Returns the messages in the order in which they were sent, at the end of a trial.
    pub(crate) fn take(&self) -> Vec<Message> {
        self.0.as_ref().map(|list| std::mem::take(&mut *list.lock())).unwrap_or_default()
    }
}
