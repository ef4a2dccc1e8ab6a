//! Group coordinator discovery (`CoordinatorRequestManager`).

use super::{context::Context, request::Request};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, code_error},
    network::{
        ClientResponse, CoordinatorType, NodeKey, Readiness, find_coordinator, read_coordinator,
    },
};

pub(crate) struct Coordinator {
    group: GroupId,
    broker: Option<BrokerId>,
    lookup: Lookup,
    failures: u32,
}

enum Lookup {
    /// The next lookup may be sent at this instant.
    Idle(Instant),
    InFlight,
    /// A non-retriable error, to be returned to the application.
    Failed(ClientError),
}

impl Coordinator {
    pub(crate) fn new(group: GroupId) -> Self {
        Coordinator { group, broker: None, lookup: Lookup::Idle(Instant::default()), failures: 0 }
    }

    /// Returns the group id in its wire type.
    pub(crate) fn group(&self) -> StrBytes {
        text(self.group.as_str())
    }

    /// Returns the coordinator if it is known and not known to be unreachable.
    pub(crate) fn node(&mut self, cx: &Context) -> Option<NodeKey> {
        let node = NodeKey::Coordinator(self.broker?);
        if cx.cluster.is_unavailable(node, cx.now) {
            self.broker = None;
            return None;
        }
        Some(node)
    }

    /// Returns the coordinator if a request can be sent to it now; otherwise starts a lookup or a connection. Errors
    /// are not retriable.
    pub(crate) fn ready(&mut self, cx: &mut Context) -> Result<Option<NodeKey>> {
        let Some(node) = self.node(cx) else {
            self.look_up(cx);
            if let Lookup::Failed(error) = &self.lookup {
                let error = error.clone();
                self.lookup = Lookup::Idle(cx.now);
                return Err(error);
            }
            return Ok(None);
        };
        match cx.cluster.ready(node, cx.now) {
            Readiness::Ready if cx.cluster.can_send(node) => Ok(Some(node)),
            Readiness::Ready | Readiness::Connecting => Ok(None),
            Readiness::BackingOff(_) => {
                self.mark_unknown(cx);
                Ok(None)
            }
        }
    }

    /// Returns when the lookup backoff expires, if a lookup is waiting for it.
    pub(crate) fn next_lookup(&self, now: Instant) -> Instant {
        match self.lookup {
            Lookup::Idle(at) if self.broker.is_none() && at > now => at,
            _ => Instant::FAR_FUTURE,
        }
    }

    pub(crate) fn look_up(&mut self, cx: &mut Context) {
        if !matches!(self.lookup, Lookup::Idle(at) if at <= cx.now) {
            return;
        }
        let Some(node) = cx.cluster.any_ready_node(cx.now) else { return };
        self.lookup = Lookup::InFlight;
        let key = self.group.to_string();
        cx.cluster.send(node, Request::FindCoordinator, cx.now, |version| {
            find_coordinator(CoordinatorType::Group, &key, version)
        });
    }

    /// Handles a FindCoordinator response. After an error the coordinator is still unknown.
    pub(crate) fn handle_lookup(
        &mut self,
        cx: &mut Context,
        client_response: ClientResponse,
    ) -> Result<()> {
        let found = client_response
            .read::<FindCoordinatorResponse>()
            .and_then(|(response, version)| read_coordinator(&response, version));
        if let Err(error) = &found
            && !error.is_retriable()
        {
            self.lookup = Lookup::Failed(error.clone());
            return Err(error.clone());
        }
        // Back off even after a success, in case this coordinator turns out to be unreachable.
        self.lookup = Lookup::Idle(cx.now + cx.retry_delay(self.failures));
        self.failures += 1;
        match found {
            Ok((broker, address)) => {
                self.broker = Some(broker);
                let node = NodeKey::Coordinator(broker);
                cx.cluster.set_node(node, &address, cx.now);
                cx.cluster.ready(node, cx.now);
                Ok(())
            }
            Err(error) => {
                cx.cluster.metadata_mut().request_update();
                Err(error)
            }
        }
    }

    /// Forgets the coordinator, because it has moved or is unresponsive. Requests in flight to it fail.
    pub(crate) fn mark_unknown(&mut self, cx: &mut Context) {
        if let Some(broker) = self.broker.take() {
            cx.cluster.disconnect(NodeKey::Coordinator(broker), cx.now);
        }
    }

    /// Decodes a coordinator's response and returns it with the error that `code` extracts. A disconnect, a timeout,
    /// NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE marks the coordinator unknown.
    pub(crate) fn read<M: Codec>(
        &mut self,
        cx: &mut Context,
        client_response: ClientResponse,
        code: impl FnOnce(&M) -> i16,
    ) -> Result<(M, Option<ResponseError>)> {
        let read = client_response.read::<M>();
        if matches!(read, Err(ClientError::Disconnect | ClientError::Timeout(_))) {
            self.mark_unknown(cx);
        } else {
            self.failures = 0;
            if let Lookup::Idle(at) = &mut self.lookup {
                *at = cx.now.min(*at);
            }
        }
        let (response, _) = read?;
        let error = code_error(code(&response));
        use ResponseError as E;
        if let Some(E::NotCoordinator | E::CoordinatorNotAvailable) = error {
            self.mark_unknown(cx);
        }
        Ok((response, error))
    }
}
