//! A simulated Linux kernel that runs unmodified programs deterministically.
//!
//! `retrial-trap` intercepts every system call that blocks, reads a clock, returns random bytes or uses the network.
//! This crate emulates those calls with the clock, network and random streams of an `Env`, so the same seed gives the
//! same run. Only calls that are known to be harmless pass through to the host kernel. [`run()`] is the entry point.
//!
//! - **One thread runs at a time**, until its next intercepted call. The seed then picks the next thread. File lookups
//!   and `getpid` are *free calls*, which do not end the turn.
//! - **Time advances while all threads are blocked**, and by a small fixed cost for each system call and clock read.
//! - **Files are real**, and a program may write only to its machine's. Timestamps, inode numbers and directory
//!   order are virtualised. Files that would reveal the host, such as `/proc/meminfo`, are emulated.
//! - **IP addresses are virtual**: each machine has one, and a built-in DNS server resolves host names.
//!
//! | module | contents |
//! |---|---|
//! | `program` | the public types: what to run, how it ended, and the [`Observer`] |
//! | `run`, `unsupported` | the entry point on Linux, and the stub for other platforms |
//! | `calls` | the system call table: filter rules and dispatch |
//! | `policy` | limits on the arguments of calls that pass through; refused, rare and unknown calls |
//! | `kernel` | the scheduler and the resource limits |
//! | `processes`, `children` | clone(2), execve(2), exit(2); wait4(2), orphans, process groups and stops |
//! | `signals`, `routing`, `timers` | sending, routing and delivering signals; setitimer(2) and timer_create(2) |
//! | `priorities` | nice values and scheduling policies |
//! | `futex`, `time`, `clocks` | futex(2); the cost of calls; the clocks that a program can name |
//! | `slack` | wakes an event loop that ticks without work less often |
//! | `noop` | calls without side effects, which a process handles on its fast path |
//! | `descriptors`, `objects` | the descriptor table of a process; the open file descriptions |
//! | `numbers` | the numbers of virtual descriptors, and `RLIMIT_NOFILE` |
//! | `fifos`, `locks`, `inotify` | named pipes; file locks; inotify(7) |
//! | `pipes`, `streams` | pipes; eventfds and emulated files |
//! | `polling`, `epoll` | readiness; epoll(7) |
//! | `sockets`, `dns`, `splice` | TCP, UDP, Unix and netlink sockets; DNS; sendfile(2) and splice(2) |
//! | `disk`, `machine_disk` | keeps files in step with the simulated disk: writes, syncs, faults and power losses |
//! | `files`, `metadata` | the state of real processes; stat(2) and getdents(2) |
//! | `sandbox`, `machine_files`, `paths` | a machine's mounts, user and environment; the host's files behind them; path lookup |
//! | `ipc` | System V semaphores, message queues and shared memory |
//! | `hardware` | uname(2) and the emulated files in `/proc`, `/sys` and `/etc` |
//! | `memory`, `errno` | access to the caller's memory; error numbers |
//! | `file_changes` | notes which files a program changes, and where |
//! | `turns` | examines the files between turns, also for a [`FileObserver`] |
//! | `strace` | describes calls and loaded files, for traces |
//! | `watchdog` | detects a program that spins or blocks outside the simulation |
//! | `deadlock` | detects a program whose threads all wait for each other |
//! | `reaper` | starts ordinary processes; kills the program if this process dies |
//! | `meter` | measures the overhead of supervision |

#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux resolves names"))]
mod dns;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux has a sandbox"))]
mod machine_files;
mod program;
mod reaper;

cfg_if::cfg_if! {
    if #[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))] {
        mod calls;
        mod abi;
        mod handler;
        mod limits;
        mod tasks;
        mod wait;
        mod children;
        mod clocks;
        mod deadlock;
        mod disk;
        mod machine_disk;
        mod hardware;
        mod descriptors;
        mod epoll;
        mod objects;
        mod pipes;
        mod errno;
        mod fifos;
        mod file_changes;
        mod files;
        mod locks;
        mod numbers;
        mod futex;
        mod inotify;
        mod ipc;
        mod kernel;
        mod memory;
        mod meter;
        mod policy;
        mod paths;
        mod sandbox;
        mod polling;
        mod priorities;
        mod processes;
        mod noop;
        mod routing;
        mod run;
        mod scheduler;
        mod signals;
        mod slack;
        mod sockets;
        mod splice;
        mod metadata;
        mod strace;
        mod streams;
        #[cfg(test)]
        mod tests;
        mod time;
        mod timers;
        mod turns;
        mod watchdog;

        pub use machine_disk::MachineDisk;
        pub use run::run;
        pub use sandbox::{allow_unconfined, check_confinement, missing_namespaces};
    } else {
        mod unsupported;

        pub use unsupported::{MachineDisk, allow_unconfined, check_confinement, missing_namespaces, run};
    }
}

pub use dns::Hosts;
pub use machine_files::{copy_tree, remove_tree};
pub use program::{
    FileCall, FileChange, FileObserver, FileWrites, Files, MachineFiles, Observer, Output,
    OutputLimit, Program, Termination, Timer, Writer,
};
pub use reaper::{Reaper, host_command};
