//! Reads a project's own configuration: its Compose file. No image is run.
//!
//! Environments and command lines have only references to its values, so no scenario can store one.
#![allow(clippy::disallowed_methods, reason = "these are the user's files")]

use std::{
    collections::VecDeque,
    fs,
    path::{Path, PathBuf},
};

use retrial_plan::{Command, ConfigMap, Environment, SchemaPlan, ServerKind};
use retrial_scenario::{
    Build, ComposeFiles, ComposeService, Variables, below_current_directory, decode_lossy,
    read_head,
};

use super::dockerfile::Image;

const MAX_FILE_BYTES: u64 = 4 << 20;
/// The beginnings of the names of images.
const IMAGES: [(ServerKind, &[&str]); 4] = [
    (ServerKind::Postgres, &["postgres", "postgis", "pgvector", "timescaledb"]),
    (ServerKind::Redis, &["redis", "valkey"]),
    (ServerKind::Mysql, &["mysql", "mariadb", "percona"]),
    (ServerKind::Mongodb, &["mongo"]),
];
/// The images of tools for those servers.
const TOOLS: [&str; 5] = ["express", "exporter", "commander", "insight", "postgrest"];

/// Words in the names of a server's settings that a scenario does not take over. They describe the container, or are needed to
/// observe the server.
const OWN_SETTINGS: [&str; 18] = [
    "user",
    "ssl",
    "tls",
    "port",
    "bind",
    "listen",
    "socket",
    "dir",
    "datadir",
    "dbpath",
    "file",
    "daemonize",
    "fork",
    "bin",
    "replicaof",
    "slaveof",
    "loadmodule",
    "command",
];
/// Parts of the names of those that may be secrets.
const SECRETS: [&str; 9] =
    ["pass", "pwd", "auth", "secret", "token", "cred", "conninfo", "acl", "keyfile"];

/// The most entries of directories that are searched for configuration, the extensions of its files, and the directories to skip.
const MAX_ENTRIES: usize = 5_000;
const SOURCES: [&str; 5] = ["go", "py", "js", "ts", "java"];
const SETTINGS: [&str; 9] =
    ["yaml", "yml", "toml", "env", "ini", "properties", "json", "conf", "sh"];
const DEPENDENCIES: [&str; 4] = ["node_modules", "vendor", "target", "site-packages"];

/// What a Compose file says.
#[derive(Default)]
pub(super) struct Compose {
    /// The names of its files, for messages.
    pub file: String,
    pub services: Vec<Definition>,
    pub servers: Vec<Container>,
}

/// Any service. Its errors matter only if it is checked.
pub(super) struct Definition {
    pub name: String,
    /// False if only a profile would start it.
    pub is_active: bool,
    /// True if it is built from source, and if that is in the current directory.
    pub is_built: bool,
    pub is_built_here: bool,
    pub env: Result<Environment, String>,
    /// How it is started from the current directory, or why that is not known.
    pub command: Result<Command, String>,
    /// Its keys that may affect the program, and are not read.
    pub unread: Vec<&'static str>,
}

/// A service whose image is a server that Retrial has.
pub(super) struct Container {
    pub name: String,
    pub kind: ServerKind,
    pub is_active: bool,
    hosts: Vec<String>,
    published: Vec<u16>,
    pub env: Environment,
    /// What is mounted in docker-entrypoint-initdb.d, in the order in which it runs.
    pub init: Vec<String>,
    /// The options of its command.
    pub settings: ConfigMap,
    /// The names of its other options, and its configuration files.
    pub left_out: Vec<String>,
}

