//! Gives a program its machine's paths and user on a host that has no namespaces for it.
//!
//! Handlers do not know the difference. When one passes a call through, its paths are resolved on the machine, and the
//! thread runs the call with the host's paths of the same files; see [`Mounts`].
//!
//! This also takes the place of the read-only mounts: Landlock does not cover modes, times and extended attributes, nor
//! truncation before Linux 6.2. The check is sound because it immediately precedes the call, and no other thread of the
//! machine runs in between.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{ErrorKind, Read as _},
    os::{
        fd::AsFd as _,
        unix::{
            ffi::OsStrExt as _,
            fs::{FileTypeExt as _, MetadataExt as _},
        },
    },
    path::{Path, PathBuf},
};

use retrial_trap::{Injected, Syscall};
use rustix::fs::{AtFlags, CWD, Mode, OFlags, RenameFlags};
use syscalls::Sysno;
use zerocopy::IntoBytes as _;

use crate::{
    abi::{
        USER,
        arguments::{Fd, Ptr},
        file::AT_FDCWD,
        operands::{Effect, Operand, operands},
    },
    calls::ON_NAMESPACES,
    dependencies::Access,
    errno::Errno,
    fifos::opens_fifo,
    files::link_to,
    memory::Memory,
    paths::{PROC_SELF, Paths, Place},
    sandbox::{Mounts, SINKS},
    wait::{Outcome, SyscallResult},
};

/// `BINPRM_BUF_SIZE`: how much Linux reads of a script.
const FIRST_LINE_BYTES: u64 = 256;

/// How many scripts Linux follows to an executable.
const MAX_SCRIPTS: usize = 5;

/// The limit on a script's arguments. With a stack of 8 MiB, Linux has no room for more pointers either.
const MAX_ARGUMENTS: usize = 1 << 18;

/// Linux copies the path of an executable to its stack. Padded to this length, it moves no address from host to host.
const EXECUTABLE_PATH_BYTES: usize = 1024;

/// Where an operand leads.
struct Resolved {
    named: PathBuf,
    place: Place,
    /// What the host must still see of the name's end: `/` or `/.`.
    suffix: &'static str,
    /// What is at a [`Place::Path`].
    found: Option<fs::Metadata>,
}

fn resolve(paths: Paths, call: &Syscall, operand: Operand) -> Result<Resolved, Errno> {
    let address = operand.path.map_or(0, |index| call.arguments[index]);
    resolve_name(paths, paths.read(Ptr::new(address))?, operand)
}

fn resolve_name(paths: Paths, named: PathBuf, operand: Operand) -> Result<Resolved, Errno> {
    let Operand { descriptor, follows, effect, .. } = operand;
    let whole = named.as_os_str().as_bytes();
    if whole.is_empty() && effect.changes_directory() {
        return Err(Errno(libc::ENOENT));
    } else if whole.is_empty() {
        return Ok(Resolved {
            named,
            place: Place::Descriptor(descriptor),
            suffix: "",
            found: None,
        });
    }
    // A call on a directory entry does not follow a link even if a slash comes after it.
    let last = whole.iter().rposition(|byte| *byte != b'/').filter(|_| effect.changes_directory());
    let entry = last.map_or(whole, |last| &whole[..=last]);
    let suffix = match entry.rsplit(|byte| *byte == b'/').next() {
        Some(b"." | b"..") => "/.",
        _ if whole.ends_with(b"/") => "/",
        _ => "",
    };
    let entry = Path::new(OsStr::from_bytes(entry));
    let (place, file) = paths.look_up(descriptor, entry, follows)?;
    let Place::Path(path) = &place else {
        return Ok(Resolved { named, place, suffix, found: None });
    };
    let found = match file.unwrap_or_else(|| paths.open_place(path)) {
        Ok(file) => Some(file.metadata()?),
        Err(Errno(libc::ENOENT)) if effect.changes_directory() => {
            // What is missing may be a directory before `..`, which the canonical path no longer has.
            let parent = Path::new(".").join(entry.parent().unwrap_or(entry));
            paths.look_up(descriptor, &parent, true)?.1.transpose()?;
            paths.open_place(path.parent().unwrap_or(path))?;
            None
        }
        Err(error) => return Err(error),
    };
    Ok(Resolved { named, place, suffix, found })
}

