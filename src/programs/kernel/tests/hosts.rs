//! What stands in for the mechanisms that some hosts lack. Each test must pass with those mechanisms too.
#![allow(clippy::disallowed_methods, reason = "the tests make real files")]

use std::{fs, os::unix::fs::MetadataExt as _, process::Command};

use super::{policy::run_c, sandbox::Machine};

/// Runs some of this binary's tests under the restrictions of another host.
fn run_as(host: &str, filters: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let library = directory.path().join("emulate.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/hosts/emulate.c");
    assert!(
        Command::new("cc")
            .args(["-shared", "-fPIC", source, "-o"])
            .arg(&library)
            .status()
            .unwrap()
            .success()
    );
    let ran = Command::new("timeout")
        .args([
            "900",
            "env",
            &format!("LD_PRELOAD={}", library.display()),
            &format!("EMULATED_HOST={host}"),
        ])
        .arg(std::env::current_exe().unwrap())
        .args(["--include-ignored", "--skip=emulated_", "tests::hosts::"])
        .args(filters)
        .output()
        .unwrap();
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stdout));
}

#[test]
#[ignore = "needs Python and Perl"]
fn emulated_ubuntu_has_the_same_files() {
    run_as("ubuntu-24.04", &["tests::sandbox::", "tests::files::", "tests::policy::"]);
}

#[test]
#[ignore = "needs Python and Perl"]
fn emulated_docker_has_the_same_disks_and_locks() {
    run_as("docker", &["tests::disk::", "tests::descriptors::", "truncated", "descriptors_pass"]);
}

#[test]
#[ignore = "needs Python and Perl"]
fn emulated_linux_5_15_has_the_same_signals_and_renames() {
    run_as("linux-5.15", &["tests::signals::", "tests::disk::"]);
}

#[test]
fn a_script_and_its_interpreter_see_their_paths_on_the_machine() {
    let script = r#"printf '#!/bin/sh -e\necho "$0|$1|$2|$3"' > /tmp/inner; echo '#! /tmp/inner  a b ' > outer
        echo '#!./loop' > loop; chmod +x /tmp/inner outer loop; ./outer c; ./loop 2> /dev/null || echo refused
        cp /bin/sh ~; ~/sh -c 'cd /var/tmp; pwd -P; readlink /proc/self/cwd'"#;
    let expected = "/tmp/inner|a b|./outer|c\nrefused\n/var/tmp\n/var/tmp\n";
    assert_eq!(Machine::new("a", 0o644).run(script), expected);
}

#[test]
#[ignore = "needs Perl"]
fn no_descriptor_changes_the_source() {
    let machine = Machine::new("a", 0o644);
    // Too large to be copied for a reader.
    fs::write(machine.source.join("logs/old"), vec![0; 2 << 20]).unwrap();
    let state = || {
        ["logs", "logs/old"]
            .map(|it| fs::metadata(machine.source.join(it)).unwrap())
            .map(|it| (it.ctime(), it.ctime_nsec()))
    };
    let before = state();
    machine.run(r#"perl -e 'for $name ("logs/old", "logs") { open(F, $name) or die; $link = "/proc/self/fd/" . fileno F;
        chmod 0777, *F, $link; utime 1, 1, *F, $link; truncate $link, 0; sysopen(G, $link, 512) }'"#);
    assert_eq!(state(), before);
}

#[test]
fn a_path_that_another_thread_changes_during_a_call_stays_confined() {
    let victim = tempfile::NamedTempFile::new().unwrap();
    let source = r#"
        #include <pthread.h>
        char path[4096];
        void *swap(void *victim) { for (int i = 0;; i++) { strcpy(path, i % 2 ? victim : "own"); getppid(); } }
        int main(int count, char **arguments) {
            pthread_t thread;
            creat("own", 0600);
            pthread_create(&thread, 0, swap, arguments[1]);
            int changed = 0;
            for (int i = 0; i < 200; i++) changed |= !chmod(path, 0777);
            printf("%d", changed);
        }"#;
    assert_eq!(run_c(1, source, &[victim.path().to_str().unwrap()]).printed, "1");
    assert_eq!(victim.as_file().metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn names_move_within_a_mount_but_not_between_mounts() {
    let source = r#"int main() {
        mkdir("/tmp/a", 0755), mkdir("/tmp/b", 0755), creat("/tmp/a/file", 0644), symlink("/tmp/a", "link");
        EXPECT(0, rename("link/file", "/tmp/b/file"));
        EXPECT(0, link("/tmp/b/file", "/tmp/other"));
        EXPECT(EXDEV, rename("/tmp/other", "other"));
        EXPECT(EXDEV, link("/bin/sh", "/tmp/sh"));
        EXPECT(ENOTDIR, rmdir("link/"));
        EXPECT(EINVAL, rmdir("link/."));
        EXPECT(ENOENT, mkdir("/tmp/missing/../c", 0755));
        EXPECT(EEXIST, mkdir("/tmp", 0755));
        EXPECT(EROFS, mkdir("/new", 0755));
        EXPECT(0, access("/dev/null", W_OK));
        printf("done");
    }"#;
    assert_eq!(run_c(1, source, &[]).printed, "done");
}

#[test]
fn a_reader_of_the_source_sees_later_changes_and_keeps_its_lock() {
    let script = "exec 3< logs/old 4< logs; flock 3; flock 4; echo new | tee logs/new >> logs/old; cat <&3
        for name in logs logs/old; do flock -n $name true || echo locked; done; test -w /dev/stdout";
    assert_eq!(Machine::new("a", 0o644).run(script), "old\nnew\nlocked\nlocked\n");
}

#[test]
fn a_thread_cannot_have_a_working_directory_of_its_own() {
    let source = "int main() { EXPECT(EINVAL, syscall(SYS_clone, 0x10d00, 0, 0, 0, 0)); }";
    assert_eq!(run_c(1, source, &[]).printed, "[unsupported: clone with flags 0x10d00]");
}
