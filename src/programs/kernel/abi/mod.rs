//! Linux's ABI: the types of arguments and the layouts of C structs. Nothing here has state.

pub(crate) mod arguments;
pub(crate) mod file;
pub(crate) mod ipc;
pub(crate) mod layout;
pub(crate) mod lock;
pub(crate) mod operands;
pub(crate) mod poll;
pub(crate) mod process;
pub(crate) mod signal;
pub(crate) mod socket;
pub(crate) mod system;
pub(crate) mod time;

/// The id of a machine's user and of its group.
pub(crate) const USER: u32 = 1000;
