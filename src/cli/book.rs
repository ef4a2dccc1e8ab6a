//! `retrial book`: writes the lessons as HTML pages with a table of contents, in English and Chinese.

use std::path::{Path, PathBuf};

use retrial_report::Origin;
use retrial_report::viewer::{Catalogue, Entry, Link, Section, contents};

use super::page::{RecordedRun, page, run_all};
use super::scenarios::{self, Loaded};
use super::{args::Book, exit::Exit, lessons, outputs, streams::Streams, translations};

/// The link from a page to its translation.
struct OtherLanguage {
    name: &'static str,
    dir: &'static str,
}

const TO_CHINESE: OtherLanguage = OtherLanguage { name: "中文", dir: "zh/" };
const TO_ENGLISH: OtherLanguage = OtherLanguage { name: "English", dir: "../" };

pub(super) fn book(args: &Book, streams: &mut Streams) -> anyhow::Result<Exit> {
    let mut lessons = match scenarios::load(&args.lessons, &[])? {
        Ok(lessons) => lessons,
        Err(problems) => {
            scenarios::print_problems(&problems, streams)?;
            return Ok(Exit::BadInput);
        }
    };
    lessons.iter_mut().try_for_each(|lesson| streams.consent.admit_all(&mut lesson.scenario))?;
    streams.consent.require_effect(lessons.iter().map(|lesson| &lesson.scenario.plan))?;
    let chinese = translations::chinese(args.lessons.iter().map(PathBuf::as_path))?;
    let zh = args.dir.join("zh");
    let exercises = Vec::from_iter(lessons.extract_if(.., |one| one.scenario.exercise.is_some()));
    let files: Vec<String> = lessons.iter().map(|lesson| file_of(&lesson.origin)).collect();
    let is_in_first_hour = |at: &usize| lessons::is_in_first_hour(&lessons[*at].scenario.plan.name);
    let first_hour = Vec::from_iter((0..lessons.len()).filter(is_in_first_hour));
    let index_page = "index.html#exercises".to_owned();
    for (index, lesson) in lessons.iter().enumerate() {
        let ran = run_all(&lesson.scenario);
        let onward = first_hour.iter().skip_while(|own| **own != index).nth(1);
        let is_last = first_hour.last() == Some(&index) || index + 1 == files.len();
        let next = [
            ("Next in the first hour", onward.map(|next| &files[*next])),
            ("Exercises", (is_last && !exercises.is_empty()).then_some(&index_page)),
            ("Next lesson", files.get(index + 1)),
        ];
        let next = next.into_iter().filter_map(|(text, file)| Some((text, file?))).enumerate();
        let next = Vec::from_iter(next.map(|(place, (text, href))| Link {
            text,
            href,
            is_next: place == 0,
        }));
        write(&args.dir, lesson, &ran, TO_CHINESE, &next, None)?;
        write(&zh, lesson, &ran, TO_ENGLISH, &next, Some(&chinese))?;
        streams.print(&format!("{}  {}\n", files[index], lesson.scenario.title))?;
    }
    let entries =
        Vec::from_iter(lessons.iter().zip(&files).map(|(lesson, file)| entry(lesson, Some(file))));
    let sections = [
        Section {
            id: "first-hour",
            heading: "The first hour",
            about: "Start here. These lessons cover order, at most once, at least once and exactly once.",
            entries: first_hour.iter().map(|index| entries[*index]).collect(),
        },
        Section {
            id: "exercises",
            heading: "Exercises",
            about: "Repair a system, or find the fault that breaks it. For these you need Retrial on your computer.",
            entries: exercises.iter().map(|exercise| entry(exercise, None)).collect(),
        },
        Section {
            id: "all",
            heading: "All lessons",
            about: "Each lesson takes about ten minutes.",
            entries,
        },
    ];
    for (dir, other, language) in [(&args.dir, TO_CHINESE, None), (&zh, TO_ENGLISH, Some(&chinese))]
    {
        let address = format!("{}index.html", other.dir);
        let beside = Link { text: other.name, href: &address, is_next: false };
        outputs::write(&dir.join("index.html"), &contents(&sections, &[beside], language))?;
    }
    for text in chinese.missing() {
        streams.eprint(&format!("no Chinese translation: {text}\n"))?;
    }
    streams.print(&format!("\nopen {}\n", args.dir.join("index.html").display()))?;
    Ok(Exit::AsExpected)
}

fn entry<'a>(Loaded { scenario, .. }: &'a Loaded, file: Option<&'a str>) -> Entry<'a> {
    Entry {
        number: lessons::number(&scenario.plan.name),
        title: &scenario.title,
        question: scenario.predict.as_ref().map(|question| question.ask.as_str()),
        file,
    }
}

fn file_of(origin: &Origin) -> String {
    // Other characters would need escaping in a URL.
    let name = scenarios::name(Path::new(&origin.file))
        .replace(|character: char| !character.is_alphanumeric() && !"-_.".contains(character), "-");
    format!("{name}.html")
}

/// Writes a lesson's page, with links to the other language, the contents and the next lesson.
fn write(
    dir: &Path,
    lesson: &Loaded,
    ran: &[RecordedRun],
    other: OtherLanguage,
    next: &[Link],
    language: Option<&Catalogue>,
) -> anyhow::Result<()> {
    let file = file_of(&lesson.origin);
    let beside = format!("{}{file}", other.dir);
    let mut links = vec![Link { text: "All lessons", href: "index.html", is_next: false }];
    links.extend(next);
    links.push(Link { text: other.name, href: &beside, is_next: false });
    let html = page(&lesson.scenario, &lesson.origin, ran, &links, language);
    outputs::write(&dir.join(file), &html)
}
