//! The entry point: parses the arguments, dispatches to a command, and turns its result into an exit code.

use std::{ffi::OsString, io};

use clap::FromArgMatches;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use retrial_report::Charset;
use retrial_scenario::{RENAMED, nearest};

use super::args::{self, Args, Subcommands};
use super::consent::Consent;
use super::streams::{Destination, Streams};
use super::variables::Given;
use super::{
    book, compare, exit::Exit, explain, hunt, lint, list, logging, manual, play, replay, review,
    run, separator, serve, shrink,
};

/// Runs the program with the process's arguments and standard streams. `version` is the text of `--version`.
pub fn main(version: &'static str) -> Exit {
    logging::start();
    let mut out = anstream::stdout();
    let mut err = anstream::stderr();
    let streams = Streams::new(&mut out, &mut err, Destination::Process);
    dispatch(std::env::args_os(), version, streams)
}

/// Runs the program in-process for a test: 100 columns, no signal handlers. `args` starts with the program
/// name. The output contains colour escapes.
#[cfg(test)]
pub(super) fn main_from<A: Into<OsString> + Clone>(
    args: impl IntoIterator<Item = A>,
    out: &mut (dyn io::Write + Send),
    err: &mut (dyn io::Write + Send),
) -> Exit {
    dispatch(args, env!("CARGO_PKG_VERSION"), Streams::new(out, err, Destination::Buffers))
}

fn dispatch<A: Into<OsString> + Clone>(
    args: impl IntoIterator<Item = A>,
    version: &'static str,
    mut streams: Streams,
) -> Exit {
    super::programs::install();
    streams.build = version;
    let words: Vec<OsString> = args.into_iter().map(Into::into).collect();
    if let Err(error) = separator::require(&words) {
        return report_error(&error, &mut streams);
    }
    let matches = args::command().version(version).try_get_matches_from(words);
    let command = matches.iter().find_map(|it| it.subcommand_name()).unwrap_or_default().to_owned();
    let mut args = match matches.and_then(|matches| Args::from_arg_matches(&matches)) {
        Ok(args) => args,
        Err(error) => return print_usage(error, &mut streams),
    };
    if args.ascii {
        streams.charset = Charset::Ascii;
    }
    if args.unconfined {
        super::programs::allow_unconfined();
    }
    streams.consent = match Given::take(&mut args) {
        Ok(given) => Consent::of(&command, &args, given),
        Err(error) => return report_error(&error, &mut streams),
    };
    // These start programs before they have a plan.
    let discovers = matches!(&args.subcommand, Subcommands::Check(check) if check.discovers());
    if (discovers || streams.consent.simulates_apache_kafka())
        && let Err(error) = super::programs::check_host()
    {
        return report_error(&error, &mut streams);
    }
    let ended = match &args.subcommand {
        #[cfg(feature = "programs")]
        Subcommands::Check(check) => super::check::check(check, &mut streams),
        #[cfg(feature = "programs")]
        Subcommands::Merge(merge) => super::check::merge(merge, &mut streams),
        #[cfg(not(feature = "programs"))]
        Subcommands::Check(_) | Subcommands::Merge(_) => {
            super::programs::check_host().map(|()| Exit::BadInput)
        }
        Subcommands::Review(review) => review::review(review, &mut streams),
        Subcommands::Run(run) => run::run(run, &mut streams),
        Subcommands::Hunt(hunt) => hunt::hunt(hunt, &mut streams),
        Subcommands::Shrink(shrink) => shrink::shrink(shrink, &mut streams),
        Subcommands::Replay(replay) => replay::replay(replay, &mut streams),
        Subcommands::Compare(compare) => compare::compare(compare, &mut streams),
        Subcommands::Book(book) => book::book(book, &mut streams),
        Subcommands::Play(play) => play::play(play, &mut streams),
        Subcommands::List(list) => list::list(list, &mut streams),
        Subcommands::Schema(schema) => explain::schema(schema, &mut streams),
        Subcommands::Explain(explain) => explain::explain(explain, &mut streams),
        Subcommands::Lint(lint) => lint::lint(lint, &mut streams),
        Subcommands::Serve(serve) => serve::serve(serve, &mut streams),
        Subcommands::Completions(completions) => manual::completions(completions, &mut streams),
        Subcommands::Man(man) => manual::man(man, &mut streams),
    };
    finish(ended, &mut streams)
}

/// Flushes the output, and reports the error of a command or of that.
fn finish(ended: anyhow::Result<Exit>, streams: &mut Streams) -> Exit {
    let flushed = streams.flush();
    ended
        .and_then(|exit| Ok(flushed.map(|()| exit)?))
        .unwrap_or_else(|error| report_error(&error, streams))
}

/// Prints a clap "error": help and version go to standard output and succeed; anything else is a usage error.
fn print_usage(mut error: clap::Error, streams: &mut Streams) -> Exit {
    correct_tip(&mut error);
    let text = error.render().ansi().to_string();
    let (written, exit) = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
            (streams.print(&text), Exit::AsExpected)
        }
        _ => (streams.eprint(&text), Exit::BadInput),
    };
    finish(written.map(|()| exit).map_err(Into::into), streams)
}

/// Keeps clap's suggestion for an unknown flag only if it corrects a typing error. Clap also offers `--out` for `--output`.
fn correct_tip(error: &mut clap::Error) {
    let text = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let [wrong, near] = [ContextKind::InvalidArg, ContextKind::SuggestedArg].map(text);
    let Some(wrong) = wrong.strip_prefix("--") else { return };
    let near = near.trim_start_matches('-');
    let is_typo = near.starts_with(wrong) || nearest(wrong, [near]).is_some();
    if error.kind() != ErrorKind::UnknownArgument || is_typo {
        return;
    }
    // The usage line is that of the suggested flag.
    if error.remove(ContextKind::SuggestedArg).is_some() {
        error.remove(ContextKind::Usage);
    }
    let mut tips = match error.remove(ContextKind::Suggested) {
        Some(ContextValue::StyledStrs(tips)) => tips,
        _ => Vec::new(),
    };
    tips.push(RENAMED.into());
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
}

/// Reports the error that stopped a command. It counts as bad input, unless it is a broken pipe.
fn report_error(error: &anyhow::Error, streams: &mut Streams) -> Exit {
    let is_broken_pipe = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    if error.downcast_ref().is_some_and(is_broken_pipe)
        || streams.eprint(&format!("error: {error:#}\n")).as_ref().is_err_and(is_broken_pipe)
    {
        return Exit::Interrupted;
    }
    Exit::BadInput
}
