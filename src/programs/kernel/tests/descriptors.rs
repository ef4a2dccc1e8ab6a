//! Descriptor numbers and their limit, FIFOs and file locks.
#![allow(clippy::disallowed_methods, reason = "the tests run real programs")]

use std::{fs::File, process::Command};

use super::{policy::build_c, run_program};
use crate::Termination;

const HELPERS: &str = r#"
#include <poll.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <time.h>
#define CHECK(it) do { if (!(it)) printf("line %d: %s (%s)\n", __LINE__, #it, strerror(errno)); } while (0)
#define CHILD(body) do { fflush(stdout); if (!fork()) { body; exit(0); } } while (0)
long seconds() { static long start; return time(0) - (start = start ?: time(0)); }
void on_signal(int signal) {}
"#;

/// Runs a C program that prints nothing unless one of its checks fails.
pub(super) fn check(source: &str) {
    check_binary(&build_c(&format!("{HELPERS}{source}")).1);
}

fn check_binary(binary: &str) {
    for seed in 1..=3 {
        let ran = run_program(seed, binary, &[]);
        assert_eq!((&*ran.printed, ran.termination), ("", Termination::Exited(0)), "seed {seed}");
    }
}

/// Like [`check`], and on the host first.
pub(super) fn check_as_on_linux(source: &str) {
    let (directory, binary) = build_c(&format!("{HELPERS}{source}"));
    let native = Command::new(&binary).current_dir(&directory).output().unwrap();
    assert_eq!(
        (&*String::from_utf8_lossy(&native.stdout), native.status.code()),
        ("", Some(0)),
        "on the host"
    );
    check_binary(&binary);
}

#[test]
fn either_kind_of_descriptor_can_use_up_the_limit() {
    check(
        r#"int main() {
        struct rlimit limit; int p[2], count; char byte;
        CHECK(!getrlimit(RLIMIT_NOFILE, &limit) && limit.rlim_cur == 1024 && limit.rlim_max == 4096);
        for (count = 3; dup(1) >= 0; count++);
        CHECK(count == 1024 && errno == EMFILE);
        EXPECT(EMFILE, open("/dev/null", O_RDONLY));
        close(700);
        EXPECT(EMFILE, pipe(p));
        CHECK(open("file", O_RDWR | O_CREAT, 0600) == 700 && write(700, "ab", 2) == 2);
        CHECK(lseek(700, 1, SEEK_SET) == 1 && read(700, &byte, 1) == 1 && byte == 'b');
        close_range(3, ~0, 0);
        for (count = 3; open("file", O_RDONLY) >= 0; count++);
        CHECK(count == 1024 && errno == EMFILE);
        close_range(3, ~0, 0);
        EXPECT(EBADF, dup2(1, 1024));
        EXPECT(EINVAL, fcntl(1, F_DUPFD, 1024));
        limit.rlim_cur = 4096;
        CHECK(!prlimit(getpid(), RLIMIT_NOFILE, &limit, 0) && fcntl(1, F_DUPFD, 4000) == 4000);
        limit.rlim_cur = 20;
        CHECK(!setrlimit(RLIMIT_NOFILE, &limit) && !pipe(p) && p[0] == 3 && p[1] == 4);
        CHECK(write(4, "x", 1) == 1 && read(3, &byte, 1) == 1 && byte == 'x');
        fflush(stdout);
        execl("/bin/true", "true", NULL);
        return 1;
    }"#,
    );
}

#[test]
fn a_pipe_works_under_any_number() {
    check(
        r#"int main() {
        int p[2]; char bytes[9]; struct stat found;
        seconds();
        for (int number = 3; number < 590; number += 252) {
            pipe(p); dup2(p[0], number); dup2(p[1], number + 1); close(p[0]); close(p[1]);
            CHECK(!fstat(number, &found) && S_ISFIFO(found.st_mode));
            CHECK(fcntl(number, F_GETFL) == O_RDONLY);
            CHILD(sleep(10); write(number + 1, "late", 4));
            close(number + 1);
            CHECK(read(number, bytes, 9) == 4 && read(number, bytes, 9) == 0);
            close(number);
            EXPECT(EBADF, fstat(number, &found));
        }
        CHECK(seconds() == 30);
    }"#,
    );
}

