//! Ends a build without `--cfg madsim` with one error, instead of one for each use of madsim.
#![allow(clippy::disallowed_methods, reason = "runs at build time, outside any trial")]

const HELP: &str = r#"Retrial needs `--cfg madsim`. Add these lines to .cargo/config.toml:
    [build]
    rustflags = ["--cfg", "madsim"]
A RUSTFLAGS variable replaces them, so it must have the flag too."#;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var_os("CARGO_CFG_MADSIM").is_none() {
        eprintln!("{HELP}");
        std::process::exit(1);
    }
}
