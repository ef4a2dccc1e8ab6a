//! Damages the correct history of a generated program, and compares the verdict with that of a naive reference. The reference
//! counts equal texts. It knows no ids, templates or ledgers.

use proptest::prelude::*;

use retrial_history::ProgramEvent;

use super::{fold, judge_with, plan};

const RECORDS: u64 = 4;

/// One output that every record causes. Its index is a part of the name of its destination.
#[derive(Clone, Copy, Debug)]
struct Kind {
    is_row: bool,
    is_waived: bool,
}

/// One write of a history.
#[derive(Clone, PartialEq, Debug)]
struct Written {
    kind: usize,
    id: String,
    state: String,
    /// It depends on the record, and is no copy of a field.
    total: String,
    /// The contract masks it.
    at: String,
}

#[derive(Clone, Copy, Debug)]
enum Damage {
    Drop,
    Repeat,
    /// Changes this field.
    Alter(usize),
    /// Exchanges this field with that of another write.
    Swap(usize, usize),
    /// Replaces the write with a dead letter, which is whole or lacks a field.
    Divert {
        is_whole: bool,
    },
}

impl Written {
    fn new(kind: usize, record: u64, now: u64) -> Self {
        let (id, total) = (format!("order-{record}"), (17 + 3 * record).to_string());
        Written { kind, id, state: "paid".into(), total, at: now.to_string() }
    }

    fn field(&mut self, index: usize) -> &mut String {
        [&mut self.id, &mut self.state, &mut self.total, &mut self.at]
            .into_iter()
            .nth(index)
            .unwrap()
    }

    /// A row has a generated key, so a repeated insert is a second row.
    fn step(&self, kinds: &[Kind], row: u64) -> String {
        let Written { kind, id, state, total, at } = self;
        let key = if kinds[*kind].is_row { format!("/{row}") } else { String::new() };
        format!("out{kind}{key} id={id} state={state} total={total} at={at};")
    }
}

/// Returns the records that are lost, whether anything is there twice, and whether other content is beside it.
fn reference(kinds: &[Kind], history: &[Written], excused: &[u64]) -> (Vec<u64>, bool, bool) {
    let masked = |written: &Written| Written { at: String::new(), ..written.clone() };
    let (mut lost, mut has_excess, mut has_other) = (Vec::new(), false, false);
    for record in 0..RECORDS {
        for kind in (0..kinds.len()).filter(|kind| !kinds[*kind].is_waived) {
            let owed = masked(&Written::new(kind, record, 0));
            let own: Vec<_> = history
                .iter()
                .map(masked)
                .filter(|it| (it.kind, &it.id) == (kind, &owed.id))
                .collect();
            let equal = own.iter().filter(|written| **written == owed).count();
            has_excess |= equal > 1;
            has_other |= equal > 0 && own.len() > equal;
            lost.extend((!own.contains(&owed) && !excused.contains(&record)).then_some(record));
        }
    }
    lost.dedup();
    (lost, has_excess, has_other)
}

fn damage() -> impl Strategy<Value = Damage> {
    prop_oneof![
        Just(Damage::Drop),
        Just(Damage::Repeat),
        (0..4_usize).prop_map(Damage::Alter),
        (0..4_usize, 0..12_usize).prop_map(|(field, other)| Damage::Swap(field, other)),
        any::<bool>().prop_map(|is_whole| Damage::Divert { is_whole }),
    ]
}

