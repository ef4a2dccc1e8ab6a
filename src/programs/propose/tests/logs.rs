//! Totals and final values in a topic, when a send is not in the log exactly once.

use proptest::{prelude::*, sample::select};
use retrial_history::{
    ClientEvent, DecisionReason, EventKind, NodeName, TransactionChange, TransactionResult,
};

use super::{
    accounting::{ALL, RIGHT, passes, write},
    *,
};
use Fate::*;

/// What becomes of a record that a program sends.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Fate {
    Stored,
    /// The client retries it, and both transmissions are stored.
    Repeated,
    /// Only the second is.
    Retried,
    /// A further copy follows the next record.
    Overtaken,
    /// It is stored, and the program gets no response.
    Unconfirmed,
    /// Its transaction is committed, and the program gets no response to that.
    Committed,
    /// The broker rejects it.
    Failed,
    /// It is not stored, and the program gets no response.
    TimedOut,
    /// The coordinator aborts its transaction.
    Aborted,
    /// Kafka loses it after the acknowledgement.
    Lost,
}

impl Fate {
    fn copies(self) -> usize {
        match self {
            Stored | Retried | Overtaken | Unconfirmed | Committed => 1,
            Repeated => 2,
            Failed | TimedOut | Aborted | Lost => 0,
        }
    }

    /// Returns the events before and after the output of a send.
    fn events(self, record: &RecordId, offset: usize) -> [Vec<EventKind>; 2] {
        let error = "TimeoutException".into();
        let (outcome, offset) = match self {
            Failed => (Outcome::Failed { error }, -1),
            TimedOut | Unconfirmed => (Outcome::Unknown { error }, -1),
            _ => (Outcome::Ok, offset as i64),
        };
        let (partition, offset) = (Some(TopicPartition::new("bills", 0)), Offset(offset));
        let sent = ProgramEvent::Sent { record: record.clone(), topic: "bills".into(), key: None };
        let ended = ProgramEvent::SendEnded { record: record.clone(), outcome, partition, offset };
        let result = match self {
            Committed => TransactionResult::Commit,
            Aborted => TransactionResult::Abort,
            Repeated | Retried => {
                let retried = ClientEvent::BatchRetried {
                    partition: TopicPartition::new("bills", 0),
                    base_sequence: -1,
                    attempt: 2,
                    error: "TimeoutException".into(),
                };
                return [vec![sent.into()], vec![retried.into(), ended.into()]];
            }
            _ => return [vec![sent.into()], vec![ended.into()]],
        };
        let id: Arc<str> = "billing".into();
        let initialised = ProgramEvent::TransactionsInitialised {
            transactional_id: id.clone(),
            outcome: Outcome::Ok,
        };
        let ending = ProgramEvent::TransactionEnding { result: TransactionResult::Commit };
        let decided = EventKind::Transaction {
            transactional_id: id,
            change: TransactionChange::Decided { result, reason: DecisionReason::Requested },
        };
        [
            vec![initialised.into(), ProgramEvent::TransactionBegun.into(), sent.into()],
            vec![ended.into(), ending.into(), decided],
        ]
    }
}

