//! The programs that `retrial explain FILE` prints must work. Python checks the syntax of those for every lesson. For
//! lessons that one broker can show, they run in the printed order. Real clients must then process the same records as
//! the simulated ones.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, sync::mpsc, time::Duration};

use retrial::testbed::history::{MachineEvent, ProgramEvent};
use retrial::testbed::{plan::Plan, scenario::Scenario, trial::run_trial};

use super::environment::{self};
use super::{broker::Broker, program};

/// The time limit for the next line. A crashed member keeps its partitions until its session ends.
const BOUND: Duration = Duration::from_secs(30);
/// Lessons that need no faults of brokers, by number.
const PLAYED: [&str; 3] = ["01", "12", "13"];

/// The output for a lesson: the lines of its order, and the programs by name.
struct Printed {
    order: Vec<String>,
    programs: BTreeMap<String, String>,
}

fn printed(lesson: &Path, variant: Option<&str>) -> Printed {
    let mut explain = Command::new(env!("CARGO_BIN_EXE_retrial"));
    explain.arg("explain").arg(lesson).args(variant.into_iter().flat_map(|id| ["--variant", id]));
    let output = explain.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    let (guide, programs) = text.split_once("\n--- ").expect("there are programs");
    let named = programs.split("\n--- ").filter_map(|part| part.split_once('\n'));
    let order = guide.lines().filter_map(|line| {
        let (number, line) = line.trim_start().split_once(". ")?;
        number.parse::<u32>().ok().map(|_| line.split("  #").next().unwrap_or(line).to_owned())
    });
    Printed {
        order: order.collect(),
        programs: named.map(|(name, body)| (name.to_owned(), body.to_owned())).collect(),
    }
}

fn lessons() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/lessons");
    let mut lessons: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    lessons.retain(|path| path.to_string_lossy().ends_with(".scenario.toml"));
    lessons.sort();
    lessons
}

#[test]
#[ignore = "needs Python"]
fn every_lesson_is_explained_in_programs_that_python_reads() {
    let python = environment::python();
    let directory = tempfile::tempdir().unwrap();
    let mut files = Vec::new();
    for (number, lesson) in lessons().iter().enumerate() {
        let scenario = Scenario::load_bytes("lesson", "lesson", &fs::read(lesson).unwrap(), &[]);
        // kafka-python has no share consumer.
        if scenario.unwrap().plan.share_groups().next().is_some() {
            continue;
        }
        let Printed { order, programs } = printed(lesson, None);
        assert!(programs.len() >= 2 && order.len() >= 2, "{}", lesson.display());
        for (name, body) in programs {
            let file = directory.path().join(format!("{number}-{name}"));
            fs::write(&file, body).unwrap();
            files.push(file);
        }
    }
    let read = Command::new(&python).args(["-m", "py_compile"]).args(&files).output().unwrap();
    assert!(read.status.success(), "{}", String::from_utf8_lossy(&read.stderr));
}

/// Returns the records that each start of each member processes in the simulation, sorted.
fn simulated(plan: &std::sync::Arc<Plan>) -> BTreeMap<String, VecDeque<Vec<String>>> {
    let mut lives: BTreeMap<String, VecDeque<Vec<String>>> = BTreeMap::new();
    for event in &run_trial(plan, None, 1).history.events {
        let name = format!("{}.py", event.node.replace('/', "-"));
        if let Some(MachineEvent::Started { .. }) = event.kind.machine() {
            lives.entry(name).or_default().push_back(Vec::new())
        } else if let Some(ProgramEvent::Processed { partition, offset, .. }) = event.kind.program()
        {
            let life = lives.get_mut(&name).and_then(VecDeque::back_mut).expect("it started");
            life.push(format!("processed {partition}@{offset}"));
        }
    }
    lives.values_mut().flatten().for_each(|life| life.sort());
    lives
}

/// A shell starts background jobs with Ctrl-C ignored, and Python keeps it so. This runs a program as a terminal does.
const AS_IN_A_TERMINAL: &str = "import runpy, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)
sys.argv = sys.argv[1:]
runpy.run_path(sys.argv[0], run_name='__main__')";

/// Follows the printed order, and compares the records that each start of a program processes.
fn play(python: &Path, lesson: &Path, variant: Option<&str>, plan: &std::sync::Arc<Plan>) {
    let Printed { order, programs } = printed(lesson, variant);
    let mut expected = simulated(plan);
    let broker = Broker::start_with(&[]);
    let directory = tempfile::tempdir().unwrap();
    for (name, body) in &programs {
        // One broker plays all of them. The client tries them in a random order, and not for long.
        let all = ["127.0.0.1:9092", "127.0.0.1:9093", "127.0.0.1:9094"];
        let body = all.iter().fold(body.clone(), |body, one| body.replace(one, &broker.listening));
        fs::write(directory.path().join(name), body).unwrap();
    }
    for line in order {
        let Some(command) = line.strip_prefix("python ") else { continue };
        let mut words = command.split_whitespace();
        let name = words.next().unwrap();
        let mut run = program::python(python, Path::new("-c"));
        run.arg(AS_IN_A_TERMINAL).arg(directory.path().join(name)).args(words);
        if !programs[name].contains("Consumer(") {
            program::run(&mut run).unwrap();
            continue;
        }
        let expected = expected.get_mut(name).and_then(VecDeque::pop_front).unwrap();
        let mut consumer = run.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let output = BufReader::new(consumer.stdout.take().unwrap());
        let (say, said) = mpsc::channel();
        let mut lines = output.lines().map_while(Result::ok);
        std::thread::spawn(move || lines.try_for_each(|line| say.send(line)));
        let lines = (0..expected.len()).map_while(|_| said.recv_timeout(BOUND).ok());
        let mut processed: Vec<_> = lines.collect();
        if command.split_whitespace().count() == 1 {
            // This is Ctrl-C. A program with an argument ends by itself.
            let id = consumer.id().to_string();
            Command::new("kill").args(["-INT", &id]).status().unwrap();
        }
        consumer.wait().unwrap();
        processed.extend(said.iter());
        processed.sort();
        assert_eq!(processed, expected, "{} {variant:?}: {line}", lesson.display());
    }
}

#[test]
#[ignore = "needs Python"]
fn lessons_played_by_hand_process_the_simulated_records() {
    let python = environment::python();
    let is_played = |path: &PathBuf| {
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        PLAYED.iter().any(|number| name.starts_with(number))
    };
    std::thread::scope(|scope| {
        for lesson in lessons().into_iter().filter(is_played) {
            let text = fs::read(&lesson).unwrap();
            let scenario = Scenario::load_bytes("lesson", "lesson", &text, &[]).unwrap();
            let variants = scenario.variants.into_iter().map(|it| (Some(it.id), it.plan));
            for (variant, plan) in [(None, scenario.plan)].into_iter().chain(variants) {
                let (python, lesson) = (python.clone(), lesson.clone());
                scope.spawn(move || play(&python, &lesson, variant.as_deref(), &plan));
            }
        }
    });
}
