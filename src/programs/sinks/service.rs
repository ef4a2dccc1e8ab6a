//! What all simulated services share: the machine, the faults of a call, and the order of its events.

use std::{io, sync::Arc, time::Duration};

use rand_chacha::ChaCha8Rng;
use retrial_env::{Address, BoxFuture, Env, Lock, Stream};
use retrial_history::{Change, Content, Medium, NodeName, Output, ProgramEvent};
use retrial_machines::{Exit, Program, sample};
use retrial_plan::{RoutePlan, ServiceKind, ServicePlan};
use retrial_sim::Probability;

use crate::context::{Context, StartError};
use crate::dialogue::Dialogue;
use crate::sink::{SetupError, Sink};

/// The largest request that a service accepts, in bytes.
pub(crate) const MAX_REQUEST_BYTES: usize = 64 << 20;

/// The limit on all that a service with data receives and records in one trial.
const MAX_TOTAL_BYTES: usize = 512 << 20;

/// The protocol of a service. It outlives the restarts of its machine, and so does its data.
pub(crate) trait Protocol: Send + Sync {
    fn serve(&self, connection: Connection) -> BoxFuture<'_, io::Result<()>>;

    fn dialogue(&self) -> Box<dyn Dialogue>;
}

pub(crate) struct Connection {
    pub env: Env,
    pub stream: Stream,
    /// The client's machine.
    pub caller: String,
    pub rng: ChaCha8Rng,
}

pub(crate) struct Service {
    pub name: NodeName,
    pub plan: ServicePlan,
    pub context: Context,
    /// The first thing that it could not simulate.
    problem: Lock<Option<String>>,
    bytes: Lock<usize>,
}

/// What the plan does to one call.
pub(crate) struct Fate {
    /// The HTTP status with which it fails, without any effect.
    pub failure: Option<u16>,
    is_lost: bool,
    takes: Duration,
}

/// What a service has done with a call.
pub(crate) struct Outcome {
    /// The call as the history shows it: `POST /charges`.
    pub request: Arc<str>,
    pub has_worked: bool,
    /// Its writes, including the rejected ones.
    pub outputs: Vec<Output>,
}

struct Services(Vec<(Arc<Service>, Arc<dyn Protocol>)>);

/// Installs the plan's services of these kinds on their machines, without starting them.
pub(crate) fn install<P: Protocol + 'static>(
    context: &Context,
    kinds: &[ServiceKind],
    protocol: impl Fn(Arc<Service>) -> Result<P, StartError>,
) -> Result<Arc<dyn Sink>, StartError> {
    let mut simulated = Vec::new();
    for (name, plan) in context.plan.services.iter().filter(|(_, it)| kinds.contains(&it.kind)) {
        let service = Arc::new(Service {
            name: name.as_str().into(),
            plan: plan.clone(),
            context: context.clone(),
            problem: Lock::default(),
            bytes: Lock::default(),
        });
        let protocol: Arc<dyn Protocol> = Arc::new(protocol(Arc::clone(&service))?);
        simulated.extend(plan.real.is_none().then(|| (service, Arc::clone(&protocol))));
        let port = plan.real.as_ref().map_or(plan.port, |server| server.port);
        let program: Program =
            Arc::new(move |env, _start| Box::pin(listen(env, port, Arc::clone(&protocol))));
        context.machines.add(name.as_str().into(), program);
    }
    Ok(Arc::new(Services(simulated)))
}

async fn listen(env: Env, port: u16, protocol: Arc<dyn Protocol>) -> Exit {
    let address = Address::new("0.0.0.0", port);
    let Ok(mut listener) = env.network.listen(address).await else { return Exit::Died };
    let mut connections = 0;
    loop {
        // An error affects only that connection.
        let Ok((stream, caller)) = listener.accept().await else { continue };
        connections += 1;
        let rng = env.rng.stream(&format!("service/{connections}"));
        let connection = Connection { env: env.clone(), stream, caller: caller.host, rng };
        let protocol = Arc::clone(&protocol);
        // The caller sees a broken connection itself, so the service drops the error.
        env.tasks.spawn("service", Box::pin(async move { _ = protocol.serve(connection).await }));
    }
}

