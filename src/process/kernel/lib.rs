//! Runs real programs on the machines of any world: in its time, on its network, with its random numbers.
//!
//! `trap` holds each system call of a program that waits, tells the time, draws a random number or uses the network.
//! This crate answers it as Linux does, with what `env` gives a machine. So a program cannot tell whether its world is
//! simulated, and the same seed gives the same run.
//!
//! - **One thread runs at a time**, until its next held call that is no look at a file and no `getpid`. Then the seed
//!   chooses who goes on (`kernel`).
//! - **Time passes only while all threads wait**, and a little with each call and each look at a clock, because work
//!   takes time (`time`).
//! - **Files are real.** A program may write only in its own folder. Their times, numbers and order are
//!   those of the world (`status`). Files that would show this computer, such as `/proc/meminfo`, have the same content
//!   everywhere (`computer`).
//! - **Addresses are made up**: each machine has one, and a small resolver answers for their names (`names`).
//!
//! | file | calls |
//! |---|---|
//! | `run` | starts a program; `elsewhere` says that only Linux can |
//! | `warden` | ends it if this process is killed |
//! | `meter` | measures what it costs this process |
//! | `calls` | the table of all calls: who answers which |
//! | `kernel` | processes and threads, and whose turn it is |
//! | `processes`, `signals` | `clone`, `execve`, `exit`, `wait4`; `kill` |
//! | `futex`, `time` | waiting for another thread, or for a time |
//! | `quiet` | the calls that a process may answer itself while its other threads wait |
//! | `descriptors` | what a process has open |
//! | `streams`, `polling` | `read` and `write`; `poll`, `select` and `epoll` |
//! | `sockets`, `tcp`, `udp` | the network |

#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "elsewhere nobody asks for names"))]
mod names;
mod program;
mod warden;

cfg_if::cfg_if! {
    if #[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))] {
        mod calls;
        mod computer;
        mod descriptors;
        mod errno;
        mod files;
        mod futex;
        mod kernel;
        mod memory;
        mod meter;
        mod polling;
        mod processes;
        mod quiet;
        mod run;
        mod signals;
        mod sockets;
        mod status;
        mod streams;
        mod tcp;
        #[cfg(test)]
        mod tests;
        mod time;
        mod udp;

        pub use run::run;
    } else {
        mod elsewhere;

        pub use elsewhere::run;
    }
}

pub use names::Names;
pub use program::{Ending, Observer, Output, Printed, Program, Timer, Writer};
pub use warden::Warden;
