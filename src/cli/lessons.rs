//! The lessons and exercises that come with the binary. A file or directory of the same name takes precedence.

use std::path::Path;

/// The name that stands for all of them.
pub(super) const DIRECTORY: &str = "lessons";

pub(super) struct Lesson {
    pub name: &'static str,
    /// Its scenario file.
    pub text: &'static str,
}

macro_rules! lesson {
    ($directory:literal, $name:literal) => {
        Lesson {
            name: $name,
            text: include_str!(concat!(
                "../../scenarios/",
                $directory,
                "/",
                $name,
                ".scenario.toml"
            )),
        }
    };
}

/// A test compares this list with the directories, which saves a build script.
pub(super) static ALL: &[Lesson] = &[
    lesson!("lessons", "00-playground"),
    lesson!("lessons", "01-a-topic-is-a-few-logs"),
    lesson!("lessons", "02-same-key-same-partition"),
    lesson!("lessons", "03-records-without-a-key"),
    lesson!("lessons", "04-order-holds-in-a-partition"),
    lesson!("lessons", "05-segments"),
    lesson!("lessons", "06-retention"),
    lesson!("lessons", "07-where-does-a-group-start"),
    lesson!("lessons", "08-groups-share-groups-repeat"),
    lesson!("lessons", "09-three-assignors"),
    lesson!("lessons", "10-assign-is-not-membership"),
    lesson!("lessons", "11-position-and-committed"),
    lesson!("lessons", "12-commit-before-processing"),
    lesson!("lessons", "13-process-first-then-crash"),
    lesson!("lessons", "14-auto-commit"),
    lesson!("lessons", "15-a-slow-handler"),
    lesson!("lessons", "16-what-a-rebalance-stops"),
    lesson!("lessons", "17-the-group-that-forgot"),
    lesson!("lessons", "18-send-is-a-promise"),
    lesson!("lessons", "19-acks-0-1-all"),
    lesson!("lessons", "20-acks-1-leader-loss"),
    lesson!("lessons", "21-all-of-one"),
    lesson!("lessons", "22-min-insync-replicas"),
    lesson!("lessons", "23-a-retry-doubles-a-retry-overtakes"),
    lesson!("lessons", "24-nobody-is-the-leader-broker"),
    lesson!("lessons", "25-unclean-election"),
    lesson!("lessons", "26-power-cut"),
    lesson!("lessons", "27-transactions"),
    lesson!("lessons", "28-read-process-write-once"),
    lesson!("lessons", "29-where-exactly-once-ends"),
    lesson!("lessons", "30-compaction"),
    lesson!("lessons", "31-a-queue"),
    lesson!("exercises", "e01-lose-no-order"),
    lesson!("exercises", "e02-charge-a-customer-twice"),
    lesson!("exercises", "e03-survive-a-broker"),
    lesson!("exercises", "e04-lose-an-acknowledged-order"),
    lesson!("exercises", "e05-write-each-order-once"),
    lesson!("exercises", "e06-keep-the-order"),
    lesson!("exercises", "e07-break-acks-all"),
    lesson!("exercises", "e08-make-it-survive"),
    lesson!("exercises", "e09-charge-once"),
    lesson!("exercises", "e10-exactly-once"),
];

/// The numbers of the lessons for a first hour: what a log is, order, the three delivery semantics, and `acks`.
pub(super) const FIRST_HOUR: [&str; 6] = ["01", "04", "12", "13", "20", "28"];

/// Returns the number with which the name of a lesson begins: `05`, or `e01` for an exercise.
pub(super) fn number(name: &str) -> &str {
    name.split('-').next().unwrap_or(name)
}

/// Returns the lesson or exercise of this name, if it comes with the binary.
fn position(name: &str) -> Option<usize> {
    ALL.iter().position(|lesson| lesson.name == name)
}

/// True for a lesson of the first hour.
pub(super) fn is_in_first_hour(name: &str) -> bool {
    FIRST_HOUR.contains(&number(name)) && position(name).is_some()
}

/// Returns the numbers of what may follow a lesson or an exercise, each with the text of its link. The usual one is first.
pub(super) fn next(name: &str) -> Vec<(&'static str, &'static str)> {
    let Some(position) = position(name) else { return Vec::new() };
    let later = ALL[position + 1..].iter().map(|lesson| lesson.name);
    let is_exercise = |name: &&str| name.starts_with('e');
    let in_first_hour = later.clone().find(|name| is_in_first_hour(name) || is_exercise(name));
    let mut names = Vec::from_iter(in_first_hour.filter(|_| is_in_first_hour(name)));
    names.extend(later.take(1));
    names.dedup();
    let links = names.iter().map(|next| match (is_exercise(next), Some(next) == names.last()) {
        (true, _) if is_exercise(&name) => ("Next exercise", number(next)),
        (true, _) => ("Exercises", number(next)),
        (false, true) => ("Next lesson", number(next)),
        (false, false) => ("Next in the first hour", number(next)),
    });
    links.collect()
}

/// Returns the lesson with this name, such as `05-segments`, or with this number. Its leading zero may be left out.
pub(super) fn find(path: &Path) -> Option<&'static Lesson> {
    let wanted = path.to_str().filter(|_| !path.exists())?;
    let padded = match wanted.strip_prefix('e') {
        Some(digits) => format!("e{digits:0>2}"),
        None => format!("{wanted:0>2}"),
    };
    ALL.iter().find(|lesson| lesson.name == wanted || number(lesson.name) == padded)
}

/// True for the whole name of a lesson. Where a campaign may stand, a number is that of a historical bug.
pub(super) fn is_name(path: &Path) -> bool {
    find(path).is_some_and(|it| path == Path::new(it.name))
}

/// True if the path stands for all lessons.
pub(super) fn is_directory(path: &Path) -> bool {
    path == Path::new(DIRECTORY) && !path.exists()
}
