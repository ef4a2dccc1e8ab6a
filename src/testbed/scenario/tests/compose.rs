//! Tests Compose projects and env files against their right values, and in the second tier against Compose itself.
#![allow(clippy::disallowed_methods, reason = "real files, and the real Compose")]

use std::{collections::BTreeMap, fs, path::Path, process::Command};

use proptest::prelude::*;
use retrial_plan::Environment;
use tempfile::TempDir;

use crate::{ComposeFiles, Variables};

/// The variables of each service that Compose would start.
type Environments = BTreeMap<String, BTreeMap<String, String>>;

/// The files of a project, and either its variables as `SERVICE NAME=VALUE` or a part of its error.
type Case =
    (&'static [(&'static str, &'static str)], Result<&'static [&'static str], &'static str>);

const WITH_ENV_FILE: (&str, &str) =
    ("compose.yaml", "services: {app: {image: x, env_file: app.env}}");

/// Each is read with `SHELL_ONLY=given` on the command line.
const CASES: &[Case] = &[
    // Names without a value.
    (
        &[
            (".env", "MODE=chosen\nHTTP_PROXY\nSHELL_ONLY=ignored\n"),
            ("app.env", "MODE\nABSENT\nGONE=1\nKEPT=1\n"),
            (
                "compose.yaml",
                "services:\n  app:\n    image: x\n    env_file: app.env\n    environment:\n      A: ${MODE:-fallback}\n      GONE:\n      SHELL_ONLY:\n",
            ),
        ],
        Ok(&["app A=chosen", "app KEPT=1", "app MODE=chosen", "app SHELL_ONLY=given"]),
    ),
    // Quotes and escapes.
    (
        &[
            WITH_ENV_FILE,
            (".env", "HOST=db"),
            (
                "app.env",
                "\u{feff}URL=pg://${HOST}/shop\r\nPRICE=\"\\$five\" # c\nSEP=\"a\\tb\"\nDIR=\"c\\\\d\"\nTEXT=\"one\n  two\"\n\
                 export RAW='$HOST\\t\\''\nYAML: x y # c\nHASH=a#b\nOWN=$YAML$$\nEMPTY=\n",
            ),
        ],
        Ok(&[
            "app DIR=c\\d",
            "app EMPTY=",
            "app HASH=a#b",
            "app OWN=x y$",
            "app PRICE=$five",
            "app RAW=$HOST\\t'",
            "app SEP=a\tb",
            "app TEXT=one\n  two",
            "app URL=pg://db/shop",
            "app YAML=x y",
        ]),
    ),
    (
        &[
            (
                "compose.yaml",
                "services: {app: {image: x, env_file: [{path: raw.env, format: raw}, {path: none.env, required: false}]}}",
            ),
            ("raw.env", "# c\nA=\"a $b\" # c\r\n"),
        ],
        Ok(&["app A=\"a $b\" # c"]),
    ),
    // Interpolation.
    (
        &[
            (".env", "A=a\nE=\n"),
            (
                "compose.yaml",
                "name: My Shop\nservices:\n  app:\n    image: x\n    environment:\n      - X=$A/${B:-${A}x}/${E:-d}/${E-d}/${A:+p}/${E+p}/$$A/$2/${A:-${C:?}}/${E?}\n      - J=${B:-{}}\n      - P=$COMPOSE_PROJECT_NAME",
            ),
        ],
        Ok(&["app J={}", "app P=myshop", "app X=a/ax/d//p/p/$A/$2/a/"]),
    ),
    // Scalars without quotes, and merge keys.
    (
        &[(
            "compose.yaml",
            "x-a: &a {A: 0755, B: 1.10, C: lost}\nx-b: &b {<<: *a, C: 1_000}\nservices:\n  app:\n    image: x\n    environment:\n      D: True\n      \
             <<: [*b, {C: lost, D: lost}]\n      E: yes\n      F: '1.10'\n      G: 2024-01-01\n      H: 2024-01-01T10:00:00.50+02:00\n      I: 12345678.0\n      J: 0x1F\n      K: 08\n      L: 1.2.3\n",
        )],
        Ok(&[
            "app A=493",
            "app B=1.1",
            "app C=1000",
            "app D=true",
            "app E=yes",
            "app F=1.10",
            "app G=2024-01-01 00:00:00 +0000 UTC",
            "app H=2024-01-01 10:00:00.5 +0200 +0200",
            "app I=1.2345678e+07",
            "app J=31",
            "app K=8",
            "app L=1.2.3",
        ]),
    ),
    // YAML that stricter parsers read otherwise.
    (
        &[(
            "compose.yaml",
            "services:\n  app:\n    image: x\n    command: [\n      a\n    ]\n    environment:\n      A: |\n        last",
        )],
        Ok(&["app A=last"]),
    ),
    // Override files.
    (
        &[
            (
                "compose.yaml",
                "services:\n  app: {image: x, env_file: a.env, environment: {MODE: base, KEPT: 1, RESET: 1, NULLED: 1}}\n  \
                 other: {image: x, environment: [A=1]}\n  gone: {image: x, environment: [A=1]}",
            ),
            (
                "compose.override.yaml",
                "services:\n  app:\n    env_file: [b.env]\n    environment:\n      MODE: chosen\n      RESET: !reset null\n      NULLED:\n  \
                 other:\n    environment: !override [B=2]\n  gone: !reset null\n---\nservices: {app: {environment: [LAST=1]}}",
            ),
            ("a.env", "F=a\nG=a\nMODE=lost"),
            ("b.env", "G=${G}b"),
        ],
        Ok(&["app F=a", "app G=ab", "app KEPT=1", "app LAST=1", "app MODE=chosen", "other B=2"]),
    ),
    (
        &[
            (".env", "COMPOSE_FILE=deploy/a.yml:deploy/b.yml\nA=outer"),
            ("compose.yaml", "services: {lost: {image: x}}"),
            ("deploy/.env", "A=lost\nB=inner"),
            ("deploy/a.yml", "services: {app: {image: x, environment: [A]}}"),
            ("deploy/b.yml", "services: {app: {environment: [B]}}"),
        ],
        Ok(&["app A=outer", "app B=inner"]),
    ),
    // `extends`, whose paths are relative to the file that has them.
    (
        &[
            (
                "compose.yaml",
                "services:\n  app: {extends: mid, environment: {A: app}}\n  mid: {extends: {file: common/base.yml, service: base}, environment: [B=mid]}",
            ),
            (
                "common/base.yml",
                "services:\n  base: {extends: {file: root.yml, service: root}, env_file: c.env, environment: {A: base, B: base}}",
            ),
            ("common/root.yml", "services: {root: {image: x, environment: {D: $SHELL_ONLY}}}"),
            ("common/c.env", "C=file"),
        ],
        Ok(&[
            "app A=app",
            "app B=mid",
            "app C=file",
            "app D=given",
            "mid A=base",
            "mid B=mid",
            "mid C=file",
            "mid D=given",
        ]),
    ),
    // `include`, with its own directory and variables.
    (
        &[
            (
                "compose.yaml",
                "include:\n  - db/compose.yaml\n  - {path: [app/a.yml, app/b.yml], env_file: other.env}\nservices: {db: {environment: {C: main}}}",
            ),
            (".env", "A=outer"),
            ("db/.env", "A=lost\nB=inner"),
            (
                "db/compose.yaml",
                "services: {db: {image: x, env_file: d.env, environment: [A=$A, B, C=lost]}}",
            ),
            ("db/d.env", "D=$B"),
            ("other.env", "E=other"),
            ("app/a.yml", "services: {app: {image: x, environment: {E: $E, F: lost}}}"),
            ("app/b.yml", "services: {app: {environment: {F: b}}}"),
        ],
        Ok(&["app E=other", "app F=b", "db A=outer", "db B=inner", "db C=main", "db D=inner"]),
    ),
    // Profiles.
    (
        &[
            (".env", "COMPOSE_PROFILES=a, b"),
            (
                "compose.yaml",
                "services:\n  on: {image: x, profiles: [b, c], environment: [A=1]}\n  off: {image: x, profiles: [c], env_file: none.env}",
            ),
        ],
        Ok(&["on A=1"]),
    ),
    // Errors.
    (
        &[("compose.yaml", "services:\n  app:\n    image: x\n    environment:\n    A: 1")],
        Err("compose.yaml:5: Compose has no key `A` here"),
    ),
    (
        &[("compose.yaml", "services: {app: {image: x}}\nenvironment: [A=1]")],
        Err("compose.yaml:2: Compose has no key `environment` here"),
    ),
    (
        &[(
            "compose.yaml",
            "services:\n  app:\n    image: x\n    environment:\n      MODE: ${MODE:?choose a mode}",
        )],
        Err("compose.yaml:5: the required variable MODE has no value: choose a mode"),
    ),
    (&[WITH_ENV_FILE], Err("app.env does not exist")),
    (&[WITH_ENV_FILE, ("app.env", "A=1\nB C=2")], Err("app.env:2: expected NAME=VALUE")),
    (&[WITH_ENV_FILE, ("app.env", "\nA=${B")], Err("app.env:2: expected ${NAME}")),
    (
        &[WITH_ENV_FILE, ("app.env", ""), (".env", "A=\"open\n")],
        Err(".env:1: the quote is not closed"),
    ),
    (
        &[("compose.yaml", "services:\n  app: {image: x}\n  app: {image: y}")],
        Err("compose.yaml:3: the key `app` is defined twice"),
    ),
    (
        &[("compose.yaml", "services: {app: {image: x, enviroment: [A=1]}}")],
        Err("Did you mean `environment`?"),
    ),
    (
        &[("compose.yaml", "services: {app: {image: x, environment: A=1}}")],
        Err("compose.yaml:1: expected a mapping"),
    ),
    (
        &[("compose.yaml", "services: {app: {image: x, environment: {A: [1]}}}")],
        Err("expected a single value"),
    ),
    (&[("compose.yaml", "services: {a: {extends: b}, b: {extends: a}}")], Err("this is a cycle")),
    (&[("compose.yaml", "include: [compose.yaml]")], Err("this is a cycle")),
    (&[("compose.yaml", "services: {app: {extends: none}}")], Err("there is no service `none`")),
];

fn project(files: &[(&str, &str)]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let file = directory.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    directory
}

fn given() -> Environment {
    [("SHELL_ONLY".into(), "given".into())].into()
}

fn of_retrial(directory: &Path) -> Result<Environments, String> {
    let files = ComposeFiles::find(directory, &[], &given())?.expect("it has a Compose file");
    let files = ComposeFiles::of_reference(&files.reference()?, Path::new(""));
    let services = Variables::new(&given()).compose(files)?.clone();
    let active = services.into_iter().filter(|(_, service)| service.is_active);
    active.map(|(name, service)| Ok((name, service.environment?.into_iter().collect()))).collect()
}

fn of_compose(directory: &Path) -> Result<Environments, String> {
    let mut compose = Command::new("timeout");
    compose
        .args(["60", "docker-compose", "config", "--no-consistency", "--format", "json"])
        .current_dir(directory);
    compose.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).envs(given());
    let output = compose.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.code().is_some_and(|code| code < 124), "docker-compose: {errors}");
    let config: serde_json::Value = serde_json::from_slice(&output.stdout).or(Err(errors))?;
    let services = config["services"].as_object().unwrap().iter().map(|(name, service)| {
        let variables = service["environment"].as_object().into_iter().flatten();
        // It prints a file that could be read again.
        let set = variables
            .filter_map(|(name, it)| Some((name.clone(), it.as_str()?.replace("$$", "$"))));
        (name.clone(), set.filter(|(name, _)| !name.is_empty()).collect())
    });
    Ok(services.collect())
}

