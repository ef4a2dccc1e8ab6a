//! Programs are functions from a record's number to its writes. A write is text: `POST id=order-3 sku=lamp` appends,
//! `table/7 total=3` sets the entry 7, and `table/7` deletes it.

mod accounting;
mod corpus;
mod equal_sends;
mod laws;
mod logs;
mod mutations;
mod properties;
mod state;

use std::{collections::BTreeMap, sync::Arc};

use retrial_history::{
    Breach, Change, Content, Delivery, Deviation, EffectMatch, History, Input, Medium, Outcome,
    Output, ProgramEvent, RecordId, Source, Treatment, TrialEvent,
};
use retrial_plan::{ContractPlan, EventName, Irregularity, Plan};
use retrial_scenario::{Scenario, contracts};
use retrial_types::{Offset, TopicPartition};

use retrial_attribution::{
    Attribution, Derived, Logs, Observation, Recording, Sends, SerialRun, Spec, judge::ids::Ids,
};

use crate::{PATCHES, PlantedIds, Proposal, propose};

fn plan(keys: &str) -> Arc<Plan> {
    let text = format!(
        "scenario = 1\ntitle = 't'\n[topics.orders]\n[producers.shop]\ntopic = 'orders'\nrecords = 4\n\
         [groups.billing]\ntopics = ['orders']\nmembers = 2\nprogram = ['true']\n{keys}"
    );
    Scenario::load("t", "t.scenario.toml", &text, &[]).unwrap().plan
}

/// `~` is a space, `!name` the header of a request, and `?name` another incidental field.
fn content(text: &str) -> Content {
    let text: Vec<_> = text.split_whitespace().map(|it| it.replace('~', " ")).collect();
    let mut content = Content::of(text.iter().map(|it| it.split_once('=').unwrap()));
    for field in content.fields.iter_mut().filter(|field| field.name.starts_with(['!', '?'])) {
        (field.name, field.is_incidental) =
            (field.name.replace('!', "headers.").replace('?', "").into(), true);
    }
    content
}

fn order(number: u64) -> Content {
    content(&format!(
        "key=key-{} value.id=order-{number} value.n={number} value.sku=lamp",
        number % 2
    ))
}

fn planted(plan: &Plan) -> PlantedIds {
    PlantedIds::new(plan, |_, number, _| order(number))
}

const DEFECTS: [(&str, Irregularity); 5] = [
    ("malformed", Irregularity::Malformed),
    ("keyless", Irregularity::MissingKey),
    ("tombstone", Irregularity::Tombstone),
    ("unusual", Irregularity::Unusual),
    ("null", Irregularity::Unusual),
];

/// Steps are separated by `;`. A number receives that record, `@2` switches to that member, `joins` gives it the partition,
/// `fault` is a fault, `calm` ends its round, and `heals` the load. `wait 5` lets five seconds pass. In a serial run, `aborted` marks a send whose transaction is aborted. Consecutive ones are in the
/// same transaction. A send that ends with `>1` goes to that partition.
fn history(plan: &Plan, steps: &str) -> History {
    let mut history = History { events: Vec::new(), ..retrial_script::history_of("") };
    let mut by: Arc<str> = "billing/1".into();
    let mut aborted_in = None;
    for step in steps.split(';').map(str::trim).filter(|it| !it.is_empty()) {
        aborted_in =
            step.starts_with("aborted ").then(|| aborted_in.unwrap_or(history.events.len()));
        let step = step.trim_start_matches("aborted ");
        let (step, partition) = step.split_once('>').unwrap_or((step, "0"));
        let (head, rest) = step.split_once(' ').unwrap_or((step, ""));
        if let Some(member) = head.strip_prefix('@') {
            by = format!("billing/{member}").into();
        } else if head == "joins" {
            let partitions = vec![TopicPartition::new("orders", 0)];
            let joined = retrial_history::ClientEvent::Joined { generation: 1, partitions };
            history.append(by.clone(), None, joined.into());
        } else if head == "heals" {
            let heal = TrialEvent::Phase { phase: retrial_history::Phase::Heal };
            history.append("trial".into(), None, heal.into());
        } else if head == "fault" {
            history.append("trial".into(), None, TrialEvent::Step { step: 0, say: None }.into());
        } else if head == "calm" || head == "wait" {
            let name = if head == "calm" { EventName::Quiescent } else { EventName::CaughtUp };
            history.append("trial".into(), None, TrialEvent::Milestone { name }.into());
            history.events.last_mut().unwrap().at +=
                rest.parse::<u64>().unwrap_or(0) * 1_000_000_000;
        } else if let Ok(number) = head.parse::<u64>() {
            let producer = if rest == "foreign" { "web" } else { "shop" };
            let record = RecordId { producer: producer.into(), number, attempt: 1 };
            let (rest, fields) = rest.split_once(' ').unwrap_or((rest, ""));
            if let Some((_, with)) = DEFECTS.into_iter().find(|(name, _)| *name == rest) {
                let waived = ProgramEvent::Waived { record: record.clone(), with: Some(with) };
                history.append("shop".into(), None, waived.into());
            }
            let record = Some(record);
            let source = Source::Record(Delivery {
                partition: TopicPartition::new("orders", 0),
                offset: Offset(number as i64),
                record,
            });
            let content = record_content(number, rest, fields);
            history.append(
                by.clone(),
                None,
                ProgramEvent::Input(Input { source, content }.into()).into(),
            );
        } else {
            let (name, change) = match head.split_once('/') {
                Some((name, "rejects")) => (name, Change::Rejected("status 422".into())),
                Some((name, key)) if rest.is_empty() || name == "DELETE" => {
                    (name, Change::Delete(key.into()))
                }
                Some((name, key)) => (name, Change::Set(key.into())),
                None if head == "opaque" => (head, Change::Unknown("it is binary".into())),
                None => (head, Change::Append),
            };
            let effects = plan.groups["billing"].effect.iter();
            // Of several, each matches the writes that are named like a word of its pattern.
            let is_only = effects.len() == 1;
            let effects = effects
                .filter(|own| is_only || own.observable.to_string().contains(name))
                .map(|it| EffectMatch {
                    effect: it.observable.to_string().into(),
                    captured: rest.contains('{').then(|| content(rest)),
                    is_partial: false,
                });
            let medium = match name {
                "log" => Medium::Printed,
                "GET" => Medium::Query,
                _ if name.starts_with("topic~") => Medium::Topic,
                _ if name.starts_with("file~") => Medium::File,
                "cache" => Medium::Expiring,
                "POST" | "spare" => Medium::Request,
                _ => Medium::Store,
            };
            let (destination, by, effects) =
                (name.replace('~', " ").into(), by.clone(), effects.collect());
            let record = RecordId {
                producer: aborted_in
                    .map_or("billing".into(), |begun| begun.to_string().as_str().into()),
                number: history.events.len() as u64,
                attempt: 1,
            };
            let output = Output {
                destination,
                medium,
                by,
                change,
                content: content(rest),
                record: (medium == Medium::Topic).then_some(record),
                effects,
            };
            for event in events_of(output, partition) {
                history.append("store".into(), None, event.into());
            }
        }
    }
    history
}

