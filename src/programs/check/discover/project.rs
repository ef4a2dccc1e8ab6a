//! Reads a project's own configuration: its Compose file. No image is run.
//!
//! Environments and command lines have only references to its values, so no scenario can store one.
#![allow(clippy::disallowed_methods, reason = "these are the user's files")]

use std::{
    collections::VecDeque,
    fs,
    io::Read as _,
    path::{Path, PathBuf},
};

use retrial_plan::{Command, ConfigMap, Environment, SchemaPlan, ServerKind};
use retrial_scenario::{ComposeFile, Variables, below_current_directory};
use serde_yaml_ng::Value;

const MAX_FILE_BYTES: u64 = 4 << 20;
const COMPOSE_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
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
    pub file: String,
    pub services: Vec<Definition>,
    pub servers: Vec<Container>,
}

/// Any service. Its errors matter only if it is checked.
pub(super) struct Definition {
    pub name: String,
    /// True if it is built from source, and if that is in the current directory.
    pub is_built: bool,
    pub is_built_here: bool,
    pub env: Result<Environment, String>,
    /// How it is started from the current directory, or why that is not known.
    pub command: Result<Command, &'static str>,
}

/// A service whose image is a server that Retrial has.
pub(super) struct Container {
    pub name: String,
    pub kind: ServerKind,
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

/// Returns the beginning of a regular file.
pub(super) fn read(file: &Path) -> Result<String, String> {
    let (mut bytes, name) = (Vec::new(), file.display());
    if !file.is_file() {
        return Err(format!("{name} is not a file"));
    }
    let read = fs::File::open(file).and_then(|it| it.take(MAX_FILE_BYTES).read_to_end(&mut bytes));
    read.map_err(|error| format!("{name}: {error}"))?;
    Ok(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned())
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
    let path = path.split(':').next().unwrap_or(path);
    [".conf", ".cnf", "conf.d"].iter().any(|ending| path.ends_with(ending))
}

/// Returns the Compose file of the current directory, or of a parent within the same repository.
pub(super) fn find_compose() -> Option<PathBuf> {
    let mut directory = PathBuf::new();
    for _ in 0..4 {
        let found = COMPOSE_FILES.iter().map(|it| directory.join(it)).find(|it| it.is_file());
        if found.is_some() || directory.join(".git").exists() {
            return found;
        }
        directory.push("..");
    }
    None
}

struct Reader {
    file: ComposeFile,
    /// The `PATH` of the references to it.
    path: String,
}

impl Compose {
    /// Returns the names of the services that are built from source.
    pub fn built(&self) -> Vec<&str> {
        self.services
            .iter()
            .filter(|service| service.is_built)
            .map(|service| &*service.name)
            .collect()
    }

    /// The variables of `env_files` and of `given` are interpolated in it.
    pub fn read(
        path: &Path,
        env_files: &[PathBuf],
        given: &Environment,
    ) -> Result<Compose, String> {
        let reader = Reader {
            file: ComposeFile::read(path, env_files, given)?,
            path: Variables::compose_path(path, env_files)?,
        };
        let services = reader.file.services.as_mapping().into_iter().flatten();
        let services: Vec<_> =
            services.filter_map(|(name, service)| Some((name.as_str()?, service))).collect();
        let servers = services.iter().filter_map(|(name, it)| reader.container(name, it)).collect();
        let services = services.into_iter().map(|(name, service)| Definition {
            name: name.to_owned(),
            is_built: !service["build"].is_null(),
            is_built_here: reader.is_built_here(service),
            env: reader.environment(name, service),
            command: reader.command(name, service),
        });
        Ok(Compose { file: path.display().to_string(), services: services.collect(), servers })
    }
}

/// Returns the `CMD` or the `ENTRYPOINT` of a Dockerfile's last stage, in exec form.
fn instruction(dockerfile: &str, keyword: &str) -> Option<Command> {
    let text = dockerfile.replace('\r', "").replace("\\\n", "");
    let lines = text.lines().rev().filter_map(|line| line.trim().split_once(char::is_whitespace));
    let mut stage = lines.take_while(|(word, _)| !word.eq_ignore_ascii_case("FROM"));
    let (_, rest) = stage.find(|(word, _)| word.eq_ignore_ascii_case(keyword))?;
    Some(serde_json::from_str(rest).unwrap_or_else(|_| ["sh", "-c", rest].map(String::from).into()))
}

impl Reader {
    fn text(&self, value: &Value) -> Option<String> {
        self.file.text(value)
    }

