//! Queries about a finished history that combine several of the model's tables.

mod commits;
mod effects;
mod end;
mod events;
mod faults;
mod groups;
mod progress;
mod records;
mod retention;
mod work;

pub use commits::LostCommit;
pub use effects::Effect;
pub use end::MissingFinalState;
pub use work::HiddenWork;
