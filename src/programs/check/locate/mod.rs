//! Finds the line of a program's own code that a violation leads to.
//!
//! The trial is replayed up to a moment of the violation, and the program's runtime is asked for its stacks. No verdict or
//! digest depends on that. A wrong line is worse than none, so where the stacks leave a choice, the result names no line.
//!
//! | module | contents |
//! |---|---|
//! | `moments` | the events at which a stack would explain a violation |
//! | `stacks` | parses what each runtime prints |
//! | `sources` | tells the user's frames from those of libraries, and quotes their lines |
//! | `choice` | selects the thread that a moment is about |
//!
//! A request is recorded within its system call, so the kernel knows its thread. Node.js has no stack by then, so it gets a further
//! trial with a script that reports the stack of each request.

mod choice;
mod moments;
mod sources;
mod stacks;
#[cfg(test)]
mod tests;

use std::{path::Path, sync::Arc};

use retrial_harness::report::{Finding, Location};
use retrial_history::Event;
use retrial_host::run_inspected;
use retrial_host::{Inspected, Inspection};
use retrial_kernel::{Runtime, StackDump};
use retrial_plan::{Cause, Expectation, Plan, ServerKind, StateExpectation};
use retrial_verdicts::{Trial, Verdict, Violation};

use crate::locate::moments::{Moment, Role, moments};
use crate::locate::sources::Sources;
pub(crate) use crate::locate::sources::has_sources;
pub use crate::locate::stacks::Stack;

/// The state of a program at the moment of a violation.
#[derive(Clone, Debug)]
pub struct State {
    /// The moment, and the lines that the program was at.
    pub location: Location,
    /// All of its threads. For Node.js, only the call of that moment.
    pub threads: Vec<Stack>,
    /// The rows or the error of the query, with the name of each SQL server.
    pub results: Vec<(String, Result<String, String>)>,
}

/// Returns the state at the first violation that `trial` does not expect, or else at its first violation. With a `finding`, only
/// those of its cause count, and first the one that it describes. `trial` is a run of `plan`, and `query` is for the SQL servers of that.
///
/// It replays a part of the trial a few times. The result is `None` if no moment of a real program explains the
/// violation, as with a fault of the cluster that was aimed at no call.
pub fn locate(
    plan: &Arc<Plan>,
    trial: &Trial,
    finding: Option<&Finding>,
    query: Option<&str>,
) -> Option<State> {
    let has_cause = |own: &Violation| {
        finding.is_none_or(|finding| finding.cause == Some(own.cause.to_string()))
    };
    let described = finding.and_then(|finding| finding.violation.as_deref()).unwrap_or_default();
    let violation = violation_of(trial, |own| has_cause(own) && described.starts_with(&*own.what))
        .or_else(|| violation_of(trial, has_cause));
    let (of, violation) = violation.filter(|_| plan.is_repeatable())?;
    let mut replay = Replay { plan, trial, cause: violation.cause, query, of_node: None };
    let mut moments = moments(trial, of, violation).into_iter();
    let (moment, first) =
        moments.find_map(|moment| Some((moment.role, replay.state_at(&moment)?)))?;
    // The stacks of a stall say more than the call before it, even if they single out no line.
    let is_telling = moment == Role::Stall && first.threads.iter().any(Stack::has_own_code);
    if is_telling || !first.location.code.is_empty() {
        return Some(first);
    }
    let second = moments.find_map(|moment| replay.state_at(&moment));
    let Some(mut second) = second.filter(|state| !state.location.code.is_empty()) else {
        return Some(first);
    };
    second.location.what += &format!(". At {:.3}s, {}", first.location.at, first.location.what);
    Some(second)
}

/// Returns a violation with the subject of its expectation.
fn violation_of(
    trial: &Trial,
    is_wanted: impl Fn(&Violation) -> bool,
) -> Option<(&str, &Violation)> {
    let violations = trial.expectation_results.iter().filter_map(|result| {
        let Verdict::Violated { violations, .. } = result.verdict.as_ref()? else { return None };
        let Expectation::Guarantee { of, .. } = &trial.plan.expectations[result.expectation] else {
            return None;
        };
        Some((result.met, (&**of, violations.iter().find(|violation| is_wanted(violation))?)))
    });
    Some(violations.min_by_key(|(is_expected, _)| *is_expected)?.1)
}

struct Replay<'r> {
    plan: &'r Arc<Plan>,
    trial: &'r Trial,
    cause: Cause,
    query: Option<&'r str>,
    /// The trial in which Node.js reports its requests, once it has run.
    of_node: Option<(Trial, Inspected)>,
}

