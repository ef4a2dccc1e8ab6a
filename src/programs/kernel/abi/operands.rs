//! Which registers of a call name files, and what the call does to each.

use retrial_trap::Syscall;
use syscalls::Sysno;

use super::{
    arguments::{Fd, Ptr},
    file::{AT_FDCWD, Named},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
    Read,
    ReadLink,
    /// Makes it the working directory.
    Enter,
    /// open(2), with these flags.
    Open(i32),
    /// Changes its content or metadata, or asks whether that is allowed.
    Change,
    Create,
    /// Removes, renames or replaces the directory entry.
    Remove,
}

impl Effect {
    /// True if the call fails where there is a file already.
    pub fn is_exclusive(self) -> bool {
        let exclusive = libc::O_CREAT | libc::O_EXCL;
        self == Effect::Create
            || matches!(self, Effect::Open(flags) if flags & exclusive == exclusive)
    }

    pub fn changes_file(self) -> bool {
        match self {
            Effect::Open(flags) => flags & (libc::O_ACCMODE | libc::O_TRUNC) != 0,
            other => matches!(other, Effect::Change | Effect::Remove),
        }
    }

    pub fn changes_directory(self) -> bool {
        match self {
            Effect::Open(flags) => flags & libc::O_CREAT != 0,
            other => matches!(other, Effect::Create | Effect::Remove),
        }
    }
}

/// A file that a call names.
#[derive(Clone, Copy)]
pub(crate) struct Operand {
    /// The directory at which a relative path starts. Without a path, the file itself.
    pub descriptor: Fd,
    /// The index of the argument that points to its path.
    pub path: Option<usize>,
    pub follows: bool,
    pub effect: Effect,
}

/// Returns the files of a call that may reach the host. Writes through a descriptor are not among them, because opening
/// it was the change.
pub(crate) fn operands(call: &Syscall) -> Option<(Operand, Option<Operand>)> {
    use Effect::{Change, Create, Enter, Open, Read, ReadLink, Remove};
    let int = |index: usize| call.arguments[index] as i32;
    let path = |index, effect: Effect| {
        let follows = match effect {
            Open(flags) => flags & libc::O_NOFOLLOW == 0 && !effect.is_exclusive(),
            other => matches!(other, Read | Enter | Change),
        };
        Operand { descriptor: AT_FDCWD, path: Some(index), follows, effect }
    };
    let link = |effect| Operand { follows: false, ..path(0, effect) };
    let at = |index, effect| Operand { descriptor: Fd(int(index)), ..path(index + 1, effect) };
    let with_flags = |index, effect| Operand {
        follows: int(index) & libc::AT_SYMLINK_NOFOLLOW == 0,
        ..at(0, effect)
    };
    let access = |index| if int(index) & libc::W_OK == 0 { Read } else { Change };
    let only = match Sysno::new(call.number as usize)? {
        Sysno::openat => at(0, Open(int(2))),
        Sysno::readlinkat => at(0, ReadLink),
        Sysno::faccessat => at(0, access(2)),
        Sysno::faccessat2 => with_flags(3, access(2)),
        Sysno::chdir => path(0, Enter),
        Sysno::execve | Sysno::getxattr | Sysno::listxattr => path(0, Read),
        Sysno::execveat => with_flags(4, Read),
        Sysno::lgetxattr | Sysno::llistxattr => link(Read),
        Sysno::truncate | Sysno::setxattr | Sysno::removexattr => path(0, Change),
        Sysno::lsetxattr | Sysno::lremovexattr => link(Change),
        Sysno::fchmod | Sysno::fsetxattr | Sysno::fremovexattr => {
            Operand { path: None, ..at(0, Change) }
        }
        Sysno::fchmodat => at(0, Change),
        Sysno::fchmodat2 | Sysno::utimensat => with_flags(3, Change),
        Sysno::mkdirat | Sysno::mknodat => at(0, Create),
        Sysno::symlinkat => at(1, Create),
        Sysno::unlinkat => at(0, Remove),
        Sysno::renameat | Sysno::renameat2 => return Some((at(0, Remove), Some(at(2, Remove)))),
        Sysno::linkat => {
            let follows = int(4) & libc::AT_SYMLINK_FOLLOW != 0;
            return Some((Operand { follows, ..at(0, Change) }, Some(at(2, Create))));
        }
        #[cfg(target_arch = "x86_64")]
        legacy => match legacy {
            Sysno::open => path(0, Open(int(1))),
            Sysno::creat => path(0, Open(libc::O_WRONLY | libc::O_CREAT | libc::O_TRUNC)),
            Sysno::readlink => path(0, ReadLink),
            Sysno::access => path(0, access(1)),
            Sysno::chmod | Sysno::utime | Sysno::utimes => path(0, Change),
            Sysno::futimesat => at(0, Change),
            Sysno::mkdir | Sysno::mknod => path(0, Create),
            Sysno::symlink => path(1, Create),
            Sysno::unlink | Sysno::rmdir => path(0, Remove),
            Sysno::rename => return Some((path(0, Remove), Some(path(1, Remove)))),
            Sysno::link => return Some((link(Change), Some(path(1, Create)))),
            _ => return None,
        },
        #[cfg(not(target_arch = "x86_64"))]
        _ => return None,
    };
    Some((only, None))
}

/// A call that may change a file or directory by its name, with its flags or length. The host carries these out, and
/// modification times, the simulated disk and the file observer each follow them.
#[derive(Clone, Copy)]
pub(crate) enum PathCall {
    Open(Named, i32),
    Truncate(Named, u64),
    /// mkdir(2) and mknod(2).
    Make(Named),
    Symlink(Named),
    Link(Named, Named, i32),
    Unlink(Named),
    #[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "a legacy call"))]
    Rmdir(Named),
    Rename(Named, Named, u32),
}

impl PathCall {
    pub fn of(call: &Syscall) -> Option<PathCall> {
        let (first, second) = operands(call)?;
        let named =
            |operand: Operand| Some((operand.descriptor, Ptr::new(call.arguments[operand.path?])));
        let (file, other) = (named(first)?, second.and_then(named));
        let flags = call.arguments[4];
        Some(match (Sysno::new(call.number as usize)?, first.effect, other) {
            (Sysno::truncate, ..) => Self::Truncate(file, call.arguments[1]),
            (Sysno::symlinkat, ..) => Self::Symlink(file),
            #[cfg(target_arch = "x86_64")]
            (Sysno::symlink, ..) => Self::Symlink(file),
            #[cfg(target_arch = "x86_64")]
            (Sysno::rmdir, ..) => Self::Rmdir(file),
            (Sysno::linkat, _, Some(to)) => Self::Link(file, to, flags as i32),
            (Sysno::renameat2, _, Some(to)) => Self::Rename(file, to, flags as u32),
            (_, Effect::Change, Some(to)) => Self::Link(file, to, 0),
            (_, Effect::Remove, Some(to)) => Self::Rename(file, to, 0),
            (_, Effect::Remove, None) => Self::Unlink(file),
            (_, Effect::Create, _) => Self::Make(file),
            (_, Effect::Open(flags), _) => Self::Open(file, flags),
            _ => return None,
        })
    }
}