impl Sink for Services {
    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        self.0.iter().find(|(it, _)| *it.name == *host).map(|(_, protocol)| protocol.dialogue())
    }

    fn understands(&self, host: &str) -> bool {
        self.0.iter().any(|(it, _)| *it.name == *host)
    }

    fn setup_error(&self) -> Option<SetupError> {
        self.0.iter().find_map(|(it, _)| Some((it.name.clone(), it.problem.lock().clone()?)))
    }

    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(std::future::ready(self.setup_error()))
    }
}

impl Service {
    /// Counts a call of this kind, and returns its status if a step makes it fail. `hash` is the same for its retries.
    pub fn injected_status(&self, what: &str, hash: u64) -> Option<u16> {
        self.context.machines.with_failures(&self.name, |it, now| it.on_call(what, Some(hash), now))
    }

    /// Counts a call likewise, and lets chance decide the rest.
    pub fn fate(&self, what: &str, hash: u64, route: &RoutePlan, rng: &mut ChaCha8Rng) -> Fate {
        let ServicePlan { fails, loses_responses, latency, .. } = &self.plan;
        let is_unlucky = Probability::of(route.fails.unwrap_or(*fails)).sample(rng);
        let takes = route.latency.as_ref().unwrap_or(latency);
        Fate {
            failure: self.injected_status(what, hash).or(is_unlucky.then_some(500)),
            is_lost: Probability::of(route.loses_responses.unwrap_or(*loses_responses)).sample(rng),
            takes: sample(takes, rng).max(Duration::from_micros(1)),
        }
    }

    /// Records a call, and waits until its response is due. Returns false if that is lost.
    pub async fn complete(&self, of: &mut Connection, fate: &Fate, outcome: Outcome) -> bool {
        let Outcome { request, has_worked, mut outputs } = outcome;
        let (machines, caller) = (&self.context.machines, of.caller.as_str());
        outputs.retain(|_| self.context.is_observed(caller));
        let (rejected, written): (Vec<_>, Vec<_>) =
            outputs.into_iter().partition(|it| matches!(it.change, Change::Rejected(_)));
        let (start, cause) = (machines.starts(caller), machines.recorder.last_of(caller));
        let mut last = None;
        for output in written {
            last = Some(self.context.record(&self.name, cause, output));
        }
        // It follows its outputs, so that a step triggered by the call finds the work done.
        let called = ProgramEvent::Called { caller: caller.into(), request, has_worked };
        machines.record(&self.name, last, called);
        // The call has taken effect even if the caller dies before the response.
        of.env.clock.sleep_until(of.env.clock.now() + fate.takes).await;
        for output in rejected {
            if machines.runs(caller, start) {
                self.context.record(&self.name, None, output);
            }
        }
        !fate.is_lost || fate.failure.is_some()
    }

    /// Returns a write of this machine to the service's data.
    pub fn output(&self, by: &str, destination: &str, change: Change, content: Content) -> Output {
        self.count_bytes(content.fields.iter().map(|it| it.name.len() + it.value.len()).sum());
        Output {
            destination: destination.into(),
            medium: Medium::Store,
            by: by.into(),
            change,
            content,
            record: None,
            effects: Vec::new(),
        }
    }

    /// Counts bytes that it may keep, and gives up at the limit.
    pub fn count_bytes(&self, bytes: usize) {
        let mut total = self.bytes.lock();
        *total += bytes;
        if *total > MAX_TOTAL_BYTES {
            let limit = MAX_TOTAL_BYTES >> 20;
            self.give_up(format!("it has got more than {limit} MiB. Use fewer records"));
        }
    }

    /// Ends the trial without a verdict. Any output of a program may depend on a response that is made up.
    pub fn give_up(&self, why: String) {
        self.problem.lock().get_or_insert(why);
    }
}

/// Returns the rejection of a request with the protocol's `code`. It ends with the `status` that the plan has asked for,
/// because that tells attribution whether it is permanent.
pub(crate) fn rejection(request: &str, code: u16, status: u16) -> Change {
    let own = if code == status { String::new() } else { format!("{code} in place of ") };
    Change::Rejected(format!("{request} got {own}{status}").into())
}