/// Returns a record of this kind. An unusual or a varied one has these fields in place of its `sku`.
fn record_content(number: u64, kind: &str, fields: &str) -> Content {
    let (key, ids) =
        (format!("key=key-{number}9999"), format!("value.id=order-{number} value.n={number}"));
    match kind {
        "malformed" => content(&format!("{key} value.id=malformed")),
        "tombstone" => content(&key),
        "null" => content(&format!("{key} value.sku=null")),
        "unusual" => content(&format!("{key} {ids} {fields}")),
        "varied" => content(&format!("key=key-{} {ids} {fields}", number % 2)),
        "keyless" => content(&format!("{ids} value.sku=lamp")),
        _ => order(number),
    }
}

/// Returns the events of a write. The topic of a send matters only if the group reads it.
fn events_of(output: Output, partition: &str) -> impl Iterator<Item = ProgramEvent> {
    let retry = output.record.clone().filter(|_| &*output.destination == "topic orders");
    let sent = retry.map(|record| ProgramEvent::Sent { record, topic: "orders".into(), key: None });
    let ended = output.record.clone().map(|record| send_ended(record, partition));
    sent.into_iter().chain([ProgramEvent::Output(output.into())]).chain(ended)
}

fn send_ended(record: RecordId, partition: &str) -> ProgramEvent {
    let partition = Some(TopicPartition::new("bills", partition.parse().unwrap()));
    ProgramEvent::SendEnded { record, outcome: Outcome::Ok, partition, offset: Offset(0) }
}

/// The program gets the record's number, and a clock that differs between runs.
type Program = fn(u64, u64) -> String;

fn steps(program: impl Fn(u64, u64) -> String, order: &[u64], clock: u64) -> String {
    order.iter().zip(clock..).map(|(it, now)| format!("{it};{};", program(*it, now))).collect()
}

fn run(plan: &Plan, program: impl Fn(u64, u64) -> String, order: &[u64], clock: u64) -> SerialRun {
    let history = history(plan, &steps(program, order, clock));
    let aborted_in =
        |record: &RecordId| Some(history.events[record.producer.parse::<usize>().ok()?].id);
    SerialRun::of(&Recording::of(&history, plan, aborted_in), plan, "billing")
}

fn proposal(plan: &Plan, program: impl Fn(u64, u64) -> String + Copy) -> Proposal {
    let mut runs = [run(plan, program, &[0, 1, 2, 3], 100), run(plan, program, &[1, 3, 0, 2], 200)];
    propose_with(plan, &mut runs, || run(plan, program, &[0, 1, 2, 3], 300))
}

fn propose_with(
    plan: &Plan,
    runs: &mut [SerialRun; 2],
    backlog: impl Fn() -> SerialRun,
) -> Proposal {
    propose(plan, "billing", &planted(plan), runs, &backlog)
}

/// Returns a plan that is loaded from a file with this contract.
fn saved(contract: &ContractPlan) -> Arc<Plan> {
    let contract = [("billing".to_owned(), contract.clone())].into();
    plan(&contracts(&Plan { contract, ..Plan::clone(&plan("")) }))
}

/// Applies a contract to a further serial run, after it has been saved and loaded.
fn spec(contract: &ContractPlan, program: impl Fn(u64, u64) -> String) -> Spec {
    let plan = saved(contract);
    Spec::new(
        &plan,
        "billing",
        plan.contract["billing"].clone(),
        &mut run(&plan, program, &[0, 1, 2, 3], 500),
    )
}

fn proposed_spec(plan: &Plan, program: impl Fn(u64, u64) -> String + Copy) -> Arc<Spec> {
    Arc::new(spec(&proposal(plan, program).contract, program))
}

/// Returns the attribution of a trial that has not ended, and what it has derived so far.
fn apply(plan: &Arc<Plan>, spec: Option<&Arc<Spec>>, steps: &str) -> (Attribution, Vec<Derived>) {
    let mut attribution = Attribution::new(
        plan,
        &spec.map(|it| ("billing".into(), Arc::clone(it))).into_iter().collect(),
        |name| planted(plan).contract(plan, name),
        PATCHES,
    );
    let derived: Vec<_> = history(plan, steps)
        .events
        .iter()
        .filter_map(|event| Observation::of(event, plan))
        .flat_map(|observed| attribution.apply(&observed))
        .collect();
    (attribution, derived)
}

