//! Reads and replaces the user's files. Both front ends do that only through these functions.
#![allow(clippy::disallowed_methods, reason = "these are the user's files, outside any trial")]

use std::{
    fmt,
    fs::{self, File},
    io::{self, Read as _, Write as _},
    path::{Path, PathBuf},
};

/// Returns the first `count` bytes of a file or a pipe.
///
/// # Errors
/// Fails if it cannot be read.
pub fn read_head(file: &Path, count: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(file).and_then(|open| open.take(count).read_to_end(&mut bytes)).map_err(
        |error| io::Error::new(error.kind(), format!("failed to read {}: {error}", file.display())),
    )?;
    Ok(bytes)
}

/// Returns all bytes of a file or a pipe. `what` names its content in the error: "a report".
///
/// # Errors
/// Fails if it cannot be read, or has more than `limit` bytes. The rest is then not read.
pub fn read_whole(file: &Path, limit: u64, what: &str) -> io::Result<Vec<u8>> {
    let bytes = read_head(file, limit + 1)?;
    check_size(file, bytes.len() as u64, limit, what).map(|()| bytes)
}

/// Checks the size of a file against the limit for its content.
///
/// # Errors
/// Fails if it is too large.
pub fn check_size(file: &Path, size: u64, limit: u64, what: &str) -> io::Result<()> {
    if size <= limit {
        return Ok(());
    }
    let message =
        format!("{}: the file is too large for {what}: {limit} bytes are allowed", file.display());
    Err(io::Error::new(io::ErrorKind::FileTooLarge, message))
}

/// A line with a NUL, or with bytes that its encoding does not have.
#[derive(Debug)]
pub struct NotText {
    pub(crate) file: PathBuf,
    pub(crate) line: usize,
}

impl fmt::Display for NotText {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{}:{}: the line is not UTF-8, or UTF-16 with a byte-order mark. Save a text in Latin-1 or UTF-32 as UTF-8",
            self.file.display(),
            self.line
        )
    }
}

/// Decodes UTF-8, or the UTF-16 that a byte-order mark announces. Invalid bytes become U+FFFD.
pub fn decode_lossy(bytes: &[u8]) -> String {
    encoding_rs::UTF_8.decode(bytes).0.into_owned()
}

/// Decodes the bytes of `file` like [`decode_lossy`].
///
/// # Errors
/// Names the first line that is not text.
pub fn decode(file: &Path, bytes: &[u8]) -> Result<String, NotText> {
    let (text, _, is_invalid) = encoding_rs::UTF_8.decode(bytes);
    match text
        .find(|letter| letter == '\0' || (is_invalid && letter == char::REPLACEMENT_CHARACTER))
    {
        Some(at) => Err(NotText { file: file.into(), line: 1 + text[..at].matches('\n').count() }),
        None => Ok(text.into_owned()),
    }
}

/// Creates or replaces a file, whole or not at all. It keeps its permissions, and a symbolic link keeps pointing to it.
///
/// # Errors
/// Fails if the file or its directory is not writable, or the disk is full. The file is then as it was.
pub fn replace_file(file: &Path, contents: &[u8]) -> io::Result<()> {
    let Some(target) = regular_file(file)? else { return fs::write(file, contents) };
    // A rename would also replace a file that is read-only.
    let old = match File::options().write(true).open(&target) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        opened => Some(opened?.metadata()?),
    };
    let directory = target.parent().unwrap_or(Path::new(""));
    // Unlike a temporary file, this one gets the usual permissions of a new file.
    let mut new = tempfile::Builder::new()
        .prefix(".retrial-")
        .make_in(directory, |path| File::create_new(path))?;
    if let Some(old) = old {
        #[cfg(unix)]
        {
            use std::os::unix::fs::{MetadataExt as _, fchown};
            // Only root may give a file away, and only root's files would lock their owner out.
            let _ = fchown(new.as_file(), Some(old.uid()), Some(old.gid()));
        }
        new.as_file().set_permissions(old.permissions())?;
    }
    new.as_file_mut().write_all(contents)?;
    // Some file systems report a full disk only now.
    new.as_file().sync_all()?;
    new.persist(target).map(drop).map_err(|failed| failed.error)
}

/// Follows symbolic links to a file that need not exist. Returns `None` for a device, a pipe or an open descriptor, which can
/// only be written in place.
fn regular_file(file: &Path) -> io::Result<Option<PathBuf>> {
    let mut path = file.to_owned();
    // This also fails for a cycle of links.
    match fs::metadata(file) {
        Ok(found) if !found.is_file() => return Ok(None),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    while !["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|it| path.starts_with(it))
    {
        match fs::read_link(&path) {
            Ok(next) => path.set_file_name(next),
            Err(_) => return Ok(Some(path)),
        }
    }
    Ok(None)
}
