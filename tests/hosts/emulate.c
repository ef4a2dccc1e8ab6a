/* Preloaded into Retrial, this imposes the restrictions of the host that $EMULATED_HOST names; see .ci/hosts. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#define NAMESPACES (CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWUTS)
#define WAIT_KILLABLE_RECV (1 << 5)
#define NOTIF_SET_FLAGS 0x40082104

static long landlock_version;
static long (*real_syscall)(long, ...);

/* A filter can only return errors, so Landlock's version is replaced here. */
long syscall(long number, long a, long b, long c, long d, long e, long f) {
    if (landlock_version && number == SYS_landlock_create_ruleset && (int)c == LANDLOCK_CREATE_RULESET_VERSION)
        return landlock_version;
    return real_syscall(number, a, b, c, d, e, f);
}

/* Fails a call if the jump `test` of an argument against `value` is taken. */
static void deny_if(int call, int error, int argument, int test, unsigned value) {
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[argument])),
        BPF_JUMP(BPF_JMP | test | BPF_K, value, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof code / sizeof *code, code};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter)) err(2, "seccomp");
}

static void deny(int call, int error) { deny_if(call, error, 0, BPF_JGE, 0); }

static void deny_mounts(void) {
    int calls[] = {SYS_mount, SYS_umount2, SYS_pivot_root, SYS_mount_setattr, SYS_move_mount, SYS_open_tree, SYS_fsopen};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) deny(calls[i], EPERM);
}

__attribute__((constructor)) static void emulate(void) {
    real_syscall = dlsym(RTLD_NEXT, "syscall");
    const char *host = getenv("EMULATED_HOST") ?: "";
    if (!strcmp(host, "ubuntu-24.04")) {
        /* AppArmor allows a user namespace, but no capability in it. */
        deny_mounts();
    } else if (!strcmp(host, "docker")) {
        deny_mounts();
        deny(SYS_unshare, EPERM);
        deny(SYS_setns, EPERM);
        deny(SYS_pidfd_getfd, EPERM);
        deny(SYS_kcmp, EPERM);
        deny(SYS_clone3, ENOSYS);
        deny_if(SYS_clone, EPERM, 0, BPF_JSET, NAMESPACES);
        deny_if(SYS_personality, EPERM, 0, BPF_JEQ, ADDR_NO_RANDOMIZE);
        /* That of Linux 6.1, which does not cover truncation. */
        landlock_version = 2;
    } else if (!strcmp(host, "linux-5.15")) {
        deny_if(SYS_seccomp, EINVAL, 1, BPF_JSET, WAIT_KILLABLE_RECV);
        deny_if(SYS_ioctl, EINVAL, 1, BPF_JEQ, NOTIF_SET_FLAGS);
        landlock_version = 1;
    } else {
        errx(2, "cannot emulate the host '%s'", host);
    }
    /* Children inherit the filters, and a program must not see a difference in its environment. */
    unsetenv("LD_PRELOAD");
    unsetenv("EMULATED_HOST");
}
