//! What the binary log does not say about a table. `SHOW CREATE TABLE` has one line for each column and constraint, and
//! unlike `information_schema` it needs no temporary table.

use std::{collections::BTreeMap, io};

use super::session::{NO_TABLE, Session};
use super::table::Name;
use crate::relational::{shape::Rule, sql::Dialect};

#[derive(Default)]
pub(super) struct Definition {
    /// `None` if the table does not exist.
    pub engine: Option<String>,
    pub is_sequence: bool,
    pub foreign_keys: Vec<ForeignKey>,
    serial: Option<String>,
}

pub(super) struct ForeignKey {
    pub parent: Name,
    /// Each column, with the one that it refers to.
    pub columns: Vec<(String, String)>,
    pub on_delete: Option<Rule>,
    pub on_update: Option<Rule>,
}

impl Definition {
    fn parse(statement: &str, database: &str) -> Definition {
        let mut definition = Definition::default();
        let unquoted = |token: &&str| Name::parse(token, database).table;
        for line in statement.lines() {
            let tokens = Dialect::Mysql.tokens(line);
            match &tokens[..] {
                [")", "ENGINE", engine, options @ ..] => {
                    definition.engine = Some((*engine).to_owned());
                    definition.is_sequence = options.contains(&"SEQUENCE");
                }
                ["CONSTRAINT", _, "FOREIGN", "KEY", "(", rest @ ..] => {
                    let parts: Vec<_> = rest.split(|it| matches!(*it, "(" | ")")).collect();
                    let [own, [_, parent], referenced, rules] = parts[..] else { continue };
                    let rule = |event| match rules.windows(2).find(|it| it[0] == event)?[1] {
                        "CASCADE" => Some(Rule::Cascade),
                        "SET" => Some(Rule::SetNull),
                        _ => None,
                    };
                    definition.foreign_keys.push(ForeignKey {
                        parent: Name::parse(parent, database),
                        columns: own
                            .iter()
                            .map(unquoted)
                            .zip(referenced.iter().map(unquoted))
                            .collect(),
                        on_delete: rule("DELETE"),
                        on_update: rule("UPDATE"),
                    });
                }
                [column, rest @ ..] if rest.contains(&"AUTO_INCREMENT") => {
                    definition.serial = Some(unquoted(column))
                }
                _ => {}
            }
        }
        definition
    }
}

/// The tables that have been described since the last DDL statement.
#[derive(Default)]
pub(super) struct Definitions(pub BTreeMap<Name, Definition>);

impl Definitions {
    /// Describes a table and all that it refers to.
    pub async fn load(&mut self, session: &mut Session, name: &Name) -> io::Result<()> {
        let mut due = vec![name.clone()];
        while let Some(name) = due.pop() {
            if self.0.contains_key(&name) {
                continue;
            }
            let query = format!(
                "set statement sql_mode = '', lock_wait_timeout = 10 for show create table {}",
                name.sql()
            );
            let definition = match session.query(&query).await? {
                Err(error) if error.code == NO_TABLE => Definition::default(),
                result => Definition::parse(&result?.to_lines(), &name.database),
            };
            due.extend(definition.foreign_keys.iter().map(|it| it.parent.clone()));
            self.0.insert(name, definition);
        }
        Ok(())
    }

    /// True if `AUTO_INCREMENT` fills a column, or one that it refers to.
    pub fn is_serial(&self, table: &Name, column: &String) -> bool {
        let chain =
            std::iter::successors(self.0.get(table).map(|it| (it, column)), |(table, column)| {
                table.foreign_keys.iter().find_map(|key| {
                    Some((
                        self.0.get(&key.parent)?,
                        &key.columns.iter().find(|it| it.0 == **column)?.1,
                    ))
                })
            });
        // Foreign keys may form a cycle.
        chain.take(self.0.len() + 1).any(|(table, column)| table.serial.as_ref() == Some(column))
    }
}
