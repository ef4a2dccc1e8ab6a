//! Programs are functions from a record's number to its writes. A write is text: `POST id=order-3 sku=lamp` appends,
//! `table/7 total=3` sets the entry 7, and `table/7` deletes it.

use std::{collections::BTreeMap, sync::Arc};

use proptest::prelude::*;
use retrial_history::{
    Change, Content, Delivery, EffectMatch, History, Input, Output, ProgramEvent, Purpose,
    RecordId, Source, Standing, TrialEvent,
};
use retrial_plan::Plan;
use retrial_scenario::Scenario;
use retrial_types::{Offset, TopicPartition};

use crate::{
    Attribution, Baseline, FinalLogs, SerialRun,
    ids::{Ids, candidates},
};

fn plan(keys: &str) -> Arc<Plan> {
    let text = format!(
        "scenario = 1\ntitle = 't'\n[topics.orders]\n[producers.shop]\ntopic = 'orders'\nrecords = 4\n\
         [groups.billing]\ntopics = ['orders']\nmembers = 2\nprogram = ['true']\n{keys}"
    );
    Scenario::load("t", "t.scenario.toml", &text, &[]).unwrap().plan
}

fn content(text: &str) -> Content {
    let text: Vec<_> = text.split_whitespace().map(|it| it.replace('~', " ")).collect();
    Content::of(text.iter().map(|it| it.split_once('=').unwrap()))
}

/// Steps are separated by `;`. A number receives that record, `@2` switches to that member, and `fault` is a fault.
fn history(plan: &Plan, steps: &str) -> History {
    let mut history = History { events: Vec::new(), ..retrial_script::history_of("") };
    let mut by: Arc<str> = "billing/1".into();
    for step in steps.split(';').map(str::trim).filter(|it| !it.is_empty()) {
        let (head, rest) = step.split_once(' ').unwrap_or((step, ""));
        if let Some(member) = head.strip_prefix('@') {
            by = format!("billing/{member}").into();
        } else if head == "fault" {
            history.append("trial".into(), None, TrialEvent::Step { step: 0, say: None }.into());
        } else if let Ok(number) = head.parse::<u64>() {
            let record = Some(RecordId { producer: "shop".into(), number, attempt: 1 });
            let source = Source::Record(Delivery {
                partition: TopicPartition::new("orders", 0),
                offset: Offset(number as i64),
                record,
            });
            let mut content = content(&format!(
                "key=key-{} value.id=order-{number} value.n={number} value.sku=lamp",
                number % 2
            ));
            content.fields.truncate(if rest == "tombstone" { 1 } else { usize::MAX });
            history.append(
                by.clone(),
                None,
                ProgramEvent::Input(Input { source, content }.into()).into(),
            );
        } else {
            let (name, change) = match head.split_once('/') {
                Some((name, key)) if rest.is_empty() => (name, Change::Delete(key.into())),
                Some((name, key)) => (name, Change::Set(key.into())),
                None if head == "opaque" => (head, Change::Unknown("it is binary".into())),
                None => (head, Change::Append),
            };
            let effects = plan.groups["billing"].effect.iter().map(|it| EffectMatch {
                effect: it.observable.to_string().into(),
                captured: rest.contains('{').then(|| content(rest)),
                is_partial: false,
            });
            let purpose = if name == "log" { Purpose::Log } else { Purpose::Work };
            let (destination, by, effects) = (name.into(), by.clone(), effects.collect());
            let output = Output {
                destination,
                purpose,
                by,
                change,
                content: content(rest),
                record: None,
                effects,
            };
            history.append("store".into(), None, ProgramEvent::Output(output.into()).into());
        }
    }
    history
}

/// The program gets the record's number, and a clock that differs between runs.
type Program = fn(u64, u64) -> String;

fn steps(program: Program, order: &[u64], clock: u64) -> String {
    order.iter().zip(clock..).map(|(it, now)| format!("{it};{};", program(*it, now))).collect()
}

fn baseline(plan: &Plan, program: Program) -> Baseline {
    let run = |order: &[u64], clock| {
        SerialRun::of(&history(plan, &steps(program, order, clock)), plan, "billing")
    };
    Baseline::learn(plan, "billing", &[run(&[0, 1, 2, 3], 100), run(&[1, 3, 0, 2], 200)], || {
        run(&[0, 1, 2, 3], 300)
    })
}

struct Complete;

