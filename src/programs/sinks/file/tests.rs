#![allow(clippy::disallowed_methods, reason = "these are real files")]

use std::{fs, io::Write as _, path::PathBuf};

use flate2::{Compression, write::GzEncoder};
use retrial_kernel::{FileCall, FileChange, FileWrites};

use super::{names, tree::Tree};
use crate::mirror::tests::Directory;

/// Changes files, and shows that as the kernel would.
#[derive(Default)]
struct Program {
    directory: Directory,
    tree: Tree,
}

impl Program {
    fn path(&self, name: &str) -> PathBuf {
        self.directory.root.path().join(name)
    }

    fn show(&mut self, name: &str, change: FileChange<'_>) -> &mut Self {
        self.tree.on_change(&self.directory, name.as_ref(), change);
        self
    }

    fn keep_open(&mut self, is_open: bool) -> &mut Self {
        self.directory.is_open.set(is_open);
        self
    }

    fn write(&mut self, name: &str, text: &str) -> &mut Self {
        fs::write(self.show(name, FileChange::Imminent).path(name), text).unwrap();
        self.show(name, FileChange::Written(&FileWrites::whole()))
    }

    fn extend(&mut self, name: &str, bytes: impl AsRef<[u8]>, appends: bool) -> &mut Self {
        let path = self.show(name, FileChange::Imminent).path(name);
        let file = fs::File::options().create(true).append(true).open(path);
        file.unwrap().write_all(bytes.as_ref()).unwrap();
        self.show(name, FileChange::Written(&FileWrites { appends, ..FileWrites::default() }))
    }

    fn append(&mut self, name: &str, bytes: impl AsRef<[u8]>) -> &mut Self {
        self.extend(name, bytes, true)
    }

    fn rename(&mut self, from: &str, to: &str) -> &mut Self {
        fs::rename(self.path(from), self.path(to)).unwrap();
        self.show(from, FileChange::Renamed(to.as_ref()))
    }

    fn remove(&mut self, name: &str) -> &mut Self {
        fs::remove_file(self.path(name)).unwrap();
        self.show(name, FileChange::Written(&FileWrites::whole()))
    }

    #[track_caller]
    fn gives_at(&mut self, call: FileCall, expected: &[&str]) {
        self.tree.on_turn(&self.directory, 1, call);
        let changes = self.tree.changes.list.drain(..).map(|it| {
            let text = String::from_utf8_lossy(&it.text);
            format!("{} {:?} {text}", it.path.display(), it.change).replace('"', "")
        });
        assert_eq!(changes.collect::<Vec<_>>(), expected);
    }

    #[track_caller]
    fn gives(&mut self, expected: &[&str]) {
        self.gives_at(FileCall::None, expected);
    }
}

#[test]
fn each_new_complete_line_is_an_entry() {
    let mut program = Program::default();
    fs::write(program.path("out"), "old\nolder\n").unwrap();
    program.keep_open(true).append("out", "a\r\n\na\nb").gives(&["out Set(3/) a", "out Set(4/) a"]);
    program.append("out", "c\nd").gives(&["out Set(5/) bc"]);
    program.keep_open(false).gives(&["out Set(6/) d"]);
    program.append("out", "\ne\n").gives(&["out Set(7/) e"]);
}

#[test]
fn a_rewrite_is_its_difference() {
    let mut program = Program::default();
    program.write("out", "a,1\nb,1\n").gives(&["out Set(1/) a,1", "out Set(2/) b,1"]);
    program.keep_open(true).write("out", "").gives(&[]);
    program.extend("out", "a,1\n", false).gives(&[]);
    program.extend("out", "c,1\nb,2\n", false).gives(&["out Set(3/) c,1", "out Set(2/) b,2"]);
    program.write("out", "a,1\nc,1\n").gives(&[]);
    program.keep_open(false).gives(&["out Delete(2/) b,2"]);
    program.keep_open(true).write("out", "").gives(&[]);
    program.tree.on_end();
    program.gives(&["out Delete(1/) a,1", "out Delete(3/) c,1"]);
}

#[test]
fn a_temporary_file_shows_only_if_the_program_dies() {
    let mut program = Program::default();
    program.write("state.tmp", "[\n1\n]\n").gives(&[]);
    program.rename("state.tmp", "state").gives(&["state Set(state) [\n1\n]"]);
    program.write("draft", "[2]").gives_at(FileCall::Syncing, &[]);
    program.rename("state", "state~").rename("draft", "state").gives(&["state Set(state) [2]"]);
    program.remove("state~").write("state.tmp", "[3]").tree.on_end();
    program.gives(&["state.tmp Set(state.tmp) [3]"]);
}

