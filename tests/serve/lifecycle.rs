//! Starts, stops, kills and restarts.

use std::collections::{BTreeSet, VecDeque};
use std::{fs, os::unix::fs::PermissionsExt};

use retrial_env::Address;
use rustix::process::Signal;

use super::client::{admin, consume, create_topic, produce, producer, record, record_of, run};
use super::process::{Served, Starting};

/// A group with one member need not wait for more members.
const AT_ONCE: [&str; 2] = ["--set", "group.initial.rebalance.delay.ms=0"];

#[test]
fn records_and_commits_survive_a_graceful_shutdown() {
    let data = tempfile::tempdir().unwrap();
    let served = Served::start_in(data.path(), 1, &AT_ONCE);
    run(async |env| {
        produce(&env, &served.addresses, 0..100).await;
        assert_eq!(consume(&env, &served.addresses, 100).await, (0..100).collect::<Vec<_>>());
        produce(&env, &served.addresses, 100..150).await;
    });
    served.stop();
    assert!(data.path().join("broker-1/.kafka_cleanshutdown").exists());
    let served = Served::start_in(data.path(), 1, &AT_ONCE);
    let read = run(async |env| consume(&env, &served.addresses, 50).await);
    assert_eq!(read, (100..150).collect::<Vec<_>>());
    served.stop();
}

#[test]
fn every_record_acknowledged_after_its_sync_survives_a_kill() {
    let data = tempfile::tempdir().unwrap();
    let synced = [&AT_ONCE[..], &["--set", "log.flush.interval.messages=1"]].concat();
    let served = Served::start_in(data.path(), 1, &synced);
    let addresses = served.addresses.clone();
    let mut served = Some(served);
    let acked = run(async |env| {
        let producer = producer(&env, &addresses);
        let (mut acked, mut in_flight) = (Vec::new(), VecDeque::new());
        for number in 0.. {
            // A producer that reaches no broker forgets the topic (`Metadata.rebootstrap`), so it sends nothing then.
            if served.is_some() {
                in_flight.push_back((number, producer.send(record(number)).await.unwrap()));
                if in_flight.len() < 20 {
                    continue;
                }
            }
            let Some((number, sent)) = in_flight.pop_front() else { break };
            match sent.await {
                Ok(_) => acked.push(number),
                Err(_) => break,
            }
            // Twenty more records are in flight.
            if acked.len() == 200 {
                served.take().unwrap().kill();
            }
        }
        acked
    });
    assert!(acked.len() >= 200);
    let served = Served::start_in(data.path(), 1, &synced);
    let read = run(async |env| consume(&env, &served.addresses, acked.len()).await);
    let read: BTreeSet<_> = read.into_iter().collect();
    let lost: Vec<_> = acked.iter().filter(|number| !read.contains(number)).collect();
    assert!(lost.is_empty(), "{lost:?}");
}

/// Regression test: a restarted broker used to wait for its killed process's session to expire, with a port that was
/// open but unresponsive.
#[test]
fn a_killed_cluster_serves_again_without_waiting_for_the_sessions_of_its_brokers() {
    let endless = ["--set", "broker.session.timeout.ms=1000000"];
    for brokers in [1, 3] {
        let data = tempfile::tempdir().unwrap();
        let count = brokers.to_string();
        let args = [&endless[..], &["--brokers", &count]].concat();
        Served::start_in(data.path(), brokers, &args).kill();
        let served = Served::start_in(data.path(), brokers, &args);
        run(async |env| produce(&env, &served.addresses, 0..10).await);
    }
}

