//! Defines a campaign, which generates a plan from a seed.

use std::sync::Arc;

use proptest::strategy::{BoxedStrategy, Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use retrial_plan::{Action, Exemption, Expectation, Guarantee, Plan};
use retrial_verdicts::CoverageGoal;

use super::claims::except;

/// A family of plans, and the claim about them.
#[allow(missing_docs)]
pub struct Campaign {
    pub name: &'static str,
    pub claim: &'static str,
    pub strategy: fn() -> BoxedStrategy<Plan>,
    /// Coverage goals that some trial of a sweep must reach; otherwise the claim was not tested.
    pub must_reach: &'static [CoverageGoal],
}

impl Campaign {
    /// Returns the plan for a seed, which is the same on any machine. Every plan expects `protocol-conformance`.
    pub fn plan(&self, seed: u64) -> Arc<Plan> {
        let mut plan = draw(&(self.strategy)(), seed);
        plan.name = format!("{}-{seed}", self.name);
        plan.run.seed = seed;
        plan.steps.iter_mut().for_each(retrial_plan::Step::allow_rejection);
        // A shutdown may coincide with a registration. Kafka then tolerates no power loss.
        if plan.steps.iter().any(|step| matches!(step.action, Action::PowerLoss { .. })) {
            except(&mut plan.expectations, Guarantee::ALL, &[Exemption::RegistrationInterrupted]);
        }
        plan.expectations.insert(0, Expectation::holds(Guarantee::ProtocolConformance, "cluster"));
        Arc::new(plan)
    }
}

/// Returns the value of a strategy for a seed, which is the same on any machine.
///
/// # Panics
/// If the strategy rejects too many values.
pub fn draw<S: Strategy>(strategy: &S, seed: u64) -> S::Value {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    let tree = strategy.new_tree(&mut runner).expect("the strategy generates a value");
    tree.current()
}
