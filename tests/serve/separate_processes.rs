//! A cluster whose nodes run in separate processes, so that a fault can be injected into one while the others keep
//! running.

use std::{thread, time::Duration};

use retrial_env::Env;
use retrial_types::TopicName;
use rustix::process::Signal;

use super::client::{TOPIC, admin, consume, create_topic, produce, run};
use super::process::{Served, Starting, prepare_separate_processes, startup_error_in};

const AT_ONCE: [&str; 2] = ["--set", "group.initial.rebalance.delay.ms=0"];

/// An index that matches no broker.
const NOBODY: usize = 3;

/// Waits until a broker other than `last` leads the topic's only partition, according to the next broker's metadata.
/// Returns the leader's index.
async fn next_leader(env: &Env, brokers: &[Served; 3], last: usize) -> usize {
    let topic = TopicName::from(TOPIC);
    loop {
        let requested = admin(env, &brokers[(last + 1) % 3].addresses);
        let described = requested.describe_topics().await.unwrap();
        let partition = described.into_iter().find(|it| it.partition.topic == topic);
        match partition.and_then(|it| it.leader).map(|id| id.0 as usize - 1) {
            Some(leader) if leader != last => return leader,
            _ => env.clock.sleep_until(env.clock.now() + Duration::from_millis(100)).await,
        }
    }
}

#[test]
fn a_cluster_goes_on_while_its_leader_is_killed_and_while_it_is_isolated() {
    let data = tempfile::tempdir().unwrap();
    let data = data.path();
    assert!(
        startup_error_in(data, &["--only", "b1"])
            .contains("run the command once with --separate-processes")
    );
    let guide = prepare_separate_processes(data, &["--brokers", "3"]);
    assert!(guide.contains("--brokers 3 --listen 127.0.0.1:0 --only b3"), "{guide}");
    assert!(startup_error_in(data, &["--only", "c1"]).contains("it has b1, b2, b3"));
    // It takes two of them to elect a controller, so they become ready together.
    let mut brokers = thread::scope(|scope| {
        let start = |broker| scope.spawn(move || Served::start_only(data, broker, &AT_ONCE));
        [1, 2, 3].map(start).map(|starting| starting.join().unwrap())
    });
    run(async |env| {
        // The replicas of the first partition begin with any broker.
        create_topic(&env, &brokers[0].addresses, 1, 3).await;
        let killed = next_leader(&env, &brokers, NOBODY).await;
        produce(&env, &brokers[killed].addresses, 0..100).await;
        brokers[killed].signal(Signal::KILL);

        let cut_off = next_leader(&env, &brokers, killed).await;
        produce(&env, &brokers[cut_off].addresses, 100..200).await;
        brokers[killed] = Served::start_only(data, killed + 1, &AT_ONCE);
        brokers[cut_off].signal(Signal::USR1);

        let last = next_leader(&env, &brokers, cut_off).await;
        produce(&env, &brokers[last].addresses, 200..300).await;
        brokers[cut_off].signal(Signal::USR2);
        let read = consume(&env, &brokers[last].addresses, 300).await;
        assert_eq!(read, (0..300).collect::<Vec<_>>());
    });
    brokers.iter().for_each(|broker| broker.signal(Signal::TERM));
}

/// Regression test: the signal used to kill a node that was still starting.
#[test]
#[cfg(target_os = "linux")]
fn a_node_can_be_isolated_from_its_first_moment() {
    let data = tempfile::tempdir().unwrap();
    prepare_separate_processes(data.path(), &["--brokers", "3"]);
    let mut starting = Starting::start_only(data.path(), "b1");
    // tokio installs a handler before it subscribes to it, and drops a signal in between. A subscription is complete once
    // the next handler exists: SIGUSR2's follows SIGUSR1's, and SIGTERM's follows SIGINT's.
    starting.wait_for_handler(Signal::USR2);
    starting.signal(Signal::USR1);
    assert_eq!(starting.stderr_line(), "partitioned from the other nodes until SIGUSR2\n");
    starting.signal(Signal::USR2);
    assert_eq!(starting.stderr_line(), "reconnected to the other nodes\n");
    starting.wait_for_handler(Signal::TERM);
    starting.signal(Signal::INT);
    assert_eq!(starting.end().0, Some(0));
}