impl Resolved {
    /// Fails as the machine's mounts would.
    fn check(&self, paths: Paths, effect: Effect) -> Result<(), Errno> {
        let sandbox = paths.sandbox;
        let is_allowed = |path: &Path| {
            let is_sink = matches!(effect, Effect::Open(_)) && SINKS.map(Path::new).contains(&path);
            is_sink || !effect.changes_file()
        };
        let is_allowed = match (&self.place, &self.found) {
            (Place::Descriptor(fd), _) => {
                let link = paths.proc_link(*fd);
                match fs::read_link(&link) {
                    Ok(shown) => is_allowed(&shown) || sandbox.stores(&link),
                    // The host refuses a descriptor that is not open.
                    Err(error) => error.kind() == ErrorKind::NotFound || !effect.changes_file(),
                }
            }
            (_, Some(_)) if effect.is_exclusive() => return Err(Errno(libc::EEXIST)),
            (Place::Path(path), found) if found.is_none() || effect == Effect::Remove => {
                sandbox.is_writable(path) && path.parent().is_some_and(|it| sandbox.is_writable(it))
            }
            (Place::Path(path), _) => is_allowed(path) || sandbox.is_writable(path),
        };
        if is_allowed { Ok(()) } else { Err(Errno(libc::EROFS)) }
    }

    /// Returns the path that must be the machine's own copy before the call.
    fn to_copy(&self, effect: Effect) -> Option<&Path> {
        let Place::Path(path) = &self.place else { return None };
        // The working directory is copied so that relative paths mostly need no translation.
        let is_needed = effect.changes_file() || effect == Effect::Enter;
        if self.found.is_none() { path.parent() } else { is_needed.then_some(path) }
    }

    /// Returns the path by which the program reaches the file on the host.
    fn on_host(&self, mounts: &Mounts) -> PathBuf {
        let mut host = match &self.place {
            _ if self.named.as_os_str().is_empty() => PathBuf::new(),
            Place::Descriptor(Fd(number)) => format!("{PROC_SELF}/fd/{number}").into(),
            Place::Path(path) if path.starts_with(PROC_SELF) => path.clone(),
            Place::Path(path) => {
                let host = mounts.to_host(path);
                mounts.note_open(path, &host);
                host
            }
        };
        host.as_mut_os_string().push(self.suffix);
        host
    }

    fn machine_path(&self, paths: Paths) -> Result<PathBuf, Errno> {
        Ok(match &self.place {
            Place::Path(path) => path.clone(),
            Place::Descriptor(fd) => paths.sandbox.path_of(&paths.proc_link(*fd))?,
        })
    }
}

/// Returns the files of the source that a call is going to change. They are copied before its handler sees them.
pub(crate) fn files_to_copy(paths: Paths, call: &Syscall) -> Vec<PathBuf> {
    let all =
        operands(call).into_iter().flat_map(|(first, second)| [Some(first), second]).flatten();
    let changed = all.filter(|it| {
        it.effect.changes_file() || it.effect.changes_directory() || it.effect == Effect::Enter
    });
    let copies = changed
        .filter_map(|it| Some(resolve(paths, call, it).ok()?.to_copy(it.effect)?.to_owned()));
    copies.filter(|path| paths.sandbox.is_in_source(path)).collect()
}

