/* Checks of sockets, pipes and polling. The argument names a case, which prints each check that fails, then "done". */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? 0 : printf("%d: %s (%s)\n", __LINE__, #condition, strerror(errno)))
#define FAILS(error, call) CHECK((call) == -1 && errno == error)
#define AT(address) (void *) &(address), sizeof(address)

static int ends[2];
static char bytes[3 << 20];
static volatile sig_atomic_t signalled;

static void note(int number) { signalled = number; }
static int set(int fd, int level, int name, int value) { return setsockopt(fd, level, name, &value, sizeof value); }
static int get(int fd, int level, int name) { int value = -1; getsockopt(fd, level, name, &value, &(socklen_t){4}); return value; }
static int events(int fd, int wanted, int wait) { struct pollfd one = {fd, wanted}; poll(&one, 1, wait); return one.revents; }
static struct sockaddr_in ipv4(const char *ip, int port) { return (struct sockaddr_in){AF_INET, port, {inet_addr(ip)}}; }
static struct sockaddr_in own(int fd) { struct sockaddr_in at; getsockname(fd, (void *) &at, &(socklen_t){sizeof at}); return at; }

static int bound(int type, const char *ip, int port) {
    int fd = socket(AF_INET, type, 0);
    struct sockaddr_in at = ipv4(ip, port);
    return bind(fd, AT(at)) ? -1 : fd;
}

static void unix_names(void) {
    struct sockaddr_un path = {AF_UNIX, "socket"}, abstract = {AF_UNIX}, name;
    int server = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    struct stat status;
    FAILS(ENOENT, connect(client, AT(path)));
    umask(027);
    CHECK(!bind(server, AT(path)) && !stat("socket", &status) && status.st_mode == (S_IFSOCK | 0750));
    FAILS(EADDRINUSE, bind(client, AT(path)));
    FAILS(ECONNREFUSED, connect(client, AT(path)));
    FAILS(EPROTOTYPE, connect(socket(AF_UNIX, SOCK_DGRAM, 0), AT(path)));
    /* The socket goes with the file, not with its name. */
    CHECK(!listen(server, 0) && !rename("socket", "moved"));
    strcpy(path.sun_path, "moved");
    CHECK(!connect(client, AT(path)));
    FAILS(EAGAIN, connect(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0), AT(path)));
    socklen_t length = sizeof name;
    CHECK(!getpeername(client, (void *) &name, &length) && length == 9 && !strcmp(name.sun_path, "socket"));
    int accepted = accept(server, 0, 0);
    struct ucred peer;
    CHECK(!getsockopt(accepted, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}));
    CHECK(peer.pid == getpid() && peer.uid == getuid() && peer.gid == getgid());
    CHECK(write(client, "x", 1) == 1 && !close(accepted));
    FAILS(ECONNRESET, read(client, bytes, 1));
    close(server);
    FAILS(ECONNREFUSED, connect(socket(AF_UNIX, SOCK_STREAM, 0), AT(path)));

    int one = socket(AF_UNIX, SOCK_DGRAM, 0), other = socket(AF_UNIX, SOCK_DGRAM, 0);
    length = sizeof name;
    CHECK(!bind(one, (void *) &abstract, 2) && !getsockname(one, (void *) &name, &length) && length == 8);
    FAILS(EADDRINUSE, bind(other, (void *) &name, length));
    CHECK(sendto(other, "hi", 2, 0, (void *) &name, length) == 2 && read(one, bytes, 9) == 2);
}

