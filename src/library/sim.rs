//! The builder. It writes a scenario file with overrides, so a plan has the same defaults and errors as in the command line.

use std::io::{self, Read as _};
use std::{fmt, fs, ops::RangeInclusive, path::Path, sync::Arc, time::Duration};

use retrial_plan::{
    Action, ChaosFault as Fault, ChaosPlan, Code, Guarantee, NodeRef, Plan, Span, Trigger,
};
use retrial_scenario::{Scenario, to_toml};
use retrial_trial::run_trial;
use retrial_trial::user::{Main, Member, Producer, Result};
use retrial_verdicts::TrialEnd;
use serde_json::json;

use super::{environment::prepare, run::Run};

const EXTENSION: &str = ".scenario.toml";

type Predicate = Arc<dyn Fn(&Run) -> bool + Send + Sync>;

/// A cluster, its clients, their faults, and what is expected of them. All settings have Kafka's defaults.
///
/// A mistake in it, such as an unknown name or setting, is a panic that says what is allowed.
#[derive(Clone)]
#[must_use = "nothing runs until `check` or `run` is called"]
pub struct Sim {
    file: String,
    text: String,
    overrides: Vec<String>,
    chaos: Vec<Fault>,
    faults: Vec<(Duration, Fault, String, Duration)>,
    code: Vec<(String, Code)>,
    pub(super) predicates: Vec<(String, Predicate)>,
}

impl Sim {
    /// Returns a cluster of the brokers `b1`, `b2` and so on.
    pub fn new(brokers: u32) -> Sim {
        Sim::from_toml(&format!("scenario = 1\n[cluster]\nbrokers = {brokers}\n"))
    }

    /// Returns the scenario with this text.
    pub fn from_toml(text: &str) -> Sim {
        let (overrides, chaos, faults, code, predicates) = Default::default();
        Sim { file: "sim".into(), text: text.into(), overrides, chaos, faults, code, predicates }
    }

    /// Loads a scenario file. In a test, a relative path starts at the package.
    #[track_caller]
    pub fn load(path: impl AsRef<Path>) -> Sim {
        let file = path.as_ref().display().to_string();
        // One extra byte lets the loader detect that the file is too large.
        let limit = Scenario::MAX_BYTES as u64 + 1;
        match fs::File::open(&path).and_then(|open| io::read_to_string(open.take(limit))) {
            Ok(text) => Sim { file, ..Sim::from_toml(&text) },
            Err(error) => panic!("cannot read {file}: {error}"),
        }
    }