impl FinalLogs for Complete {
    fn copies(&self, _: &RecordId) -> usize {
        1
    }

    fn is_required(&self, _: &str, _: &str, _: u64) -> bool {
        true
    }
}

fn fold(plan: &Arc<Plan>, baseline: Option<&Arc<Baseline>>, steps: &str) -> Vec<ProgramEvent> {
    let mut attribution = Attribution::new(
        plan,
        &baseline.map(|it| ("billing".into(), Arc::clone(it))).into_iter().collect(),
    );
    let derived: Vec<_> =
        history(plan, steps).events.iter().flat_map(|it| attribution.apply(it)).collect();
    derived.into_iter().chain(attribution.finish(&Complete)).map(|it| it.event).collect()
}

/// Runs the program on the records in `done`, then the steps of `rest`, and lists what is wrong.
fn judge(program: Program, done: &[u64], rest: &str) -> String {
    let plan = plan("");
    let baseline = Arc::new(baseline(&plan, program));
    assert_eq!((&baseline.setup.problem, baseline.setup.not_judged(None)), (&None, None));
    let (mut counts, mut found) = (BTreeMap::<_, i32>::new(), Vec::new());
    for event in fold(&plan, Some(&baseline), &(steps(program, done, 400) + rest)) {
        match event {
            ProgramEvent::Observed { effect, of, .. } => {
                *counts.entry((of.offset.0 as u64, effect)).or_default() += 1
            }
            ProgramEvent::Retracted { effect, of } => {
                *counts.entry((of.offset.0 as u64, effect)).or_default() -= 1
            }
            ProgramEvent::Deviated { how, .. } => found.push(format!("{how:?}")),
            ProgramEvent::Diverted { to, .. } => found.push(format!("to {to}")),
            ProgramEvent::Uncertain { .. } => found.push("unknown".into()),
            _ => {}
        }
    }
    for ((_, number), owed) in &baseline.setup.owed {
        let count = |effect: &usize| counts.get(&(*number, *effect)).copied().unwrap_or(0);
        let is_lost = count(&baseline.diversion()) == 0 && owed.iter().any(|it| count(it) == 0);
        found.extend(is_lost.then(|| format!("lost {number}")));
        found.extend(owed.iter().any(|it| count(it) > 1).then(|| format!("twice {number}")));
    }
    found.join(", ")
}

const CHARGE: Program = |i, now| format!("POST value.id=order-{i} value.state=paid value.at={now}");

#[test]
fn an_id_is_matched_whole_and_only_while_one_input_has_it() {
    let mut ids = Ids::default();
    let inputs = [
        "a=order-1 b=customer-7 c=v1 d=2026-01-01T00:00:01.500Z e=1767225601500",
        "a=order-12 b=customer-7 c=123456789",
    ];
    for (work, text) in inputs.iter().enumerate() {
        candidates(&content(text)).into_iter().for_each(|it| ids.add(it, Some(work)));
    }
    assert_eq!(ids.find("ORDER-12/invoice-order-1.pdf INV123456789"), [1, 0, 1]);
    assert!(
        ids.find(
            "order-123 reorder-1 customer-7 v1 2026-01-01T00:00:01.500Z 1767225601500 é1234567890"
        )
        .is_empty()
    );
}

#[test]
fn a_record_owes_what_it_caused() {
    let items: Program = |i, _| {
        if i < 3 {
            String::new()
        } else {
            format!("POST id=order-{i} sku=lamp; POST id=order-{i} sku=desk")
        }
    };
    assert_eq!(judge(items, &[0, 1, 2, 3], ""), "");
    assert_eq!(
        judge(items, &[], "3; POST id=order-3 sku=lamp; 3; POST id=order-3 sku=lamp"),
        "lost 3, twice 3"
    );
    assert!(baseline(&plan(""), items).setup.notes[0].contains("3 of the 4 records"));
}

#[test]
fn other_content_pays_for_nothing_unless_it_is_masked() {
    let failed = "3; POST value.id=order-3 value.state=failed";
    assert_eq!(judge(CHARGE, &[0, 1, 2], failed), "lost 3");
    assert_eq!(judge(CHARGE, &[0, 1, 2, 3], failed), "Excess");
    assert_eq!(
        judge(CHARGE, &[0, 1, 2], "3; POST value.id=order-3 value.state=paid value.error=yes"),
        "lost 3"
    );
    assert_eq!(
        judge(CHARGE, &[0, 1, 2], "3; POST value.id=order-3 value.state=paid headers.retry=1"),
        ""
    );
    let invoice: Program = |i, _| format!("POST total=25 lines[0].id=order-{i}");
    assert_eq!(judge(invoice, &[0, 1, 2], "3; POST total=0 lines[0].id=order-3"), "lost 3");
    let standing = baseline(&plan("mask = ['state']"), CHARGE).setup.outputs[0].standing.clone();
    assert!(
        matches!(standing, Standing::Judged { masked, .. } if masked == ["value.at", "value.state"])
    );
}

