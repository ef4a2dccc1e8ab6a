//! Starts unmodified Linux programs and intercepts their system calls.
//!
//! A seccomp filter suspends selected calls and sends them to a [`Supervisor`] in this process (seccomp_unotify(2));
//! all other calls run normally. No library is preloaded, so this works for programs in any language.
//!
//! Programs read clocks through the vDSO, without a system call. At `execve` its functions are replaced by ones that
//! read a shared page, which the supervisor writes.
//!
//! An intercepted call costs two context switches, so the most frequent calls are handled on a fast path inside the
//! program's own process.
//!
//! **This is the only crate with unsafe code**, because no library wraps these kernel interfaces safely. It provides
//! mechanism only: virtual time and scheduling are in `retrial-kernel`.
//!
//! | module | contents |
//! |---|---|
//! | `supervisor`, `listener`, `syscall` | receives intercepted calls and responds to them |
//! | `launch` | fork, resource limits and exec |
//! | `namespaces`, `confinement` | the program's own root directory and user; Landlock |
//! | `filter` | compiles the seccomp BPF filter |
//! | `inject` | makes a waiting thread run other calls, using ptrace(2) |
//! | `spawn`, `delivery` | creates processes and delivers signals, with the ids that the supervisor chooses |
//! | `placeholder`, `descriptors` | placeholders for emulated descriptors; file locks |
//! | `image` | patches a process after `execve` |
//! | `clock` | the replacements for the vDSO's functions |
//! | `tsc`, `own_tsc` | the handler that emulates `rdtsc`; the same trap for the supervisor, which is faster |
//! | `fast_path`, `noop` | the fast path, and its conditions for calls without side effects |
//! | `pages` | the memory shared with the program |
//! | `memory`, `registers`, `symbols` | access to a program's memory, registers and exported functions |
//! | `ffi` | C strings and `errno` |

#![cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]

mod clock;
mod confinement;
mod delivery;
mod descriptors;
mod fast_path;
mod ffi;
mod filter;
mod image;
mod inject;
mod launch;
mod listener;
pub mod memory;
mod namespaces;
mod noop;
mod own_tsc;
mod pages;
mod placeholder;
mod registers;
mod spawn;
mod supervisor;
mod symbols;
mod syscall;
#[cfg(test)]
mod tests;
mod tsc;

pub use clock::{ClockPage, MAX_CLOCK_SPIN};
pub use confinement::{allows_reparenting, has_landlock};
pub use delivery::RawSiginfo;
pub use descriptors::FileLock;
pub use fast_path::ExternalFiles;
pub use filter::{Filter, Rule};
pub use inject::{Injected, SCRATCH};
pub use launch::Launch;
pub use namespaces::{Root, Step};
pub use noop::{NoopCalls, NoopConditions};
pub use own_tsc::release_tsc;
pub use placeholder::OPEN_FILES;
pub use supervisor::{ExitStatus, Notification, Supervisor};
pub use symbols::Module;
pub use syscall::Syscall;
pub use tsc::{HAS_VIRTUAL_TSC, is_fault_query};

/// A process or thread id of the host kernel.
pub type Pid = i32;