/// Runs these steps, whose sends have these fates, until a milestone at which a total may be wrong. Returns the findings and the questions,
/// and the number of milestones that were reached.
fn trial(lines: &str, program: Program, steps: &str, fates: &[Fate]) -> (String, usize) {
    let late = ["table", "topic sums", "topic doors"]
        .map(|it| format!("waive.'late writes to {it}' = 'no'\n"));
    let plan = plan(&format!("[contract.billing]\n{}{lines}", late.concat()));
    let spec = proposed_spec(&plan, program);
    let mut plan = Plan::clone(&plan);
    plan.run.paced = true;
    let plan = Arc::new(plan);
    let (mut attribution, mut sends) = (apply(&plan, Some(&spec), "").0, Sends::default());
    let (mut run, mut fates) = (history(&plan, ""), fates.iter().copied());
    let (mut log, mut overtaken, mut milestones) = (Vec::new(), None, 0);
    for event in history(&plan, steps).events {
        let (mut around, mut client) = <([Vec<EventKind>; 2], NodeName)>::default();
        match &event.kind {
            EventKind::Program(ProgramEvent::SendEnded { .. }) => continue,
            EventKind::Program(ProgramEvent::Output(output)) if output.record.is_some() => {
                let (record, fate) =
                    (output.record.clone().unwrap(), fates.next().unwrap_or(Stored));
                around = fate.events(&record, log.len());
                let is_transactional = matches!(fate, Committed | Aborted);
                client =
                    if is_transactional { "billing+1".into() } else { record.producer.clone() };
                log.extend(vec![record.clone(); fate.copies()].into_iter().chain(overtaken));
                overtaken = (fate == Overtaken).then_some(record);
            }
            EventKind::Trial(TrialEvent::Milestone { name }) => {
                let deviations = attribution.deviations(&sends);
                let is_inexact =
                    !deviations.is_empty() || attribution.inexact_total(&sends).is_some();
                if deviations.iter().any(|how| *how != Deviation::Excess)
                    || (*name == EventName::Quiescent && is_inexact)
                {
                    break;
                }
                milestones += 1;
            }
            _ => {}
        }
        let [before, after] =
            around.map(|all| Vec::from_iter(all.into_iter().map(|kind| (client.clone(), kind))));
        for (node, kind) in before.into_iter().chain([(event.node, event.kind)]).chain(after) {
            run.append(node, None, kind);
            let event = run.events.last().unwrap();
            sends.observe(event);
            Observation::of(event, &plan).inspect(|observed| _ = attribution.apply(observed));
        }
    }
    let partition = &TopicPartition::new("bills", 0);
    let copies = |record: &RecordId| {
        let own = (0..).zip(&log).filter(|(_, stored)| *stored == record);
        own.map(|(offset, _)| (partition, Offset(offset))).collect()
    };
    let logs = Logs { required: None, ..Logs::new(&run, copies, std::iter::empty()) };
    let found = attribution.finish(&logs).into_iter().filter_map(|derived| match derived.event {
        ProgramEvent::Deviated { how, .. } => Some(format!("{how:?}")),
        ProgramEvent::Asked(question) => Some(question.answer.clone()),
        _ => None,
    });
    (Vec::from_iter(found).join(", "), milestones)
}

fn with_fates(lines: &str, program: Program, steps: &str, fates: &[Fate]) -> String {
    trial(lines, program, steps, fates).0
}

const TICK: Program = |_, _| "topic~ticks event=sale".into();
const SUM: Program = |_, now| format!("topic~sums/0 key=all value.sum={}", now % 100 + 1);
const TOGGLE: Program = |_, now| format!("topic~doors/0 key=all value.open={}", now % 2 == 0);

fn sends() -> impl Strategy<Value = Vec<Fate>> {
    let all =
        &[Stored, Repeated, Retried, Unconfirmed, Committed, Failed, TimedOut, Aborted, Lost][..];
    prop::collection::vec(select(all), 1..3)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    /// Each record has a round of its own. A program may repeat a send, and may ignore that one has failed.
    #[test]
    fn no_round_makes_up_for_what_a_count_lacks_in_another(
        rounds in prop::collection::vec(sends(), ALL.len()),
    ) {
        let steps = rounds.iter().zip(ALL).map(|(sends, record)| {
            format!("fault; {record}; {} calm;", format!("{};", TICK(0, 0)).repeat(sends.len()))
        });
        let (verdict, ended) = trial("", TICK, &String::from_iter(steps), &rounds.concat());
        let copies = |sends: &Vec<Fate>| sends.iter().map(|fate| fate.copies()).sum::<usize>();
        let run = &rounds[..rounds.len().min(ended + 1)];
        // So a duplicate is blamed on its own round.
        prop_assert!(rounds[..ended].iter().all(|sends| copies(sends) < 2));
        if run.iter().any(|sends| copies(sends) == 0) {
            prop_assert!(!passes(&verdict), "{}", verdict);
        } else if run.iter().any(|sends| copies(sends) > 1) {
            prop_assert_ne!(&verdict, "");
        }
        if run.iter().all(|sends| copies(sends) > 0) && !run.concat().contains(&Lost) {
            prop_assert!(passes(&verdict), "{}", verdict);
        }
    }

    /// Each record is followed by a milestone, or at once by the next.
    #[test]
    fn no_later_value_hides_one_that_never_got_into_the_log(
        is_sum in any::<bool>(),
        records in prop::collection::vec((sends(), select(&["", "wait;", "calm; fault;"][..])), ALL.len()),
    ) {
        let program = if is_sum { SUM } else { TOGGLE };
        let steps = records.iter().zip(ALL).map(|((sends, end), record)| {
            format!("{record}; {} {end}", format!("{};", program(0, *record)).repeat(sends.len()))
        });
        let fates = Vec::from_iter(records.iter().flat_map(|(sends, _)| sends.clone()));
        let (verdict, ended) = trial("", program, &format!("fault; {}", String::from_iter(steps)), &fates);
        let mut milestones = records.iter().enumerate().filter(|(_, (_, end))| !end.is_empty());
        let run = &records[..milestones.nth(ended).map_or(records.len(), |(at, _)| at + 1)];
        let is_stored = |at: &usize| run[*at].0.iter().any(|fate| fate.copies() > 0);
        // A value that a later record sets again matters only while it is the last.
        let matters = |at: usize| !run[at].1.is_empty() || at + 1 == run.len();
        let is_wrong = |at: usize| {
            let last = (0..=at).rfind(is_stored);
            last.is_none_or(|last| program(0, last as u64) != program(0, at as u64))
        };
        if (0..run.len()).any(|at| matters(at) && is_wrong(at)) {
            prop_assert_ne!(verdict, "");
        } else if (0..run.len()).all(|at| is_stored(&at)) && !fates.contains(&Lost) {
            prop_assert_eq!(verdict, "");
        }
    }

    #[test]
    fn a_trial_goes_on_after_a_failed_or_aborted_send_that_is_repeated(
        program in select(&[TICK, SUM][..]),
        rounds in prop::collection::vec(
            (prop::collection::vec(select(&[Failed, Aborted][..]), 0..3), select(&[Stored, Committed][..])),
            ALL.len(),
        ),
    ) {
        let steps = rounds.iter().zip(ALL).map(|((failures, _), record)| {
            let attempt = format!("{record}; {};", program(0, *record));
            format!("fault; {} wait; calm;", attempt.repeat(failures.len() + 1))
        });
        let fates = rounds.iter().flat_map(|(failures, last)| failures.iter().chain([last]).copied());
        let result = trial("", program, &String::from_iter(steps), &Vec::from_iter(fates));
        prop_assert_eq!(result, (String::new(), 2 * ALL.len()));
    }
}

