//! Runs one trial from plan to verdicts: the cluster, its clients and the injected faults.
//!
//! [`run_trial`] runs one plan with one seed, and [`sweep`] runs many on several threads.
//!
//! | module | contents |
//! |---|---|
//! | `runner` | sets up the simulation and drives its phases: load, heal, drain and check |
//! | `cluster` | the machines, and Retrial's own brokers on them |
//! | `apache` | Apache Kafka's brokers on the simulated kernel, as an alternative |
//! | `workload` | simulated producers, consumers and admin operations; detects when a trial is quiescent |
//! | `programs` | real client programs on the simulated kernel |
//! | `security` | TLS and SASL on the connections of real programs |
//! | `real_time` | real programs as ordinary processes or containers, in real time |
//! | `jvm_options` | the options that Retrial passes to a JVM |
//! | `servers` | real servers, such as databases, and their rows |
//! | `services` | simulated HTTP services that real programs call, and callers that call them |
//! | `schemas` | the schemas that the Schema Registry serves, and by which records are decoded |
//! | `nemesis` | executes the plan's steps: injects and heals faults |
//! | `watch` | matches events against the triggers of steps |

mod apache;
mod cluster;
mod jvm_options;
mod nemesis;
mod programs;
mod real_time;
mod runner;
mod schemas;
mod security;
mod servers;
mod services;
mod watch;
mod workload;

pub use apache::Release;
pub use jvm_options::JAVA_TOOL_OPTIONS;
pub use programs::{Observations, is_kafka_port};
pub use retrial_kernel::allow_unconfined;
pub use retrial_sim::Fork;
pub use runner::{
    Job, run_fork, run_observed, run_traced, run_trial, run_trial_with_messages, sweep,
    without_faults,
};
pub use watch::{Occurrence, occurrences};