static void rights(void) {
    int pipe_ends[2], file = open("file", O_RDWR | O_CREAT, 0600);
    union { struct cmsghdr header; char room[CMSG_SPACE(8)]; } control = {{CMSG_LEN(8), SOL_SOCKET, SCM_RIGHTS}};
    struct msghdr message = {0, 0, &(struct iovec){bytes, 2}, 1, &control, sizeof control};
    int *passed = (int *) CMSG_DATA(&control.header), status;
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    if (!fork()) {
        close(file);
        message.msg_iov->iov_len = 99;
        CHECK(recvmsg(ends[1], &message, MSG_CMSG_CLOEXEC | MSG_WAITALL) == 2);
        CHECK(write(passed[0], "pipe", 4) == 4 && write(passed[1], "file", 4) == 4);
        CHECK(fcntl(passed[0], F_GETFD) == FD_CLOEXEC && fcntl(passed[1], F_GETFD) == FD_CLOEXEC);
        _exit(0);
    }
    pipe(pipe_ends);
    passed[0] = pipe_ends[1], passed[1] = file;
    CHECK(sendmsg(ends[0], &message, 0) == 2 && !close(pipe_ends[1]) && wait(&status) > 0 && !status);
    CHECK(read(pipe_ends[0], bytes, 9) == 4 && read(pipe_ends[0], bytes, 9) == 0);
    CHECK(lseek(file, 0, SEEK_CUR) == 4);

    /* A descriptor for which the receiver has no room is closed. */
    pipe(pipe_ends);
    passed[0] = passed[1] = pipe_ends[1];
    CHECK(sendmsg(ends[0], &message, 0) == 2 && !close(pipe_ends[1]) && !events(pipe_ends[0], POLLIN, 0));
    FAILS(EBADF, sendmsg(ends[0], &message, 0));
    message.msg_controllen = 0;
    CHECK(recvmsg(ends[1], &message, 0) == 2 && message.msg_flags == MSG_CTRUNC);
    CHECK(events(pipe_ends[0], POLLIN, 0) == POLLHUP);
}

static void datagrams(void) {
    for (int type = SOCK_DGRAM; type <= SOCK_SEQPACKET; type += SOCK_SEQPACKET - SOCK_DGRAM) {
        int next;
        socketpair(AF_UNIX, type, 0, ends);
        CHECK(write(ends[1], "abc", 3) == 3 && write(ends[1], "", 0) == 0 && write(ends[1], "de", 2) == 2);
        CHECK(recv(ends[0], bytes, 1, MSG_PEEK | MSG_TRUNC) == 3 && recv(ends[0], bytes, 1, 0) == 1);
        CHECK(recv(ends[0], bytes, 9, 0) == 0 && !ioctl(ends[0], FIONREAD, &next) && next == 2);
        FAILS(EMSGSIZE, write(ends[1], bytes, sizeof bytes));
    }
    int server = bound(SOCK_DGRAM, "127.0.0.1", 0), client = socket(AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in at = own(server), from;
    struct mmsghdr two[2] = {{{&from, sizeof from, &(struct iovec){bytes, 2}, 1}}, {{0, 0, &(struct iovec){bytes, 9}, 1}}};
    CHECK(!connect(client, AT(at)) && write(client, "abc", 3) == 3 && write(client, "d", 1) == 1);
    CHECK(recvmmsg(server, two, 2, 0, 0) == 2 && two[0].msg_len == 2 && two[1].msg_len == 1);
    CHECK(two[0].msg_hdr.msg_flags == MSG_TRUNC && from.sin_port == own(client).sin_port);
    FAILS(EMSGSIZE, write(client, bytes, 65508));
    CHECK(!close(server) && write(client, "x", 1) == 1);
    FAILS(ECONNREFUSED, read(client, bytes, 1));
}

static void loopback(void) {
    int server = bound(SOCK_STREAM, "127.0.0.1", 0), client = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    struct sockaddr_in at = own(server), from;
    FAILS(EADDRINUSE, bound(SOCK_STREAM, "0.0.0.0", at.sin_port));
    FAILS(EADDRNOTAVAIL, bound(SOCK_STREAM, "192.0.2.77", 0));
    FAILS(EINPROGRESS, connect(client, AT(at)));
    CHECK(events(client, POLLOUT, -1) & POLLERR && get(client, SOL_SOCKET, SO_ERROR) == ECONNREFUSED);
    client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!listen(server, 1) && !connect(client, AT(at)));
    FAILS(EISCONN, connect(client, AT(at)));
    int accepted = accept(server, (void *) &from, &(socklen_t){sizeof from});
    CHECK(from.sin_addr.s_addr == inet_addr("127.0.0.1") && from.sin_port == own(client).sin_port);
    CHECK(!shutdown(client, SHUT_WR) && read(accepted, bytes, 1) == 0 && write(accepted, "x", 1) == 1);
    FAILS(EPIPE, send(client, "x", 1, MSG_NOSIGNAL));
    client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!connect(client, AT(at)) && (accepted = accept(server, 0, 0)) > 0);
    CHECK(!setsockopt(client, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, 8) && !close(client));
    FAILS(ECONNRESET, read(accepted, bytes, 1));
}

