//! Builds the command line that reproduces a trial.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

/// The scenario's file, and the changes that the command line made to it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Origin {
    /// The path as given on the command line.
    pub file: String,
    /// `--set` arguments, `K=V`.
    pub overrides: Vec<String>,
    /// Number of variants besides the base.
    pub variants: usize,
    /// The names of the variables that the command line gives.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<String>,
}

/// The prefix of the override that `--kafka` sets.
pub const RELEASE: &str = "run.apache-kafka=";

impl Origin {
    /// Returns `retrial run FILE --seed 17 --variant acks-all --set producers.shop.config.acks=all`.
    pub fn reproduce(&self, variant: Option<&str>, seed: u64) -> String {
        self.line(&format!("--seed {seed}{}", self.variant_flag(variant)))
    }

    /// Returns the command for a range of seeds: `retrial run FILE --seeds 1..=200 --variant acks-all`.
    pub fn reproduce_range(&self, variant: Option<&str>, seeds: &RangeInclusive<u64>) -> String {
        let variant = self.variant_flag(variant);
        self.line(&format!("--seeds {}..={}{variant}", seeds.start(), seeds.end()))
    }

    /// Returns the same command for the base and all its variants.
    pub fn reproduce_all(&self, seed: u64) -> String {
        self.line(&format!("--seed {seed}"))
    }

    fn variant_flag(&self, variant: Option<&str>) -> String {
        match variant {
            None if self.variants == 0 => String::new(),
            variant => format!(" --variant {}", quoted(variant.unwrap_or(BASE))),
        }
    }

    fn line(&self, flags: &str) -> String {
        let mut line = format!("retrial run {} {flags}", quoted(&self.file));
        for set in &self.overrides {
            let option = match set.strip_prefix(RELEASE) {
                Some(release) => format!(" --kafka {}", quoted(release)),
                None => format!(" --set {}", quoted(set)),
            };
            line.push_str(&option);
        }
        line + &env_flags(&self.env)
    }
}

/// Returns ` --env NAME` for each name, to be appended to a command.
pub fn env_flags(names: &[String]) -> String {
    names.iter().map(|it| format!(" --env {}", quoted(it))).collect()
}

/// The name that `--variant` uses for the scenario without any variant.
pub const BASE: &str = "base";

/// Quotes an argument for a POSIX shell, if it needs quoting.
pub fn quoted(word: &str) -> String {
    let is_plain =
        word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./=:,+@%".contains(letter));
    if is_plain && !word.is_empty() {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Returns the version for which a trace digest is valid.
pub(crate) fn engine() -> String {
    format!("retrial {}", env!("CARGO_PKG_VERSION"))
}
