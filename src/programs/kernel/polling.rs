//! The readiness of objects, as poll(2), select(2) and epoll(7) report it.

use crate::{abi::arguments::Fd, errno::Errno};

pub(crate) const IN: u32 = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
pub(crate) const OUT: u32 = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;
pub(crate) const URGENT: u32 = libc::EPOLLPRI as u32;
pub(crate) const ERROR: u32 = libc::EPOLLERR as u32;
pub(crate) const HANG_UP: u32 = libc::EPOLLHUP as u32;
pub(crate) const READ_HANG_UP: u32 = libc::EPOLLRDHUP as u32;
pub(crate) const INVALID: u32 = libc::POLLNVAL as u32;

/// The readiness of an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Readiness {
    /// The `EPOLL*` bits.
    pub events: u32,
    /// Changes with every new event, which is how `EPOLLET` detects an edge.
    pub edge: u64,
}

/// Returns those of the first `count` descriptors of an `fd_set` for which `poll` reports one of the `wanted` events.
pub(crate) fn select(
    set: &[u8],
    count: usize,
    wanted: u32,
    mut poll: impl FnMut(Fd) -> u32,
) -> Result<Vec<u8>, Errno> {
    let mut found = vec![0; set.len()];
    for number in (0..count).filter(|number| set[number / 8] >> (number % 8) & 1 == 1) {
        match poll(Fd(number as i32)) {
            INVALID => return Err(Errno(libc::EBADF)),
            events => found[number / 8] |= u8::from(events & wanted != 0) << (number % 8),
        }
    }
    Ok(found)
}
