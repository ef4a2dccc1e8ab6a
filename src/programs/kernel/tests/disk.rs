//! What a power loss and the faults of a disk do to a program's files.
#![allow(clippy::disallowed_methods, reason = "the tests make real files")]

use std::{
    collections::BTreeSet,
    fs,
    sync::{Arc, LazyLock},
    thread,
    time::Duration,
};

use retrial_sim::{
    DiskControl, DiskFault, Effect, Latency, MachineOptions, Operation, Probability, Repeat, World,
    WorldOptions,
};
use tempfile::TempDir;

use super::{PYTHON, Printed, policy::build_c};
use crate::{Hosts, MachineDisk, MachineFiles, Program, run};

const NAME: &str = "machine";

/// Prints every file with its content, and every link with its target.
const LIST: &str = r#"export LC_ALL=C
for file in $(find . /tmp /dev/shm ! -type d | sort); do
    if [ -f $file -a ! -L $file ]; then echo $file=$(tr '\0' 0 < $file); else echo $file:$(readlink $file); fi
done"#;

/// A machine whose source has the file `given/old`.
struct Machine {
    world: World,
    disk: MachineDisk,
    host: TempDir,
}

impl Machine {
    fn control(&self) -> DiskControl {
        self.world.disk(NAME)
    }

    fn start(&self, command: &[&str]) -> Arc<Printed> {
        let directory = self.host.path().join("work");
        fs::create_dir_all(&directory).unwrap();
        let files = MachineFiles::new(self.host.path().join("private"));
        let program = Program {
            file: command[0].into(),
            arguments: command[1..].iter().map(|one| (*one).to_owned()).collect(),
            environment: vec![("PATH".into(), "/usr/bin:/bin".into())],
            directory,
            files: MachineFiles { source: Some(self.host.path().join("source")), ..files },
            host: NAME.into(),
            disk: Some(self.disk.clone()),
            timer_slack: None,
        };
        let printed = Arc::new(Printed::default());
        let observer = Arc::clone(&printed);
        self.world.start(NAME, move |env| {
            Box::pin(async move {
                let names = Arc::new(Hosts::new([NAME.to_owned()]));
                let never = Box::pin(std::future::pending());
                let ended = run(&env, &program, names, observer.clone(), never).await;
                assert_eq!(ended, crate::Termination::Exited(0), "{}", text(&observer));
            })
        });
        printed
    }

    /// Runs a command to its end, and returns its output.
    async fn run(&self, command: &[&str]) -> String {
        let printed = self.start(command);
        self.world.wait_for_exit(NAME).await;
        text(&printed)
    }

    /// Stops a command after this time, by a power loss or a kill. Returns its output.
    async fn interrupt(&self, command: &[&str], after: Duration, loses_power: bool) -> String {
        let printed = self.start(command);
        self.world.sleep(after).await;
        if loses_power {
            self.disk.before_power_loss();
            self.world.power_loss(NAME);
        } else {
            self.world.kill(NAME);
        }
        // The simulation drops the program.
        self.world.sleep(Duration::from_secs(1)).await;
        text(&printed)
    }

    /// Returns the files that a mode of `disk.c` leaves.
    async fn files_after(&self, binary: &str, mode: &str, loses_power: bool) -> String {
        assert_eq!(self.interrupt(&[binary, mode], Duration::from_secs(5), loses_power).await, "");
        self.run(&["sh", "-c", LIST]).await.replace("./", "").replace('\n', " ")
    }
}

fn text(printed: &Printed) -> String {
    String::from_utf8_lossy(&printed.0.lock().unwrap()).into_owned()
}

fn on_machine<T: Send>(seed: u64, test: impl AsyncFnOnce(Machine) -> T + Send) -> T {
    let host = tempfile::tempdir().unwrap();
    fs::create_dir_all(host.path().join("source/given")).unwrap();
    fs::write(host.path().join("source/given/old"), "old").unwrap();
    let simulate = || {
        World::run(seed, WorldOptions::default(), |world| async move {
            world.add_machine(NAME, MachineOptions::default());
            test(Machine { disk: MachineDisk::new(&world.disk(NAME), None), world, host }).await
        })
    };
    thread::scope(|scope| scope.spawn(simulate).join()).unwrap().unwrap()
}

