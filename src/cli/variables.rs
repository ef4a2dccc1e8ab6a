//! The variables that the command line gives to scenarios. Files get only their names.

use anyhow::bail;
use retrial_plan::Environment;
use retrial_report::env_flags;
use retrial_scenario::{Variables, toml_key};

use super::args::{Args, Subcommands};
use super::secrets;

#[derive(Clone, Debug, Default)]
pub(super) struct Given {
    pub values: Environment,
    /// The names of `--env`. The other values are from `--header` and `--set`.
    pub of_env: Vec<String>,
    /// The names of the variables that `--set` gives a value.
    assigned: Vec<String>,
    /// Those whose values were typed, and do not look secret.
    plain: Vec<String>,
}

impl Given {
    /// Collects the values of `--env`, and replaces the secrets in `--header` and `--set` with references.
    #[allow(clippy::disallowed_methods, reason = "the user names each variable")]
    pub fn take(args: &mut Args) -> anyhow::Result<Given> {
        let (mut given, mut unset) = (Given::default(), Vec::new());
        for (name, typed) in &args.env {
            given.plain.retain(|it| it != name);
            if typed.as_ref().is_some_and(|it| !secrets::is_secret(name, it)) {
                given.plain.push(name.clone());
            }
            match typed.clone().or_else(|| std::env::var(name).ok()) {
                Some(value) => _ = given.values.insert(name.clone(), value),
                None => unset.push(&**name),
            }
        }
        unset.retain(|it| !given.values.contains_key(*it));
        if let [first, ..] = unset[..] {
            bail!(
                "--env: not set in your environment: {}\n  = help: export each, or write --env {first}=VALUE",
                unset.join(", ")
            );
        }
        given.of_env = given.names();
        let overrides = match &mut args.subcommand {
            Subcommands::Check(check) => {
                // A brace is that of a placeholder or of a reference.
                for (name, value) in check.header.iter_mut().filter(|it| !it.1.contains('{')) {
                    if secrets::is_credential(name) {
                        *value = given.refer(&name.to_uppercase().replace('-', "_"), value);
                    }
                }
                &mut check.overrides
            }
            Subcommands::Run(run) => &mut run.overrides,
            Subcommands::Hunt(hunt) => &mut hunt.overrides,
            Subcommands::Shrink(shrink) => &mut shrink.overrides,
            Subcommands::Replay(_) | Subcommands::Compare(_) | Subcommands::Book(_) => {
                return Ok(given);
            }
            _ if given.of_env.is_empty() && !args.unconfined => return Ok(given),
            _ => {
                let flag = if args.unconfined { "--unconfined" } else { "--env" };
                bail!("{flag} has no effect, because this command runs no real program")
            }
        };
        for set in overrides {
            if let Some(changed) = given.without_secrets(set) {
                *set = changed;
            }
        }
        Ok(given)
    }

    /// Adds a value under this name or a similar one, and returns its reference.
    fn refer(&mut self, name: &str, value: &str) -> String {
        let mut name = name.to_owned();
        while self.values.get(&name).is_some_and(|it| it != value) {
            name.push('_');
        }
        self.values.insert(name.clone(), value.to_owned());
        Variables::reference(&name)
    }

    /// Returns an override with references in place of its secret variables and headers; `None` if it has none.
    fn without_secrets(&mut self, set: &str) -> Option<String> {
        let (key, value) = set.split_once('=')?;
        let bare = format!("{key}={}", toml::Value::from(value.trim()));
        let table: toml::Table = set.parse().or_else(|_| bare.parse()).ok()?;
        let mut changed = table.clone();
        self.replace_secrets(&mut changed, &[]);
        let lines = changed.iter().map(|(key, it)| format!("{}={it}", toml_key(key)));
        (changed != table).then(|| lines.collect::<Vec<_>>().join("\n"))
    }

    fn replace_secrets(&mut self, table: &mut toml::Table, path: &[&str]) {
        let has_variables =
            matches!(path, [_, _, "env"] | ["setup", "env"] | ["callers", _, "headers"]);
        for (key, value) in table {
            self.assigned.extend(has_variables.then(|| key.clone()));
            match value {
                toml::Value::Table(inner) => {
                    self.replace_secrets(inner, &[path, &[key.as_str()]].concat())
                }
                toml::Value::String(text)
                    if has_variables && !text.contains("${") && secrets::is_secret(key, text) =>
                {
                    *text = self.refer(&key.replace('-', "_"), text);
                }
                _ => {}
            }
        }
    }

    /// Returns the names of `--env` that no `--set` overrides. A user adds that flag to a printed command, to try another value.
    pub fn in_force(&self) -> Vec<String> {
        self.of_env.iter().filter(|name| !self.assigned.contains(name)).cloned().collect()
    }

    pub fn names(&self) -> Vec<String> {
        self.values.keys().cloned().collect()
    }

    /// Returns the flags that a further command needs for the same scenario: ` --env NAME`.
    pub fn flags(&self) -> String {
        env_flags(&self.names())
    }

    /// Returns a text for the terminal. Secrets are masked, and commands get the other values back, so that they can be
    /// pasted. JSON does not, because it ends up in files.
    pub fn for_terminal(&self, text: &str) -> String {
        let text = secrets::mask(text);
        if self.plain.is_empty() || text.starts_with('{') {
            return text.into_owned();
        }
        let completed = self.values.iter().map(|(name, value)| match self.plain.contains(name) {
            true => format!("{name}={value}"),
            false => name.clone(),
        });
        let (bare, completed) = (self.flags(), env_flags(&completed.collect::<Vec<_>>()));
        let ends = ["\n", " --", "\u{1b}"].iter();
        ends.fold(text.into_owned(), |text, end| {
            text.replace(&format!("{bare}{end}"), &format!("{completed}{end}"))
        })
    }
}