/* Not every host has IPv6, so this case does not run natively. */
static void dual_stack(void) {
    int four = bound(SOCK_STREAM, "0.0.0.0", 0), six = socket(AF_INET6, SOCK_STREAM, 0);
    struct sockaddr_in6 any = {AF_INET6, own(four).sin_port}, from;
    struct sockaddr_in at = ipv4("127.0.0.1", any.sin6_port);
    FAILS(EADDRINUSE, bind(six, AT(any)));
    CHECK(!set(six, IPPROTO_IPV6, IPV6_V6ONLY, 1) && !bind(six, AT(any)) && !listen(six, 9));
    FAILS(ECONNREFUSED, connect(socket(AF_INET, SOCK_STREAM, 0), AT(at)));
    CHECK(!listen(four, 9) && !connect(socket(AF_INET6, SOCK_STREAM, 0), AT(any)) && !events(four, POLLIN, 0));
    CHECK(accept(six, (void *) &from, &(socklen_t){sizeof from}) > 0 && IN6_IS_ADDR_LOOPBACK(&from.sin6_addr));
    int both = socket(AF_INET6, SOCK_STREAM, 0);
    at.sin_port = any.sin6_port = htons(8080);
    CHECK(!bind(both, AT(any)) && !listen(both, 9) && !connect(socket(AF_INET, SOCK_STREAM, 0), AT(at)));
    CHECK(accept(both, (void *) &from, &(socklen_t){sizeof from}) > 0 && IN6_IS_ADDR_V4MAPPED(&from.sin6_addr));
}

static void *drain(void *total) {
    static char some[5000];
    for (long got; (got = read(ends[0], some, sizeof some)) > 0; *(long *) total += got)
        for (int i = 0; i < got; i++) if (some[i] != bytes[*(long *) total + i]) return 0;
    return 0;
}

static void *write_twice(void *none) { write(ends[1], "ab", 2); usleep(1000); write(ends[1], "cd", 2); return none; }

static void whole_transfers(void) {
    pthread_t thread;
    for (int i = 0; i < sizeof bytes; i++) bytes[i] = i % 251;
    for (int is_pipe = 0; is_pipe < 2; is_pipe++) {
        long total = 0;
        is_pipe ? pipe(ends) : socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
        pthread_create(&thread, 0, drain, &total);
        CHECK(writev(ends[1], (struct iovec[]){{bytes, 7}, {bytes + 7, sizeof bytes - 7}}, 2) == sizeof bytes);
        CHECK(!close(ends[1]) && !pthread_join(thread, 0) && total == sizeof bytes);
    }
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    pthread_create(&thread, 0, write_twice, 0);
    CHECK(recv(ends[0], bytes, 4, MSG_WAITALL) == 4 && !memcmp(bytes, "abcd", 4));
    struct timeval brief = {0, 20000};
    CHECK(!setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, AT(brief)) && !setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, AT(brief)));
    CHECK(write(ends[1], "e", 1) == 1 && recv(ends[0], bytes, 4, MSG_WAITALL) == 1);
    FAILS(EAGAIN, read(ends[0], bytes, 1));
    long sent = write(ends[0], bytes, sizeof bytes);
    CHECK(0 < sent && sent < sizeof bytes);
    FAILS(EAGAIN, write(ends[0], bytes, sizeof bytes));

    pipe2(ends, O_NONBLOCK);
    sent = fcntl(ends[1], F_GETPIPE_SZ) - 10;
    CHECK(write(ends[1], bytes, sent) == sent);
    FAILS(EAGAIN, write(ends[1], bytes, 11));
    FAILS(EINVAL, readv(ends[0], (struct iovec[]){{bytes, -1}, {bytes, -1}}, 2));
    signal(SIGPIPE, note);
    close(ends[0]);
    FAILS(EPIPE, write(ends[1], bytes, 1));
    CHECK(signalled == SIGPIPE);
}

