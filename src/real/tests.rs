//! Tests specific to the real environment. `tests/conformance` covers what it has in common with the simulated one.

#![allow(clippy::disallowed_methods, reason = "time is real here")]

use std::{io::ErrorKind, sync::Arc, time::Duration};

use retrial_env::Network;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{NodeSockets, node_address};

#[test]
fn a_panic_in_a_task_is_reported_to_the_caller_with_its_name() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        let dir = tempfile::tempdir().unwrap();
        let on_panic = Arc::new(move |name| sender.send(name).unwrap());
        let env = super::env(dir.path().to_owned(), 1, 1, on_panic).unwrap();
        env.tasks.spawn("faulty", Box::pin(async { panic!("as it should") }));
        assert_eq!(receiver.recv().await, Some("faulty"));
    });
}

#[test]
fn an_isolated_node_sends_and_receives_nothing_until_it_is_reconnected() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let dir = tempfile::tempdir().unwrap();
        let [one, other] = [(); 2].map(|()| NodeSockets::new(dir.path().to_owned()).unwrap());
        let refused = other.connect(node_address(1)).await.err().unwrap();
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        // Leave a stale socket, as a previous process would.
        drop(one.listen(node_address(1)).await.unwrap());
        let mut listener = one.listen(node_address(1)).await.unwrap();
        let mut connected = other.connect(node_address(1)).await.unwrap();
        let mut accepted = listener.accept().await.unwrap().0;

        one.set_connected(false);
        connected.write_all(b"to one").await.unwrap();
        let mut got = [0; 6];
        let soon = Duration::from_millis(20);
        tokio::time::timeout(soon, accepted.read_exact(&mut got)).await.unwrap_err();
        tokio::time::timeout(soon, accepted.write_all(b"to two")).await.unwrap_err();
        tokio::time::timeout(soon, one.connect(node_address(1))).await.err().unwrap();
        one.set_connected(true);
        accepted.read_exact(&mut got).await.unwrap();
        assert_eq!(&got, b"to one");
        accepted.write_all(b"to two").await.unwrap();
        connected.read_exact(&mut got).await.unwrap();
        assert_eq!(&got, b"to two");
    });
}
