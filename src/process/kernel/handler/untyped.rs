//! Access to memory by untyped addresses, for the handlers that do not use `Memory` yet.
#![allow(dead_code, reason = "transitional")]

use retrial_trap::Pid;

use crate::{abi::arguments::Ptr, errno::Errno, kernel::Kernel, memory::Iovec};

impl Kernel {
    /// Reads an array of 64-bit words.
    pub fn read_words<const N: usize>(&self, address: u64) -> Result<[u64; N], Errno> {
        let mut words = [[0; 8]; N];
        self.memory().read_into(Ptr::new(address), words.as_flattened_mut())?;
        Ok(words.map(u64::from_ne_bytes))
    }

    /// Reads a 64-bit word of any process; `None` for a null or bad address.
    pub fn read_word_of(&self, process: Pid, address: u64) -> Option<u64> {
        let mut bytes = [0; 8];
        let is_read =
            address != 0 && retrial_trap::memory::read(process, address, &mut bytes).ok()? == 8;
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
        self.memory().read_into(Ptr::new(address), &mut bytes[..])?;
        Ok(i32::from_ne_bytes(bytes))
    }

    /// Writes a C `int`.
    pub fn write_int(&self, address: u64, number: i32) -> Result<(), Errno> {
        self.write_bytes(address, &number.to_ne_bytes())
    }

    pub fn read_bytes(&self, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
        self.memory().read_bytes(Ptr::new(address), length)
    }

    pub fn write_bytes(&self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        self.memory().write_bytes(Ptr::new(address), bytes)
    }

    pub fn read_path(&self, address: u64) -> Result<Vec<u8>, Errno> {
        self.memory().read_path(Ptr::new(address))
    }

    pub fn read_iovecs(&self, address: u64, count: u64) -> Result<Vec<Iovec>, Errno> {
        self.memory().read_iovecs(Ptr::new(address), count)
    }

    pub fn gather(&self, iovecs: &[Iovec], limit: usize) -> Result<Vec<u8>, Errno> {
        self.memory().gather(iovecs, limit)
    }

    pub fn scatter(&self, iovecs: &[Iovec], bytes: &[u8]) -> Result<(), Errno> {
        self.memory().scatter(iovecs, bytes)
    }

    pub fn write_with_length(
        &self,
        address: u64,
        value: &[u8],
        length_at: u64,
        length: usize,
    ) -> Result<(), Errno> {
        self.memory().write_with_length(Ptr::new(address), value, Ptr::new(length_at), length)
    }
}
