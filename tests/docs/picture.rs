//! Renders the README's picture of a scenario from the output of its `retrial run` command.

use anstyle_svg::{Term, WIN10_CONSOLE};

use crate::generated::{check_file, without_wall_time};
use crate::markdown::Page;
use crate::session::Session;

#[test]
fn the_picture_shows_a_violation_with_its_fault_and_its_seed() {
    let readme = Page::read("README.md".as_ref());
    let blocks = readme.blocks();
    let command =
        blocks.iter().find(|it| it.body.starts_with("retrial run")).unwrap().body.trim_end();
    let output = Session::new().run(&format!("export CLICOLOR_FORCE=1; {command}"), 0).unwrap();
    for part in ["violated", "lost power", "--seed"] {
        assert!(output.contains(part), "`{part}` is missing:\n{output}");
    }
    let screen = format!("\x1b[1m$ {command}\x1b[0m\n{output}");
    let svg = Term::new().palette(WIN10_CONSOLE).render_svg(&screen);
    check_file("docs/images/finding.svg", &svg, without_wall_time)
        .unwrap_or_else(|stale| panic!("{stale}"));
}
