//! Reads and writes the memory of a process. A bad address gives `EFAULT`.
//!
//! Each access is a system call that costs a third of an interception, so frequent calls combine theirs.

pub(crate) use retrial_trap::memory::Iovec;

use retrial_trap::{Pid, memory};
use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::{
    abi::{arguments::Ptr, layout::layout},
    errno::Errno,
};

/// `PATH_MAX`.
const PATH_MAX: usize = 4096;

/// Tried first: most paths are shorter, and reading another process's memory costs time per page.
const SHORT_PATH: usize = 256;

/// `IOV_MAX`.
const IOV_MAX: u64 = 1024;

/// The most bytes that one call transfers (`MAX_RW_COUNT`).
const MAX_CALL_BYTES: usize = 0x7fff_f000;

/// Returns how many bytes a call transfers to or from these buffers; `EINVAL` if a length is negative.
pub(crate) fn total_length(iovecs: &[Iovec]) -> Result<usize, Errno> {
    iovecs.iter().try_fold(0, |total: usize, iovec| match isize::try_from(iovec.length) {
        Ok(_) => Ok((total + iovec.length).min(MAX_CALL_BYTES)),
        Err(_) => Err(Errno(libc::EINVAL)),
    })
}

/// Returns what follows the first `bytes` bytes of these buffers.
pub(crate) fn without_first(iovecs: &[Iovec], mut bytes: usize) -> Vec<Iovec> {
    let rest = iovecs.iter().map(|iovec| {
        let skipped = iovec.length.min(bytes);
        bytes -= skipped;
        Iovec {
            address: iovec.address.wrapping_add(skipped as u64),
            length: iovec.length - skipped,
        }
    });
    rest.collect()
}

/// Returns up to the first `limit` bytes of these buffers, and how many that is.
fn first(iovecs: &[Iovec], limit: usize) -> (Vec<Iovec>, usize) {
    let mut total = 0;
    let cut = iovecs.iter().map(|iovec| {
        let length = iovec.length.min(limit - total);
        total += length;
        Iovec { address: iovec.address, length }
    });
    (cut.filter(|iovec| iovec.length > 0).collect(), total)
}

layout! {
    struct RawIovec = linux_raw_sys::general::iovec {
        iov_base: u64,
        iov_len: usize,
    }
}

/// The memory of one process. Each method makes one access, unless a path is long or an address bad.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Memory(Pid);

impl Memory {
    pub fn of(process: Pid) -> Self {
        Memory(process)
    }

    pub fn read<T: FromBytes + IntoBytes>(self, address: Ptr<T>) -> Result<T, Errno> {
        let mut value = T::new_zeroed();
        self.read_into(address.cast(), value.as_mut_bytes())?;
        Ok(value)
    }

    /// Reads the first `length` bytes of a struct, which must have as many. The rest is zero.
    pub fn read_prefix<T: FromBytes + IntoBytes>(
        self,
        address: Ptr<T>,
        length: usize,
    ) -> Result<T, Errno> {
        let mut value = T::new_zeroed();
        self.read_into(address.cast(), &mut value.as_mut_bytes()[..length])?;
        Ok(value)
    }

    /// Reads an argument that may be null.
    pub fn read_optional<T: FromBytes + IntoBytes>(
        self,
        address: Ptr<T>,
    ) -> Result<Option<T>, Errno> {
        address.non_null().map(|address| self.read(address)).transpose()
    }

    /// The caller must have limited `count`.
    pub fn read_array<T: FromBytes + IntoBytes + Clone>(
        self,
        address: Ptr<T>,
        count: usize,
    ) -> Result<Vec<T>, Errno> {
        let mut values = vec![T::new_zeroed(); count];
        self.read_into(address.cast(), values.as_mut_bytes())?;
        Ok(values)
    }

    /// Reads exactly `length` bytes.
    pub fn read_bytes(self, address: Ptr<u8>, length: usize) -> Result<Vec<u8>, Errno> {
        self.read_array(address, length)
    }

