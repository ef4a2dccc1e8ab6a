//! The virtual time stamp counter, and the `SIGSEGV` that it shares with the program.
#![cfg(target_arch = "x86_64")]

use super::policy::run_c;
use crate::Termination;

#[test]
fn the_counter_follows_virtual_time_whatever_is_blocked() {
    let source = r#"
    #include <pthread.h>
    #include <x86intrin.h>
    static const sigset_t all = {{~0UL}};
    void show(int unused) { unsigned cpu = 9; long now = __rdtscp(&cpu); printf("%ld %u\n", now, cpu); }
    void *in_thread(void *unused) { show(0); }
    int main() {
        long start = __rdtsc();
        while (__rdtsc() < start + 10000);
        sleep(3);
        printf("%lld\n", (__rdtsc() - start) / 1000000000);
        sigaction(SIGUSR1, &(struct sigaction) {.sa_handler = show, .sa_mask = all}, 0);
        raise(SIGUSR1);
        signal(SIGSEGV, SIG_IGN);
        syscall(SYS_rt_sigprocmask, SIG_BLOCK, &all, 0, 8);
        pthread_t thread;
        pthread_create(&thread, 0, in_thread, 0);
        pthread_join(thread, 0);
    }"#;
    let ran = run_c(1, source, &[]);
    assert_eq!(ran.termination, Termination::Exited(0));
    assert!(ran.printed.starts_with("6\n") && ran.printed.matches(" 0\n").count() == 2, "{ran:?}");
    assert_eq!(ran.printed, run_c(1, source, &[]).printed);
}

#[test]
fn a_real_fault_reaches_the_programs_handler_and_then_kills_it() {
    let source = r#"
    #include <sys/mman.h>
    char *volatile page;
    void repair(int number, siginfo_t *info, void *context) {
        sigset_t mask;
        sigprocmask(SIG_BLOCK, 0, &mask);
        dprintf(1, "%d %d %d\n", number, info->si_addr == page, sigismember(&mask, SIGUSR1));
        mprotect(page, 4096, PROT_WRITE);
    }
    int main() {
        struct sigaction old, new = {.sa_sigaction = repair, .sa_flags = SA_SIGINFO | SA_RESETHAND};
        sigaddset(&new.sa_mask, SIGUSR1);
        sigaction(SIGSEGV, &new, &old);
        sigaction(SIGSEGV, 0, &new);
        dprintf(1, "%d %d\n", old.sa_handler == SIG_DFL, new.sa_sigaction == repair);
        page = mmap(0, 8192, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        page[0] = 1;
        dprintf(1, "repaired\n");
        page[4096] = 1;
    }"#;
    let ran = run_c(1, source, &[]);
    assert_eq!(ran.printed, "1 1\n11 1 1\nrepaired\n");
    assert_eq!(ran.termination, Termination::Killed(libc::SIGSEGV));

    let source = r#"int main() {
        signal(SIGSEGV, SIG_IGN);
        raise(SIGSEGV);
        dprintf(1, "ignored");
        signal(SIGSEGV, SIG_DFL);
        raise(SIGSEGV);
    }"#;
    let ran = run_c(1, source, &[]);
    assert_eq!((&*ran.printed, ran.termination), ("ignored", Termination::Killed(libc::SIGSEGV)));
}
