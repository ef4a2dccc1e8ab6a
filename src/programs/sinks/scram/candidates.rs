//! Lists the words that may be a program's password, the likeliest first.
#![allow(clippy::disallowed_methods, reason = "these are the user's files")]

use std::{
    collections::{BTreeMap, VecDeque},
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};

use indexmap::IndexSet;
use percent_encoding::percent_decode_str;
use retrial_plan::{Action, Plan, expand_member};

/// The most candidates from the plan, and from files. Each takes milliseconds to test.
const MAX_CANDIDATES: usize = 2_000;
const MAX_PASSWORD_BYTES: usize = 256;

/// The limits on the directory entries that are examined, on one file, and on all files.
const MAX_ENTRIES: usize = 10_000;
const MAX_FILE_BYTES: u64 = 256 << 10;
const MAX_BYTES: u64 = 8 << 20;

/// The most lists that are cached.
const MAX_CACHED: usize = 64;

/// How many lines a password may be from a hint.
const NEAR: usize = 2;

const HINTS: [&str; 5] = ["pass", "pwd", "secret", "credential", "jaas"];

/// Directories of dependencies and of build results.
const FOREIGN: [&str; 6] =
    ["node_modules", "site-packages", "vendor", "venv", "target", "__pycache__"];

const CONFIGURATION: [&str; 12] =
    ["", "env", "properties", "yml", "yaml", "toml", "json", "ini", "conf", "config", "cfg", "xml"];
const SOURCE: [&str; 19] = [
    "py", "js", "mjs", "cjs", "ts", "go", "java", "kt", "scala", "rb", "cs", "rs", "php", "exs",
    "c", "cpp", "h", "sh", "txt",
];

/// From coarse to fine, since a password may contain any of them.
const SEPARATORS: [&str; 6] = ["\"", "'", "<>", " \t", " \t\"'`,;", " \t\"'`,;=:@/?&(){}[]<>\\"];

/// By directory and user.
type Cache = BTreeMap<(String, String), Arc<[String]>>;
static OF_FILES: Mutex<Cache> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Words(IndexSet<String>);

impl Words {
    fn add(&mut self, word: &str) {
        if self.0.len() < MAX_CANDIDATES && word.len() <= MAX_PASSWORD_BYTES {
            self.0.insert(word.to_owned());
            self.0.insert(percent_decode_str(word).decode_utf8_lossy().into_owned());
        }
    }

    fn add_line(&mut self, line: &str) {
        if self.0.len() >= MAX_CANDIDATES {
            return;
        }
        for url in line.split("://").skip(1) {
            let password = url.split_once(':').and_then(|it| it.1.split_once('@'));
            password.into_iter().for_each(|it| self.add(it.0));
        }
        // The default of a variable: ${PASSWORD:secret}, ${PASSWORD:-secret}.
        for variable in line.split("${").skip(1) {
            let default = variable.split_once(':').and_then(|it| it.1.rsplit_once('}'));
            default.into_iter().for_each(|it| self.add(it.0.trim_start_matches('-')));
        }
        for separators in SEPARATORS {
            for word in line.split(|it| separators.contains(it)) {
                self.add(word.trim());
                word.split_once(['=', ':']).into_iter().for_each(|it| self.add(it.1.trim()));
            }
        }
    }
}

/// Returns the passwords of `security.users`, and the words of all environments and command lines.
pub(super) fn of_plan(plan: &Plan, user: &str) -> Vec<String> {
    let mut programs = vec![(Some(&plan.setup.commands), &plan.setup.env)];
    programs.extend(plan.groups.values().map(|it| (it.program.as_ref(), &it.env)));
    programs.extend(plan.producers.values().map(|it| (it.program.as_ref(), &it.env)));
    programs.extend(plan.servers.values().map(|it| (it.program.as_ref(), &it.env)));
    programs.extend(plan.steps.iter().filter_map(|step| match &step.action {
        Action::Deploy { program, env, .. } => Some((program.as_ref(), env)),
        _ => None,
    }));
    let mut texts: IndexSet<_> = programs.iter().flat_map(|it| it.1.values()).cloned().collect();
    for group in plan.groups.values() {
        for (member, index) in group.members.iter().zip(1..) {
            texts.extend(group.env.values().map(|it| expand_member(it, member, index)));
        }
    }
    texts.extend(programs.iter().filter_map(|it| it.0).flatten().cloned());
    let users = &plan.security.users;
    // A whole value is subject to no limit, so that the remedy always works.
    let whole = users.get(user).into_iter().chain(users.values()).chain(&texts);
    let mut words = Words(whole.cloned().collect());
    texts.iter().flat_map(|it| it.lines()).for_each(|it| words.add_line(it));
    words.add(user);
    words.0.into_iter().collect()
}

