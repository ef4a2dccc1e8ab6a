//! Lines about real programs: their effects, their retry topics, and what could not be observed.

use retrial_history::{
    Change, Content, Delivery, EffectSetup, FaultKind, MachineEvent, Medium, NodeName, Output,
    ProgramEvent, TrialEvent,
};

use crate::script::Script;

const CHARGES: &str = "POST payments/charges";

/// Returns the effects of `billing`. With `has-effects` they are a printed line, a record in `refunds`, and a
/// dead-letter record as their alternative. With `is-a-program` there is only the line.
pub(crate) fn effects(has_several: bool, is_program: bool) -> Vec<EffectSetup> {
    let all = [("line", false, true), ("topic", false, false), ("dead letter", true, false)];
    let all = all.map(|(name, is_alternative, is_printed)| EffectSetup {
        name: name.into(),
        is_alternative,
        is_printed,
        is_via: false,
        is_covered: false,
    });
    all.into_iter().take(if has_several { 3 } else { is_program.into() }).collect()
}

/// Returns the caller `customer`, whose requests go through an outbox and `orders` to an invoice.
pub(crate) fn callers<T: FromIterator<(NodeName, Vec<EffectSetup>)>>(owes_topic: bool) -> T {
    let hops = ["the outbox", "the topic", "the invoices"];
    let hops = hops.map(|name| EffectSetup {
        name: name.into(),
        is_alternative: false,
        is_printed: false,
        is_covered: false,
        is_via: name == "the outbox" || (name == "the topic" && !owes_topic),
    });
    [("customer".into(), hops.into())].into_iter().collect()
}

impl Script {
    /// Returns false for other verbs.
    pub(crate) fn program(&mut self, node: &str, verb: &str, words: &[&str]) -> bool {
        match verb {
            // `observes 1 0..2`: the second effect of these records. `outputs 0 3 billing/1#0`: the first, as that record.
            "observes" | "outputs" => {
                for of in self.all_of(&words[1..2]) {
                    let output = words.get(2).map(|id| id.parse().unwrap());
                    let effect = words[0].parse().unwrap();
                    self.event(node, ProgramEvent::Observed { effect, of, output });
                }
            }
            "prints" => self.event(node, ProgramEvent::Printed { line: words.join(" ").into() }),
            // `calls-for 3 k`: the effect of this record is a call with that idempotency key. With
            // `substitutes`, that call takes the place of another.
            "calls-for" | "substitutes" => {
                let content = Content::of([("headers.idempotency-key", words[1])]);
                self.event("payments", call(node, Change::Append, content));
                let of = self.all_of(&words[..1]).remove(0);
                if verb == "substitutes" {
                    let diverted =
                        ProgramEvent::Diverted { of: of.clone(), to: "POST spare/charges".into() };
                    self.caused(node, self.find(|it| it.output().is_some()), diverted);
                }
                let observed = ProgramEvent::Observed { effect: 0, of, output: None };
                self.caused(node, self.find(|it| it.output().is_some()), observed);
            }
            // `forwards 3 billing/1#0`
            "forwards" => {
                let of = self.all_of(&words[..1]).remove(0);
                self.event(node, ProgramEvent::Forwarded { of, copy: words[1].parse().unwrap() });
            }
            // `gets-repeat 3 shop#0`
            "gets-repeat" => {
                let of = self.all_of(&words[..1]).remove(0);
                self.event(node, ProgramEvent::Repeats { of, first: words[1].parse().unwrap() });
            }
            // `equals shop#1 shop#0`: the first has the content of the second. `equals-elsewhere`: from another sender.
            "equals" | "equals-elsewhere" => {
                let [record, previous] = [0, 1].map(|index| words[index].parse().unwrap());
                let is_other_sender = verb == "equals-elsewhere";
                self.event(node, ProgramEvent::SentEqual { record, previous, is_other_sender });
            }
            // `is-unsure positions`
            "is-unsure" => {
                use retrial_history::Uncertainty::{Drops, Effects, Positions, Repeats, Sends};
                let mut all = [
                    ("effects", Effects),
                    ("positions", Positions),
                    ("sends", Sends),
                    ("drops", Drops),
                    ("repeats", Repeats),
                ]
                .into_iter();
                let (_, about) = all.find(|(name, _)| *name == words[0]).unwrap();
                self.event(
                    node,
                    ProgramEvent::Uncertain { about, reason: "it does not show".into() },
                );
            }
            "requests" | "gets-status" | "reaches" | "loses-row" | "deletes-row" => {
                self.event(node, of_request(verb, words));
            }
            "is-quiescent" => {
                self.event(
                    "trial",
                    TrialEvent::Milestone { name: retrial_plan::EventName::Quiescent },
                );
            }
            "waives-its-first-record" => {
                let record =
                    retrial_history::RecordId { producer: node.into(), number: 0, attempt: 1 };
                self.event(node, ProgramEvent::Waived { record, with: None });
            }
            "hangs" => self.event(node, ProgramEvent::Hung { how: words.join(" ").into() }),
            "is-cut-off" => {
                let what = words.join(" ").into();
                let key = "run.idle-timeout".into();
                self.event("trial", TrialEvent::CutOff { client: node.into(), what, key });
            }
            "is-misconfigured" => {
                let what = words.join(" ").into();
                self.event("trial", TrialEvent::SetupFailed { client: node.into(), what });
            }
            _ => return self.peer(node, verb, words),
        }
        true
    }

