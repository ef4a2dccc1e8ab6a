//! Sockets, pipes and polling. The cases are in `sockets.c`.
#![allow(clippy::disallowed_methods, reason = "the tests build and run real programs")]

use std::{fs, path::PathBuf, process::Command, sync::LazyLock};

use retrial_env::{Address, Env};
use tokio::io::AsyncWriteExt as _;

use super::run_program;

/// The compiled cases, beside the tests' own binary.
static BINARY: LazyLock<PathBuf> = LazyLock::new(|| {
    let binary = std::env::current_exe().unwrap().with_extension("sockets");
    let source = binary.with_extension("sockets.c");
    fs::write(&source, include_str!("sockets.c")).unwrap();
    let built = Command::new("cc").args(["-w", "-pthread", "-o"]).args([&binary, &source]).status();
    assert!(built.unwrap().success());
    binary
});

/// Tells each caller on port 8 whether its machine accepts a connection on port 80.
pub(super) async fn call_back(env: Env) {
    let mut listener = env.network.listen(Address::new("0.0.0.0", 8)).await.unwrap();
    while let Ok((mut stream, from)) = listener.accept().await {
        let is_reachable = env.network.connect(Address::new(from.host, 80)).await.is_ok();
        stream.write_all(&[is_reachable.into()]).await.unwrap();
    }
}

fn simulated(case: &str) -> String {
    run_program(1, BINARY.to_str().unwrap(), &[case]).printed
}

/// Runs a case on the host, which shows that it expects what Linux does, and then on a machine.
#[track_caller]
fn as_on_linux(case: &str) {
    let directory = tempfile::tempdir().unwrap();
    let native = Command::new(&*BINARY).arg(case).current_dir(&directory).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&native.stdout), "done\n", "on the host");
    assert_eq!(simulated(case), "done\n");
}

#[test]
fn unix_sockets_have_paths_and_abstract_names() {
    as_on_linux("unix_names");
}

#[test]
fn virtual_and_host_descriptors_pass_between_processes() {
    as_on_linux("rights");
}

#[test]
fn datagrams_keep_their_boundaries() {
    as_on_linux("datagrams");
}

#[test]
fn tcp_works_on_the_loopback_interface() {
    as_on_linux("loopback");
}

#[test]
fn a_blocking_call_transfers_everything_or_times_out() {
    as_on_linux("whole_transfers");
}

#[test]
fn an_interrupted_write_returns_what_it_wrote() {
    as_on_linux("interrupted_write");
}

#[test]
fn a_connection_waits_while_there_is_no_descriptor_for_it() {
    as_on_linux("no_descriptors");
}

#[test]
fn sendfile_and_splice_move_data_and_offsets() {
    as_on_linux("splicing");
}

#[test]
fn options_keep_their_values() {
    as_on_linux("options");
}

#[test]
fn polling_reports_errors_and_edges() {
    as_on_linux("polling");
}

#[test]
fn a_listener_is_dual_stack_unless_it_is_ipv6_only() {
    assert_eq!(simulated("dual_stack"), "done\n");
}

#[test]
fn a_machine_lists_its_interfaces() {
    assert_eq!(simulated("interfaces"), "1 lo 127.0.0.1\n2 eth0 10.0.0.3\n1 lo ::1\ndone\n");
}

#[test]
fn other_machines_are_reached_and_cannot_reach_the_loopback_interface() {
    assert_eq!(simulated("other_machines"), "done\n");
}
