//! A copy in memory of a file that a program writes. It outlives the program, and is updated where the file was written.

use std::{io, ops::Range, os::unix::fs::FileExt as _, path::Path};

use retrial_kernel::{FileWrites, Files};

/// The limit on the size of a file.
const MAX_BYTES: u64 = 256 << 20;

/// The default is a file that does not exist.
#[derive(Default)]
pub(crate) struct Mirror {
    pub bytes: Vec<u8>,
    pub exists: bool,
    /// Why the file cannot be read. There are no bytes then.
    pub problem: Option<String>,
}

impl Mirror {
    /// Reads what may have changed. Returns ranges that cover what has, including what was added or cut off.
    pub fn update(
        &mut self,
        files: &dyn Files,
        path: &Path,
        writes: &FileWrites,
    ) -> Vec<Range<usize>> {
        let before = 0..self.bytes.len();
        (self.exists, self.problem) = (true, None);
        self.read(files, path, writes).unwrap_or_else(|error| {
            let exists = error.kind() != io::ErrorKind::NotFound;
            *self =
                Mirror { bytes: Vec::new(), exists, problem: exists.then(|| error.to_string()) };
            Some(before).filter(|it| !it.is_empty()).into_iter().collect()
        })
    }

    fn read(
        &mut self,
        files: &dyn Files,
        path: &Path,
        writes: &FileWrites,
    ) -> io::Result<Vec<Range<usize>>> {
        let file = files.read(path)?;
        let length = file.metadata()?.len();
        if length > MAX_BYTES {
            return Err(io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20)));
        }
        let (before, length) = (self.bytes.len(), length as usize);
        let common = before.min(length);
        let mut changed = Vec::new();
        for range in &writes.ranges {
            let [start, end] = [range.start, range.end].map(|it| it.min(common as u64) as usize);
            let mut read = vec![0; end - start];
            file.read_exact_at(&mut read, start as u64)?;
            if read != self.bytes[start..end] {
                self.bytes[start..end].copy_from_slice(&read);
                changed.push(start..end);
            }
        }
        if length != before {
            let mut added = vec![0; length - common];
            file.read_exact_at(&mut added, common as u64)?;
            self.bytes.truncate(common);
            self.bytes.append(&mut added);
            changed.push(common..before.max(length));
        }
        Ok(changed)
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "these are real files")]
pub(crate) mod tests {
    use std::{cell::Cell, fs::File};

    use super::*;

    /// A directory that stands for the files of a program.
    pub struct Directory {
        pub root: tempfile::TempDir,
        pub is_open: Cell<bool>,
    }

    impl Default for Directory {
        fn default() -> Self {
            Directory { root: tempfile::tempdir().unwrap(), is_open: Cell::new(false) }
        }
    }

    impl Files for Directory {
        fn is_open(&self, _: &Path) -> bool {
            self.is_open.get()
        }

        fn read(&self, path: &Path) -> io::Result<File> {
            File::open(self.root.path().join(path))
        }
    }
}