#[test]
fn a_record_that_kafka_loses_is_a_question_if_further_input_makes_up_for_it() {
    let ticks = format!("fault; 0; {0}; calm; fault; 1; {0}; {0}", TICK(0, 0));
    let sums = format!("fault; 0; {}; wait; 1; {}", SUM(0, 0), SUM(1, 1));
    for (program, steps) in [(TICK, ticks), (SUM, sums)] {
        let verdict = with_fates("", program, &steps, &[Lost]);
        assert!(verdict.contains("delivery errors"), "{steps}: {verdict}");
        assert!(passes(&with_fates(&verdict, program, &steps, &[Lost])), "{verdict}");
        assert!(passes(&with_fates("", program, &steps, &[Stored])));
    }
}

#[test]
fn a_failed_send_ends_the_trial_before_fresh_input_overwrites_its_value() {
    let steps = format!("fault; 0; {}; 1; {}; wait; 2; {}", SUM(0, 0), SUM(1, 1), SUM(2, 2));
    for fate in [Failed, TimedOut, Aborted] {
        assert_eq!(trial("", SUM, &steps, &[Stored, fate]), ("Shortfall".into(), 0));
    }
}

#[test]
fn a_value_that_is_wrong_with_only_some_of_its_unconfirmed_sends_does_not_pass() {
    // The program skips the records that it gets again.
    let steps = format!("fault; {} 1; 2; wait; 3; {}", steps(TOGGLE, &ALL[..3], 400), TOGGLE(3, 3));
    for (last, is_wrong) in [(TimedOut, true), (Unconfirmed, false)] {
        let verdict = with_fates("", TOGGLE, &steps, &[Stored, Unconfirmed, last]);
        assert_eq!(verdict.is_empty(), !is_wrong, "{verdict}");
    }
    assert_eq!(trial("", TOGGLE, &steps, &[Stored, Unconfirmed, Stored]), (String::new(), 1));
}

#[test]
fn the_records_of_a_key_have_the_order_of_the_log() {
    let verdict = |program, fates| {
        with_fates("", program, &format!("fault; {}", steps(program, ALL, 400)), fates)
    };
    assert_eq!(verdict(SUM, &[Stored, Stored, Repeated]), "");
    assert_eq!(verdict(SUM, &[Stored, Stored, Overtaken]), "Stale, Shortfall");
    // Each record has a key of its own, which gets two values.
    let states: Program = |record, _| {
        ["new", "paid"]
            .map(|state| write("topic~bills/#", &format!("{RIGHT} state={state}"), record))
            .concat()
    };
    assert_eq!(verdict(states, &[Stored, Overtaken]), "");
    assert!(!passes(&verdict(states, &[Overtaken])));
    let events: Program = |record, _| {
        ["new", "paid"]
            .map(|state| write("topic~bills", &format!("key=order-# state={state}"), record))
            .concat()
    };
    assert_eq!(verdict(events, &[Stored, Overtaken]), "");
    assert!(verdict(events, &[Overtaken]).contains("order of writes"));
}

