//! Recognises `retrial check app.py`, which lacks the `--` before its program, and suggests the line that was meant.

use std::{env, ffi::OsString, os::unix::fs::PermissionsExt, path::Path};

use anyhow::bail;
use retrial_report::quoted;
use retrial_scenario::Scenario;

use super::args;

/// The command that runs a file, by its extension.
const RUNTIMES: [(&[&str], &str); 7] = [
    (&["py"], "python3 "),
    (&["js", "mjs", "cjs", "ts"], "node "),
    (&["jar"], "java -jar "),
    (&["rb"], "ruby "),
    (&["php"], "php "),
    (&["dll"], "dotnet "),
    (&["sh"], "bash "),
];

/// Fails if a command line of `check` has a program in the place of a scenario. It precedes clap, which would reject the
/// program's own arguments.
pub(super) fn require(words: &[OsString]) -> anyhow::Result<()> {
    let words: Vec<_> = words.iter().skip(1).map(|it| it.to_string_lossy()).collect();
    if words.iter().any(|it| ["--", "--help", "-h"].contains(&&**it)) {
        return Ok(());
    }
    let top = args::command();
    let check = top.find_subcommand("check").expect("it is a command");
    // The flags of `check` stay before the separator, wherever they are.
    let (mut flags, mut others) = (String::new(), Vec::new());
    let mut rest = words.iter().map(|it| &**it);
    while let Some(word) = rest.next() {
        let name = word.strip_prefix("--").and_then(|it| it.split('=').next());
        let mut known = top.get_arguments().chain(check.get_arguments());
        let Some(flag) = known.find(|it| name.is_some() && it.get_long() == name) else {
            others.push(word);
            continue;
        };
        flags += &format!(" {}", quoted(word));
        if flag.get_action().takes_values() && !word.contains('=') {
            flags.extend(rest.next().map(|value| format!(" {}", quoted(value))));
        }
    }
    let ["check", first, ..] = others[..] else { return Ok(()) };
    let Some(start) = start_of(first) else { return Ok(()) };
    let program: Vec<_> = others[1..].iter().map(|it| quoted(it)).collect();
    bail!(
        "{first} is not a scenario\n  = help: a program goes after `--`: retrial check{flags} -- {start}{}",
        program.join(" ")
    )
}

/// Returns what has to precede this word to make it a command; `None` if it is no program.
#[allow(clippy::disallowed_methods, reason = "the user's PATH, outside any trial")]
fn start_of(word: &str) -> Option<&'static str> {
    let file = Path::new(word);
    let extension = file.extension().and_then(|it| it.to_str()).unwrap_or_default();
    if extension == "toml" || is_scenario(file) {
        None
    } else if let Some((_, runtime)) = RUNTIMES.iter().find(|it| it.0.contains(&extension)) {
        Some(runtime)
    } else if is_executable(file) {
        Some(if word.contains('/') { "" } else { "./" })
    } else {
        let path = env::var_os("PATH")?;
        env::split_paths(&path).any(|it| is_executable(&it.join(file))).then_some("")
    }
}

fn is_scenario(file: &Path) -> bool {
    // Reading a pipe would empty it.
    let head =
        file.is_file().then(|| retrial_scenario::read_head(file, Scenario::MAX_BYTES as u64));
    let head = head.and_then(Result::ok).unwrap_or_default();
    let text = String::from_utf8_lossy(&head);
    text.lines().filter_map(|it| it.split_once('=')).any(|it| it.0.trim_end() == "scenario")
}

fn is_executable(file: &Path) -> bool {
    file.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
}