fn fold(plan: &Arc<Plan>, spec: Option<&Arc<Spec>>, steps: &str) -> Vec<ProgramEvent> {
    let (mut attribution, derived) = apply(plan, spec, steps);
    derived.into_iter().chain(attribution.finish(&Logs::default())).map(|it| it.event).collect()
}

fn judge(program: Program, done: &[u64], rest: &str) -> String {
    judge_with("", program, done, rest)
}

/// Runs the program on the records in `done`, then the steps of `rest`, and lists what is wrong under a contract with these
/// lines. A question is listed as the line that answers it.
fn judge_with(
    lines: &str,
    program: impl Fn(u64, u64) -> String + Copy,
    done: &[u64],
    rest: &str,
) -> String {
    let plan = plan(&format!("[contract.billing]\n{lines}"));
    let spec = Arc::new(spec(&proposal(&plan, program).contract, program));
    assert_eq!(spec.setup.problem, None);
    let (mut counts, mut found) = (BTreeMap::<_, i32>::new(), Vec::new());
    for event in fold(&plan, Some(&spec), &(steps(program, done, 400) + rest)) {
        match event {
            ProgramEvent::Observed { effect, of, .. } => {
                *counts.entry((of.offset.0 as u64, effect)).or_default() += 1
            }
            ProgramEvent::Retracted { effect, of } => {
                *counts.entry((of.offset.0 as u64, effect)).or_default() -= 1
            }
            ProgramEvent::Deviated { how, .. } => found.push(format!("{how:?}")),
            // It accompanies each loss by a wrong value, as `accounting` tests.
            ProgramEvent::Asked(question) if question.what.contains("may repeat work") => {}
            ProgramEvent::Asked(question) => found.push(question.answer.clone()),
            ProgramEvent::Uncertain { .. } => found.push("unknown".into()),
            _ => {}
        }
    }
    for ((_, number), owed) in &spec.setup.owed {
        let count = |effect: &usize| counts.get(&(*number, *effect)).copied().unwrap_or(0);
        let is_lost = count(&spec.alternative()) == 0 && owed.iter().any(|it| count(it) == 0);
        found.extend(is_lost.then(|| format!("lost {number}")));
        found.extend(owed.iter().any(|it| count(it) > 1).then(|| format!("twice {number}")));
    }
    found.dedup();
    found.join(", ")
}

const CHARGE: Program =
    |i, now| format!("POST value.id=order-{i} value.state=paid value.at={now}000");

#[test]
fn a_late_output_of_a_story_needs_slower_runs() {
    let mut plan = Plan::clone(&plan(""));
    plan.producers["shop"].samples = vec![retrial_plan::TextTemplate("{id}".into()); 2];
    let needs_slower_runs = |first: &str, second: &str| {
        let story = |first_record: u64| {
            let (id, next) = (format!("value.story=story-{first_record}"), first_record + 1);
            let [first, second] = [first, second].map(|steps| steps.replace("ID", &id));
            format!("{first_record} varied {id}; {first}; {next} varied {id}; {second};")
        };
        let run = |order: [u64; 2]| {
            let history = history(&plan, &order.map(story).concat());
            SerialRun::of(&Recording::of(&history, &plan, |_| None), &plan, "billing")
        };
        let proposal = propose_with(&plan, &mut [run([0, 2]), run([2, 0])], || run([0, 2]));
        !proposal.inconclusive.is_empty()
    };
    assert!(needs_slower_runs("", "wait 1; POST ID"));
    assert!(!needs_slower_runs("", "POST ID"));
    assert!(!needs_slower_runs("wait 1; POST ID", "wait 1; POST ID"));
}

#[test]
fn an_id_is_matched_whole_and_only_while_one_input_has_it() {
    let mut ids = Ids::default();
    for (id, work) in
        [("order-1", 0), ("customer-7", 0), ("order-12", 1), ("customer-7", 1), ("123456789", 1)]
    {
        ids.add(id, work);
    }
    assert_eq!(ids.find("ORDER-12/invoice-order-1.pdf INV123456789"), [1, 0, 1]);
    assert!(ids.find("order-123 reorder-1 customer-7 é1234567890").is_empty());
}

#[test]
fn a_planted_id_differs_between_records_and_does_not_depend_on_the_time() {
    let plan = plan("");
    let planted = PlantedIds::new(&plan, |_, i, now| {
        content(&format!(
            "id=order-{i} n={i} user=user-{} sku=sku-77 trace=t{now}-{i} text=for~cart-{i}",
            i % 3
        ))
    });
    let ContractPlan { ids, short_ids, .. } = planted.contract(&plan, "billing");
    assert_eq!(ids["shop"], ["id", "text#2"]);
    assert_eq!(short_ids["shop"], ["n"]);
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
}

