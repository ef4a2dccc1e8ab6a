//! The structs that describe a machine.

use super::layout::layout;

layout! {
    struct Utsname = libc::utsname {
        sysname: [u8; 65],
        nodename: [u8; 65],
        release: [u8; 65],
        version: [u8; 65],
        machine: [u8; 65],
        domainname: [u8; 65],
    }

    struct Sysinfo = libc::sysinfo {
        uptime: u64,
        loads: [u64; 3],
        totalram: u64,
        freeram: u64,
        sharedram: u64,
        bufferram: u64,
        totalswap: u64,
        freeswap: u64,
        procs: u16,
        pad: [u16; 3],
        totalhigh: u64,
        freehigh: u64,
        mem_unit: u32,
        padding: u32 = _,
    }
}
