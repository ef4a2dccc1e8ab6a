//! System V IPC (sysvipc(7)). Its objects belong to one run of a program, as they do to a container.

mod messages;
mod semaphores;
mod shared_memory;
mod table;

pub(crate) use self::table::Caller;
use self::{messages::Queue, semaphores::Set, shared_memory::Segment, table::Table};

/// All System V objects of a program.
#[derive(Default)]
pub(crate) struct Ipc {
    pub sets: Table<Set>,
    pub queues: Table<Queue>,
    pub segments: Table<Segment>,
}
