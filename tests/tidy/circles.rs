//! The files and directories of a crate have no import cycles, so each can be read after its dependencies.

use std::collections::{BTreeMap, BTreeSet};

use super::{Breach, Source, assert_none, source};

/// The permitted cycles, identified by their first file, each with its reason.
const LEFT: [(&str, &str); 12] = [
    ("controller/elections", "`Controller` is one state machine in several files"),
    ("invariants/replicas/divergence", "`Partition` is one type in several files"),
    ("kernel/calls", "`Kernel` is one state machine in several files"),
    ("log/append", "`Log` is one type in several files"),
    ("plan/action", "a plan is one type, whose parts name each other"),
    ("raft/candidate", "each role turns into the others"),
    ("scenario/check/clients", "the parts of a plan are checked against each other"),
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
        if import.visibility.is_empty() {
            imports.private.push(import.path);
        } else {
            imports.exported.insert(import.name, import.path);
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
    fn rooms(&self) -> Graph {
        let mut rooms = Graph::new();
        for (module, imported) in self.files() {
            let Some(room) = module.first() else { continue };
            let others = imported.iter().filter_map(|other| other.first());
            let others = others.filter(|other| *other != room).map(|other| vec![other.clone()]);
            rooms.entry(vec![room.clone()]).or_default().extend(others);
        }
        rooms
    }
}

/// Maps each module to the modules that it imports.
type Graph = BTreeMap<Module, BTreeSet<Module>>;

/// Returns the strongly connected components that contain a cycle, each with its modules sorted.
fn circles(graph: &Graph) -> BTreeSet<Vec<Module>> {
    let reached: BTreeMap<&Module, BTreeSet<&Module>> =
        graph.keys().map(|module| (module, reached(graph, module))).collect();
    let mut circles = BTreeSet::new();
    for module in graph.keys() {
        let others = reached[module].iter().filter(|other| reached[**other].contains(module));
        let circle: Vec<Module> = others.map(|other| (*other).clone()).collect();
        if !circle.is_empty() {
            circles.insert(circle);
        }
    }
    circles
}

/// Returns the modules that `from` imports, directly or transitively.
fn reached<'a>(graph: &'a Graph, from: &Module) -> BTreeSet<&'a Module> {
    let mut reached = BTreeSet::new();
    let mut open: Vec<&Module> = graph[from].iter().collect();
    while let Some(module) = open.pop() {
        if reached.insert(module) {
            open.extend(graph.get(module).into_iter().flatten());
        }
    }
    reached
}

/// Groups the files below a directory by crate.
fn crates(sources: &[Source], folder: &str) -> BTreeMap<String, Crate> {
    let mut crates: BTreeMap<String, Crate> = BTreeMap::new();
    for file in sources.iter().filter(|file| !file.is_test()) {
        let Some(path) = file.path.strip_prefix(folder) else { continue };
        let mut module: Module =
            path.trim_end_matches(".rs").split('/').map(str::to_owned).collect();
        let name = module.remove(0);
        module.pop_if(|last| last == "mod" || last == "lib");
        let files = crates.entry(name).or_insert_with(|| Crate(BTreeMap::new()));
        files.0.insert(module, imports(file));
    }
    crates
}

fn circle_breaches(sources: &[Source], left: &[(&str, &str)]) -> Vec<Breach> {
    let mut breaches = Vec::new();
    let mut of_top = crates(sources, "src/");
    of_top.retain(|name, _| ["check", "cli", "env", "sim"].contains(&name.as_str()));
    let of_folders = ["src/kafka/", "src/testbed/", "src/process/"];
    let in_folders = of_folders.into_iter().flat_map(|folder| crates(sources, folder));
    for (name, files) in in_folders.chain(of_top) {
        let mut circles_of_it = circles(&files.files());
        circles_of_it.extend(circles(&files.rooms()));
        for circle in circles_of_it {
            let paths: Vec<_> =
                circle.iter().map(|module| format!("{name}/{}", module.join("/"))).collect();
            if !left.iter().any(|(first, _)| *first == paths[0]) {
                breaches.push(format!("these import each other: {}", paths.join(", ")));
            }
        }
    }
    breaches
}

#[test]
fn no_new_circle_of_imports_and_none_listed_that_is_gone() {
    let sources = source::all();
    assert_none(&circle_breaches(&sources, &LEFT));
    let all = circle_breaches(&sources, &[]);
    let is_there = |first: &str| all.iter().any(|circle| circle.contains(&format!(": {first},")));
    let gone: Vec<_> = LEFT.iter().filter(|(first, _)| !is_there(first)).collect();
    assert!(gone.is_empty(), "{gone:?}");
}

#[test]
fn a_circle_is_seen_through_what_a_map_exports() {
    let sources = [
        Source::new("src/kafka/a/lib.rs", "//! A.\nmod b;\nmod c;\npub use b::{One, two};"),
        Source::new("src/kafka/a/b.rs", "//! B.\nuse crate::c::Three;\npub struct One;"),
        Source::new("src/kafka/a/c.rs", "//! C.\nuse super::One as First;\npub struct Three;"),
        Source::new("src/kafka/a/d.rs", "//! D.\nuse crate::{b, c::Three};"),
    ];
    let breaches = circle_breaches(&sources, &[]);
    assert_eq!(breaches, ["these import each other: a/b, a/c"]);
    assert_eq!(circle_breaches(&sources, &[("a/b", "a reason")]), [""; 0]);
}

#[test]
fn a_circle_of_folders_is_seen_although_no_file_is_in_one() {
    let sources = [
        Source::new("src/kafka/a/lib.rs", "//! A.\nmod b;\nmod c;"),
        Source::new("src/kafka/a/b/mod.rs", "//! B."),
        Source::new("src/kafka/a/c/mod.rs", "//! C."),
        Source::new("src/kafka/a/b/one.rs", "//! One.\nuse crate::c::two::Two;"),
        Source::new("src/kafka/a/c/two.rs", "//! Two.\npub struct Two;"),
        Source::new("src/kafka/a/c/three.rs", "//! Three.\nuse crate::b::four::Four;"),
        Source::new("src/kafka/a/b/four.rs", "//! Four.\npub struct Four;"),
    ];
    assert_eq!(circle_breaches(&sources, &[]), ["these import each other: a/b, a/c"]);
}