#[test]
fn the_late_write_of_another_member_is_a_question_if_fresh_input_has_replaced_it() {
    for (end, is_asked) in [("", false), ("wait;", true), ("calm;", true)] {
        let (old, new, fresh) = (SUM(0, 0), SUM(1, 1), SUM(2, 2));
        let steps = format!("fault; 0; {old}; @2; 1; {new}; {end} 2; {fresh}");
        let verdict = with_fates("", SUM, &steps, &[Overtaken]);
        assert_eq!(verdict.contains("delivery errors"), is_asked, "{end} {verdict}");
    }
}

proptest! {
    /// The program computes each value anew, so that its next input corrects a wrong one.
    #[test]
    fn further_input_hides_no_value_that_was_wrong_at_a_milestone(
        store in select(&["topic~sums/0", "table/0"][..]),
        wrong in 0..3_u64,
        error in select(&[0_u64, 1, 1_000][..]),
        ends in prop::collection::vec(select(&["", "wait;", "calm;"][..]), ALL.len()),
    ) {
        let program: Program = match store {
            "table/0" => |_, now| format!("table/0 key=all value.sum={}", now % 100 + 1),
            _ => SUM,
        };
        let steps = ends.iter().zip(ALL).map(|(end, record)| {
            let again = format!("{record}; {store} key=all value.sum={};", record + 1 + error);
            let again = if *record == wrong { &again } else { "" };
            format!("{record}; {}; {again} {end}", program(0, *record))
        });
        let verdict = with_fates("", program, &format!("fault; {}", String::from_iter(steps)), &[]);
        let expected = match error {
            _ if ends[wrong as usize].is_empty() => "",
            0 => "",
            1 => "Excess",
            _ => "Excess, mask",
        };
        prop_assert_eq!(verdict.split('.').next().unwrap(), expected);
    }

    /// The first member receives some records, and loses its partition after a number of writes. It may then go on, as a zombie. The second
    /// begins at a record that is not committed, and may skip the last.
    #[test]
    fn only_the_late_write_of_a_zombie_excuses_a_stale_value(
        program in select(&[SUM, TOGGLE][..]),
        mut counts in prop::array::uniform4(0..=ALL.len()),
        skips_last in any::<bool>(),
    ) {
        counts.sort_unstable();
        let [committed, written, late, received] = counts;
        // Otherwise the second member writes nothing.
        prop_assume!(committed + usize::from(skips_last) < ALL.len());
        let polls = |records: &[u64]| String::from_iter(records.iter().map(|own| format!("{own};")));
        let writes =
            |records: &[u64]| String::from_iter(records.iter().map(|own| program(0, *own) + ";"));
        let end = ALL.len() - usize::from(skips_last);
        let steps = [
            format!("fault; {} {}", polls(&ALL[..received]), writes(&ALL[..written])),
            format!("@2; {} {}", polls(&ALL[committed..]), writes(&ALL[committed..end])),
            format!("@1; {}", writes(&ALL[written..late])),
        ];
        let verdict = with_fates("", program, &steps.concat(), &[]);
        let last = if written < late { late } else { end };
        if program(0, ALL[last - 1]) == program(0, ALL[ALL.len() - 1]) {
            prop_assert_eq!(verdict, "");
        } else if !skips_last {
            prop_assert_eq!(verdict, "Stale");
        } else {
            prop_assert!(verdict.contains("Shortfall"), "{}", verdict);
        }
    }
}

#[test]
fn further_input_hides_no_question_about_a_value() {
    let verdict = |rest: &str| {
        with_fates(
            "",
            SUM,
            &format!("fault; 0; {} value.replayed=true; wait; {rest}", SUM(0, 0)),
            &[],
        )
    };
    let at_once = verdict("");
    assert!(at_once.contains("value.replayed"), "{at_once}");
    assert!(verdict(&format!("1; {}", SUM(1, 1))).contains(&at_once));
}

#[test]
fn further_input_hides_no_entry_that_it_removes() {
    let (first, second) = (SUM(0, 0), SUM(1, 1));
    let steps = format!(
        "fault; 0; {first}; topic~sums/9 key=ghost value.sum=7; wait; 1; topic~sums/9; {second}"
    );
    assert!(with_fates("", SUM, &steps, &[]).contains("further writes to topic sums"));
}