#[test]
fn other_content_pays_for_nothing_unless_it_is_masked() {
    let failed = "3; POST value.id=order-3 value.state=failed value.at=1";
    assert_eq!(judge(CHARGE, &[0, 1, 2], failed), "lost 3");
    assert_eq!(judge(CHARGE, &[0, 1, 2, 3], failed), "Unexpected");
    assert_eq!(
        judge(
            CHARGE,
            &[0, 1, 2],
            "3; POST value.id=order-3 value.state=paid value.at=1 value.error=yes"
        ),
        "lost 3"
    );
    assert_eq!(
        judge(
            CHARGE,
            &[0, 1, 2],
            "3; POST value.id=order-3 value.state=paid value.at=1 headers.retry=1"
        ),
        r#"mask."POST" = ["headers.retry"]"#
    );
    assert_eq!(
        judge(CHARGE, &[0, 1, 2], "3; POST value.id=order-3 value.state=paid value.at=null"),
        "lost 3"
    );
    assert_eq!(judge_with("mask.POST = ['state']", CHARGE, &[0, 1, 2], failed), "");
    let invoice: Program = |i, _| format!("POST total=25 lines[0].id=order-{i}");
    assert_eq!(judge(invoice, &[0, 1, 2], "3; POST total=0 lines[0].id=order-3"), "lost 3");
    let treatment =
        spec(&proposal(&plan(""), CHARGE).contract, CHARGE).setup.outputs[0].treatment.clone();
    assert!(matches!(treatment, Treatment::Judged { masked, .. } if masked == ["value.at"]));
}

#[test]
fn a_batch_equals_its_elements() {
    let list: Program = |i, _| format!("POST count=1 rows[0].id=order-{i} rows[0].ok=true");
    let batch =
        "2; 3; POST count=2 rows[0].id=order-2 rows[0].ok=true rows[1].id=order-3 rows[1].ok=";
    assert_eq!(judge_with("mask.POST = ['count']", list, &[0, 1], &format!("{batch}true")), "");
    assert_eq!(
        judge_with("mask.POST = ['count']", list, &[0, 1], &format!("{batch}false")),
        "lost 3"
    );
    let line: Program = |i, now| format!("log line={now}~stored~order-{i}");
    assert_eq!(judge(line, &[0, 1], "2; 3; log line=9~stored~order-2,order-3,order-2"), "twice 2");
    assert_eq!(judge(line, &[0, 1], "2; 3; log line=9~dropped~order-2,order-3"), "lost 2, lost 3");
}

