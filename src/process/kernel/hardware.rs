//! The hardware that a program sees: one CPU, 4 GiB of memory, and the same `/proc` and `/sys` on every host.
#![allow(clippy::disallowed_methods, reason = "some files in `/proc` are made from the host's")]

use std::{fs, os::fd::AsFd as _, path::Path, sync::LazyLock};

use retrial_trap::{Pid, Syscall};
use rustix::fs::OFlags;

use crate::{
    abi::arguments::Fd,
    errno::Errno,
    fifos::opens_fifo,
    kernel::Kernel,
    machine_files::BOOT_TIME,
    metadata::{FileRef, link_to},
    objects::Object,
    paths::{PROC_SELF, Place},
    pipes::MAX_PIPE_BYTES,
    signals::Actions,
    streams::Text,
    wait::{Outcome, SyscallResult},
};

/// The memory of every machine, in bytes.
const MEMORY: u64 = 4 << 30;

/// The entries of `/proc/self` that reveal nothing about the host and can be passed through.
const PROC_SELF_PASS_THROUGH: [&str; 5] = ["auxv", "cwd", "exe", "fd", "root"];

/// The prefix of the per-user directory in which JVMs publish performance data for tools such as `jps`. Nothing reads
/// it on a machine, and on the host a starting JVM would find other JVMs there.
pub(crate) const HSPERFDATA: &str = "/tmp/hsperfdata_";

/// The prefixes of all paths that may be emulated.
pub(crate) const EMULATED_PREFIXES: [&str; 5] = ["/dev/", "/etc/", "/proc", "/sys", HSPERFDATA];

/// Returns the paths and contents of the files that are the same on every machine.
pub(crate) fn fixed_files() -> &'static [(&'static str, String)] {
    static FILES: LazyLock<Vec<(&str, String)>> = LazyLock::new(|| {
        let kilobytes = MEMORY / 1024;
        let memory = format!(
            "MemTotal: {kilobytes} kB\nMemFree: {kilobytes} kB\nMemAvailable: {kilobytes} kB\n\
             SwapTotal: 0 kB\nSwapFree: 0 kB\n"
        );
        let stat =
            format!("cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime {BOOT_TIME}\n");
        let constant = [
            ("/proc/cpuinfo", "processor\t: 0\nmodel name\t: Retrial\ncpu MHz\t\t: 2000.000\n\n"),
            ("/proc/loadavg", "0.00 0.00 0.00 1/1 100\n"),
            ("/proc/mounts", "/dev/root / ext4 rw 0 0\n"),
            // A JVM uses IPv6 only if it finds an interface here.
            ("/proc/net/if_inet6", "00000000000000000000000000000001 01 80 10 80       lo\n"),
            ("/proc/sys/net/core/somaxconn", "4096\n"),
            ("/proc/uptime", "864000.00 864000.00\n"),
            ("/sys/devices/system/cpu/online", "0\n"),
            ("/sys/devices/system/cpu/possible", "0\n"),
            ("/etc/machine-id", "7265747269616c2d6d616368696e6521\n"),
            ("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n"),
            ("/etc/resolv.conf", "nameserver 127.0.0.1\n"),
        ];
        let constant = constant.into_iter().map(|(path, content)| (path, content.to_owned()));
        let pipes = ("/proc/sys/fs/pipe-max-size", format!("{MAX_PIPE_BYTES}\n"));
        constant.chain([("/proc/meminfo", memory), ("/proc/stat", stat), pipes]).collect()
    });
    &FILES
}

/// What a program finds at a path.
pub(crate) enum Content {
    /// A real file, if there is one.
    Real,
    Missing,
    Random,
    Text(String),
}

/// Removes the device and inode numbers from a line of `/proc/PID/maps`.
fn anonymous_mapping(line: &str) -> String {
    let fields: Vec<&str> = line.splitn(6, ' ').collect();
    let name = fields.get(5).map_or("", |name| name.trim_start());
    format!("{} 00:00 0 {name}\n", fields[..fields.len().min(3)].join(" "))
}

