//! The table of a process's virtual descriptors. They refer to [`crate::objects`].

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
};

use crate::abi::arguments::Fd;

/// The preferred numbers of virtual descriptors, which this crate emulates, start here; see [`crate::numbers`]. The
/// value leaves room below `FD_SETSIZE` (1024), the limit of select(2).
pub(crate) const FIRST_VIRTUAL_FD: i32 = 600;

/// The descriptors on which the filter does not intercept reads, writes and closes.
pub(crate) const UNWATCHED: Range<Fd> = Fd(3)..Fd(FIRST_VIRTUAL_FD);

/// The index of an open object in [`crate::objects::Objects`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ObjectId(pub usize);

/// An entry in a process's descriptor table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    pub object: ObjectId,
    pub closes_on_exec: bool,
}

/// A process's table of virtual descriptors. All others belong to the host kernel.
#[derive(Clone, Debug, Default)]
pub(crate) struct Descriptors(BTreeMap<Fd, Descriptor>);

impl Descriptors {
    /// Standard output and standard error.
    pub fn standard() -> Self {
        let output = Descriptor { object: ObjectId(0), closes_on_exec: false };
        let error = Descriptor { object: ObjectId(1), closes_on_exec: false };
        Descriptors(BTreeMap::from([(Fd(1), output), (Fd(2), error)]))
    }

    pub fn get(&self, fd: Fd) -> Option<Descriptor> {
        self.0.get(&fd).copied()
    }

    pub fn objects(&self) -> impl Iterator<Item = ObjectId> {
        self.0.values().map(|descriptor| descriptor.object)
    }

    /// Returns the object of the descriptor that this one replaces.
    pub fn insert(&mut self, fd: Fd, descriptor: Descriptor) -> Option<ObjectId> {
        self.0.insert(fd, descriptor).map(|replaced| replaced.object)
    }

    pub fn remove(&mut self, fd: Fd) -> Option<ObjectId> {
        self.0.remove(&fd).map(|closed| closed.object)
    }

    pub fn set_close_on_exec(&mut self, fd: Fd, closes_on_exec: bool) {
        self.0.entry(fd).and_modify(|descriptor| descriptor.closes_on_exec = closes_on_exec);
    }

    pub fn close_range_on_exec(&mut self, range: RangeInclusive<u32>) {
        for (fd, descriptor) in &mut self.0 {
            descriptor.closes_on_exec |= range.contains(&(fd.0 as u32));
        }
    }

    /// Returns the numbers whose calls the filter does not intercept; see [`crate::numbers`].
    pub fn unwatched(&self) -> Vec<Fd> {
        self.0.range(UNWATCHED).map(|(fd, _)| *fd).collect()
    }

    pub fn has_unwatched(&self) -> bool {
        self.0.range(UNWATCHED).next().is_some()
    }

    /// Closes the descriptors that have `FD_CLOEXEC`, and returns their objects.
    pub fn close_on_exec(&mut self) -> Vec<ObjectId> {
        self.close_where(|_, descriptor| descriptor.closes_on_exec)
    }

    pub fn close_all(&mut self) -> Vec<ObjectId> {
        std::mem::take(&mut self.0).into_values().map(|descriptor| descriptor.object).collect()
    }

    pub fn close_range(&mut self, range: RangeInclusive<u32>) -> Vec<ObjectId> {
        self.close_where(|fd, _| range.contains(&(fd.0 as u32)))
    }

    fn close_where(&mut self, closes: impl Fn(Fd, &Descriptor) -> bool) -> Vec<ObjectId> {
        let mut closed = Vec::new();
        self.0.retain(|fd, descriptor| {
            let stays = !closes(*fd, descriptor);
            if !stays {
                closed.push(descriptor.object);
            }
            stays
        });
        closed
    }
}
