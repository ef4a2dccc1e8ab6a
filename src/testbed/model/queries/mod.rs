//! Queries about a finished history that combine several of the model's tables.

mod commits;
mod end;
mod events;
mod faults;
mod groups;
mod progress;
mod records;
mod work;

pub use end::MissingFinalState;
pub use work::HiddenWork;
