/* Uses a disk in every way. Usage: disk MODE */
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/statfs.h>
#include <sys/time.h>
#include <time.h>

static int create(const char *name, int flags) { return open(name, O_RDWR | O_CREAT | flags, 0644); }

static int with(const char *name, const char *text) {
    int file = create(name, O_TRUNC);
    write(file, text, strlen(text));
    return file;
}

static char *mapped(int file) {
    ftruncate(file, 4);
    return mmap(0, 4, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
}

/* Each file is named after how it gets its content, and `finish` is applied to it. */
static void contents(int (*finish)(int)) {
    int file, source = with("/dev/shm/source", "data"), ends[2];
    struct iovec halves[] = {{"da", 2}, {"ta", 2}};
    finish(with("write", "data"));
    finish((pwrite(file = with("pwrite", "d__a"), "at", 2, 1), file));
    finish((writev(file = create("writev", 0), halves, 2), file));
    finish((pwritev2(file = create("pwritev2", 0), halves, 2, -1, 0), file));
    finish((with("append", "da"), pwrite(file = create("append", O_APPEND), "ta", 2, 0), file));
    finish((sendfile(file = create("sendfile", 0), source, &(off_t) {0}, 9), file));
    pipe(ends), write(ends[1], "data", 4);
    finish((splice(ends[0], 0, file = create("splice", 0), 0, 9, 0), file));
    source = open("write", O_RDONLY);
    finish((copy_file_range(source, 0, file = create("copy", 0), 0, 9, 0), file));
    finish((ftruncate(file = with("ftruncate", "data and more"), 4), file));
    finish((file = with("truncate", "data and more"), truncate("truncate", 4), file));
    finish((with("reopen", "something else"), with("reopen", "data")));
    finish((fallocate(file = with("fallocate", "da"), 0, 0, 4), file));
    finish((fallocate(file = with("punch", "data"), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1, 2), file));
    finish((memcpy(mapped(file = create("mmap", 0)), "data", 4), file));
    finish((file = with("first", "da"), link("first", "link"), unlink("first"), write(file, "ta", 2), file));
    char name[32];
    sprintf(name, "/proc/self/fd/%d", file = open("/tmp", O_TMPFILE | O_RDWR, 0644));
    finish((write(file, "data", 4), linkat(AT_FDCWD, name, AT_FDCWD, "/tmp/unnamed", AT_SYMLINK_FOLLOW), file));
    finish((write(file = create("given/old", O_APPEND), "data", 4), file));
}

static int nothing(int file) { return 0; }
static int write_back(int file) { return sync_file_range(file, 0, 0, 7); }
static void on_alarm(int unused) {}

static void synchronous(void) {
    /* A handler must not restart a write that waits for the disk. */
    sigaction(SIGALRM, &(struct sigaction) {.sa_handler = on_alarm, .sa_flags = SA_RESTART}, 0);
    setitimer(ITIMER_REAL, &(struct itimerval) {{0, 200}, {0, 200}}, 0);
    write(create("o_sync", O_SYNC), "data", 4);
    write(create("o_dsync", O_DSYNC | O_APPEND), "data", 4);
    alarm(0);
    char *memory = mapped(create("msync", 0));
    memcpy(memory, "data", 4);
    msync(memory, 4, MS_SYNC);
    memcpy(memory, "lost", 4);
    msync(memory, 4, MS_ASYNC);
}

static void names(int syncs) {
    mkdir("a", 0755), mkdir("b", 0755), mkdir("a/inner", 0755);
    with("a/inner/moved", "moved"), with("a/one", "one"), with("b/two", "two"), with("b/removed", "removed");
    with("b/target", "old"), chmod("b/target", 0400), symlink("old", "b/symlink");
    sync();
    unlink("b/removed");
    fsync(with("b/new", "new"));
    symlink("new", "a/symlink"), rename("a/symlink", "b/symlink");
    rename("b/new", "b/target");
    rename("a/inner", "b/outer");
    renameat2(AT_FDCWD, "a/one", AT_FDCWD, "b/two", RENAME_EXCHANGE);
    rename("given/old", "a/taken");
    mkdir("a/new", 0755), mkfifo("a/new/fifo", 0644);
    EXPECT(ENOTEMPTY, rmdir("a"));
    EXPECT(EISDIR, rename("a/one", "b"));
    if (syncs) fsync(open("a", O_RDONLY)), fsync(open("a/new", O_RDONLY));
}

/* Prints what each kind of change gives. */
static void attempt(void) {
#define SHOW(name, call) printf("%s %s, ", name, (result = (call)) < 0 ? strerrorname_np(errno) : result ? "some" : "ok")
    static char block[4096];
    struct statfs space;
    struct timespec before, after;
    long result;
    int file = create("file", 0);
    SHOW("overwrite", write(file, "x", 1) - 1);
    SHOW("append", (result = write(file, block, sizeof block)) == sizeof block ? 0 : result);
    SHOW("more", write(file, block, 1) - 1);
    SHOW("fallocate", fallocate(file, 0, 0, 1 << 16));
    SHOW("truncate", truncate("file", 2));
    SHOW("tmpfs", write(create("/dev/shm/file", 0), block, 1) - 1);
    clock_gettime(CLOCK_MONOTONIC, &before);
    SHOW("fsync", fsync(file));
    clock_gettime(CLOCK_MONOTONIC, &after);
    statfs(".", &space);
    printf("%lds, %s\n", after.tv_sec - before.tv_sec, space.f_bavail ? "room" : "no room");
}

int main(int count, char **words) {
#define MODE(name) if (!strcmp(words[1], name))
    MODE("attempt") return attempt(), 0;
    MODE("unsynced") contents(nothing);
    MODE("sync_file_range") contents(write_back);
    MODE("fsync") contents(fsync);
    MODE("fdatasync") contents(fdatasync);
    MODE("sync") contents(nothing), sync();
    MODE("syncfs") contents(nothing), syncfs(open(".", O_RDONLY));
    MODE("synchronous") synchronous();
    MODE("names") names(0);
    MODE("synced-names") names(1);
    fflush(stdout);
    sleep(1000);
}