#[test]
fn a_pipe_can_be_resized() {
    check(
        r#"int main() {
        int p[2]; static char bytes[1 << 20];
        pipe2(p, O_NONBLOCK);
        CHECK(fcntl(p[1], F_SETPIPE_SZ, 5000) == 8192 && fcntl(p[0], F_GETPIPE_SZ) == 8192);
        CHECK(write(p[1], bytes, sizeof bytes) == 8192);
        EXPECT(EBUSY, fcntl(p[1], F_SETPIPE_SZ, 1));
        EXPECT(EPERM, fcntl(p[1], F_SETPIPE_SZ, 2 << 20));
        CHECK(fcntl(p[0], F_SETPIPE_SZ, 1 << 20) == 1 << 20 && write(p[1], bytes, sizeof bytes) == (1 << 20) - 8192);
        EXPECT(EBADF, ioctl(99, TIOCGPGRP, bytes));
    }"#,
    );
}

#[test]
fn metadata_is_consistent() {
    check(
        r#"#include <dirent.h>
        int main() {
        struct stat found; struct dirent *entry; char byte;
        int file = open("first", O_RDWR | O_CREAT, 0600);
        write(file, "x", 1);
        futimens(file, (struct timespec[]) {{1, 2}, {3, 4}});
        futimens(file, (struct timespec[]) {{0, UTIME_OMIT}, {5, 6}});
        pread(file, &byte, 1, 0);
        CHECK(!stat("first", &found) && found.st_atime == 1 && found.st_atim.tv_nsec == 2 && found.st_mtime == 5);
        rename("first", "second"); link("second", "third"); symlink("third/", "slash");
        for (DIR *all = opendir("."); entry = readdir(all);)
            CHECK(!lstat(entry->d_name, &found) && found.st_ino == entry->d_ino || entry->d_name[0] == '.');
        EXPECT(ENOTDIR, stat("slash", &found));
        EXPECT(0, fchown(file, getuid(), -1));
        EXPECT(EPERM, chown("third", 0, -1));
        EXPECT(EPERM, setgid(0));
    }"#,
    );
}

#[test]
fn a_shell_redirects_its_descriptors() {
    let script = "exec 3>&1; x=$( (echo a >&3; echo b) ); echo $x; echo c | (exec 9<&0; cat <&9)
        mkfifo f; (sleep 5; echo d >f) & exec 4<f; read y <&4; echo $y >&3";
    let ran = run_program(1, "sh", &["-c", script]);
    assert_eq!((&*ran.printed, ran.ended / 1000), ("a\nb\nc\nd\n", 5));
}

#[test]
fn the_open_of_a_fifo_waits_for_the_other_end() {
    check(
        r#"int main() {
        char bytes[9];
        seconds();
        mkfifo("fifo", 0600);
        EXPECT(ENXIO, open("fifo", O_WRONLY | O_NONBLOCK));
        struct pollfd early = { open("fifo", O_RDONLY | O_NONBLOCK), POLLIN };
        CHECK(poll(&early, 1, 0) == 0 && read(early.fd, bytes, 9) == 0);
        close(early.fd);
        sigaction(SIGALRM, &(struct sigaction) { .sa_handler = on_signal }, 0);
        alarm(1);
        EXPECT(EINTR, open("fifo", O_RDONLY));
        EXPECT(ENXIO, open("fifo", O_WRONLY | O_NONBLOCK));
        CHILD(sleep(4); int a = open("fifo", O_WRONLY); int b = open("fifo", O_WRONLY); close(a); sleep(2); write(b, "x", 1));
        int reader = open("fifo", O_RDONLY);
        CHECK(seconds() == 5);
        CHECK(read(reader, bytes, 9) == 1 && read(reader, bytes, 9) == 0 && seconds() == 7);
    }"#,
    );
}

#[test]
fn locks_are_awaited_in_virtual_time() {
    check(
        r#"
    int take(int kind, int file) {
        struct flock all = { F_WRLCK };
        return kind ? fcntl(file, kind, &all) : flock(file, LOCK_EX);
    }
    int main() {
        int kinds[] = { 0, F_SETLKW, F_OFD_SETLKW };
        seconds();
        for (int i = 0; i < 3; i++) {
            for (int child = 0; child < 3; child++)
                CHILD(int file = open("file", O_RDWR | O_CREAT, 0600); CHECK(!take(kinds[i], file)); sleep(10); close(file); sleep(1));
            while (wait(0) > 0);
            CHECK(seconds() == 31 * (i + 1));
        }
    }"#,
    );
}