impl Replay<'_> {
    fn inspect(&self, inspection: Inspection) -> (Trial, Inspected) {
        run_inspected(self.plan, self.trial.seed, inspection)
    }

    fn inspect_at(&self, event: &Event, machine: &str, queries: &[StateExpectation]) -> Inspected {
        let (event, queries) = (Box::new(event.clone()), queries.to_vec());
        self.inspect(Inspection::At { event, machine: machine.into(), queries }).1
    }

    fn queries(&self) -> Vec<StateExpectation> {
        let servers = self.plan.servers.iter();
        let servers = servers.filter(|(_, server)| {
            matches!(server.kind, Some(ServerKind::Postgres | ServerKind::Mysql))
        });
        let query = |(name, _): (&String, _)| {
            Some(StateExpectation {
                of: name.clone(),
                query: Some(self.query?.to_owned()),
                file: None,
                command: None,
                result: None,
                same_as_without_faults: false,
                differs: false,
                over: Default::default(),
                say: None,
            })
        };
        servers.filter_map(query).collect()
    }

    /// Returns the stacks of some processes, with the user's frames marked.
    fn threads(&self, dumps: &[StackDump]) -> Vec<Stack> {
        let of_process = |dump: &StackDump| {
            let mut threads = stacks::parse(dump);
            Sources::new(Path::new(&self.plan.folder), dump, &threads).mark(&mut threads);
            threads
        };
        dumps.iter().flat_map(of_process).collect()
    }

    /// Returns `None` if the program did not run at that moment.
    fn state_at(&mut self, moment: &Moment) -> Option<State> {
        let queries = self.queries();
        let Inspected { mut dumps, results, .. } =
            self.inspect_at(moment.event, moment.machine(), &queries);
        let first = dumps.first_mut()?;
        if first.runtime == Runtime::Node && moment.role != Role::Stall {
            first.text = Ok(self.stack_in_node(moment).unwrap_or_default());
        }
        let threads = self.threads(&dumps);
        let chosen = self.choose(&threads, moment);
        let error = dumps.iter().find_map(|dump| dump.text.as_ref().err());
        let what = match (&chosen, error) {
            (Ok(_), _) => moment.to_string(),
            (Err(_), Some(why)) | (Err(why), None) => {
                format!("{moment}, at an unknown line: {why}")
            }
        };
        let chosen = chosen.ok();
        let shown = chosen.or(threads.iter().find(|thread| thread.is_caller));
        let mut code = Vec::from_iter(chosen.iter().flat_map(|thread| thread.own_code().cloned()));
        // A closure is often on the line of the function that has it.
        code.dedup_by(|outer, inner| (&outer.file, outer.line) == (&inner.file, inner.line));
        let location = Location {
            what,
            at: std::time::Duration::from_nanos(moment.event.at).as_secs_f64(),
            code,
            stack: shown.iter().flat_map(|thread| thread.lines()).collect(),
        };
        let results = queries.into_iter().map(|query| query.of).zip(results).collect();
        Some(State { location, threads, results })
    }

    /// Returns the thread that a moment is about, or why there is none.
    fn choose<'t>(&self, threads: &'t [Stack], moment: &Moment) -> Result<&'t Stack, String> {
        let threads_at = |event| self.threads(&self.inspect_at(event, moment.machine(), &[]).dumps);
        let mut frames = threads.iter().flat_map(|thread| &thread.frames);
        if let Some(frame) = frames.find(|frame| frame.is_stale) {
            return Err(format!("{} has changed since the program was built", frame.file));
        } else if moment.role == Role::Stall && threads.iter().any(Stack::has_own_code) {
            let idle = moments::idle_before(self.trial, moment).map(threads_at);
            return choice::stalled(threads, &idle.unwrap_or_default());
        }
        let chosen = choice::caller(threads, moment.role)?;
        // The request may be one for which nobody waits. The waiting thread then has a request of its own, just before or
        // after it, and is at the same line there.
        let waits_for_another = |event| threads_at(event).iter().any(|other| other.is_at(chosen));
        if !chosen.is_caller && moments::neighbours(self.trial, moment).any(waits_for_another) {
            return Err("the thread that waits for its library may wait for another request".into());
        }
        Ok(chosen)
    }

    /// The script changes the timing, so the violation and its moment have to be found again.
    fn stack_in_node(&mut self, moment: &Moment) -> Option<String> {
        if self.of_node.is_none() {
            self.of_node = Some(self.inspect(Inspection::NodeRequests));
        }
        let (trial, inspected) = self.of_node.as_ref()?;
        let (of, violation) = violation_of(trial, |own| own.cause == self.cause)?;
        let again = moments(trial, of, violation);
        let same = again.iter().find(|other| other.is_like(moment))?;
        Some(inspected.requests.get(&same.event.id)?.to_string())
    }
}
