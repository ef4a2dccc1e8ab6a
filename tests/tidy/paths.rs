//! The source files that `README.md` and `ARCHITECTURE.md` mention exist.

use std::path::Path;

/// Returns the `.rs` paths in backticks that do not exist. A path may be abbreviated, as in `broker/node.rs`.
fn missing(text: &str) -> Vec<&str> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let bases = ["", "src", "src/kafka", "src/testbed"].map(|base| root.join(base));
    let is_path = |word: &&str| word.ends_with(".rs") && !word.contains(' ');
    let paths = text.split('`').skip(1).step_by(2).filter(is_path);
    paths.filter(|path| !bases.iter().any(|base| base.join(path).exists())).collect()
}

#[test]
fn documents_mention_only_files_that_exist() {
    for document in [include_str!("../../README.md"), include_str!("../../ARCHITECTURE.md")] {
        assert_eq!(missing(document), [""; 0]);
    }
}

#[test]
fn a_missing_file_is_detected() {
    assert_eq!(missing("`broker/lib.rs` or `broker/bil.rs`"), ["broker/bil.rs"]);
}
