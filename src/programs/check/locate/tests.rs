//! Stacks as the runtimes print them, in which the likeliest line is the wrong one.
#![allow(clippy::disallowed_methods, reason = "the sources are real files")]

use std::fs;

use retrial_kernel::{DumpedThread, Runtime, StackDump};

use crate::locate::{choice, moments::Role, sources::Sources, stacks};

const SOURCES: [(&str, &str); 6] = [
    ("app.py", "asyncio.run(main())\nconsumer.commit()\ndb.commit()\nlock.acquire()\n"),
    (".venv/lib/site-packages/client.py", "send()\n"),
    ("secret.env", "TOKEN=1\n"),
    (
        "main.go",
        "func main() { serve() }\nfunc charge() { http.Post() }\nfunc refund() { http.Post() }\n",
    ),
    ("server.go", "// Serve is not that of net/http.\n"),
    ("src/Sender.java", "package shop;\nvoid run() { producer.flush(); }\n"),
];

/// Returns the threads of a dump. The kernel's thread at 0x1000 is the caller, and that at 0x2000 is parked.
fn threads(runtime: Runtime, text: &str) -> Vec<stacks::Stack> {
    let folder = tempfile::tempdir().unwrap();
    for (file, text) in SOURCES {
        fs::create_dir_all(folder.path().join(file).parent().unwrap()).unwrap();
        fs::write(folder.path().join(file), text).unwrap();
    }
    let threads = vec![
        DumpedThread { id: 1, tid_address: 0x12d0, is_caller: true, ..DumpedThread::default() },
        DumpedThread { id: 2, tid_address: 0x22d0, is_parked: true, ..DumpedThread::default() },
    ];
    let dump = StackDump {
        runtime,
        text: Ok(text.into()),
        threads,
        directories: vec!["/work".into()],
        executable: "/work/bin".into(),
    };
    let mut stacks = stacks::parse(&dump);
    Sources::new(folder.path(), &dump, &stacks).mark(&mut stacks);
    stacks
}

fn line(chosen: Result<&stacks::Stack, String>) -> Option<u32> {
    Some(chosen.ok()?.own_code().next()?.line)
}

/// A file, a line and a function.
type Frame<'f> = (&'f str, u32, &'f str);

fn python(stacks: &[(u32, &[Frame])]) -> Vec<stacks::Stack> {
    let mut text = String::new();
    for (address, frames) in stacks {
        text += &format!("Thread {address:#018x} (most recent call first):\n");
        for (file, line, function) in *frames {
            text += &format!("  File \"{file}\", line {line} in {function}\n");
        }
    }
    threads(Runtime::Python, &text)
}

#[test]
fn the_line_that_starts_an_event_loop_makes_no_call_of_a_library_task() {
    let frames = [
        ("/work/.venv/lib/site-packages/client.py", 1, "send"),
        ("/usr/lib/python3.11/asyncio/events.py", 80, "_run"),
        ("/work/app.py", 1, "<module>"),
    ];
    assert_eq!(line(choice::caller(&python(&[(0x1000, &frames)]), Role::Call)), None);
    let direct = python(&[(0x1000, &[frames[0], frames[2]])]);
    assert_eq!(line(choice::caller(&direct, Role::Call)), Some(1));
}

#[test]
fn an_automatic_commit_is_not_put_down_to_a_commit_in_a_database() {
    let at = |thread, number| python(&[(thread, &[("/work/app.py", number, "handle")])]);
    assert_eq!(line(choice::caller(&at(0x2000, 2), Role::Commit)), Some(2));
    assert_eq!(line(choice::caller(&at(0x3000, 3), Role::Commit)), None);
    assert_eq!(line(choice::caller(&at(0x2000, 4), Role::Commit)), None);
}

#[test]
fn a_stall_is_where_no_idle_thread_waits() {
    let (polls, waits) = ([("/work/app.py", 2, "poll")], [("/work/app.py", 4, "charge")]);
    let stalled = python(&[(0x2000, &polls), (0x3000, &waits)]);
    let idle = &stalled[..1];
    assert_eq!(line(choice::stalled(&stalled, idle)), Some(4));
    assert_eq!(line(choice::stalled(idle, idle)), None);
    assert_eq!(line(choice::stalled(&stalled, &[])), None);
}

#[test]
fn a_program_cannot_have_any_file_quoted() {
    for file in ["/work/secret.env", "/etc/passwd", "/work/missing.py"] {
        assert!(!python(&[(0x1000, &[(file, 1, "main")])])[0].has_own_code(), "{file}");
    }
}

/// A binary that was built with `-trimpath`.
#[test]
fn a_request_of_net_http_belongs_to_the_only_line_that_waits_for_one() {
    let waiting = |function: &str, number| {
        format!(
            "goroutine 9 [select]:\nnet/http.(*persistConn).roundTrip(0xc0)\n\tnet/http/transport.go:2911 +0x81\n\
             main.{function}()\n\texample.com/shop/main.go:{number} +0x1d\n"
        )
    };
    let others = "goroutine 7 gp=0xc0 m=0 mp=0xa1 [syscall]:\nnet/http.(*persistConn).writeLoop(0xc0)\n\
        \tnet/http/transport.go:2600 +0xe5 fp=0xc1 sp=0xc2\ncreated by main.charge in goroutine 9\n\texample.com/shop/main.go:2 +0x1\n\
        goroutine 1 [IO wait]:\nnet/http.(*Server).Serve(0xc0)\n\tnet/http/server.go:1 +0x30\nmain.main()\n\texample.com/shop/main.go:1 +0x1\n";
    let named = |text: String| line(choice::caller(&threads(Runtime::Go, &text), Role::Call));
    assert_eq!(named(format!("{others}{}", waiting("charge", 2))), Some(2));
    assert_eq!(named(format!("{others}{}{}", waiting("charge", 2), waiting("refund", 3))), None);
    assert_eq!(named(others.into()), None);
}

#[test]
fn a_class_of_a_library_is_not_found_in_a_file_of_the_same_name() {
    let text = "\"network\" #9 nid=0x1 runnable\n\tat org.apache.kafka.clients.producer.internals.Sender.run(Sender.java:2)\n\
        \"main\" #1 [2] nid=2 waiting\n\tat org.apache.kafka.clients.producer.KafkaProducer.flush(KafkaProducer.java:1)\n\
        \tat shop.Sender.run(Sender.java:2)\n\tat java.lang.Thread.run(java.base@21/Thread.java:840)\n";
    let threads = threads(Runtime::Jvm, text);
    assert_eq!(choice::caller(&threads, Role::Send).map(|thread| &*thread.name), Ok("main"));
    assert_eq!(line(choice::caller(&threads, Role::Commit)), None);
}
