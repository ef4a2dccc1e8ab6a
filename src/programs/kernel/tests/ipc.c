/* Checks of System V IPC. They print what fails, and run on the host too, at any speed. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(holds) do { if (!(holds)) printf("line %d: %s (%m)\n", __LINE__, #holds); } while (0)
#define FAILS(error, call) CHECK((call) == -1 && errno == error)
#define IN_CHILD(work) ({ int pid_ = fork(); if (!pid_) { work; _exit(0); } pid_; })
#define OP(set, index, change, flags) semop(set, &(struct sembuf){index, change, flags}, 1)

static time_t begun;
static int is_recent(time_t then) { return begun - 1 <= then && then <= time(0) + 1; }

static void semaphores(void) {
    int set = semget(IPC_PRIVATE, 2, 0600);
    FAILS(EAGAIN, OP(set, 0, -1, IPC_NOWAIT));
    FAILS(EFBIG, OP(set, 2, 1, 0));
    FAILS(ERANGE, semctl(set, 0, SETVAL, 40000));
    FAILS(EAGAIN, semtimedop(set, &(struct sembuf){0, -1, 0}, 1, &(struct timespec){0, 1000000}));
    /* All operations or none. */
    FAILS(EAGAIN, semop(set, (struct sembuf[]){{0, 1, 0}, {1, -1, IPC_NOWAIT}}, 2));
    CHECK(semctl(set, 0, GETVAL) == 0);
    int child = IN_CHILD(CHECK(!OP(set, 0, -1, 0)); CHECK(!OP(set, 1, 3, SEM_UNDO)));
    while (semctl(set, 0, GETNCNT) == 0) usleep(1000);
    CHECK(semctl(set, 0, GETZCNT) == 0 && !OP(set, 0, 1, 0) && wait(0) == child);
    unsigned short all[2] = {9, 9};
    CHECK(!semctl(set, 0, GETALL, all) && all[0] == 0 && all[1] == 0 && semctl(set, 1, GETPID) == child);
    struct semid_ds status;
    CHECK(!semctl(set, 0, IPC_STAT, &status) && status.sem_nsems == 2 && is_recent(status.sem_otime));
    CHECK(status.sem_perm.uid == getuid() && status.sem_perm.mode == 0600 && is_recent(status.sem_ctime));
    IN_CHILD(FAILS(EIDRM, OP(set, 0, -1, 0)));
    while (semctl(set, 0, GETNCNT) == 0) usleep(1000);
    CHECK(!semctl(set, 0, IPC_RMID) && wait(0) > 0);
    FAILS(EINVAL, OP(set, 0, 1, 0));
}

static void messages(void) {
    static struct { long kind; char text[8192]; } message;
    int queue = msgget(IPC_PRIVATE, 0600);
    FAILS(ENOMSG, msgrcv(queue, &message, 9, 0, IPC_NOWAIT));
    FAILS(EINVAL, msgsnd(queue, &message, 1, 0));
    int child = IN_CHILD(usleep(1000); for (message.kind = 3; message.kind; message.kind--) msgsnd(queue, &message, 5, 0));
    CHECK(msgrcv(queue, &message, 9, 1, 0) == 5 && message.kind == 1 && wait(0) == child);
    FAILS(E2BIG, msgrcv(queue, &message, 4, 0, 0));
    CHECK(msgrcv(queue, &message, 4, -3, MSG_NOERROR) == 4 && message.kind == 2);
    struct msqid_ds status;
    CHECK(!msgctl(queue, IPC_STAT, &status) && status.msg_qnum == 1 && is_recent(status.msg_stime));
    CHECK(status.msg_lspid == child && status.msg_lrpid == getpid());
    status.msg_qbytes = 8;
    CHECK(!msgctl(queue, IPC_SET, &status));
    FAILS(EAGAIN, msgsnd(queue, &message, 5, IPC_NOWAIT));
    IN_CHILD(usleep(1000); msgrcv(queue, &message, 9, 0, 0));
    CHECK(!msgsnd(queue, &message, 5, 0) && wait(0) > 0 && !msgctl(queue, IPC_RMID, 0));
}

static void shared_memory(void) {
    int segment = shmget(IPC_PRIVATE, 5000, 0600);
    char *memory = shmat(segment, 0, 0);
    int child = IN_CHILD(strcpy(shmat(segment, 0, 0), "shared"));
    CHECK(wait(0) == child && !strcmp(memory, "shared") && !shmdt(memory));
    struct shmid_ds status;
    CHECK(!shmctl(segment, IPC_STAT, &status) && status.shm_segsz == 5000 && status.shm_nattch == 0);
    CHECK(status.shm_cpid == getpid() && status.shm_lpid == getpid() && status.shm_perm.uid == getuid());
    CHECK(is_recent(status.shm_atime) && is_recent(status.shm_dtime) && is_recent(status.shm_ctime));
    CHECK(!shmctl(segment, IPC_RMID, 0));
}

/* Leaves objects behind, so it is not for the host. */
static void keys(void) {
    int flags = IPC_CREAT | IPC_EXCL | 0600;
    CHECK(semget(7, 1, flags) == 0 && msgget(7, flags) == 0 && shmget(7, 1, flags) == 0);
    CHECK(semget(7, 0, 0) == 0);
    FAILS(EEXIST, msgget(7, flags));
    FAILS(EINVAL, semget(7, 2, 0));
    FAILS(ENOENT, msgget(8, 0));
}

int main(int argc, char **argv) {
    setbuf(stdout, 0);
    begun = time(0);
    if (argc > 1) keys();
    semaphores(), messages(), shared_memory();
    puts("done");
}