/// Returns the words of the configuration and source files in a directory.
pub(super) fn of_files(directory: &str, user: &str) -> Arc<[String]> {
    let mut cache = OF_FILES.lock().unwrap_or_else(PoisonError::into_inner);
    if cache.len() == MAX_CACHED {
        cache.clear();
    }
    let entry = cache.entry((directory.to_owned(), user.to_owned()));
    Arc::clone(entry.or_insert_with(|| search(Path::new(directory), user)))
}

fn search(directory: &Path, user: &str) -> Arc<[String]> {
    let has_hint = |text: &str| {
        let text = text.to_ascii_lowercase();
        HINTS.iter().any(|it| text.contains(it))
    };
    let in_url = format!("//{user}:");
    let mut ranks: [Words; 5] = Default::default();
    for file in files(directory) {
        let bytes = fs::read(&file).unwrap_or_default();
        if bytes.contains(&0) {
            continue;
        }
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<_> = text.lines().map(|it| (it, has_hint(it), it.contains(user))).collect();
        for (at, &(line, is_hinted, _)) in lines.iter().enumerate() {
            let near = &lines[at.saturating_sub(NEAR)..lines.len().min(at + NEAR + 1)];
            let is_near_user = near.iter().any(|it| it.2);
            let signs = [
                line.contains(&in_url),
                is_hinted && is_near_user,
                // A mounted secret is a file of one line.
                is_hinted || (lines.len() == 1 && line.len() <= MAX_PASSWORD_BYTES),
                is_near_user || near.iter().any(|it| it.1),
            ];
            ranks[signs.iter().take_while(|it| !**it).count()].add_line(line);
        }
    }
    let all: IndexSet<_> = ranks.into_iter().flat_map(|it| it.0).collect();
    all.into_iter().take(MAX_CANDIDATES).collect()
}

/// Returns configuration before source, each by depth and name. Links and hidden directories are left alone.
fn files(root: &Path) -> Vec<PathBuf> {
    let (mut found, mut left) = (Vec::new(), MAX_ENTRIES);
    let mut directories = VecDeque::from([root.to_owned()]);
    while let Some(directory) = directories.pop_front() {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let mut entries: Vec<_> = entries.take(left + 1).collect();
        // A part of a listing would depend on the file system's order.
        let Some(rest) = left.checked_sub(entries.len()) else { continue };
        left = rest;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let Ok(metadata) = entry.metadata() else { continue };
            let name = entry.file_name().to_string_lossy().into_owned();
            let extension = name.rsplit_once('.').map_or("", |it| it.1);
            let is_source = SOURCE.contains(&extension);
            if metadata.is_dir() && !name.starts_with('.') && !FOREIGN.contains(&&*name) {
                directories.push_back(entry.path());
            } else if metadata.is_file()
                && metadata.len() <= MAX_FILE_BYTES
                && (is_source || CONFIGURATION.contains(&extension) || name.starts_with(".env"))
            {
                found.push((is_source, metadata.len(), entry.path()));
            }
        }
    }
    found.sort_by_key(|it| it.0);
    let within = found.into_iter().scan(0, |total, (_, size, path)| {
        *total += size;
        (*total <= MAX_BYTES).then_some(path)
    });
    within.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_found_in_the_usual_notations() {
        for line in [
            "URL=mongodb://app:p%40s%3As%2F%3D@db/shop?w=1",
            "  password: p@s:s/= # for tests",
            "password=${PASSWORD:-p@s:s/=}",
            r#"jaas=ScramLoginModule required username="app" password="p@s:s/=";"#,
            "connect('app', 'p@s:s/=')",
            "<password>p@s:s/=</password>",
            "migrate --password=p@s:s/= up",
        ] {
            let mut words = Words::default();
            words.add_line(line);
            assert!(words.0.contains("p@s:s/="), "{line}");
        }
    }

    #[test]
    fn a_word_near_a_hint_is_not_crowded_out() {
        let directory = tempfile::tempdir().unwrap();
        let filler: Vec<_> = (0..2 * MAX_CANDIDATES).map(|it| it.to_string()).collect();
        fs::write(directory.path().join("a.json"), filler.join("\n")).unwrap();
        fs::write(directory.path().join("z.py"), "login(\n'alice',\n'pencil')").unwrap();
        let found = search(directory.path(), "alice");
        assert_eq!(found.len(), MAX_CANDIDATES);
        assert!(found.contains(&"pencil".to_owned()));
    }
}