/// Carries out a call that its handler has passed through, unless the host can take it as it is.
pub(crate) fn pass_through(paths: Paths, call: &Syscall) -> SyscallResult {
    let sandbox = paths.sandbox;
    if sandbox.mounts.is_none() && sandbox.allows_reparenting {
        return Ok(Outcome::PassThrough);
    }
    let Some((first, second)) =
        operands(call).filter(|it| sandbox.mounts.is_some() || it.1.is_some())
    else {
        return Ok(Outcome::PassThrough);
    };
    let mut all = Vec::new();
    for operand in [Some(first), second].into_iter().flatten() {
        all.push((operand, resolve(paths, call, operand)?));
    }
    if let [(_, from), (_, to)] = &all[..]
        && sandbox.writable_index(&from.machine_path(paths)?)
            != sandbox.writable_index(&to.machine_path(paths)?)
    {
        return Err(Errno(libc::EXDEV));
    }
    for (operand, resolved) in &all {
        match resolved.check(paths, operand.effect) {
            // access(2) changes nothing, and a device or a pipe is writable on a read-only mount.
            Err(_)
                if is_access(call)
                    && resolved.found.as_ref().is_none_or(|it| it.file_type().is_char_device()) => {
            }
            checked => checked?,
        }
        resolved.to_copy(operand.effect).map_or(Ok(()), |path| sandbox.copy_up(path))?;
    }
    if let [(_, from), (_, to)] = &all[..] {
        let is_renamed = first.effect == Effect::Remove;
        // As in overlayfs. Under another name, the stubs in the directory would be plain links.
        let has_originals = |it: &Resolved| matches!(&it.place, Place::Path(path) if sandbox.mounts.as_ref().is_some_and(|mounts| mounts.has_originals(path)));
        if is_renamed
            && (has_originals(from)
                || rename_flags(call).contains(RenameFlags::EXCHANGE) && has_originals(to))
        {
            return Err(Errno(libc::EXDEV));
        }
        if !sandbox.allows_reparenting {
            return reparent(paths, call, from, to, is_renamed);
        }
    }
    sandbox
        .mounts
        .as_ref()
        .map_or(Ok(Outcome::PassThrough), |mounts| run(paths, mounts, call, &all))
}

fn is_access(call: &Syscall) -> bool {
    #[cfg(target_arch = "x86_64")]
    if i64::from(call.number) == libc::SYS_access {
        return true;
    }
    matches!(call.number.into(), libc::SYS_faccessat | libc::SYS_faccessat2)
}

fn rename_flags(call: &Syscall) -> RenameFlags {
    let has_flags = i64::from(call.number) == libc::SYS_renameat2;
    RenameFlags::from_bits_retain(if has_flags { call.arguments[4] as u32 } else { 0 })
}

/// Renames or links in this process, which Landlock does not confine. Both operands have been checked.
fn reparent(
    paths: Paths,
    call: &Syscall,
    from: &Resolved,
    to: &Resolved,
    is_renamed: bool,
) -> SyscallResult {
    let entry = |it: &Resolved| {
        let Place::Path(path) = &it.place else { return Err(Errno(libc::ENOENT)) };
        let mut name = path.file_name().unwrap_or_default().to_owned();
        name.push(it.suffix);
        Ok((paths.sandbox.open(path.parent().unwrap_or(path))?, name))
    };
    let (directory, name) = entry(to)?;
    if let Place::Descriptor(fd) = from.place
        && !is_renamed
    {
        rustix::fs::linkat(CWD, paths.proc_link(fd), directory, name, AtFlags::SYMLINK_FOLLOW)?;
        return Ok(Outcome::Return(0));
    }
    let (old_directory, old_name) = entry(from)?;
    if is_renamed {
        rustix::fs::renameat_with(old_directory, old_name, directory, name, rename_flags(call))?;
    } else {
        rustix::fs::linkat(old_directory, old_name, directory, name, AtFlags::empty())?;
    }
    Ok(Outcome::Return(0))
}

