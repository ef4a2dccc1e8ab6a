//! Generates scenarios whose clients are unsafe on purpose, so that each verdict is often violated.

use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

use Consumer::*;

/// The second at which the further steps begin. Nearly every trial has finished its work by then.
pub const LATER: u64 = 20;

/// The text of a scenario, and further steps to append to it.
pub struct Generated {
    pub scenario: String,
    pub further_steps: String,
}

pub fn generate(seed: u64) -> Generated {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let (brokers, partitions) = (rng.random_range(1..=2), rng.random_range(1..=2));
    let consumer = *[Group, Group, Group, TwoMembers, ShareGroup, Reader].choose(&mut rng).unwrap();
    let mut generator = Generator { rng, brokers, partitions, consumer, starts_late: false };
    let mut scenario = generator.cluster() + &generator.producers() + &generator.group();
    for _ in 0..generator.rng.random_range(2..=4) {
        scenario += &generator.fault();
    }
    // A retry then reverses the group's outputs.
    if scenario.contains("producer.config") {
        for at in [700, 1500, 2300, 3100, 3900] {
            scenario += &step(at, "hold", "links = ['billing/1 -> b1']; for = '200ms'");
            scenario += &step(at + 190, "reset", "links = ['billing/1 <-> b1']");
        }
    }
    Generated { scenario, further_steps: generator.further_steps() }
}

fn step(millis: u64, action: &str, keys: &str) -> String {
    format!("[[step]]\nat = '{millis}ms'\ndo = '{action}'\n{}\n", keys.replace("; ", "\n"))
}

fn outage(from: u64, until: u64, action: &str, node: &str) -> String {
    let node = format!("node = '{node}'");
    step(from, action, &node) + &step(until, "restart", &node)
}

/// What `billing` is.
#[derive(Clone, Copy, PartialEq)]
enum Consumer {
    Group,
    TwoMembers,
    ShareGroup,
    Reader,
}

struct Generator {
    consumer: Consumer,
    rng: ChaCha8Rng,
    brokers: u32,
    partitions: u32,
    /// True if the group is still empty during most faults.
    starts_late: bool,
}

impl Generator {
    /// Returns one of the choices, with each `; ` as a line break.
    fn pick(&mut self, choices: &[&str]) -> String {
        choices.choose(&mut self.rng).unwrap().replace("; ", "\n")
    }

    fn cluster(&mut self) -> String {
        let policy = self.pick(&[
            "",
            "",
            "config.retention.ms = 1500",
            "config.cleanup.policy = 'compact'; config.delete.retention.ms = 500",
            "config.cleanup.policy = 'compact'; config.min.compaction.lag.ms = 3000",
            "config.cleanup.policy = 'compact'; config.min.compaction.lag.ms = 600000",
        ]);
        let Generator { brokers, partitions, .. } = *self;
        let replicas = if brokers == 1 { "['b1']," } else { "['b1', 'b2']," };
        let (end, replicas) = (LATER + 5, replicas.repeat(partitions as usize));
        format!(
            "scenario = 1
            run.end = '{end}s'
            [cluster]
            brokers = {brokers}
            controllers = {{ dedicated = 1 }}
            config.broker.heartbeat.interval.ms = 500
            config.broker.session.timeout.ms = 1500
            config.replica.lag.time.max.ms = 1000
            config.group.initial.rebalance.delay.ms = 0
            config.group.min.session.timeout.ms = 1000
            config.log.cleaner.backoff.ms = 700
            config.log.initial.task.delay.ms = 0
            config.log.retention.check.interval.ms = 700
            [topics.invoices]
            [topics.orders]
            partitions = {partitions}
            replicas = [{replicas}]
            config.min.insync.replicas = 1
            config.unclean.leader.election.enable = true
            config.segment.ms = 400
            config.min.cleanable.dirty.ratio = 0.01
            {policy}\n"
        )
    }

    fn producers(&mut self) -> String {
        let settings = self.pick(&[
            "",
            "config.enable.idempotence = false",
            "config.enable.idempotence = false; config.acks = 1",
            "config.enable.idempotence = false; config.acks = 1",
            "config.enable.idempotence = false; config.acks = 0",
            "config.transactional.id = 'shop'; config.transaction.timeout.ms = 3000; \
             app.records-per-transaction = 4; app.abort-every = 3",
        ]);
        let eraser = self.pick(&[
            "",
            "",
            "[producers.eraser]; topic = 'orders'; records = 4; every = '900ms'; \
             key = 'k{i}'; tombstones = true",
        ]);
        let keys = self.pick(&["2", "7", "25"]);
        let timestamp = self.pick(&["", "", "timestamp = '{now}'"]);
        format!(
            "[producers.shop]
            topic = 'orders'
            records = 50
            every = '10ms..150ms'
            key = 'k{{i%{keys}}}'
            {timestamp}
            config.batch.size = 0
            config.linger.ms = 0
            config.metadata.max.age.ms = 1000
            config.request.timeout.ms = 1500
            {settings}
            {eraser}\n"
        )
    }

