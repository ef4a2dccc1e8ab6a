//! Runs a read-only query on a private copy of a database, within limits.

use std::{fmt, path::Path};

use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Error, ErrorCode, OpenFlags, Statement};

/// The limit on the size of a result, and of each value.
const MAX_RESULT_BYTES: usize = 16 << 20;

/// The limit on the instructions of SQLite's virtual machine for one query. Reading a row takes about ten.
const MAX_STEPS: i32 = 20_000_000;

/// The limit on memory is for the whole process.
const SETTINGS: &str = "pragma temp_store = memory; \
    pragma cell_size_check = on; pragma hard_heap_limit = 2000000000;";

/// The functions whose result depends on the host.
const UNREPEATABLE: [&str; 5] =
    ["random", "randomblob", "current_date", "current_time", "current_timestamp"];

const NOT_A_QUERY: &str = "it must be one `select` that reads neither the clock nor random numbers";

/// The names of a result's columns, and its rows as text. `None` is `NULL`.
pub type Rows = (Vec<String>, Vec<Vec<Option<String>>>);

/// Why a query has no result, with SQLite's message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum QueryError {
    /// The database lacks a table or a column, which the program may yet create.
    Missing(String),
    /// The files are damaged, or are no database.
    Unreadable(String),
    /// The query is wrong, or exceeds a limit.
    Invalid(String),
}

impl fmt::Display for QueryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Missing(message) | Self::Unreadable(message) | Self::Invalid(message)) = self;
        f.write_str(message)
    }
}

impl From<Error> for QueryError {
    fn from(error: Error) -> Self {
        let message = match &error {
            Error::SqlInputError { msg, .. } => msg.clone(),
            other => other.to_string(),
        };
        let is_missing =
            ["no such table", "no such column"].iter().any(|it| message.starts_with(it));
        match error.sqlite_error_code() {
            _ if is_missing => QueryError::Missing(message),
            _ if matches!(error, Error::MultipleStatement)
                || message.starts_with("not authorized") =>
            {
                QueryError::Invalid(NOT_A_QUERY.into())
            }
            Some(ErrorCode::OperationInterrupted) => {
                QueryError::Invalid(format!("it takes more than {MAX_STEPS} steps"))
            }
            Some(ErrorCode::Unknown | ErrorCode::TooBig) | None => QueryError::Invalid(message),
            Some(_) => QueryError::Unreadable(message),
        }
    }
}

/// A copy of a database.
pub struct Reader(Connection);

impl Reader {
    /// Opens a file that has neither a journal nor a write-ahead log.
    ///
    /// # Errors
    /// Fails if it is no database.
    pub fn open(path: &Path) -> Result<Self, QueryError> {
        let reader = Reader::connect(path).and_then(Reader::for_queries);
        reader.map_err(|error| QueryError::Unreadable(error.to_string()))
    }

    pub(crate) fn empty() -> Result<Self, Error> {
        Connection::open_in_memory().and_then(Reader::confine).and_then(Reader::for_queries)
    }

    pub(crate) fn connect(path: &Path) -> Result<Connection, Error> {
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        Connection::open_with_flags(path, flags).and_then(Reader::confine)
    }

    fn for_queries(mut connection: Connection) -> Result<Self, Error> {
        connection.authorizer(Some(authorise))?;
        Ok(Reader(connection))
    }

    /// Follows <https://www.sqlite.org/security.html>.
    fn confine(mut connection: Connection) -> Result<Connection, Error> {
        for (setting, value) in [
            (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true),
            (DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false),
            // Otherwise a misspelt column in double quotes is a string.
            (DbConfig::SQLITE_DBCONFIG_DQS_DML, false),
        ] {
            connection.set_db_config(setting, value)?;
        }
        connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
        connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, MAX_RESULT_BYTES as i32)?;
        connection.progress_handler(MAX_STEPS, Some(|| true))?;
        connection.execute_batch(SETTINGS)?;
        // This reads the schema.
        connection.execute_batch("pragma synchronous = off")?;
        Ok(connection)
    }

    /// Runs a query. Values are written as SQLite casts them to text.
    ///
    /// # Errors
    /// See [`QueryError`].
    pub fn query(&self, query: &str) -> Result<Rows, QueryError> {
        let mut statement = self.prepare(query)?;
        let columns: Vec<String> = statement.column_names().map(str::to_owned).collect();
        let mut found = statement.query([])?;
        let (mut rows, mut size) = (Vec::new(), 0);
        while let Some(row) = found.next()? {
            let mut values = Vec::with_capacity(columns.len());
            for column in 0..columns.len() {
                let value = self.text(row.get_ref(column)?)?;
                size += size_of_val(&value) + value.as_ref().map_or(0, String::len);
                if size > MAX_RESULT_BYTES {
                    return Err(QueryError::Invalid("its result is larger than 16 MiB".into()));
                }
                values.push(value);
            }
            rows.push(values);
        }
        Ok((columns, rows))
    }

    fn prepare(&self, query: &str) -> Result<Statement<'_>, QueryError> {
        // The authoriser does not see the arguments of the date functions.
        let reads_clock =
            ["'now'", "'localtime'"].iter().any(|it| query.to_lowercase().contains(it));
        let statement = (!reads_clock).then(|| self.0.prepare(query)).transpose()?;
        let is_query = |it: &Statement<'_>| it.readonly() && it.column_count() > 0;
        statement.filter(is_query).ok_or_else(|| QueryError::Invalid(NOT_A_QUERY.into()))
    }

    fn text(&self, value: ValueRef<'_>) -> Result<Option<String>, Error> {
        Ok(Some(match value {
            ValueRef::Null => return Ok(None),
            ValueRef::Integer(number) => number.to_string(),
            ValueRef::Real(number) => {
                self.0.query_row("select cast(?1 as text)", [number], |row| row.get(0))?
            }
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => String::from_utf8_lossy(bytes).into(),
        }))
    }
}

/// Denies what [`Statement::readonly`] does not cover. A pragma may act as soon as it is compiled.
fn authorise(AuthContext { action, .. }: AuthContext<'_>) -> Authorization {
    match action {
        // The full-text index uses it.
        AuthAction::Pragma { pragma_name: "data_version", .. } => Authorization::Allow,
        AuthAction::Pragma { .. } | AuthAction::Attach { .. } => Authorization::Deny,
        AuthAction::Function { function_name } if UNREPEATABLE.contains(&function_name) => {
            Authorization::Deny
        }
        _ => Authorization::Allow,
    }
}

/// Checks as much of a query as is possible without its tables.
///
/// # Errors
/// Returns the mistake, such as a syntax error.
pub fn check(query: &str) -> Result<(), QueryError> {
    let reader = Reader::empty().map_err(QueryError::from);
    match reader.and_then(|reader| reader.prepare(query).map(drop)) {
        Ok(()) | Err(QueryError::Missing(_)) => Ok(()),
        Err(error) => Err(error),
    }
}