/// Returns the files that a mode of `disk.c` leaves after a power loss that spares unsynced data so often.
fn survivors(binary: &str, mode: &str, survival: Probability) -> String {
    on_machine(1, async |machine| {
        machine.control().set_survival(survival, Probability::NEVER);
        machine.files_after(binary, mode, true).await
    })
}

fn build() -> (TempDir, String) {
    build_c(include_str!("disk.c"))
}

#[test]
fn a_power_loss_keeps_what_was_synced_however_it_was_written() {
    let (_directory, binary) = build();
    let all = "append=data copy=data fallocate=da00 ftruncate=data given/old=olddata link=data mmap=data \
               punch=d00a pwrite=data pwritev2=data reopen=data sendfile=data splice=data truncate=data \
               write=data writev=data /tmp/unnamed=data ";
    for mode in ["fsync", "fdatasync", "sync", "syncfs"] {
        assert_eq!(survivors(&binary, mode, Probability::NEVER), all, "{mode}");
    }
    for mode in ["unsynced", "sync_file_range"] {
        let left = survivors(&binary, mode, Probability::NEVER);
        assert!(left.contains("given/old=old ") && !left.contains("da "), "{mode}: {left}");
        assert!(!left.contains("data") && !left.contains("unnamed"), "{mode}: {left}");
    }
    let killed = on_machine(1, async |it| it.files_after(&binary, "unsynced", false).await);
    assert_eq!(killed, all.replace("/tmp", "/dev/shm/source=data /tmp"));
    let left = survivors(&binary, "synchronous", Probability::NEVER);
    assert_eq!(left, "given/old=old msync=data o_dsync=data o_sync=data ");
    let left = survivors(&binary, "synchronous", Probability::ALWAYS);
    assert!(left.contains("msync=lost"), "an unsynced store may reach the disk: {left}");
}

#[test]
fn a_power_loss_undoes_changes_of_directories_from_the_last_to_the_first() {
    let (_directory, binary) = build();
    let before = "a/inner/moved=moved a/one=one b/new=new b/symlink:old b/target=old b/two=two given/old=old ";
    let after = "a/new/fifo: a/one=two a/taken=old b/outer/moved=moved b/symlink:new b/target=new b/two=one ";
    assert_eq!(survivors(&binary, "names", Probability::NEVER), before);
    assert_eq!(survivors(&binary, "names", Probability::ALWAYS), after);
    assert_eq!(survivors(&binary, "synced-names", Probability::NEVER), after);
    let run = |seed| {
        on_machine(seed, async |machine| {
            machine.control().set_survival(Probability::of(0.2), Probability::NEVER);
            let files = machine.files_after(&binary, "names", true).await;
            (
                files,
                machine.run(&["stat", "-c%a", "b/target"]).await,
                machine.world.trace().digest().0,
            )
        })
    };
    let runs: Vec<_> = (0..6).map(run).collect();
    assert_eq!(runs[0], run(0));
    assert!(runs.iter().map(|(files, ..)| files).collect::<BTreeSet<_>>().len() > 1);
    for (files, mode, _) in runs {
        let count = |text| files.matches(text).count();
        assert_eq!(
            ["=moved", "=one", "=two", "=new", "removed"].map(count),
            [1, 1, 1, 1, 0],
            "{files}"
        );
        assert_eq!(files.contains("b/target=old"), mode == "400\n", "{files}");
        assert!(!files.contains("b/target=old") || files.contains("a/inner/moved"), "{files}");
    }
}

