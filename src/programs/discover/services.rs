//! The programs of a check: which they are, and what each reads and writes.

use std::{path::Path, str::FromStr};

use retrial_plan::{Command, Environment, shortened};
use retrial_scenario::Variables;
use retrial_types::{SortedMap, SortedSet};

use super::project::{self, Compose, Definition};

/// The name of the first program's machine until its group is known, and the beginning of the others'. No group id has it by
/// chance.
pub(super) const HOST: &str = "retrial-host";

/// The value of `--service`: `NAME`, or `NAME=COMMAND`.
#[derive(Clone, Debug)]
pub struct Selection {
    name: String,
    command: Option<Command>,
}

impl FromStr for Selection {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, line) =
            text.split_once('=').map_or((text, None), |(name, line)| (name, Some(line)));
        let is_legal =
            |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
        if name.is_empty() || !name.chars().all(is_legal) {
            return Err(
                "expected NAME or NAME=COMMAND, with letters, digits, `.`, `_` and `-` in the name",
            );
        }
        let split = |line| shlex::split(line).filter(|words| !words.is_empty());
        let command =
            line.map(|line| split(line).ok_or("the command is empty, or has an open quote"));
        let command = command.transpose()?;
        let is_operator = |word: &String| ["&&", "||", "|", ";"].contains(&&**word);
        if command
            .as_ref()
            .is_some_and(|words| words[0].contains('=') || words.iter().any(is_operator))
        {
            return Err("no shell runs the command: write NAME=sh -c \"...\"");
        }
        Ok(Selection { name: name.to_owned(), command })
    }
}

/// One program.
#[derive(Clone, Default)]
pub(super) struct Service {
    /// What its owner calls it; `program` if it is the only one, and no web service with a name.
    pub label: String,
    /// Its machine while it gets probes.
    pub machine: String,
    pub command: Command,
    /// The same, as the scenario has it.
    pub written_command: Command,
    /// True if the Compose file has it.
    pub is_defined: bool,
    pub env: Environment,
    /// The same, as the scenario has it: with references.
    pub written_env: Environment,
    /// The topics to which it has sent records.
    pub written: SortedSet<String>,
    /// The topics that each of its groups reads. A consumer without a group id has the empty one.
    pub groups: SortedMap<String, SortedSet<String>>,
    /// Those of them that the group's coordinator has assigned to it.
    pub assigned: SortedMap<String, SortedSet<String>>,
    /// The one that reads the most input.
    pub group: Option<String>,
    /// The others that read input, with its topics.
    pub additional: Vec<(String, Vec<String>)>,
    /// True if it is one of several, and the probes have made it write nothing but logs and caches.
    pub only_logs: bool,
    /// Why it has only one member.
    pub alone: Option<&'static str>,
}

impl Service {
    /// Returns its name in the scenario.
    pub fn name(&self) -> String {
        self.group.clone().filter(|id| !id.is_empty()).unwrap_or_else(|| self.label.clone())
    }

    /// Returns the topics of its main group.
    pub fn topics(&self) -> impl Iterator<Item = &String> {
        self.group.iter().filter_map(|id| self.groups.get(id)).flatten()
    }

    /// Returns the topics whose records are judged.
    pub fn inputs(&self) -> impl Iterator<Item = &String> {
        self.topics().chain(self.additional.iter().flat_map(|(_, topics)| topics))
    }

    /// Removes the topics from its groups that it writes in order to read them back. It seeks in those by itself, whereas it gets
    /// its input from a group.
    pub fn drop_state_topics(&mut self) {
        for (group, assigned) in self.assigned.iter() {
            let topics = self.groups.entry(group.clone()).or_default();
            topics.retain(|topic| assigned.contains(topic) || !self.written.contains(topic));
        }
    }

    /// Chooses its main group by the topics that `may_get` records, and its additional ones by those that `gets` some.
    pub fn choose_groups(
        &mut self,
        may_get: impl Fn(&String) -> bool,
        gets: impl Fn(&String) -> bool,
    ) {
        let counts = self
            .groups
            .iter()
            .rev()
            .map(|(id, topics)| (id, topics.iter().filter(|topic| may_get(topic)).count()));
        let most = counts
            .filter(|(_, count)| *count > 0)
            .max_by_key(|(id, count)| (!id.is_empty(), *count));
        self.group = most.map(|(id, _)| id.clone());
        self.additional.clear();
        for (id, topics) in
            self.groups.iter().filter(|(id, _)| !id.is_empty() && Some(*id) != self.group.as_ref())
        {
            let own = topics.iter().filter(|topic| {
                gets(topic) || (may_get(topic) && self.topics().any(|main| main == *topic))
            });
            let own = Vec::from_iter(own.cloned());
            self.additional.extend((!own.is_empty()).then(|| (id.clone(), own)));
        }
    }

