//! What a check says about each output and each peer, and when those keep it from passing.

use retrial_history::{Change, Medium, ProgramEvent, Treatment};
use retrial_host::Observations;
use retrial_plan::{Occasion, Plan, Untested, is_changelog, matches_masked, matches_pattern};
use retrial_propose::hint;
use retrial_types::SortedMap;
use retrial_verdicts::Trial;

use crate::error::CheckError;
use crate::options::Options;

/// Why an output has no claim of its own. Of several for one output, the last counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Remark {
    State,
    BestEffort(String),
    /// Its waiver is proposed.
    Asked(String),
    NotJudged(String),
    Diverted(String),
}

/// By the program's name and the output's.
pub(crate) type Remarks = SortedMap<(String, String), Remark>;

/// The most outputs of one trial that are listed beside the judged ones.
const MAX_REMARKS: usize = 50;

/// Returns a remark on each output of a trial that is not judged.
pub(crate) fn remarks(trial: &Trial) -> Remarks {
    let (plan, setup) = (&*trial.plan, &trial.history.setup);
    // What a web service writes is judged by the contract of its caller.
    let caller = plan.callers.keys().find(|name| setup.contracts.contains_key(name.as_str()));
    let actor = |machine: &str| match (plan.group_of(machine), caller) {
        (Some((name, _)), _) => name.to_string(),
        (None, Some(caller)) if plan.servers.contains_key(machine) => caller.clone(),
        _ => machine.to_owned(),
    };
    let mut all = Remarks::new();
    for event in &trial.history.events {
        if let Some(ProgramEvent::Diverted { to, .. }) = event.kind.program() {
            let of = actor(retrial_model::machine_of(&event.node));
            let permitted =
                plan.contract.get(&of).and_then(|own| own.alternative(to, Occasion::Fault));
            let why = permitted
                .map_or("the contract does not list it", |alternative| &alternative.reason)
                .to_owned();
            // A result that says "failed" is at an output that has a verdict.
            if !setup.judged_outputs(&of).contains(&&**to) {
                all.insert((of, to.to_string()), Remark::Diverted(why));
            }
        }
        let Some(output) =
            event.kind.output().filter(|it| it.medium != Medium::View && !plan.has_sink_at(&it.by))
        else {
            continue;
        };
        let (of, name) = (actor(&output.by), &*output.destination);
        let contract = setup.contracts.get(&*of);
        let treatment =
            contract.and_then(|it| it.select(Some(name)).next()).map(|it| &it.treatment);
        let is_judged = output.effects.iter().any(|it| !it.is_partial)
            || (output.record.is_some() && plan.producers.contains_key(&of));
        let waiver = contract.and_then(|it| it.contract.waiver(name));
        // The contract of a caller has the state of its relays.
        let state = setup
            .contracts
            .values()
            .find_map(|own| own.contract.waiver(name).and(own.contract.state_pattern(name)));
        let remark = match (treatment, waiver.or(hint(output))) {
            _ if is_judged || matches!(output.change, Change::Rejected(_)) => continue,
            (Some(Treatment::Judged { .. }), _) => continue,
            _ if state.is_some() => Remark::State,
            (Some(Treatment::BestEffort(why)), _) => Remark::BestEffort(why.clone()),
            (Some(Treatment::Asked(why)), _) => Remark::Asked(why.clone()),
            (Some(Treatment::NotJudged(why)), _) => Remark::NotJudged(why.clone()),
            (None, Some(why)) => Remark::BestEffort(why.to_owned()),
            _ if contract.is_some() => {
                Remark::NotJudged("nothing goes there without a fault".into())
            }
            _ => Remark::NotJudged("only declared effects are".into()),
        };
        if all.len() < MAX_REMARKS {
            all.entry((of, state.map_or(name, String::as_str).to_owned())).or_insert(remark);
        }
    }
    all
}

/// True if a trial may have an output that no contract provides for. A fault may have caused that, or else a rare record.
pub(crate) fn is_surprising(trial: &Trial) -> bool {
    let contracts = || trial.history.setup.contracts.values();
    trial.history.events.iter().any(|event| match event.kind.program() {
        Some(ProgramEvent::Output(output)) => {
            let name = &*output.destination;
            let is_known = contracts().any(|setup| {
                // Where not every write is owed or reported, that of a rare record would go unnoticed.
                let is_lenient = setup
                    .contract
                    .background
                    .keys()
                    .chain(setup.contract.ask.keys())
                    .any(|written| matches_masked(written, name));
                (setup.select(Some(name)).next().is_some() && !is_lenient)
                    || setup.contract.waiver(name).is_some()
                    || [Occasion::Fault, Occasion::Always]
                        .iter()
                        .any(|when| setup.contract.alternative(name, *when).is_some())
            });
            !is_known
                && !matches!(output.medium, Medium::Printed | Medium::View)
                && !trial.plan.has_sink_at(&output.by)
        }
        Some(ProgramEvent::Deviated { .. } | ProgramEvent::Asked(_)) => true,
        _ => false,
    })
}

/// Returns the names of the peers that never responded, and that a contract waives or asks about.
///
/// # Errors
/// Fails for any other, because the program may have skipped the work that needs it.
pub(crate) fn silent_peers(
    plan: &Plan,
    observations: &Observations,
    options: &Options,
) -> Result<Vec<String>, CheckError> {
    let peers = &observations.peers;
    // A name may fail to resolve before a port of that host responds.
    let silent = peers.iter().filter(|((host, port), _)| {
        !peers.iter().any(|((other, its), has_responded)| {
            *has_responded && other == host && (port.is_none() || its == port)
        })
    });
    let names = silent.map(|((host, port), _)| {
        let address = format!("{host}{}", port.map(|it| format!(":{it}")).unwrap_or_default());
        let name = Untested::Peer(&address).to_string();
        let given = options.outputs.iter().filter(|(_, level)| level.is_none()).map(|it| &it.0);
        let listed =
            plan.contract.values().flat_map(|it| it.waive.keys().chain(it.untested.keys()));
        if listed.chain(given).any(|pattern| matches_pattern(pattern, &name)) {
            return Ok(name);
        }
        Err(CheckError::SilentPeer(name))
    });
    names.collect()
}

/// True for the topics of Kafka itself, and for those in which frameworks keep their state.
pub fn is_internal(topic: &str) -> bool {
    topic.starts_with("__")
        || is_changelog(topic)
        || topic.ends_with("-repartition")
        || topic.starts_with("repartition__")
}