    /// Fills all of `bytes`.
    pub fn read_into(self, address: Ptr<u8>, bytes: &mut [u8]) -> Result<(), Errno> {
        match memory::read(self.0, address.address(), bytes) {
            Ok(read) if read == bytes.len() => Ok(()),
            _ => Err(Errno(libc::EFAULT)),
        }
    }

    pub fn write<T: IntoBytes + Immutable>(self, address: Ptr<T>, value: &T) -> Result<(), Errno> {
        self.write_bytes(address.cast(), value.as_bytes())
    }

    /// Writes a result, unless the address is null.
    pub fn write_optional<T: IntoBytes + Immutable>(
        self,
        address: Ptr<T>,
        value: &T,
    ) -> Result<(), Errno> {
        address.non_null().map_or(Ok(()), |address| self.write(address, value))
    }

    pub fn write_array<T: IntoBytes + Immutable>(
        self,
        address: Ptr<T>,
        values: &[T],
    ) -> Result<(), Errno> {
        self.write_bytes(address.cast(), values.as_bytes())
    }

    /// Writes the values that precede the first bad address, and returns how many those are.
    pub fn write_leading<T: IntoBytes + Immutable + Copy>(
        self,
        address: Ptr<T>,
        values: &[T],
    ) -> usize {
        if self.write_array(address, values).is_ok() {
            return values.len();
        }
        let is_bad = |(index, value)| self.write(address.element(index), value).is_err();
        values.iter().enumerate().position(is_bad).unwrap_or(values.len())
    }

    pub fn write_bytes(self, address: Ptr<u8>, bytes: &[u8]) -> Result<(), Errno> {
        memory::write(self.0, address.address(), bytes).map_err(|_| Errno(libc::EFAULT))
    }

    /// Reads a NUL-terminated path.
    pub fn read_path(self, address: Ptr<u8>) -> Result<Vec<u8>, Errno> {
        for capacity in [SHORT_PATH, PATH_MAX] {
            let mut bytes = vec![0; capacity];
            let read = memory::read(self.0, address.address(), &mut bytes);
            bytes.truncate(read.map_err(|_| Errno(libc::EFAULT))?);
            if let Some(end) = bytes.iter().position(|byte| *byte == 0) {
                bytes.truncate(end);
                return Ok(bytes);
            }
        }
        Err(Errno(libc::ENAMETOOLONG))
    }

    /// Reads an array of `struct iovec`.
    pub fn read_iovecs(self, address: Ptr<Iovec>, count: u64) -> Result<Vec<Iovec>, Errno> {
        if count > IOV_MAX {
            return Err(Errno(libc::EINVAL));
        }
        let raw = self.read_array(address.cast::<RawIovec>(), count as usize)?;
        let iovecs = raw.into_iter().map(|it| Iovec { address: it.iov_base, length: it.iov_len });
        Ok(iovecs.collect())
    }

    /// Concatenates the contents of the buffers, up to `limit` bytes.
    pub fn gather(self, iovecs: &[Iovec], limit: usize) -> Result<Vec<u8>, Errno> {
        let (iovecs, length) = first(iovecs, limit);
        let mut bytes = vec![0; length];
        match memory::gather(self.0, &iovecs, &mut bytes) {
            Ok(read) if read == length => Ok(bytes),
            _ => Err(Errno(libc::EFAULT)),
        }
    }

    /// Fills the buffers in order.
    pub fn scatter(self, iovecs: &[Iovec], bytes: &[u8]) -> Result<(), Errno> {
        let (iovecs, length) = first(iovecs, bytes.len());
        let written = memory::scatter(self.0, &iovecs, &bytes[..length]);
        written.map_err(|_| Errno(libc::EFAULT))
    }

    /// Writes a value, and at `length_at` a `socklen_t` for it, as getsockname(2) and getsockopt(2) do.
    pub fn write_with_length(
        self,
        address: Ptr<u8>,
        value: &[u8],
        length_at: Ptr<u32>,
        length: usize,
    ) -> Result<(), Errno> {
        let iovecs = [
            Iovec { address: address.address(), length: value.len() },
            Iovec { address: length_at.address(), length: 4 },
        ];
        self.scatter(&iovecs, &[value, &(length as u32).to_ne_bytes()].concat())
    }
}
