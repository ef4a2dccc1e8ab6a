//! The lessons and games that come with the binary. A file or directory of the same name takes precedence.

use std::path::Path;

/// The name that stands for all of them.
pub(super) const DIRECTORY: &str = "lessons";

/// The file, in a directory of lessons, with their Chinese texts.
pub(super) const CHINESE_FILE: &str = "chinese.toml";
pub(super) const CHINESE: &str = include_str!("../../scenarios/lessons/chinese.toml");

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
    lesson!("lessons", "31-a-queue"),
    lesson!("games", "30-make-it-survive"),
];

/// Returns the lesson with this name, such as `05-segments`, or with this number.
pub(super) fn find(path: &Path) -> Option<&'static Lesson> {
    let wanted = path.to_str().filter(|_| !path.exists())?;
    ALL.iter().find(|it| it.name == wanted || it.name[..2] == format!("{wanted:0>2}"))
}

/// True for the whole name of a lesson. Where a campaign may stand, a number is that of a historical bug.
pub(super) fn is_name(path: &Path) -> bool {
    find(path).is_some_and(|it| path == Path::new(it.name))
}

/// True if the path stands for all lessons.
pub(super) fn is_directory(path: &Path) -> bool {
    path == Path::new(DIRECTORY) && !path.exists()
}
