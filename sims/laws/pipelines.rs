//! Generates whole systems: two stages, a reader, a topic without a group, and faults that outlast the work.

use rand::{RngExt as _, SeedableRng as _, seq::IndexedRandom as _};
use rand_chacha::ChaCha8Rng;

/// Something in a scenario that has no effect, or a client that gets nowhere. Each must fail the trial.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Defect {
    RejectedStep,
    MissingPoison,
    NeverStarts,
    CrashLoop,
    NeverCommits,
}

impl Defect {
    pub const ALL: [Defect; 5] = {
        use Defect::*;
        [RejectedStep, MissingPoison, NeverStarts, CrashLoop, NeverCommits]
    };

    /// Returns the tables that add it to a scenario, and a part of the message that reports it.
    pub fn text(self) -> (String, &'static str) {
        let group = |keys: &str| {
            format!("[groups.extra]; topics = ['audit']; {MEMBER}; {keys}\n").replace("; ", "\n")
        };
        match self {
            Defect::RejectedStep => {
                let step = "[[step]]\nat = '1s'\ndo = 'delete-group'\ngroup = 'extra'\n";
                (group("start = '3s'") + step, "add `rejected = \"")
            }
            Defect::MissingPoison => (group("app.fails-on = ['audit-0@900']"), "does not exist"),
            Defect::NeverStarts => {
                (group("start = { when = 'failed', of = 'logger', count = 3 }"), "never started")
            }
            Defect::CrashLoop => {
                let reader = "[readers.extra]; assign = ['audit-0']; app.fails-on = ['audit-0@0']; \
                    config.auto.offset.reset = 'earliest'\n";
                (reader.replace("; ", "\n"), "crashes without end")
            }
            Defect::NeverCommits => (group("config.enable.auto.commit = false"), "never commits"),
        }
    }
}

/// The settings of every member, which keep a trial short.
const MEMBER: &str = "config.auto.offset.reset = 'earliest'; config.session.timeout.ms = 2000; \
    config.heartbeat.interval.ms = 500; config.max.poll.interval.ms = 4000; \
    config.metadata.max.age.ms = 4000; config.auto.commit.interval.ms = 1000";

/// The millisecond by which all steps have fired. Most faults last longer.
pub const LAST_STEP: u64 = 6_000;

/// Returns a scenario without expectations, all of whose faults have a duration.
pub fn generate(seed: u64) -> String {
    let mut generator = Generator { rng: ChaCha8Rng::seed_from_u64(seed) };
    let parts = [generator.cluster(), generator.producers(), generator.consumers()];
    let faults = (0..generator.rng.random_range(1..=3)).map(|_| generator.fault());
    parts.into_iter().chain(faults).map(|part| part.replace("; ", "\n") + "\n").collect()
}

struct Generator {
    rng: ChaCha8Rng,
}

