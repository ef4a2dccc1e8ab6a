/* Checks of signals, processes and timers. Each prints what fails, and runs on the host too, at any speed. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(holds) do { if (!(holds)) printf("line %d: %s (%m)\n", __LINE__, #holds); } while (0)
#define FAILS(error, call) CHECK((call) == -1 && errno == error)
#define MS 1000000
#define IN_CHILD(work) ({ int pid_ = fork(); if (!pid_) { work; _exit(0); } pid_; })

static char *self;
static int ends[2];
static volatile int count;
static siginfo_t seen[8];
static sigset_t none;

static void note(int signal, siginfo_t *info, void *context) { seen[count++ % 8] = *info; }
static void handle(int signal, void *handler, int flags) {
    sigaction(signal, &(struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO | flags}, 0);
}
static sigset_t *only(int signal) { static sigset_t set; sigemptyset(&set); sigaddset(&set, signal); return &set; }
static void block(int signal) { pthread_sigmask(SIG_BLOCK, only(signal), 0); }
static void unblock(int signal) { pthread_sigmask(SIG_UNBLOCK, only(signal), 0); }
static int is_blocked(int signal) { sigset_t set; pthread_sigmask(SIG_BLOCK, 0, &set); return sigismember(&set, signal); }
static void tick(int which, long micros) { setitimer(which, &(struct itimerval){{0, micros}, {0, micros}}, 0); }
static int status_of(int pid, int options) { int status = -1; CHECK(waitpid(pid, &status, options) > 0); return status; }
static pthread_t start(void *work) { pthread_t thread; pthread_create(&thread, 0, work, 0); return thread; }
static void forever(void) { for (;;) pause(); }
static void await_byte(void) { char byte; CHECK(read(ends[0], &byte, 1) == 1); }

static void write_on_third(int signal) { if (++count == 3) write(ends[1], "x", 1); }
static void restart(void) {
    handle(SIGALRM, write_on_third, SA_RESTART);
    tick(ITIMER_REAL, 2000);
    await_byte();
    FAILS(EINTR, poll(0, 0, -1));
    struct timespec left;
    FAILS(EINTR, nanosleep(&(struct timespec){1000}, &left));
    CHECK(left.tv_sec > 900 && left.tv_sec <= 1000);
    status_of(IN_CHILD(usleep(9000)), 0);
    handle(SIGALRM, note, 0);
    FAILS(EINTR, read(ends[0], &left, 1));
}

static void raise_again(int signal) { if (++count == 1) { raise(signal); CHECK(count == 1); } }
static void origins(void) {
    handle(SIGUSR1, note, 0);
    kill(getpid(), SIGUSR1);
    CHECK(count == 1 && seen[0].si_code == SI_USER && seen[0].si_pid == getpid());
    raise(SIGUSR1);
    CHECK(count == 2 && seen[1].si_code == SI_TKILL && seen[1].si_pid == getpid());
    handle(SIGRTMIN, note, 0);
    block(SIGRTMIN), block(SIGUSR1);
    for (int i = 0; i < 3; i++) sigqueue(getpid(), SIGRTMIN, (union sigval){i}), raise(SIGUSR1);
    sigset_t pending;
    CHECK(!sigpending(&pending) && sigismember(&pending, SIGRTMIN) && count == 2);
    unblock(SIGRTMIN);
    CHECK(count == 5 && seen[2].si_int == 0 && seen[4].si_int == 2 && seen[4].si_code == SI_QUEUE);
    unblock(SIGUSR1);
    CHECK(count == 6);
    handle(SIGCHLD, note, SA_RESTART);
    int child = IN_CHILD(_exit(7));
    CHECK(status_of(child, 0) == 7 << 8);
    CHECK(count == 7 && seen[6].si_pid == child && seen[6].si_code == CLD_EXITED && seen[6].si_status == 7);
    count = 0;
    handle(SIGUSR2, raise_again, 0);
    raise(SIGUSR2);
    CHECK(count == 2);
    CHECK(status_of(IN_CHILD(handle(SIGHUP, note, SA_RESETHAND); raise(SIGHUP); raise(SIGHUP)), 0) == SIGHUP);
    CHECK(status_of(IN_CHILD(block(SIGTERM); raise(SIGTERM); unblock(SIGTERM)), 0) == SIGTERM);
    FAILS(EINVAL, kill(getpid(), 100));
}

static void masks(void) {
    handle(SIGUSR1, note, SA_RESTART);
    block(SIGUSR1);
    raise(SIGUSR1);
    FAILS(EINTR, sigsuspend(&none));
    raise(SIGUSR1);
    FAILS(EINTR, ppoll(0, 0, 0, &none));
    raise(SIGUSR1);
    FAILS(EINTR, pselect(0, 0, 0, 0, &(struct timespec){0}, &none));
    raise(SIGUSR1);
    FAILS(EINTR, epoll_pwait(epoll_create1(0), &(struct epoll_event){0}, 1, -1, &none));
    CHECK(count == 4 && is_blocked(SIGUSR1));
    handle(SIGALRM, note, 0);
    tick(ITIMER_REAL, 1000);
    CHECK(ppoll(0, 0, &(struct timespec){0, 5 * MS}, only(SIGALRM)) == 0 && count > 4);
}

static void waits(void) {
    block(SIGUSR1);
    int fd = signalfd(-1, only(SIGUSR1), 0), epoll = epoll_create1(0), parent = getpid();
    epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN});
    int child = IN_CHILD(usleep(1000); sigqueue(parent, SIGUSR1, (union sigval){5}));
    CHECK(epoll_wait(epoll, &(struct epoll_event){0}, 1, -1) == 1);
    struct signalfd_siginfo info[2];
    CHECK(read(fd, info, sizeof info) == sizeof *info && info->ssi_pid == child && info->ssi_int == 5);
    CHECK(poll(&(struct pollfd){fd, POLLIN}, 1, 0) == 0);
    FAILS(EAGAIN, sigtimedwait(only(SIGUSR1), 0, &(struct timespec){0, MS}));
    child = IN_CHILD(usleep(1000); kill(parent, SIGUSR1));
    CHECK(sigwaitinfo(only(SIGUSR1), seen) == SIGUSR1 && seen->si_pid == child);
}

static sem_t rung;
static void ring(union sigval value) { count = value.sival_int; sem_post(&rung); }
static void timers(void) {
    timer_t timer;
    block(SIGRTMIN);
    timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_signo = SIGRTMIN, .sigev_value = {9}}, &timer);
    timer_settime(timer, 0, &(struct itimerspec){{0, MS}, {0, MS}}, 0);
    usleep(10000);
    CHECK(sigwaitinfo(only(SIGRTMIN), seen) > 0 && seen->si_code == SI_TIMER && seen->si_int == 9);
    CHECK(seen->si_overrun >= 8 && timer_getoverrun(timer) == seen->si_overrun);
    CHECK(!timer_delete(timer));
    timer_create(CLOCK_REALTIME, &(struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_notify_function = ring, .sigev_value = {4}}, &timer);
    timer_settime(timer, 0, &(struct itimerspec){.it_value = {0, MS}}, 0);
    CHECK(!sem_wait(&rung) && count == 4);
    handle(SIGPROF, note, 0);
    tick(ITIMER_PROF, 1000);
    while (count < 6) getppid();
    tick(ITIMER_PROF, 0);
    struct itimerval left;
    CHECK(!setitimer(ITIMER_REAL, &(struct itimerval){{3}, {LONG_MAX}}, 0));
    CHECK(!getitimer(ITIMER_REAL, &left) && left.it_interval.tv_sec == 3 && left.it_value.tv_sec > 1000);
    status_of(IN_CHILD(tick(ITIMER_REAL, 999000)), 0);
    int fd = timerfd_create(CLOCK_MONOTONIC, 0);
    CHECK(!timerfd_settime(fd, 0, &(struct itimerspec){.it_value = {LONG_MAX}}, 0));
    timerfd_settime(fd, 0, &(struct itimerspec){{0, MS}, {0, MS}}, 0);
    usleep(10000);
    long expirations;
    CHECK(read(fd, &expirations, 8) == 8 && expirations >= 10);
}

static void groups(void) {
    int leader = IN_CHILD(forever()), member = IN_CHILD(forever());
    CHECK(!setpgid(leader, 0) && !setpgid(member, leader) && getpgid(member) == leader);
    CHECK(!killpg(leader, SIGTERM));
    CHECK(status_of(-leader, 0) == SIGTERM && status_of(-leader, 0) == SIGTERM);
    FAILS(ECHILD, wait(0));
    FAILS(ESRCH, killpg(leader, 0));
    int daemon = IN_CHILD(CHECK(setsid() == getpid()); FAILS(EPERM, setsid()); write(ends[1], "x", 1); forever());
    await_byte();
    CHECK(getsid(daemon) == daemon);
    FAILS(EPERM, setpgid(daemon, getpgrp()));
    int fd = syscall(SYS_pidfd_open, daemon, 0);
    CHECK(poll(&(struct pollfd){fd, POLLIN}, 1, 0) == 0 && !syscall(SYS_pidfd_send_signal, fd, SIGKILL, 0, 0));
    CHECK(poll(&(struct pollfd){fd, POLLIN}, 1, -1) == 1);
    CHECK(!waitid(P_PIDFD, fd, seen, WEXITED) && seen->si_pid == daemon && seen->si_code == CLD_KILLED);
}

static void stops(void) {
    int child = IN_CHILD(await_byte(); raise(SIGSTOP); _exit(3));
    kill(child, SIGSTOP);
    CHECK(WSTOPSIG(status_of(child, WUNTRACED)) == SIGSTOP);
    write(ends[1], "x", 1);
    usleep(1000);
    await_byte();
    kill(child, SIGCONT);
    CHECK(WIFCONTINUED(status_of(child, WCONTINUED)));
    write(ends[1], "x", 1);
    CHECK(WIFSTOPPED(status_of(child, WUNTRACED)));
    kill(child, SIGTERM);
    CHECK(waitpid(child, 0, WNOHANG) == 0);
    kill(child, SIGCONT);
    CHECK(status_of(child, 0) == SIGTERM);
    handle(SIGCONT, note, 0);
    CHECK(!raise(SIGCONT) && count == 1 && seen->si_signo == SIGCONT);
}

static void pidfds(void) {
    int fd = -1, child = syscall(SYS_clone, CLONE_PIDFD | SIGCHLD, 0, &fd, 0, 0);
    if (!child) _exit(7);
    CHECK(!waitid(P_PIDFD, fd, seen, WEXITED) && seen->si_pid == child && seen->si_status == 7);
    char path[32];
    sprintf(path, "/proc/%d", getpid());
    handle(SIGUSR1, note, 0);
    CHECK(!syscall(SYS_pidfd_send_signal, open(path, O_DIRECTORY), SIGUSR1, 0, 0) && count == 1);
}

static void orphans(void) {
    status_of(IN_CHILD(int parent = getpid(); IN_CHILD(while (getppid() == parent) usleep(100); write(ends[1], "x", 1))), 0);
    await_byte();
    FAILS(ECHILD, wait(0));
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    status_of(IN_CHILD(IN_CHILD(prctl(PR_SET_PDEATHSIG, SIGUSR2); write(ends[1], "x", 1); forever()); await_byte()), 0);
    CHECK(status_of(-1, 0) == SIGUSR2);
    signal(SIGCHLD, SIG_IGN);
    IN_CHILD(usleep(1000));
    FAILS(ECHILD, wait(0));
}

static pthread_mutex_t *mutex;
static void take_mutex(void) { pthread_mutex_lock(mutex); write(ends[1], "x", 1); usleep(1000); }
static void recover_mutex(void) {
    await_byte();
    CHECK(pthread_mutex_lock(mutex) == EOWNERDEAD && !pthread_mutex_consistent(mutex) && !pthread_mutex_unlock(mutex));
}
static pthread_t first;
static void outlive_first(void) { CHECK(!pthread_join(first, 0)); exit(4); }
static void replace_program(void) { execl(self, self, "is_one_thread", NULL); }
static void is_one_thread(void) { exit(gettid() == getpid() ? 5 : 6); }
static void threads(void) {
    void *result;
    pthread_t sleeper = start(forever);
    usleep(1000);
    CHECK(!pthread_cancel(sleeper) && !pthread_join(sleeper, &result) && result == PTHREAD_CANCELED);
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    mutex = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutex_init(mutex, &kind);
    pthread_t owner = start(take_mutex);
    recover_mutex();
    pthread_join(owner, 0);
    int child = IN_CHILD(take_mutex(); raise(SIGKILL));
    recover_mutex();
    status_of(child, 0);
    CHECK(status_of(IN_CHILD(first = pthread_self(); start(outlive_first); pthread_exit(0)), 0) == 4 << 8);
    CHECK(status_of(IN_CHILD(start(replace_program); forever()), 0) == 5 << 8);
    CHECK(posix_spawn(&child, "/missing", 0, 0, (char *[]){"missing", 0}, 0) == ENOENT);
    if (!(child = vfork())) _exit(2);
    CHECK(status_of(child, 0) == 2 << 8);
    start(forever);
    CHECK(!setgid(getgid()));
}

static void settings(void) {
    struct timespec time;
    clockid_t clock;
    CHECK(!clock_getres(CLOCK_MONOTONIC, &time) && time.tv_nsec == 1);
    FAILS(EINVAL, clock_gettime(99, &time));
    CHECK(!pthread_getcpuclockid(start(forever), &clock) && !clock_gettime(clock, &time) && time.tv_sec == 0);
    CHECK(!clock_getcpuclockid(getpid(), &clock) && !clock_gettime(clock, &time));
    CHECK(!setpriority(PRIO_PROCESS, 0, 19) && !sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0}));
    status_of(IN_CHILD(CHECK(getpriority(PRIO_PROCESS, 0) == 19 && sched_getscheduler(0) == SCHED_BATCH)), 0);
    FAILS(EINVAL, sched_setaffinity(0, sizeof(cpu_set_t), &(cpu_set_t){0}));
    FAILS(ESRCH, sched_getaffinity(-1, sizeof(cpu_set_t), &(cpu_set_t){0}));
    CHECK(sched_getscheduler(getppid()) >= 0);
}

/* The remaining ones are for a simulated machine only. */

