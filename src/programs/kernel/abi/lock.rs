//! The struct of the record locks of fcntl(2).

use linux_raw_sys::general;

use super::layout::layout;

layout! {
    struct Flock = general::flock {
        l_type: i16,
        l_whence: i16,
        padding: u32 = _,
        l_start: i64,
        l_len: i64,
        l_pid: i32,
        tail_padding: u32 = _,
    }
}