#[test]
fn a_zombie_is_a_member_that_has_lost_its_partition_when_it_writes() {
    const FIELDS: Program = |_, now| {
        let (state, lock) =
            [("open", 0), ("closed", 0), ("closed", 1), ("closed", 2)][now as usize % 100];
        format!("table/0 key=all value.state={state} value.lock=level{lock}")
    };
    let verdict =
        |program, steps: String| with_fates("", program, &format!("fault; joins; {steps}"), &[]);
    let (sums, old) = (steps(SUM, ALL, 400), SUM(0, 0));
    assert_eq!(verdict(SUM, format!("0; @2; joins; {sums} @1; {old}")), "Stale");
    assert_eq!(verdict(SUM, format!("0; @2; joins; {sums} @1; joins; {old}")), "Stale, Shortfall");
    // The new owner finds the right value, and writes nothing.
    let (open, closed) = (TOGGLE(0, 0), TOGGLE(1, 1));
    assert_eq!(verdict(TOGGLE, format!("0; {open}; 1; @2; joins; 1; 2; @1; {closed}")), "Stale");
    assert_eq!(verdict(TOGGLE, format!("0; {open}; 1; {closed}; @2; joins; 1; 2")), "Shortfall");
    // The zombie sets only one field.
    let (all, partial) = (steps(FIELDS, ALL, 400), "table/0 key=all value.lock=level2 value.state");
    let of_zombie = |state| verdict(FIELDS, format!("0; @2; joins; {all} @1; {partial}={state}"));
    assert_eq!(of_zombie("open"), "Stale");
    assert!(of_zombie("ajar").contains("mask."));
    // The owner then sets the other field.
    let (first, late) =
        (steps(FIELDS, &ALL[..3], 400), "table/0 key=all value.lock=level1 value.state=open");
    assert_eq!(
        verdict(FIELDS, format!("0; @2; joins; {first} @1; {late}; @2; 3; {partial}=open")),
        "Stale"
    );
    assert!(
        verdict(FIELDS, format!("0; @2; joins; {first} {late}; 3; {partial}=open"))
            .contains("Shortfall")
    );
}

const DELAYS: &str = "waive.\"delays of";

proptest! {
    /// The records of the first round are done in any order, and the others get their output only after the fresh one.
    #[test]
    fn an_output_that_follows_a_milestone_is_asked_about(
        sink in select(&["POST", "table/#", "topic~bills"][..]),
        journal in select(&["", "rows/# id=order-# sent=no", "file~app.log id=order-#", "cache/# id=order-#"][..]),
        done in prop::sample::subsequence(&ALL[..3], 0..=3).prop_shuffle(),
        is_waived in any::<bool>(),
    ) {
        let program = |record, _| write(journal, "", record) + &write(sink, RIGHT, record);
        let outputs = |records: &[u64]| String::from_iter(records.iter().map(|own| write(sink, RIGHT, *own)));
        let parked = Vec::from_iter(ALL[..3].iter().copied().filter(|own| !done.contains(own)));
        let received = steps(|record, _| write(journal, "", record), &ALL[..3], 0);
        let rest = format!("fault; {received} {} wait; 3; {} {}", outputs(&done), outputs(&parked), program(3, 0));
        let name = sink.trim_end_matches("/#").replace('~', " ");
        let waiver = if is_waived { format!("waive.'delays of {name}' = 'a test'") } else { String::new() };
        let verdict = judge_with(&waiver, program, &[], &rest);
        let is_asked = !parked.is_empty() && !is_waived;
        prop_assert_eq!(verdict.contains(&format!("{DELAYS} {name}")), is_asked, "{}", verdict);
        prop_assert!(is_asked || verdict.is_empty(), "{}", verdict);
    }
}

#[test]
fn a_send_counts_at_a_milestone_only_if_it_has_reached_the_log() {
    let bill: Program = |record, _| write("topic~bills", RIGHT, record);
    let history = format!("fault; {} wait; 1; {} {}", steps(bill, &[0], 0), bill(0, 0), bill(1, 0));
    for (fate, is_asked) in [(Failed, true), (Aborted, true), (Stored, false), (Lost, false)] {
        assert_eq!(with_fates("", bill, &history, &[fate]).contains(DELAYS), is_asked, "{fate:?}");
    }
}