#[test]
fn the_fields_of_an_element_stay_together() {
    let lines = |first, second| {
        format!(
            "POST id=order-3 lines[0].{} lines[1].{}",
            str::replace(first, ' ', " lines[0]."),
            str::replace(second, ' ', " lines[1].")
        )
    };
    let transfer: Program = |i, _| {
        format!("POST id=order-{i} lines[0].to=ann lines[0].sum=-5 lines[1].to=bob lines[1].sum=5")
    };
    let shuffled = format!("3; {}", lines("to=bob sum=5", "to=ann sum=-5"));
    let patch = judge(transfer, &[0, 1, 2], &shuffled);
    assert_eq!(patch, r#"mask."POST" = ["order of lines"]"#);
    assert_eq!(judge_with(&patch, transfer, &[0, 1, 2], &shuffled), "");
    let swapped = format!("3; {}", lines("to=bob sum=-5", "to=ann sum=5"));
    assert_eq!(judge_with(&patch, transfer, &[0, 1, 2], &swapped), "lost 3");
}

#[test]
fn a_random_word_is_masked_although_both_runs_may_agree_on_it() {
    let program: Program = |i, now| {
        let (zone, trace) = (if (i, now) == (0, 202) { "us" } else { "eu" }, (i, now) == (1, 200));
        format!("POST id=order-{i} zone={zone} trace={trace}")
    };
    assert_eq!(judge(program, &[0, 2, 3], "1; POST id=order-1 zone=us trace=true"), "");
}

#[test]
fn an_update_keeps_a_mask_in_the_content_and_a_misspelt_id_is_a_difference() {
    let mut contract = proposal(&plan(""), CHARGE).contract;
    contract.causes[0].content["value.state"] = "{any:paid:free}".into();
    let mut outdated = Plan::clone(&saved(&contract));
    outdated.contract["billing"].is_outdated = true;
    assert_eq!(proposal(&outdated, CHARGE).contract, contract);
    contract.ids["shop"].push("value.idd".into());
    let expected = Breach::Differs(vec!["gone: the id value.idd of shop".into()]);
    assert_eq!(spec(&contract, CHARGE).setup.breach, Some(expected));
}

#[test]
fn an_edit_of_a_computed_value_or_of_a_header_is_a_difference() {
    let program = |factor: u64, text: &'static str, header: &'static str| {
        move |i, _| {
            let header = header.replace('#', &format!("order-{i}"));
            format!(
                "POST id=order-{i} price={} text={} {header}",
                100 + factor * (i + 1),
                text.repeat(100)
            )
        }
    };
    const HEADERS: &str = "!idempotency-key=# !x-tenant=acme !x-api-key=hunter !x-passwd=hunter !x-hmac=#x !accept=gzip";
    let contract = proposal(&plan(""), program(7, "long", HEADERS)).contract;
    let listed = ["price", "text"];
    assert!(!format!("{contract:?}").contains("hunter"));
    assert_eq!(Vec::from_iter(contract.causes[0].first.keys()), listed);
    let difference = |factor, text, header| match spec(&contract, program(factor, text, header))
        .setup
        .breach
        .clone()
    {
        Some(Breach::Differs(lines)) => lines.concat().split_once(" shop: ").unwrap().1.to_owned(),
        _ => String::new(),
    };
    assert_eq!(
        difference(7, "long", "!idempotency-key=# !x-tenant=acme !x-hmac=#x !accept=br"),
        ""
    );
    assert_eq!(difference(8, "long", HEADERS), "price is 108 instead of 107");
    assert_eq!(
        difference(7, "long", "!x-tenant=acme !x-hmac=#x"),
        "headers.idempotency-key is missing"
    );
    assert!(difference(7, "lang", HEADERS).starts_with("text is {crc32c:"));
}

#[test]
fn a_general_contract_judges_a_record_that_the_serial_run_does_not_have() {
    let is_general =
        |program: Program| spec(&proposal(&plan(""), program).contract, program).setup.is_general;
    let keyed: Program = |i, _| format!("POST id=order-{i} !idempotency-key=for-order-{i}");
    assert!(is_general(keyed));
    assert_eq!(judge(keyed, &[0, 1, 2, 3, 9], ""), "");
    let changed = "9; POST id=order-9 !idempotency-key=other";
    assert_eq!(
        judge(keyed, &[0, 1, 2, 3], changed),
        r#"mask."POST" = ["headers.idempotency-key"]"#
    );
    assert_eq!(judge(keyed, &[0, 1, 2, 3, 9], "POST id=null"), "Unexpected");
    assert!(!is_general(|i, _| format!("POST id=order-{i} !idempotency-key={}", i * 1_234)));
    assert!(!is_general(|i, _| format!("POST id=order-{i} price={}", i * 1_234)));
    assert!(!is_general(|i, _| format!("POST id=order-{i}; POST text=hello")));
    assert!(!is_general(|i, _| if i < 2 { String::new() } else { format!("POST id=order-{i}") }));
    assert!(!is_general(sum));
}

#[test]
fn an_output_that_looks_like_a_mask_is_compared() {
    let program: Program = |i, _| format!("POST id=order-{i} glob={{*}}");
    assert_eq!(judge(program, &[0, 1, 2, 3], ""), "");
    assert_eq!(judge(program, &[0, 1, 2], "3; POST id=order-3 glob=none"), "lost 3");
}

#[test]
fn a_counter_of_attempts_is_a_question() {
    let job: Program = |i, _| format!("jobs/{i} id=order-{i} tries=1");
    assert_eq!(
        judge(job, &[0, 1, 2], "3; jobs/3 id=order-3 tries=2"),
        r#"mask."jobs" = ["tries"]"#
    );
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
    assert_eq!(
        judge(row, &[0, 1, 2, 3], "3; table/3 id=order-3 state=paid seen=2"),
        r#"mask."table" = ["seen"], twice 3"#
    );
}

#[test]
fn a_shared_entry_is_judged_by_its_final_value() {
    let upsert: Program = |i, now| format!("table/{0} key=key-{0} last=order-{i} at={now}", i % 2);
    assert_eq!(judge(upsert, &[2, 1, 3, 1, 3], ""), "");
    assert_eq!(judge(upsert, &[0, 1, 2], ""), "Shortfall");
    assert_eq!(judge(upsert, &[0, 2, 3, 1], ""), "Stale, Shortfall");
    // A zombie may read an old record last, but a new owner must go on to the newest.
    let (all, old) = (steps(upsert, &[0, 1, 2, 3], 0), "1; table/1 key=key-1 last=order-1 at=1");
    assert_eq!(judge(upsert, &[], &format!("@2; joins; @1; joins; {all} @2; {old}")), "Stale");
    assert_eq!(judge(upsert, &[], &format!("joins; {all} @2; joins; {old}")), "Stale, Shortfall");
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
    let returns: Program =
        |i, _| if i == 1 { "table/0".into() } else { format!("table/0 last=order-{i}") };
    let late = format!("{} 1; {} table/0", steps(returns, &[0], 0), steps(returns, &[2, 3], 0));
    assert_eq!(judge(returns, &[], &late), "Stale, Shortfall");
}

#[test]
fn a_final_value_that_records_hardly_change_is_a_question_beside_any_other_output() {
    let all = Vec::from_iter(0..20);
    let untested = |program: Program, lines: &str| {
        let mut plan = Plan::clone(&plan(&format!("[contract.billing]\n{lines}")));
        plan.producers["shop"].records = 20;
        let mut runs = [100, 200].map(|clock| run(&plan, program, &all, clock));
        let Proposal { contract, .. } =
            propose_with(&plan, &mut runs, || run(&plan, program, &all, 300));
        let spec = Spec::new(&plan, "billing", contract, &mut runs[0]);
        spec.setup.untested.iter().map(|question| question.answer.clone()).collect::<String>()
    };
    let rounded: Program = |i, _| format!("audit id=order-{i}; prices/0 sku=lamp price=25");
    let answer = untested(rounded, "");
    assert!(answer.starts_with(r#"waive."overwriting prices""#), "{answer}");
    assert_eq!(untested(rounded, &answer), "");
    assert_ne!(untested(|i, _| format!("audit id=order-{i}; tiers/0 name=gold"), ""), "");
    assert_eq!(untested(|i, _| format!("audit id=order-{i}; prices/0 sku=lamp price={i}"), ""), "");
}

#[test]
fn removals_of_one_missing_entry_are_not_compared() {
    let contract = |program: Program| proposal(&plan(""), program).contract;
    let shared = contract(|i, _| format!("audit id=order-{i}; pages/0"));
    assert!(shared.untested.contains_key("pages") && shared.level_of("pages").is_none());
    let mixed = contract(|i, _| format!("pages/1{i} id=order-{i}; pages/0"));
    assert!(mixed.untested.contains_key("overwriting pages"), "{:?}", mixed.untested);
}

#[test]
fn removals_of_one_address_are_told_apart_by_their_ids() {
    let erase: Program = |i, _| format!("DELETE/me user=order-{i}");
    assert_eq!(judge(erase, &[0, 1, 2, 3, 1], ""), "");
    assert_eq!(judge(erase, &[0, 2, 3], "1"), "lost 1");
}

#[test]
fn outputs_without_an_id_are_counted() {
    let ping: Program = |_, now| format!("POST text=hello at={now}");
    assert_eq!(judge(ping, &[0, 1, 2], ""), "Shortfall");
    assert_eq!(judge(ping, &[0, 1, 2, 3, 3], ""), "Excess");
    assert_eq!(
        judge(|i, _| format!("POST square={}", i * i), &[0, 1, 1, 3], "2"),
        "twice 1, lost 2"
    );
}

const PERMITS_DLQ: &str = "permit.dlq.reason = 'a dead letter'";
const DEAD_LETTER: &str = "3; fault; dlq id=order-3 n=3 sku=lamp";

/// The second serial run has another order, in which a sum passes through the same values.
fn sum(_: u64, now: u64) -> String {
    format!("table/0 name=revenue sum={}", 25 * (now % 100 + 1))
}

#[test]
fn a_dead_letter_excuses_only_its_own_share_of_a_total() {
    let ping: Program = |_, now| format!("POST text=hello at={now}");
    for program in [ping, sum] {
        assert_eq!(judge_with(PERMITS_DLQ, program, &[0, 1, 2], DEAD_LETTER), "");
        assert_eq!(
            judge_with(PERMITS_DLQ, program, &[0, 1], &format!("2; {DEAD_LETTER}")),
            "Shortfall"
        );
    }
}

#[test]
fn a_record_that_is_not_owed_excuses_only_its_own_excess() {
    let ping: Program = |_, now| format!("POST text=hello at={now}");
    let pings = |count| format!("4 malformed; {}", "POST text=hello at=1;".repeat(count));
    let waiver = |at| {
        format!(r#"waive."further writes to {at} for bad records" = "that is how it handles them""#)
    };
    assert_eq!(judge(ping, &[0, 1, 2, 3], &pings(1)), waiver("POST"));
    assert_eq!(judge_with(&waiver("POST"), ping, &[0, 1, 2, 3], &pings(1)), "");
    assert_eq!(judge(ping, &[0, 1, 2, 3], &pings(2)), "Excess");
    assert_eq!(
        judge(sum, &[0, 1, 2, 3], "4 malformed; table/0 name=revenue sum=125"),
        waiver("table")
    );
    assert_eq!(
        judge(sum, &[0, 1, 2, 3], "3; 3; 4 malformed; table/0 name=revenue sum=150"),
        "Excess"
    );
}

#[test]
fn an_alternative_counts_only_with_its_content_and_in_the_round_of_a_fault() {
    let failed = "permit.POST = { content.'value.state' = 'failed', reason = 'a saga' }";
    let spare = "permit.spare = { instead-of = 'POST', reason = 'a second provider' }";
    let unexpected = |at| format!(r#"waive."further writes to {at}" = "they do no harm", lost 3"#);
    for (lines, rest, expected) in [
        (PERMITS_DLQ, "fault; dlq why=timeout id=order-3 n=3 sku=lamp", ""),
        (PERMITS_DLQ, "dlq id=order-3 n=3 sku=lamp", "lost 3"),
        (PERMITS_DLQ, "fault; calm; dlq id=order-3 n=3 sku=lamp", "lost 3"),
        (PERMITS_DLQ, "fault; dlq id=order-3 n=3", &unexpected("dlq")),
        (PERMITS_DLQ, "fault; dlq id=order-2 n=2 sku=lamp", "lost 3"),
        (PERMITS_DLQ, "fault; dlq/1 id=order-3 n=3 sku=lamp; dlq/1", "lost 3"),
        (spare, "fault; spare value.id=order-3 value.state=paid value.at=1", ""),
        (spare, "fault; spare value.id=order-3 value.state=free value.at=1", &unexpected("spare")),
        (failed, "fault; POST value.id=order-3 value.state=failed", ""),
        (failed, "fault; POST value.id=order-3 value.state=free", "lost 3"),
        ("", "fault; alerts why=timeout id=order-3", &unexpected("alerts")),
        ("", "fault; log id=order-3 n=3 sku=lamp", "lost 3"),
    ] {
        assert_eq!(
            judge_with(lines, CHARGE, &[0, 1, 2], &format!("3; {rest}")),
            expected,
            "{rest}"
        );
    }
    let inbox: Program =
        |i, _| format!("inbox/{i} id=order-{i} n={i} sku=lamp; POST id=order-{i}; inbox/{i}");
    let verdict = judge(inbox, &[0, 1, 2], "fault; 3; inbox/3 id=order-3 n=3 sku=lamp");
    assert_eq!(verdict, unexpected("inbox"));
}

#[test]
fn a_proposal_that_matters_is_a_question_and_its_answer_settles_it() {
    let program: Program =
        |i, now| format!("GET id=order-{i}; cache/{i} id=order-{i}; {}", CHARGE(i, now));
    let charge = "POST value.id=order-3 value.state=paid value.at=1";
    assert_eq!(judge(program, &[0, 1, 2, 3], ""), "");
    for (rest, about) in [
        (format!("3; GET id=order-3; {charge}"), "waive.\"cache\""),
        (format!("3; cache/3 id=order-3; {charge}"), "waive.\"GET\""),
        (DEAD_LETTER.to_owned(), "permit.\"dlq\""),
        ("3; fault; POST value.id=order-3 value.state=failed".to_owned(), "permit.\"POST\""),
        ("3; fault; POST value.id=order-3 value.error=500:~none".to_owned(), "permit.\"POST\""),
    ] {
        let answer = judge(program, &[0, 1, 2], &rest);
        assert!(answer.starts_with(about), "{answer}");
        assert_eq!(judge_with(&answer, program, &[0, 1, 2], &rest), "", "{answer}");
    }
    let without_cache = format!("3; GET id=order-3; {charge}");
    assert_eq!(
        judge_with("require.cache = 'at-least-once'", program, &[0, 1, 2], &without_cache),
        "lost 3"
    );
}

/// A proposal causes no violation, and the answer to its question excuses no loss.
#[test]
fn a_copy_is_no_dead_letter_if_its_delivery_goes_on_to_complete_the_record() {
    let charge = "POST value.id=order-3 value.state=paid value.at=1";
    let answer = |lines: &str, rest: &str| judge_with(lines, CHARGE, &[0, 1, 2], rest);
    for (name, copy, done) in [
        ("spool", "spool id=order-3 n=3 sku=lamp", ""),
        ("topic retry", "topic~retry id=order-3 n=3 sku=lamp", ""),
        ("jobs", "jobs/1 id=order-3 n=3 sku=lamp", "jobs/1 id=order-3 n=3 sku=lamp done=true"),
    ] {
        let (lost, permit) = (format!("3; fault; {copy}"), format!("permit.\"{name}\""));
        let retried = format!("{lost}; {charge}; {done}");
        let waiver = format!(r#"waive."further writes to {name}" = "they do no harm""#);
        assert_eq!(answer("", &retried), waiver);
        assert_eq!(answer(&waiver, &retried), "");
        assert!(answer("", &lost).starts_with(&permit));
        assert_eq!(answer(&waiver, &lost), "lost 3");
        assert!(answer("", &format!("{lost}; 3; {charge}")).starts_with(&permit));
        assert!(answer("", &format!("3; fault; {charge}; {copy}")).starts_with(&permit));
    }
}

/// A write has succeeded without a response, so the retry has nothing left to do.
#[test]
fn a_proposed_dead_letter_is_no_duplicate_of_the_usual_output_before_it() {
    let rest = "3; POST value.id=order-3 value.state=paid value.at=1; fault; spool id=order-3 n=3 sku=lamp";
    for (lines, expected) in [("", 0), ("permit.spool = { reason = 'a dead letter' }", 1)] {
        let plan = plan(&format!("[contract.billing]\n{lines}"));
        let spec = Arc::new(spec(&proposal(&plan, CHARGE).contract, CHARGE));
        let events = fold(&plan, Some(&spec), &(steps(CHARGE, &[0, 1, 2], 400) + rest));
        let changes = events.iter().map(|event| match event {
            ProgramEvent::Observed { effect, .. } if *effect == spec.alternative() => 1,
            ProgramEvent::Retracted { effect, .. } if *effect == spec.alternative() => -1,
            _ => 0,
        });
        assert_eq!(changes.sum::<i32>(), expected, "{lines}");
    }
}

#[test]
fn a_saved_contract_shows_what_an_edit_has_changed() {
    let program: Program = |i, now| format!("{}; mail order=order-{i}", CHARGE(i, now));
    let contract = proposal(&plan(""), program).contract;
    let edits: [(Program, &str); 5] = [
        (CHARGE, "gone: mail of shop: "),
        (
            |i, now| format!("{}; mail order=order-{i}; sms to=order-{i}", CHARGE(i, now)),
            "new: sms of shop: order-0",
        ),
        (
            |i, now| format!("{}; mail order=order-{i}", CHARGE(i, now).replace("paid", "free")),
            "changed: POST of shop: value.state is free instead of paid",
        ),
        (
            |i, now| {
                CHARGE(i, now) + &format!("; mail order=order-{i}").repeat(usize::from(i != 2))
            },
            "gone: mail of shop, 1 of 4 times",
        ),
        (
            |i, now| CHARGE(i, now) + &format!("; mail order=order-{i}").repeat(2),
            "new: mail of shop",
        ),
    ];
    assert_eq!(spec(&contract, program).setup.breach, None);
    for (edited, expected) in edits {
        let breach = spec(&contract, edited).setup.breach.clone();
        assert!(
            matches!(&breach, Some(Breach::Differs(lines)) if lines.len() == 1 && lines[0].starts_with(expected)),
            "{expected}: {breach:?}"
        );
    }
}

#[test]
fn what_cannot_be_judged_is_said() {
    let cases: [(Program, &str); 7] = [
        (|_, _| String::new(), "may have rejected"),
        (|i, _| format!("log line=got~order-{i}; log line=did~order-{i}"), "--line"),
        (|i, _| format!("POST id=order-{i}; opaque"), "it is binary"),
        (|i, now| format!("POST id=order-{i};").repeat(now as usize % 2), "in one serial run, and"),
        (
            |_, now| "POST flush=yes;".repeat(usize::from(!(301..400).contains(&now))),
            "depend on timing",
        ),
        (|i, _| format!("table/0 last=order-{i}"), "overwrite one entry"),
        (|i, _| format!("orders-dlq id=order-{i}"), "may have rejected"),
    ];
    let said = |lines: &str, program: Program| {
        let Proposal { contract, disagreements, rejection, .. } =
            proposal(&plan(&format!("[contract.billing]\n{lines}")), program);
        let setup = spec(&contract, program).setup;
        let unjudged = setup.outputs.iter().find_map(|output| match &output.treatment {
            Treatment::NotJudged(why) => Some(why.clone()),
            _ => None,
        });
        disagreements
            .into_iter()
            .next()
            .or(rejection)
            .or(setup.problem.clone())
            .or(unjudged)
            .unwrap_or_default()
    };
    for (program, expected) in cases {
        assert!(said("", program).contains(expected), "{expected}: {}", said("", program));
    }
    assert_eq!(said("waive.opaque = 'a checksum'", cases[2].0), "");
    assert!(said("require.typo = 'exactly-once'", CHARGE).contains("no output `typo`"));
}

#[test]
fn a_declared_effect_is_attributed_or_unknown() {
    for (id, steps, expected) in [
        ("", "w header=order-2", "2"),
        ("", "w ids[0]=order-3 ids[1]=order-1", "3 1"),
        ("", "w {record}=3", "3"),
        ("", "w {offset}=-0@2", "2"),
        ("", "w ids=[]", ""),
        ("", "w {record}=orders-0@2", "2"),
        ("", "w {record}=3 {offset}=@2", "?"),
        ("", "w ids[0]=3 ids[1]=1", "3 1"),
        ("", "w ids[0]=3 ids[1]=order-1", "3 1 ?"),
        ("", "w {record}=order-3 {offset}=@2", "?"),
        ("", "w ids=order-3,order-1", "3 1"),
        ("", "w ids[0]=order-3 ids[1]=order-3", "3 3"),
        ("", "w value.order-3=5 value.order-1=5", "3 1"),
        ("", "w text=order-3~replaces~order-1", "?"),
        ("", "w done[0]=order-3 failed[0]=order-1", "?"),
        (", id = 'done'", "w done[0]=order-3 failed[0]=order-1", "3"),
        ("", "w done[0]=order-3; w failed[0]=order-1", "3 1 ?"),
        ("", "w key=order-3 value.id=order-3; w key=order-1 value.id=null", "3 1 ?"),
        ("", "w {record}[0]=order-3 {record}[1]=FAILED {record}[2]=order-1", "3 1 ?"),
        ("", "w key=order-3 value=1", "3"),
        ("", "w {record}[0]=order-3 {record}[1]=order-3", "3 3"),
        ("", "w lines[0].id=order-3 lines[1].id=order-3 lines[1].sku=desk", "3 3 ?"),
        (", id = 'typo'", "w id=order-3", "?"),
        (", id = 'order_no'", "w cents=1 orderNo=3", "3"),
        ("", "w cents=1 orderNo=3", "?"),
        ("", "w customer=key-1", "?"),
        ("", "w id=order-3 previous=order-2", "?"),
        ("", "w {record}=order-0..order-3", "?"),
        ("", "w id=order-3 sku=lamp; w id=order-3 sku=desk", "3 3 ?"),
        ("", "w {*}=INFO {record}=order-1; w {*}=FEHLER {record}=order-2", "1 2 ?"),
        ("", "w/1 id=order-1; w/1 id=order-1", "1"),
        ("", "4 malformed; 5 malformed; w id=malformed; w id=malformed", ""),
        ("", "4 malformed; w id=malformed; 5 malformed; w id=malformed", "4"),
        ("", "4 malformed; w text=malformed; w text=malformed", "?"),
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

#[test]
fn the_record_of_a_real_producer_has_only_the_ids_that_the_contract_lists() {
    let outcome = |lines: &str, write: &str| {
        let plan = plan(&format!("effect = {{ line = '{{record}}' }}\n{lines}"));
        assert!(!plan.has_contract("billing"));
        let events = fold(&plan, None, &format!("5 foreign; 7 foreign; {write}"));
        String::from_iter(events.into_iter().filter_map(|event| match event {
            ProgramEvent::Observed { of, .. } => Some(of.offset.to_string()),
            ProgramEvent::Uncertain { reason, .. } => Some(reason.to_string()),
            _ => None,
        }))
    };
    for (write, line) in [
        ("w customer=key-1 id=order-7", r#"ids."topic orders" = ["value.id"]"#),
        ("w {record}=7", r#"short-ids."topic orders" = ["value.n"]"#),
    ] {
        assert!(outcome("", write).ends_with(&format!(" {line}")), "{}", outcome("", write));
        assert_eq!(outcome(&format!("[contract.billing]\n{line}"), write), "7");
    }
    let misspelt =
        outcome("[contract.billing]\nids.'topic orders' = ['value.idd']", "w id=order-7");
    assert!(misspelt.contains("lists `value.idd`, but"), "{misspelt}");
}

#[test]
fn a_send_that_a_serial_run_aborts_is_no_output_and_a_question() {
    let once: Program = |i, _| format!("topic~bills value.id=order-{i}");
    let retries: Program = |i, now| {
        let send = format!("topic~bills value.id=order-{i};");
        format!("aborted {send} @1;").repeat(now as usize % 3) + &send
    };
    let contract = proposal(&plan(""), retries).contract;
    assert_eq!(contract, proposal(&plan(""), once).contract);
    assert_eq!(spec(&contract, once).setup.untested, []);
    assert!(
        spec(&contract, retries).setup.untested[0]
            .answer
            .contains("aborted records in topic bills")
    );
    let gives_up: Program =
        |i, _| format!("{}topic~bills value.id=order-{i}", if i == 1 { "aborted " } else { "" });
    assert!(spec(&contract, gives_up).setup.breach.is_some());
}

#[test]
fn a_contract_with_an_effect_lists_short_ids() {
    let short_ids = |keys| Vec::from_iter(proposal(&plan(keys), CHARGE).contract.short_ids);
    assert_eq!(short_ids(""), []);
    assert_eq!(
        short_ids("effect = { line = '{record}' }"),
        [("shop".into(), vec!["value.n".into()])]
    );
}

#[test]
fn another_program_undoes_work_unless_it_writes_last_in_the_serial_run_too() {
    let reset = "@other; table/1 id=order-1 status=new";
    let last: Program = |number, _| format!("table/{number} id=order-{number} status=paid");
    let first: Program = |number, _| {
        format!(
            "table/{number} id=order-{number} status=paid; @other; table/{number} id=order-{number} status=sent; @1"
        )
    };
    let is_undone = |program: Program| {
        let spec = Arc::new(spec(&proposal(&plan(""), program).contract, program));
        let events = fold(&plan(""), Some(&spec), &(steps(program, &[0, 1, 2, 3], 0) + reset));
        events.iter().any(|event| matches!(event, ProgramEvent::Retracted { .. }))
    };
    assert!(is_undone(last) && !is_undone(first));
}
