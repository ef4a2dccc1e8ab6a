//! Fills the table of stored records.
//!
//! | module | contents |
//! |---|---|
//! | `collect` | finds the records in appends, final logs, acknowledgements and deliveries |
//! | `replicas` | which replica held which batch at which event |
//! | `decide` | the one rule that decides a record's fate |

mod collect;
mod decide;
mod replicas;
