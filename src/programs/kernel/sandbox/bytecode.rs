//! Takes the host's paths out of Python's cached bytecode.
//!
//! A `.pyc` has the path at which its source was compiled. Python replaces that after loading the file, but by then its
//! length has moved the heap. An environment has thousands, so each is rewritten only when it is imported.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::Path,
    time::{Duration, UNIX_EPOCH},
};

use rustix::fs::{MemfdFlags, OFlags, memfd_create};

use super::{Sandbox, environment::ANCESTORS, packages::is_editable_finder};
use crate::{files::link_to, machine_files::BOOT_TIME};

/// The type codes of `marshal` for a string that is referred to again: of ASCII with a length of one byte, and of ASCII
/// and UTF-8 with a length of four. The second of each is for an interned string.
const SHORT_ASCII: [u8; 2] = [0x80 | b'z', 0x80 | b'Z'];
const ASCII: [u8; 2] = [0x80 | b'a', 0x80 | b'A'];
const UNICODE: [u8; 2] = [0x80 | b'u', 0x80 | b't'];

impl Sandbox {
    /// Returns the file that stands in for the user's bytecode, if that is what an open(2) of `named` imports. `path` is
    /// the canonical machine path.
    pub fn bytecode(&self, named: &Path, path: &Path, flags: i32) -> Option<File> {
        let name = named.to_str()?.strip_suffix(".pyc").filter(|it| it.starts_with("/retrial/"))?;
        let (directory, name) = name.rsplit_once("/__pycache__/")?;
        // Tools such as `cp`, which check that they have opened the file that they saw, use other flags.
        let is_import =
            OFlags::from_bits_retain(flags as u32) - OFlags::LARGEFILE == OFlags::CLOEXEC;
        let written = self
            .host_path(path)
            .filter(|_| !self.is_in_source(path))
            .and_then(|it| it.symlink_metadata().ok());
        if !is_import || written.is_some_and(|it| it.mtime() != BOOT_TIME as i64) {
            return None;
        }
        let handle =
            self.open(path).ok().filter(|it| it.metadata().is_ok_and(|it| it.is_file()))?;
        let source = format!("{directory}/{}.py", name.split('.').next()?);
        // A finder has been rewritten, and the project's sources have another mtime. So their bytecode is stale, and an
        // empty file does as well.
        let content = match source.rfind("/site-packages/") {
            Some(_) if is_editable_finder(name) => Vec::new(),
            Some(at) => with_source(fs::read(link_to(&handle)).ok()?, &source[at..], &source)?,
            None => path.starts_with(ANCESTORS[ANCESTORS.len() - 1]).then(Vec::new)?,
        };
        in_memory(&content).ok()
    }
}

/// Replaces the first string that is an absolute path with this ending. All code objects of a module refer to that one.
/// They do so by its index, and the format has no offsets, so the length may change.
fn with_source(mut code: Vec<u8>, ending: &str, source: &str) -> Option<Vec<u8>> {
    let windows = code.windows(ending.len()).enumerate();
    let mut found = windows.filter(|(_, it)| it[0] == b'/' && *it == ending.as_bytes());
    let (range, is_interned) = found.find_map(|(at, _)| {
        let end = at + ending.len();
        let starts = (0..=at).rev().take_while(|start| code[*start] != 0);
        starts.filter(|start| code[*start] == b'/').find_map(|start| {
            let (header, is_interned) = string_header(&code[..start], end - start)?;
            Some((start - header..end, is_interned))
        })
    })?;
    let length = (source.len() as u32).to_le_bytes();
    let string = [&[UNICODE[usize::from(is_interned)]][..], &length, source.as_bytes()].concat();
    code.splice(range, string);
    Some(code)
}

/// If these bytes end in the header of a string of this length, returns its size and whether the string is interned.
fn string_header(bytes: &[u8], length: usize) -> Option<(usize, bool)> {
    [(SHORT_ASCII, 1), (ASCII, 4), (UNICODE, 4)].into_iter().find_map(|(codes, width)| {
        let code = bytes.strip_suffix(&length.to_le_bytes()[..width])?.last()?;
        (codes.contains(code) && length >> (8 * width) == 0)
            .then_some((1 + width, *code == codes[1]))
    })
}

fn in_memory(content: &[u8]) -> io::Result<File> {
    let file = File::from(memfd_create("bytecode", MemfdFlags::CLOEXEC)?);
    file.write_all_at(content, 0)?;
    file.set_modified(UNIX_EPOCH + Duration::from_secs(BOOT_TIME))?;
    Ok(file)
}