impl Container {
    /// Leaves out the settings that an error of its server names or, if it names none, all. Returns true if it had any.
    pub fn drop_settings(&mut self, error: &str) -> bool {
        let error = error.replace('-', "_");
        let is_named = |name: &str, value: &str| {
            error.contains(&name.replace('-', "_")) || error.contains(&format!("\"{value}\""))
        };
        let names_any = self.settings.iter().any(|(name, value)| is_named(name, value));
        let (dropped, kept): (ConfigMap, _) = std::mem::take(&mut self.settings)
            .into_iter()
            .partition(|(name, value)| !names_any || is_named(name, value));
        self.settings = kept;
        self.left_out.extend(dropped.keys().cloned());
        !dropped.is_empty()
    }

    pub fn is_at(&self, (host, port): &(String, u16)) -> bool {
        self.hosts.iter().any(|it| it.eq_ignore_ascii_case(host))
            || (host == "localhost" && self.published.contains(port))
    }
}

/// Returns the only one of some services, or else the only one that Compose would start.
pub(super) fn only<'s, S>(services: &[&'s S], is_active: impl Fn(&S) -> bool) -> Option<&'s S> {
    let active = Vec::from_iter(services.iter().filter(|service| is_active(service)));
    match (services, &active[..]) {
        ([only], _) | (_, &[only]) => Some(only),
        _ => None,
    }
}

/// Returns the beginning of a regular file.
pub(super) fn read(file: &Path) -> Result<String, String> {
    match file.is_file() {
        true => read_head(file, MAX_FILE_BYTES)
            .map(|bytes| decode_lossy(&bytes))
            .map_err(|it| it.to_string()),
        false => Err(format!("{} is not a file", file.display())),
    }
}

/// Returns the text of a file, or that of the files up to two levels below a directory.
pub(super) fn read_all(path: &Path, depth: u8) -> String {
    let entries =
        fs::read_dir(path).into_iter().flatten().flatten().take(if depth > 0 { 200 } else { 0 });
    read(path)
        .unwrap_or_else(|_| entries.map(|it| read_all(&it.path(), depth - 1) + "\n").collect())
}

/// Returns the text of each source or configuration file in and below the current directory, and whether it is source code.
pub(super) fn texts() -> Vec<(String, bool)> {
    let (mut queue, mut seen, mut all) = (VecDeque::from([PathBuf::from(".")]), 0, Vec::new());
    while let Some(directory) = queue.pop_front().filter(|_| seen < MAX_ENTRIES) {
        let mut entries: Vec<_> = fs::read_dir(directory).into_iter().flatten().flatten().collect();
        entries.sort_by_key(fs::DirEntry::file_name);
        seen += entries.len();
        for entry in entries {
            let name = entry.file_name().to_string_lossy().into_owned();
            let kind = name.rsplit_once('.').map_or("", |(_, extension)| extension);
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                let is_own = !name.starts_with('.') && !DEPENDENCIES.contains(&&*name);
                queue.extend(is_own.then(|| entry.path()));
            } else if (SOURCES.contains(&kind) || SETTINGS.contains(&kind))
                && !name.contains("_test.")
            {
                let text = read(&entry.path()).ok();
                let text = text.filter(|text| !text.lines().any(|line| line == "scenario = 1"));
                all.extend(text.map(|text| (text, SOURCES.contains(&kind))));
            }
        }
    }
    all
}