    /// True if one of its checked groups has its host name in its id.
    pub fn is_named_after_host(&self) -> bool {
        self.group
            .iter()
            .chain(self.additional.iter().map(|(id, _)| id))
            .any(|id| id.contains(HOST))
    }
}

/// A program with its name, and with what the Compose file says about it.
pub(super) type Selected<'c> = (String, Command, Option<&'c Definition>);

/// Returns the program of the command line, or else the selected services, or else all that are built from source.
pub(super) fn select<'c>(
    command: &Command,
    selections: &[Selection],
    compose: &'c Compose,
) -> Result<Vec<Selected<'c>>, String> {
    let Compose { file, services, .. } = compose;
    let find = |name: &str| {
        services.iter().find(|service| service.name == name).ok_or_else(|| {
            match Vec::from_iter(services.iter().map(|service| &*service.name)).join(", ") {
                names if names.is_empty() => {
                    "--service needs a Compose file: name it with --compose".to_owned()
                }
                names => format!("--service {name}: {file} has only {names}"),
            }
        })
    };
    if !command.is_empty() {
        let here = Vec::from_iter(services.iter().filter(|service| service.is_built_here));
        let own = match selections {
            [] => project::only(&here, |service| service.is_active),
            [Selection { name, command: None }] => Some(find(name)?),
            _ => return Err(
                "for several programs, give each as --service NAME=COMMAND, and none after `--`"
                    .into(),
            ),
        };
        return Ok(vec![("program".into(), command.clone(), own)]);
    }
    let built = compose.built().into_iter().filter(|_| selections.is_empty());
    let built = built.map(|name| Selection { name: name.into(), command: None });
    let mut all: Vec<Selected<'_>> = Vec::new();
    for Selection { name, command } in built.chain(selections.to_vec()) {
        if all.iter().any(|(known, ..)| *known == name) {
            return Err(format!("--service {name} is given twice"));
        }
        let unknown = |why| {
            format!(
                "{file} does not say how to start {name}: {why}\n  = help: name each program with --service NAME, and this one with --service '{name}=COMMAND'"
            )
        };
        let command = command.map_or_else(|| find(&name)?.command.clone().map_err(unknown), Ok)?;
        let definition = find(&name).ok();
        all.push((name, command, definition));
    }
    all.first()
        .ok_or("no service is built from source: name each program with --service NAME=COMMAND")?;
    Ok(all)
}

/// Gives each program its environment, and notes where that comes from. The variables that are `given` apply to all.
pub(super) fn prepare(
    selected: Vec<Selected<'_>>,
    compose: &Compose,
    given: &Environment,
    values: &mut Variables,
    notes: &mut Vec<String>,
) -> Result<Vec<Service>, String> {
    let (file, mut all) = (&compose.file, Vec::new());
    // A service with only an image may be the program too.
    let others =
        compose.services.iter().filter(|it| it.env.as_ref().is_ok_and(|env| !env.is_empty()));
    let others = others.filter(|it| compose.servers.iter().all(|server| server.name != it.name));
    let candidates = match compose.built().join(", ") {
        built if built.is_empty() => Vec::from_iter(others.map(|it| &*it.name)).join(", "),
        built => built,
    };
    for ((label, written_command, definition), number) in selected.into_iter().zip(1..) {
        let command = values.command(&written_command, Path::new(""))?;
        let mut written_env = Environment::new();
        // Otherwise npm calls its registry.
        if Path::new("package.json").exists() && command[0] != "node" {
            written_env.insert("npm_config_update_notifier".into(), "false".into());
        }
        if let Some(Definition { name, env, unread, .. }) = definition {
            let own = env.clone()?;
            notes.extend(
                (!own.is_empty()).then(|| format!("From {file}, service {name}: {}", names(&own))),
            );
            notes.extend(
                (!unread.is_empty()).then(|| {
                    format!("Not used: these keys of service {name}: {}", unread.join(", "))
                }),
            );
            written_env.extend(own);
        } else if !candidates.is_empty() {
            let note = format!("No variables from {file}: --service selects one of {candidates}");
            notes.extend((!notes.contains(&note)).then_some(note));
        }
        written_env.extend(given.clone());
        all.push(Service {
            label,
            machine: if number == 1 { HOST.to_owned() } else { format!("{HOST}-{number}") },
            command,
            written_command,
            is_defined: definition.is_some(),
            env: values.values(&written_env),
            written_env,
            ..Service::default()
        });
    }
    Ok(all)
}

/// Lists the names of variables.
pub(super) fn names(env: &Environment) -> String {
    shortened(&Vec::from_iter(env.keys().cloned()).join(", "), 200)
}