#[test]
fn a_file_shows_before_the_next_one_changes_unless_it_may_be_a_draft() {
    let mut program = Program::default();
    program.keep_open(true).write("position", "1").gives_at(FileCall::Switching, &[]);
    program.keep_open(false).gives_at(FileCall::Naming, &[]);
    program.gives_at(FileCall::Switching, &["position Set(position) 1"]);
    program.write("position", "2").gives_at(FileCall::Naming, &["position Set(position) 2"]);
    program.write("draft", "3").gives_at(FileCall::Syncing, &[]);
    program.remove("position").gives_at(FileCall::Naming, &[]);
    program.rename("draft", "position").gives_at(FileCall::Naming, &["position Set(position) 3"]);
}

#[test]
fn rotation_keeps_entries() {
    let mut program = Program::default();
    program.append("out", "a\n").rename("out", "out.1").gives(&["out Set(1/) a"]);
    program.append("out", "a\n").gives(&["out Set(2/) a"]);
    program.rename("out", "out.1").gives(&["out Delete(1/) a"]);
    program.remove("out.1").gives(&["out Delete(2/) a"]);
}

#[test]
fn a_power_loss_takes_lines_and_versions() {
    let mut program = Program::default();
    program.append("out", "aa\nbb\n").write("sum", "7");
    program.gives(&["out Set(1/) aa", "out Set(2/) bb", "sum Set(sum) 7"]);
    fs::write(program.path("out"), "aa\nb\0\0").unwrap();
    fs::write(program.path("sum"), "6").unwrap();
    program.tree.on_recovery(&program.directory);
    program.gives(&["out Lost(2/) bb", "sum Lost(sum) 7", "sum Set(sum) 6"]);
    program.append("out", "cc\n").gives(&["out Set(3/) cc"]);
}

#[test]
fn gzip_is_read_as_it_grows_and_other_binary_data_is_unknown() {
    let mut program = Program::default();
    for number in 1..=2 {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(b"a\n").and_then(|()| encoder.flush()).unwrap();
        let flushed = std::mem::take(encoder.get_mut());
        program.append("out.gz", flushed).gives(&[&format!("out.gz Set({number}/) a")]);
        program.append("out.gz", encoder.finish().unwrap()).gives(&[]);
        let unknown = format!("data Unknown(it is neither text nor gzip) (v{number})");
        program.append("data", [0, 7]).gives(&[&unknown]);
    }
    program.remove("data").gives(&["data Unknown(it is neither text nor gzip) "]);
    program.append("text", "a\0b\n").gives(&["text Set(3/) a\0b"]);
}

#[test]
fn names_tell_the_files_of_runtimes_from_work() {
    for name in
        ["__pycache__/a.cpython-311.pyc.139", "/tmp/hsperfdata_user/2", "a.pid.tmp", "a-1.5.so"]
    {
        assert!(names::is_of_runtime(name.as_ref()), "{name}");
    }
    for name in [
        "catalog",
        "a.log.csv",
        "/tmp/out.jsonl",
        "part-0.csv",
        "new",
        "a.lock.json",
        "orders.part-1.csv",
    ] {
        let path = name.as_ref();
        assert!(!names::is_of_runtime(path) && !names::is_temporary(path), "{name}");
    }
}

#[test]
fn only_the_data_of_rocksdb_is_an_output() {
    for name in ["db/LOG", "db/LOG.old.17", "db/IDENTITY", "db/MANIFEST-000005", "db/000001.dbtmp"]
    {
        assert!(names::is_of_runtime(name.as_ref()), "{name}");
    }
    for name in ["db/000004.log", "db/000007.sst"] {
        assert!(!names::is_of_runtime(name.as_ref()), "{name}");
    }
}

#[test]
fn only_the_files_of_a_store_are_a_cache_of_its_changelog() {
    for (path, topic, expected) in [
        ("state/shop2/0_1/rocksdb/counts/000009.sst", "shop2-counts-changelog", true),
        ("state/shop2/0_1/counts/counts.60000/000009.sst", "shop2-counts-changelog", true),
        ("state/shop2/0_1/.checkpoint", "shop2-counts-changelog", true),
        ("state/shop2/0_1/rocksdb/unlogged/000009.sst", "shop2-counts-changelog", false),
        ("data/own/db/000009.sst", "shop2-counts-changelog", false),
        ("state/shop/default/orders/2/000004.log", "changelog__shop--orders--default", true),
        ("state/shop/default/audit.log", "changelog__shop--orders--default", false),
    ] {
        assert_eq!(names::is_cache_of(path.as_ref(), topic), expected, "{path}");
    }
}
