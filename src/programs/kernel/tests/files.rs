//! Modification times, inotify, and the removal of a machine's files.

use rustix::{
    fs::{Mode, OFlags},
    time::{ClockId, clock_gettime},
};

use super::{
    descriptors::{check, check_as_on_linux},
    sandbox::Machine,
};
use crate::remove_tree;

#[test]
fn a_file_has_the_time_of_its_last_change_however_late_that_is_read() {
    check(
        r#"long age(char *path) { struct stat found; return lstat(path, &found) ? -1 : time(0) - found.st_mtime; }
        int main() {
        char name[20]; int logs[40];
        usleep(500000);
        mkdir("many", 0755); mkdir("logs", 0755); mkdir("emptied", 0755); close(creat("emptied/file", 0644));
        for (int i = 0; i < 40; i++) sprintf(name, "logs/%d", i), logs[i] = creat(name, 0644);
        for (int i = 0; i < 1100; i++) sprintf(name, "many/%d", i), close(creat(name, 0644));
        close(creat("temporary", 0644)); rename("temporary", "final"); symlink("final", "link");
        sleep(100);
        rename("logs", "rotated"); unlink("emptied/file"); truncate("many/1", 1); utimensat(AT_FDCWD, "many/2", 0, 0);
        sleep(100);
        write(logs[0], "x", 1);
        sleep(100);
        CHECK(age("many") == 300 && age("many/0") == 300 && age("many/1099") == 300 && age("/tmp") == 300);
        CHECK(age("final") == 300 && age("link") == 300 && age("rotated/1") == 300);
        CHECK(age(".") == 200 && age("emptied") == 200 && age("many/1") == 200 && age("many/2") == 200);
        CHECK(age("rotated/0") == 100);
        struct stat found;
        utimensat(AT_FDCWD, "final", (struct timespec[]) {{1}, {1}}, 0);
        CHECK(!stat("final", &found) && found.st_mtime == 1 && found.st_ctime == time(0));
    }"#,
    );
}

#[test]
fn times_outlast_a_restart_even_if_they_are_the_hosts() {
    let (machine, real) = (Machine::new("a", 0o644), clock_gettime(ClockId::Realtime).tv_sec);
    let script = format!(
        "touch -d @{real} set; stat -c %Y set; mv logs/old moved; sleep 100; date +%s; echo > last"
    );
    let before = machine.run(&script);
    assert!(before.starts_with(&format!("{real}\n")), "{before}");
    let boot = crate::machine_files::BOOT_TIME;
    assert_eq!(machine.run("stat -c %Y set last moved"), format!("{before}{boot}\n"));
}

#[test]
fn inotify_reports_changes() {
    check_as_on_linux(
        r#"#include <sys/inotify.h>
        int events;
        int next(int watch, int mask, char *name) {
            static char bytes[4096]; static int at, end;
            if (at == end) at = 0, end = read(events, bytes, sizeof bytes);
            struct inotify_event *it = (void *) bytes + at;
            at += sizeof *it + it->len;
            if (it->wd != watch || it->mask != mask || strcmp(it->len ? it->name : "", name))
                printf("%d %x %s instead of %d %x %s\n", it->wd, it->mask, it->len ? it->name : "", watch, mask, name);
            return it->cookie;
        }
        int main() {
        int changes = IN_ALL_EVENTS & ~(IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE); struct stat found;
        events = inotify_init();
        mkdir("watched", 0755);
        EXPECT(ENOENT, inotify_add_watch(events, "missing", changes));
        CHECK(inotify_add_watch(events, "watched", changes) == 1 && inotify_add_watch(events, "/usr", changes) == 2);
        CHECK(inotify_add_watch(events, "./watched/", changes) == 1);
        CHILD(usleep(20000); write(creat("watched/a", 0644), "x", 1));
        next(1, IN_CREATE, "a"); next(1, IN_MODIFY, "a"); next(1, IN_CLOSE_WRITE, "a");
        stat("watched/a", &found); stat("watched", &found);
        CHECK(poll(&(struct pollfd) { events, POLLIN }, 1, 150) == 0);
        rename("watched/a", "watched/b");
        EXPECT(EINVAL, read(events, &found, 16));
        int cookie = next(1, IN_MOVED_FROM, "a");
        CHECK(cookie && next(1, IN_MOVED_TO, "b") == cookie);
        unlink("watched/b"); rmdir("watched");
        next(1, IN_DELETE, "b"); next(1, IN_DELETE_SELF, ""); next(1, IN_IGNORED, "");
        CHECK(!inotify_rm_watch(events, 2));
        next(2, IN_IGNORED, "");
        EXPECT(EINVAL, inotify_rm_watch(events, 2));
        CHECK(inotify_add_watch(events, ".", IN_CREATE | IN_ONESHOT) == 3);
        mkdir("one", 0755); mkdir("two", 0755);
        next(3, IN_CREATE | IN_ISDIR, "one"); next(3, IN_IGNORED, "");
        close(creat("two/old", 0644)); close(creat("new", 0644)); link("two/old", "other");
        CHECK(inotify_add_watch(events, "two", IN_DELETE_SELF) == 4 && inotify_add_watch(events, "other", IN_DELETE_SELF) == 5);
        CHECK(inotify_add_watch(events, "one", IN_CREATE) == 6);
        EXPECT(ENOTEMPTY, rmdir("two"));
        unlink("other");
        CHECK(poll(&(struct pollfd) { events, POLLIN }, 1, 0) == 0);
        rename("new", "two/old"); rmdir("one");
        next(5, IN_DELETE_SELF, ""); next(5, IN_IGNORED, ""); next(6, IN_IGNORED, "");
    }"#,
    );
}

#[test]
fn a_tree_is_removed_however_deep_and_closed_it_is() {
    let host = tempfile::tempdir().unwrap();
    let (top, kept) = (host.path().join("top"), host.path().join("kept"));
    let open = OFlags::DIRECTORY | OFlags::CLOEXEC;
    for path in [&top, &kept, &kept.join("inner")] {
        rustix::fs::mkdir(path, Mode::RWXU).unwrap();
    }
    let mut directory = rustix::fs::open(&top, open, Mode::empty()).unwrap();
    // Deeper than `PATH_MAX`, and with names that the removal might choose itself.
    for depth in 0..2500 {
        rustix::fs::symlinkat(&kept, &directory, "1").unwrap();
        rustix::fs::mkdirat(&directory, "0", Mode::RWXU).unwrap();
        let below = rustix::fs::openat(&directory, "0", open, Mode::empty()).unwrap();
        rustix::fs::fchmod(&directory, Mode::from_raw_mode(depth % 8 * 0o100)).unwrap();
        directory = below;
    }
    remove_tree(&top).unwrap();
    assert!(!top.exists() && kept.join("inner").exists());
}
