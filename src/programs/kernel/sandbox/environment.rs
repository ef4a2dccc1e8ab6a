//! Builds a program's environment from only as much of the caller's as the program needs.
//!
//! Even a variable that nobody reads moves a program's stack and heap, and with them the order of its hash tables. So
//! `PATH` is constant, except for the directories that provide a command which the program names, on its command line
//! or in its shell scripts. All other commands are found through [`COMMANDS`], last.

use std::{
    collections::{BTreeMap, BTreeSet},
    env::{join_paths, split_paths},
    ffi::OsString,
    fs,
    io::Read as _,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use super::{
    mounts::Mount,
    packages::{Packages, VENV, relocate, relocate_os, rewritten_files},
};
use crate::{
    Program,
    machine_files::{HOME, INHERITED_VARIABLES},
};

/// The working directory of every program.
pub(super) const WORKDIR: &str = "/retrial/up3/up2/up1/workdir";

/// The parents of [`WORKDIR`], nearest first.
pub(super) const ANCESTORS: [&str; 3] =
    ["/retrial/up3/up2/up1", "/retrial/up3/up2", "/retrial/up3"];

/// Links to the commands in the rest of the caller's `PATH`.
pub(super) const COMMANDS: &str = "/retrial/bin";

/// The `PATH` of Docker and systemd.
const STANDARD_PATH: [&str; 6] =
    ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// The limits on the search for names: the bytes that are read of a script, and the words that are looked up.
const MAX_SCRIPT_BYTES: u64 = 64 << 10;
const MAX_WORDS: usize = 2_000;

/// The limit on the links in [`COMMANDS`].
const MAX_COMMANDS: usize = 2_000;

/// What a machine must provide for its program's environment to work.
#[derive(Default)]
pub(super) struct Tools {
    pub venv: Option<Packages>,
    /// The files that cover those of the virtual environment, by their paths in it.
    pub rewritten: Vec<(PathBuf, String)>,
    pub node_modules: Option<Packages>,
    /// The links in [`COMMANDS`], by name.
    pub commands: BTreeMap<OsString, PathBuf>,
    /// Paths of the host that the program refers to.
    pub needed: Vec<PathBuf>,
}

impl Tools {
    pub fn packages(&self) -> impl Iterator<Item = &Packages> {
        self.venv.iter().chain(&self.node_modules)
    }

    /// Makes the program's command and variables refer to the fixed paths of the packages.
    fn relocate(&mut self, program: &mut Program, source: &Path) {
        let aliases: Vec<Mount> = self.packages().flat_map(Packages::aliases).collect();
        if program.file.parent().is_some_and(|it| it.ends_with("bin") || it.ends_with(".bin")) {
            let file = source.join(&program.file);
            let moved = aliases.iter().find_map(|alias| alias.machine_path(&file));
            program.file = moved.unwrap_or_else(|| program.file.clone());
        }
        for argument in &mut program.arguments {
            *argument = relocate(argument, &aliases);
        }
        let values = program.environment.iter_mut().map(|(_, value)| value);
        for value in values.chain(self.commands.values_mut().map(PathBuf::as_mut_os_string)) {
            *value = relocate_os(value, &aliases);
        }
    }
}

/// The names that a program uses, and where the caller finds them.
struct Search<'a> {
    source: &'a Path,
    /// The caller's `PATH`.
    path: Vec<PathBuf>,
    words: BTreeSet<String>,
    /// The commands among the words, each with the entry of `path` that provides it.
    commands: Vec<(String, PathBuf)>,
    /// The executables among the words, and the files that they link to.
    executables: Vec<PathBuf>,
}

