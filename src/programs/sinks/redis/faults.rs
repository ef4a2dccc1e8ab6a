//! Applies `fail-calls`. A command that has to fail is replaced by an unknown one, so it is Redis that keeps the replies in
//! order and aborts a transaction.

use std::{borrow::Cow, sync::LazyLock};

use regex::bytes::Regex;

use super::dialogue::name;
use crate::server::Server;

const UNKNOWN: &[u8] = b"_retrial_fail_calls\r\n";

static REJECTION: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"-ERR unknown command ._retrial_fail_calls[ -~]*").expect("it is valid")
});

/// Returns what the server gets for a command.
pub(super) fn on_command<'c>(server: &Server, command: &'c [u8]) -> &'c [u8] {
    // Redis accepts these while it loads its data.
    let name = name(command).filter(|it| &**it != "EXEC" && !it.starts_with("PUBLISH "));
    if name.is_some_and(|it| server.fails_call(&it)) { UNKNOWN } else { command }
}

/// Returns what the client gets for some replies. A rejection that is split between two reads stays an error of another text.
pub(super) fn on_replies(replies: &[u8]) -> Cow<'_, [u8]> {
    REJECTION.replace_all(replies, b"-LOADING Redis is loading the dataset in memory")
}
