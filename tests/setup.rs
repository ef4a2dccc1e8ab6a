//! `[setup]`, the layouts of `init`, and servers that accept any credentials.

use std::{fs, path::Path, process::Command};

/// Runs the scenario with more arguments, checks its exit code, and returns its output on one line.
#[track_caller]
fn run(code: i32, arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", "shop.scenario.toml"])
        .args(arguments)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/setup"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "needs Python, PostgreSQL and Redis"]
fn trials_begin_with_the_results_of_the_set_up_which_are_no_outputs() {
    let directory = tempfile::tempdir().unwrap();
    let trace = directory.path().join("trace");
    run(0, &["--trace", trace.to_str().unwrap()]);
    let events = fs::read_to_string(&trace).unwrap();
    let outputs: String = events.lines().filter(|it| it.contains("\"destination\"")).collect();
    assert!(outputs.contains("table customers") && !outputs.contains("seeded"), "{outputs}");
    // Another process runs the commands again, and has to get the same digest.
    let mut replay = Command::new(env!("CARGO_BIN_EXE_retrial"));
    let cache = directory.path().join("cache");
    replay.arg("replay").arg(trace).env("XDG_CACHE_HOME", cache);
    crate::clients::environment::run(&mut replay).unwrap();
    // So does one that finds their result in the cache.
    crate::clients::environment::run(&mut replay).unwrap();
}

#[test]
#[ignore = "needs PostgreSQL and Redis"]
fn a_failed_command_is_named_with_its_error() {
    let output = run(2, &["--set", "setup.commands=['true', 'cat missing', 'true']"]);
    assert!(
        output.contains("the command `cat missing`") && output.contains("No such file"),
        "{output}"
    );
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_later_command_has_the_same_set_up_until_a_file_changes_that_it_has_used() {
    const SCENARIO: &str = r#"
scenario = 1
title = "t"
[topics.orders]
[producers.app]
topic = "orders"
program = ["sh", "-c", "echo result: $(cat made) $(cat own)"]
[setup]
commands = ["cat seeds/* link > made", "if [ -e extra ]; then echo extra >> made; fi", "./tool >> made"]
"#;
    let root = tempfile::tempdir().unwrap();
    let (project, outside) = (root.path().join("project"), root.path().join("outside"));
    let write = |name: &str, text: &str| fs::write(project.join(name), text).unwrap();
    fs::create_dir_all(project.join("seeds")).unwrap();
    fs::write(&outside, "far\n").unwrap();
    std::os::unix::fs::symlink("../outside", project.join("link")).unwrap();
    fs::copy("/bin/true", project.join("tool")).unwrap();
    write("t.scenario.toml", SCENARIO);
    write("seeds/1", "one\n");
    write("own", "old");
    let cache = tempfile::tempdir().unwrap();
    let trace = cache.path().join("trace");
    let run = |expected: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
            .args(["run", "t.scenario.toml", "--logs", "--trace"])
            .arg(&trace)
            .current_dir(&project)
            .env("XDG_CACHE_HOME", cache.path())
            .env("RETRIAL_LOG", "retrial_host::runner::snapshot=debug")
            .output()
            .unwrap();
        let [out, log] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert!(out.contains(&format!("result: {expected}")), "{expected}: {out}{log}");
        (fs::read_to_string(&trace).unwrap(), log.contains("is cached"))
    };
    let (cold, is_cached) = run("one far old");
    assert!(!is_cached);
    // A host without overlays copies the project, and so caches nothing.
    let has_entry = fs::read_dir(cache.path().join("retrial/setup")).unwrap().count() > 1;
    assert!(has_entry || !has_overlays(), "nothing was cached");
    assert!(run("one far old") == (cold, has_entry), "the cache has changed the trace");
    write("own", "new");
    assert_eq!(run("one far new").1, has_entry);
    write("seeds/1", "uno\n");
    run("uno far new");
    write("seeds/2", "two\n");
    run("uno two far new");
    fs::write(&outside, "near\n").unwrap();
    run("uno two near new");
    write("extra", "");
    run("uno two near extra new");
    write("tool", "#!/bin/sh\necho script\n");
    run("uno two near extra script new");
    write("tool", "#!./interpreter\n");
    for (target, printed) in [("/bin/echo", "./tool new"), ("/bin/true", "new")] {
        let _ = fs::remove_file(project.join("interpreter"));
        std::os::unix::fs::symlink(target, project.join("interpreter")).unwrap();
        run(&format!("uno two near extra {printed}"));
    }
    for entry in fs::read_dir(cache.path().join("retrial/setup")).unwrap() {
        let _ = fs::remove_file(entry.unwrap().path().join("work-setup/made"));
    }
    assert!(!run("uno two near extra new").1, "a damaged entry was used");
}

/// True if this user may mount an overlay in a namespace of their own.
fn has_overlays() -> bool {
    let directory = tempfile::tempdir().unwrap();
    let script = "mkdir l u w m && mount -t overlay -o lowerdir=l,upperdir=u,workdir=w,userxattr none m && rm -rf w/work";
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", script]).current_dir(&directory);
    command.output().is_ok_and(|output| output.status.success())
}
