//! Guarantees on the requests of a caller, from the response to the effect at the end of their way.

use retrial_history::Uncertainty;
use retrial_model::{HiddenWork, Model};
use retrial_plan::Exemption;

use crate::anomalies::{OutputsSplit, RequestLost, RequestOvertaken, RequestRepeated};
use crate::check::{Check, Exclusion, Unknown};

/// Runs a check for each effect of the caller, or for the one with this name. It is unknown if they could not all be seen.
fn at_effects<'a>(
    model: &'a Model<'a>,
    caller: &str,
    output: Option<&str>,
    check: impl Fn(usize) -> Check<'a>,
) -> Check<'a> {
    let uncertain = model.uncertainty(caller, Uncertainty::Effects).map(Unknown::Uncertain);
    let problem = model.contract(caller).and_then(|it| it.problem.as_deref());
    let problem = problem.map(|why| Unknown::HiddenWork(HiddenWork::NoContract(why)));
    let leaderless = model.leaderless.first().copied().map(Unknown::Leaderless);
    if let Some(unknown) = problem.or(uncertain).or(leaderless) {
        return Check::unknown(unknown);
    }
    let hops = model.requests.callers[caller]
        .effects
        .clone()
        .filter(|hop| model.is_at(caller, *hop, output));
    let checks = hops.map(|hop| Check::at_end(model, || check(hop)));
    checks
        .reduce(|a, b| if a.checked >= b.checked { a.and(b) } else { b.and(a) })
        .unwrap_or_default()
}

/// `effect-at-least-once`: for a caller or an input, every accepted request has the caller's effects, and every
/// other request has all of them or none.
///
/// *Examines* each request of which an attempt got a status from 200 to 299, each request that has an effect, and each
/// declared item of an input. A row counts if it still exists, and a
/// record if it is committed in its log. If the trial stopped waiting for any program, a request without its effect is
/// unknown.
///
/// *Excludes* `not-accepted`. *Does not check* the hops on the way.
pub(crate) fn at_least_once<'a>(
    model: &'a Model<'a>,
    caller: &'a str,
    output: Option<&str>,
) -> Check<'a> {
    at_effects(model, caller, output, |hop| {
        let mut check = Check::default();
        let mut lost = Vec::new();
        let own = &model.requests.callers[caller];
        for request in model.requests.of(caller).filter(|it| own.owed_hops(it).contains(&hop)) {
            if !own.is_due(request) {
                let attempt = request.attempts.last().copied().unwrap_or_default();
                check.exclude(Exclusion::at(Exemption::NotAccepted, attempt));
                continue;
            }
            check.checked += 1;
            lost.extend(
                request.effects(hop).next().is_none().then_some(RequestLost { request, hop }),
            );
        }
        match model.last_cut_off().filter(|_| !lost.is_empty()) {
            Some(cut_off) => check.or_unknown(Some(Unknown::CutOff(cut_off))),
            None => check.with(lost),
        }
    })
}

/// `effect-at-most-once`: for a caller or an input, no request has the caller's effect twice.
///
/// *Examines* each request that has the effect, accepted or not. All attempts are one request. With `response-id`,
/// it is unknown if an effect has an id that no response gave. Of an input, it
/// examines only the items that were declared.
///
/// *Does not check* the hops on the way, at which a request may be repeated.
pub(crate) fn at_most_once<'a>(
    model: &'a Model<'a>,
    caller: &'a str,
    output: Option<&str>,
) -> Check<'a> {
    at_effects(model, caller, output, |hop| {
        let mut check = Check::default();
        let mut repeated = Vec::new();
        for request in model.requests.of(caller) {
            let effects = model.effects_of_request(request, hop);
            check.checked += u64::from(!effects.is_empty());
            let is_repeated = (1..effects.len())
                .any(|later| effects[..later].iter().any(|first| first.coexisted(&effects[later])));
            repeated.extend(is_repeated.then_some(RequestRepeated { request, hop }));
        }
        check
            .with(repeated)
            .or_unknown(model.uncertainty(caller, Uncertainty::Repeats).map(Unknown::Uncertain))
    })
}

/// `effects-in-key-order`: for a caller, the record of a request precedes those of the requests with the same key that were
/// first sent after it was accepted. For an input, the records are in the order of the declarations.
///
/// *Examines* the first committed record of each accepted request, if the effect is a topic and an earlier record has its key.
/// If the caller has `samples` and a contract, each story counts as a key too, and its records must be in one partition.
///
/// *Does not check* rows and calls, which have no key, or a key in several partitions (`key-order` does).
pub(crate) fn in_key_order<'a>(
    model: &'a Model<'a>,
    caller: &'a str,
    output: Option<&str>,
) -> Check<'a> {
    let samples = model.contract(caller).and_then(|contract| contract.owed_by_sample.get(caller));
    let length = samples.map(|samples| samples.len() as u64).filter(|length| *length > 1);
    let in_order = |hop, checkpoint| {
        // The order is checked for each key, and again for each story.
        let lengths = [None].into_iter().chain(length.map(Some));
        let requests = lengths
            .flat_map(|length| model.requests.of(caller).map(move |request| (request, length)));
        let firsts = requests.filter_map(|(request, length)| {
            let placed = model.effects_of_request(request, hop).into_iter().filter_map(|effect| {
                let copy = effect.copy.filter(|_| effect.exists_before(checkpoint))?;
                let stream = match length {
                    Some(length) => (None, Some(request.number / length)),
                    None => (Some(model.key_of(copy.id)?), None),
                };
                Some((copy.place(), stream, effect.event))
            });
            Some((placed.min()?, request, request.accepted?))
        });
        let mut firsts: Vec<_> = firsts.collect();
        firsts.sort_by_key(|it| it.0);
        let (mut check, mut latest, mut late) =
            (Check::default(), std::collections::BTreeMap::new(), Vec::new());
        let (mut homes, mut split) = (std::collections::BTreeMap::new(), Vec::new());
        for (((partition, _), stream @ (key, story), event), request, accepted) in firsts {
            let home = story.map(|story| *homes.entry(story).or_insert((partition, event)));
            if let Some(home) = home.filter(|home| home.0 != partition) {
                check.checked += 1;
                split.push(OutputsSplit { key, outputs: [home, (partition, event)] });
            }
            check.checked += u64::from(latest.contains_key(&(partition, stream)));
            let sent = request.attempts.first().copied().unwrap_or(accepted);
            let known = latest.entry((partition, stream)).or_insert((sent, (request, event)));
            if accepted < known.0 {
                late.push(RequestOvertaken { key, late: (request, event), overtaking: known.1 });
            } else if sent > known.0 {
                *known = (sent, (request, event));
            }
        }
        late.dedup_by_key(|overtaken| overtaken.late.1);
        check.with(late).with(split)
    };
    at_effects(model, caller, output, |hop| {
        let effects =
            model.requests.of(caller).flat_map(|request| model.effects_of_request(request, hop));
        Check::at_checkpoints(effects, |checkpoint| in_order(hop, checkpoint))
    })
}
