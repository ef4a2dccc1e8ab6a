//! The files and directories of a crate have no import cycles, so each can be read after its dependencies.

use std::collections::{BTreeMap, BTreeSet};

use super::{Source, Violation, assert_none, source};

/// The permitted cycles, identified by their first file, each with its reason.
const ALLOWED: [(&str, &str); 11] = [
    ("controller/elections", "`Controller` is one state machine in several files"),
    ("invariants/replicas/divergence", "`Partition` is one type in several files"),
    ("log/append", "`Log` is one type in several files"),
    ("plan/action", "a plan is one type, whose parts name each other"),
    ("raft/candidate", "each role turns into the others"),
    ("scenario/validate/clients", "`Clients` is one type in two files"),
    ("sim/disk", "`World` owns the machines, and their disks and sockets crash with them"),
    ("sim/disk/faults", "the same, by file"),
    ("trial/nemesis/act", "`Nemesis` is one type in several files"),
    ("trial/workload/consume", "a consumer has a handler, which follows its settings"),
    ("wire/consuming", "`Wire` is one reader in several files"),
];

/// The path of a module from its crate root, such as `["quorum", "handle"]`.
type Module = Vec<String>;

/// The private imports of a file, and its re-exports by name.
#[derive(Default)]
struct Imports {
    private: Vec<Module>,
    exported: BTreeMap<String, Module>,
}

fn imports(file: &Source) -> Imports {
    let mut imports = Imports::default();
    for import in file.imports() {
        if import.is_exported {
            imports.exported.insert(import.name, import.path);
        } else {
            imports.private.push(import.path);
        }
    }
    imports
}

/// The files of one crate.
struct Crate(BTreeMap<Module, Imports>);

impl Crate {
    /// Returns the module that defines `path`, following up to `depth` re-exports; `None` if it is in another crate.
    fn resolve(&self, from: &Module, path: &[String], depth: usize) -> Option<Module> {
        let mut rest = path;
        let mut at = from.clone();
        match rest.first()?.as_str() {
            "crate" => (at, rest) = (Module::new(), &rest[1..]),
            "super" | "self" => {}
            child if self.0.contains_key(&[&from[..], &[child.to_owned()]].concat()) => {}
            _ => return None,
        }
        while let Some(name) = rest.first() {
            let child = [&at[..], std::slice::from_ref(name)].concat();
            match name.as_str() {
                "super" => drop(at.pop()),
                "self" => {}
                _ if self.0.contains_key(&child) => at = child,
                _ => break,
            }
            rest = &rest[1..];
        }
        let exported = rest.first().and_then(|name| self.0.get(&at)?.exported.get(name));
        match exported {
            Some(path) if depth > 0 => self.resolve(&at, path, depth - 1).or(Some(at)),
            _ => Some(at),
        }
    }

    fn imported_by(&self, module: &Module) -> BTreeSet<Module> {
        let paths = self.0.get(module).into_iter().flat_map(|imports| &imports.private);
        let found = paths.filter_map(|path| self.resolve(module, path, 8));
        found.filter(|found| found != module).collect()
    }

    /// Returns the import graph between files.
    fn files(&self) -> Graph {
        self.0.keys().map(|module| (module.clone(), self.imported_by(module))).collect()
    }

    /// Returns the import graph between the top-level modules of the crate.
    fn top_level_modules(&self) -> Graph {
        let mut top_level_modules = Graph::new();
        for (module, imported) in self.files() {
            let Some(parent) = module.first() else { continue };
            let others = imported.iter().filter_map(|other| other.first());
            let others = others.filter(|other| *other != parent).map(|other| vec![other.clone()]);
            top_level_modules.entry(vec![parent.clone()]).or_default().extend(others);
        }
        top_level_modules
    }
}

/// Maps each module to the modules that it imports.
type Graph = BTreeMap<Module, BTreeSet<Module>>;

/// Returns the strongly connected components that contain a cycle, each with its modules sorted.
fn cycles(graph: &Graph) -> BTreeSet<Vec<Module>> {
    let reachable_set: BTreeMap<&Module, BTreeSet<&Module>> =
        graph.keys().map(|module| (module, reachable(graph, module))).collect();
    let mut cycles = BTreeSet::new();
    for module in graph.keys() {
        let others =
            reachable_set[module].iter().filter(|other| reachable_set[**other].contains(module));
        let cycle: Vec<Module> = others.map(|other| (*other).clone()).collect();
        if !cycle.is_empty() {
            cycles.insert(cycle);
        }
    }
    cycles
}

