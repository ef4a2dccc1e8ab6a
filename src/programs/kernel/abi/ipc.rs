//! The structs of System V IPC. On 64-bit targets, glibc's `*id_ds` are the kernel's `*id64_ds`.

use super::layout::layout;

/// Only on x86-64 does an unused word follow each time of a `struct semid64_ds`.
type TimePadding = [u64; cfg!(target_arch = "x86_64") as usize];

layout! {
    struct IpcPerm = libc::ipc_perm {
        key: i32 = __key,
        uid: u32,
        gid: u32,
        cuid: u32,
        cgid: u32,
        mode: u32,
        rest: [u64; 3] = __seq,
    }

    struct SemidDs = libc::semid_ds {
        sem_perm: IpcPerm,
        sem_otime: u64,
        after_otime: TimePadding = _,
        sem_ctime: u64,
        after_ctime: TimePadding = _,
        sem_nsems: usize,
        unused: [u64; 2] = _,
    }

    struct Sembuf = libc::sembuf {
        sem_num: u16,
        sem_op: i16,
        sem_flg: i16,
    }

    struct MsqidDs = libc::msqid_ds {
        msg_perm: IpcPerm,
        msg_stime: u64,
        msg_rtime: u64,
        msg_ctime: u64,
        msg_cbytes: u64 = __msg_cbytes,
        msg_qnum: usize,
        msg_qbytes: u64,
        msg_lspid: i32,
        msg_lrpid: i32,
        unused: [u64; 2] = _,
    }

    struct ShmidDs = libc::shmid_ds {
        shm_perm: IpcPerm,
        shm_segsz: u64,
        shm_atime: u64,
        shm_dtime: u64,
        shm_ctime: u64,
        shm_cpid: i32,
        shm_lpid: i32,
        shm_nattch: u64,
        unused: [u64; 2] = _,
    }
}
