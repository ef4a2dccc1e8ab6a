//! What a bad buffer leaves unread, the edges of an eventfd, and the order of a futex's waiters.

use super::descriptors::{check, check_as_on_linux};

const BAD_BUFFERS: &str = r#"
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
char bytes[256];
/* Returns an address that cannot be written to. The page before it can. */
void *bad() {
    long page = getpagesize();
    char *pages = mmap(0, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mprotect(pages + page, page, PROT_NONE);
    return pages + page;
}
int is_readable(int fd, int timeout) { return poll(&(struct pollfd) { fd, POLLIN }, 1, timeout); }
void loopback_pair(int kind, int ends[2]) {
    struct sockaddr_in address = { AF_INET, 0, { htonl(INADDR_LOOPBACK) } };
    int server = socket(AF_INET, kind, 0), length = sizeof address;
    bind(server, &address, length); listen(server, 1); getsockname(server, &address, &length);
    connect(ends[1] = socket(AF_INET, kind, 0), &address, length);
    ends[0] = kind == SOCK_STREAM ? accept(server, 0, 0) : server;
}
"#;

#[test]
fn a_stream_keeps_what_a_read_could_not_copy() {
    check_as_on_linux(&format!(
        r#"{BAD_BUFFERS} int main() {{
        int ends[3][2];
        pipe(ends[0]); socketpair(AF_UNIX, SOCK_STREAM, 0, ends[1]); loopback_pair(SOCK_STREAM, ends[2]);
        for (int kind = 0; kind < 3; kind++) {{
            int from = ends[kind][0];
            struct iovec parts[] = {{ {{ bytes, 2 }}, {{ bad(), 9 }} }};
            fcntl(from, F_SETFL, O_NONBLOCK);
            CHECK(write(ends[kind][1], "abcd", 4) == 4 && is_readable(from, 9000));
            EXPECT(EFAULT, read(from, bad(), 9));
            EXPECT(EFAULT, read(from, bad() - 2, 9));
            EXPECT(EFAULT, readv(from, parts, 2));
            if (kind) EXPECT(EFAULT, recv(from, bad(), 9, 0));
            if (kind) EXPECT(EFAULT, recvmsg(from, &(struct msghdr) {{ .msg_iov = parts, .msg_iovlen = 2 }}, 0));
            CHECK(read(from, bytes, 9) == 4 && !memcmp(bytes, "abcd", 4));
        }}
        int text = open("/proc/meminfo", O_RDONLY);
        EXPECT(EFAULT, read(text, bad(), 8));
        CHECK(read(text, bytes, 8) == 8 && !memcmp(bytes, "MemTotal", 8));
    }}"#
    ));
}

#[test]
fn a_receive_returns_what_it_copied_before_a_bad_address() {
    check_as_on_linux(&format!(
        r#"{BAD_BUFFERS} int main() {{
        int ends[2]; char *buffer = (char *)bad() - 2;
        socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        write(ends[1], "ab", 2);
        CHILD(usleep(20000); write(ends[1], "cd", 2));
        CHECK(recv(ends[0], buffer, 4, MSG_WAITALL) == 2 && !memcmp(buffer, "ab", 2));
        CHECK(recv(ends[0], bytes, 9, MSG_DONTWAIT) == 2 && !memcmp(bytes, "cd", 2));
    }}"#
    ));
}

#[test]
fn a_stream_keeps_the_descriptors_of_what_it_could_not_copy() {
    check_as_on_linux(&format!(
        r#"{BAD_BUFFERS} int main() {{
        int ends[2], passed[2];
        struct {{ struct cmsghdr header; int fd; }} control = {{ {{ CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS }} }};
        struct iovec part = {{ "x", 1 }};
        struct msghdr message = {{ 0, 0, &part, 1, &control, sizeof control }};
        socketpair(AF_UNIX, SOCK_STREAM, 0, ends); pipe(passed);
        control.fd = passed[1];
        CHECK(sendmsg(ends[1], &message, 0) == 1 && !close(passed[1]));
        control.fd = -1, part.iov_base = bad();
        EXPECT(EFAULT, read(ends[0], bad(), 1));
        EXPECT(EFAULT, recvmsg(ends[0], &message, MSG_DONTWAIT));
        part.iov_base = bytes;
        CHECK(recvmsg(ends[0], &message, MSG_DONTWAIT) == 1 && write(control.fd, "y", 1) == 1);
        CHECK(!close(control.fd) && read(passed[0], bytes, 9) == 1 && read(passed[0], bytes, 9) == 0);
    }}"#
    ));
}

#[test]
fn datagrams_counters_and_events_are_taken_before_they_are_copied() {
    check_as_on_linux(&format!(
        r#"{BAD_BUFFERS} int main() {{
        int local[2], udp[2], timer = timerfd_create(CLOCK_MONOTONIC, 0), watch = inotify_init();
        sigset_t set;
        socketpair(AF_UNIX, SOCK_DGRAM, 0, local); write(local[1], "a", 1);
        loopback_pair(SOCK_DGRAM, udp); write(udp[1], "a", 1);
        timerfd_settime(timer, 0, &(struct itimerspec) {{ .it_value.tv_nsec = 1 }}, 0);
        inotify_add_watch(watch, ".", IN_CREATE); mkdir("new", 0700);
        sigemptyset(&set); sigaddset(&set, SIGUSR1); sigprocmask(SIG_BLOCK, &set, 0); raise(SIGUSR1);
        int all[] = {{ local[0], udp[0], timer, watch, signalfd(-1, &set, 0), eventfd(1, 0) }};
        for (int kind = 0; kind < 6; kind++) {{
            CHECK(is_readable(all[kind], 9000));
            EXPECT(EFAULT, read(all[kind], bad(), sizeof bytes));
            CHECK(!is_readable(all[kind], 0));
        }}
    }}"#
    ));
}

