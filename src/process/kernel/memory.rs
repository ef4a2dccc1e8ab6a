//! Reads and writes the memory of the calling process. A bad address gives `EFAULT`.

use crate::{errno::Errno, kernel::Kernel};

/// `PATH_MAX`.
const LONGEST_PATH: usize = 4096;

/// Tried first: most paths are shorter, and reading another process's memory costs time per page.
const USUAL_PATH: usize = 256;

/// A buffer in the program's memory (`struct iovec`).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Part {
    pub address: u64,
    pub length: usize,
}

/// `IOV_MAX`.
const MOST_PARTS: u64 = 1024;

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
    pub fn read_numbers<const N: usize>(&self, address: u64) -> Result<[u64; N], Errno> {
        let bytes = self.read_bytes(address, 8 * N)?;
        let (numbers, _) = bytes.as_chunks::<8>();
        Ok(std::array::from_fn(|index| u64::from_ne_bytes(numbers[index])))
    }

    /// Writes an array of 64-bit words.
    pub fn write_numbers(&self, address: u64, numbers: &[u64]) -> Result<(), Errno> {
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
        for room in [USUAL_PATH, LONGEST_PATH] {
            let mut bytes = vec![0; room];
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
    pub fn read_parts(&self, address: u64, count: u64) -> Result<Vec<Part>, Errno> {
        if count > MOST_PARTS {
            return Err(Errno(libc::EINVAL));
        }
        let bytes = self.read_bytes(address, 16 * count as usize)?;
        let (numbers, _) = bytes.as_chunks::<8>();
        let (pairs, _) = numbers.as_chunks::<2>();
        let parts = pairs.iter().map(|[address, length]| Part {
            address: u64::from_ne_bytes(*address),
            length: u64::from_ne_bytes(*length) as usize,
        });
        Ok(parts.collect())
    }

    /// Concatenates the contents of the buffers, up to `limit` bytes.
    pub fn gather(&self, parts: &[Part], limit: usize) -> Result<Vec<u8>, Errno> {
        let mut bytes = Vec::new();
        for part in parts {
            let length = part.length.min(limit - bytes.len());
            bytes.extend(self.read_bytes(part.address, length)?);
        }
        Ok(bytes)
    }

    /// Fills the buffers in order.
    pub fn scatter(&self, parts: &[Part], mut bytes: &[u8]) -> Result<(), Errno> {
        for part in parts {
            let (now, later) = bytes.split_at(part.length.min(bytes.len()));
            self.write_bytes(part.address, now)?;
            bytes = later;
        }
        Ok(())
    }
}