impl Generator {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices.choose(&mut self.rng).unwrap()
    }

    fn cluster(&mut self) -> String {
        let partitions = self.rng.random_range(1..=2);
        format!(
            "scenario = 1
            [cluster]
            brokers = 2
            controllers = {{ dedicated = 1 }}
            config.broker.heartbeat.interval.ms = 500
            config.broker.session.timeout.ms = 1500
            config.replica.lag.time.max.ms = 1000
            config.group.initial.rebalance.delay.ms = 0
            config.group.min.session.timeout.ms = 1000
            config.offsets.topic.num.partitions = 1
            [topics.orders]; partitions = {partitions}; replication-factor = 2
            [topics.invoices]; replicas = [['b2']]
            [topics.audit]; replicas = [['b2']]
            [topics.metrics]; replicas = [['b1', 'b2']]"
        )
    }

    fn producers(&mut self) -> String {
        let producer = |generator: &mut Generator, name, topic| {
            let settings = generator.pick(&[
                "",
                "app.on-error = 'resend'",
                "app.on-error = 'resend'",
                "config.enable.idempotence = false; config.acks = 1",
                "config.enable.idempotence = false; config.acks = 0",
            ]);
            let key = generator.pick(&["k{i%3}", "k{i%3}", "k{i}"]);
            format!(
                "[producers.{name}]; topic = '{topic}'; records = 20; every = '50ms..150ms'; \
                 key = '{key}'; config.request.timeout.ms = 1000; \
                 config.delivery.timeout.ms = 2500; config.max.block.ms = 2500; {settings}\n"
            )
        };
        let logger = "[producers.logger]; topic = 'audit'; records = 3";
        producer(self, "shop", "orders") + &producer(self, "sensor", "metrics") + logger
    }

    fn consumers(&mut self) -> String {
        let commits = |generator: &mut Generator| {
            generator.pick(&[
                "app.loop = ['poll', 'process', 'commit']; config.enable.auto.commit = false",
                "app.loop = ['poll', 'commit', 'process']; config.enable.auto.commit = false",
                "app.loop = ['poll', 'process', 'commit']; config.enable.auto.commit = false; \
                 app.commit-every = '2s'",
                "app.loop = ['poll', 'process']",
            ])
        };
        let transactional = "app.loop = ['poll', 'begin-transaction', 'process', 'send-offsets', \
            'commit-transaction']; config.enable.auto.commit = false; \
            producer.config.transactional.id = 'billing-{i}'; \
            producer.config.transaction.timeout.ms = 3000";
        let billing = if self.rng.random_ratio(1, 3) { transactional } else { commits(self) };
        let (members, mailer, archive) = (self.pick(&["1", "2"]), commits(self), commits(self));
        let isolation = self.pick(&["read_committed", "read_uncommitted"]);
        // The handler gives up on its client, which then stays down with work left.
        let poison =
            self.pick(&["", "", "", "app.fails-on = ['invoices-0@1']; app.on-error = 'close'"]);
        format!(
            "[groups.billing]; topics = ['orders']; members = {members}; {MEMBER}; {billing}
            app.process = '60ms'; app.effect = 'produce'; producer.topic = 'invoices'
            [groups.mailer]; topics = ['invoices']; {MEMBER}; {mailer}; {poison}
            app.process = '30ms'; config.isolation.level = '{isolation}'
            [readers.archive]; assign = ['orders-0']; group-id = 'archive'; {archive}
            app.process = '30ms'; config.auto.offset.reset = 'earliest'"
        )
    }

    fn fault(&mut self) -> String {
        let at = self.rng.random_range(700..2_500);
        let lasts = self.rng.random_range(300..9_000);
        let step = |at: u64, keys: &str| format!("[[step]]; at = '{at}ms'; {keys}; ");
        let client = self.pick(&["billing/1", "billing/1", "mailer/1", "archive", "shop"]);
        let links = self.pick(&[
            "links = ['b1 <-> b2', 'b1 <-> c1']",
            "links = ['b1 <-> b2']",
            "node = 'shop'",
            "node = 'sensor'",
            "node = 'billing/1'",
        ]);
        match self.rng.random_range(0..8) {
            0..=1 => {
                let restart = at + lasts % (LAST_STEP - at);
                step(at, &format!("do = 'crash'; node = '{client}'"))
                    + &step(restart, &format!("do = 'restart'; node = '{client}'"))
            }
            2..=3 => step(at, &format!("do = 'pause'; node = '{client}'; for = '{lasts}ms'")),
            4 => step(at, &format!("do = 'hold'; {links}; for = '{lasts}ms'")),
            // What was sent meanwhile is gone with its connection.
            5 => {
                step(at, "do = 'hold'; node = 'sensor'; for = '500ms'")
                    + &step(at + 490, "do = 'reset'; node = 'sensor'")
            }
            _ => step(at, &format!("do = 'network-partition'; {links}; for = '{lasts}ms'")),
        }
    }
}