/// Returns the options in the command of a server, and the names of those that a scenario does not take over.
///
/// They are written as `-c NAME=VALUE`, `--NAME=VALUE`, `--NAME VALUE...` or `--NAME`.
fn settings(command: &[String]) -> (ConfigMap, Vec<String>) {
    let (mut settings, mut left_out) = (ConfigMap::new(), Vec::new());
    if command
        .windows(2)
        .any(|pair| pair[0].ends_with("sh") && pair[1] == "-c" && !pair[0].ends_with(".sh"))
    {
        return (settings, vec!["the options in its shell command".into()]);
    }
    // Redis also accepts an option with its value in one argument.
    let command = command
        .iter()
        .flat_map(|word| word.splitn(if word.starts_with("--") { 2 } else { 1 }, ' '));
    for words in Vec::from_iter(command).chunk_by(|_, next| !next.starts_with('-')) {
        let rest = words[1..].join(" ");
        let (name, value) = match (words[0].strip_prefix("--"), words[0]) {
            (Some(option), _) => option.split_once('=').unwrap_or((option, &rest)),
            (_, "-c") => rest.split_once('=').unwrap_or((&rest, "")),
            (_, short) if short.starts_with('-') => {
                // The value may follow at once, and be a password.
                left_out.push(short.chars().take(2).collect());
                continue;
            }
            // The executable, and perhaps a configuration file.
            _ => {
                left_out.extend(
                    words.iter().filter(|word| is_configuration(word)).map(ToString::to_string),
                );
                continue;
            }
        };
        // A name with a dot is an application's own, and only a plain value is unlikely to be a secret.
        let is_plain = |text: &str, others: &str| {
            text.len() <= 64
                && text.chars().all(|own| own.is_ascii_alphanumeric() || others.contains(own))
        };
        let lower = name.to_lowercase();
        if !(is_plain(name, "_-") && is_plain(value, "_-,. "))
            || lower.split(['_', '-']).any(|word| OWN_SETTINGS.contains(&word))
            || SECRETS.iter().any(|part| lower.contains(part))
        {
            left_out.push(name.to_owned());
        } else {
            // Redis turns snapshots off with an empty argument.
            let is_flag = value.is_empty() && words.len() == 1;
            settings.insert(name.to_owned(), if is_flag { "true" } else { value }.to_owned());
        }
    }
    (settings, left_out)
}

fn is_configuration(path: &str) -> bool {
    [".conf", ".cnf", "conf.d"].iter().any(|ending| path.ends_with(ending))
}

/// Returns the Compose files of the current directory, or of a parent within the same repository.
pub(super) fn find_compose(
    env_files: &[PathBuf],
    given: &Environment,
) -> Result<Option<ComposeFiles>, String> {
    let mut directory = PathBuf::new();
    for _ in 0..4 {
        let found = ComposeFiles::find(&directory, env_files, given)?;
        if found.is_some() || directory.join(".git").exists() {
            return Ok(found);
        }
        directory.push("..");
    }
    Ok(None)
}

impl Compose {
    /// Returns the names of the services that are built from source, and that Compose would start.
    pub fn built(&self) -> Vec<&str> {
        self.services
            .iter()
            .filter(|service| service.is_built && service.is_active)
            .map(|service| &*service.name)
            .collect()
    }

    /// Adds what it leaves out to `notes`.
    pub fn read(
        files: &ComposeFiles,
        values: &mut Variables,
        notes: &mut Vec<String>,
    ) -> Result<Compose, String> {
        let path = files.reference()?;
        let mut compose = Compose { file: files.to_string(), ..Compose::default() };
        for (name, service) in values.compose(files.clone())? {
            let reference = format!("${{compose:{path}:{name}");
            let env = service.environment.clone().map(|mut env| {
                // It names directories of the image.
                env.shift_remove("PATH");
                env.into_keys().map(|it| (it.clone(), format!("{reference}:{it}}}"))).collect()
            });
            match (kind(service), &env) {
                (Some(kind), Ok(env)) => compose.servers.push(container(name, kind, service, env)),
                (Some(_), Err(why)) if service.is_active => return Err(why.clone()),
                (Some(_), Err(why)) => notes.push(format!("Not used: service {name}: {why}")),
                (None, _) => {}
            }
            compose.services.push(Definition {
                name: name.clone(),
                is_active: service.is_active,
                is_built: service.build.is_some(),
                is_built_here: service.build.as_ref().is_some_and(is_built_here),
                env,
                command: command(service, reference + "}", &files.files[0]),
                unread: service.unread.clone(),
            });
        }
        // Of two servers with one address, this is the one that runs.
        compose.servers.sort_by_key(|server| !server.is_active);
        notes.extend(files.unused_override().map(|file| {
            format!("Not used: {}, because the Compose files are named", file.display())
        }));
        Ok(compose)
    }
}

