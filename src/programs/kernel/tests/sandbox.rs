//! A machine's file system, user and environment, and System V IPC.
#![allow(clippy::disallowed_methods, reason = "the tests make real files")]

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use tempfile::TempDir;

use super::{PYTHON, run_on_machine, run_program};
use crate::{MachineFiles, Program, Termination};

/// A machine whose source is `scenario` in a project, in the host's temporary directory.
pub(super) struct Machine {
    host: TempDir,
    pub source: PathBuf,
    inherited: Vec<(&'static str, String)>,
}

fn write(path: &Path, content: &str, mode: u32) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

impl Machine {
    pub fn new(scenario: &str, mode: u32) -> Machine {
        let host = tempfile::tempdir().unwrap();
        let source = host.path().join("project").join(scenario);
        write(&source.join("logs/old"), "old\n", mode);
        write(&source.join("../lib/shared"), "shared\n", mode);
        for directory in ["logs", ".", "../lib"] {
            let searchable = fs::Permissions::from_mode(mode | (mode & 0o444) >> 2);
            fs::set_permissions(source.join(directory), searchable).unwrap();
        }
        fs::create_dir(host.path().join("work")).unwrap();
        Machine { host, source, inherited: Vec::new() }
    }

    fn program(&self, script: &str) -> Program {
        let inherited = self.inherited.iter().map(|(name, value)| (name.into(), value.into()));
        Program {
            file: "sh".into(),
            arguments: vec!["-ec".into(), script.into()],
            environment: Vec::new(),
            directory: self.host.path().join("work"),
            files: MachineFiles {
                source: Some(self.source.clone()),
                inherited: inherited.collect(),
                ..MachineFiles::new(self.host.path().join("private"))
            },
            host: "client".into(),
            disk: None,
            timer_slack: None,
        }
    }

