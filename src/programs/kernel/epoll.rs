//! epoll(7). A scan learns the readiness of each object from a function, `poll`, which is told the wanted events.

use crate::{
    abi::{arguments::Fd, poll::EpollEvent},
    descriptors::ObjectId,
    errno::Errno,
    polling::{ERROR, HANG_UP, IN, Readiness},
};

/// An epoll instance.
#[derive(Clone, Default)]
pub(crate) struct Epoll {
    interests: Vec<Interest>,
    /// Where the next scan of the interest list starts, so that no descriptor starves.
    next: usize,
    /// The most levels of other instances that have ever contained this one.
    pub above: usize,
}

#[derive(Clone, Copy)]
struct Interest {
    fd: Fd,
    object: ObjectId,
    events: u32,
    data: u64,
    /// The edge that was last reported; `None` after `EPOLL_CTL_ADD` or `EPOLL_CTL_MOD`.
    reported_edge: Option<u64>,
    /// False once an `EPOLLONESHOT` event has been reported.
    is_armed: bool,
}

impl Epoll {
    pub fn objects(&self) -> impl Iterator<Item = ObjectId> {
        self.interests.iter().map(|interest| interest.object)
    }

    /// Removes a closed object from the interest list.
    pub fn forget(&mut self, object: ObjectId) {
        self.interests.retain(|interest| interest.object != object);
    }

    /// epoll_ctl(2).
    pub fn control(
        &mut self,
        operation: i32,
        fd: Fd,
        object: ObjectId,
        event: EpollEvent,
    ) -> Result<(), Errno> {
        let EpollEvent { events, data, .. } = event;
        let interest = Interest { fd, object, events, data, reported_edge: None, is_armed: true };
        let interests = &mut self.interests;
        // A number may have been closed and reused while a duplicate keeps its first object open.
        let known = interests.iter().position(|one| (one.fd, one.object) == (fd, object));
        match (operation, known) {
            (libc::EPOLL_CTL_ADD, Some(_)) => return Err(Errno(libc::EEXIST)),
            (libc::EPOLL_CTL_ADD, None) => interests.push(interest),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, None) => return Err(Errno(libc::ENOENT)),
            (libc::EPOLL_CTL_MOD, Some(known)) => interests[known] = interest,
            (libc::EPOLL_CTL_DEL, Some(known)) => drop(interests.remove(known)),
            _ => return Err(Errno(libc::EINVAL)),
        }
        Ok(())
    }

    /// An epoll instance is readable if it has an event to report.
    pub fn readiness(self, mut poll: impl FnMut(ObjectId, u32) -> Readiness) -> Readiness {
        let mut ready = Readiness::default();
        for mut interest in self.interests {
            if interest.take_event(&mut poll).is_some() {
                ready.events = IN;
                ready.edge = ready.edge.wrapping_add(interest.reported_edge.unwrap_or(0));
            }
        }
        ready
    }

    /// Reports up to `limit` events and returns their number. `copy_out` returns how many of them reached the caller.
    /// The others stay pending, and if that is all of them the call fails with `EFAULT`.
    pub fn report_events(
        &mut self,
        limit: usize,
        mut poll: impl FnMut(ObjectId, u32) -> Readiness,
        copy_out: impl FnOnce(&[EpollEvent]) -> usize,
    ) -> Result<usize, Errno> {
        let count = self.interests.len();
        let (mut events, mut unreported) = (Vec::new(), Vec::new());
        for index in self.next..self.next + count {
            if events.len() == limit {
                break;
            }
            self.next = index + 1;
            let (index, before) = (index % count, self.interests[index % count]);
            if let Some(event) = self.interests[index].take_event(&mut poll) {
                events.push(event);
                unreported.push((index, before));
            }
        }
        self.next = self.next.checked_rem(count).unwrap_or(0);
        let copied = copy_out(&events);
        for &(index, before) in unreported[copied..].iter().rev() {
            (self.interests[index], self.next) = (before, index);
        }
        if copied == 0 && !events.is_empty() { Err(Errno(libc::EFAULT)) } else { Ok(copied) }
    }
}

impl Interest {
    /// Returns the events to report for one descriptor; `None` if it is not ready, or is edge-triggered and unchanged.
    fn take_event(&mut self, poll: impl FnOnce(ObjectId, u32) -> Readiness) -> Option<EpollEvent> {
        if !self.is_armed {
            return None;
        }
        let ready = poll(self.object, self.events);
        let found = ready.events & (self.events | ERROR | HANG_UP);
        let is_edge_triggered = self.events & libc::EPOLLET as u32 != 0;
        if found == 0 || is_edge_triggered && self.reported_edge == Some(ready.edge) {
            return None;
        }
        self.reported_edge = Some(ready.edge);
        self.is_armed = self.events & libc::EPOLLONESHOT as u32 == 0;
        Some(EpollEvent::new(found, self.data))
    }
}