/// Returns the entry point and the command, which run in the context of the build. The Dockerfile has their defaults.
fn command(service: &ComposeService, reference: String, file: &Path) -> Result<Command, String> {
    let mut words = Vec::new();
    if let (Some(build), None) = (&service.build, &service.entrypoint)
        && (service.command.is_none() || build.inline.is_some() || build.dockerfile.exists())
    {
        let text = build.inline.clone().map_or_else(|| read(&build.dockerfile), Ok)?;
        let Image { entrypoint, command } = Image::of(build, &text)?;
        words.extend(entrypoint);
        words.extend(command.into_iter().filter(|_| service.command.is_none()));
    }
    words.extend((!service.words().is_empty()).then_some(reference));
    words.first().ok_or("it has no `command`")?;
    let context = service.build.as_ref().map_or(file.with_file_name("."), |it| it.context.clone());
    let [Ok(context), Ok(here)] = [context, ".".into()].map(|path| path.canonicalize()) else {
        return Err("its build context does not exist".into());
    };
    let directory =
        context.strip_prefix(here).or(Err("it is built outside of the current directory"))?;
    let enter =
        ["sh", "-c", r#"cd "$0" && exec "$@""#, &directory.to_string_lossy()].map(String::from);
    Ok(enter.into_iter().filter(|_| directory != Path::new("")).chain(words).collect())
}

fn is_built_here(build: &Build) -> bool {
    let is_here = |it: &Path| it.canonicalize().ok() == Path::new(".").canonicalize().ok();
    is_here(&build.context) || build.dockerfile.parent().is_some_and(is_here)
}

/// Returns the server that the image of a service is.
fn kind(service: &ComposeService) -> Option<ServerKind> {
    let image = service.image.as_ref()?.rsplit('/').next();
    let image = image.filter(|image| !TOOLS.iter().any(|it| image.contains(it)))?;
    let found = IMAGES.into_iter().find(|(_, names)| names.iter().any(|it| image.starts_with(it)));
    found.map(|(kind, _)| kind)
}

fn container(
    name: &str,
    kind: ServerKind,
    service: &ComposeService,
    env: &Environment,
) -> Container {
    let (mut init, others): (Vec<_>, Vec<_>) = service
        .mounts
        .iter()
        .partition(|(target, _)| target.starts_with("/docker-entrypoint-initdb.d"));
    init.sort();
    let (settings, mut left_out) = settings(&service.words());
    let files = others.into_iter().filter(|(target, _)| is_configuration(target));
    let (init, missing): (Vec<_>, Vec<_>) =
        init.into_iter().partition(|(_, source)| source.exists());
    left_out.extend(files.chain(missing).map(|(_, source)| source.display().to_string()));
    // Bitnami's images take their settings from such variables.
    let variables = env.keys().filter(|name| {
        let is_of_login = ["PASS", "USER", "DATABASE"].iter().any(|part| name.contains(part));
        (name.starts_with("POSTGRESQL_") || name.starts_with("REDIS_") || name.contains("_EXTRA_"))
            && !is_of_login
    });
    left_out.extend(variables.cloned());
    Container {
        name: name.to_owned(),
        kind,
        is_active: service.is_active,
        hosts: service.aliases.iter().cloned().chain([name.to_owned()]).collect(),
        published: service.published.clone(),
        env: env.clone(),
        init: init.iter().map(|(_, source)| source.display().to_string()).collect(),
        settings,
        left_out,
    }
}

/// Reads the files of a schema outside of the current directory, which a scenario may not refer to.
///
/// # Errors
/// Fails if one cannot be read.
pub(super) fn embed_if_elsewhere(schema: &mut SchemaPlan) -> Result<(), String> {
    const MAX_FILES: usize = 100;
    let main = PathBuf::from(&schema.schema);
    let is_elsewhere = main.is_file() && below_current_directory(&main).is_none();
    let Some(kind) = schema.schema_type().filter(|_| is_elsewhere) else { return Ok(()) };
    schema.schema = main.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut open = vec![(schema.schema.clone(), main)];
    while let Some((name, path)) = open.pop().filter(|_| schema.files.len() < MAX_FILES) {
        let text = read(&path)?;
        let imports = retrial_schemas::imports(kind, &text)
            .into_iter()
            .filter(|import| *import != name && !schema.files.contains_key(import));
        open.extend(imports.filter_map(|import| {
            let found =
                path.ancestors().skip(1).map(|root| root.join(&import)).find(|file| file.is_file());
            Some((import, found?))
        }));
        schema.files.insert(name, text);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_a_server_are_its_settings_unless_they_are_secret_or_describe_the_container() {
        let of = |line: &str| {
            let (settings, left_out) = settings(&shlex::split(line).unwrap());
            let settings = settings.iter().map(|(name, value)| format!("{name}={value}"));
            format!("{}; {}", Vec::from_iter(settings).join(","), left_out.join(","))
        };
        assert_eq!(
            of("postgres -c wal_level=logical --fsync=off -p 5433"),
            "wal_level=logical,fsync=off; -p"
        );
        assert_eq!(
            of("redis-server /etc/redis.conf --save 60 1 --requirepass hunter2"),
            "save=60 1; /etc/redis.conf,requirepass"
        );
        assert_eq!(
            of("--skip-name-resolve --bind-address=0.0.0.0"),
            "skip-name-resolve=true; bind-address"
        );
        assert_eq!(
            of(
                "docker-entrypoint.sh postgres -c app.jwt=hunter2 -c 'primary_conninfo=password=hunter2'"
            ),
            "; app.jwt,primary_conninfo"
        );
        assert_eq!(
            of(
                "redis-server '--appendonly yes' '--masterauth hunter2' --notify-keyspace-events KEA"
            ),
            "appendonly=yes,notify-keyspace-events=KEA; masterauth"
        );
        assert_eq!(
            of("sh -c 'redis-server --requirepass=hunter2'"),
            "; the options in its shell command"
        );
    }

    #[test]
    fn a_compose_file_gives_the_environment_and_the_servers() {
        let directory = tempfile::tempdir().unwrap();
        let yaml = r#"
x-base: &base {DB: none, DEBUG: true}
x-env: &env {<<: *base, DB: "db:${PORT}"}
services:
  app: {build: ., env_file: .env, environment: {<<: *env, N: 1}}
  admin: {image: mongo-express}
  db:
    image: docker.io/postgres:16
    ports: ["127.0.0.1:${PORT}:5432"]
    volumes: [data:/var/lib, ./a.sql:/docker-entrypoint-initdb.d/2.sql:ro, ./b.sql:/docker-entrypoint-initdb.d/1.sql]
"#;
        let env = "export PORT=5433 # mapped\r\nNAME=My Shop\nKEY='a\n$b'\n";
        for (name, text) in [("compose.yml", yaml), (".env", env), ("a.sql", ""), ("b.sql", "")] {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let files =
            ComposeFiles::find(directory.path(), &[], &Environment::new()).unwrap().unwrap();
        let compose = Compose::read(&files, &mut Variables::default(), &mut Vec::new()).unwrap();
        let written = compose.services[0].env.clone().unwrap();
        assert_eq!(
            written["DB"],
            format!("${{compose:{}/compose.yml:app:DB}}", directory.path().display())
        );
        let env = Variables::default().values(&written);
        assert_eq!(
            ["DB", "DEBUG", "NAME", "KEY"].map(|it| &env[it]),
            ["db:5433", "true", "My Shop", "a\n$b"]
        );
        let [db] = &compose.servers[..] else { panic!("one server") };
        assert!(
            db.is_at(&("localhost".into(), 5433))
                && db.init[0].ends_with("b.sql")
                && db.init.len() == 2
        );
    }
}
