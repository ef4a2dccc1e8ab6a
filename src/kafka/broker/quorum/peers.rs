//! Sends Raft requests to one other voter, one at a time over one connection.
//!
//! The core never has two requests in flight to a voter, so a new request abandons the previous one. The connection is
//! then closed, so that the new request cannot receive the old response.

use kafka_protocol::messages;
use retrial_raft::{Correlation, Request, Response, wire::InvalidMessage};
use tokio::sync::mpsc;

use crate::prelude::*;
use crate::{
    context::Context,
    peer::{Peer, PeerError},
    quorum::handle::Quorum,
};

/// The latest version of each message, which is what the core produces.
const VOTE_VERSION: i16 = 2;
const EPOCH_VERSION: i16 = 1;
/// Carries the high watermark that the replica knows (KIP-1166).
const FETCH_VERSION: i16 = 18;
const FETCH_SNAPSHOT_VERSION: i16 = 1;

/// Runs until the node stops.
pub(super) async fn run(
    context: Context,
    quorum: Quorum,
    voter: BrokerId,
    mut peer: Peer,
    mut requests: mpsc::UnboundedReceiver<(Correlation, Request)>,
) {
    let mut next = None;
    loop {
        let taken = match next.take() {
            Some(request) => Some(request),
            None => tokio::select! {
                biased;
                () = context.shutdown.wait() => return,
                request = requests.recv() => request,
            },
        };
        let Some((correlation, request)) = taken else { return };
        let response = tokio::select! {
            biased;
            () = context.shutdown.wait() => return,
            response = send(&mut peer, &request) => Some(response),
            newer = requests.recv() => {
                next = newer;
                None
            }
        };
        match response {
            Some(response) => quorum.on_response(voter, correlation, response),
            None => {
                peer.disconnect();
                quorum.on_response(voter, correlation, None);
            }
        }
    }
}

async fn send(peer: &mut Peer, request: &Request) -> Option<Response> {
    match request {
        Request::Vote(request) => {
            let request = messages::VoteRequest::from(request);
            read(peer.send(VOTE_VERSION, &request).await)
        }
        Request::BeginQuorumEpoch(request) => {
            let request = messages::BeginQuorumEpochRequest::from(request);
            read(peer.send(EPOCH_VERSION, &request).await)
        }
        Request::EndQuorumEpoch(request) => {
            let request = messages::EndQuorumEpochRequest::from(request);
            read(peer.send(EPOCH_VERSION, &request).await)
        }
        Request::Fetch(request) => {
            let request = messages::FetchRequest::from(request);
            read(peer.send(FETCH_VERSION, &request).await)
        }
        Request::FetchSnapshot(request) => {
            let request = messages::FetchSnapshotRequest::from(request);
            read(peer.send(FETCH_SNAPSHOT_VERSION, &request).await)
        }
    }
}

fn read<M>(response: Result<M, PeerError>) -> Option<Response>
where
    Response: TryFrom<M, Error = InvalidMessage>,
{
    let read = response.map_err(|error| error.to_string());
    let read =
        read.and_then(|response| Response::try_from(response).map_err(|error| error.to_string()));
    read.inspect_err(|error| tracing::debug!(%error, "request to a voter failed")).ok()
}