#[track_caller]
fn assert_agrees_with_compose(directory: &Path) {
    let (own, real) = (of_retrial(directory), of_compose(directory));
    assert!(
        own.as_ref().ok() == real.as_ref().ok(),
        "{directory:?}\nRetrial: {own:?}\nCompose: {real:?}"
    );
}

#[test]
fn a_project_gives_its_environment_or_the_line_that_is_wrong() {
    for (files, expected) in CASES {
        let lines = of_retrial(project(files).path()).map(|services| {
            let lines = services.iter().flat_map(|(service, variables)| {
                variables.iter().map(move |(name, value)| format!("{service} {name}={value}"))
            });
            Vec::from_iter(lines)
        });
        match (lines, expected) {
            (Ok(lines), Ok(expected)) => assert_eq!(lines, *expected, "{files:?}"),
            (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
            (lines, _) => panic!("{files:?}: {lines:?}"),
        }
    }
}

#[test]
fn what_is_not_read_is_refused_by_name() {
    let large = format!("A=1\n#{}\nB=2", "x".repeat(4 << 20));
    let doubling = "A=0123456789\n".to_owned() + &"A=$A$A\n".repeat(64);
    let nested = format!("A={}{}", "${B:-".repeat(200), "}".repeat(200));
    let deep = "- ".repeat(100_000);
    let aliases = "- &a [x]\n".to_owned() + &"- &b [*a, *a]\n- &a [*b, *b]\n".repeat(30);
    for (file, text, part) in [
        ("compose.yaml", "include: ['oci://example.org/shop']", "no remote file, such as oci://"),
        ("compose.yaml", &deep, "compose.yaml:1: "),
        ("compose.yaml", &aliases, "aliases may expand a file to 1000000 nodes"),
        ("app.env", &large, "app.env: the file is too large"),
        ("app.env", &doubling, "expand to more than 4 MiB"),
        ("app.env", &nested, "nested 100 deep"),
        ("app.env", "A\0=\x001\0", "app.env:1: the line is not UTF-8"),
    ] {
        let error = of_retrial(project(&[WITH_ENV_FILE, (file, text)]).path()).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn only_the_comments_of_an_env_file_may_have_another_encoding() {
    let directory = project(&[WITH_ENV_FILE]);
    let read = |bytes: &[u8]| {
        fs::write(directory.path().join("app.env"), bytes).unwrap();
        of_retrial(directory.path()).map(|services| services["app"]["A"].clone())
    };
    assert_eq!(read(b"# Gr\xfc\xdfe\nA=1").unwrap(), "1");
    assert_eq!(read(b"\xff\xfeA\0=\0\xfc\0\r\0\n\0").unwrap(), "ü");
    assert!(read(b"\nA=Gr\xfc\xdfe").unwrap_err().contains("app.env:2: the line is not UTF-8"));
}

#[test]
fn a_later_env_file_can_refer_to_an_earlier_one() {
    let directory = project(&[("a.env", "HOST=db"), ("b.env", "URL=$HOST/$SHELL_ONLY/$NONE")]);
    let files = ["a.env", "b.env"].map(|name| directory.path().join(name));
    let references = Variables::new(&given()).references(&files).unwrap();
    let mut variables = Variables::new(&given());
    assert_eq!(variables.values(&references)["URL"], "db/given/");
    assert_eq!(Vec::from_iter(variables.unset()), ["NONE"]);
}

/// `COMPOSE_PROJECTS` adds directories, separated as in `PATH`.
#[test]
#[ignore = "needs Docker Compose"]
fn projects_give_the_environment_that_compose_gives() {
    for (files, _) in CASES {
        assert_agrees_with_compose(project(files).path());
    }
    for directories in std::env::var_os("COMPOSE_PROJECTS").iter() {
        std::env::split_paths(directories).for_each(|it| assert_agrees_with_compose(&it));
    }
}

fn env_line() -> impl Strategy<Value = String> {
    let value = r##"([xé =#'"]|\\[nt$"'\\x]|\\0[19]01|\$[AB$1]|\$\{[ABC](:?[-+?](x|\$A|\$\{B\})?)?\}|\n){0,4}"##;
    let line = format!(r#"(export | )?[AB]( ?[=:] ?({value}|"{value}"|'{value}')( # c)?)?\r?"#);
    prop::string::string_regex(&line).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    #[ignore = "needs Docker Compose"]
    fn generated_env_files_are_read_as_compose_reads_them(
        lines in prop::collection::vec(env_line(), 1..4)
    ) {
        assert_agrees_with_compose(project(&[WITH_ENV_FILE, ("app.env", &(lines.join("\n") + "\n"))]).path());
    }
}
