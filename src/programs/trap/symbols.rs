//! Looks into the ELF files that a process has mapped.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{fs, io::Read as _};

use object::{Object, ObjectSegment, ObjectSymbol, read::elf::ElfFile64};

use crate::Pid;

/// A larger file is not read.
const MAX_FILE_BYTES: u64 = 1 << 30;

/// An executable or a shared library in the memory of a process.
#[derive(Debug)]
pub struct Module {
    /// The address of its first byte.
    start: u64,
    bytes: Vec<u8>,
}

impl Module {
    /// Returns the executable of a process.
    pub fn executable(process: Pid) -> Option<Module> {
        let link = format!("/proc/{process}/exe");
        let path = fs::read_link(&link).ok()?;
        let (start, _) = mapping(process, |mapped| path.as_os_str() == mapped)?;
        Module::read(start, &link)
    }

    /// Returns the library of a process whose file name has this prefix.
    pub fn library(process: Pid, prefix: &str) -> Option<Module> {
        let has_prefix =
            |path: &str| path.rsplit('/').next().is_some_and(|name| name.starts_with(prefix));
        let (start, path) = mapping(process, has_prefix)?;
        Module::read(start, &format!("/proc/{process}/root{path}"))
    }

    fn read(start: u64, path: &str) -> Option<Module> {
        let mut bytes = Vec::new();
        fs::File::open(path).ok()?.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok()?;
        Some(Module { start, bytes })
    }

    fn parse(&self) -> Option<ElfFile64<'_>> {
        ElfFile64::parse(&*self.bytes).ok()
    }

    /// Returns the address in the process of a symbol that it exports.
    pub fn export(&self, name: &str) -> Option<u64> {
        let file = self.parse()?;
        let first = file.segments().map(|segment| segment.address()).min()?;
        let mut symbols = file.dynamic_symbols().filter(ObjectSymbol::is_definition);
        let symbol = symbols.find(|symbol| symbol.name() == Ok(name))?;
        self.start.checked_add(symbol.address().checked_sub(first)?)
    }

    /// True if it has a section of this name.
    pub fn has_section(&self, name: &str) -> bool {
        self.parse().is_some_and(|file| file.section_by_name(name).is_some())
    }
}

/// Returns the address and the path of the first mapping of a wanted file (proc_pid_maps(5)).
fn mapping(process: Pid, is_wanted: impl Fn(&str) -> bool) -> Option<(u64, String)> {
    let maps = fs::read(format!("/proc/{process}/maps")).ok()?;
    String::from_utf8_lossy(&maps).lines().find_map(|line| {
        let path = &line[line.find('/')?..];
        let start = u64::from_str_radix(line.split_once('-')?.0, 16).ok()?;
        is_wanted(path).then(|| (start, path.to_owned()))
    })
}