#[test]
fn three_brokers_share_a_topic_and_keep_their_places_over_a_restart() {
    let data = tempfile::tempdir().unwrap();
    let leaders = async |env: &_, addresses: &_| {
        let described = admin(env, addresses).describe_topics().await.unwrap();
        described.into_iter().map(|part| (part.partition, part.leader)).collect::<Vec<_>>()
    };
    let args = [&AT_ONCE[..], &["--brokers", "3"]].concat();
    let served = Served::start_in(data.path(), 3, &args);
    let before = run(async |env| {
        let brokers = admin(&env, &served.addresses).describe_cluster().await.unwrap();
        assert_eq!(brokers.len(), 3);
        create_topic(&env, &served.addresses, 6, 1).await;
        produce(&env, &served.addresses, 0..300).await;
        leaders(&env, &served.addresses).await
    });
    let brokers: BTreeSet<_> = before.iter().filter_map(|(_, leader)| *leader).collect();
    assert_eq!((before.len(), brokers.len()), (6, 3));
    served.stop();
    // Without `--brokers` as many brokers start as the directory has.
    let served = Served::start_in(data.path(), 3, &AT_ONCE);
    run(async |env| {
        // A controlled shutdown takes leaderships from a broker, but an ISR with one member cannot move to another. So
        // the partition has no leader until the broker is unfenced, and then it leads again (`handleBrokerUnfenced`).
        assert_eq!(leaders(&env, &served.addresses).await, before);
        assert_eq!(consume(&env, &served.addresses, 300).await, (0..300).collect::<Vec<_>>());
    });
}

/// Regression test: new brokers used to become voters immediately and outvote the old one, so the cluster lost its
/// topics. Also, the connection limit must apply only to clients, because the nodes of one process share an address.
#[test]
fn a_cluster_that_gets_more_brokers_keeps_its_topics() {
    let data = tempfile::tempdir().unwrap();
    let served = Served::start_in(data.path(), 1, &AT_ONCE);
    run(async |env| produce(&env, &served.addresses, 0..100).await);
    served.stop();
    let more = [&AT_ONCE[..], &["--brokers", "3", "--set", "max.connections.per.ip=3"]].concat();
    let served = Served::start_in(data.path(), 3, &more);
    let read = run(async |env| consume(&env, &served.addresses[2..], 100).await);
    assert_eq!(read, (0..100).collect::<Vec<_>>());
    served.stop();
}

/// Clients learn of brokers once the controller has unfenced them, which needs a controller.
#[test]
fn a_start_that_waits_for_a_controller_reports_it_and_stops_gracefully() {
    let never = ["--set", "controller.quorum.election.timeout.ms=1000000", "--brokers", "3"];
    let mut waiting = Starting::start(&never);
    let printed = waiting.stderr_line();
    assert_eq!(printed, "waiting for brokers 1, 2 and 3 to be unfenced by the controller\n");
    assert_eq!(waiting.stop(), (Some(0), "{\"v\":1,\"type\":\"stopped\"}\n".into()));
}

#[test]
fn a_start_without_a_controller_rejects_clients_and_ends_with_the_reason() {
    let never = ["--set", "controller.quorum.election.timeout.ms=1000000", "--brokers", "3"];
    let soon = ["--set", "initial.broker.registration.timeout.ms=7000"];
    // No other test uses this address, so three ports in a row are free.
    let address = Address::new("127.0.0.3", 9092);
    let listen = ["--listen", &address.to_string()];
    let mut waiting = Starting::start(&[&never[..], &soon, &listen].concat());
    waiting.stderr_line();
    run(async |env| {
        let startup_error = env.network.connect(address).await.err().unwrap();
        assert_eq!(startup_error.kind(), std::io::ErrorKind::ConnectionRefused);
    });
    let stderr = waiting.stderr_line();
    assert!(stderr.contains("initial.broker.registration.timeout.ms = 7000"), "{stderr}");
    assert!(stderr.contains("nobody is known to lead the quorum"), "{stderr}");
    assert_eq!(waiting.end(), (Some(1), String::new()));
}

/// Regression test: connections used to be unlimited, so the next topic's log ran out of descriptors and the broker
/// stopped. With more connections than these, some would wait forever for a place in the backlog.
#[test]
fn a_flood_of_connections_leaves_files_for_the_logs() {
    let served = Served::start_with_files(100, &[]);
    run(async |env| {
        let producer = producer(&env, &served.addresses);
        producer.send(record_of("before", 1)).await.unwrap().await.unwrap();
        let mut flood = Vec::new();
        for _ in 0..100 {
            flood.push(env.network.connect(served.addresses[0].clone()).await.unwrap());
        }
        for topic in ["a", "b", "c", "d"] {
            producer.send(record_of(topic, 1)).await.unwrap().await.unwrap();
        }
        drop(flood);
    });
    served.stop();
}