    /// Returns the machine of a consumer.
    fn member(&self) -> &'static str {
        if self.consumer == Reader { "billing" } else { "billing/1" }
    }

    fn group(&mut self) -> String {
        let application = self.pick(&[
            "app.loop = ['poll', 'commit', 'process']; config.enable.auto.commit = false",
            "app.loop = ['poll', 'process', 'commit']; config.enable.auto.commit = false",
            "app.loop = ['poll', 'process']; config.auto.commit.interval.ms = 1000",
        ]);
        let unsafe_outputs = "app.effect = 'produce'; producer.topic = 'invoices'; producer.config = \
            { enable.idempotence = false, batch.size = 0, linger.ms = 0, retry.backoff.ms = 600 }";
        let effect = self.pick(&[
            "",
            "",
            "app.effect = 'produce'; producer.topic = 'invoices'",
            unsafe_outputs,
            unsafe_outputs,
            "app.fails-on = ['orders-0@2', 'orders-0@9']; app.on-error = 'skip'",
        ]);
        let reset = self.pick(&["earliest", "earliest", "earliest", "latest"]);
        let isolation = self.pick(&["read_committed", "read_uncommitted"]);
        let start = self.pick(&["0s", "0s", "0s", "900ms", "3500ms"]);
        self.starts_late = start == "3500ms";
        let common =
            format!("start = '{start}'\napp.process = '90ms'\nconfig.metadata.max.age.ms = 8000");
        let settings =
            format!("config.auto.offset.reset = '{reset}'\nconfig.isolation.level = '{isolation}'");
        let members = if self.consumer == Group { 1 } else { 2 };
        let group = format!("[groups.billing]\ntopics = ['orders']\nmembers = {members}\n{common}");
        match self.consumer {
            Group | TwoMembers => format!(
                "{group}
                config.session.timeout.ms = 2000
                config.heartbeat.interval.ms = 600
                {settings}\n{application}\n{effect}\n"
            ),
            ShareGroup => {
                let (steps, _) = application.split_once('\n').unwrap();
                format!("{group}\n{steps}\n{}\n", settings.replace("config.", "share.share."))
            }
            Reader => format!(
                "[readers.billing]
                assign = ['orders-0']
                group-id = 'billing'
                {common}\n{settings}\n{application}\n"
            ),
        }
    }

    fn fault(&mut self) -> String {
        let at = self.rng.random_range(1000..4000);
        let until = at + self.rng.random_range(300..4000);
        match self.rng.random_range(0..12) {
            0..=1 => outage(at, until, "crash", self.member()),
            // Held requests are overtaken by later ones, and held responses cause duplicates.
            2..=4 => {
                let link = self.pick(&["shop -> b1", "shop -> b1", "b1 -> shop"]);
                step(at, "hold", &format!("links = ['{link}']; for = '400ms'"))
                    + &step(at + 390, "reset", "links = ['shop <-> b1']")
            }
            5..=6 if self.brokers == 2 => {
                step(at - 500, "network-partition", "links = ['b1 <-> b2']; for = '3s'")
                    + &outage(at + 1000, until + 3000, "crash", "b1")
            }
            5..=6 => outage(at, until, "power-loss", "b1"),
            7 => step(at, "add-partitions", "topic = 'orders'; partitions = 3"),
            8 if self.starts_late && self.consumer == Group => {
                step(at / 2, "reset-offsets", "group = 'billing'; to = 'end'")
                    + &step(3000, "delete-records", "partition = 'orders-0'; before = 'end'")
            }
            // Retention then deletes too early.
            9 => step(at, "skew", "node = 'b1'; by = '720h'"),
            // The group may not have seen the new partition before its records are gone.
            10 if self.partitions == 1 => {
                step(1000, "add-partitions", "topic = 'orders'; partitions = 3")
                    + &step(at + 2000, "delete-records", "partition = 'orders-2'; before = 'end'")
            }
            _ => step(at, "delete-records", "partition = 'orders-0'; before = 'end'"),
        }
    }

    fn further_steps(&mut self) -> String {
        let at = LATER * 1000;
        let alter =
            |setting| step(at, "alter-config", &format!("topic = 'orders'; config.{setting}"));
        let deletion = step(at, "delete-topic", "topic = 'orders'");
        let brokers = (1..=self.brokers).map(|id| format!("b{id}"));
        let compaction = alter("cleanup.policy = 'compact'; config.min.compaction.lag.ms = 0");
        match self.rng.random_range(0..9) {
            0 => compaction,
            1 => alter("cleanup.policy = 'delete'; config.retention.ms = 1"),
            2 => step(at, "delete-records", "partition = 'orders-0'; before = 'end'"),
            3 => deletion + &step(at, "delete-topic", "topic = 'invoices'"),
            4 => deletion + &step(at + 1000, "create-topic", "topic = 'orders'"),
            5 => step(at, "stop", &format!("node = '{}'", self.member())),
            6 => outage(at, at + 500, "crash", self.member()),
            7 if self.consumer == Group => {
                compaction
                    + &outage(at, at + 3000, "stop", "billing/1")
                    + &step(at + 2000, "reset-offsets", "group = 'billing'; to = 'beginning'")
            }
            _ => brokers.map(|broker| outage(at, at + 500, "power-loss", &broker)).collect(),
        }
    }
}
