//! Runs real programs on a simulated machine.

use std::{
    process::Command,
    sync::{Arc, LazyLock, Mutex},
    thread,
};

use retrial_env::{Address, Env};
use retrial_sim::{MachineOptions, World, WorldOptions};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{Hosts, MachineDisk, Observer, Output, Program, Termination, Writer, run};

mod arm;
mod descriptors;
mod disk;
mod files;
mod fuzz;
mod hosts;
mod policy;
mod queues;
mod sandbox;
mod signals;
mod slack;
mod sockets;
mod tsc;

/// The output of a program, and when it ended.
#[derive(Clone, PartialEq, Debug)]
struct Ran {
    termination: Termination,
    printed: String,
    /// The digest of the simulation.
    digest: u128,
    /// Virtual time, in milliseconds.
    ended: u64,
}

#[derive(Default)]
struct Printed(Mutex<Vec<u8>>, tokio::sync::Notify);

impl Observer for Printed {
    fn is_alive(&self) -> bool {
        true
    }

    fn on_output(&self, _: Writer, _: Output, bytes: &[u8]) {
        self.0.lock().unwrap().extend(bytes);
    }

    fn on_connect(&self, _: u64, _: &Address) {}
    fn on_send(&self, _: u64, _: &[u8]) {}
    fn on_receive(&self, _: u64, _: &[u8]) {}
    fn on_disconnect(&self, _: u64) {}

    fn on_unsupported(&self, call: &str) {
        self.0.lock().unwrap().extend(format!("[unsupported: {call}]").bytes());
    }

    fn on_deadlock(&self, how: &str) {
        self.0.lock().unwrap().extend(format!("[{how}]").bytes());
        self.1.notify_one();
    }

    fn on_escape(&self, how: &str) {
        self.0.lock().unwrap().extend(format!("[escaped: {how}]").bytes());
    }
}

/// An echo server that converts to upper case.
async fn shout(env: Env) {
    env.tasks.spawn("call back", Box::pin(sockets::call_back(env.clone())));
    let mut listener = env.network.listen(Address::new("0.0.0.0", 7)).await.unwrap();
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        env.tasks.spawn(
            "shout",
            Box::pin(async move {
                let mut buffer = [0; 1024];
                while let Ok(read @ 1..) = stream.read(&mut buffer).await {
                    buffer.make_ascii_uppercase();
                    if stream.write_all(&buffer[..read]).await.is_err() {
                        return;
                    }
                }
            }),
        );
    }
}

/// Runs a program on the machine `client`, beside a server named `server`.
fn run_program(seed: u64, file: &str, arguments: &[&str]) -> Ran {
    run_with_disk(seed, file, arguments, false)
}

fn run_with_disk(seed: u64, file: &str, arguments: &[&str], has_disk: bool) -> Ran {
    with_program(file, arguments, |program| run_on_machine(seed, program, has_disk))
}

fn with_program(file: &str, arguments: &[&str], run: impl FnOnce(Program) -> Ran) -> Ran {
    let directory = tempfile::tempdir().unwrap();
    let private = tempfile::tempdir().unwrap();
    let program = Program {
        file: file.into(),
        arguments: arguments.iter().map(|one| (*one).to_owned()).collect(),
        environment: vec![("PATH".into(), "/usr/bin:/bin".into())],
        directory: directory.path().to_owned(),
        files: crate::MachineFiles::new(private.path().to_owned()),
        host: "client".into(),
        disk: None,
        timer_slack: None,
    };
    run(program)
}

#[allow(clippy::disallowed_methods, reason = "each world needs a thread of its own")]
fn run_on_machine(seed: u64, mut program: Program, has_disk: bool) -> Ran {
    let ran = thread::spawn(move || {
        World::run(seed, WorldOptions::default(), |world| async move {
            world.add_machine("server", MachineOptions::default());
            world.start("server", |env| Box::pin(shout(env)));
            world.add_machine("client", MachineOptions::default());
            program.disk = has_disk.then(|| MachineDisk::new(&world.disk("client"), None));
            let printed = Arc::new(Printed::default());
            let termination = Arc::new(Mutex::new(None));
            let names = Arc::new(Hosts::new(["server", "client"].map(str::to_owned)));
            let observer = Arc::clone(&printed);
            let result = Arc::clone(&termination);
            world.start("client", move |env| {
                Box::pin(async move {
                    let shutdown_signal = Box::pin(std::future::pending());
                    let ended = tokio::select! {
                        biased;
                        ended = run(&env, &program, names, observer.clone(), shutdown_signal) => ended,
                        () = observer.1.notified() => Termination::Failed("it is stuck".into()),
                    };
                    *result.lock().unwrap() = Some(ended);
                })
            });
            world.wait_for_exit("client").await;
            Ran {
                termination: termination.lock().unwrap().take().unwrap(),
                printed: String::from_utf8_lossy(&printed.0.lock().unwrap()).into_owned(),
                digest: world.trace().digest().0,
                ended: world.now().as_nanos() / 1_000_000,
            }
        })
    });
    ran.join().unwrap().unwrap()
}

