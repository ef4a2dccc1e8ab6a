//! Finds the verb and the first table of SQL statements.

use std::sync::{Arc, LazyLock};

use regex::Regex;

/// A comment, a literal, a name or a punctuation mark.
static POSTGRES_TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    let token = r#"(?s)--[^\n]*|/\*.*?\*/|[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|\$[a-zA-Z_]*\$.*?\$[a-zA-Z_]*\$|(?:"[^"]*"|[0-9a-zA-Z_.[^\x00-\x7f]])+|[();]"#;
    Regex::new(token).expect("it is valid")
});

/// The content of a comment that begins with `/*!` is executed. Double quotes may enclose a name or a literal.
static MYSQL_TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    let token = r#"(?s)(?:--[ \t]|#)[^\n]*|/\*![0-9]*|/\*.*?\*/|'(?:[^'\\]|\\.)*'|(?:`[^`]*`|"(?:[^"\\]|\\.)*"|[0-9a-zA-Z_.$[^\x00-\x7f]])+|[();]"#;
    Regex::new(token).expect("it is valid")
});

const WRITES: [&str; 4] = ["insert", "update", "delete", "merge"];

/// The words between a verb and its table.
const MODIFIERS: [&str; 5] = ["into", "from", "only", "ignore", "low_priority"];

/// What a statement does, from the least to the most telling.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Verb {
    Setting,
    Begin,
    Rollback,
    Commit,
    Other,
    /// `COPY FROM`, `LOAD DATA`, or a procedure, which is presumed to write.
    Bulk,
    Write,
}

#[derive(Clone)]
pub(crate) struct Sql {
    pub verb: Verb,
    /// `INSERT outbox`.
    pub name: Arc<str>,
}

impl Sql {
    pub fn writes(&self) -> bool {
        self.verb >= Verb::Bulk
    }

    /// True for an `UPDATE` or a `DELETE`, which may succeed without changing a row.
    pub fn is_update(&self) -> bool {
        self.name.starts_with("UPDATE ") || self.name.starts_with("DELETE ")
    }
}

/// The rules for quotes and comments.
#[derive(Clone, Copy)]
pub(crate) enum Dialect {
    Postgres,
    Mysql,
}

impl Dialect {
    /// Returns the words, qualified names, parentheses and semicolons of a text.
    pub fn tokens(self, text: &str) -> Vec<&str> {
        let token = match self {
            Dialect::Postgres => &POSTGRES_TOKEN,
            Dialect::Mysql => &MYSQL_TOKEN,
        };
        let tokens = token.find_iter(text).map(|it| it.as_str());
        tokens.filter(|it| !it.starts_with(['-', '/', '$', '#']) && !it.ends_with('\'')).collect()
    }

    /// Describes each statement of a query. A mistake here can only misname a request or misplace a fault.
    pub fn parse(self, query: &[u8]) -> Vec<Sql> {
        let text = String::from_utf8_lossy(query).to_ascii_lowercase();
        self.tokens(&text).split(|it| *it == ";").filter_map(describe).collect()
    }
}

fn describe(tokens: &[&str]) -> Option<Sql> {
    let mut start = tokens.iter().position(|it| *it != "(")?;
    if tokens[start] == "with" {
        // The parenthesis tells a statement from `FOR UPDATE`.
        let write =
            tokens.windows(2).position(|it| matches!(it[0], "(" | ")") && WRITES.contains(&it[1]));
        start = write
            .map(|at| at + 1)
            .or_else(|| tokens.iter().position(|it| *it == "select"))
            .unwrap_or(start);
    }
    let (word, rest) = tokens[start..].split_first()?;
    let target = rest.iter().copied().find(|it| !MODIFIERS.contains(it));
    let (verb, table) = match *word {
        _ if WRITES.contains(word) => (Verb::Write, target),
        "replace" => (Verb::Write, target),
        "load" if rest.contains(&"infile") => {
            (Verb::Bulk, rest.iter().copied().skip_while(|it| *it != "table").nth(1))
        }
        "call" => (Verb::Bulk, target),
        "copy" if rest.contains(&"stdin") => (Verb::Bulk, target),
        "select" => (Verb::Other, source(rest)),
        "begin" | "start" => (Verb::Begin, None),
        "commit" | "end" => (Verb::Commit, None),
        "rollback" | "abort" if !rest.contains(&"to") => (Verb::Rollback, None),
        "set" | "use" | "show" | "reset" | "discard" | "prepare" | "deallocate" => {
            (Verb::Setting, None)
        }
        _ => (Verb::Other, None),
    };
    let table =
        table.map(|it| format!(" {}", it.replace(['"', '`'], "").trim_start_matches("public.")));
    Some(Sql { verb, name: (word.to_ascii_uppercase() + &table.unwrap_or_default()).into() })
}

/// Returns the name after the outermost `FROM`. One in parentheses may be that of `extract(epoch from …)`.
fn source<'t>(tokens: &[&'t str]) -> Option<&'t str> {
    let mut depth = 0;
    let sources = tokens.windows(2).filter_map(|it| {
        depth += i32::from(it[0] == "(") - i32::from(it[0] == ")");
        (it[0] == "from" && !matches!(it[1], "(" | ")")).then_some((depth.max(0), it[1]))
    });
    sources.min_by_key(|(depth, _)| *depth).map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_statement_is_named_by_its_verb_and_table() {
        for (query, names) in [
            (
                r#"/* x; */ INSERT INTO "public"."outbox"(a) values ($1, 'b;c', E'\';d', $2)"#,
                "INSERT outbox",
            ),
            ("select extract(epoch from at) from orders for update", "SELECT orders"),
            ("with a as (select 1 from jobs for update) delete from only done", "DELETE done"),
            ("with a as (select 1 from jobs for update) select * from a", "SELECT jobs"),
            ("begin; do $$ a; b $$; select 1; commit;", "BEGIN, DO, SELECT, COMMIT"),
            ("-- ping", ""),
        ] {
            let found: Vec<_> = super::Dialect::Postgres
                .parse(query.as_bytes())
                .into_iter()
                .map(|it| it.name)
                .collect();
            assert_eq!(found.join(", "), names);
        }
    }
}