proptest! {
    #[test]
    fn a_hand_written_entry_counts_each_element_for_its_own_record(
        batches in prop::collection::vec(prop::sample::subsequence(Vec::from_iter(0..RECORDS), 1..4).prop_shuffle(), 0..6),
        (prefix, id) in prop::sample::select(&[("order-", ""), ("", ", id = 'order'")][..]),
        cents in 0..RECORDS,
    ) {
        let element = |(index, record)| format!(" rows[{index}].order={prefix}{record} rows[{index}].cents={cents}");
        let writes = batches.iter().map(|batch| format!("POST size={}{};", batch.len(), String::from_iter(batch.iter().enumerate().map(element))));
        let plan = plan(&format!("effect = {{ line = '{{record}}'{id} }}"));
        let mut counted = Vec::new();
        for event in fold(&plan, None, &format!("0;1;2;3;{}", String::from_iter(writes))) {
            match event {
                ProgramEvent::Observed { of, .. } => counted.push(of.offset.0 as u64),
                ProgramEvent::Uncertain { reason, .. } => prop_assert!(false, "{}", reason),
                _ => {}
            }
        }
        prop_assert_eq!(counted, batches.concat());
    }

    #[test]
    fn damage_changes_the_verdict_unless_the_contract_permits_it(
        kinds in prop::collection::vec(any::<(bool, bool)>(), 1..4),
        damages in prop::collection::vec((0..12_usize, damage()), 0..3),
        order in Just(Vec::from_iter(0..RECORDS)).prop_shuffle(),
        (has_fault, is_permitted) in any::<(bool, bool)>(),
    ) {
        let kinds = kinds.iter().enumerate().map(|(index, &(is_row, is_waived))| Kind { is_row, is_waived: is_waived && index > 0 });
        let kinds: &[Kind] = &kinds.collect::<Vec<_>>();
        let outputs = |record, now| (0..kinds.len()).map(move |kind| Written::new(kind, record, now));
        let program = |record, now| outputs(record, now).map(|it| it.step(kinds, record)).collect();

        let mut history: Vec<_> = order.iter().flat_map(|record| outputs(*record, 700 + record)).collect();
        let (mut letters, mut whole) = (String::new(), Vec::new());
        for (at, damage) in damages {
            let (at, length) = (at % history.len(), history.len());
            match damage {
                Damage::Drop => drop(history.remove(at)),
                Damage::Repeat => history.push(history[at].clone()),
                Damage::Alter(field) => *history[at].field(field) = "wrong".into(),
                Damage::Swap(field, other) => {
                    let own = history[at].field(field).clone();
                    *history[at].field(field) = std::mem::replace(history[other % length].field(field), own);
                }
                Damage::Divert { is_whole } => {
                    let Some(record) = history.remove(at).id.strip_prefix("order-").map(|it| it.parse().unwrap()) else { continue };
                    letters += &format!("dlq id=order-{record} n={record} {};", if is_whole { "sku=lamp" } else { "" });
                    whole.extend(is_whole.then_some::<u64>(record));
                }
            }
        }

        let waivers = (0..kinds.len()).filter(|kind| kinds[*kind].is_waived).map(|kind| format!("waive.out{kind} = 'a test'\n"));
        let lines = waivers.collect::<String>() + if is_permitted { super::PERMITS_DLQ } else { "" };
        let writes: String = history.iter().zip(0..).map(|(written, row)| written.step(kinds, row)).collect();
        let steps = format!("0;1;2;3;{};{writes}{letters}", if has_fault { "fault" } else { "" });
        let verdict = judge_with(&lines, program, &[], &steps);

        let (lost, has_excess, has_other) = reference(kinds, &history, if has_fault && is_permitted { &whole } else { &[] });
        // An output with the id of no record is unexpected.
        let has_stray = history.iter().any(|it| it.id == "wrong" && !kinds[it.kind].is_waived);
        prop_assert_eq!(verdict.contains("twice") || verdict.contains("Excess"), has_excess, "{}", &verdict);
        prop_assert_eq!(verdict.contains("Unexpected"), has_other || has_stray, "{}", &verdict);
        let reported: Vec<_> = (0..RECORDS).filter(|record| verdict.contains(&format!("lost {record}"))).collect();
        if verdict.contains("permit.") {
            // A proposed alternative turns a loss into a question, and never into a pass.
            prop_assert!(!is_permitted && !whole.is_empty() && reported.iter().all(|it| lost.contains(it)), "{}", verdict);
        } else {
            prop_assert_eq!(reported, lost, "{}", verdict);
        }
    }
}
