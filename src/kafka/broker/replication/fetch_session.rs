//! The follower's side of a fetch session (KIP-227, `FetchSessionHandler`): its requests list only changed partitions.

use std::cmp::Ordering;

use crate::{fetch_sessions::session::next_epoch, prelude::*};

/// A topic id and a partition index.
pub(crate) type Key = (Uuid, i32);

/// A partition in a Fetch request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Wanted {
    pub offset: Offset,
    pub last_fetched_epoch: Option<LeaderEpoch>,
    pub current_leader_epoch: Option<LeaderEpoch>,
    pub log_start: Offset,
}

/// The session with one leader. `cached` is what the leader has cached, sorted by key.
#[derive(Default, Debug)]
pub(crate) struct ClientSession {
    /// 0 without a session, in which case every request is a full one.
    id: i32,
    epoch: i32,
    cached: Vec<(Key, Wanted)>,
}

/// The session fields and partitions of the next request.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct SessionRequest {
    pub session_id: i32,
    pub session_epoch: i32,
    pub changed: Vec<(Key, Wanted)>,
    pub forgotten: Vec<Key>,
}

impl ClientSession {
    /// Builds the request for all of `wanted`, which is sorted by key, as a diff against the leader's cache.
    pub(crate) fn build_request(&mut self, wanted: Vec<(Key, Wanted)>) -> SessionRequest {
        let mut changed = Vec::new();
        let mut forgotten = Vec::new();
        let cached = if self.id == 0 { &[][..] } else { &self.cached };
        let mut cached = cached.iter().peekable();
        for one in &wanted {
            loop {
                match cached.peek().map_or(Ordering::Greater, |(key, _)| key.cmp(&one.0)) {
                    Ordering::Less => forgotten.extend(cached.next().map(|(key, _)| *key)),
                    Ordering::Equal if cached.next() == Some(one) => break,
                    Ordering::Equal | Ordering::Greater => {
                        changed.push(*one);
                        break;
                    }
                }
            }
        }
        forgotten.extend(cached.map(|(key, _)| *key));
        self.cached = wanted;
        SessionRequest { session_id: self.id, session_epoch: self.epoch, changed, forgotten }
    }

    /// A cheaper [`Self::build_request`] for an unchanged set of partitions: `wanted` holds only those whose parameters may have
    /// changed. Returns `None` if one of them is new or there is no session.
    pub(crate) fn build_incremental_request(
        &mut self,
        mut wanted: Vec<(Key, Wanted)>,
    ) -> Option<SessionRequest> {
        wanted.sort_by_key(|(key, _)| *key);
        let indexes = wanted
            .iter()
            .map(|(key, _)| self.cached.binary_search_by_key(key, |(key, _)| *key).ok());
        let indexes: Vec<usize> = indexes.collect::<Option<_>>()?;
        if self.id == 0 {
            return None;
        }
        let mut changed = Vec::with_capacity(wanted.len());
        for (one, at) in wanted.into_iter().zip(indexes) {
            if self.cached[at] != one {
                self.cached[at] = one;
                changed.push(one);
            }
        }
        let session_id = self.id;
        let session_epoch = self.epoch;
        Some(SessionRequest { session_id, session_epoch, changed, forgotten: Vec::new() })
    }

    /// Applies a response's top-level fields. Any error resets the session, so that the next request is a full one.
    pub(crate) fn on_response(&mut self, response: &FetchResponse) -> Result<(), ResponseError> {
        if response.error_code != 0 {
            self.reset();
            let code = ResponseError::try_from_code(response.error_code);
            return Err(code.unwrap_or(ResponseError::UnknownServerError));
        }
        self.id = response.session_id;
        self.epoch = if self.id == 0 { 0 } else { next_epoch(self.epoch) };
        Ok(())
    }

    /// Drops the session, for example after a lost response, when it is unknown whether the leader applied the request.
    pub(crate) fn reset(&mut self) {
        *self = ClientSession::default();
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::FetchResponse;

    use super::*;

    fn key(partition: i32) -> Key {
        (Uuid::from_u128(7), partition)
    }

    fn wanted(offsets: &[(i32, i64)]) -> Vec<(Key, Wanted)> {
        let wanted = |offset: i64| Wanted {
            offset: Offset(offset),
            last_fetched_epoch: None,
            current_leader_epoch: None,
            log_start: Offset(0),
        };
        offsets.iter().map(|(partition, offset)| (key(*partition), wanted(*offset))).collect()
    }

    fn respond(session: &mut ClientSession, id: i32, code: i16) {
        let response = FetchResponse::default().with_session_id(id).with_error_code(code);
        assert_eq!(session.on_response(&response).is_ok(), code == 0);
    }

    #[test]
    fn requests_are_incremental_until_the_session_is_lost() {
        let mut session = ClientSession::default();
        let request = session.build_request(wanted(&[(0, 0), (1, 0)]));
        assert_eq!((request.session_id, request.session_epoch, request.changed.len()), (0, 0, 2));
        respond(&mut session, 9, 0);
        let request = session.build_request(wanted(&[(0, 5), (1, 0)]));
        assert_eq!((request.session_id, request.session_epoch), (9, 1));
        assert_eq!(request.changed, wanted(&[(0, 5)]));
        respond(&mut session, 9, 0);
        assert_eq!(session.build_incremental_request(wanted(&[(1, 3), (2, 0)])), None, "2 is new");
        let request = session.build_incremental_request(wanted(&[(1, 3), (0, 5)])).unwrap();
        assert_eq!((request.session_epoch, request.changed), (2, wanted(&[(1, 3)])));
        respond(&mut session, 9, 0);
        let request = session.build_request(wanted(&[(0, 5)]));
        assert_eq!((request.session_epoch, request.changed.len()), (3, 0));
        assert_eq!(request.forgotten, [key(1)]);
        // FETCH_SESSION_ID_NOT_FOUND.
        respond(&mut session, 0, 70);
        let request = session.build_request(wanted(&[(0, 5)]));
        assert_eq!((request.session_id, request.session_epoch, request.changed.len()), (0, 0, 1));
        assert_eq!(session.build_incremental_request(Vec::new()), None, "there is no session");
        // A leader whose cache is full creates no session.
        respond(&mut session, 0, 0);
        assert_eq!(session.build_request(wanted(&[(0, 5)])).changed.len(), 1);
    }
}
