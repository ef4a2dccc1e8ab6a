//! Starts real programs, and lets somebody else answer their system calls.
//!
//! A seccomp filter makes the kernel hold a system call and send it to this process (`SECCOMP_RET_USER_NOTIF`). So a
//! program needs no change, no library is loaded into it, and it does not matter in which language it is written. The
//! filter says which calls are held; the others run as always.
//!
//! Clocks are read without a system call: the kernel maps functions for that, the vDSO, into each process. They are
//! replaced at `execve` by functions that read a page of memory, which the supervisor writes (`clock`).
//!
//! A held call costs two switches between processes. A process answers its most frequent calls itself (`shortcut`,
//! `quiet`).
//!
//! **This is the only crate with unsafe code**, because the kernel's interfaces for this have no safe form in a library.
//! It knows nothing of virtual time, and decides nothing.

#![cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]

mod changed;
mod clock;
mod filter;
mod image;
mod launch;
mod memory;
mod pages;
mod quiet;
mod registers;
mod shortcut;
mod supervisor;
#[cfg(test)]
mod tests;

pub use clock::ClockPage;
pub use filter::{Filter, Rule};
pub use launch::Launch;
pub use quiet::{Quiet, QuietCalls};
pub use shortcut::Foreign;
pub use supervisor::{Call, Exit, Happening, Supervisor};

/// A process or a thread, by the kernel's number.
pub type Pid = i32;