    /// Loads every `*.scenario.toml` below a directory, in the order of their paths. It panics if there is none.
    ///
    /// ```no_run
    /// for sim in retrial::Sim::load_dir("scenarios") {
    ///     sim.check(sim.seeds());
    /// }
    /// ```
    #[track_caller]
    pub fn load_dir(directory: impl AsRef<Path>) -> Vec<Sim> {
        let (mut open, mut files) = (vec![directory.as_ref().to_owned()], Vec::new());
        while let Some(directory) = open.pop() {
            let entries = directory.read_dir().and_then(Iterator::collect::<Result<Vec<_>, _>>);
            for entry in entries
                .unwrap_or_else(|error| panic!("cannot read {}: {error}", directory.display()))
            {
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    open.push(entry.path());
                } else if entry.file_name().to_string_lossy().ends_with(EXTENSION) {
                    files.push(entry.path());
                }
            }
        }
        assert!(!files.is_empty(), "{} has no *{EXTENSION}", directory.as_ref().display());
        files.sort();
        files.into_iter().map(Sim::load).collect()
    }

    /// Returns the path of its file, without `.scenario.toml`.
    pub fn name(&self) -> &str {
        self.file.trim_end_matches(EXTENSION)
    }

    /// Returns the seeds of its file, from `run.seeds` or `run.seed`.
    #[track_caller]
    pub fn seeds(&self) -> RangeInclusive<u64> {
        self.scenario().seeds
    }

    /// Adds a topic with three replicas, or as many as there are brokers.
    pub fn topic(self, name: &str, partitions: u32) -> Sim {
        let brokers =
            self.tables().get("cluster").and_then(|cluster| cluster.get("brokers")?.as_integer());
        let (name, replicas) = (json!(name), brokers.unwrap_or(1).min(3));
        self.with(format!(
            "[topics.{name}]\npartitions = {partitions}\nreplication-factor = {replicas}"
        ))
    }

    /// Adds a producer that sends this many records, with five keys in turn.
    pub fn producer(self, name: &str, topic: &str, records: u64) -> Sim {
        let (name, topic) = (json!(name), json!(topic));
        self.with(format!(
            "[producers.{name}]\ntopic = {topic}\nrecords = {records}\nkey = 'k{{i%5}}'"
        ))
    }

    /// Adds a consumer group. Its members, `NAME/1` and so on, poll and process in a loop.
    ///
    /// As in Kafka, they commit automatically, and start at the end of the log unless `auto.offset.reset` is `earliest`.
    pub fn group(self, name: &str, topic: &str, members: u32) -> Sim {
        self.with(format!(
            "[groups.{}]\ntopics = [{}]\nmembers = {members}",
            json!(name),
            json!(topic)
        ))
    }

    /// Sets one of Kafka's settings for `"cluster"`, or for a topic, a producer or a group that has been added.
    #[track_caller]
    pub fn config(self, of: &str, setting: &str, value: impl fmt::Display) -> Sim {
        let file = self.tables();
        let tables = ["topics", "producers", "groups", "readers"].into_iter();
        let tables =
            tables.filter(|table| file.get(*table).is_some_and(|all| all.get(of).is_some()));
        let table = match tables.collect::<Vec<_>>()[..] {
            [] if of == "cluster" => of.to_owned(),
            [table] => format!("{table}.{}", json!(of)),
            [] => panic!("`{of}` is neither \"cluster\" nor a topic, producer or group so far"),
            ref several => panic!(
                "`{of}` is ambiguous: use set(\"TABLE.{of}.config.{setting}\", ..), with one of {several:?}"
            ),
        };
        self.set(&format!("{table}.config.{setting}"), value)
    }

    /// Sets any key of the scenario format, like `--set`: `set("producers.shop.every", "10ms..50ms")`.
    pub fn set(mut self, key: &str, value: impl fmt::Display) -> Sim {
        self.overrides.push(format!("{key}={value}"));
        self
    }

    /// Runs your code as each member of a group. A crash drops the future, and a restart calls the function again.
    ///
    /// It must not depend on anything outside of its trial, such as a static, a file or a tokio runtime.
    pub fn member_code<F>(
        self,
        group: &str,
        main: impl Fn(Member) -> F + Send + Sync + 'static,
    ) -> Sim
    where
        F: Future<Output = Result> + Send + 'static,
    {
        self.with_code::<Member>(group, Box::new(move |member| Box::pin(main(member))))
    }

    /// Like [`member_code`](Self::member_code), for a producer. Your code then decides what it sends, and how many records.
    ///
    /// ```
    /// # use retrial::{Guarantee, Producer, Sim};
    /// async fn shop(mut producer: Producer) -> retrial::Result {
    ///     for order in 0..10 {
    ///         producer.send(order, Some("alice"), "a book").await?;
    ///     }
    ///     assert_eq!(producer.flush().await, [0; 0]);
    ///     Ok(())
    /// }
    ///
    /// let sim = Sim::new(1).topic("orders", 1).producer("shop", "orders", 10);
    /// sim.producer_code("shop", shop).expect(Guarantee::PartitionOrder, "orders").check(0..5);
    /// ```
    pub fn producer_code<F>(
        self,
        producer: &str,
        main: impl Fn(Producer) -> F + Send + Sync + 'static,
    ) -> Sim
    where
        F: Future<Output = Result> + Send + 'static,
    {
        self.with_code::<Producer>(producer, Box::new(move |producer| Box::pin(main(producer))))
    }

    /// Injects faults of these kinds into brokers, producers and members, at moments at which work is half done. The seed chooses
    /// them, their durations around the plan's timeouts, and the pace of a producer that has neither code nor `every`.
    ///
    /// To choose among fewer machines, list them: `set("chaos.nodes", "['billing/1', 'b1']")`.
    pub fn chaos(mut self, faults: impl IntoIterator<Item = Fault>) -> Sim {
        self.chaos.extend(faults);
        let all = json!(self.chaos);
        self.set("chaos.faults", all)
    }

    /// Injects one fault at a virtual time, and ends it after `duration`.
    ///
    /// `target` is a machine such as `b1` or `billing/2`, a role such as `leader:orders-0`, or for a fault of a topic its name.
    pub fn inject(mut self, at: Duration, fault: Fault, target: &str, duration: Duration) -> Sim {
        self.faults.push((at, fault, target.into(), duration));
        self
    }

    /// Expects that a guarantee of a group, a topic or a producer holds on every seed. An unknown verdict fails too.
    pub fn expect(self, guarantee: Guarantee, of: &str) -> Sim {
        self.with(format!(
            "[[expect]]\nguarantee = '{guarantee}'\nof = {}\nverdict = 'holds'",
            json!(of)
        ))
    }

    /// Expects that a predicate is true of every trial: of its [events](Run::events), or of the final [store](Run::get).
    ///
    /// ```
    /// # use retrial::{Member, Sim};
    /// async fn billing(mut member: Member) -> retrial::Result {
    ///     loop {
    ///         for record in member.poll().await? {
    ///             member.put(record.id(), "paid");
    ///             member.processed(&record);
    ///         }
    ///     }
    /// }
    ///
    /// Sim::new(1)
    ///     .topic("orders", 1)
    ///     .producer("shop", "orders", 10)
    ///     .group("billing", "orders", 1)
    ///     .config("billing", "auto.offset.reset", "earliest")
    ///     .member_code("billing", billing)
    ///     .expect_that("all are paid", |run| (0..10).all(|order| run.get(&format!("shop#{order}")) == Some("paid")))
    ///     .check(0..2);
    /// ```
    pub fn expect_that(
        mut self,
        claim: &str,
        predicate: impl Fn(&Run) -> bool + Send + Sync + 'static,
    ) -> Sim {
        self.predicates.push((claim.into(), Arc::new(predicate)));
        self
    }

    /// Runs one seed, and ignores the expectations.
    ///
    /// # Panics
    /// If the trial cannot be set up, or code in it panics.
    #[track_caller]
    pub fn run(&self, seed: u64) -> Run {
        let trial = run_trial(&self.scenario().plan, None, seed);
        match &trial.end {
            TrialEnd::Crashed { message: what, .. } | TrialEnd::SetupFailed { what, .. } => {
                panic!("seed {seed}: {what}")
            }
            _ => Run(trial),
        }
    }

    fn tables(&self) -> toml::Table {
        self.text.parse().unwrap_or_else(|error| panic!("{}: {error}", self.file))
    }

    fn with(mut self, table: String) -> Sim {
        self.text += &format!("\n{table}\n");
        self
    }

    #[track_caller]
    fn with_code<Client: 'static>(mut self, name: &str, main: Main<Client>) -> Sim {
        assert!(self.code.iter().all(|(other, _)| other != name), "`{name}` has its code already");
        self.code.push((name.into(), Code(Arc::new(main))));
        self
    }

    /// Returns the validated scenario. It is not a stable interface.
    #[doc(hidden)]
    #[track_caller]
    pub fn scenario(&self) -> Scenario {
        prepare();
        let complete = |mut scenario: Scenario| {
            let variants = scenario.variants.iter_mut().map(|variant| &mut variant.plan);
            for plan in variants.chain([&mut scenario.plan]).map(Arc::make_mut) {
                self.add_code(plan)?;
                self.add_faults(plan)?;
                check_code(plan)?;
            }
            Ok(scenario)
        };
        match self.parse(&self.text, &self.overrides).and_then(complete) {
            Ok(scenario) => scenario,
            Err(error) => panic!("{}", anstream::adapter::strip_str(&error)),
        }
    }

    fn parse(&self, text: &str, overrides: &[String]) -> Result<Scenario, String> {
        let name = self.name().rsplit(std::path::is_separator).next().unwrap_or_default();
        Scenario::load(name, &self.file, text, overrides).map_err(|problems| problems.to_string())
    }

    fn add_faults(&self, plan: &mut Plan) -> Result<(), String> {
        if let Some(chaos) = &mut plan.chaos {
            chaos.keeps_input = !self.predicates.is_empty();
        }
        for ((at, fault, target, duration), number) in self.faults.iter().zip(1..) {
            let node: NodeRef =
                serde_json::from_value(json!(target)).map_err(|error| error.to_string())?;
            let only = ChaosPlan { nodes: Some(vec![node.clone()]), ..ChaosPlan::default() };
            if !only.targets(*fault, plan).contains(&node) {
                return Err(format!("the fault {fault:?} does not apply to `{target}`"));
            }
            let (id, victim) = (format!("fault-{number}"), fault.victim(node, plan));
            plan.steps.extend(fault.steps(id, Trigger::At(Span(*at)), victim, Span(*duration)));
        }
        if !self.faults.is_empty() {
            self.parse(&to_toml(plan), &[])?;
        }
        Ok(())
    }

    fn add_code(&self, plan: &mut Plan) -> Result<(), String> {
        for (name, code) in &self.code {
            let restart_after = if code.0.is::<Main<Member>>() {
                let group = plan.groups.get_mut(name).filter(|group| {
                    !group.is_program() && group.share.is_none() && group.producer.is_none()
                });
                let problem = "is no simulated consumer group, or it has a `producer`";
                &mut group.ok_or(format!("`{name}` {problem}"))?.app.restart_after
            } else {
                let producer =
                    plan.producers.get_mut(name).filter(|producer| !producer.is_program());
                &mut producer.ok_or(format!("`{name}` is no simulated producer"))?.app.restart_after
            };
            restart_after.get_or_insert(Span::from_millis(1000));
            plan.code.insert(name.clone(), code.clone());
        }
        Ok(())
    }
}

