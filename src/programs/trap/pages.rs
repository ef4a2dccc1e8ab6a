//! Two pages that the supervisor shares with all processes of a program: one of data and one of code.

use std::{
    fs::File,
    io,
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd},
        unix::fs::FileExt as _,
    },
    ptr::NonNull,
    sync::atomic::{AtomicU64, Ordering},
};

use rustix::fs::{MemfdFlags, memfd_create};

/// The page size. The injected code finds the data page at this distance before its own.
pub(crate) const PAGE: usize = 4096;

/// The 64-bit slots at the start of the data page. The assembly code depends on their order.
#[derive(Clone, Copy)]
pub(crate) enum Slot {
    Monotonic,
    WallOffset,
    Step,
    /// The monotonic time after which `clock_gettime` makes a real system call.
    ReadsUntil,
    FreeCalls,
    Process,
    ExternalBefore,
    NoopUntil,
    CallTime,
    Thread,
    FreeCallsOfTurn,
    NoopCalls,
    NoopEnded,
    /// The cycles that readings have added to the time stamp counter.
    #[cfg_attr(
        not(target_arch = "x86_64"),
        expect(dead_code, reason = "only x86-64 has the counter")
    )]
    Cycles,
    /// The number of futex addresses that follow.
    Awaited,
}

/// The capacity of the list of futex addresses.
pub(crate) const MAX_AWAITED: usize = 128;

/// The number of slots in the data page.
pub(crate) const SLOTS: usize = Slot::Awaited as usize + 1 + MAX_AWAITED;

#[derive(Debug)]
pub(crate) struct Pages {
    memory: File,
    slots: NonNull<[AtomicU64; SLOTS]>,
}

// SAFETY: the slots are atomic, so any thread may access them.
unsafe impl Send for Pages {}
// SAFETY: as above.
unsafe impl Sync for Pages {}

impl Pages {
    pub fn new() -> io::Result<Self> {
        let memory = File::from(memfd_create("clocks", MemfdFlags::CLOEXEC)?);
        memory.set_len(2 * PAGE as u64)?;
        let protection = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: with a null hint, the kernel picks an unused address.
        let first = unsafe {
            let nowhere = std::ptr::null_mut();
            libc::mmap(nowhere, PAGE, protection, libc::MAP_SHARED, memory.as_raw_fd(), 0)
        };
        let first = NonNull::new(first).filter(|_| first != libc::MAP_FAILED);
        let slots = first.ok_or_else(io::Error::last_os_error)?.cast();
        Ok(Pages { memory, slots })
    }

    pub fn memory(&self) -> BorrowedFd<'_> {
        self.memory.as_fd()
    }

    /// Writes bytes at this offset from the start of the data page.
    pub fn write(&self, offset: usize, bytes: &[u8]) -> io::Result<()> {
        self.memory.write_all_at(bytes, offset as u64)
    }

    fn slots(&self) -> &[AtomicU64; SLOTS] {
        // SAFETY: the page stays mapped while `self` lives, and starts with these slots.
        unsafe { self.slots.as_ref() }
    }

    pub fn get(&self, slot: Slot) -> u64 {
        self.slots()[slot as usize].load(Ordering::Relaxed)
    }

    pub fn set(&self, slot: Slot, value: u64) {
        self.slots()[slot as usize].store(value, Ordering::Relaxed);
    }

    /// Sets [`Slot::Awaited`] and the addresses after it.
    pub fn set_awaited(&self, addresses: &[u64]) {
        self.set(Slot::Awaited, addresses.len() as u64);
        let places = &self.slots()[Slot::Awaited as usize + 1..][..addresses.len()];
        for (place, address) in places.iter().zip(addresses) {
            place.store(*address, Ordering::Relaxed);
        }
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // SAFETY: no reference into the page is left.
        unsafe { libc::munmap(self.slots.as_ptr().cast(), PAGE) };
    }
}
