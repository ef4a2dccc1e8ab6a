//! Bounds the memory of received requests (`queued.max.request.bytes`).
//!
//! A request is charged for the bytes received so far, until its response is ready. When the limit is exceeded, the
//! incomplete request that has been stalled the longest is evicted and its connection closed.
//!
//! Departure from Kafka, which reserves a request's declared size up front and blocks all others until there is space.
//! There, one client that starts large requests and stalls would block all clients.

use crate::prelude::*;

/// The first bytes of each request are not charged, so small requests are served whatever large ones do.
const FREE_BYTES: usize = 64 * 1024;

pub(crate) struct RequestMemory {
    max: usize,
    state: Lock<Usage>,
}

#[derive(Default)]
struct Usage {
    used: usize,
    /// A logical clock, incremented whenever bytes arrive.
    clock: u64,
    /// The incomplete requests, keyed by when their last bytes arrived.
    unfinished: SortedMap<u64, Unfinished>,
}

struct Unfinished {
    bytes: usize,
    evicted: Arc<Notify>,
}

/// The memory reserved for a connection's current request, released on drop.
pub(crate) struct Reservation {
    memory: Arc<RequestMemory>,
    counted: Counted,
    evicted: Arc<Notify>,
}

/// The charged part of a request.
#[derive(Default)]
struct Counted {
    bytes: usize,
    /// The key in `unfinished`, while the request is incomplete and partly charged.
    key: Option<u64>,
}

/// The request was evicted, or exceeds the limit by itself.
#[derive(Debug, thiserror::Error)]
#[error("queued.max.request.bytes is exceeded, and this request has been stalled the longest")]
pub(crate) struct Evicted;

impl RequestMemory {
    pub(crate) fn new(max: usize) -> Self {
        RequestMemory { max, state: Lock::default() }
    }

    pub(crate) fn reserve(self: &Arc<Self>) -> Reservation {
        Reservation {
            memory: Arc::clone(self),
            counted: Counted::default(),
            evicted: Arc::default(),
        }
    }
}

impl Counted {
    fn finish_in(&mut self, state: &mut Usage) -> Result<(), Evicted> {
        if let Some(key) = self.key.take()
            && state.unfinished.remove(&key).is_none()
        {
            // It was evicted, which has already released its bytes.
            self.bytes = 0;
            return Err(Evicted);
        }
        Ok(())
    }
}

impl Reservation {
    /// Charges the bytes received so far, evicting stalled requests if necessary.
    pub(crate) fn grow(&mut self, arrived: usize) -> Result<(), Evicted> {
        let bytes = arrived.saturating_sub(FREE_BYTES);
        if bytes == 0 {
            return Ok(());
        }
        let mut state = self.memory.state.lock();
        self.counted.finish_in(&mut state)?;
        state.used = state.used - self.counted.bytes + bytes;
        self.counted.bytes = bytes;
        while state.used > self.memory.max {
            let (_, longest) = state.unfinished.pop_first().ok_or(Evicted)?;
            state.used -= longest.bytes;
            longest.evicted.notify_one();
        }
        state.clock += 1;
        let now = state.clock;
        let evicted = Arc::clone(&self.evicted);
        state.unfinished.insert(now, Unfinished { bytes, evicted });
        self.counted.key = Some(now);
        Ok(())
    }

    /// Marks the request as complete, after which it cannot be evicted.
    pub(crate) fn finish(&mut self) -> Result<(), Evicted> {
        match self.counted.key {
            Some(_) => self.counted.finish_in(&mut self.memory.state.lock()),
            None => Ok(()),
        }
    }

    /// Releases the memory once the request has been handled.
    pub(crate) fn free(&mut self) {
        if self.counted.bytes > 0 {
            let mut state = self.memory.state.lock();
            // An error means that an eviction has already released the bytes.
            let _ = self.counted.finish_in(&mut state);
            state.used -= std::mem::take(&mut self.counted.bytes);
        }
    }

    /// Waits until the request is evicted.
    pub(crate) async fn wait_for_eviction(&self) {
        match self.counted.key {
            Some(_) => self.evicted.notified().await,
            // Nothing is charged, so it cannot be evicted.
            None => std::future::pending().await,
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.free();
    }
}

#[cfg(test)]
mod tests {
    use std::{
        pin::pin,
        task::{Context, Poll, Waker},
    };

    use super::*;

    fn is_evicted(reservation: &Reservation) -> bool {
        let waiting = pin!(reservation.wait_for_eviction());
        waiting.poll(&mut Context::from_waker(Waker::noop())) == Poll::Ready(())
    }

    #[test]
    fn the_request_without_progress_for_longest_is_closed() {
        let memory = Arc::new(RequestMemory::new(100));
        let [mut silent, mut slow, mut new] = [(); 3].map(|()| memory.reserve());
        slow.grow(FREE_BYTES + 10).unwrap();
        silent.grow(FREE_BYTES + 60).unwrap();
        slow.grow(FREE_BYTES + 40).unwrap();
        assert!(!is_evicted(&silent));
        new.grow(FREE_BYTES + 1).unwrap();
        assert_eq!([&silent, &slow, &new].map(is_evicted), [true, false, false]);
        assert!(silent.finish().is_err());
        drop(silent);
        assert_eq!(memory.state.lock().used, 41);
    }

    #[test]
    fn whole_requests_keep_their_memory_and_small_ones_need_none() {
        let memory = Arc::new(RequestMemory::new(100));
        let [mut whole, mut new, mut small] = [(); 3].map(|()| memory.reserve());
        whole.grow(FREE_BYTES + 100).unwrap();
        whole.finish().unwrap();
        assert!(new.grow(FREE_BYTES + 1).is_err());
        small.grow(FREE_BYTES).unwrap();
        assert!(!is_evicted(&whole));
        drop(new);
        drop(whole);
        assert_eq!(memory.state.lock().used, 0);
    }
}