/// Rejects what only Retrial's own applications obey, and would therefore have no effect on the user's code.
fn check_code(plan: &Plan) -> Result<(), String> {
    let has_code = |node: &str| {
        plan.code.contains_key(plan.group_of(node).map_or(node, |(group, _)| group.as_str()))
    };
    for (index, step) in plan.steps.iter().enumerate() {
        let node = match &step.action {
            Action::Send { actor, .. } => actor.clone(),
            Action::Stall { node, .. } | Action::Throw { node } => node.to_string(),
            _ => continue,
        };
        if has_code(&node) {
            let step = format!("step {} ({})", step.name(index), step.action);
            return Err(format!("{step} does not apply to your own code: do that in the code"));
        }
    }
    let mut poisoned = plan.groups.iter().filter(|(_, group)| !group.app.fails_on.is_empty());
    if let Some((name, _)) = poisoned.find(|(name, _)| has_code(name)) {
        return Err(format!("`fails-on` does not apply to the code of {name}: fail in the code"));
    }
    let Some(chaos) = plan.chaos.as_ref().filter(|_| !plan.code.is_empty()) else { return Ok(()) };
    let is_default = chaos.faults == ChaosPlan::default().faults;
    match chaos.faults.iter().find(|fault| !is_default && chaos.targets(**fault, plan).is_empty()) {
        Some(fault) => Err(format!(
            "the fault {fault:?} does not apply to `producer_code`: send such records from your \
             code, or add a producer without code"
        )),
        None => Ok(()),
    }
}

/// Shows the plan as a scenario file.
impl fmt::Debug for Sim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&to_toml(&self.scenario().plan))
    }
}
