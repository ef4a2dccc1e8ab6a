//! Executes a plan's steps when they are due: faults, heals, and actions of operators and applications.
//!
//! A step fires immediately after the event that satisfies its trigger, before anything else happens, because the
//! recorder calls the nemesis synchronously. One task executes the timed steps.

mod act;
mod board;
mod faults;
mod lasting;
mod roles;
mod targets;
#[cfg(test)]
mod tests;
mod watches;

pub(crate) use act::Nemesis;