#[test]
fn a_lock_names_its_holder_and_a_deadlock_is_refused() {
    check(
        r#"int main() {
        int file = open("file", O_RDWR | O_CREAT, 0600), parent = getpid();
        struct flock first = { F_WRLCK, 0, 0, 1 }, second = { F_WRLCK, 0, 1, 1 }, all = { F_WRLCK };
        fcntl(file, F_SETLK, &first);
        CHILD(fcntl(file, F_SETLK, &second); CHECK(!fcntl(file, F_SETLKW, &first)));
        sleep(1);
        CHECK(!fcntl(file, F_GETLK, &all) && all.l_start == 1 && all.l_len == 1 && all.l_pid == parent + 1);
        EXPECT(EDEADLK, fcntl(file, F_SETLKW, &second));
        close(file);
        wait(0);
    }"#,
    );
}

#[test]
fn locks_on_a_file_of_the_host_work_within_the_machine() {
    check_as_on_linux(
        r#"int main(int count, char **words) {
        int one = open(words[0], O_RDONLY), two = open(words[0], O_RDONLY), copy = dup(one), p[2];
        CHILD(CHECK(!flock(one, LOCK_EX)));
        wait(0);
        EXPECT(EWOULDBLOCK, flock(two, LOCK_SH | LOCK_NB));
        close(one);
        EXPECT(EWOULDBLOCK, flock(two, LOCK_SH | LOCK_NB));
        CHECK(!flock(copy, LOCK_SH) && !flock(two, LOCK_SH | LOCK_NB) && !flock(two, LOCK_UN));
        CHILD(usleep(20000));
        close(copy);
        CHECK(!flock(two, LOCK_EX) && fcntl(two, F_GETFL) & O_NONBLOCK ^ O_NONBLOCK);
        wait(0);

        struct flock shared = { F_RDLCK, SEEK_CUR, 1, 2 }, all = { F_WRLCK };
        lseek(two, 4, SEEK_SET);
        EXPECT(EBADF, fcntl(two, F_SETLK, &all));
        CHECK(!fcntl(two, F_SETLK, &shared));
        CHILD(CHECK(!fcntl(two, F_GETLK, &all) && all.l_start == 5 && all.l_len == 2 && all.l_pid == getppid()));
        wait(0);
        CHECK(!fcntl(two, F_GETLK, &all) && all.l_type == F_UNLCK);
        for (int i = 0; i < 200; i++) CHECK(!flock(one = open("/", O_RDONLY), LOCK_SH) && !close(one));
    }"#,
    );
}

#[test]
fn locks_on_a_file_of_the_host_do_not_meet_those_of_the_host() {
    let (_directory, binary) = build_c(&format!(
        r#"{HELPERS} int main(int count, char **words) {{
        int file = open(words[1], O_RDONLY);
        CHECK(!flock(file, LOCK_EX | LOCK_NB) && !flock(file, LOCK_SH));
        CHECK(!fcntl(file, F_SETLK, &(struct flock) {{ F_RDLCK }}) && !fcntl(file, F_OFD_SETLKW, &(struct flock) {{ F_RDLCK }}));
    }}"#
    ));
    let path = format!("{binary}.c");
    let file = File::options().write(true).open(&path).unwrap();
    rustix::fs::flock(&file, rustix::fs::FlockOperation::LockExclusive).unwrap();
    rustix::fs::fcntl_lock(&file, rustix::fs::FlockOperation::LockExclusive).unwrap();
    let ran = run_program(1, &binary, &[&path]);
    assert_eq!((&*ran.printed, ran.termination), ("", Termination::Exited(0)));
}

#[test]
fn pipes_and_sockets_have_inodes_and_modes() {
    check_as_on_linux(
        r#"#include <sys/un.h>
        int main() {
        int one[2], two[2], own = socket(AF_UNIX, SOCK_STREAM, 0); struct stat a, b;
        pipe(one); pipe(two); umask(022);
        CHECK(!fstat(one[0], &a) && !fstat(two[0], &b) && a.st_ino != b.st_ino);
        CHECK(!fchmod(one[0], 0400) && !fchown(one[0], getuid(), -1) && !fstat(one[0], &a) && a.st_mode == (S_IFIFO | 0400));
        CHECK(!fchmod(own, 0660) && !bind(own, &(struct sockaddr_un) { AF_UNIX, "socket" }, sizeof(struct sockaddr_un)));
        CHECK(!stat("socket", &a) && a.st_mode == (S_IFSOCK | 0640));
        CHECK(lseek(open("/dev/urandom", O_RDONLY), 0, SEEK_SET) == 0);
    }"#,
    );
}
