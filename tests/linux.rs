//! Ordinary Linux software runs unmodified in virtual time, and its run does not depend on the host.
//! `benches/linux` has the larger suites.

use std::{
    env,
    ffi::OsString,
    fs::{self, Permissions},
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;
use similar::TextDiff;

use crate::clients::environment::{prepared, require, run};

const RETRIAL: &str = env!("CARGO_BIN_EXE_retrial");
const NOBODY: u32 = 65534;

fn fixture(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(path)
}

/// The outcome of one `retrial run`.
struct Run {
    /// The lines that the programs printed, each after the name of its machine.
    printed: String,
    digest: String,
}

impl Run {
    /// Completes and runs a `retrial run`, which must succeed.
    fn of(command: &mut Command) -> Run {
        let output = command.args(["--json", "--logs"]).output().unwrap();
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        assert!(output.status.success(), "{command:?}: {}\n{stdout}{stderr}", output.status);
        let lines: Vec<Value> =
            stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let text = |line: &Value, key: &str| line[key].as_str().unwrap().to_owned();
        let printed = lines.iter().filter(|line| line["type"] == "printed");
        let printed = printed.map(|it| [text(it, "node"), text(it, "line")].join(": ") + "\n");
        let finished = lines.iter().find(|line| line["type"] == "run-finished").unwrap();
        Run { printed: printed.collect(), digest: text(finished, "digest") }
    }

    /// Returns the first line that begins with this text.
    fn line(&self, start: &str) -> &str {
        let found = self.printed.lines().find(|line| line.starts_with(start));
        found.unwrap_or_else(|| panic!("no line begins with `{start}`:\n{}", self.printed))
    }

    fn assert_repeats(&self, first: &Run) {
        let difference = TextDiff::from_lines(&first.printed, &self.printed);
        assert_eq!(self.digest, first.digest, "\n{}", difference.unified_diff().context_radius(0));
    }
}

/// Runs a script that starts a server, prints a row with random values and the time, and stops the server.
fn serves_a_client_and_repeats(script: &str, client: &str) {
    require(client, run(Command::new(client).arg("--version")));
    let trial = |seed: &str| {
        let program = format!("producers.db.program=['sh', '-ec', '. ./{script}; echo done']");
        let scenario = fixture("databases/database.scenario.toml");
        Run::of(
            Command::new(RETRIAL)
                .arg("run")
                .arg(scenario)
                .args(["--set", &program, "--seed", seed]),
        )
    };
    let first = trial("1");
    first.line("db: done");
    trial("1").assert_repeats(&first);
    assert_ne!(trial("2").line("db: row"), first.line("db: row"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgresql_serves_a_client_and_repeats() {
    serves_a_client_and_repeats("postgresql.sh", "psql");
}

#[test]
#[ignore = "needs Redis"]
fn redis_serves_a_client_and_repeats() {
    serves_a_client_and_repeats("redis.sh", "redis-cli");
}

#[test]
#[ignore = "needs MariaDB"]
fn mariadb_serves_a_client_and_repeats() {
    serves_a_client_and_repeats("mariadb.sh", "mariadb");
}

/// Makes a checkout of `fixtures/hosts`, with its programs built and its scenario under this name.
fn check_out(directory: &Path, scenario: &str) {
    let [java, go] = ["hosts/Look.java", "hosts/look.go"].map(fixture);
    let built = prepared("hosts", &[&java, &go], |built| {
        run(Command::new("javac").arg("-d").arg(built).arg(&java))?;
        run(Command::new("go").args(["build", "-o"]).arg(built.join("look")).arg(&go))
    });
    let built = require("a JDK and Go", built);
    fs::create_dir_all(directory.join("bin")).unwrap();
    for name in ["look.py", "look.js"] {
        fs::copy(fixture("hosts").join(name), directory.join(name)).unwrap();
    }
    for name in ["look", "Look.class"] {
        fs::copy(built.join(name), directory.join("bin").join(name)).unwrap();
    }
    fs::copy(fixture("hosts/host.scenario.toml"), directory.join(scenario)).unwrap();
}

/// Returns `PATH`, for root without the directories that other users cannot reach, so that all find the same runtimes.
fn search_path(is_root: bool) -> OsString {
    let is_open = |path: &Path| path.metadata().is_ok_and(|it| it.permissions().mode() & 1 == 1);
    let all = env::var_os("PATH").unwrap();
    let shared = env::split_paths(&all).filter(|path| !is_root || path.ancestors().all(is_open));
    env::join_paths(shared).unwrap()
}

/// A shell script that changes all that a process inherits, and then runs its arguments on one core.
const ANOTHER_HOST: &str = r#"
    umask 077
    ulimit -S -n 900
    ulimit -S -s 4096
    ulimit -S -t 600
    exec 7</dev/null
    core=$(taskset -cp $$ | grep -o '[0-9]*$')
    exec nice taskset -c "$core" env --ignore-signal=HUP,INT,QUIT,PIPE,USR1 --block-signal=USR2,ALRM,CHLD \
        HOME=/nonexistent USER=somebody LANG=de_DE.UTF-8 TZ=Asia/Tokyo VIRTUAL_ENV=/nonexistent/venv \
        GOMAXPROCS=7 NODE_OPTIONS=--no-warnings JAVA_TOOL_OPTIONS=-Xmx99m PYTHONHASHSEED=1 "$@"
"#;

#[test]
#[ignore = "needs Python, Java, Node.js and Go"]
fn a_run_does_not_depend_on_the_host() {
    let is_root = rustix::process::geteuid().is_root();
    let top = tempfile::tempdir().unwrap();
    let [here, there] = ["a", "another checkout/further down"].map(|name| top.path().join(name));
    let trace = here.join("trace");
    check_out(&here, "a.scenario.toml");
    let first = Run::of(
        Command::new(RETRIAL)
            .args(["run", "a.scenario.toml", "--trace"])
            .arg(&trace)
            .current_dir(&here)
            .env("PATH", search_path(is_root)),
    );
    for machine in ["python", "java", "node", "go"] {
        first.line(&format!("{machine}: done"));
    }
    let mut replay = Command::new(RETRIAL);
    replay.arg("replay").arg(&trace).current_dir("/").env("PATH", search_path(is_root));
    run(&mut replay).unwrap();

    let name = "a-name-that-is-a-good-deal-longer.scenario.toml";
    check_out(&there, name);
    run(Command::new("chmod").args(["-R", "go="]).arg(&there)).unwrap();
    fs::copy(&trace, there.join("earlier-trace")).unwrap();
    let mut command = Command::new("sh");
    command.args(["-ec", ANOTHER_HOST, "sh"]).current_dir("/").env("PATH", search_path(is_root));
    if is_root {
        // The other user may be unable to reach the target directory.
        let copy = top.path().join("retrial");
        fs::copy(RETRIAL, &copy).unwrap();
        fs::set_permissions(top.path(), Permissions::from_mode(0o755)).unwrap();
        run(Command::new("chown").args(["-R", &format!("{NOBODY}:{NOBODY}")]).arg(top.path()))
            .unwrap();
        command.uid(NOBODY).gid(NOBODY).arg(copy);
    } else {
        command.arg(RETRIAL);
    }
    Run::of(command.arg("run").arg(there.join(name))).assert_repeats(&first);
}