#[test]
fn a_send_counts_at_a_milestone_only_if_its_transaction_has_committed() {
    let bill: Program = |record, _| write("topic~bills", RIGHT, record);
    let spec = proposed_spec(&plan(""), bill);
    let steps = format!("fault; {} wait; 1", steps(bill, &[0], 0));
    for commits_late in [false, true] {
        let (mut run, mut held) = (history(&plan(""), ""), Vec::new());
        for event in history(&plan(""), &steps).events {
            let mut kinds = vec![event.kind.clone()];
            if let Some(ProgramEvent::Output(output)) = event.kind.program() {
                let [before, after] = Committed.events(output.record.as_ref().unwrap(), 0);
                kinds.splice(..0, before);
                if commits_late { &mut held } else { &mut kinds }.extend(after);
            }
            kinds.into_iter().for_each(|kind| run.append(event.node.clone(), None, kind));
        }
        held.into_iter().for_each(|kind| run.append("store".into(), None, kind));
        let (mut attribution, mut sends) = (apply(&plan(""), Some(&spec), "").0, Sends::default());
        for event in &run.events {
            sends.observe(event);
            Observation::of(event, &plan("")).inspect(|observed| _ = attribution.apply(observed));
        }
        let derived = attribution.finish(&sends.lower_bound());
        let is_asked = derived.iter().any(|own| matches!(own.event, ProgramEvent::Asked(_)));
        assert_eq!(is_asked, commits_late);
    }
}

#[test]
fn an_output_that_has_waited_for_the_heal_is_no_delay() {
    let bill: Program = |record, _| write("POST", RIGHT, record);
    for (before, after, is_asked) in [("heals", "", false), ("", "heals", true), ("0", "", true)] {
        let rest = format!("fault; 0; wait; 1; {before}; {} {after}", bill(0, 0));
        assert_eq!(judge(bill, &[], &rest).contains(DELAYS), is_asked, "{rest}");
    }
}

#[test]
fn an_output_of_a_story_is_due_once_the_record_has_arrived_that_causes_it() {
    // Each of the last two records ships the one with its key.
    let ship = |record: u64| write("POST", RIGHT, record);
    let program = |record: u64, _| {
        write("audit", "id=order-#", record) + &record.checked_sub(2).map(ship).unwrap_or_default()
    };
    let mut plan = plan("");
    let shop = &mut Arc::make_mut(&mut plan).producers["shop"];
    shop.samples = vec![shop.value.clone(); ALL.len()];
    let mut runs = [100, 200].map(|clock| run(&plan, program, ALL, clock));
    let proposal = propose_with(&plan, &mut runs, || run(&plan, program, ALL, 300));
    let spec = Arc::new(proposal.into_spec(&plan, "billing", &mut runs[0]));
    let done = |records: &[u64]| steps(program, records, 0);
    for (before, after, is_asked) in [
        (done(&[0, 1]), done(&[2, 3]), false),
        (done(&[0, 1, 2]), done(&[3]), false),
        (done(&[0, 1]) + "2; audit id=order-2;", done(&[3]) + &ship(0), true),
        ("0;".into(), done(&[1]) + "audit id=order-0;" + &done(&[2, 3]), true),
    ] {
        let steps = format!("fault; {before} wait; {after}");
        let found = findings(&plan, &spec, &steps);
        assert_eq!(found.iter().any(|own| own.contains("delays of")), is_asked, "{steps}");
    }
}

#[test]
fn a_delay_is_asked_about_without_a_serial_run() {
    let asks = |lines: &str, steps: &str| {
        let events =
            fold(&plan(&format!("effect = {{ line = '{{record}}' }}\n{lines}")), None, steps);
        events.iter().any(|event| matches!(event, ProgramEvent::Asked(_)))
    };
    let late = "fault; 0; wait; 1; w id=order-0; w id=order-1";
    assert!(asks("", late));
    assert!(!asks("", "fault; 0; w id=order-0; wait; 1; w id=order-1"));
    assert!(!asks(
        "[contract.billing]\nwaive = { '*' = 'a', 'delays of line \"{record}\"' = 'b' }",
        late
    ));
}

#[test]
fn no_further_input_follows_while_an_entry_is_left_that_needs_none() {
    let awaits = |lines: &str, program: Program, steps: &str| {
        let plan = plan(&format!("[contract.billing]\n{lines}"));
        let spec = Arc::new(spec(&proposal(&plan, program).contract, program));
        let (trial, _) = apply(&plan, Some(&spec), steps);
        trial.awaits_removal(&Sends::default())
    };
    let lock: Program = |record, _| {
        format!("locks/{record} id=order-{record}; POST id=order-{record}; locks/{record}")
    };
    let left = "fault; 0; locks/0 id=order-0; POST id=order-0";
    assert!(awaits("", lock, left));
    assert!(!awaits("", lock, &format!("{left}; locks/0")));
    assert!(!awaits("waive.'further writes to locks' = 'a test'", lock, left));
    // Every second record ends the saga of the one before, which has another key.
    let saga: Program = |record, now| match now % 2 {
        0 => format!("locks/{} id=order-{record}; POST id=order-{record}", now % 100),
        _ => format!("POST id=order-{record}; locks/{}", now % 100 - 1),
    };
    let (unfinished, next) = (format!("{left}; 1; POST id=order-1"), steps(saga, &[2], 2));
    assert!(!awaits("", saga, left));
    assert!(awaits("", saga, &unfinished));
    assert!(awaits("", saga, &format!("{unfinished}; {next}")));
    assert!(!awaits("", saga, &format!("{unfinished}; locks/0; {next}")));
}

