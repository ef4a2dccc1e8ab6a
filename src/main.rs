//! The `retrial` program: everything is in [`retrial_cli`].

use std::process::ExitCode;

use retrial_allocator as _;
// Only tests use it. Cargo.toml says why it is no dev-dependency.
use syn as _;

fn main() -> ExitCode {
    retrial_cli::main(env!("RETRIAL_VERSION")).into()
}
