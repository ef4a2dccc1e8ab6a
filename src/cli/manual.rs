//! `retrial completions` and `retrial man`: shell completions and man pages, generated from the clap definitions.

use std::io;

use clap::Command;
use clap_mangen::roff::{Roff, roman};

use super::args::{self, Completions, Man};
use super::{exit::Exit, outputs, streams::Streams};

pub(super) fn completions(args: &Completions, streams: &mut Streams) -> anyhow::Result<Exit> {
    // `generate` panics on a write error, such as a closed pipe, so it writes to a buffer.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut args::command(), "retrial", &mut script);
    streams.out.write_all(&script)?;
    Ok(Exit::AsExpected)
}

pub(super) fn man(args: &Man, streams: &mut Streams) -> anyhow::Result<Exit> {
    let mut command = args::command().disable_help_subcommand(true);
    // This gives the subcommands their full names: `retrial-run`.
    command.build();
    let Some(dir) = &args.out else {
        streams.print(&page(&command)?)?;
        return Ok(Exit::AsExpected);
    };
    let subcommands = command.get_subcommands().filter(|it| !it.is_hide_set());
    for command in [&command].into_iter().chain(subcommands) {
        let name = command.get_display_name().unwrap_or(command.get_name());
        outputs::write(&dir.join(format!("{name}.1")), &page(command)?)?;
    }
    Ok(Exit::AsExpected)
}

/// Renders the man page of a command in roff.
fn page(command: &Command) -> io::Result<String> {
    // clap_mangen would reflow the examples and tables after the options into a single paragraph.
    let mut page = Vec::new();
    clap_mangen::Man::new(command.clone().after_help(None::<&str>))
        .source(concat!("retrial ", env!("CARGO_PKG_VERSION")))
        .manual("Retrial Manual")
        .render(&mut page)?;
    let mut sections = Roff::new();
    for line in command.get_after_help().map(ToString::to_string).unwrap_or_default().lines() {
        if let Some(text) = line.strip_prefix("  ") {
            sections.text([roman(text)]);
        } else if let Some(heading) = line.strip_suffix(':') {
            sections.control("SH", [heading.to_uppercase().as_str()]).control("nf", []);
        }
    }
    Ok(String::from_utf8_lossy(&page).into_owned() + &sections.to_roff())
}