static void interrupted_write(void) {
    pipe(ends);
    signal(SIGALRM, note);
    ualarm(200000, 200000);
    CHECK(write(ends[1], bytes, sizeof bytes) == fcntl(ends[1], F_GETPIPE_SZ));
    ualarm(0, 0);
}

static void no_descriptors(void) {
    int server = bound(SOCK_STREAM, "127.0.0.1", 0), last = -1;
    struct sockaddr_in at = own(server);
    CHECK(!listen(server, 1) && !connect(socket(AF_INET, SOCK_STREAM, 0), AT(at)));
    if (CHECK(!setrlimit(RLIMIT_NOFILE, &(struct rlimit){700, 700}))) return;
    for (int fd; (fd = socket(AF_UNIX, SOCK_STREAM, 0)) >= 0;) last = fd;
    FAILS(EMFILE, accept(server, 0, 0));
    close(last);
    FAILS(EMFILE, socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
    CHECK(accept(server, 0, 0) == last);
}

static void splicing(void) {
    int file = open("file", O_RDWR | O_CREAT, 0600), pipe_ends[2];
    off_t offset = 1;
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
    pipe(pipe_ends);
    CHECK(write(file, "abcdef", 6) == 6 && lseek(file, 4, SEEK_SET) == 4);
    CHECK(sendfile(ends[0], file, &offset, 2) == 2 && offset == 3 && sendfile(ends[0], file, 0, 9) == 2);
    FAILS(EAGAIN, splice(pipe_ends[0], 0, file, 0, 9, SPLICE_F_NONBLOCK));
    FAILS(EINVAL, splice(ends[1], 0, file, 0, 9, 0));
    CHECK(splice(ends[1], 0, pipe_ends[1], 0, 4, 0) == 4 && splice(pipe_ends[0], 0, file, 0, 4, 0) == 4);
    CHECK(pread(file, bytes, 99, 0) == 10 && !memcmp(bytes, "abcdefbcef", 10));
}

static void options(void) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!get(fd, IPPROTO_TCP, TCP_NODELAY) && !set(fd, IPPROTO_TCP, TCP_NODELAY, 7) && get(fd, IPPROTO_TCP, TCP_NODELAY) == 1);
    CHECK(!set(fd, SOL_SOCKET, SO_RCVBUF, 10000) && get(fd, SOL_SOCKET, SO_RCVBUF) == 20000);
    CHECK(get(fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP && get(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET);
    CHECK(!setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){LONG_MAX}, 16));
    FAILS(EDOM, setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 1000000}, 16));
    FAILS(ENOPROTOOPT, set(fd, SOL_SOCKET, 9999, 1));
    FAILS(ENOTSOCK, set(open(".", O_RDONLY), SOL_SOCKET, SO_REUSEADDR, 1));
}

