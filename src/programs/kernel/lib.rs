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
//! The modules form layers, each of which imports only those before it:
//!
//! 1. **The interface to a program** has no state.
//! 2. **Subsystems** own the state and the logic. They borrow what else they need, and never name `Kernel`.
//! 3. **`Kernel`** holds the subsystems.
//! 4. **Handlers**, one for each system call, copy arguments in, call subsystems and copy results out.
//! 5. **The scheduler** decides which thread runs.
//!
//! | layer | module | contents |
//! |---|---|---|
//! | 1 | `abi` | the types of arguments; C structs, whose layouts the compiler checks |
//! | 1 | `memory`, `errno` | access to a process's memory; error numbers |
//! | 1 | `wait`, `priorities`, `limits` | the outcomes of calls; nice values and scheduling policies; the limits on a program |
//! | 2 | `program` | the public types: what to run, how it ended, and the [`Observer`] |
//! | 2 | `calls`, `policy` | the rules of the filter: which calls pass through, with which arguments, and which are refused |
//! | 2 | `machine`, `reporter` | the machine's name, `Env` and random bytes; reports of output and unsupported calls |
//! | 2 | `tasks`, `processes`, `children` | threads and processes; their life cycle; wait4(2), orphans, groups and stops |
//! | 2 | `signals`, `routing`, `timers` | actions and pending signals; their delivery; setitimer(2) and timer_create(2) |
//! | 2 | `time`, `clocks`, `slack` | the local clock; `clockid_t`; wakes an event loop that ticks without work less often |
//! | 2 | `futex`, `ipc` | futex(2); System V semaphores, message queues and shared memory |
//! | 2 | `descriptors`, `numbers`, `objects` | the table of virtual descriptors; their numbers; what they refer to |
//! | 2 | `streams`, `pipes`, `splice` | eventfds and emulated files; pipes; real files in sendfile(2) and splice(2) |
//! | 2 | `polling`, `epoll` | the readiness of objects; epoll(7) |
//! | 2 | `sockets`, `dns` | TCP, UDP, Unix and netlink sockets; DNS |
//! | 2 | `sandbox`, `machine_files` | a machine's mounts, user and environment; the host's files behind them |
//! | 2 | `paths`, `metadata`, `hardware` | path lookup; stat(2) and getdents(2); the emulated `/proc` and `/sys` |
//! | 2 | `host`, `translation` | what the host allows; the paths and the user of a machine without namespaces |
//! | 2 | `fifos`, `locks`, `inotify` | named pipes; file locks; inotify(7) |
//! | 2 | `disk`, `machine_disk` | keeps files in step with the simulated disk: writes, syncs, faults and power losses |
//! | 2 | `file_changes`, `turns` | notes which files a program changes; shows them to a [`FileObserver`] between turns |
//! | 2 | `files`, `reaper` | the state of real processes; starts ordinary ones, and kills the program if this process dies |
//! | 2 | `watchdog`, `deadlock` | detect a program that spins or blocks outside the simulation, or waits for itself |
//! | 2 | `strace`, `dependencies` | describes calls and loaded files, for traces; records the host's files that a run uses |
//! | 3 | `kernel` | `Kernel`, and the start of a program |
//! | 4 | `handler` | the dispatch table, and a file of handlers for each area |
//! | 5 | `scheduler`, `noop` | the run loop, and the stacks of a program; calls without side effects, which a process handles on its fast path |
//! | 5 | `run`, `unsupported`, `meter` | the entry point on Linux; the stub for other platforms; the overhead of supervision |
//!
//! A machine's mounts are one list of steps (`sandbox/layout.rs`). They build a mount namespace or, where the host forbids that, a
//! table by which `translation` replaces the paths of each call. If a fault is aimed at a machine's disk, `disk` repeats every
//! change of its real files on the simulated disk, from which the next start restores them.
//!
//! An intercepted call costs two context switches, so on x86-64 a process handles its most frequent harmless calls itself. That
//! does not change the digest. Switches are cheaper if the trial's thread traps `rdtsc` as its programs do, so ordinary processes
//! are started from it only with `host_command`. `README.md` lists the differences from Linux.

#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux records them"))]
mod dependencies;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux resolves names"))]
mod dns;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux has a sandbox"))]
mod machine_files;
mod program;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux runs programs"))]
mod reaper;

cfg_if::cfg_if! {
    if #[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))] {
        mod abi;
        mod calls;
        mod children;
        mod clocks;
        mod deadlock;
        mod descriptors;
        mod disk;
        mod epoll;
        mod errno;
        mod fifos;
        mod file_changes;
        mod files;
        mod futex;
        mod handler;
        mod hardware;
        mod host;
        mod inotify;
        mod ipc;
        mod kernel;
        mod limits;
        mod locks;
        mod machine;
        mod machine_disk;
        mod memory;
        mod metadata;
        mod meter;
        mod noop;
        mod numbers;
        mod objects;
        mod paths;
        mod pipes;
        mod policy;
        mod polling;
        mod priorities;
        mod processes;
        mod reporter;
        mod routing;
        mod run;
        mod sandbox;
        mod scheduler;
        mod signals;
        mod slack;
        mod sockets;
        mod splice;
        mod strace;
        mod streams;
        mod tasks;
        #[cfg(test)]
        mod tests;
        mod time;
        mod timers;
        mod translation;
        mod turns;
        mod wait;
        mod watchdog;

        pub use machine_disk::MachineDisk;
        pub use run::run;
        pub use sandbox::has_namespaces;
        pub use host::{allow_unconfined, check_host};
    } else {
        mod unsupported;

        pub use unsupported::{MachineDisk, allow_unconfined, check_host, has_namespaces, run};
    }
}

pub use dependencies::Dependencies;
pub use dns::Hosts;
pub use machine_files::{backdate, copy_tree, remove_tree};
pub use program::{
    DumpedThread, FileCall, FileChange, FileObserver, FileWrites, Files, HostError, MachineFiles,
    Observer, Output, Program, Repeatability, Runtime, StackDump, Termination, Timer, Writer,
};
pub use reaper::host_command;
