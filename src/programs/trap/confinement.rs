//! Confines a program with Landlock (landlock(7)): it may write only below given paths, and reaches no process or
//! socket outside of its own.

use std::{
    ffi::CString,
    io,
    os::fd::{AsRawFd as _, OwnedFd},
    path::PathBuf,
    ptr,
};

use landlock::{ABI, Access as _, AccessFs, AccessNet, Ruleset, RulesetAttr, RulesetError, Scope};

use crate::ffi::{c_string, check};

/// `LANDLOCK_CREATE_RULESET_VERSION` and `LANDLOCK_RULE_PATH_BENEATH`.
const VERSION: libc::c_uint = 1;
const PATH_BENEATH: libc::c_uint = 1;

/// `struct landlock_path_beneath_attr`.
#[repr(C, packed)]
struct PathBeneath {
    allowed: u64,
    parent: libc::c_int,
}

/// Returns the version of the kernel's Landlock, or a negative number.
fn landlock_version() -> i32 {
    // SAFETY: with this flag the kernel reads no memory.
    unsafe {
        libc::syscall(libc::SYS_landlock_create_ruleset, ptr::null::<u8>(), 0_usize, VERSION) as i32
    }
}

/// True if the kernel has Landlock, and it is enabled.
pub fn has_landlock() -> bool {
    landlock_version() > 0
}

/// False if Landlock refuses every rename(2) and link(2) from one directory to another, as it does before Linux 5.19.
pub fn allows_reparenting() -> bool {
    landlock_version() != 1
}

/// A ruleset and its paths. The child adds the rules, because only it can see its mounts.
pub(crate) struct Confinement {
    ruleset: OwnedFd,
    writable: Vec<CString>,
    on_directories: u64,
    on_files: u64,
}

impl Confinement {
    /// Prepares the strictest rules that the kernel supports; `None` if it lacks Landlock.
    pub fn new(writable: &[PathBuf]) -> io::Result<Option<Self>> {
        // Later versions also count an ioctl(2) on a device as a write.
        let abi = ABI::from(landlock_version().min(3));
        if abi == ABI::Unsupported {
            return Ok(None);
        }
        let writes = AccessFs::from_write(abi);
        let create = || -> Result<Option<OwnedFd>, RulesetError> {
            let ruleset = Ruleset::default().handle_access(writes)?;
            let ruleset = ruleset.handle_access(AccessNet::from_all(ABI::V4))?;
            Ok(ruleset.scope(Scope::from_all(ABI::V6))?.create()?.into())
        };
        let ruleset = create().map_err(io::Error::other)?;
        let writable = writable.iter().map(|path| c_string(path.as_os_str()));
        Ok(Some(Confinement {
            ruleset: ruleset.ok_or_else(|| io::Error::other("Landlock created no ruleset"))?,
            writable: writable.collect::<io::Result<_>>()?,
            on_directories: writes.bits(),
            on_files: (writes & AccessFs::from_file(abi)).bits(),
        }))
    }

    /// Confines the calling thread, which must have set `PR_SET_NO_NEW_PRIVS`. Does not allocate.
    pub fn enforce(&self) -> Result<(), i32> {
        let ruleset = self.ruleset.as_raw_fd();
        // SAFETY: the kernel reads C strings and a live struct, and only new descriptors are closed.
        unsafe {
            for path in &self.writable {
                let kinds = [(libc::O_DIRECTORY, self.on_directories), (0, self.on_files)];
                let rule = kinds.into_iter().find_map(|(flag, allowed)| {
                    let parent = libc::open(path.as_ptr(), libc::O_PATH | flag);
                    (parent != -1).then_some(PathBeneath { allowed, parent })
                });
                // A path that does not exist cannot be written either.
                let Some(rule) = rule else { continue };
                let call = libc::SYS_landlock_add_rule;
                check(libc::syscall(call, ruleset, PATH_BENEATH, &raw const rule, 0) as i32)?;
                check(libc::close(rule.parent))?;
            }
            check(libc::syscall(libc::SYS_landlock_restrict_self, ruleset, 0) as i32)
        }
    }
}
