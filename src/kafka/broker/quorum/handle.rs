//! The quorum as the other parts of the node see it: a queue into its task, and the leader.

use std::fmt::Debug;

use retrial_controller::Request as Asked;
use retrial_protocol::codecs::Request as WireRequest;
use retrial_raft::{Correlation, QuorumConfig, ReplicaKey, ReplicaProgress, Request, Response};
use tokio::sync::{mpsc, oneshot};

use crate::prelude::*;
use crate::{
    config::NodeConfig, context::Context, quorum::active_controller::Moment,
    runtime::signal::Signal,
};

/// How long the voters may take to hear that the leader steps down (`KafkaRaftManager.shutdown`).
const STEPPING_DOWN: Duration = Duration::from_secs(5);

/// The leader of the quorum, as far as this node knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Leadership {
    pub epoch: LeaderEpoch,
    pub leader: Option<BrokerId>,
}

/// The quorum as DescribeQuorum describes it.
#[derive(Clone, PartialEq, Debug)]
pub struct Description {
    pub role: RoleName,
    pub leadership: Leadership,
    pub high_watermark: Option<Offset>,
    pub now: Instant,
    pub voters: Vec<ReplicaProgress>,
    pub observers: Vec<ReplicaProgress>,
}

/// This node is not the active controller, or ceased to be it before the answer was certain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NotController;

pub(super) type Decide =
    Box<dyn FnOnce(&mut Controller, Moment, &mut Vec<ControllerEffect>) + Send>;

/// The inputs of the task.
pub(super) enum Input {
    Request(Request, oneshot::Sender<Response>),
    /// The answer of a voter; `None` if none will come.
    Answered(BrokerId, Correlation, Option<Response>),
    Decide(Decide, oneshot::Sender<ControllerResponse>),
    Describe(oneshot::Sender<Description>),
    /// A snapshot of the metadata that this node has loaded, to write.
    Snapshot(OffsetAndEpoch, Bytes),
    /// The node gives up leadership. The sender is dropped once the voters know.
    Resign(oneshot::Sender<()>),
}

/// The quorum for other parts of the node. All clones are the same.
#[derive(Clone)]
pub struct Quorum {
    inputs: mpsc::UnboundedSender<Input>,
    pub(super) leadership: Arc<Signal<Leadership>>,
    pub(super) ended: Arc<Signal<bool>>,
}

/// The task's end of the queue.
pub struct Inputs(pub(super) mpsc::UnboundedReceiver<Input>);

impl Quorum {
    pub(crate) fn new() -> (Self, Inputs) {
        let (inputs, receiver) = mpsc::unbounded_channel();
        let quorum =
            Quorum { inputs, leadership: Arc::default(), ended: Arc::new(Signal::new(false)) };
        (quorum, Inputs(receiver))
    }

    fn put(&self, input: Input) {
        // The receiver ends with the node. A caller that waits for an answer finds its sender gone.
        let _ = self.inputs.send(input);
    }

    /// Answers a message of another node; `None` if the node stops.
    pub(crate) async fn ask(&self, request: Request) -> Option<Response> {
        let (sender, answer) = oneshot::channel();
        self.put(Input::Request(request, sender));
        answer.await.ok()
    }

    pub(super) fn answered(
        &self,
        from: BrokerId,
        correlation: Correlation,
        answer: Option<Response>,
    ) {
        self.put(Input::Answered(from, correlation, answer));
    }

    /// Gives a request to the active controller, and waits until its answer is certain.
    pub(crate) async fn decide<A>(
        &self,
        decide: impl FnOnce(&mut Controller, Moment, &mut Vec<ControllerEffect>) + Send + 'static,
    ) -> Result<A, NotController>
    where
        A: TryFrom<ControllerResponse, Error: Debug>,
    {
        let (sender, answer) = oneshot::channel();
        self.put(Input::Decide(Box::new(decide), sender));
        let answer = answer.await.map_err(|_| NotController)?;
        Ok(A::try_from(answer).expect("a request is answered as its kind is"))
    }

    /// Gives a request to the active controller that needs no random choices.
    pub(crate) async fn ask_controller<R>(
        &self,
        request: R,
        handle: fn(&mut Controller, Instant, Asked<R>, &mut Vec<ControllerEffect>),
    ) -> Result<R::Response, NotController>
    where
        R: WireRequest + Send + 'static,
        R::Response: TryFrom<ControllerResponse, Error: Debug>,
    {
        let decided = self.decide(move |controller, moment, effects| {
            handle(controller, moment.now, moment.request(request), effects);
        });
        decided.await
    }

    pub(crate) async fn describe(&self) -> Option<Description> {
        let (sender, answer) = oneshot::channel();
        self.put(Input::Describe(sender));
        answer.await.ok()
    }

    /// Writes a snapshot. `MetadataStore::snapshot_written` is called when that is done.
    pub(crate) fn write_snapshot(&self, id: OffsetAndEpoch, contents: Bytes) {
        self.put(Input::Snapshot(id, contents));
    }

    /// Gives up leadership before the node stops, if it has it, and tells the voters to look for another leader.
    pub(crate) async fn step_down(&self, context: &Context) {
        tokio::select! {
            biased;
            () = self.resign() => {}
            () = context.shutdown.wait() => {}
            () = context.sleep(STEPPING_DOWN) => {}
        }
    }

    /// Gives up leadership. Waits until the voters know, or cannot be reached.
    async fn resign(&self) {
        let (sender, told) = oneshot::channel();
        self.put(Input::Resign(sender));
        let _ = told.await;
    }

    pub(crate) fn leader(&self) -> Option<BrokerId> {
        self.leadership.get().leader
    }

    /// Waits until another node than `leader` is known to lead.
    pub(crate) async fn wait_for_another_leader(&self, leader: BrokerId) {
        self.leadership.wait_for(|now| now.leader.is_some_and(|now| now != leader)).await;
    }

    /// Waits until the task has ended and does not use the log any more.
    pub(crate) async fn wait_for_end(&self) {
        self.ended.wait_for(|ended| ended).await;
    }
}

/// Returns the core's settings: `controller.quorum.*`.
pub(super) fn config_of(node: &NodeConfig, directory: Uuid) -> QuorumConfig {
    let times = &node.broker.quorum;
    let log = &node.broker.metadata_log;
    let voters: Vec<_> = node.voters.iter().map(|&id| ReplicaKey::new(id, Uuid::nil())).collect();
    let local = ReplicaKey::new(node.broker_id, directory);
    QuorumConfig {
        election_timeout: times.election_timeout,
        election_backoff_max: times.election_backoff_max,
        fetch_timeout: times.fetch_timeout,
        request_timeout: times.request_timeout,
        retry_backoff: times.retry_backoff,
        policies: node.behaviour.quorum,
        fetch_max_bytes: log.fetch_max_bytes,
        fetch_snapshot_max_bytes: log.fetch_snapshot_max_bytes,
        ..QuorumConfig::new(local, node.cluster_id.clone(), &voters)
    }
}

/// The queues of requests to the other voters.
pub(super) type PeerQueues = SortedMap<BrokerId, mpsc::UnboundedSender<(Correlation, Request)>>;
