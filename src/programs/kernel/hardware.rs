//! The hardware that a program sees: one CPU, 4 GiB of memory, and the same `/proc` and `/sys` on every host.

use std::{path::Path, sync::LazyLock};

use crate::{
    abi::system::{Sysinfo, Utsname},
    machine_files::BOOT_TIME,
    pipes::MAX_PIPE_BYTES,
};

/// The memory of every machine, in bytes.
const MEMORY: u64 = 4 << 30;

/// The entries of `/proc/self` that reveal nothing about the host and can be passed through.
const PROC_SELF_PASS_THROUGH: [&str; 5] = ["auxv", "cwd", "exe", "fd", "root"];

/// The files of `/proc/self` that are emulated.
const PROC_SELF_EMULATED: [&str; 8] =
    ["cmdline", "comm", "environ", "io", "maps", "stat", "statm", "status"];

/// The prefix of the per-user directory in which JVMs publish performance data for tools such as `jps`. Nothing reads
/// it on a machine, and on the host a starting JVM would find other JVMs there.
const HSPERFDATA: &str = "/tmp/hsperfdata_";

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
    Text(Emulated),
}

/// An emulated text file.
#[derive(Clone, Copy)]
pub(crate) enum Emulated {
    Fixed(&'static str),
    /// `/etc/hosts`.
    Hosts,
    /// The file with this name in `/proc/self`.
    Process(&'static str),
}

/// Returns what is at a canonical machine path.
pub(crate) fn content(path: &Path) -> Content {
    let path = &*path.to_string_lossy();
    if !EMULATED_PREFIXES.iter().any(|beginning| path.starts_with(beginning)) {
        return Content::Real;
    }
    let mut fixed = fixed_files().iter();
    if let Some((_, content)) = fixed.clone().find(|(known, _)| *known == path) {
        return Content::Text(Emulated::Fixed(content));
    }
    match path {
        "/dev/urandom" | "/dev/random" => Content::Random,
        "/etc/hosts" => Content::Text(Emulated::Hosts),
        "/proc/self" | "/proc/thread-self" => Content::Real,
        _ if path.starts_with(HSPERFDATA) => Content::Missing,
        _ if !["/proc", "/sys"].iter().any(|top| Path::new(path).starts_with(top)) => Content::Real,
        _ if fixed.any(|(known, _)| Path::new(known).starts_with(path)) => Content::Real,
        _ => path.strip_prefix("/proc/self/").map_or(Content::Missing, in_proc_self),
    }
}

fn in_proc_self(file: &str) -> Content {
    match PROC_SELF_EMULATED.into_iter().find(|name| *name == file) {
        Some(name) => Content::Text(Emulated::Process(name)),
        None if PROC_SELF_PASS_THROUGH.iter().any(|own| Path::new(file).starts_with(own)) => {
            Content::Real
        }
        None => Content::Missing,
    }
}

/// True if a machine has nothing at this canonical path, whatever the host has.
pub(crate) fn is_missing(path: &Path) -> bool {
    matches!(content(path), Content::Missing)
}

/// Returns the simulated machine's host name and a fixed kernel release.
pub(crate) fn utsname(host: &str) -> Utsname {
    let texts = ["Linux", host, "6.1.0", "#1 SMP", std::env::consts::ARCH, ""];
    let [sysname, nodename, release, version, machine, domainname] = texts.map(|text| {
        let mut field = [0; _];
        let length = text.len().min(field.len() - 1);
        field[..length].copy_from_slice(&text.as_bytes()[..length]);
        field
    });
    Utsname { sysname, nodename, release, version, machine, domainname }
}

/// Describes a machine without load that has been up for so many seconds, and has so many processes.
pub(crate) fn sysinfo(uptime: u64, procs: u16) -> Sysinfo {
    Sysinfo { uptime, totalram: MEMORY, freeram: MEMORY, procs, mem_unit: 1, ..Sysinfo::default() }
}