/// The path of the interpreter itself: `python3` may be a script that looks for it.
static PYTHON: LazyLock<String> = LazyLock::new(|| {
    let found = Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output();
    String::from_utf8(found.expect("Python is there").stdout).unwrap().trim().to_owned()
});

fn run_python(seed: u64, script: &str) -> Ran {
    run_program(seed, &PYTHON, &["-u", "-c", script])
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_sleeps_in_virtual_time() {
    let ran = run_program(1, "sleep", &["1000"]);
    assert_eq!(ran.termination, Termination::Exited(0));
    assert_eq!(ran.ended, 1_000_000, "{}", ran.printed);
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_shell_starts_other_programs() {
    let script = "echo \"$(date -u +%Y)\" | tr 0 o | sed s/6/six/; sleep 3 & wait; exit 3";
    let ran = run_program(1, "sh", &["-c", script]);
    assert_eq!(ran.printed, "2o2six\n");
    assert_eq!(ran.termination, Termination::Exited(3));
    assert_eq!(ran.ended / 100, 30);
}

#[test]
#[ignore = "needs Python"]
fn a_signal_does_not_hold_up_the_wait_for_a_child() {
    let script = "
import os, signal, time
signal.signal(signal.SIGUSR1, lambda *_: os.write(1, b's'))
def child(work):
    number = os.fork()
    if number == 0:
        time.sleep(1)
        work()
        os._exit(0)
    return number
parent = os.getpid()
first = child(lambda: None)
others = [child(lambda: os.kill(parent, signal.SIGUSR1)) for _ in range(8)]
for number in [first, *others]:
    os.waitpid(number, 0)
print('done')
";
    for seed in 1..=4 {
        let ran = run_python(seed, script);
        assert!(ran.printed.starts_with('s') && ran.printed.ends_with("sdone\n"), "{ran:?}");
    }
}

#[test]
#[ignore = "needs Python"]
fn python_is_the_same_with_the_same_seed() {
    let script = "
import random, threading, time, socket
def work(name):
    for i in range(3):
        time.sleep(random.random())
        print(name, i, round(time.time() - start, 3))
start = time.time()
threads = [threading.Thread(target=work, args=(name,)) for name in 'abc']
[t.start() for t in threads]
[t.join() for t in threads]
with socket.create_connection(('server', 7)) as s:
    s.sendall(b'hello from ' + socket.gethostname().encode())
    print(s.recv(100))
";
    let first = run_python(1, script);
    assert!(first.printed.ends_with("b'HELLO FROM CLIENT'\n"), "{first:?}");
    assert_eq!(first, run_python(1, script));
    assert_ne!(first.printed, run_python(2, script).printed);
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_that_exceeds_a_limit_fails_with_a_message() {
    let failed = |script| match run_program(1, "sh", &["-c", script]).termination {
        Termination::Failed(sentence) => sentence,
        other => panic!("{other:?}"),
    };
    assert!(failed("yes").contains("printed more than 16 MiB"));
    // This loop makes no system calls.
    assert!(failed("while :; do :; done").contains("computed for 30 s"));
}

#[test]
#[ignore = "needs Python"]
fn processes_beyond_the_limit_are_rejected() {
    let ran = run_python(
        1,
        "
import os, signal
children = []
try:
    while True:
        child = os.fork()
        if child == 0:
            signal.pause()
        children.append(child)
except BlockingIOError:
    print(len(children), 'children')
",
    );
    assert!(ran.printed.contains("255 children"), "{}", ran.printed);
}

#[test]
#[ignore = "needs Python"]
fn an_interval_timer_expires_in_virtual_time() {
    let ran = run_python(
        1,
        "
import signal, time
signal.signal(signal.SIGALRM, lambda *_: print('alarm at', round(time.time() - start)))
start = time.time()
signal.setitimer(signal.ITIMER_REAL, 50, 100)
signal.pause()
signal.pause()
",
    );
    assert_eq!(ran.printed, "alarm at 50\nalarm at 150\n");
}

#[test]
#[ignore = "needs Python"]
fn children_have_virtual_pids_and_share_memory() {
    let script = "
import multiprocessing, os, signal, subprocess, time
child = os.fork()
if child == 0:
    os._exit(3)
print(child, os.waitpid(child, 0)[0] == child, os.getpid(), os.getpgid(0))
sleeper = subprocess.Popen(['sleep', '1000'])
os.kill(sleeper.pid, signal.SIGTERM)
print(sleeper.pid, sleeper.wait())
brief = subprocess.Popen(['true'])
ended = os.waitid(os.P_PID, brief.pid, os.WEXITED)
print(ended.si_pid, ended.si_status)
start = time.monotonic()
multiprocessing.set_start_method('fork')
queue = multiprocessing.Queue()
worker = multiprocessing.Process(target=lambda: (time.sleep(9), queue.put(os.getpid())))
worker.start()
print(worker.pid == queue.get(), round(time.monotonic() - start))
worker.join()
";
    let first = run_python(1, script);
    let printed: Vec<&str> = first.printed.lines().collect();
    assert_eq!(printed, ["101 True 100 100", "102 -15", "103 0", "True 9"], "{first:?}");
    assert_eq!(first, run_python(1, script));
}

#[test]
#[ignore = "needs Python"]
fn files_have_virtual_timestamps_and_a_fixed_order() {
    let script = "
import os, shutil, time
def age(): return round(time.time() - os.stat('a').st_mtime)
for name in 'abcdef':
    open(name, 'w').write(name)
time.sleep(3)
ages = [age()]
time.sleep(100)
ages.append(age())
open('a', 'a').write('more')
ages.append(age())
with open('a') as file:
    print(ages, os.stat('a') == os.fstat(file.fileno()), os.stat('a').st_size)
print(''.join(os.listdir()), shutil.disk_usage('.').total >> 30, (2 << 30) - shutil.disk_usage('.').free)
os.mkdir('many')
for number in range(3000):
    open(f'many/{number}', 'w').close()
for entry in os.scandir('many'):
    os.remove(entry)
os.rmdir('many')
";
    assert_eq!(run_python(1, script).printed, "[3, 103, 0] True 5\nbedfca 2 4096\n");
}

#[test]
#[ignore = "needs Python"]
fn the_fast_path_shows_nothing_of_the_host() {
    let script = "
import os, time
open('own', 'w').close()
here = os.path.abspath('own')
paths = ['own', here, '/' + here, here.replace('/', '/./'), os.open(here, os.O_RDONLY)]
print({round(time.time() - os.stat(path).st_mtime) for path in paths})
print({open(path).read() for path in ['/proc/uptime', '//proc/uptime', '/./proc/uptime']})
start = time.time()
print({os.getpid() for _ in range(1500)}, round(time.time() - start, 3))
if os.fork() == 0:
    print(os.getpid(), os.getpid())
else:
    os.wait()
";
    // The first thousand calls take 5 ms together, and the next one ends the turn.
    let expected = "{0}\n{'864000.00 864000.00\\n'}\n{100} 0.005\n101 101\n";
    assert_eq!(run_python(1, script).printed, expected);
}

/// Makes a call 6,000 times while another thread sleeps repeatedly, and prints the clocks of both.
fn beside_a_sleeper(arguments: &str) -> Ran {
    let script = format!(
        "
import ctypes, os, threading, time
call = ctypes.PyDLL(None).syscall
word = ctypes.byref(ctypes.c_int())
def sleep():
    for _ in range(50):
        time.sleep(0.0007)
        print(time.monotonic_ns())
threading.Thread(target=sleep).start()
for count in range(6000):
    call({arguments})
    if count % 7 == 0:
        time.monotonic(), os.getpid()
print(time.monotonic_ns(), time.thread_time_ns())
"
    );
    let ran = run_python(1, &script);
    assert_eq!(
        (&ran.termination, ran.printed.lines().count()),
        (&Termination::Exited(0), 51),
        "{ran:?}"
    );
    ran
}

#[test]
#[ignore = "needs Python"]
fn a_noop_call_costs_as_much_as_an_intercepted_one() {
    let intercepted = beside_a_sleeper(&libc::SYS_getppid.to_string());
    assert_eq!(beside_a_sleeper(&libc::SYS_gettid.to_string()), intercepted);
    let wake = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG;
    assert_eq!(beside_a_sleeper(&format!("{}, word, {wake}, 1", libc::SYS_futex)), intercepted);
}

#[test]
#[ignore = "needs Python"]
fn the_fast_path_knows_each_thread_and_where_it_waits() {
    let script = format!(
        "
import ctypes, threading, time
call = ctypes.CDLL(None).syscall
words = [ctypes.byref(ctypes.c_int()) for _ in range(4)]
def wait(word):
    print(call({futex}, word, {wait}, 0, None), {{threading.get_native_id() for _ in range(9)}})
for word in words[1:]:
    threading.Thread(target=wait, args=[word]).start()
woken = []
for word in words:
    time.sleep(1)
    woken.append(call({futex}, word, {wake}, 1))
time.sleep(1)
print(woken, threading.get_native_id())
",
        futex = libc::SYS_futex,
        wait = libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG,
        wake = libc::FUTEX_WAKE | libc::FUTEX_PRIVATE_FLAG,
    );
    assert_eq!(run_python(1, &script).printed, "0 {101}\n0 {102}\n0 {103}\n[0, 1, 1, 1] 100\n");
}

#[test]
#[ignore = "needs Python"]
fn a_sleep_as_in_go_has_the_slack_of_linux() {
    let script = format!(
        "
import ctypes, time
call = ctypes.PyDLL(None).syscall
start = time.monotonic()
for _ in range(100):
    call({}, (ctypes.c_long * 2)(0, 20_000), None)
print(round((time.monotonic() - start) * 1000))
",
        libc::SYS_nanosleep
    );
    // Each takes 20 µs, 50 µs of slack, and the 5 µs of any call.
    assert_eq!(run_python(1, &script).printed, "8\n");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn nothing_under_proc_reveals_the_host() {
    let ran = run_program(1, "cat", &["/proc/self/io", "/proc/1/stat", "/proc/self/mountinfo"]);
    assert!(ran.printed.starts_with("rchar: 0\n"), "{ran:?}");
    assert_eq!(ran.printed.matches("No such file").count(), 2, "{ran:?}");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_thread_that_waits_for_a_file_lets_others_run() {
    let ran =
        run_program(1, "sh", &["-c", "(sleep 0.001; :> there) & until [ -e there ]; do :; done"]);
    assert_eq!(ran.termination, Termination::Exited(0), "{ran:?}");
}

#[test]
#[ignore = "needs Python"]
fn a_thread_that_reads_the_clock_in_a_loop_lets_others_run() {
    let script = "import threading, time\ndone = []\nthreading.Timer(0.02, done.append, [1]).start()\n\
                  while not done: time.monotonic()\nprint('done')";
    assert_eq!(run_python(1, script).printed, "done\n");
}

#[test]
#[ignore = "needs Python"]
fn a_file_keeps_its_inode_under_other_names() {
    let script = "
import os
open('log', 'w').close()
first = os.stat('log').st_ino
os.rename('log', 'old')
os.link('old', 'link')
open('log', 'w').close()
print([os.stat(name).st_ino == first for name in ['old', 'link', 'log']], os.stat('old').st_nlink)
";
    assert_eq!(run_python(1, script).printed, "[True, True, False] 2\n");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn output_has_its_usual_paths() {
    let script = "echo one > /dev/stdout; echo two | cat /dev/stdin > /proc/self/fd/2";
    assert_eq!(run_program(1, "sh", &["-c", script]).printed, "one\ntwo\n");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_program_changes_the_mode_of_its_own_files_only() {
    let outside = tempfile::NamedTempFile::new().unwrap();
    let outside = outside.path().to_str().unwrap();
    let script = "ln -s $0 link; :> own; chmod 777 own link $0";
    let ran = run_program(1, "sh", &["-c", script, outside]);
    assert_eq!(ran.printed.matches("not permitted").count(), 2, "{ran:?}");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn a_wait_that_is_not_simulated_is_named() {
    let source = r#"int main() {
        mkfifo("pipe", 0600);
        dup2(open("pipe", O_PATH), 500);
        open("/proc/self/fd/500", O_RDONLY);
    }"#;
    let ran = policy::run_c(1, source, &[]);
    let Termination::Failed(sentence) = ran.termination else { panic!("{ran:?}") };
    assert!(sentence.starts_with("it waits in the system call openat"), "{sentence}");
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn execve_works_after_standard_streams_were_moved_or_closed() {
    let script = "echo one >&2; /bin/echo two; /bin/echo three <&-";
    assert_eq!(run_program(1, "sh", &["-c", script]).printed, "one\ntwo\nthree\n");
}
