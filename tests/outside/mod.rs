//! Retrial in the tests of other projects: `cargo test`, pytest and the GitHub Action.

use std::path::{Path, PathBuf};
use std::{fs, os::unix::fs::symlink, process::Command};

use tempfile::TempDir;

use crate::clients::environment::{self, prepared, require};
use crate::clients::program::run;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

const MANIFEST: &str = r#"
[package]
name = "shop"
version = "0.1.0"
edition = "2021"

[lib]
path = "shop.rs"

[dev-dependencies]
retrial-harness = { path = "../vendor/retrial/src/harness", version = "=VERSION" }
"#;

fn here() -> PathBuf {
    Path::new(ROOT).join("tests/outside")
}

/// Returns a workspace with the member `shop`, which needs Retrial in `vendor/retrial`.
fn workspace() -> TempDir {
    let home = tempfile::tempdir().unwrap();
    let path = |file: &str| home.path().join(file);
    fs::create_dir(path("vendor")).unwrap();
    fs::create_dir(path("shop")).unwrap();
    fs::write(path("Cargo.toml"), "[workspace]\nmembers = ['shop']\nresolver = '2'").unwrap();
    fs::write(path("shop/Cargo.toml"), MANIFEST.replace("VERSION", env!("CARGO_PKG_VERSION")))
        .unwrap();
    // These versions are already downloaded.
    fs::copy(Path::new(ROOT).join("Cargo.lock"), path("Cargo.lock")).unwrap();
    for file in ["shop.rs", "billing.scenario.toml", "later-version"] {
        fs::copy(here().join(file), path("shop").join(file)).unwrap();
    }
    home
}

fn command(program: impl AsRef<Path>, directory: &Path) -> Command {
    let mut command = Command::new(program.as_ref());
    command.current_dir(directory).env("RETRIAL", env!("CARGO_BIN_EXE_retrial"));
    command.env_remove("RETRIAL_SEED").env_remove("CARGO_TARGET_DIR");
    command
}

#[test]
fn a_member_of_another_workspace_runs_retrial_in_its_tests() {
    let home = workspace();
    symlink(ROOT, home.path().join("vendor/retrial")).unwrap();
    let cargo = || {
        let mut cargo = command(env!("CARGO"), home.path());
        cargo.args(["test", "--offline", "--lib", "--config", "profile.dev.debug=false"]);
        cargo
    };
    let printed = run(&mut cargo()).unwrap_or_else(|it| panic!("{it}"));
    assert!(printed.contains("test the_fix_passes ... ok"), "{printed}");
    for file in ["the_fix_passes/junit.xml", "a_check_has_typed_results-2/report.json"] {
        assert!(home.path().join("target/retrial/shop/shop").join(file).is_file(), "{file}");
    }
    assert_eq!(fs::read_dir(home.path().join("shop")).unwrap().count(), 4);
    for (name, value, message) in [
        ("RETRIAL_SEED", "77", "RETRIAL_SEED=77 cargo test -p shop"),
        ("RETRIAL_SEED", "many", "RETRIAL_SEED must be a whole number"),
        ("RETRIAL", "./missing", "`./missing` cannot be started"),
        ("RETRIAL", "./later-version", "prints version 2 of its JSON, not 1"),
        ("RETRIAL", "true", "ended without a result"),
    ] {
        let printed = run(cargo().args(["--", "--ignored"]).env(name, value)).unwrap_err();
        assert_eq!(printed.matches(message).count(), 2, "{message}\n{printed}");
    }
}

#[test]
fn a_copy_of_retrial_can_be_vendored_into_another_workspace() {
    let home = workspace();
    let copy = home.path().join("vendor/retrial");
    fs::create_dir(&copy).unwrap();
    run(command("cp", ROOT.as_ref()).args(["-R", "Cargo.toml", "src"]).arg(copy)).unwrap();
    for directory in [".", "shop"] {
        let tree =
            run(command(env!("CARGO"), &home.path().join(directory)).args(["tree", "--offline"]));
        assert!(tree.unwrap().contains("retrial-harness"));
    }
}

#[test]
#[ignore = "needs Python"]
fn the_python_package_and_the_action_pass_their_tests() {
    let requirements = here().join("requirements.txt");
    let venv = prepared("pytest", &[&requirements], |directory| {
        environment::run(Command::new("python3").args(["-m", "venv"]).arg(directory))?;
        let mut pip = Command::new(directory.join("bin/python"));
        environment::run(
            pip.args(["-m", "pip", "install", "--no-compile", "-r"]).arg(&requirements),
        )
    });
    let python = require("Python 3 with venv, and access to PyPI", venv).join("bin/python");
    let mut pytest = command(python, &here());
    pytest.args(["-B", "-m", "pytest", "-p", "no:cacheprovider"]);
    run(pytest.env("PYTHONPATH", Path::new(ROOT).join("packaging/python")))
        .unwrap_or_else(|it| panic!("{it}"));
}
