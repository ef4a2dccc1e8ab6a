/* Makes system calls with hostile arguments. Usage: fuzz SEED PROCESSES NUMBER...
 *
 * Each of the processes opens one object of every kind and then makes random calls, which a timer interrupts if they
 * block. The first process kills it if it has lost that timer. Every call is printed before it is made. */
#include <netinet/in.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/ipc.h>
#include <sys/signalfd.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>

#define COUNT(array) (sizeof(array) / sizeof(*(array)))
#define ANY(array) (array)[next() % COUNT(array)]

static unsigned long state;
static char **numbers;
static int count;
static long descriptors[24], structures[16][32];

static const long NUMBERS[] = {
    -1, -2, -100, 63, 64, 65, 127, 128, 255, 256, 599, 600, 1023, 1024, 1030, 1031, 4096, 65536, 0x541b, 0x5421,
    0x8912, O_NONBLOCK, O_CLOEXEC, 999999, 999999999, 1000000000, 0x7fffffff, 0x80000000, 0xffffffff, 1L << 32, 1L << 40,
    1L << 62, 0x7fffffffffffffff, 1UL << 63, -4096};
static const char *PATHS[] = {
    "", ".", "..", "/", "file", "fifo", "new", "file/x", "/tmp", "/tmp/x", "/dev/shm/x", "/dev/null", "/dev/urandom",
    "/dev/stdout", "/dev/fd/99999999999", "/proc/self/fd/-1", "/proc/self/stat", "/proc/meminfo", "/proc/self/fd",
    "/proc/99999999999/stat", "/etc/hosts", "\xff\xfe"};

/* SplitMix64. */
static unsigned long next(void) {
    unsigned long z = state += 0x9e3779b97f4a7c15;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
    z = (z ^ z >> 27) * 0x94d049bb133111eb;
    return z ^ z >> 31;
}

static long argument(void) {
    switch (next() % 12) {
    case 0: case 1: return 0;
    case 2: return next() % 4;
    case 3: return next() % 40;
    case 4: return 1L << next() % 32;
    case 5: case 6: return ANY(NUMBERS);
    case 7: return ANY(descriptors);
    case 8: return next() % 4 ? (long) ANY(PATHS) : getpid();
    default: return (long) ANY(structures);
    }
}

static void scramble(long *words) {
    /* Few distinct values make it likelier that all fields of a structure are valid at once. */
    long usual = next() % 2 ? 0 : argument();
    for (int i = 0; i < COUNT(*structures); i++) words[i] = next() % 2 ? usual : argument();
    if (next() % 5 == 0) words[0] = (next() % 2 ? next() << 16 : 0) | ANY(((int[]) {AF_UNIX, AF_INET, AF_INET6, AF_NETLINK}));
}

static void open_objects(void) {
    int ends[6];
    struct sockaddr_in address = {AF_INET, htons(4000), {htonl(INADDR_LOOPBACK)}};
    pipe(ends);
    socketpair(AF_UNIX, SOCK_STREAM, 0, ends + 2);
    socketpair(AF_UNIX, SOCK_DGRAM, 0, ends + 4);
    for (int i = 0; i < 6; i++) write(descriptors[i] = ends[i], "some bytes", 10);
    int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
    int datagrams = socket(AF_INET, SOCK_DGRAM, 0);
    bind(listener, (void *) &address, sizeof address);
    bind(datagrams, (void *) &address, sizeof address);
    listen(listener, 4);
    connect(client, (void *) &address, sizeof address);
    connect(datagrams, (void *) &address, sizeof address);
    mkfifo("fifo", 0600);
    long others[] = {
        listener, client, datagrams, accept(listener, 0, 0), socket(AF_INET6, SOCK_STREAM, 0),
        socket(AF_UNIX, SOCK_SEQPACKET, 0), socket(AF_NETLINK, SOCK_RAW, 0), epoll_create1(0), epoll_create1(0),
        eventfd(1, 0), timerfd_create(CLOCK_REALTIME, 0), signalfd(-1, &(sigset_t) {{1 << 9}}, 0), inotify_init(),
        open("file", O_RDWR | O_CREAT | O_TRUNC, 0600), open(".", O_RDONLY), open("fifo", O_RDWR),
        open("/proc/meminfo", O_RDONLY), open("/dev/urandom", O_RDWR)};
    memcpy(descriptors + COUNT(ends), others, sizeof others);
    syscall(SYS_timer_create, CLOCK_MONOTONIC, 0, ends);
}

static void on_alarm(int unused) {}

static void *make_calls(void *unused) {
    long number = 0, self = getpid(), a[6];
    for (int round = 0; round < 200; round++) {
        if (round % 4 == 0) number = atol(numbers[next() % count]);
        /* Most calls fail at their first bad argument, so each is tried again with some of them changed. */
        for (int i = 0; i < 6; i++) if (round % 4 == 0 || next() % 2) a[i] = argument();
        if (next() % 2) a[0] = ANY(descriptors);
        if (next() % 8 == 0) a[1 + next() % 2] = ANY(descriptors);
        scramble(ANY(structures));
        /* That could end the first process too. */
        if (number == SYS_kill && (int) a[0] < 0) continue;
        fprintf(stderr, "%ld(%#lx, %#lx, %#lx, %#lx, %#lx, %#lx)\n", number, a[0], a[1], a[2], a[3], a[4], a[5]);
        syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
        if (getpid() != self) _exit(0);
    }
    return 0;
}

static void run_process(int has_thread) {
    setsid();
    sigaction(SIGALRM, &(struct sigaction) {.sa_handler = on_alarm}, 0);
    signal(SIGPIPE, SIG_IGN);
    setitimer(ITIMER_REAL, &(struct itimerval) {{0, 2000}, {0, 2000}}, 0);
    open_objects();
    for (int i = 0; i < COUNT(structures); i++) scramble(structures[i]);
    /* A second thread closes and changes what the first one waits for. */
    if (has_thread) pthread_create(&(pthread_t) {0}, 0, make_calls, 0);
    make_calls(0);
}

int main(int length, char **words) {
    numbers = words + 3;
    count = length - 3;
    for (int process = 0; process < atoi(words[2]); process++) {
        state = atol(words[1]) << 32 | process;
        state = next();
        int child = fork();
        if (child == 0) {
            run_process(process % 2);
            _exit(0);
        }
        for (int wait = 0; wait < 10 && waitpid(child, 0, WNOHANG) == 0; wait++) usleep(5000);
        kill(-1, SIGKILL);
        while (wait(0) > 0);
    }
}
