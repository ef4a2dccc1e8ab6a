//! The `retrial` program: everything is in [`retrial::cli`].

use std::process::ExitCode;

use retrial_allocator as _;

fn main() -> ExitCode {
    retrial::cli::main(env!("RETRIAL_VERSION")).into()
}
