//! epoll(7). A scan learns the readiness of each object from a function, `poll`.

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
    pub fn readiness(self, mut poll: impl FnMut(ObjectId) -> Readiness) -> Readiness {
        let mut ready = Readiness::default();
        for mut interest in self.interests {
            if interest.take_event(&mut poll).is_some() {
                ready.events = IN;
                ready.edge = ready.edge.wrapping_add(interest.reported_edge.unwrap_or(0));
            }
        }
        ready
    }

    /// Returns up to `limit` events, which then count as reported.
    pub fn take_events(
        &mut self,
        limit: usize,
        mut poll: impl FnMut(ObjectId) -> Readiness,
    ) -> Vec<EpollEvent> {
        let count = self.interests.len();
        let mut events = Vec::new();
        for index in self.next..self.next + count {
            if events.len() == limit {
                break;
            }
            self.next = index + 1;
            events.extend(self.interests[index % count].take_event(&mut poll));
        }
        self.next = self.next.checked_rem(count).unwrap_or(0);
        events
    }
}

impl Interest {
    /// Returns the events to report for one descriptor; `None` if it is not ready, or is edge-triggered and unchanged.
    fn take_event(&mut self, poll: impl FnOnce(ObjectId) -> Readiness) -> Option<EpollEvent> {
        if !self.is_armed {
            return None;
        }
        let ready = poll(self.object);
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
