//! `run.tune-runtimes`: a class archive is used, changes no trial by being cached, and never outlives an edit.

use std::{fs, process::Command};

use tempfile::TempDir;

use crate::clients::environment::java_client;

/// Builds `charges.jar` with the layout of Spring Boot but without its launcher, so that it runs only if it is unpacked, and
/// `plain.jar`. Their entries are not compressed, so that an edit keeps their sizes.
const BUILD: &str = r#"
mkdir -p BOOT-INF/classes BOOT-INF/lib
cp Old.class BOOT-INF/classes
cp "$1"/kafka-clients-* "$1"/slf4j-api-* BOOT-INF/lib
javac -cp 'BOOT-INF/lib/*' -d BOOT-INF/classes Charges.java
printf 'Main-Class: org.springframework.boot.loader.launch.JarLauncher\nStart-Class: Charges\n' > manifest
jar c0fm charges.jar manifest BOOT-INF
jar c0f plain.jar -C BOOT-INF/classes .
echo 'exec java -Xshare:on -cp "$PWD/plain.jar:BOOT-INF/lib/*" Charges' > start.sh
"#;

/// A class of Java 1.4 whose initialiser is `jsr 4; return; astore_0; ret 0`. Libraries of that age have `jsr` in each `finally`.
const OLD_CLASS: &[u8] = b"\xca\xfe\xba\xbe\0\0\0\x30\0\x08\x01\0\x03Old\x07\0\x01\x01\0\x10java/lang/Object\x07\0\x03\
    \x01\0\x08<clinit>\x01\0\x03()V\x01\0\x04Code\0\x21\0\x02\0\x04\0\0\0\0\0\x01\0\x08\0\x05\0\x06\0\x01\0\x07\0\0\0\x13\
    \0\x01\0\x01\0\0\0\x07\xa8\0\x04\xb1\x4b\xa9\0\0\0\0\0\0\0";

const SCENARIO: &str = r#"scenario = 1
title = "A tuned JVM"
run.tune-runtimes = true
topics.orders = {}
producers.shop = { topic = "orders", records = 3, value = "order-{i}" }
groups.billing = { topics = ["orders"], program = PROGRAM }
"#;

/// A project with a cache of its own.
struct Project {
    directory: TempDir,
    cache: TempDir,
}

impl Project {
    fn new(program: &str) -> Project {
        let project = Project {
            directory: tempfile::tempdir().unwrap(),
            cache: tempfile::tempdir().unwrap(),
        };
        fs::write(
            project.directory.path().join("jvm.scenario.toml"),
            SCENARIO.replace("PROGRAM", program),
        )
        .unwrap();
        project.build("charged");
        project
    }

    fn build(&self, verb: &str) {
        let source = include_str!("fixtures/programs/Charges.java").replace("charged", verb);
        fs::write(self.directory.path().join("Charges.java"), source).unwrap();
        fs::write(self.directory.path().join("Old.class"), OLD_CLASS).unwrap();
        self.shell(BUILD);
    }

    fn shell(&self, script: &str) {
        let mut shell = Command::new("sh");
        assert!(
            shell
                .args(["-ec", script, "sh"])
                .arg(java_client())
                .current_dir(&self.directory)
                .status()
                .unwrap()
                .success()
        );
    }

    /// Returns the report of a trial, with its digest and the program's output.
    fn run(&self) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
        command.args(["run", "jvm.scenario.toml", "--logs"]).current_dir(&self.directory);
        let output = command.env("XDG_CACHE_HOME", self.cache.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn archives(&self) -> usize {
        let entries = fs::read_dir(self.cache.path().join("retrial/java-archives")).unwrap();
        entries.filter(|entry| entry.as_ref().unwrap().path().join("classes.jsa").exists()).count()
    }
}

pub(crate) fn digest(report: &str) -> &str {
    report
        .split_once(", trace ")
        .unwrap_or_else(|| panic!("{report}"))
        .1
        .split_whitespace()
        .next()
        .unwrap()
}

#[test]
#[ignore = "needs Java"]
fn a_trial_is_the_same_with_a_cold_cache_a_warm_one_and_one_elsewhere() {
    // With this option, a JVM that rejects its archive does not start.
    let mut project = Project::new(r#"["java", "-Xshare:on", "-jar", "charges.jar"]"#);
    let (cold, warm) = (project.run(), project.run());
    assert!(cold.contains("charged order-2") && project.archives() == 1, "{cold}");
    project.cache = tempfile::tempdir().unwrap();
    assert_eq!([digest(&warm), digest(&project.run())], [digest(&cold); 2]);
}

#[test]
#[ignore = "needs Java"]
fn a_script_that_runs_another_jar_of_the_same_name_and_size_gets_no_archive_of_the_first() {
    for script in ["cd new", "cp -p new/plain.jar ."] {
        let start = format!("{script}; exec java -cp plain.jar:BOOT-INF/lib/\\* Charges");
        let project = Project::new(&format!("['sh', '-c', '{start}']"));
        project.build("shipped");
        project.shell("mkdir new && cp -r plain.jar BOOT-INF new");
        project.build("charged");
        let report = project.run();
        assert!(report.contains("shipped order-2"), "{report}");
    }
}

#[test]
#[ignore = "needs Java"]
fn an_edit_that_keeps_the_size_of_a_jar_gets_a_new_archive() {
    let project = Project::new(r#"["sh", "start.sh"]"#);
    assert!(project.run().contains("charged order-2"));
    project.build("shipped");
    let report = project.run();
    assert!(report.contains("shipped order-2") && project.archives() == 2, "{report}");
}
