//! Diagnoses the cause of each anomaly that a guarantee has found, with the events that show it.
//!
//! Diagnosis runs after the verdict and cannot change it: neither the guarantees nor the invariants depend on this
//! crate, and it returns only descriptions.
//!
//! | module | purpose |
//! |---|---|
//! | `explain` | the entry points |
//! | `case` | the input: the model and the invariants of one history |
//! | `causes` | finds the first thing that went wrong |
//! | `violations` | groups anomalies with a common cause, and describes each group with its evidence |
//! | `faults`, `context` | the faults that preceded a violation of a real program, and the errors that it printed |
//! | `timeline` | what a real program did with the record of a violation |
//! | `advice` | adapts a remedy to what a real program does already |

mod advice;
mod case;
mod causes;
mod context;
mod explain;
mod faults;
mod timeline;
mod violations;

pub use explain::{explain, with_root_cause};
