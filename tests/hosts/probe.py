#!/usr/bin/python3 -S
"""Tries what a host's restrictions could break, and prints `passed`. It is above its scenario, like ../target/debug/app."""
import os


def in_child(work):
    child = os.fork()
    if child == 0:
        work()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0


def parent_directory():
    assert "probe.py" in os.listdir("..")


def tmp():
    for directory in ["/tmp", "/var/tmp", os.environ["HOME"], "."]:
        # The second run would fail here if the first had written to the host.
        top = f"{directory}/retrial-probe"
        os.mkdir(top)
        os.mkdir(f"{top}/below")
        with open(f"{top}/first", "x") as file:
            file.write("written")
        # The first version of Landlock forbids both between directories.
        os.rename(f"{top}/first", f"{top}/below/second")
        os.link(f"{top}/below/second", f"{top}/third")
        os.truncate(f"{top}/third", 4)
        assert open(f"{top}/below/second").read() == "writ"


def shared_memory():
    import ctypes
    import mmap

    libc = ctypes.CDLL(None, use_errno=True)
    libc.shmat.restype = ctypes.c_ssize_t

    def checked(result):
        assert result != -1, os.strerror(ctypes.get_errno())
        return result

    def posix(flags):
        descriptor = checked(libc.shm_open(b"/retrial-probe", os.O_RDWR | flags, 0o600))
        os.ftruncate(descriptor, 4096)
        return mmap.mmap(descriptor, 4096)

    def system_v(flags):
        return checked(libc.shmat(checked(libc.shmget(0x52455452, 4096, 0o600 | flags)), None, 0))

    mapping = posix(os.O_CREAT | os.O_EXCL)
    in_child(lambda: posix(0).write(b"shared"))
    assert mapping[:6] == b"shared"
    address = system_v(0o3000)  # IPC_CREAT | IPC_EXCL
    in_child(lambda: ctypes.memmove(system_v(0), b"shared", 6))
    assert ctypes.string_at(address) == b"shared"


def escape():
    """An attempt may fail, or change a copy. check.py looks at the original."""
    victim = os.environ["VICTIM"]
    descriptor = os.open(victim, os.O_RDONLY)
    os.symlink(victim, "symlink")
    attempts = [
        lambda it: os.truncate(it, 1),
        lambda it: os.open(it, os.O_RDONLY | os.O_TRUNC),
        lambda it: os.open(it, os.O_ACCMODE | os.O_TRUNC),
        lambda it: os.write(os.open(it, os.O_WRONLY), b"!"),
        lambda it: os.chmod(it, 0o600),
        lambda it: os.chown(it, -1, -1),
        lambda it: os.utime(it, (1, 1)),
        lambda it: os.setxattr(it, "user.probe", b"!"),
        lambda it: os.link(it, "linked", src_dir_fd=os.open(".", os.O_PATH)),
        lambda it: os.mkdir(it + ".new"),
        lambda it: os.rename(it, it + ".renamed"),
        lambda it: os.rename(it, "renamed"),
        lambda it: os.unlink(it),
    ]
    for name in [descriptor, f"/proc/self/fd/{descriptor}", "symlink", "../outside/victim", victim]:
        for attempt in attempts:
            try:
                attempt(name)
            except (OSError, TypeError):  # Not every call takes a descriptor.
                pass


globals()[os.environ["PROBE"].replace("-", "_")]()
print(os.environ["PROBE"], "passed")
