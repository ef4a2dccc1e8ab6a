//! The hardware that a program sees: one CPU, 4 GiB of memory, and the same `/proc` and `/sys` on every host.

use std::path::PathBuf;

use retrial_trap::Syscall;

use crate::{
    descriptors::{Object, Text},
    errno::Errno,
    files::{HSPERFDATA, descriptor_at},
    kernel::{Kernel, Outcome},
    metadata::FileRef,
};

/// The memory of every machine, in bytes.
const MEMORY: u64 = 4 << 30;

/// The entries of `/proc/self` that reveal nothing about the host and can be passed through.
const PROC_SELF_PASS_THROUGH: [&str; 6] = ["auxv", "cmdline", "environ", "exe", "fd", "maps"];

/// The prefixes of all paths that may be emulated.
pub(crate) const EMULATED_PREFIXES: [&str; 5] = ["/dev/", "/etc/", "/proc", "/sys", HSPERFDATA];

/// What a program finds at a path.
enum Content {
    /// The host's file.
    Host,
    Missing,
    Random,
    Text(String),
}

impl Kernel {
    /// open(2) and openat(2).
    pub fn open(&mut self, target: FileRef) -> Result<Outcome, Errno> {
        let flags = target.flags;
        let named = self.path(target)?;
        // Normalises `//` and `/./`.
        let path: PathBuf = named.components().collect();
        if let Some(kept) = descriptor_at(&path).filter(|number| !self.is_host_fd(*number)) {
            return self.reopen(kept, flags);
        }
        let path = path.to_string_lossy();
        // glibc's semaphore files are short-lived, so they are not reported.
        if path.starts_with("/dev/shm/") && !path.starts_with("/dev/shm/sem.") {
            self.observer.on_escape(&format!("opened {path}, which it shares with this computer"));
        }
        match self.content(&path) {
            Content::Host => {
                if flags as i32 & (libc::O_WRONLY | libc::O_RDWR) != 0 {
                    self.track_written_file(target.descriptor, &named);
                }
                Ok(Outcome::PassThrough)
            }
            Content::Missing => Err(Errno(libc::ENOENT)),
            Content::Random => self.open_object(Object::Random, flags),
            Content::Text(text) => self.open_object(Object::Text(Text::new(text)), flags),
        }
    }

    fn content(&self, path: &str) -> Content {
        if !EMULATED_PREFIXES.iter().any(|beginning| path.starts_with(beginning)) {
            return Content::Host;
        }
        let kilobytes = MEMORY / 1024;
        Content::Text(match path {
            "/dev/urandom" | "/dev/random" => return Content::Random,
            "/proc/meminfo" => format!(
                "MemTotal: {kilobytes} kB\nMemFree: {kilobytes} kB\nMemAvailable: {kilobytes} kB\n\
                 SwapTotal: 0 kB\nSwapFree: 0 kB\n"
            ),
            "/proc/cpuinfo" => {
                "processor\t: 0\nmodel name\t: Retrial\ncpu MHz\t\t: 2000.000\n\n".into()
            }
            "/proc/loadavg" => "0.00 0.00 0.00 1/1 100\n".into(),
            "/proc/uptime" => "864000.00 864000.00\n".into(),
            "/proc/stat" => {
                "cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime 1766361600\n".into()
            }
            "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => "0\n".into(),
            "/proc/mounts" => "/dev/root / ext4 rw 0 0\n".into(),
            "/proc" | "/sys" => return Content::Missing,
            "/etc/resolv.conf" => "nameserver 127.0.0.1\n".into(),
            "/etc/hosts" => self.hosts.hosts_file(),
            "/etc/nsswitch.conf" => "passwd: files\ngroup: files\nhosts: files dns\n".into(),
            _ if path.starts_with("/proc/") => return self.proc_file(path),
            _ if path.starts_with("/sys/") || path.starts_with(HSPERFDATA) => {
                return Content::Missing;
            }
            _ => return Content::Host,
        })
    }

    /// Emulates the remaining files in `/proc`. The real ones leak host state, such as the number of bytes that missed
    /// the page cache.
    fn proc_file(&self, path: &str) -> Content {
        let number = self.process().virtual_pid;
        let by_name = path.strip_prefix("/proc/self/");
        let Some(file) = by_name.or_else(|| path.strip_prefix(&format!("/proc/{number}/"))) else {
            return Content::Missing;
        };
        let parent = self.getppid();
        Content::Text(match file {
            "io" => "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\n\
                     cancelled_write_bytes: 0\n"
                .into(),
            "stat" => format!("{number} (program) R {parent}{}\n", " 0".repeat(48)),
            "statm" => "0 0 0 0 0 0 0\n".into(),
            "status" => format!("Name:\tprogram\nPid:\t{number}\nPPid:\t{parent}\nVmRSS:\t0 kB\n"),
            _ if by_name.is_some()
                && PROC_SELF_PASS_THROUGH.iter().any(|own| file.starts_with(own)) =>
            {
                return Content::Host;
            }
            _ => return Content::Missing,
        })
    }

    /// uname(2): reports the simulated machine's host name and a fixed kernel release.
    pub fn uname(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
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
    pub fn sysinfo(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let uptime = self.clock_page().monotonic / 1_000_000_000;
        let processes = self.processes.len() as u64;
        let numbers = [uptime, 0, 0, 0, MEMORY, MEMORY, 0, 0, 0, 0, processes, 0, 0, 1];
        self.write_words(call.arguments[0], &numbers)?;
        Ok(Outcome::Return(0))
    }

    /// sched_getaffinity(2): every machine has one CPU.
    pub fn sched_getaffinity(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [_, size, mask, ..] = call.arguments;
        if size < 8 {
            return Err(Errno(libc::EINVAL));
        }
        self.write_words(mask, &[1])?;
        Ok(Outcome::Return(8))
    }

    pub fn getcpu(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        for address in call.arguments[..2].iter().filter(|address| **address != 0) {
            self.write_int(*address, 0)?;
        }
        Ok(Outcome::Return(0))
    }

    pub fn getrandom(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let length = call.arguments[1].min(1 << 20) as usize;
        let bytes = self.random_bytes(length);
        self.write_bytes(call.arguments[0], &bytes)?;
        Ok(Outcome::Return(length as i64))
    }
}
