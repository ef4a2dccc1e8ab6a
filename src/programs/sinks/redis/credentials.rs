//! Makes `AUTH` and `HELLO … AUTH` succeed, by replacing their credentials with those of the default user.

use retrial_plan::ServerPlan;

use super::{dialogue::words, session::encode};

/// Returns what the server gets for a command that logs in; `None` for any other, or if the scenario defines users.
pub(super) fn replace(server: &ServerPlan, command: &[u8]) -> Option<Vec<u8>> {
    let mut words = words(command);
    let is = |index: usize, word: &[u8]| {
        words.get(index).is_some_and(|it| it.eq_ignore_ascii_case(word))
    };
    let given = if is(0, b"auth") && matches!(words.len(), 2 | 3) {
        1..words.len()
    } else {
        // `SETNAME name` may come first.
        let at = [2, 4]
            .into_iter()
            .find(|at| is(0, b"hello") && is(*at, b"auth") && at + 2 < words.len())?;
        at + 1..at + 3
    };
    if ["user", "aclfile"].iter().any(|it| server.config.contains_key(*it)) {
        return None;
    }
    // Without `requirepass`, the default user takes any password.
    let password = server.config.get("requirepass").map_or("", String::as_str);
    words.splice(given, ["default", password].map(str::as_bytes));
    Some(encode(&words))
}