/// Returns the modules that `from` imports, directly or transitively.
fn reachable<'a>(graph: &'a Graph, from: &Module) -> BTreeSet<&'a Module> {
    let mut reachable_set = BTreeSet::new();
    let mut open: Vec<&Module> = graph[from].iter().collect();
    while let Some(module) = open.pop() {
        if reachable_set.insert(module) {
            open.extend(graph.get(module).into_iter().flatten());
        }
    }
    reachable_set
}

/// Groups the files below a directory by crate.
fn crates(sources: &[Source], directory: &str) -> BTreeMap<String, Crate> {
    let mut crates: BTreeMap<String, Crate> = BTreeMap::new();
    for file in sources.iter().filter(|file| !file.is_test()) {
        let Some(path) = file.path.strip_prefix(directory) else { continue };
        let mut module: Module =
            path.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
        let name = module.remove(0);
        module.pop_if(|last| last == "mod" || last == "lib");
        let files = crates.entry(name).or_insert_with(|| Crate(BTreeMap::new()));
        files.0.insert(module, imports(file));
    }
    crates
}

fn cycle_violations(sources: &[Source], allowed: &[(&str, &str)]) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut of_top = crates(sources, "src/");
    of_top.retain(|name, _| ["cli", "env", "harness", "sim"].contains(&name.as_str()));
    let of_directories = ["src/kafka/", "src/testbed/", "src/programs/"];
    let in_directories =
        of_directories.into_iter().flat_map(|directory| crates(sources, directory));
    for (name, files) in in_directories.chain(of_top) {
        let mut found = cycles(&files.files());
        found.extend(cycles(&files.top_level_modules()));
        for cycle in found {
            let paths: Vec<_> =
                cycle.iter().map(|module| format!("{name}/{}", module.join("/"))).collect();
            if !allowed.iter().any(|(first, _)| *first == paths[0]) {
                violations.push(format!("these import each other: {}", paths.join(", ")));
            }
        }
    }
    violations
}

#[test]
fn import_cycles_are_exactly_the_allowed_ones() {
    let sources = source::all();
    assert_none(&cycle_violations(&sources, &ALLOWED));
    let all = cycle_violations(&sources, &[]);
    let is_there = |first: &str| all.iter().any(|cycle| cycle.contains(&format!(": {first},")));
    let gone: Vec<_> = ALLOWED.iter().filter(|(first, _)| !is_there(first)).collect();
    assert!(gone.is_empty(), "{gone:?}");
}

#[test]
fn a_cycle_through_a_re_export_is_detected() {
    let sources = [
        Source::new("src/kafka/a/lib.rs", "//! A.\nmod b;\nmod c;\npub use b::{One, two};"),
        Source::new("src/kafka/a/b.rs", "//! B.\nuse crate::c::Three;\npub struct One;"),
        Source::new("src/kafka/a/c.rs", "//! C.\nuse super::One as First;\npub struct Three;"),
        Source::new("src/kafka/a/d.rs", "//! D.\nuse crate::{b, c::Three};"),
    ];
    let violations = cycle_violations(&sources, &[]);
    assert_eq!(violations, ["these import each other: a/b, a/c"]);
    assert_eq!(cycle_violations(&sources, &[("a/b", "a reason")]), [""; 0]);
}

#[test]
fn a_cycle_between_directories_is_detected() {
    let sources = [
        Source::new("src/kafka/a/lib.rs", "//! A.\nmod b;\nmod c;"),
        Source::new("src/kafka/a/b/mod.rs", "//! B."),
        Source::new("src/kafka/a/c/mod.rs", "//! C."),
        Source::new("src/kafka/a/b/one.rs", "//! One.\nuse crate::c::two::Two;"),
        Source::new("src/kafka/a/c/two.rs", "//! Two.\npub struct Two;"),
        Source::new("src/kafka/a/c/three.rs", "//! Three.\nuse crate::b::four::Four;"),
        Source::new("src/kafka/a/b/four.rs", "//! Four.\npub struct Four;"),
    ];
    assert_eq!(cycle_violations(&sources, &[]), ["these import each other: a/b, a/c"]);
}