static void unheard_timers(void) {
    signal(SIGALRM, SIG_IGN);
    tick(ITIMER_REAL, 1);
    timerfd_settime(timerfd_create(CLOCK_MONOTONIC, 0), 0, &(struct itimerspec){{0, 1}, {0, 1}}, 0);
    sleep(1000);
}

static void spins(void) {
    struct timespec start, now;
    long reads = 0;
    clock_gettime(CLOCK_MONOTONIC, &start);
    do clock_gettime(CLOCK_MONOTONIC, &now), reads++; while (now.tv_sec < start.tv_sec + 2);
    CHECK(reads < 500000);
    usleep(1000);
    clock_gettime(CLOCK_MONOTONIC, &start);
    clock_gettime(CLOCK_MONOTONIC, &now);
    CHECK(now.tv_nsec - start.tv_nsec < 1000);
}

static void daemon_stays(void) { IN_CHILD(setsid(); IN_CHILD(forever()); forever()); usleep(1000); }

static void lock_twice(void) { static pthread_mutex_t lock; pthread_mutex_lock(&lock); pthread_mutex_lock(&lock); }
static void deadlock(void) { start(await_byte); lock_twice(); }
static void stop_self(void) { raise(SIGSTOP); }

int main(int argc, char **argv) {
    self = argv[0];
    setbuf(stdout, 0);
    pipe(ends);
#define RUN(check) if (!strcmp(argv[1], #check)) return check(), puts("done"), 0
    RUN(restart); RUN(origins); RUN(masks); RUN(waits); RUN(timers); RUN(groups); RUN(stops); RUN(orphans);
    RUN(pidfds); RUN(threads); RUN(is_one_thread); RUN(settings); RUN(unheard_timers); RUN(spins); RUN(daemon_stays); RUN(deadlock); RUN(stop_self);
    return 1;
}