/// Runs a call with the host's paths. An injection costs several interceptions, so the frequent cases do without one.
fn run(
    paths: Paths,
    mounts: &Mounts,
    call: &Syscall,
    all: &[(Operand, Resolved)],
) -> SyscallResult {
    let (mut hosts, mut differs) = (Vec::new(), false);
    for (operand, resolved) in all {
        let (host, Resolved { named, found, .. }) = (resolved.on_host(mounts), resolved);
        match (operand.effect, found) {
            (Effect::ReadLink, Some(found)) if !found.is_symlink() => {
                return Err(Errno(libc::EINVAL));
            }
            // The handler opens FIFOs, so another thread has put this one here since. The host would block.
            (Effect::Open(flags), Some(found)) if opens_fifo(found, flags) => {
                return Err(Errno(libc::ENXIO));
            }
            _ => {}
        }
        // The host's path has no links, so a name that spells it leads to the same file.
        let start =
            named.is_relative().then(|| fs::read_link(paths.proc_link(operand.descriptor)).ok());
        let is_same =
            *named == host || start.flatten().is_some_and(|start| start.join(named) == host);
        differs |= !is_same;
        if let (Effect::Open(flags), Some(found)) = (operand.effect, found)
            && !is_same
            && is_public_read(flags, found)
            && !paths.checks_search
            && !host.starts_with("/proc")
        {
            let file = rustix::fs::open(
                &host,
                OFlags::from_bits_retain(flags as u32) | OFlags::CLOEXEC,
                Mode::empty(),
            )?;
            let number =
                paths.supervisor.install_fd(call, file.as_fd(), flags & libc::O_CLOEXEC != 0)?;
            return Ok(Outcome::Return(number.into()));
        }
        hosts.extend(operand.path.map(|index| (index, host)));
    }
    if !differs {
        return Ok(Outcome::PassThrough);
    }
    let mut injected = Injected::from(call);
    // A program may keep a path where the injected ones go, so all are replaced, or none.
    for (index, host) in &hosts {
        injected.arguments[*index] = injected.place(host.as_os_str().as_bytes());
    }
    Ok(Outcome::Return(paths.supervisor.inject(call, &injected)?))
}

/// True if it makes no difference which process opens the file.
fn is_public_read(flags: i32, found: &fs::Metadata) -> bool {
    flags & (libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC | libc::O_PATH) == 0
        && (found.is_file() || found.is_dir())
        && found.mode() & 0o444 == 0o444
}

/// Records the entries of the directories that a call may remove or replace, which succeeds only if they are empty.
pub(crate) fn depend_on_emptiness(paths: Paths, call: &Syscall) {
    let Some((first, second)) = operands(call) else { return };
    for operand in [first].into_iter().chain(second) {
        if let Ok(Resolved { place: Place::Path(path), .. }) = resolve(paths, call, operand) {
            paths.sandbox.depend_on(&path, Access::Listing);
        }
    }
}

