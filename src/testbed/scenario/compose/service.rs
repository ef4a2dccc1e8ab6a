//! What Retrial takes from a service of a Compose project.

use std::path::{Path, PathBuf};

use retrial_plan::{Command, Environment};

use super::yaml::{Node, Value};
use crate::env_file::{Format, read_into};
use crate::interpolation::{Interpolation, Scope};

/// The keys that change what a program finds when it starts, and that Retrial does not read.
const UNREAD: [&str; 6] =
    ["configs", "models", "post_start", "pre_start", "secrets", "working_dir"];

/// A service, after all files have been merged. Its paths are relative to the current directory.
#[derive(Clone, Debug)]
pub struct ComposeService {
    /// False if it has profiles, and `COMPOSE_PROFILES` names none of them.
    pub is_active: bool,
    /// The name of its image.
    pub image: Option<String>,
    /// How it is built from source.
    pub build: Option<Build>,
    /// `None` leaves it to the image.
    pub entrypoint: Option<Command>,
    /// `None` leaves it to the image.
    pub command: Option<Command>,
    /// The variables of `env_file` and of `environment`. As for Compose, a missing file matters only if the service is used.
    pub environment: Result<Environment, String>,
    /// Its further names in a network.
    pub aliases: Vec<String>,
    /// Its ports on the host.
    pub published: Vec<u16>,
    /// The target and the source of each bind mount.
    pub mounts: Vec<(String, PathBuf)>,
    /// Those of its keys that may affect its program, but are not read.
    pub unread: Vec<&'static str>,
}

/// The `build` of a service.
#[derive(Clone, Debug)]
pub struct Build {
    /// The directory with its sources.
    pub context: PathBuf,
    /// The path of its Dockerfile.
    pub dockerfile: PathBuf,
    /// The text that takes the place of that file.
    pub inline: Option<String>,
    /// The stage of the Dockerfile, unless it is the last.
    pub target: Option<String>,
}

impl ComposeService {
    /// Reads a normalised service.
    pub(super) fn read(
        service: &Node,
        profiles: &[&str],
        scope: Scope<'_>,
        interpolation: &mut Interpolation,
    ) -> Result<Self, String> {
        let own = texts(service.items_of("profiles"))?;
        let is_named = |profile: &&str| *profile == "*" || own.iter().any(|it| it == profile);
        let networks = service.entries_of("networks")?;
        let aliases = networks.iter().flat_map(|(_, network)| network.items_of("aliases"));
        let names = ["container_name", "hostname"].iter().filter_map(|key| service.get(key));
        let ports = service.items_of("ports").map(published).collect::<Result<Vec<_>, _>>()?;
        let mounts = service.entries_of("volumes")?.into_iter().filter_map(|(target, source)| {
            let Value::Text(source) = &source.value else { return None };
            Some((target.clone(), source.into()))
        });
        Ok(ComposeService {
            is_active: own.is_empty() || profiles.iter().any(is_named),
            image: service.text_of("image")?.map(str::to_owned),
            build: service.get("build").map(build).transpose()?,
            entrypoint: service.get("entrypoint").map(words).transpose()?,
            command: service.get("command").map(words).transpose()?,
            environment: environment(service, scope, interpolation),
            aliases: texts(aliases.chain(names))?,
            published: ports.concat(),
            mounts: mounts.collect(),
            unread: UNREAD.into_iter().filter(|key| service.get(key).is_some()).collect(),
        })
    }

    /// Returns the words of its `entrypoint` and its `command`.
    pub fn words(&self) -> Command {
        self.entrypoint.iter().chain(&self.command).flatten().cloned().collect()
    }
}

fn texts<'n>(nodes: impl Iterator<Item = &'n Node>) -> Result<Vec<String>, String> {
    nodes.map(|node| node.text().map(str::to_owned)).collect()
}

fn words(command: &Node) -> Result<Command, String> {
    match &command.value {
        Value::Text(line) => shlex::split(line).ok_or_else(|| command.expected("a closing quote")),
        _ => texts(command.items()),
    }
}

fn build(build: &Node) -> Result<Build, String> {
    let context = PathBuf::from(build.text_of("context")?.unwrap_or("."));
    Ok(Build {
        dockerfile: context.join(build.text_of("dockerfile")?.unwrap_or("Dockerfile")),
        context,
        inline: build.text_of("dockerfile_inline")?.map(str::to_owned),
        target: build.text_of("target")?.map(str::to_owned),
    })
}

/// Returns the host's ports in an item of `ports`.
fn published(port: &Node) -> Result<Vec<u16>, String> {
    let range = match &port.value {
        Value::Text(short) => short.rsplit(':').nth(1),
        _ => port.text_of("published")?,
    };
    let Some(range) = range.filter(|range| !range.is_empty()) else { return Ok(Vec::new()) };
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    match (first.parse::<u16>(), last.parse()) {
        (Ok(first), Ok(last)) => Ok((first..=last).collect()),
        _ => Err(port.expected("a port from 0 to 65535, or a range of them")),
    }
}

fn environment(
    service: &Node,
    scope: Scope<'_>,
    interpolation: &mut Interpolation,
) -> Result<Environment, String> {
    let (mut own, mut unset) = (Environment::new(), Vec::new());
    for (name, node) in service.entries_of("environment")? {
        let value = match node.value {
            Value::Null => interpolation.get(name, scope),
            _ => Some(node.text()?.to_owned()),
        };
        match value {
            Some(value) => _ = own.insert(name.clone(), value),
            None => unset.push(name),
        }
    }
    let mut all = Environment::new();
    for (file, options) in service.entries_of("env_file")? {
        let format = match options.text_of("format")? {
            None => Format::Compose,
            Some("raw") => Format::Raw,
            Some(_) => return Err(options.expected("no `format`, or `raw`")),
        };
        if Path::new(file).exists() {
            read_into(&mut all, file.as_ref(), format, &[scope, &[&own]].concat(), interpolation)?;
        } else if options.text_of("required")? != Some("false") {
            return Err(format!(
                "{}: the env file {file} does not exist\n  = help: create it, or give it `required: false`",
                options.place
            ));
        }
    }
    // A name without a value also removes that of an env file.
    all.retain(|name, _| !unset.contains(&name));
    all.extend(own);
    Ok(all)
}