    /// Likewise for lines about a program's peers.
    fn peer(&mut self, node: &str, verb: &str, words: &[&str]) -> bool {
        match verb {
            // `payments ignores billing/1`: a service accepts a call without doing its work.
            "ignores" => {
                self.event(node, ProgramEvent::CallDeduplicated { caller: words[0].into() });
            }
            // `rates fails-call billing/1`: a call without an id gets an error response.
            "fails-call" => {
                let call = call(words[0], Change::Rejected("500".into()), Content::default());
                self.event(node, call);
            }
            // `billing/1 looks-up 1 500`: a call with the id of this record gets this status.
            "looks-up" => {
                let is_rejected = words[1] != "200";
                let change =
                    if is_rejected { Change::Rejected(words[1].into()) } else { Change::Append };
                self.event("rates", call(node, change, Content::of([("id", words[0])])));
                if is_rejected {
                    let Delivery { partition, offset, .. } = self.all_of(&words[..1]).remove(0);
                    let failed = ProgramEvent::ProcessingFailed {
                        partition,
                        offset,
                        error: words[1].into(),
                    };
                    self.caused(node, self.find(|kind| kind.output().is_some()), failed);
                }
            }
            // `billing/1 gets-error-from shop`: its statement triggers a fault of that server.
            "gets-error-from" => {
                self.event(
                    node,
                    ProgramEvent::PeerRequested { peer: words[0].into(), what: "COMMIT".into() },
                );
                let fault = MachineEvent::Fault {
                    fault: FaultKind::FailingService,
                    what: "calls fail".into(),
                };
                self.caused(words[0], self.find(|kind| kind.program().is_some()), fault);
            }
            "retries-call" => {
                self.event(
                    node,
                    ProgramEvent::PeerRequested { peer: "payments".into(), what: CHARGES.into() },
                );
            }
            // `stores-pending 0..1`: the entries of these records do not have their final value yet.
            "stores-pending" => {
                for of in self.all_of(words) {
                    self.event("db", call(node, Change::Append, Content::default()));
                    let differed =
                        ProgramEvent::Differed { of, how: "sent is 0 instead of 1".into() };
                    self.caused(node, self.find(|kind| kind.output().is_some()), differed);
                }
            }
            _ => return false,
        }
        true
    }
}

fn call(by: &str, change: Change, content: Content) -> ProgramEvent {
    let output = Output {
        destination: CHARGES.into(),
        medium: Medium::Store,
        by: by.into(),
        change,
        content,
        record: None,
        effects: Vec::new(),
    };
    ProgramEvent::Output(output.into())
}

/// Parses `requests 0`, `gets-status 0 202`, `reaches 0 1 shop shop#0` (the hop, the machine and any record), and
/// `loses-row 0 2`. The first number is the request's.
fn of_request(verb: &str, words: &[&str]) -> ProgramEvent {
    let request = words[0].parse().unwrap();
    let hop = || words[1].parse().unwrap();
    match verb {
        "requests" => ProgramEvent::Requested { request, attempt: 1, line: "POST /orders".into() },
        "gets-status" => ProgramEvent::Responded { request, status: Ok(words[1].parse().unwrap()) },
        "reaches" => {
            let output = words.get(3).map(|id| id.parse().unwrap());
            ProgramEvent::Reached { request, hop: hop(), by: words[2].into(), output }
        }
        _ => ProgramEvent::Withdrawn { request, hop: hop(), is_lost: verb == "loses-row" },
    }
}
