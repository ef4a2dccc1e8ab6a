//! What a check says about each output and each peer, and when those keep it from passing.

use retrial_checker::Trial;
use retrial_history::{BaselineSetup, Change, ProgramEvent, Purpose, Standing};
use retrial_plan::{OutputLevel, Plan, matches_pattern};
use retrial_trial::Observations;
use retrial_types::SortedMap;

use crate::error::CheckError;
use crate::options::Options;

/// Why an output has no verdict. Of several for one output, the last counts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Remark {
    BestEffort(&'static str),
    NotJudged(String),
    Diverted,
}

/// By the program's name and the output's.
pub(crate) type Remarks = SortedMap<(String, String), Remark>;

/// The value of each record if no sample is given. The second field tells a copy of it from a mention of its id.
pub(crate) const INVENTED_VALUE: &str = r#"{"id": "record-{i}", "origin": "retrial"}"#;

/// The most outputs of one trial that are listed beside the judged ones.
const MAX_REMARKS: usize = 50;

/// Returns a remark on each output of a trial that is not judged.
pub(crate) fn remarks(trial: &Trial) -> Remarks {
    let (plan, setup) = (&*trial.plan, &trial.history.setup);
    let actor = |machine: &str| {
        plan.group_of(machine).map_or(machine.to_owned(), |(name, _)| name.to_string())
    };
    let mut all = Remarks::new();
    for event in &trial.history.events {
        if let Some(ProgramEvent::Diverted { to, .. }) = event.kind.program() {
            all.insert((actor(&event.node), to.to_string()), Remark::Diverted);
        }
        let Some(output) = event
            .kind
            .output()
            .filter(|it| it.purpose != Purpose::View && !plan.has_sink_at(&it.by))
        else {
            continue;
        };
        let (of, name) = (actor(&output.by), &*output.destination);
        let baseline = setup.groups.get(&*of).and_then(|it| it.baseline.as_ref());
        let standing = baseline.and_then(|it| it.select(Some(name)).next()).map(|it| &it.standing);
        let is_judged = output.effects.iter().any(|it| !it.is_partial)
            || (output.record.is_some() && plan.producers.contains_key(&of));
        let remark = match (standing, output.purpose.excuse()) {
            (Some(Standing::BestEffort(why)), _) => Remark::BestEffort(why),
            (Some(Standing::NotJudged(why)), _) => Remark::NotJudged(why.clone()),
            _ if is_judged
                || standing.is_some()
                || matches!(output.change, Change::Rejected(_)) =>
            {
                continue;
            }
            (_, Some(why)) => Remark::BestEffort(why),
            _ if baseline.is_some() => {
                Remark::NotJudged("the baseline does not write to it".into())
            }
            _ => Remark::NotJudged("only declared effects are".into()),
        };
        if all.len() < MAX_REMARKS {
            all.entry((of, name.to_owned())).or_insert(remark);
        }
    }
    all
}

/// Returns the names of the peers that never responded and are best effort.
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
        let name = format!("peer {host}{}", port.map(|it| format!(":{it}")).unwrap_or_default());
        let given = options.outputs.iter().map(|(pattern, level)| (pattern, level));
        let mut levels = plan.groups.values().flat_map(|it| &it.outputs).chain(given);
        if levels.any(|(it, level)| *level == OutputLevel::BestEffort && matches_pattern(it, &name))
        {
            return Ok(name);
        }
        Err(CheckError::SilentPeer(name))
    });
    names.collect()
}

/// Returns why a group may only have rejected the records that Retrial made up, with the remedy.
pub(crate) fn rejection(plan: &Plan, group: &str, baseline: &BaselineSetup) -> Option<String> {
    let is_invented = plan.producers.values().any(|it| it.value.0 == INVENTED_VALUE);
    Some(format!("{group}: {}", baseline.rejection(is_invented)?))
}

/// True for the topics of Kafka itself, and for those in which frameworks keep their state.
pub(crate) fn is_internal(topic: &str) -> bool {
    topic.starts_with("__")
        || ["-changelog", "-repartition"].iter().any(|suffix| topic.ends_with(suffix))
        || ["changelog__", "repartition__"].iter().any(|prefix| topic.starts_with(prefix))
}
