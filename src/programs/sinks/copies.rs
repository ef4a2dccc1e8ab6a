//! Copies the rows of an entity for each of its new ids: after `init` or, if there are any, after the set-up commands.

use retrial_plan::{Plan, ServerKind, ServerPlan, TextTemplate};

/// Linux limits one argument to 128 KiB, so a script is written in parts.
const PART_BYTES: usize = 60_000;
const FILE: &str = "/tmp/retrial-copies.sql";

/// Returns the script for each entry of `copies`. The ids are hexadecimal in it, so that they need no quoting.
pub(crate) fn scripts(server: &ServerPlan) -> impl Iterator<Item = String> {
    let script = match server.kind {
        Some(ServerKind::Postgres) => include_str!("postgres/copies.sql"),
        _ => include_str!("mysql/copies.sql"),
    };
    server.copies.iter().map(|(template, id)| {
        let template = TextTemplate(template.clone());
        let fresh = (0..ServerPlan::COPIES)
            .map(|pass| retrial_plan::payloads::render("", pass, 0, &template, &[]));
        let fresh: serde_json::Value = fresh.filter(|fresh| fresh != id).collect();
        let hex = |text: &str| text.bytes().map(|byte| format!("{byte:02x}")).collect::<String>();
        script.replace("{original}", &hex(id)).replace("{fresh}", &hex(&fresh.to_string()))
    })
}

/// Returns the shell commands that apply the `copies` of a plan's running servers.
pub fn copy_commands(plan: &Plan) -> Vec<String> {
    let quoted = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
    let mut commands = Vec::new();
    for (name, server) in plan.servers.iter().filter(|(_, server)| !server.copies.is_empty()) {
        let ([host, user, database], port) =
            ([name, server.user(), server.database()].map(quoted), server.port());
        let client = match server.kind {
            Some(ServerKind::Postgres) => {
                // A server that is not installed is reported when it is prepared.
                let psql = crate::postgres::find().unwrap_or_default().with_file_name("psql");
                format!(
                    "env -i {} -Xq -v ON_ERROR_STOP=1 -h {host} -p {port} -U {user} {database}",
                    quoted(&psql.to_string_lossy())
                )
            }
            _ => {
                format!(
                    "mariadb --no-defaults --skip-ssl --default-character-set=utf8mb4 -h {host} -P {port} -u {user} {database}"
                )
            }
        };
        for script in scripts(server) {
            let parts = script.as_bytes().chunks(PART_BYTES).map(String::from_utf8_lossy);
            commands.extend(parts.map(|part| format!("printf %s {} >>{FILE}", quoted(&part))));
            commands.push(format!("{client} <{FILE}; rm {FILE}"));
        }
    }
    commands
}