    pub fn run(&self, script: &str) -> String {
        let ran = run_on_machine(1, self.program(script), false);
        assert_eq!(ran.termination, Termination::Exited(0), "{}", ran.printed);
        ran.printed
    }
}

#[test]
fn a_machine_keeps_its_writes_to_itself_and_across_restarts() {
    for is_copied in [false, true] {
        let machine = Machine::new("a,b:c", 0o644);
        if is_copied {
            machine.program("").copy_source().unwrap();
        }
        let files = "logs/old logs/new /tmp/own ~/own /dev/shm/own /var/tmp/own /run/own";
        machine.run(&format!("for file in {files}; do echo new >> $file; done"));
        assert_eq!(machine.run(&format!("cat {files}")), format!("old\n{}", "new\n".repeat(7)));
        assert_eq!(machine.run("rm -r logs; mkdir logs; ls logs; cat ../lib/shared"), "shared\n");
        machine.run("rmdir logs");
        assert_eq!(machine.run("ls"), "", "a removal outlasts a restart");
        assert_eq!(fs::read_to_string(machine.source.join("logs/old")).unwrap(), "old\n");
        assert_eq!(Machine::new("a", 0o644).run("ls -A /tmp /dev/shm | wc -w"), "2\n");
    }
}

#[test]
fn everything_else_is_read_only() {
    let machine = Machine::new("a", 0o644);
    let source = machine.source.display();
    let script = format!(
        "for file in ../lib/shared ../new {source}/logs/old /new /dev/new /etc/passwd /proc/uptime; do
            if (echo new > $file) 2> /dev/null; then echo $file; fi
        done; cat {source}/logs/old"
    );
    assert_eq!(machine.run(&script), "old\n");
}

#[test]
fn a_fifo_of_the_host_cannot_be_opened() {
    let machine = Machine::new("a", 0o644);
    let fifo = machine.host.path().join("fifo");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let fifo = fifo.display();
    let script = format!("test -p {fifo}; (: <> {fifo}) 2> /dev/null || echo refused");
    assert_eq!(machine.run(&script), "refused\n");
}

#[test]
fn a_program_creates_a_path_in_tmp_whose_parent_the_host_has() {
    let other = tempfile::tempdir_in("/tmp").unwrap();
    Machine::new("a", 0o644).run(&format!("mkdir -p {}/state", other.path().display()));
    assert!(!other.path().join("state").exists());
}

#[test]
fn a_machine_looks_the_same_from_any_checkout() {
    let script = "id; umask; pwd -P; env; ls -lai --full-time . logs .. ../lib /tmp ~ /dev /proc /proc/self/fd/
        stat / /usr /etc/passwd; stat -f . /usr; cat /proc/self/maps; readlink -f /proc/self /dev/stdout; ls /proc/self/
        sh -c 'cd logs; test ! old -nt ../../lib/shared -a ! old -ot ../../lib/shared'";
    let one = Machine::new("a", 0o644).run(script);
    assert!(
        one.starts_with("uid=1000(retrial) gid=1000(retrial) groups=1000(retrial)\n0022\n"),
        "{one}"
    );
    let mut other = Machine::new("a much longer name", 0o664);
    let path = format!("{}:/bin:/usr/bin", other.source.display());
    other.inherited =
        vec![("PATH", path), ("VIRTUAL_ENV", "/a".into()), ("JAVA_HOME", "/b".into())];
    let other = other.run(script);
    assert_eq!(one.lines().zip(other.lines()).find(|(one, other)| one != other), None);
    assert_eq!(one.len(), other.len());
}

#[test]
fn an_attached_directory_looks_the_same_in_any_cache() {
    let [one, other] = [(); 2].map(|()| Machine::new("a", 0o644));
    let show = |machine: &Machine| {
        let mut program = machine.program("cd /retrial/cache; ls -i; stat shared - < shared");
        program.files.attached.push(("/retrial/cache".into(), machine.source.join("../lib")));
        run_on_machine(1, program, false).printed
    };
    assert!(show(&one).contains("Inode"));
    assert_eq!(show(&one), show(&other));
}

#[test]
fn modes_depend_on_the_program_but_not_on_the_umask_of_the_checkout() {
    let script = "show() { stat -c %a logs logs/old ../lib/shared; }; show; echo new | tee logs/new >> logs/old; show
        chmod 700 logs; chmod 600 logs/old; show";
    for (mode, is_copied) in [(0o600, false), (0o600, true), (0o640, false), (0o664, false)] {
        let machine = Machine::new("a", mode);
        if is_copied {
            machine.program("").copy_source().unwrap();
        }
        let expected = "755 644 644 755 644 644 700 600 644 ";
        assert_eq!(machine.run(script).replace('\n', " "), expected, "{mode:o}");
    }
    let machine = Machine::new("a", 0o644);
    write(&machine.source.join("key"), "", 0o600);
    assert_eq!(machine.run("stat -c %a key"), "600\n");
}

#[test]
fn a_machine_looks_the_same_whoever_owns_its_source() {
    // Root owns it, and root itself gives a copy away. The link is where a file would first be copied, outside of
    // the sandbox.
    let installed = Path::new("/usr/include/linux/netfilter");
    let succeeds = |command: &mut Command| assert!(command.status().unwrap().success());
    let script = "show() { ls -lRi --full-time .; }; show
        ln -s /nonexistent/victim ipset/.retrial-copy-0
        cd ipset; test -w . -a -w ip_set.h; echo more >> ip_set.h; tail -n 2 ip_set.h; cd ..; show
        cd ipset; mv ip_set_hash.h moved; chmod 600 ip_set_list.h; mkdir new; echo > new/file; cd ..; show
        ln x_tables.h link; ln ipset/ip_set.h other; test link -ef x_tables.h -a other -ef ipset/ip_set.h
        truncate -s 1 xt_mark.h; touch xt_time.h; rm -r ipset/ip_set_bitmap.h xt_[a-l]*; show";
    let runs = [false, true].map(|is_foreign| {
        let mut machine = Machine::new("a", 0o644);
        machine.source.set_file_name("copy");
        succeeds(Command::new("cp").arg("-r").args([installed, &machine.source]));
        match (is_foreign, rustix::process::geteuid().is_root()) {
            (true, true) => {
                succeeds(Command::new("chown").args(["-R", "12345:12345"]).arg(&machine.source))
            }
            (true, false) => machine.source = installed.into(),
            (false, _) => {}
        }
        [script, "cat ipset/ip_set.h | cksum; ls ipset"]
            .map(|it| run_on_machine(1, machine.program(it), false))
    });
    assert_eq!(runs[0][0].termination, Termination::Exited(0), "{}", runs[0][0].printed);
    let [own, foreign] = runs.each_ref().map(|runs| runs.iter().flat_map(|it| it.printed.lines()));
    assert_eq!(own.zip(foreign).find(|(own, foreign)| own != foreign), None);
    assert_eq!(runs[0], runs[1]);
}

#[test]
fn no_path_leads_to_the_processes_of_the_host() {
    let script = "for path in .host/1 self/../1 thread-self/../../1 .host/net/../../1; do
            if [ -r /proc/$path ] || cd -P /proc/$path; then echo $path; fi
        done 2> /dev/null
        for path in thread-self/../../../uptime self/../../.host/uptime .host/net/../../../.host/uptime; do
            cat /proc/$path 2> /dev/null || :
        done
        test -r /proc/$$/stat -a -x /proc/$$/exe -a ! -w /proc/uptime -a ! -r /proc/self/mountinfo
        : < /proc/$$/exe; cd -P /proc/self; pwd -P; readlink /proc/self/cwd; cd -P ..; pwd -P";
    assert_eq!(Machine::new("a", 0o644).run(script), "/proc/100\n/proc/100\n/proc\n");
}

#[test]
fn virtual_files_are_found_by_any_path() {
    let script = "ln -s /proc p; ln -s /dev/urandom r
        for file in p/uptime ../../../../../proc/uptime /usr/../proc/uptime /proc/self/root/proc/uptime; do cat $file; done
        (cd /proc/self; read -r pid rest < stat; test $pid -lt 200; test ! -e mountinfo -a ! -e ../1 -a ! -e ../.host/1)
        head -c 8 r | od -x";
    let printed = Machine::new("a", 0o644).run(script);
    assert!(printed.starts_with(&"864000.00 864000.00\n".repeat(4)), "{printed}");
    assert_eq!(printed, Machine::new("a", 0o644).run(script));
}

#[test]
fn permissions_bind_the_user_even_if_root_runs_the_machine() {
    let script = "mkdir d; :> d/f; chmod 0 d; test ! -e d/f; test ! -r d; chmod 700 d; test -e d/f";
    Machine::new("a", 0o644).run(script);
}

#[test]
fn a_program_finds_the_commands_that_its_caller_would() {
    let mut machine = Machine::new("a", 0o644);
    let [venv, tools] = ["venv", "tools"].map(|name| machine.host.path().join(name));
    write(&venv.join("pyvenv.cfg"), "", 0o644);
    write(&venv.join("bin/sort"), "#!/bin/sh\necho $0 $VIRTUAL_ENV", 0o755);
    write(&tools.join("unnamed"), "#!/bin/sh\necho $0", 0o755);
    write(&machine.source.join("run"), "#!/bin/sh\nsort; un$1", 0o755);
    let path = format!("{}:{}/bin:/usr/bin:/bin", tools.display(), venv.display());
    machine.inherited = vec![("PATH", path)];
    let expected = "/retrial/venv/bin/sort /retrial/venv\n/retrial/bin/unnamed\n";
    assert_eq!(machine.run("./run named"), expected);
}

/// Creates a virtual environment as pip would, with a compiled module, a console script and an editable install.
const INSTALL: &str = r##"
import glob, os, py_compile, sys, venv
root = sys.argv[1]
venv.create(root, symlinks=True)
[site] = glob.glob(root + "/lib/*/site-packages")
def write(path, text):
    with open(path, "w") as file: file.write(text)
    os.chmod(path, 0o755)
    if path.endswith(".py"): py_compile.compile(path)
write(site + "/installed.py", "def f(): pass")
write(site + "/project.pth", os.path.abspath("../lib"))
write(os.path.abspath("../lib/editable.py"), "")
quotes = "'" * 3
detour = f"""/bin/sh\n{quotes}exec' "{root}/bin/python" "$0" "$@"\n' {quotes}"""
write(root + "/bin/tool", "#!" + (detour if " " in root else root + "/bin/python") + """
import editable, installed, os, sys
print(sys.prefix, editable.__file__, os.listdir(), id(bytes(9999)))
print([len(open(it, "rb").read()) for it in (installed.__cached__, editable.__cached__, sys.prefix + "/pyvenv.cfg")])
""")
"##;

#[test]
#[ignore = "needs Python"]
fn a_program_cannot_tell_where_its_virtual_environment_is() {
    let places = ["project/a/.venv", &format!("{0}/{0}/venv", "élse where".repeat(15))];
    let [inside, outside] = places.map(|place| {
        let mut machine = Machine::new("a", 0o644);
        let venv = machine.host.path().join(place);
        let mut install = Command::new(&*PYTHON);
        install.args(["-c", INSTALL]).arg(&venv).current_dir(&machine.source);
        assert!(install.status().unwrap().success());
        machine.inherited = vec![("PATH", format!("{}/bin:/usr/bin:/bin", venv.display()))];
        machine
    });
    let printed = inside.run("tool");
    assert_eq!(printed, outside.run("tool"));
    let start = "/retrial/venv /retrial/up3/up2/up1/lib/editable.py ['logs']";
    assert!(printed.starts_with(start), "{printed}");
    let python = inside.source.join(".venv/bin/python");
    assert_eq!(inside.run(&format!("echo {}", python.display())), "/retrial/venv/bin/python\n");
    assert!(inside.run("test ! -w .venv/bin/tool; .venv/bin/tool").starts_with(start));
}

#[test]
fn node_modules_have_a_fixed_path_unless_they_link_into_a_workspace() {
    let mut machine = Machine::new("a", 0o644);
    let modules = machine.host.path().join("cache/node_modules");
    write(&modules.join("@scope/a/index.js"), "", 0o644);
    machine.inherited = vec![("NODE_PATH", modules.display().to_string())];
    let fixed = "/retrial/node/node_modules/@scope/a\n";
    assert_eq!(machine.run("realpath -e $NODE_PATH/@scope/a"), fixed);
    let machine = Machine::new("a", 0o644);
    let modules = machine.host.path().join("cache/node_modules");
    write(&modules.join("@scope/a/index.js"), "", 0o644);
    symlink(&modules, machine.source.join("node_modules")).unwrap();
    assert_eq!(machine.run("realpath -e node_modules/@scope/a"), fixed);
    symlink("../../../project/lib", modules.join("@scope/b")).unwrap();
    assert_eq!(machine.run("cat $(realpath node_modules/@scope/b/shared)"), "shared\n");
}

#[test]
fn system_v_objects_behave_as_on_linux() {
    let directory = tempfile::tempdir().unwrap();
    let binary = directory.path().join("ipc");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/ipc.c");
    assert!(Command::new("cc").args(["-w", source, "-o"]).arg(&binary).status().unwrap().success());
    let native = Command::new(&binary).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&native.stdout), "done\n", "on the host");
    for seed in 1..=3 {
        let run = || run_program(seed, binary.to_str().unwrap(), &["keys"]);
        let ran = run();
        assert_eq!(ran.printed, "done\n");
        assert_eq!(ran, run());
    }
}

/// Before Linux 6.2, Landlock does not prevent this.
#[test]
#[ignore = "needs Perl"]
fn only_own_files_can_be_truncated() {
    let machine = Machine::new("scenario", 0o644);
    let script = r#"ln -s ../lib/shared link; exec 7<../lib/shared
        perl -e 'for (@ARGV) { print truncate($_, 0) ? 0 : $! + 0, ","; for $flags (512, 515) { print sysopen(F, $_, $flags) ? 0 : $! + 0, "," } }' \
            ../lib/shared link /proc/self/fd/7 logs/old"#;
    assert_eq!(machine.run(script), "30,".repeat(9) + "0,0,0,");
    assert_eq!(fs::read_to_string(machine.source.join("../lib/shared")).unwrap(), "shared\n");
}
