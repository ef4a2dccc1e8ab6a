//! Hostile clients. Whatever bytes they send, and however they send them, they get Kafka's response or a closed
//! connection. The broker must survive and stay within its memory limits, and well-behaved clients must lose no records
//! meanwhile.
#![allow(clippy::unwrap_used)] // The attacks are tests, though not marked as such.

pub mod bodies;
mod connections;
mod decoders;
mod fixture;
mod limits;
mod proxy;
mod untrusted;
mod well_behaved;

/// Defines a module per attack, with a test in the simulated world and one over TCP. Well-behaved clients run
/// alongside.
macro_rules! both_worlds {
    ($($attack:ident with $settings:expr;)*) => {$(
        mod $attack {
            use $crate::hostile::{fixture, well_behaved::with_well_behaved_clients};

            async fn attack(fixture: fixture::Fixture) {
                with_well_behaved_clients(&fixture, super::$attack(&fixture)).await;
            }

            #[test]
            fn simulated() {
                fixture::simulated($settings, attack);
            }

            #[test]
            fn over_tcp() {
                fixture::over_tcp($settings, attack);
            }
        }
    )*};
}
use both_worlds;
