//! Tests of `completions` and `man`.

use super::commands::{assert_has, output_of, text_of};

#[test]
fn every_shell_completes_commands_and_flags() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        assert_has(&output_of(&["completions", shell]), &["shrink", "junit", "keep-going"]);
    }
}

#[test]
fn every_command_has_a_man_page_with_its_examples() {
    let dir = tempfile::tempdir().unwrap();
    output_of(&["man", "--out", dir.path().to_str().unwrap()]);
    let top = output_of(&["man"]);
    assert_eq!(text_of(&dir.path().join("retrial.1")), top);
    assert_has(&top, &[".TH retrial 1", ".SH \"EXIT STATUS\"\n.nf\n  0  every"]);
    for command in crate::command().get_subcommands().filter(|it| !it.is_hide_set()) {
        let name = command.get_name();
        assert_has(&top, &[&format!("retrial\\-{name}(1)")]);
        let page = text_of(&dir.path().join(format!("retrial-{name}.1")));
        assert_has(&page, &[".SH EXAMPLES\n.nf\n", &format!("\nretrial {name}")]);
    }
}
