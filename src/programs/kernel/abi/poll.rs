//! The structs of poll(2), epoll(7) and inotify(7).

use linux_raw_sys::general;

use super::{arguments::Fd, layout::layout};

layout! {
    #[derive(PartialEq, Eq)]
    struct Pollfd = general::pollfd {
        fd: Fd,
        events: u16,
        revents: u16,
    }

    /// A name of `len` bytes follows it.
    struct InotifyEvent = general::inotify_event {
        wd: i32,
        mask: u32,
        cookie: u32,
        len: u32,
    }
}

#[cfg(target_arch = "x86_64")]
layout! {
    #[repr(packed)]
    struct EpollEvent = general::epoll_event {
        events: u32,
        data: u64,
    }
}

#[cfg(not(target_arch = "x86_64"))]
layout! {
    struct EpollEvent = general::epoll_event {
        events: u32,
        padding: u32 = _,
        data: u64,
    }
}

impl EpollEvent {
    pub fn new(events: u32, data: u64) -> Self {
        let mut event = EpollEvent::default();
        (event.events, event.data) = (events, data);
        event
    }
}
