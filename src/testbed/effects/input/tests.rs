//! Tests of declared input, with declarations before and after their effects.

use retrial_plan::Effects;

use super::*;

/// An input, and its events so far as text.
struct Input(InputTracker, Vec<String>);

fn effects(observable: Observable, id: Option<&str>) -> Effects {
    Effects(vec![EffectPlan { observable, id: id.map(str::to_owned), is_alternative: false }])
}

fn query() -> Observable {
    Observable::Rows { query: "select".into(), database: "db".into() }
}

fn seen() -> Sighting {
    Sighting { by: "connector".into(), event: EventId::default() }
}

fn process(start: u32) -> Process {
    Process { machine: "connector".into(), start }
}

impl Input {
    fn with(accepted: Effects, effect: Effects) -> Self {
        let plan = InputPlan { of: "connector".into(), accepted, effect, via: Effects::default() };
        Input(InputTracker::new("orders", &plan, vec!["connector".into()]).unwrap(), Vec::new())
    }

    fn new(line: &str) -> Self {
        let topic = effects(Observable::Topic("out".into()), None);
        Input::with(effects(Observable::Line(line.into()), None), topic)
    }

    fn note(&mut self, events: InputEvents) -> &mut Self {
        self.1.extend(events.into_iter().map(|(_, event)| match event {
            ProgramEvent::Accepted { request, id, .. } => format!("{request}={id}"),
            ProgramEvent::Reached { request, .. } => format!("+{request}"),
            ProgramEvent::Withdrawn { request, .. } => format!("-{request}"),
            other => panic!("{other:?}"),
        }));
        self
    }

    fn prints(&mut self, line: &str) -> &mut Self {
        let events = self.0.on_line(&process(1), EventId::default(), line);
        self.note(events)
    }

    fn sends(&mut self, value: &str) -> &mut Self {
        let record = "connector#0".parse().unwrap();
        let events = self.0.on_send(&seen(), &record, "out", [b"", value.as_bytes()]);
        self.note(events)
    }

    fn has_rows(&mut self, index: usize, rows: &[&str]) -> &mut Self {
        let rows = rows.iter().map(ToString::to_string).collect();
        let events = self.0.on_rows(index, &"db".into(), rows, false, |_, _| seen());
        self.note(events)
    }

    #[track_caller]
    fn gives(&self, events: &str) {
        assert_eq!((self.1.join(" ").as_str(), self.0.finish()), (events, None));
    }

    #[track_caller]
    fn is_uncertain(&self, why: &str) {
        let end = format!("{:?}", self.0.finish());
        assert!(end.contains(why), "{end}");
    }
}

#[test]
fn an_item_may_be_declared_before_or_after_its_effects_and_again() {
    let mut input = Input::new("accepted {record}");
    input.prints("accepted order-1").sends(r#"{"id": "order-1"}"#);
    input.sends("invoice-order-2.pdf").sends("order-2").sends("order-22");
    input.prints("accepted order-2").prints("accepted order-2").prints("accepted order-3");
    input.gives("0=order-1 +0 1=order-2 +1 +1 2=order-3");
}

#[test]
fn a_batch_is_attributed_as_its_ids_become_known() {
    let mut input = Input::new("accepted {records}");
    input.sends(r#"{"ids": [4, 5, 6], "total": 7}"#).prints("accepted 4").prints("accepted []");
    input.prints("accepted 5, 6, 7").gives("0=4 1=5 2=6 3=7 +0 +1 +2");
}

#[test]
fn an_effect_that_a_later_id_explains_as_well_is_uncertain() {
    let mut input = Input::new("accepted {record}");
    input.prints("accepted order-1").sends(r#"{"new": "order-2", "replaces": "order-1"}"#);
    input.prints("accepted order-2").is_uncertain("can be read in several ways");
}

#[test]
fn a_declaration_is_never_guessed() {
    let uncertain = |pattern, lines: &[&str], why| {
        let mut input = Input::new(pattern);
        lines.iter().for_each(|line| _ = input.prints(line));
        input.is_uncertain(why);
    };
    uncertain("accepted {record}", &["took order-1"], "no item was declared");
    uncertain("accepted {record}", &["INFO accepted order-1"], "matches in part");
    uncertain("accepted {record}", &["accepted order-1 at 12"], "neither one id");
    uncertain("accepted {records}", &["accepted order-1..order-9"], "neither one id");
    uncertain("accepted {record}", &["accepted a.csv:1", "accepted b.csv:1"], "another label");
    uncertain("{*} accepted {record}", &["not accepted order-1"], "may not mean");
}

#[test]
fn lines_that_may_be_left_in_a_buffer_are_uncertain() {
    let after = |start, rests: &[&str], sent| {
        let mut input = Input::new("accepted {record}");
        input.prints("accepted order-1").sends(sent).0.on_end(&process(start), rests);
        input
    };
    after(1, &[], "order-2").gives("0=order-1");
    after(2, &[], "order-1").gives("0=order-1 +0");
    after(2, &[], "order-2").is_uncertain("output buffer");
    after(1, &["acc"], "order-2").is_uncertain("output buffer");
    after(1, &["accepted order-2"], "order-1").is_uncertain("is torn");
}

#[test]
fn a_process_that_never_declared_is_no_doubt_if_another_of_its_program_flushes() {
    let after = |noise: &str| {
        let mut input = Input::new("accepted {record}");
        input.prints(noise).prints("accepted order-1").sends("order-2").prints("accepted order-2");
        input.sends("order-3").0.on_end(&process(2), &[]);
        input
    };
    assert!(after("starting").0.finish().is_none());
    after(&"x".repeat(4096)).is_uncertain("output buffer");
}

#[test]
fn rows_declare_items_and_are_their_effects() {
    let mut input = Input::with(effects(query(), Some("name")), effects(query(), None));
    input.has_rows(0, &[]).has_rows(1, &[r#"{"name": "old-1", "n": 1}"#]);
    input.has_rows(0, &["order-1", "order-2 new"]).has_rows(0, &["order-2 new"]);
    input.has_rows(1, &[r#"{"name": "order-1", "n": 1}"#, r#"{"name": "order-2", "n": 1}"#]);
    // An update is neither another effect nor another item.
    input.has_rows(0, &["order-2 paid"]).has_rows(1, &[r#"{"name": "order-2", "n": 2}"#]);
    input.has_rows(0, &[]).gives("0=order-1 +0 -0 1=order-2 +1 -1");
}

#[test]
fn a_serial_id_whose_row_returns_may_be_of_another_request() {
    let returns = |id: &str| {
        let effect = effects(query(), Some("id"));
        let mut input = Input(InputTracker::of_hops("orders", effect.iter()).unwrap(), Vec::new());
        let row = format!(r#"{{"id": "{id}"}}"#);
        input.has_rows(0, &[]).has_rows(0, &[&row]);
        let events = input.0.accept(vec![id.to_owned()], &seen());
        input.note(events).has_rows(0, &[]).gives(&format!("0={id} +0 -0"));
        input.has_rows(0, &[&row]);
        input
    };
    returns("1").is_uncertain("a later one may be of another request");
    let ulid = "01JGFJJZ000000000000000000";
    returns(ulid).gives(&format!("0={ulid} +0 -0 +0"));
}