#[test]
fn the_faults_of_a_disk_reach_a_program() {
    let (_directory, binary) = build();
    on_machine(1, async |machine| {
        let disk = machine.control();
        let fail = |operation, effect| {
            let (path_prefix, repeat) = (String::new(), Repeat::Always);
            disk.add_fault(DiskFault { operation, path_prefix, effect, repeat });
        };
        let attempt = async |expected: &str| {
            assert_eq!(machine.run(&[&binary, "attempt"]).await.trim_end(), expected);
            disk.heal();
        };
        disk.set_sync_latency(Latency::Constant(Duration::from_secs(3)));
        attempt("overwrite ok, append ok, more ok, fallocate ok, truncate ok, tmpfs ok, fsync ok, 3s, room").await;
        disk.set_capacity(Some(disk.used() + 60));
        attempt("overwrite ok, append some, more ENOSPC, fallocate ENOSPC, truncate ok, tmpfs ok, fsync ok, 0s, no room").await;
        fail(Operation::Write, Effect::Error);
        fail(Operation::Sync, Effect::Error);
        attempt("overwrite EIO, append EIO, more EIO, fallocate EIO, truncate EIO, tmpfs ok, fsync EIO, 0s, room").await;

        fail(Operation::Sync, Effect::Lie);
        disk.set_survival(Probability::NEVER, Probability::NEVER);
        assert!(!machine.files_after(&binary, "fsync", true).await.contains("data"));
        disk.wipe();
        machine.disk.after_wipe().unwrap();
        assert_eq!(machine.run(&["sh", "-c", LIST]).await, "./given/old=old\n");
    });
}

/// Commits rows of several pages and prints their numbers. At its start it prints the state of the database.
const SQLITE: &str = "
import sqlite3, sys, time
journal, synchronous, writes = sys.argv[1:]
try:
    db = sqlite3.connect('orders.db', isolation_level=None)
    db.executescript(f'pragma journal_mode={journal}; pragma synchronous={synchronous}; pragma wal_autocheckpoint=20;'
        'create table if not exists orders(id integer primary key, note)')
    print(*db.execute('pragma integrity_check').fetchone(), *db.execute('select count(*) from orders').fetchone())
except sqlite3.DatabaseError:
    print('corrupt 0')
while writes == 'yes':
    print(db.execute('insert into orders(note) values (randomblob(5000))').lastrowid)
    time.sleep(0.002)
";

/// True if a database is intact and has every committed row, after a power loss or a kill amid its commits.
fn sqlite_survives(seed: u64, journal: &str, synchronous: &str, loses_power: bool) -> bool {
    let python = LazyLock::force(&PYTHON);
    let command = |writes| [python, "-uSc", SQLITE, journal, synchronous, writes];
    on_machine(seed, async |machine| {
        let after = Duration::from_micros(150_000 + 1_700 * seed);
        let printed = machine.interrupt(&command("yes"), after, loses_power).await;
        let committed: u32 = printed.lines().last().unwrap().parse().expect("it has committed");
        let state = machine.run(&command("no")).await;
        state
            .trim()
            .strip_prefix("ok ")
            .is_some_and(|rows| rows.parse::<u32>().unwrap() >= committed)
    })
}

#[test]
#[ignore = "needs Python"]
fn sqlite_loses_commits_only_without_syncs_and_only_in_a_power_loss() {
    for journal in ["delete", "wal"] {
        assert!((0..8).all(|seed| sqlite_survives(seed, journal, "full", true)), "{journal}");
        assert!((0..8).any(|seed| !sqlite_survives(seed, journal, "off", true)), "{journal}");
        assert!(sqlite_survives(0, journal, "off", false), "{journal}");
    }
}

#[test]
fn a_sparse_file_survives_a_power_loss_with_its_time() {
    on_machine(1, async |machine| {
        machine.control().set_survival(Probability::NEVER, Probability::NEVER);
        let script = "put() { printf $1 | dd of=sparse bs=1 seek=$2 conv=notrunc status=none; }
            put kept 5M; sync; put lost 3M; put lost 9M; date +%s; sleep 1000";
        let written =
            machine.interrupt(&["sh", "-c", script], Duration::from_secs(100), true).await;
        let left =
            machine.run(&["sh", "-c", "tr -d '\\0' < sparse; stat -c ' %s %Y' sparse"]).await;
        assert_eq!(left, format!("kept {} {written}", (5 << 20) + 4));
    });
}
