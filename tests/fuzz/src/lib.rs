//! The code that the fuzz targets share with the property tests of `cargo test`, compiled from the same files.

#[path = "../../hostile/bodies.rs"]
pub mod bodies;
#[path = "../../hostile/fixture.rs"]
pub mod fixture;
#[path = "../../hang_guard.rs"]
mod hang_guard;
#[path = "../../hostile/untrusted.rs"]
pub mod untrusted;
#[path = "../../hostile/well_behaved.rs"]
pub mod well_behaved;

use hang_guard::HANG_GUARD;
