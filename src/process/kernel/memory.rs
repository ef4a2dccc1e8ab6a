//! Reads and writes the memory of the calling process. A bad address gives `EFAULT`.
//!
//! Each access is a system call that costs a third of an interception, so frequent calls combine theirs.

pub(crate) use retrial_trap::Iovec;
use retrial_trap::Pid;

use crate::{errno::Errno, kernel::Kernel};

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

impl Kernel {
    /// Reads exactly `length` bytes.
    pub fn read_bytes(&self, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
        let mut bytes = vec![0; length];
        self.fill(address, &mut bytes)?;
        Ok(bytes)
    }

    fn fill(&self, address: u64, bytes: &mut [u8]) -> Result<(), Errno> {
        match self.supervisor.read(self.thread().process, address, bytes) {
            Ok(read) if read == bytes.len() => Ok(()),
            _ => Err(Errno(libc::EFAULT)),
        }
    }

    pub fn write_bytes(&self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        let written = self.supervisor.write(self.thread().process, address, bytes);
        written.map_err(|_| Errno(libc::EFAULT))
    }

    /// Reads an array of 64-bit words.
    pub fn read_words<const N: usize>(&self, address: u64) -> Result<[u64; N], Errno> {
        let mut words = [[0; 8]; N];
        self.fill(address, words.as_flattened_mut())?;
        Ok(words.map(u64::from_ne_bytes))
    }

    /// Reads a 64-bit word of any process; `None` for a null or bad address.
    pub fn read_word_of(&self, process: Pid, address: u64) -> Option<u64> {
        let mut bytes = [0; 8];
        let is_read = address != 0 && self.supervisor.read(process, address, &mut bytes).ok()? == 8;
        is_read.then(|| u64::from_ne_bytes(bytes))
    }

    /// Writes an array of 64-bit words.
    pub fn write_words(&self, address: u64, numbers: &[u64]) -> Result<(), Errno> {
        let bytes: Vec<u8> = numbers.iter().flat_map(|number| number.to_ne_bytes()).collect();
        self.write_bytes(address, &bytes)
    }

    /// Reads a C `int`.
    pub fn read_int(&self, address: u64) -> Result<i32, Errno> {
        let mut bytes = [0; 4];
        self.fill(address, &mut bytes)?;
        Ok(i32::from_ne_bytes(bytes))
    }

    /// Writes a C `int`.
    pub fn write_int(&self, address: u64, number: i32) -> Result<(), Errno> {
        self.write_bytes(address, &number.to_ne_bytes())
    }

    /// Reads a NUL-terminated path.
    pub fn read_path(&self, address: u64) -> Result<Vec<u8>, Errno> {
        let process = self.thread().process;
        for capacity in [SHORT_PATH, PATH_MAX] {
            let mut bytes = vec![0; capacity];
            let read = self.supervisor.read(process, address, &mut bytes);
            bytes.truncate(read.map_err(|_| Errno(libc::EFAULT))?);
            if let Some(end) = bytes.iter().position(|byte| *byte == 0) {
                bytes.truncate(end);
                return Ok(bytes);
            }
        }
        Err(Errno(libc::ENAMETOOLONG))
    }

    /// Reads an array of `struct iovec`.
    pub fn read_iovecs(&self, address: u64, count: u64) -> Result<Vec<Iovec>, Errno> {
        if count > IOV_MAX {
            return Err(Errno(libc::EINVAL));
        }
        let bytes = self.read_bytes(address, 16 * count as usize)?;
        let (numbers, _) = bytes.as_chunks::<8>();
        let (pairs, _) = numbers.as_chunks::<2>();
        let iovecs = pairs.iter().map(|[address, length]| Iovec {
            address: u64::from_ne_bytes(*address),
            length: u64::from_ne_bytes(*length) as usize,
        });
        Ok(iovecs.collect())
    }

    /// Concatenates the contents of the buffers, up to `limit` bytes.
    pub fn gather(&self, iovecs: &[Iovec], limit: usize) -> Result<Vec<u8>, Errno> {
        let (iovecs, length) = first(iovecs, limit);
        let mut bytes = vec![0; length];
        match self.supervisor.gather(self.thread().process, &iovecs, &mut bytes) {
            Ok(read) if read == length => Ok(bytes),
            _ => Err(Errno(libc::EFAULT)),
        }
    }

    /// Fills the buffers in order.
    pub fn scatter(&self, iovecs: &[Iovec], bytes: &[u8]) -> Result<(), Errno> {
        let (iovecs, length) = first(iovecs, bytes.len());
        let written = self.supervisor.scatter(self.thread().process, &iovecs, &bytes[..length]);
        written.map_err(|_| Errno(libc::EFAULT))
    }

    /// Writes a value, and at `length_at` a `socklen_t` for it, as getsockname(2) and getsockopt(2) do.
    pub fn write_with_length(
        &self,
        address: u64,
        value: &[u8],
        length_at: u64,
        length: usize,
    ) -> Result<(), Errno> {
        let iovecs =
            [Iovec { address, length: value.len() }, Iovec { address: length_at, length: 4 }];
        self.scatter(&iovecs, &[value, &(length as u32).to_ne_bytes()].concat())
    }
}
