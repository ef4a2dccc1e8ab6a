//! `retrial lint`: checks scenario files without running them.

use retrial_report::count;

use super::{args::Lint, exit::Exit, scenarios, streams::Streams};

pub(super) fn lint(args: &Lint, streams: &mut Streams) -> anyhow::Result<Exit> {
    match scenarios::load(&args.paths, &[])? {
        Ok(loaded) => {
            let variants: usize = loaded.iter().map(|one| one.scenario.variants.len()).sum();
            let (files, variants) = (count(loaded.len(), "file"), count(variants, "variant"));
            let text = format!("✓ {files}, {variants}: no problems\n");
            let text = streams.layout().finish(text);
            streams.print(&text)?;
            Ok(Exit::AsExpected)
        }
        Err(problems) => {
            scenarios::print_problems(&problems, streams)?;
            Ok(Exit::BadInput)
        }
    }
}
