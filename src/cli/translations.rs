//! The Chinese texts of lessons, for `retrial book` and `retrial play`.

use std::path::Path;

use anyhow::anyhow;
use retrial_report::viewer::Catalogue;

/// The file, in a directory of lessons, with their Chinese texts.
pub(super) const FILE: &str = "chinese.toml";
/// That file for the lessons and exercises that come with the binary.
pub(super) const BUILT_IN: &str = include_str!("../../scenarios/lessons/chinese.toml");

/// The size limit of such a file.
const MAX_BYTES: u64 = 16 << 20;

/// Returns Retrial's own texts, with those of the directories that have any.
pub(super) fn chinese<'p>(dirs: impl IntoIterator<Item = &'p Path>) -> anyhow::Result<Catalogue> {
    let mut chinese = Catalogue::chinese();
    chinese.add(BUILT_IN)?;
    for file in dirs.into_iter().map(|dir| dir.join(FILE)).filter(|file| file.is_file()) {
        let text =
            String::from_utf8(retrial_scenario::read_whole(&file, MAX_BYTES, "translations")?);
        let added = text.map_err(anyhow::Error::new).and_then(|it| Ok(chinese.add(&it)?));
        added.map_err(|error| anyhow!("{}: {error}", file.display()))?;
    }
    Ok(chinese)
}