/// Adds `HOME`, the user's name and the inherited variables to the program's environment, unless it sets them itself.
pub(super) fn complete(program: &mut Program) -> Tools {
    let inherited = std::mem::take(&mut program.files.inherited);
    let value_of = |name: &str| inherited.iter().find(|(it, _)| it == name).map(|(_, it)| it);
    let source = program.files.source.clone().unwrap_or_else(|| program.directory.clone());
    let given = program.environment.iter().find(|(name, _)| name == "PATH").map(|(_, it)| it);
    let path = given.or(value_of("PATH")).map(|it| split_paths(it).collect()).unwrap_or_default();
    let search = Search::new(program, &source, path);
    let kept = search.needed_entries();
    let mut tools = Tools { venv: search.venv(&program.file, &kept), ..Tools::default() };
    let mut variables: Vec<(OsString, OsString)> = Vec::new();
    if given.is_none() {
        variables.push(("PATH".into(), search.machine_path(&kept, &mut tools)));
    }
    if let Some(venv) = &tools.venv {
        if given.is_none() && kept.iter().any(|entry| entry.starts_with(&venv.named)) {
            variables.push(("VIRTUAL_ENV".into(), VENV.into()));
        }
        // `/usr` or `/opt` holds more than the project.
        let project =
            project_mounts(program).filter(|it| it.host == source || it.host.iter().count() > 2);
        tools.rewritten =
            rewritten_files(venv, &search.names().collect(), &project.collect::<Vec<_>>());
    }
    for (name, readers) in INHERITED_VARIABLES {
        let is_needed = readers.is_empty()
            || search.words.iter().any(|word| word.split('/').next() == Some(name))
            || readers.iter().any(|reader| search.runs(reader));
        if let Some(value) = value_of(name).filter(|_| is_needed) {
            let entries = split_paths(value).map(|entry| search.on_machine(entry));
            variables.push((name.into(), join_paths(entries).unwrap_or_default()));
        }
    }
    let usual = [("HOME", HOME), ("USER", "retrial"), ("LOGNAME", "retrial")];
    variables.extend(usual.map(|(name, value)| (name.into(), value.into())));
    program.add_missing_variables(variables);
    tools.node_modules = search.node_modules(program);
    tools.relocate(program, &source);

    let values = program.environment.iter().map(|(_, value)| value.to_string_lossy());
    for text in values.chain(program.arguments.iter().map(Into::into)) {
        // `/tmp/a.jar:/tmp/b.jar`, `--config=/tmp/c` and `"-javaagent:/tmp/d.jar=1"` name paths.
        let parts = text.split([':', '=', ',', '"']).filter(|part| part.starts_with('/'));
        tools.needed.extend(parts.map(PathBuf::from));
    }
    tools.needed.extend(search.path.iter().chain(&search.executables).cloned());
    tools.needed.extend(program.files.source.clone());
    let packages: Vec<PathBuf> = tools.packages().map(|it| it.mount.host.clone()).collect();
    tools.needed.extend(packages);
    tools
}

impl<'a> Search<'a> {
    fn new(program: &Program, source: &'a Path, path: Vec<PathBuf>) -> Self {
        let (words, commands, executables) = Default::default();
        let mut search = Search { source, path, words, commands, executables };
        let file = program.file.to_string_lossy();
        let mut scripts = search.add_word(&file).into_iter().collect::<Vec<_>>();
        // The launcher of a .NET program does not name its runtime.
        if source.join(format!("{file}.runtimeconfig.json")).exists() {
            search.words.insert("dotnet".into());
        }
        scripts.extend(program.arguments.iter().cloned());
        while let Some(script) = scripts.pop() {
            let is_separator = |it: char| !it.is_alphanumeric() && !"/._-+".contains(it);
            let words = script.split(is_separator).filter(|word| !word.is_empty());
            scripts.extend(words.filter_map(|word| search.add_word(word)));
        }
        search
    }

    /// Looks a new word up. If it is a script, returns the text that may name further commands.
    fn add_word(&mut self, word: &str) -> Option<String> {
        if self.words.len() >= MAX_WORDS || !self.words.insert(word.to_owned()) {
            return None;
        }
        let entry = self.provider(word, &self.path).filter(|_| !word.contains('/')).cloned();
        let file = self.source.join(entry.clone().unwrap_or_default()).join(word);
        self.commands.extend(entry.map(|entry| (word.to_owned(), entry)));
        let is_shell = file.extension().is_some_and(|kind| kind == "sh") && file.is_file();
        if is_executable(&file) {
            self.executables.extend(file.canonicalize());
            self.executables.push(file.clone());
        } else if !is_shell {
            return None;
        }
        let mut opened = fs::File::open(file).ok()?;
        let mut bytes = vec![0; 2];
        opened.read_exact(&mut bytes).ok().filter(|()| is_shell || bytes == b"#!")?;
        opened.take(MAX_SCRIPT_BYTES).read_to_end(&mut bytes).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        let first = text.lines().next()?;
        if !is_shell && !first.split(' ').any(|it| it.ends_with("sh")) {
            return Some(first.to_owned());
        }
        let code = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        Some(code.collect::<Vec<_>>().join("\n"))
    }

