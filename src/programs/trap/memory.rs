//! Reads and writes the memory of a program.

use std::io;

use crate::Pid;

/// A buffer in a program's memory (`struct iovec`).
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub struct Iovec {
    /// Its first byte.
    pub address: u64,
    /// Its size in bytes.
    pub length: usize,
}

/// Reads up to `into.len()` bytes and returns how many. The read is short only if it reaches an unmapped page.
pub fn read(process: Pid, address: u64, into: &mut [u8]) -> io::Result<usize> {
    gather(process, &[Iovec { address, length: into.len() }], into)
}

/// Writes all bytes at an address, or fails.
pub fn write(process: Pid, address: u64, bytes: &[u8]) -> io::Result<()> {
    scatter(process, &[Iovec { address, length: bytes.len() }], bytes)
}

/// Like [`read`], from up to 1,024 buffers in order.
pub fn gather(process: Pid, from: &[Iovec], into: &mut [u8]) -> io::Result<usize> {
    if into.is_empty() {
        return Ok(0);
    }
    let local = libc::iovec { iov_base: into.as_mut_ptr().cast(), iov_len: into.len() };
    let (remote, count) = (from.as_ptr().cast(), from.len() as u64);
    // SAFETY: the kernel writes only into `into`, and checks the other process's addresses itself. `Iovec` has the
    // layout of `struct iovec`.
    let read = unsafe { libc::process_vm_readv(process, &local, 1, remote, count, 0) };
    usize::try_from(read).map_err(|_| io::Error::last_os_error())
}

/// Like [`write()`], to up to 1,024 buffers in order.
pub fn scatter(process: Pid, to: &[Iovec], bytes: &[u8]) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    let local = libc::iovec { iov_base: bytes.as_ptr() as *mut libc::c_void, iov_len: bytes.len() };
    let (remote, count) = (to.as_ptr().cast(), to.len() as u64);
    // SAFETY: the kernel only reads `bytes`, and writes only to the other process. `Iovec` has the layout of
    // `struct iovec`.
    let written = unsafe { libc::process_vm_writev(process, &local, 1, remote, count, 0) };
    match usize::try_from(written) {
        Ok(written) if written == bytes.len() => Ok(()),
        Ok(_) => Err(io::Error::from_raw_os_error(libc::EFAULT)),
        Err(_) => Err(io::Error::last_os_error()),
    }
}
