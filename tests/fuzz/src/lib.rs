//! The code that the fuzz targets share with the property tests of `cargo test`, compiled from the same files.

#[path = "../../hostile/bodies.rs"]
pub mod bodies;
#[path = "../../hostile/ground.rs"]
pub mod ground;
#[path = "../../hostile/honest.rs"]
pub mod honest;
#[path = "../../hostile/stranger.rs"]
pub mod stranger;