proptest! {
    #[test]
    fn a_leftover_lock_is_awaited_and_asked_about_whatever_shares_its_table(
        other in select(&[
            "",
            "locks/done-# id=order-# kind=done",
            "locks/done-# id=order-# kind=2",
            "locks/all kind=sum sum=@",
            "locks/a-# id=order-# kind=1 step=2; locks/b-# id=order-# kind=2 step=1",
        ][..]),
        at_start in select(&["", "locks/lease kind=lease;"][..]),
        lock in select(&["id=order-# kind=held", "kind=held", "id=order-# kind=1", "id=order-# kind=held pid=@7", "id=order-# kind=1 step=1"][..]),
        is_named_like_log in any::<bool>(),
        is_released in any::<bool>(),
    ) {
        // A log may have any entry without an id, so that is a question before any fault.
        prop_assume!(!is_named_like_log || at_start.is_empty() || lock.contains("id="));
        let table = if is_named_like_log { "file~locks.log" } else { "locks" };
        let (name, at_start) = (table.replace('~', " "), at_start.replace("locks", table));
        let hold = |record, now: u64| {
            let steps = format!("locks/# {lock}; POST id=order-#; {other}").replace("locks", table);
            write(&steps.replace('@', &(now % 100 + 1).to_string()), "", record)
        };
        let program = |record, now| hold(record, now) + &format!("{table}/{record}");
        let required = format!("[contract.billing]\nrequire.'{name}' = 'at-least-once'");
        let plan = plan(&required.repeat((is_named_like_log && !other.is_empty()).into()));
        let run = |order: &[u64], clock| {
            let history = history(&plan, &(at_start.clone() + &steps(program, order, clock)));
            SerialRun::of(&Recording::of(&history, &plan, |_| None), &plan, "billing")
        };
        let mut runs = [run(ALL, 100), run(&[1, 3, 0, 2], 200)];
        let proposal = propose_with(&plan, &mut runs, || run(ALL, 300));
        let spec = Arc::new(proposal.into_spec(&plan, "billing", &mut runs[0]));
        let last = if is_released { program(3, 403) } else { hold(3, 403) };
        let steps = format!("{at_start} {} fault; 3; {last}", steps(program, &ALL[..3], 400));
        let (trial, _) = apply(&plan, Some(&spec), &steps);
        prop_assert_eq!(trial.awaits_removal(&Sends::default()), !is_released);
        let question = format!(r#"waive."further writes to {name}" = "they do no harm""#);
        let mut found = findings(&plan, &spec, &steps);
        // A lock that differs from the other entries only in a combination of values may as well be work that was begun twice.
        found.retain(|own| !(own == "Excess" && other.contains("step") && !is_released));
        prop_assert_eq!(found.concat(), question.repeat((!is_released).into()));
    }

    /// The zombie writes the state of an older record, and may add to a count.
    #[test]
    fn each_field_of_a_late_write_is_judged_alone_and_a_lost_update_does_not_pass(
        state in select(&[
            ["new", "paid", "sent", "done"],
            ["25", "50", "75", "100"],
            ["120", "300", "204", "96"],
            ["a", "a,b", "a,b,c", "a,b,c,d"],
        ][..]),
        table in select(&["table", "topic~states"][..]),
        [has_count, is_waived] in any::<[bool; 2]>(),
    ) {
        let row = |record: u64, count: u64| {
            let count = format!("count={count}").repeat(has_count.into());
            format!("{table}/0 key=all state={} {count}", state[record as usize])
        };
        let program = |_, now: u64| row(now % 100, now % 100 + 1);
        let waiver = &format!(r#"waive."late writes to {}" = "each record replaces the value""#, table.replace('~', " "));
        let plan = plan(&format!("[contract.billing]\n{}", waiver.repeat(is_waived.into())));
        let spec = Arc::new(spec(&proposal(&plan, program).contract, program));
        let all = steps(program, ALL, 400);
        let steps = format!("fault; joins; 1; @2; joins; {all} @1; {}", row(1, 5));
        let expected = has_count.then_some("Excess").into_iter().chain(["Stale"]);
        let expected = expected.chain((!is_waived).then_some(&**waiver));
        prop_assert_eq!(findings(&plan, &spec, &steps), Vec::from_iter(expected));
    }
}

/// Returns the deviations and the patches of a trial.
fn findings(plan: &Arc<Plan>, spec: &Arc<Spec>, steps: &str) -> Vec<String> {
    let all = fold(plan, Some(spec), steps).into_iter().filter_map(|event| match event {
        ProgramEvent::Asked(question) => Some(question.answer.clone()),
        ProgramEvent::Deviated { how, .. } => Some(format!("{how:?}")),
        _ => None,
    });
    all.collect()
}

#[test]
fn the_defaults_that_one_record_sets_excuse_no_lost_update_of_another() {
    // The first record creates the entry, and each other one sets one flag. A repetition of those changes nothing.
    let row =
        |flags: u64| format!("table/0 name=all a={} b={} c={}", flags > 0, flags > 1, flags > 2);
    let (mut plan, program) = (plan(""), |_, now: u64| row(now % 100));
    let shop = &mut Arc::make_mut(&mut plan).producers["shop"];
    shop.samples = vec![shop.value.clone(); ALL.len()];
    let mut runs = [100, 200].map(|clock| run(&plan, program, ALL, clock));
    let proposal = propose_with(&plan, &mut runs, || run(&plan, program, ALL, 300));
    let spec = Arc::new(proposal.into_spec(&plan, "billing", &mut runs[0]));
    for (late, is_asked) in [(0, true), (1, true), (2, true)] {
        let all = steps(program, ALL, 400);
        let steps = format!("fault; joins; 0; 1; 2; @2; joins; {all} @1; {}", row(late));
        let found = findings(&plan, &spec, &steps);
        assert_eq!((&*found[0], found.len() > 1), ("Stale", is_asked), "{late}");
    }
}

#[test]
fn a_lock_that_looks_like_an_entry_of_the_start_is_a_question_before_any_fault() {
    for (kind, is_asked) in [("held", true), ("lease", false)] {
        let program =
            |record, _| format!("locks/{record} kind=held; POST id=order-{record}; locks/{record}");
        let plan = plan("");
        let run = |order: &[u64], clock| {
            let history = history(
                &plan,
                &format!("locks/lease kind={kind}; {}", steps(program, order, clock)),
            );
            SerialRun::of(&Recording::of(&history, &plan, |_| None), &plan, "billing")
        };
        let mut runs = [run(ALL, 100), run(&[1, 3, 0, 2], 200)];
        let spec = propose_with(&plan, &mut runs, || run(ALL, 300)).into_spec(
            &plan,
            "billing",
            &mut runs[0],
        );
        let mut questions = spec.setup.untested.iter();
        assert_eq!(
            questions.any(|question| question.answer.contains("further writes to locks")),
            is_asked
        );
    }
}

#[test]
fn a_bad_record_excuses_no_leftover_lock() {
    let lock: Program = |record, _| {
        format!("locks/{record} id=order-{record}; POST id=order-{record}; locks/{record}")
    };
    let taken = "fault; 4 unusual value.sku=null; locks/4 id=order-4";
    assert!(judge(lock, ALL, taken).contains("further writes to locks"));
    assert_eq!(judge(lock, ALL, &format!("{taken}; locks/4")), "");
}

#[test]
fn a_late_write_of_a_sum_may_be_a_lost_update() {
    let plan = plan("");
    let spec = Arc::new(spec(&proposal(&plan, SUM).contract, SUM));
    let steps = format!("fault; joins; 0; @2; joins; {} @1; {}", steps(SUM, ALL, 400), SUM(0, 0));
    assert!(findings(&plan, &spec, &steps).concat().contains("late writes"));
}

#[test]
fn a_computed_number_that_falls_back_without_a_zombie_is_wrong() {
    let price: Program =
        |_, now| format!("table/0 name=lamp price={}", [120, 300, 204, 96][now as usize % 100]);
    assert_eq!(judge(price, ALL, &format!("fault; {}", price(1, 1))), "Stale, Shortfall");
}

#[test]
fn further_input_hides_no_stale_value() {
    let (old, all) = (SUM(0, 0), steps(SUM, &ALL[..3], 400));
    let steps = format!("fault; joins; 0; @2; joins; {all} @1; {old}; wait; @2; 3; {}", SUM(3, 3));
    assert_eq!(with_fates("", SUM, &steps, &[]), "Stale");
}