/// Returns the call that executes what execve(2) or execveat(2) would on the machine. Linux would show a script its
/// path on the host, and look for its interpreter there, so `#!` is followed here.
pub(crate) fn exec(paths: Paths, call: &Syscall) -> Result<Injected, Errno> {
    let mut injected = Injected::from(call);
    if let Some((operand, _)) = operands(call).filter(|_| paths.sandbox.records_dependencies()) {
        // The lookups record the file and its interpreters, also one that is missing.
        let next = |file: &Resolved| {
            let name = OsStr::from_bytes(&interpreter(paths, file)?[0]).into();
            resolve_name(paths, name, Operand { descriptor: AT_FDCWD, follows: true, ..operand })
                .ok()
        };
        std::iter::successors(resolve(paths, call, operand).ok(), next).take(MAX_SCRIPTS).count();
    }
    let (Some(mounts), Some((operand @ Operand { path: Some(index), .. }, _))) =
        (&paths.sandbox.mounts, operands(call))
    else {
        return Ok(injected);
    };
    let mut file = resolve(paths, call, operand)?;
    if file.named.as_os_str().is_empty() {
        return Ok(injected);
    }
    let name = match operand.descriptor {
        AT_FDCWD => file.named.clone(),
        Fd(number) => Path::new(&format!("/dev/fd/{number}")).join(&file.named),
    };
    let mut arguments = vec![injected.place(name.as_os_str().as_bytes())];
    for depth in 0.. {
        let Some(words) = interpreter(paths, &file) else { break };
        if depth == MAX_SCRIPTS {
            return Err(Errno(libc::ELOOP));
        }
        arguments.splice(..0, words.iter().map(|word| injected.place(word)));
        let operand = Operand { descriptor: AT_FDCWD, follows: true, ..operand };
        file = resolve_name(paths, OsStr::from_bytes(&words[0]).into(), operand)?;
    }
    if arguments.len() > 1 {
        let given = read_pointers(paths.tasks.memory(), Ptr::new(call.arguments[index + 1]))?;
        arguments.extend(given.into_iter().skip(1).chain([0]));
        injected.arguments[index + 1] = injected.place(arguments.as_bytes());
    }
    let host = file.on_host(mounts);
    // A multi-call binary may look at the name by which it was executed.
    let is_same = file.named.is_absolute()
        && !file.named.starts_with("/proc")
        && file.named.canonicalize().is_ok_and(|it| it == host);
    let host = if is_same { &file.named } else { &host }.as_os_str().as_bytes();
    let padding = if is_same { 0 } else { EXECUTABLE_PATH_BYTES.saturating_sub(host.len()) };
    injected.arguments[index] = injected.place(&[&b"/".repeat(padding), host].concat());
    Ok(injected)
}

/// Returns the interpreter of an executable script, and its argument if it has one.
fn interpreter(paths: Paths, file: &Resolved) -> Option<Vec<Vec<u8>>> {
    file.found.as_ref().filter(|it| it.is_file() && it.mode() & libc::S_IXUSR != 0)?;
    let handle = paths.open_place(&file.machine_path(paths).ok()?).ok()?;
    let mut start = Vec::new();
    File::open(link_to(&handle)).ok()?.take(FIRST_LINE_BYTES).read_to_end(&mut start).ok()?;
    let is_blank = |byte: &u8| b" \t".contains(byte);
    let trim = |text: &[u8]| {
        let (first, last) =
            (text.iter().position(|it| !is_blank(it))?, text.iter().rposition(|it| !is_blank(it))?);
        Some(text[first..=last].to_vec())
    };
    let line = trim(start.strip_prefix(b"#!")?.split(|byte| b"\n\0".contains(byte)).next()?)?;
    Some(line.splitn(2, is_blank).filter_map(trim).collect())
}

fn read_pointers(memory: Memory, list: Ptr<u64>) -> Result<Vec<u64>, Errno> {
    let mut all = Vec::new();
    while let Some(pointer @ 1..) = memory.read_optional(list.element(all.len()))? {
        if all.len() == MAX_ARGUMENTS {
            return Err(Errno(libc::E2BIG));
        }
        all.push(pointer);
    }
    Ok(all)
}

/// Answers one of the calls in [`ON_NAMESPACES`]; `None` for any other. They are not intercepted in namespaces, so they
/// must take no time and end no turn here.
pub(crate) fn answer(paths: Paths, call: &Syscall) -> Option<SyscallResult> {
    paths.sandbox.mounts.as_ref()?;
    Some(match Sysno::new(call.number as usize).filter(|name| ON_NAMESPACES.contains(name))? {
        Sysno::getresuid | Sysno::getresgid => {
            let write = |address: &u64| Memory::of(call.thread).write(Ptr::new(*address), &USER);
            call.arguments[..3].iter().try_for_each(write).map(|()| Outcome::Return(0))
        }
        _ if operands(call).is_none() => Ok(Outcome::Return(USER.into())),
        // Until a new thread has made a call of another kind, its creator's memory and directory stand in for its own.
        _ if paths.tasks.current < paths.tasks.threads.len() => pass_through(paths, call),
        _ => Ok(Outcome::PassThrough),
    })
}