impl Kernel {
    /// open(2) and openat(2).
    pub fn open(&mut self, target: FileRef) -> SyscallResult {
        let flags = target.flags;
        let follows = flags as i32 & libc::O_NOFOLLOW == 0;
        let named = self.path(target)?;
        let (place, file) = match self.look_up(target.descriptor, &named, follows) {
            // The host fails too, and knows when that is `EISDIR`.
            Err(Errno(libc::ENOTDIR)) if flags as i32 & libc::O_CREAT != 0 => {
                return Ok(Outcome::PassThrough);
            }
            found => found?,
        };
        let is_own = matches!(&place, Place::Path(path) if self.sandbox.is_writable(path));
        if flags as i32 & libc::O_TRUNC != 0
            && !matches!(flags as i32 & libc::O_ACCMODE, libc::O_WRONLY | libc::O_RDWR)
            && !is_own
        {
            self.check_truncation(target.descriptor, target.path)?;
        }
        let path = match place {
            Place::Path(path) => path,
            Place::Descriptor(number) if self.is_host_fd(Fd(number as i32)) => {
                return Ok(Outcome::PassThrough);
            }
            Place::Descriptor(number) => return self.reopen(Fd(number as i32), flags as i32),
        };
        let writes = flags as i32 & (libc::O_WRONLY | libc::O_RDWR) != 0;
        if let Some(thread) = self.thread_named_by(&path) {
            let name = format!("/proc/{}/task/{thread}/comm", self.process().id);
            return self.install(&fs::File::options().read(true).write(writes).open(name)?, flags);
        }
        match self.content(&path) {
            Content::Real
                if !writes && path.starts_with(PROC_SELF) && !named.starts_with(PROC_SELF) =>
            {
                self.open_proc_directory(&path, flags)
            }
            Content::Real if path.starts_with("/proc") => Ok(Outcome::PassThrough),
            Content::Real if !writes && self.is_executable_by_pid(&named) => {
                self.install(&fs::File::open(format!("/proc/{}/exe", self.process().id))?, flags)
            }
            Content::Real => {
                let file = file.unwrap_or_else(|| self.sandbox.open(&path));
                let found = file.ok().and_then(|file| file.metadata().ok());
                if let Some(fifo) = found.as_ref().filter(|found| opens_fifo(found, flags as i32)) {
                    // A read-only mount does not protect a FIFO of the host.
                    if !self.sandbox.is_writable(&path) {
                        return Err(Errno(libc::EACCES));
                    }
                    return self.open_fifo(fifo, flags as i32);
                }
                self.before_open(path, found.as_ref(), flags as i32);
                Ok(Outcome::PassThrough)
            }
            Content::Missing => Err(Errno(libc::ENOENT)),
            _ if flags as i32 & libc::O_DIRECTORY != 0 => Err(Errno(libc::ENOTDIR)),
            Content::Random => self.open_object(Object::Random, flags as i32),
            Content::Text(_) if writes => Err(Errno(libc::EACCES)),
            Content::Text(text) => self.open_object(Object::Text(Text::new(text)), flags as i32),
        }
    }

    /// Opens `/proc/self` or a directory in it for a program that may have named it by its virtual pid, which the host
    /// does not know.
    fn open_proc_directory(&self, path: &Path, flags: u64) -> SyscallResult {
        let own = Path::new(self.sandbox.host_proc()).join(self.process().id.to_string());
        let rest = path.strip_prefix(PROC_SELF).unwrap_or(path);
        let Ok(handle) = self.sandbox.open_with(&own.join(rest), OFlags::DIRECTORY) else {
            return Ok(Outcome::PassThrough);
        };
        self.install(&fs::File::open(link_to(&handle))?, flags)
    }

    /// Returns the host's id of the caller's thread whose name is at this canonical machine path, which
    /// pthread_setname_np(3) writes to.
    fn thread_named_by(&self, path: &Path) -> Option<Pid> {
        let id = path.to_str()?.strip_prefix("/proc/self/task/")?.strip_suffix("/comm")?;
        let thread = self.tasks.thread_by_tid(id.parse().ok()?).ok()?;
        (thread.process == self.thread().process).then_some(thread.id)
    }

    /// Completes an open(2) with a file that this process has opened.
    fn install(&self, file: &fs::File, flags: u64) -> SyscallResult {
        let call = self.call()?;
        let closes_on_exec = flags as i32 & libc::O_CLOEXEC != 0;
        let number = self.supervisor.install_fd(call, file.as_fd(), closes_on_exec)?;
        Ok(Outcome::Return(number.into()))
    }

    /// Returns what is at a canonical machine path.
    pub fn content(&self, path: &Path) -> Content {
        let path = &*path.to_string_lossy();
        if !EMULATED_PREFIXES.iter().any(|beginning| path.starts_with(beginning)) {
            return Content::Real;
        }
        let mut fixed = fixed_files().iter();
        if let Some((_, content)) = fixed.clone().find(|(known, _)| *known == path) {
            return Content::Text(content.clone());
        }
        match path {
            "/dev/urandom" | "/dev/random" => Content::Random,
            "/etc/hosts" => {
                let own = Some(&*self.host).filter(|_| self.observer.fails_lookups());
                Content::Text(self.hosts.hosts_file(own))
            }
            "/proc/self" | "/proc/thread-self" => Content::Real,
            _ if path.starts_with(HSPERFDATA) => Content::Missing,
            _ if !["/proc", "/sys"].iter().any(|top| Path::new(path).starts_with(top)) => {
                Content::Real
            }
            _ if fixed.any(|(known, _)| Path::new(known).starts_with(path)) => Content::Real,
            _ => path.strip_prefix("/proc/self/").map_or(Content::Missing, |it| self.proc_file(it)),
        }
    }

