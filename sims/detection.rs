//! `cargo bench --bench detection`: how soon `retrial hunt` finds each planted bug and each past behaviour of Kafka.

fn main() -> std::process::ExitCode {
    retrial_detection::run_benchmark()
}
