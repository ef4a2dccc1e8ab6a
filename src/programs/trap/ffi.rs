//! Conversions to and from the C library's conventions.

use std::{
    ffi::{CString, OsStr},
    io,
    os::unix::ffi::OsStrExt as _,
};

/// Fails if the text contains a null byte.
pub(crate) fn c_string(text: &OsStr) -> io::Result<CString> {
    CString::new(text.as_bytes()).map_err(io::Error::from)
}

/// Converts a result of -1 to the current `errno`.
pub(crate) fn check(result: libc::c_int) -> Result<(), i32> {
    // SAFETY: the pointer is to this thread's `errno`.
    if result == -1 { Err(unsafe { *libc::__errno_location() }) } else { Ok(()) }
}