static void polling(void) {
    int outer = epoll_create1(0), inner = epoll_create1(0), file = open(".", O_RDONLY);
    struct epoll_event event = {EPOLLIN | EPOLLET};
    FAILS(EINVAL, epoll_create1(1));
    FAILS(EINVAL, epoll_wait(outer, &event, 0, 0));
    FAILS(EINVAL, epoll_ctl(outer, EPOLL_CTL_ADD, outer, &event));
    FAILS(EPERM, epoll_ctl(outer, EPOLL_CTL_ADD, file, &event));
    CHECK(!epoll_ctl(outer, EPOLL_CTL_ADD, inner, &event));
    FAILS(ELOOP, epoll_ctl(inner, EPOLL_CTL_ADD, outer, &event));
    CHECK(!pipe(ends) && !epoll_ctl(inner, EPOLL_CTL_ADD, ends[0], &event) && write(ends[1], "x", 1) == 1);
    CHECK(epoll_wait(outer, &event, 1, 0) == 1 && epoll_wait(inner, &event, 1, 0) == 1 && !events(inner, POLLIN, 0));
    CHECK(!close(ends[1]) && epoll_wait(inner, &event, 1, 0) == 1 && event.events == (EPOLLIN | EPOLLHUP));
    fd_set some = {0};
    FD_SET(file, &some);
    CHECK(!close(file) && events(file, POLLIN, 0) == POLLNVAL);
    FAILS(EBADF, select(file + 1, &some, 0, 0, 0));
    FAILS(EINVAL, select(-1, 0, 0, 0, 0));
    struct timeval left = {0, 1000};
    CHECK(!select(0, 0, 0, 0, &left) && !left.tv_usec);
}

static void interfaces(void) {
    struct ifaddrs *list = 0;
    CHECK(!getifaddrs(&list));
    for (char text[INET6_ADDRSTRLEN]; list; list = list->ifa_next) {
        struct sockaddr *at = list->ifa_addr;
        void *ip = at->sa_family == AF_INET ? at->sa_data + 2 : at->sa_data + 6;
        if (inet_ntop(at->sa_family, ip, text, sizeof text)) printf("%d %s %s\n", if_nametoindex(list->ifa_name), list->ifa_name, text);
    }
    struct ifreq all[3];
    struct ifconf configuration = {sizeof all, {(void *) all}};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    CHECK(!ioctl(fd, SIOCGIFCONF, &configuration) && configuration.ifc_len == 2 * sizeof *all);
    CHECK(!ioctl(fd, SIOCGIFMTU, &all[1]) && all[1].ifr_mtu == 1500 && !if_nametoindex("eth1"));
}

/* The server is 10.0.0.2. It echoes on port 7, and port 8 reports whether it can connect back to port 80. */
static char is_reachable(void) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in at = ipv4("10.0.0.2", htons(8));
    CHECK(!connect(fd, AT(at)) && read(fd, bytes, 1) == 1);
    return bytes[0];
}

static void other_machines(void) {
    const char *addresses[] = {"127.0.0.1", "0.0.0.0", "10.0.0.3"};
    for (int i = 0; i < 3; i++) {
        int fd = bound(SOCK_STREAM, addresses[i], htons(80));
        CHECK(!listen(fd, 1) && is_reachable() == (i > 0) && !close(fd) && !is_reachable());
    }
    pthread_t thread;
    long total = 0;
    struct sockaddr_in at = ipv4("10.0.0.2", htons(7));
    memset(bytes, 'A', sizeof bytes);
    CHECK(!connect(ends[0] = socket(AF_INET, SOCK_STREAM, 0), AT(at)) && own(ends[0]).sin_addr.s_addr == inet_addr("10.0.0.3"));
    pthread_create(&thread, 0, drain, &total);
    CHECK(write(ends[0], bytes, 500000) == 500000 && !shutdown(ends[0], SHUT_WR));
    CHECK(!pthread_join(thread, 0) && total == 500000);
}

int main(int count, char **words) {
    setbuf(stdout, 0);
#define CASE(name) if (!strcmp(words[1], #name)) name(), puts("done");
    CASE(unix_names) CASE(rights) CASE(datagrams) CASE(loopback) CASE(dual_stack) CASE(whole_transfers)
    CASE(no_descriptors)
    CASE(interrupted_write) CASE(splicing) CASE(options) CASE(polling) CASE(interfaces) CASE(other_machines)
}
