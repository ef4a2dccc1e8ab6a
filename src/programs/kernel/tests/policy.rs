//! Calls that must not reach the host, and rare ones that must work.
#![allow(clippy::disallowed_methods, reason = "the tests build and watch real programs")]

use std::{fs, path::PathBuf, process::Command};

use super::{Ran, run_program};
use crate::Termination;

const PRELUDE: &str = r#"
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>
#define EXPECT(error, call) do { errno = 0; if (((long) (call) == -1 ? errno : 0) != error) \
    printf("%s: %s\n", #call, strerror(errno)); } while (0)
"#;

/// Returns a directory of the host that a program can read.
fn beside_the_tests() -> PathBuf {
    std::env::current_exe().unwrap().parent().unwrap().to_owned()
}

/// Compiles a C program. Returns its directory, which must be kept, and its path.
pub(super) fn build_c(source: &str) -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir_in(beside_the_tests()).unwrap();
    let [file, binary] = ["main.c", "main"].map(|name| directory.path().join(name));
    fs::write(&file, format!("{PRELUDE}{source}")).unwrap();
    let built = Command::new("cc").args(["-w", "-pthread", "-o"]).args([&binary, &file]).status();
    assert!(built.unwrap().success());
    (directory, binary.to_str().unwrap().to_owned())
}

/// Compiles a C program, and runs it on a machine.
pub(super) fn run_c(seed: u64, source: &str, arguments: &[&str]) -> Ran {
    let (_directory, binary) = build_c(source);
    run_program(seed, &binary, arguments)
}

#[test]
fn an_unknown_call_fails_and_is_reported_once() {
    let source = "int main() {
        for (int i = 0; i < 3; i++) EXPECT(ENOSYS, syscall(SYS_remap_file_pages, 0, 0, 0, 0, 0));
        EXPECT(ENOSYS, syscall(9999));
        EXPECT(ENOSYS, syscall(SYS_io_setup, 1, 0));
    }";
    let printed = run_c(1, source, &[]).printed;
    assert_eq!(printed, "[unsupported: remap_file_pages][unsupported: 9999]");
}

#[test]
fn a_program_cannot_touch_a_process_or_a_file_of_the_host() {
    let mut canary = Command::new("sleep").arg("600").spawn().unwrap();
    let file = tempfile::NamedTempFile::new_in(beside_the_tests()).unwrap();
    let source = r#"
    #define REFUSED(call) if ((long) (call) != -1) puts(#call)
    int main(int count, char **words) {
        int pid = atoi(words[1]), file = open(words[2], O_RDONLY), flags = 0;
        struct rlimit limit = {7, 7};
        int header[2] = {0x20080522, pid};
        char buffer[64];
        REFUSED(file < 0 ? 0 : -1);
        REFUSED(sigqueue(pid, SIGKILL, (union sigval) {0}));
        REFUSED(prlimit(pid, RLIMIT_NOFILE, &limit, 0));
        REFUSED(syscall(SYS_capget, header, buffer));
        REFUSED(syscall(SYS_sched_getattr, pid, buffer, 48, 0));
        REFUSED(syscall(SYS_ptrace, 0x4206, pid, 0, 0));
        REFUSED(fcntl(file, F_SETOWN, pid));
        REFUSED(ioctl(file, _IOR('f', 1, long), &flags));
        REFUSED(setxattr(words[2], "user.a", "1", 1, 0));
        REFUSED(fsetxattr(file, "user.a", "1", 1, 0));
        REFUSED(syscall(452, AT_FDCWD, words[2], 0, 0));
        REFUSED(mknod("null", S_IFCHR | 0600, 0x103));
        REFUSED(personality(0));
        REFUSED(unshare(CLONE_NEWUSER));
        REFUSED(syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, 0, 0, 0, 0));
        REFUSED(syscall(SYS_clone, CLONE_THREAD, 0, 0, 0, 0));
    }"#;
    let ran = run_c(1, source, &[&canary.id().to_string(), file.path().to_str().unwrap()]);
    let is_alive = canary.try_wait().unwrap().is_none();
    canary.kill().unwrap();
    canary.wait().unwrap();
    assert!(is_alive);
    assert!(!ran.printed.contains('\n'), "{}", ran.printed);
    assert_eq!(ran.termination, Termination::Exited(0));
}

#[test]
fn rare_calls_work() {
    let source = r#"int main(int count, char **words) {
        if (count > 1) return puts(words[1]) < 0;
        char text[4] = "abc", name[16];
        struct iovec vector = {text, 3};
        int file = open("file", O_RDWR | O_CREAT, 0600), ends[2];
        EXPECT(0, syscall(SYS_pwritev2, file, &vector, 1, 2, 0, 0));
        EXPECT(0, syscall(SYS_preadv2, file, &vector, 1, 3, 0, 0));
        EXPECT(0, pipe(ends));
        EXPECT(0, syscall(SYS_pwritev2, ends[1], &vector, 1, -1L, 0, 0));
        EXPECT(0, syscall(SYS_preadv2, ends[0], &vector, 1, -1L, 0, 0));
        EXPECT(EINVAL, ftruncate(ends[0], 0));
        EXPECT(0, mknod("plain", S_IFREG | 0600, 0));
        EXPECT(0, syncfs(file));
        EXPECT(0, setreuid(-1, -1));
        EXPECT(0, prctl(PR_SET_NAME, text));
        EXPECT(0, prctl(PR_SET_DUMPABLE, 0));
        EXPECT(0, prctl(PR_GET_NAME, name));
        EXPECT(ENOTTY, isatty(file) - 1);
        fflush(stdout);
        syscall(SYS_execveat, AT_FDCWD, words[0], (char *[]) {"again", name, 0}, 0, 0);
    }"#;
    assert_eq!(run_c(1, source, &[]).printed, "bcc\n");
}