#[test]
fn epoll_keeps_the_events_that_it_could_not_copy() {
    check_as_on_linux(&format!(
        r#"{BAD_BUFFERS} int main() {{
        unsigned modes[] = {{ EPOLLET, EPOLLONESHOT }};
        for (int mode = 0; mode < 2; mode++) {{
            int epoll = epoll_create1(0);
            struct epoll_event found[4], *last = (struct epoll_event *) bad() - 1;
            EXPECT(0, epoll_wait(epoll, bad(), 4, 0));
            for (int i = 0; i < 3; i++)
                epoll_ctl(epoll, EPOLL_CTL_ADD, eventfd(1, 0), &(struct epoll_event) {{ EPOLLIN | modes[mode], {{ .u64 = i }} }});
            EXPECT(EFAULT, epoll_wait(epoll, bad(), 4, 0));
            CHECK(epoll_wait(epoll, last, 4, 0) == 1 && last->data.u64 == 0);
            CHECK(epoll_wait(epoll, found, 4, 0) == 2 && found[0].data.u64 == 1 && found[1].data.u64 == 2);
            CHECK(epoll_wait(epoll, found, 4, 0) == 0);
        }}
    }}"#
    ));
}

#[test]
fn a_write_to_an_eventfd_is_an_edge_for_readers_and_a_read_for_writers() {
    check_as_on_linux(
        r#"#include <sys/epoll.h>
        #include <sys/eventfd.h>
        int epolls[3], wanted[] = { EPOLLIN, EPOLLOUT, EPOLLIN | EPOLLOUT };
        int are_reported(int reader, int writer, int both) {
            struct epoll_event found[3] = {};
            for (int i = 0; i < 3; i++) epoll_wait(epolls[i], &found[i], 1, 0);
            return found[0].events == reader && found[1].events == writer && found[2].events == both;
        }
        int main() {
        int counter = eventfd(0, EFD_SEMAPHORE); eventfd_t value;
        for (int i = 0; i < 3; i++)
            epoll_ctl(epolls[i] = epoll_create1(0), EPOLL_CTL_ADD, counter, &(struct epoll_event) { wanted[i] | EPOLLET });
        CHECK(are_reported(0, EPOLLOUT, EPOLLOUT) && are_reported(0, 0, 0));
        CHECK(!eventfd_write(counter, 2) && are_reported(EPOLLIN, 0, EPOLLIN | EPOLLOUT));
        CHECK(!eventfd_read(counter, &value) && are_reported(0, EPOLLOUT, EPOLLIN | EPOLLOUT));
        CHECK(!eventfd_write(counter, -3) && are_reported(EPOLLIN, 0, EPOLLIN));
        CHECK(!eventfd_read(counter, &value) && are_reported(0, EPOLLOUT, EPOLLIN | EPOLLOUT));
    }"#,
    );
}

const WAITERS: &str = r"
#include <linux/futex.h>
#include <pthread.h>
int first, second, *words[4], starts[4][2], woken[2];
int requeue(int *from, int *to, long count) { return syscall(SYS_futex, from, FUTEX_CMP_REQUEUE, 0, count, to, 0); }
void *waiter(void *number) {
    char id = (long) number, byte;
    read(starts[id][0], &byte, 1);
    syscall(SYS_futex, words[id], FUTEX_WAIT, 0, 0);
    write(woken[1], &id, 1);
}
void create_waiters() {
    pthread_t thread;
    pipe(woken);
    for (long id = 0; id < 4; id++) pipe(starts[id]), pthread_create(&thread, 0, waiter, (void *) id);
}
/* Requeueing the waiters of a word to that word counts them. */
void enqueue(int id, int *word) {
    int before = requeue(word, word, 9);
    words[id] = word;
    write(starts[id][1], &id, 1);
    while (requeue(word, word, 9) == before) usleep(1000);
}
int wake_one(int *word) {
    char id = -1;
    if (syscall(SYS_futex, word, FUTEX_WAKE, 1) == 1) read(woken[0], &id, 1);
    return id;
}
";

#[test]
fn a_requeue_takes_the_waiters_that_came_first() {
    check_as_on_linux(&format!(
        "{WAITERS} int main() {{
        create_waiters();
        enqueue(3, &first); enqueue(1, &first); enqueue(2, &first); enqueue(0, &first);
        CHECK(requeue(&first, &second, 2) == 2);
        CHECK(wake_one(&second) == 3 && wake_one(&second) == 1 && wake_one(&first) == 2 && wake_one(&first) == 0);
    }}"
    ));
}

/// Linux does so too, except if the two words happen to share a bucket of its hash table.
#[test]
fn a_requeued_waiter_goes_behind_those_of_the_other_word() {
    check(&format!(
        "{WAITERS} int main() {{
        create_waiters();
        enqueue(0, &first); enqueue(1, &second);
        CHECK(requeue(&first, &second, 1) == 1 && wake_one(&second) == 1 && wake_one(&second) == 0);
    }}"
    ));
}