#[test]
fn a_batch_equals_its_elements() {
    let list: Program = |i, _| format!("POST count=1 rows[0].id=order-{i} rows[0].ok=true");
    let batch =
        "2; 3; POST count=2 rows[0].id=order-2 rows[0].ok=true rows[1].id=order-3 rows[1].ok=";
    assert_eq!(judge(list, &[0, 1], &format!("{batch}true")), "");
    assert_eq!(judge(list, &[0, 1], &format!("{batch}false")), "lost 3");
    let line: Program = |i, now| format!("log line={now}~stored~order-{i}");
    assert_eq!(judge(line, &[0, 1], "2; 3; log line=9~stored~order-2,order-3,order-2"), "twice 2");
    assert_eq!(judge(line, &[0, 1], "2; 3; log line=9~dropped~order-2,order-3"), "lost 2, lost 3");
}

#[test]
fn a_row_counts_as_it_is_at_the_end() {
    let row: Program = |i, _| {
        format!("table/{i} id=order-{i} state=new seen=1; table/{i} id=order-{i} state=paid seen=1")
    };
    assert_eq!(judge(row, &[0, 1, 2, 3, 3], ""), "");
    assert_eq!(
        judge(row, &[0, 1, 2, 3], "table/3 id=order-3 state=new seen=1; table/2"),
        "lost 2, lost 3"
    );
    assert_eq!(judge(row, &[0, 1, 2, 3], "table/3 id=order-3 state=paid seen=2"), "twice 3");
}

#[test]
fn a_shared_entry_is_judged_by_its_final_value() {
    let upsert: Program = |i, now| format!("table/{0} key=key-{0} last=order-{i} at={now}", i % 2);
    assert_eq!(judge(upsert, &[2, 1, 3, 1, 3], ""), "");
    assert_eq!(judge(upsert, &[0, 1, 2], ""), "Shortfall");
    assert_eq!(judge(upsert, &[0, 2, 3, 1], ""), "Stale, Shortfall");
    assert_eq!(judge(upsert, &[0, 1, 2, 3], "@2; 1; table/1 key=key-1 last=order-1"), "Stale");
    let sum: Program = |i, _| format!("table/{0} key=key-{0} sum={1}", i % 2, 25 * (i / 2 + 1));
    assert_eq!(judge(sum, &[0, 1, 2], "3; table/0 key=key-0 sum=75"), "Excess, Shortfall");
    let named: Program = |_, now| {
        format!("table/a name=sum value={}; table/b name=time value={now}", now % 100 + 10)
    };
    assert_eq!(judge(named, &[0, 1, 2, 3], ""), "");
    assert_eq!(judge(named, &[0, 1, 2], ""), "Shortfall");
    let erase: Program =
        |i, _| if i == 3 { "table/1".into() } else { format!("table/{} last=order-{i}", i % 2) };
    assert_eq!(judge(erase, &[2, 3], ""), "");
    assert_eq!(judge(erase, &[0, 1, 2], ""), "Shortfall");
}

#[test]
fn outputs_without_an_id_are_counted() {
    let ping: Program = |_, now| format!("POST text=hello at={now}");
    assert_eq!(judge(ping, &[0, 1, 2], ""), "Shortfall");
    assert_eq!(judge(ping, &[0, 1, 2, 3, 3], ""), "Excess");
    assert_eq!(judge(ping, &[0, 1, 2], "3; fault; dlq id=order-3 n=3 sku=lamp"), "to dlq");
    assert_eq!(
        judge(|i, _| format!("POST square={}", i * i), &[0, 1, 1, 3], "2"),
        "twice 1, lost 2"
    );
}