    /// Returns the first of these directories that has the command.
    fn provider<'p>(&self, command: &str, path: &'p [PathBuf]) -> Option<&'p PathBuf> {
        path.iter().find(|entry| is_executable(&self.source.join(entry).join(command)))
    }

    /// Returns the words without their directories.
    fn names(&self) -> impl Iterator<Item = &str> {
        self.words.iter().filter_map(|word| word.rsplit('/').next())
    }

    /// Returns the virtual environment of the program's file, or else of one of these entries of `PATH`, or else of
    /// another file that it names. uv and Poetry find `.venv` by themselves.
    fn venv(&self, file: &Path, entries: &[PathBuf]) -> Option<Packages> {
        let implied = (self.runs("uv") || self.runs("poetry")).then_some(Path::new(".venv/bin"));
        let named = self.words.iter().filter_map(|word| Path::new(word).parent());
        let all = file.parent().into_iter().chain(entries.iter().map(PathBuf::as_path));
        let mut all = all.chain(implied).chain(named).filter(|it| it.ends_with("bin"));
        all.find_map(|bin| Packages::venv(&self.source.join(bin)))
    }

    /// Returns the `node_modules` that the program would know by the host's path: the target of a link, since Node.js
    /// resolves links, or else an entry of `NODE_PATH`.
    fn node_modules(&self, program: &Program) -> Option<Packages> {
        let near = self.source.ancestors().take(1 + ANCESTORS.len());
        let links = near.map(|it| it.join("node_modules")).filter(|it| it.is_symlink());
        let variable = program.environment.iter().filter(|(name, _)| name == "NODE_PATH");
        let entries = variable.flat_map(|(_, it)| split_paths(it)).filter(|it| it.is_absolute());
        let entries = entries.map(|entry| entry.components().collect());
        links.chain(entries).find_map(|it| Packages::node_modules(&it))
    }

    /// True if the program names this command, in any version or directory.
    fn runs(&self, command: &str) -> bool {
        let mut rests = self.names().filter_map(|name| name.strip_prefix(command));
        rests.any(|rest| rest.chars().all(|it| it.is_ascii_digit() || it == '.'))
    }

    /// Returns the machine path of a host path: it differs below the source.
    fn on_machine(&self, path: PathBuf) -> PathBuf {
        match path.strip_prefix(self.source) {
            Ok(rest) => Path::new(WORKDIR).iter().chain(rest).collect(),
            Err(_) => path,
        }
    }

    /// Returns the shortest list of the caller's directories that, before the standard ones, makes every named
    /// command the one that the caller would run.
    fn needed_entries(&self) -> Vec<PathBuf> {
        let real = |entry: &PathBuf| self.source.join(entry).canonicalize().ok();
        let mut kept: Vec<PathBuf> = Vec::new();
        loop {
            let path = [&kept[..], &STANDARD_PATH.map(PathBuf::from)].concat();
            let missed = self.commands.iter().find(|(command, entry)| {
                !kept.contains(entry) && self.provider(command, &path).and_then(real) != real(entry)
            });
            let Some((_, entry)) = missed else { return kept };
            kept.push(entry.clone());
            kept.sort_by_key(|entry| self.path.iter().position(|it| it == entry));
        }
    }

    /// Returns the program's `PATH`, which begins with the entries `kept`, and notes what it refers to.
    fn machine_path(&self, kept: &[PathBuf], tools: &mut Tools) -> OsString {
        let is_standard = |entry: &Path| STANDARD_PATH.iter().any(|it| Path::new(it) == entry);
        let others = self.path.iter().filter(|it| !kept.contains(it) && !is_standard(it));
        let others = others.filter(|entry| entry.is_absolute());
        let commands = others.flat_map(|entry| fs::read_dir(entry).into_iter().flatten().flatten());
        for command in commands.take(MAX_COMMANDS) {
            tools.commands.entry(command.file_name()).or_insert_with(|| command.path());
        }
        let mut path = Vec::new();
        for entry in kept {
            // Those in the virtual environment are relocated later.
            let is_in_venv = tools.venv.as_ref().is_some_and(|it| entry.starts_with(&it.named));
            path.push(if is_in_venv { entry.clone() } else { self.on_machine(entry.clone()) });
        }
        path.extend(STANDARD_PATH.into_iter().chain([COMMANDS]).map(PathBuf::from));
        // No entry has a colon, since each was split off at one.
        join_paths(path).unwrap_or_default()
    }
}

pub(super) fn is_executable(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|found| found.is_file() && found.mode() & 0o111 != 0)
}

/// Returns where the further directories of a program appear.
pub(super) fn attached_mounts(program: &Program) -> impl Iterator<Item = Mount> {
    program.files.attached.iter().cloned().map(|(path, host)| Mount { path, host })
}

impl Program {
    /// Returns the host's file that the machine has at this path, unless it has replaced that. The path may be relative to the
    /// working directory.
    pub fn host_path(&self, path: &Path) -> PathBuf {
        let path = Path::new(WORKDIR).join(path);
        project_mounts(self)
            .chain(attached_mounts(self))
            .find_map(|mount| mount.host_path(&path))
            .unwrap_or(path)
    }
}

/// Returns where the source and its parents appear, innermost first.
pub(super) fn project_mounts(program: &Program) -> impl Iterator<Item = Mount> {
    let sources = program.files.source.iter().flat_map(|source| source.ancestors());
    let paths = [WORKDIR].into_iter().chain(ANCESTORS);
    paths.zip(sources).map(|(path, host)| Mount { path: path.into(), host: host.into() })
}
