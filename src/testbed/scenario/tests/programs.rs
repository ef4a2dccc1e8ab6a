//! Tests real programs in scenario files, and the keys that cannot be combined with them.

use std::sync::Arc;

use retrial_plan::Plan;

use super::load;

#[test]
fn keys_of_simulated_clients_are_rejected_for_a_real_program() {
    let found = load(
        r#"
scenario = 1
title = "what a file cannot say of a real program"
[topics.orders]
[producers.shop]
program = []
key = "k"
[groups.billing]
topics = ["orders"]
program = ["python3", "billing.py"]
effect = { line = "charged" }
config.enable.auto.commit = false
[groups.simulated]
topics = ["orders"]
effect = { topic = "invoices" }
[groups.paying]
topics = ["orders"]
program = ["python3", "billing.py"]
effect = { call = "POST http://payments/charges" }
[[step]]
at = "1s"
do = "stall"
node = "billing/1"
for = "1s"
"#,
    );
    let found = found.expect_err("nothing of this is possible").to_string();
    insta::assert_snapshot!(found);
}

/// Loads a file whose group `billing` runs a real program. `rest` continues the group's table.
fn with_program(rest: &str) -> Result<Arc<Plan>, String> {
    let text = format!(
        "scenario = 1\ntitle = \"t\"\n[topics.orders]\n[topics.dlq]\n\
         [groups.billing]\ntopics = [\"orders\"]\nprogram = [\"billing\"]\n{rest}"
    );
    load(&text).map(|scenario| scenario.plan).map_err(|problems| problems.to_string())
}

#[test]
fn a_group_has_a_list_of_effects() {
    let effects =
        r#"effect = [{ line = "ok {record}", id = "n" }, { topic = "dlq", alternative = true }]"#;
    let plan = with_program(effects).unwrap();
    let alternatives = plan.groups["billing"].effect.iter().map(|effect| effect.is_alternative);
    assert_eq!(alternatives.collect::<Vec<_>>(), [false, true]);
    assert!(crate::to_toml(&plan).contains(effects));
}

#[test]
fn effects_that_cannot_work_are_rejected() {
    for (effects, message) in [
        (r#"{ line = "ok {record}", topic = "dlq" }"#, "exactly one of"),
        (r#"[{ topic = "dlq", alternative = true }]"#, "must not be an alternative"),
        (r#"[{ topic = "dlq" }, { topic = "dlq" }]"#, "listed twice"),
        (r#"[{ topic = "dlq" }, { topic = "mails" }]"#, "`mails`"),
        (r#"[{ topic = "dlq", alternativ = true }]"#, "did you mean `alternative`"),
        (r#"{ topic = "dlq", id = "" }"#, "the name of a field"),
    ] {
        let problems = with_program(&format!("effect = {effects}")).unwrap_err();
        assert!(problems.contains(message), "{problems}");
    }
}

#[test]
fn steps_and_facts_know_the_sends_and_errors_of_a_real_member() {
    for event in ["sent", "acked", "failed", "transaction-committed"] {
        let step = format!(
            "[[step]]\nwhen = \"{event}\"\nof = \"billing/1\"\ndo = \"crash\"\nnode = \"billing/1\""
        );
        with_program(&step).unwrap();
    }
    for fact in [
        "\"acked\"",
        "\"retries\"",
        "\"error\"\nname = \"ProgramFailed\"",
        "\"error\"\nname = \"NoAnswer\"",
    ] {
        with_program(&format!("[[expect]]\nof = \"billing\"\nis = \"0\"\nfact = {fact}")).unwrap();
    }
}

#[test]
fn mistakes_in_servers_and_final_states_are_reported() {
    let found = load(
        r#"
scenario = 1
title = "what a file cannot say of a server"
[topics.orders]
[servers.orders]
program = ["ledger"]
config.verbose = true
[servers.cache]
kind = "redis"
init = "schema.sql"
names = ["localhost"]
config.port = 1
[servers.db]
[groups.billing]
topics = ["orders"]
program = ["python3", "billing.py"]
effect = { rows = "select id from invoices", in = "cache" }
[[expect]]
of = "cache"
result = "1"
[[expect]]
of = "billing"
query = "select 1"
"#,
    );
    insta::assert_snapshot!(found.expect_err("nothing of this is possible").to_string());
}

#[test]
fn mistakes_in_callers_are_reported() {
    let found = load(
        r#"
scenario = 1
title = "what a file cannot say of a caller"
[topics.orders]
[servers.shop]
program = ["shop"]
port = 8000
[callers.customer]
call = "POST http://shop/orders"
requests = 2
body = "{sample}"
headers."a b" = "1"
via = { line = "took {record}" }
effect = [{ topic = "orders" }, { topic = "invoices" }]
"#,
    );
    insta::assert_snapshot!(found.expect_err("nothing of this is possible").to_string());
}

#[test]
fn mistakes_in_services_host_names_and_inputs_are_reported() {
    let found = load(
        r#"
scenario = 1
title = "what a file cannot say of services, host names and inputs"
[topics.orders]
[services.payments]
names = ["localhost:8080", "billing-2:80"]
status = 99
[services.payments.routes]
"/charges" = {}
"GET /customers/{id}" = { fails = 2.0, headers.Content-Length = "1" }
"GET /customers/me" = {}
"GET /customers?id={id}" = {}
[services.billing]
[servers.Billing-1]
kind = "redis"
names = ["localhost:8080"]
[producers.shop]
topic = "orders"
records = 1
[groups.billing]
topics = ["orders"]
members = 2
program = ["billing"]
effect = [{ call = "POST http://localhost:8080/refunds" }]
[callers.customer]
call = "POST https://billing/orders"
requests = 1
effect = { topic = "orders" }
[inputs.files]
of = "shop"
accepted = { line = "accepted {offset}" }
effect = { topic = "orders" }
[inputs.polled]
of = "billing"
accepted = { topic = "orders" }
effect = []
"#,
    );
    insta::assert_snapshot!(found.expect_err("nothing of this is possible").to_string());
}