/// Regression test: one address used to be able to take all of a listener's connections, and keep them for
/// `connections.max.idle.ms`.
#[test]
fn silent_connections_of_one_address_do_not_lock_others_out() {
    let listen = ["--listen", "0.0.0.0:0", "--advertise", "127.0.0.1"];
    let served = Served::start_with_files(100, &[&listen[..], &["--allow-everyone"]].concat());
    run(async |env| {
        let mut silent = Vec::new();
        for _ in 0..60 {
            let socket = tokio::net::TcpSocket::new_v4().unwrap();
            socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
            let to = format!("127.0.0.1:{}", served.addresses[0].port).parse().unwrap();
            silent.push(socket.connect(to).await.unwrap());
        }
        let producer = producer(&env, &served.addresses);
        producer.send(record(1)).await.unwrap().await.unwrap();
        drop(silent);
    });
    served.stop();
}

#[test]
fn a_second_signal_ends_it_at_once_and_the_next_start_recovers() {
    let data = tempfile::tempdir().unwrap();
    let served = Served::start_in(data.path(), 1, &[]);
    // Both signals are pending when the process continues.
    for signal in [Signal::STOP, Signal::INT, Signal::TERM, Signal::CONT] {
        served.signal(signal);
    }
    assert_eq!(served.end(), (Some(130), String::new()));
    Served::start_in(data.path(), 1, &[]).stop();
}

#[test]
fn a_temporary_directory_lasts_as_long_as_the_server() {
    let served = Served::start(2, &["--brokers", "2"]);
    let data = served.data.clone();
    assert!(data.iter().all(|data| data.join("meta.properties").exists()));
    served.signal(Signal::INT);
    assert_eq!(served.end().0, Some(0));
    assert!(!data[0].parent().unwrap().exists());
}

#[test]
fn clients_get_the_advertised_host_with_the_bound_port() {
    let any = ["--listen", "0.0.0.0:0", "--advertise", "localhost", "--allow-everyone"];
    let served = Served::start(1, &any);
    let brokers = run(async |env| admin(&env, &served.addresses).describe_cluster().await.unwrap());
    assert_eq!(brokers[0].address, served.addresses[0]);
    assert_eq!(brokers[0].address.host, "localhost");
}

/// Regression test: 2,497 acknowledged records were once truncated after a corrupt byte, without any message.
#[test]
fn records_that_are_truncated_after_corruption_are_reported() {
    let data = tempfile::tempdir().unwrap();
    let served = Served::start_in(data.path(), 1, &AT_ONCE);
    run(async |env| {
        for number in 0..10 {
            produce(&env, &served.addresses, number..number + 1).await;
        }
    });
    served.kill();
    let log = data.path().join("broker-1/orders-0/00000000000000000000.log");
    let mut bytes = fs::read(&log).unwrap();
    let third = 3 * bytes.len() / 10;
    bytes[third + 65] ^= 1;
    fs::write(&log, bytes).unwrap();
    let mut starting = Starting::start(&["--data", data.path().to_str().unwrap()]);
    let printed = starting.stderr_line();
    let expected = "broker 1: orders-0 is corrupt at offset 3: truncated 7 records";
    assert!(printed.contains("WARN") && printed.contains(expected), "{printed}");
    starting.stop();
}

#[test]
fn only_their_owner_may_read_the_data() {
    let root = tempfile::tempdir().unwrap();
    let data = root.path().join("new");
    let served = Served::start_in(&data, 1, &[]);
    run(async |env| produce(&env, &served.addresses, 0..1).await);
    served.stop();
    for path in [data.clone(), data.join("broker-1"), data.join("broker-1/orders-0")] {
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700, "{}", path.display());
    }
}
