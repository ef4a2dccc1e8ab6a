//! Compiles the seccomp BPF filter that selects which system calls are intercepted (seccomp(2)).

/// The filter's action for a system call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rule {
    /// Allow the call (`SECCOMP_RET_ALLOW`).
    Allow,
    /// Send it to the supervisor (`SECCOMP_RET_USER_NOTIF`).
    Intercept,
    /// Intercept it if the argument with this index is a virtual descriptor, that is, at least [`Filter::first_virtual_fd`].
    InterceptVirtual(u8),
    /// Intercept it if the argument with this index is a virtual descriptor or a standard stream (0, 1 or 2), or
    /// if [`Supervisor::divert`](crate::Supervisor::divert) has marked it.
    InterceptVirtualOrStdio(u8),
    /// Fail it with this error number (`SECCOMP_RET_ERRNO`).
    Errno(u16),
    /// Intercept it unless the low half of the argument with this index has one of these values. If it has, the call's
    /// next rule applies.
    InterceptUnless(u8, &'static [u32]),
    /// Intercept it if the low half of the argument with this index has one of these values. If it has not, the call's
    /// next rule applies.
    InterceptIf(u8, &'static [u32]),
    /// Intercept it if the low half of the argument with this index has one of these bits. If it has none, the call's
    /// next rule applies.
    InterceptIfSet(u8, u32),
    /// Fail it with this error number if the low half of the argument with this index has one of these values. If it
    /// has not, the call's next rule applies.
    ErrnoIf(u8, &'static [u32], u16),
}

/// The rules for all system calls. A call without a rule is intercepted.
#[derive(Clone, Debug)]
pub struct Filter {
    /// Rules by system call number. The first that decides applies.
    pub rules: Vec<(u32, Rule)>,
    /// The lowest descriptor that the rules treat as virtual, that is, as one that the supervisor may emulate.
    pub first_virtual_fd: u32,
}

/// The socket on which the child sends its seccomp listener to the parent, after the filter is installed.
pub(crate) const REPORT_FD: i32 = 3;

/// The flags of that `sendmsg`, by which the filter tells it from a program's. A Unix socket ignores them, and together
/// they make no sense on any other. A program that imitates them gains nothing: it has no socket of the host.
pub(crate) const REPORT_FLAGS: u32 =
    (libc::MSG_DONTROUTE | libc::MSG_CONFIRM | libc::MSG_CTRUNC | libc::MSG_WAITALL) as u32;

/// The flags with which the supervisor maps the shared pages, by which the filter tells that call from a program's.
/// Linux ignores the last two.
pub(crate) const PAGES_FLAGS: u32 =
    (libc::MAP_SHARED | libc::MAP_DENYWRITE | libc::MAP_EXECUTABLE) as u32;

/// The calls that the [`fast_path`](crate::fast_path) makes itself. The filter allows them if their unused sixth argument
/// is [`MARK`]. A program that forges the mark sees files without their virtual metadata, but stays confined: that is
/// the work of Landlock, not of this filter.
#[cfg(target_arch = "x86_64")]
pub(crate) const ON_FILES: &[i64] =
    &[libc::SYS_openat, libc::SYS_newfstatat, libc::SYS_fstat, libc::SYS_readlink];
#[cfg(not(target_arch = "x86_64"))]
pub(crate) const ON_FILES: &[i64] = &[];

/// The calls that install and run the handler of [`tsc`](crate::tsc), which have the same mark.
#[cfg(target_arch = "x86_64")]
const ON_FAULTS: &[i64] =
    &[libc::SYS_rt_sigaction, libc::SYS_rt_sigprocmask, libc::SYS_rt_sigreturn];
#[cfg(not(target_arch = "x86_64"))]
const ON_FAULTS: &[i64] = &[];

pub(crate) const MARK: u32 = 0x7e71_a1ed;

/// The upper half of the descriptor of a call that has been diverted from a placeholder.
pub(crate) const DIVERTED: u32 = 0x7e71_d1fe;

/// A classic BPF instruction (`struct sock_filter`).
pub(crate) type Instruction = libc::sock_filter;

/// Offsets in `struct seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const ARGUMENTS: u32 = 16;

const LOAD: u16 = (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16;
const IS_EQUAL: u16 = (libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K) as u16;
const IS_AT_LEAST: u16 = (libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K) as u16;
const HAS_BITS: u16 = (libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K) as u16;
const RETURN: u16 = (libc::BPF_RET | libc::BPF_K) as u16;

/// `AUDIT_ARCH_X86_64` and `AUDIT_ARCH_AARCH64`.
#[cfg(target_arch = "x86_64")]
const THIS_ARCHITECTURE: u32 = 0xC000_003E;
#[cfg(target_arch = "aarch64")]
const THIS_ARCHITECTURE: u32 = 0xC000_00B7;

const ALLOW: Instruction = returning(libc::SECCOMP_RET_ALLOW);
const INTERCEPT: Instruction = returning(libc::SECCOMP_RET_USER_NOTIF);

const fn returning(action: u32) -> Instruction {
    Instruction { code: RETURN, jt: 0, jf: 0, k: action }
}

const fn load(offset: u32) -> Instruction {
    Instruction { code: LOAD, jt: 0, jf: 0, k: offset }
}

/// Loads the low half of an argument: a descriptor is a C `int`, and negative values are not descriptors.
fn load_descriptor(argument: u8) -> Instruction {
    load(ARGUMENTS + 8 * u32::from(argument))
}

/// A conditional jump over `yes` instructions if the test holds, and over `no` otherwise.
const fn jump(code: u16, value: u32, yes: u8, no: u8) -> Instruction {
    Instruction { code, jt: yes, jf: no, k: value }
}

/// Allows a call if the given argument has this value.
fn allow_with(call: i64, argument: u32, value: u32) -> [Instruction; 5] {
    [
        jump(IS_EQUAL, call as u32, 0, 4),
        load(ARGUMENTS + 8 * argument),
        jump(IS_EQUAL, value, 0, 1),
        ALLOW,
        load(NUMBER),
    ]
}

/// Skips the instruction after these if the argument has one of the values.
fn compare(argument: u8, values: &[u32]) -> Vec<Instruction> {
    let tests = values.iter().enumerate();
    let tests = tests.map(|(index, value)| jump(IS_EQUAL, *value, (values.len() - index) as u8, 0));
    [load(ARGUMENTS + 8 * u32::from(argument))].into_iter().chain(tests).collect()
}

/// Executes `verdict` if the argument has one of the values.
fn return_if(argument: u8, values: &[u32], verdict: Instruction) -> Vec<Instruction> {
    let skip = jump(IS_AT_LEAST, 0, 1, 1);
    [compare(argument, values), vec![skip, verdict, load(NUMBER)]].concat()
}

impl Filter {
    /// Returns the BPF program. Calls of other architectures, such as 32-bit ones, fail with `ENOSYS`.
    pub(crate) fn compile(&self) -> Vec<Instruction> {
        let mut program = vec![
            load(ARCHITECTURE),
            jump(IS_EQUAL, THIS_ARCHITECTURE, 1, 0),
            returning(libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
            load(NUMBER),
        ];
        program.extend(allow_with(libc::SYS_sendmsg, 2, REPORT_FLAGS));
        // Before Linux 6.2, Landlock does not cover `O_TRUNC`, so no mark lets it pass.
        let truncates = self.body(Rule::InterceptIfSet(2, libc::O_TRUNC as u32));
        program.push(jump(IS_EQUAL, libc::SYS_openat as u32, 0, truncates.len() as u8));
        program.extend(truncates);
        program
            .extend(ON_FILES.iter().chain(ON_FAULTS).flat_map(|call| allow_with(*call, 5, MARK)));
        for (number, rule) in &self.rules {
            // Only here, because Linux skips the filter for a call that it allows whatever the arguments.
            if i64::from(*number) == libc::SYS_mmap && *rule != Rule::Allow {
                program.extend(allow_with(libc::SYS_mmap, 3, PAGES_FLAGS));
            }
            let body = self.body(*rule);
            program.push(jump(IS_EQUAL, *number, 0, body.len() as u8));
            program.extend(body);
        }
        program.push(INTERCEPT);
        program
    }

    /// Returns the instructions for a call whose number has matched. Every path through them returns, or
    /// ends with the number loaded again.
    fn body(&self, rule: Rule) -> Vec<Instruction> {
        match rule {
            Rule::Allow => vec![ALLOW],
            Rule::Intercept => vec![INTERCEPT],
            Rule::Errno(error) => vec![returning(libc::SECCOMP_RET_ERRNO | u32::from(error))],
            Rule::InterceptUnless(argument, values) => {
                let mut body = compare(argument, values);
                body.extend([INTERCEPT, load(NUMBER)]);
                body
            }
            Rule::InterceptIf(argument, values) => return_if(argument, values, INTERCEPT),
            Rule::InterceptIfSet(argument, bits) => {
                let test = jump(HAS_BITS, bits, 0, 1);
                vec![load(ARGUMENTS + 8 * u32::from(argument)), test, INTERCEPT, load(NUMBER)]
            }
            Rule::ErrnoIf(argument, values, error) => {
                return_if(argument, values, returning(libc::SECCOMP_RET_ERRNO | u32::from(error)))
            }
            Rule::InterceptVirtual(argument) => vec![
                load_descriptor(argument),
                jump(IS_AT_LEAST, 1 << 31, 1, 0),
                jump(IS_AT_LEAST, self.first_virtual_fd, 1, 0),
                ALLOW,
                INTERCEPT,
            ],
            Rule::InterceptVirtualOrStdio(argument) => vec![
                load(ARGUMENTS + 8 * u32::from(argument) + 4),
                jump(IS_EQUAL, DIVERTED, 5, 0),
                load_descriptor(argument),
                jump(IS_AT_LEAST, 1 << 31, 2, 0),
                jump(IS_AT_LEAST, self.first_virtual_fd, 2, 0),
                jump(IS_AT_LEAST, 3, 0, 1),
                ALLOW,
                INTERCEPT,
            ],
        }
    }
}

/// True if the BPF program sends this call to the supervisor.
pub(crate) fn intercepts(program: &[Instruction], number: u32, arguments: [u64; 6]) -> bool {
    decide(program, number, arguments) == INTERCEPT.k
}

/// Interprets the BPF program for a call of the native architecture.
fn decide(program: &[Instruction], number: u32, arguments: [u64; 6]) -> u32 {
    let (mut at, mut value) = (0, 0);
    loop {
        let Instruction { code, jt, jf, k } = program[at];
        at += 1;
        let skipped = |holds| usize::from(if holds { jt } else { jf });
        match (code, k) {
            (RETURN, _) => return k,
            (LOAD, NUMBER) => value = number,
            (LOAD, ARCHITECTURE) => value = THIS_ARCHITECTURE,
            (LOAD, _) => value = (arguments[(k - ARGUMENTS) as usize / 8] >> (k % 8 * 8)) as u32,
            (IS_EQUAL, _) => at += skipped(value == k),
            (HAS_BITS, _) => at += skipped(value & k != 0),
            _ => at += skipped(value >= k),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_intercepted_by_its_number_and_its_descriptor() {
        let rules = vec![
            (1, Rule::Allow),
            (2, Rule::Intercept),
            (3, Rule::InterceptVirtual(0)),
            (4, Rule::InterceptVirtualOrStdio(0)),
            (5, Rule::Errno(38)),
            (7, Rule::ErrnoIf(0, &[1, 2], 25)),
            (7, Rule::InterceptUnless(0, &[3, 4])),
            (7, Rule::Allow),
        ];
        let program = Filter { rules, first_virtual_fd: 600 }.compile();
        let run = libc::SECCOMP_RET_ALLOW;
        let intercepted = libc::SECCOMP_RET_USER_NOTIF;
        let cases = [
            (1, 0, run),
            (2, 0, intercepted),
            (3, 1, run),
            (3, 599, run),
            (3, 600, intercepted),
            (3, -100, run),
            (4, 0, intercepted),
            (4, 2, intercepted),
            (4, 3, run),
            (4, i64::from(DIVERTED) << 32 | 3, intercepted),
            (4, 700, intercepted),
            (4, -1, run),
            (5, 0, libc::SECCOMP_RET_ERRNO | 38),
            (6, 0, intercepted),
            (7, 1, libc::SECCOMP_RET_ERRNO | 25),
            (7, 2, libc::SECCOMP_RET_ERRNO | 25),
            (7, 3, run),
            (7, 4, run),
            (7, 5, intercepted),
        ];
        for (number, argument, expected) in cases {
            let arguments = [argument as u64, 0, 0, 0, 0, 0];
            assert_eq!(decide(&program, number, arguments), expected, "call {number}({argument})");
        }
    }
}
