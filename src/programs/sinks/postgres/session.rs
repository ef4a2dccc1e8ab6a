//! A client for PostgreSQL's simple query protocol, without authentication
//! (<https://www.postgresql.org/docs/current/protocol-flow.html>).
//!
//! The `postgres-protocol` crate is not used: for its authentication it brings in a dozen crates, and the operating
//! system's random numbers.

use std::io;

use bytes::{Buf as _, BufMut as _, Bytes};
use retrial_env::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};

use crate::relational::database::{MAX_RESULT_BYTES, QueryError};
use crate::view::Table;

const PROTOCOL_3_0: u32 = 3 << 16;

/// The settings of every session. A query must not change the database. Nor may it wait for a lock, whose holder may be
/// waiting for a response that is held back until the query has ended.
const OPTIONS: &str = "-c default_transaction_read_only=on -c default_transaction_isolation=repeatable\\ read \
    -c lock_timeout=1ms -c statement_timeout=10s -c log_min_messages=panic -c client_encoding=UTF8";

/// An open connection.
pub(super) struct Session(BufReader<Stream>);

impl Session {
    /// Logs in.
    ///
    /// # Errors
    /// Fails if the server rejects the session, as it does while it starts or recovers.
    pub async fn open(stream: Stream, user: &str, database: &str) -> io::Result<Session> {
        let mut body = PROTOCOL_3_0.to_be_bytes().to_vec();
        let name = ["application_name", "retrial"];
        for text in [["user", user], ["database", database], name, ["options", OPTIONS]].concat() {
            body.extend(text.bytes().chain([0]));
        }
        body.push(0);
        let mut session = Session(BufReader::new(stream));
        session.request(None, &body).await??;
        Ok(session)
    }

    /// Runs a query, and returns the result of its last statement.
    ///
    /// # Errors
    /// The outer error means that the session is unusable.
    pub async fn query(&mut self, query: &str) -> io::Result<Result<Table, QueryError>> {
        self.request(Some(b'Q'), &[query.as_bytes(), &[0]].concat()).await
    }

    /// Runs a query that is not expected to fail.
    pub async fn rows(&mut self, query: &str) -> io::Result<Table> {
        Ok(self.query(query).await??)
    }

    async fn request(
        &mut self,
        tag: Option<u8>,
        body: &[u8],
    ) -> io::Result<Result<Table, QueryError>> {
        let mut request = Vec::from_iter(tag);
        request.put_u32(u32::try_from(body.len() + 4).map_err(io::Error::other)?);
        request.extend(body);
        self.0.write_all(&request).await?;
        let mut result = Ok(Table::default());
        let mut size = 0;
        let is_login = tag.is_none();
        loop {
            let tag = self.0.read_u8().await?;
            let length = (self.0.read_u32().await? as usize).saturating_sub(4);
            size += length;
            if size > MAX_RESULT_BYTES && length > 1 {
                let mut rest = (&mut self.0).take(length as u64);
                tokio::io::copy(&mut rest, &mut tokio::io::sink()).await?;
                let message = format!("its result is larger than {} MiB", MAX_RESULT_BYTES >> 20);
                result = Err(QueryError { message, ..QueryError::default() });
                continue;
            }
            let mut body = vec![0; length];
            self.0.read_exact(&mut body).await?;
            let body = Bytes::from(body);
            match (tag, &mut result) {
                (b'Z', _) => return Ok(result),
                (b'E', _) if is_login => return Ok(Err(error(&body))),
                (b'E', _) => result = Err(error(&body)),
                (b'T', Ok(table)) => *table = Table { columns: columns(body)?, rows: Vec::new() },
                (b'D', Ok(table)) => table.rows.push(row(body)?),
                (b'R', _) if body[..] != [0; 4] => {
                    return Err(io::ErrorKind::PermissionDenied.into());
                }
                // The server would wait for the data of a COPY FROM STDIN.
                (b'G', _) => return Err(io::ErrorKind::InvalidInput.into()),
                _ => {}
            }
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn take(body: &mut Bytes, length: usize) -> io::Result<Bytes> {
    if length > body.len() {
        return Err(io::ErrorKind::InvalidData.into());
    }
    Ok(body.split_to(length))
}

/// Parses an `ErrorResponse`: fields that each begin with a letter and end with a zero.
fn error(body: &[u8]) -> QueryError {
    let field = |letter: &[u8]| {
        body.split(|byte| *byte == 0).find_map(|it| it.strip_prefix(letter)).map(text)
    };
    QueryError { code: field(b"C").unwrap_or_default(), message: field(b"M").unwrap_or_default() }
}

/// Parses a `RowDescription`, in which each name is followed by a zero and 18 bytes about its type.
fn columns(mut body: Bytes) -> io::Result<Vec<String>> {
    let names = (0..body.try_get_u16()?).map(|_| {
        let length = body.iter().take_while(|byte| **byte != 0).count();
        Ok(text(&take(&mut body, length + 19)?[..length]))
    });
    names.collect()
}

/// Parses a `DataRow`, in which `NULL` has the length -1.
fn row(mut body: Bytes) -> io::Result<Vec<Option<String>>> {
    let values = (0..body.try_get_u16()?).map(|_| {
        let Ok(length) = usize::try_from(body.try_get_i32()?) else { return Ok(None) };
        Ok(Some(text(&take(&mut body, length)?)))
    });
    values.collect()
}