    /// Emulates a file in `/proc/self`. The real ones leak host state, such as the number of bytes that missed the page
    /// cache.
    fn proc_file(&self, file: &str) -> Content {
        let number = self.process().virtual_pid;
        let parent = self.tasks.parent_pid();
        let real = || {
            let bytes = fs::read(format!("/proc/{}/{file}", self.process().id));
            String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
        };
        Content::Text(match file {
            "io" => "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\n\
                     cancelled_write_bytes: 0\n"
                .into(),
            "stat" => format!("{number} (program) R {parent}{}\n", " 0".repeat(48)),
            "statm" => "0 0 0 0 0 0 0\n".into(),
            "status" => {
                let (user, group) = self.sandbox.user();
                let [user, group] = [user, group].map(|id| format!("\t{id}").repeat(4));
                let threads =
                    self.tasks.threads.iter().filter(|it| it.process == self.process().id);
                let Actions { ignored, caught, .. } = self.process().signals.actions;
                format!(
                    "Name:\tprogram\nPid:\t{number}\nPPid:\t{parent}\nUid:{user}\nGid:{group}\nVmRSS:\t0 kB\n\
                     Threads:\t{}\nSigIgn:\t{ignored:016x}\nSigCgt:\t{caught:016x}\n",
                    threads.count()
                )
            }
            "cmdline" | "comm" | "environ" => real(),
            "maps" => real().lines().map(anonymous_mapping).collect(),
            _ if PROC_SELF_PASS_THROUGH.iter().any(|own| Path::new(file).starts_with(own)) => {
                return Content::Real;
            }
            _ => return Content::Missing,
        })
    }

    /// uname(2): reports the simulated machine's host name and a fixed kernel release.
    pub fn uname(&mut self, call: &Syscall) -> SyscallResult {
        const FIELD: usize = 65;
        let mut names = vec![0; 6 * FIELD];
        let release = "6.1.0";
        let version = "#1 SMP";
        let machine = std::env::consts::ARCH;
        for (index, text) in ["Linux", &self.host, release, version, machine].iter().enumerate() {
            let text = &text.as_bytes()[..text.len().min(FIELD - 1)];
            names[index * FIELD..index * FIELD + text.len()].copy_from_slice(text);
        }
        self.write_bytes(call.arguments[0], &names)?;
        Ok(Outcome::Return(0))
    }

    /// sysinfo(2): uptime, load averages, memory and the number of processes.
    pub fn sysinfo(&mut self, call: &Syscall) -> SyscallResult {
        let uptime = self.clock_page().monotonic / 1_000_000_000;
        let processes = self.tasks.processes.len() as u64;
        let numbers = [uptime, 0, 0, 0, MEMORY, MEMORY, 0, 0, 0, 0, processes, 0, 0, 1];
        self.write_words(call.arguments[0], &numbers)?;
        Ok(Outcome::Return(0))
    }

    /// getgroups(2): the user is only in its own group.
    pub fn getgroups(&mut self, call: &Syscall) -> SyscallResult {
        match call.arguments[0] as i32 {
            ..0 => return Err(Errno(libc::EINVAL)),
            0 => {}
            _ => self.write_int(call.arguments[1], self.sandbox.user().1 as i32)?,
        }
        Ok(Outcome::Return(1))
    }

    /// sched_getaffinity(2): every machine has one CPU.
    pub fn sched_getaffinity(&mut self, call: &Syscall) -> SyscallResult {
        let [thread, size, mask, ..] = call.arguments;
        if size < 8 {
            return Err(Errno(libc::EINVAL));
        }
        self.tasks.priority_of(thread as i32).map_err(|_| Errno(libc::ESRCH))?;
        self.write_words(mask, &[1])?;
        Ok(Outcome::Return(8))
    }

    pub fn getcpu(&mut self, call: &Syscall) -> SyscallResult {
        for address in call.arguments[..2].iter().filter(|address| **address != 0) {
            self.write_int(*address, 0)?;
        }
        Ok(Outcome::Return(0))
    }

    pub fn getrandom(&mut self, call: &Syscall) -> SyscallResult {
        let length = call.arguments[1].min(1 << 20) as usize;
        let bytes = self.random_bytes(length);
        self.write_bytes(call.arguments[0], &bytes)?;
        Ok(Outcome::Return(length as i64))
    }
}