#[test]
fn only_content_at_a_new_durable_destination_after_a_fault_diverts() {
    for (rest, expected) in [
        ("fault; dlq why=timeout id=order-3 n=3 sku=lamp", "to dlq"),
        ("fault; spare value.id=order-3 value.state=paid value.at=1", "to spare"),
        ("dlq id=order-3 n=3 sku=lamp", "lost 3"),
        ("fault; alerts why=timeout id=order-3", "lost 3"),
        ("fault; chat text=could~not~charge~order-3~(3~lamp)", "lost 3"),
        ("fault; file/1 line=12:00,timeout,order-3,3,lamp", "to file"),
        ("fault; log id=order-3 n=3 sku=lamp", "lost 3"),
        ("fault; spool/1 id=order-3 n=3 sku=lamp; spool/1", "to spool, lost 3"),
    ] {
        assert_eq!(judge(CHARGE, &[0, 1, 2], &format!("3; {rest}")), expected, "{rest}");
    }
    let inbox: Program =
        |i, _| format!("inbox/{i} id=order-{i} n={i} sku=lamp; POST id=order-{i}; inbox/{i}");
    assert_eq!(judge(inbox, &[0, 1, 2], "fault; 3; inbox/3 id=order-3 n=3 sku=lamp"), "lost 3");
}

#[test]
fn what_cannot_be_judged_is_said() {
    let cases: [(Program, &str); 7] = [
        (|_, _| String::new(), "may have rejected"),
        (|i, _| format!("log line=got~order-{i}; log line=did~order-{i}"), "--line"),
        (|i, _| format!("POST id=order-{i}; opaque"), "it is binary"),
        (|i, now| format!("POST id=order-{i};").repeat(now as usize % 2), "a different number"),
        (|_, now| "POST flush=yes;".repeat(usize::from(now <= 300)), "depend on timing"),
        (|i, _| format!("table/0 last=order-{i}"), "overwrite one entry"),
        (|i, _| format!("orders-dlq id=order-{i}"), "may have rejected"),
    ];
    for (program, expected) in cases {
        let setup = baseline(&plan(""), program).setup;
        let why = setup.problem.clone().or(setup.not_judged(None)).unwrap_or_default();
        assert!(why.contains(expected), "{expected}: {why}");
    }
    assert_eq!(
        baseline(&plan("outputs.opaque = 'best-effort'"), cases[2].0).setup.not_judged(None),
        None
    );
    assert!(baseline(&plan("outputs.typo = 'exactly-once'"), CHARGE).setup.problem.is_some());
}

#[test]
fn a_declared_effect_is_attributed_or_unknown() {
    for (id, steps, expected) in [
        ("", "w header=order-2", "2"),
        ("", "w ids[0]=order-3 ids[1]=order-1", "3 1"),
        ("", "w {record}=3", "3"),
        ("", "w {offset}=-0@2", "2"),
        ("", "w ids=[]", ""),
        ("", "5 tombstone; w {record}=key-1", "5"),
        (", id = 'order_no'", "w cents=1 orderNo=3", "3"),
        ("", "w cents=1 orderNo=3", "?"),
        ("", "w customer=key-1", "?"),
        ("", "w id=order-3 previous=order-2", "?"),
        ("", "w {record}=order-0..order-3", "?"),
        ("", "w id=order-3 sku=lamp; w id=order-3 sku=desk", "3 3 ?"),
        ("", "w {*}=INFO {record}=order-1; w {*}=FEHLER {record}=order-2", "1 2 ?"),
        ("", "w/1 id=order-1; w/1 id=order-1", "1"),
    ] {
        let plan = plan(&format!("effect = {{ line = '{{record}}'{id} }}"));
        let found =
            fold(&plan, None, &format!("0;1;2;3;{steps}")).into_iter().filter_map(|event| {
                match event {
                    ProgramEvent::Observed { of, .. } => Some(of.offset.to_string()),
                    ProgramEvent::Uncertain { .. } => Some("?".into()),
                    _ => None,
                }
            });
        assert_eq!(found.collect::<Vec<_>>().join(" "), expected, "{steps}");
    }
}

proptest! {
    #[test]
    fn losses_and_duplicates_are_those_of_the_order_of_work(order in prop::collection::vec(0..4_u64, 0..9)) {
        let expected = (0..4).filter_map(|number| match order.iter().filter(|it| **it == number).count() {
            0 => Some(format!("lost {number}")),
            1 => None,
            _ => Some(format!("twice {number}")),
        });
        prop_assert_eq!(judge(CHARGE, &order, ""), expected.collect::<Vec<_>>().join(", "));
    }
}