    /// Returns the entry point and the command, which run in the context of the build. The Dockerfile has their defaults.
    fn command(&self, name: &str, service: &Value) -> Result<Command, &'static str> {
        let mut words = Vec::new();
        let (build, image) = (&service["build"], read_all(&self.dockerfile(service), 0));
        if !build.is_null() && build["target"].is_null() && service["entrypoint"].is_null() {
            words.extend(instruction(&image, "ENTRYPOINT").unwrap_or_default());
            words.extend(
                instruction(&image, "CMD")
                    .filter(|_| service["command"].is_null())
                    .unwrap_or_default(),
            );
        }
        if !self.file.command(service)?.is_empty() {
            words.push(format!("${{compose:{}:{name}}}", self.path));
        }
        words.first().ok_or("it has no `command`")?;
        let paths = [self.file.context(service), ".".into()].map(|path| path.canonicalize());
        let [Ok(context), Ok(here)] = paths else { return Err("its build context does not exist") };
        let directory =
            context.strip_prefix(here).or(Err("it is built outside of the current directory"))?;
        let enter =
            ["sh", "-c", r#"cd "$0" && exec "$@""#, &directory.to_string_lossy()].map(String::from);
        Ok(enter.into_iter().filter(|_| directory != Path::new("")).chain(words).collect())
    }

    fn dockerfile(&self, service: &Value) -> PathBuf {
        let name = self.text(&service["build"]["dockerfile"]);
        self.file.context(service).join(name.unwrap_or("Dockerfile".into()))
    }

    fn is_built_here(&self, service: &Value) -> bool {
        let build = &service["build"];
        let (context, dockerfile) = (self.file.context(service), self.dockerfile(service));
        let is_here = |it: &Path| it.canonicalize().ok() == Path::new(".").canonicalize().ok();
        !build.is_null() && (is_here(&context) || dockerfile.parent().is_some_and(is_here))
    }

    fn environment(&self, name: &str, service: &Value) -> Result<Environment, String> {
        let mut env = Environment::new();
        for file in ComposeFile::items(&service["env_file"])
            .iter()
            .filter_map(|it| self.text(it).or(self.text(&it["path"])))
        {
            let file = self.file.directory.join(file);
            // Such a file is often not in the repository.
            env.extend(if file.exists() {
                Variables::references(&file)?
            } else {
                Environment::new()
            });
        }
        for variable in self.file.environment(service).into_keys() {
            let reference = format!("${{compose:{}:{name}:{variable}}}", self.path);
            env.insert(variable, reference);
        }
        // It names directories of the image.
        env.shift_remove("PATH");
        Ok(env)
    }

    fn container(&self, name: &str, service: &Value) -> Option<Container> {
        let image = self.text(&service["image"])?;
        let image =
            image.rsplit('/').next().filter(|image| !TOOLS.iter().any(|it| image.contains(it)))?;
        let (kind, _) =
            IMAGES.into_iter().find(|(_, names)| names.iter().any(|it| image.starts_with(it)))?;
        let networks = service["networks"].as_mapping().into_iter().flatten();
        let hosts = networks
            .flat_map(|(_, it)| ComposeFile::items(&it["aliases"]))
            .chain([&service["container_name"], &service["hostname"]]);
        let published =
            ComposeFile::items(&service["ports"]).iter().filter_map(|it| match self.text(it) {
                Some(short) => short.rsplit(':').nth(1)?.parse().ok(),
                None => self.text(&it["published"])?.parse().ok(),
            });
        let mounts =
            ComposeFile::items(&service["volumes"]).iter().filter_map(|it| match self.text(it) {
                Some(short) => short
                    .split_once(':')
                    .map(|(source, target)| (target.to_owned(), source.to_owned())),
                None => self.text(&it["target"]).zip(self.text(&it["source"])),
            });
        let (mut mounts, others): (Vec<_>, Vec<_>) =
            mounts.partition(|(target, _)| target.starts_with("/docker-entrypoint-initdb.d"));
        let (settings, mut left_out) = settings(&self.file.command(service).unwrap_or_default());
        let files = others.into_iter().filter(|(target, _)| is_configuration(target));
        left_out.extend(files.map(|(_, source)| source));
        // Bitnami's images take their settings from such variables.
        let variables = self.file.environment(service).into_keys();
        left_out.extend(variables.filter(|name| {
            let is_of_login = ["PASS", "USER", "DATABASE"].iter().any(|part| name.contains(part));
            (name.starts_with("POSTGRESQL_")
                || name.starts_with("REDIS_")
                || name.contains("_EXTRA_"))
                && !is_of_login
        }));
        mounts.sort();
        let init = mounts
            .iter()
            .map(|it| self.file.directory.join(it.1.trim_start_matches("./")))
            .filter(|it| it.exists());
        Some(Container {
            name: name.to_owned(),
            kind,
            hosts: hosts.filter_map(|it| self.text(it)).chain([name.to_owned()]).collect(),
            published: published.collect(),
            env: self.environment(name, service).unwrap_or_default(),
            init: init.map(|it| it.display().to_string()).collect(),
            settings,
            left_out,
        })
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
        let compose =
            Compose::read(&directory.path().join("compose.yml"), &[], &Environment::new()).unwrap();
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
