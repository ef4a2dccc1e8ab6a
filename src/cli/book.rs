//! `retrial book`: writes the lessons as HTML pages with a table of contents, in English and Chinese.

use std::path::Path;

use anyhow::anyhow;
use retrial_report::Origin;
use retrial_report::viewer::{Catalogue, Entry, Link, contents};

use super::page::{RecordedRun, page, run_all};
use super::scenarios::{self, Loaded};
use super::{args::Book, exit::Exit, lessons, outputs, streams::Streams};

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
    let mut chinese = Catalogue::chinese();
    if args.lessons.iter().any(|it| lessons::is_directory(it) || lessons::find(it).is_some()) {
        chinese.add(lessons::CHINESE).map_err(anyhow::Error::msg)?;
    }
    for texts in args.lessons.iter().map(|dir| dir.join(lessons::CHINESE_FILE)) {
        if texts.is_file() {
            let file = String::from_utf8(scenarios::read(&texts, u64::MAX)?);
            let added = file.map_err(anyhow::Error::new).and_then(|it| Ok(chinese.add(&it)?));
            added.map_err(|error| anyhow!("{}: {error}", texts.display()))?;
        }
    }
    let zh = args.dir.join("zh");
    let files: Vec<String> = lessons.iter().map(|lesson| file_of(&lesson.origin)).collect();
    for (index, lesson) in lessons.iter().enumerate() {
        let ran = run_all(&lesson.scenario, None);
        let next = files.get(index + 1).map(String::as_str);
        write(&args.dir, lesson, &ran, TO_CHINESE, next, None)?;
        write(&zh, lesson, &ran, TO_ENGLISH, next, Some(&chinese))?;
        streams.print(&format!("{}  {}\n", files[index], lesson.scenario.title))?;
    }
    let entries = lessons.iter().zip(&files).map(|(Loaded { scenario, .. }, file)| Entry {
        title: &scenario.title,
        takeaway: scenario.takeaway.as_deref(),
        file,
    });
    let entries: Vec<_> = entries.collect();
    for (dir, other, language) in [(&args.dir, TO_CHINESE, None), (&zh, TO_ENGLISH, Some(&chinese))]
    {
        let address = format!("{}index.html", other.dir);
        let beside = Link { text: other.name, href: &address, is_next: false };
        outputs::write(&dir.join("index.html"), &contents(&entries, &[beside], language))?;
    }
    for text in chinese.missing() {
        streams.eprint(&format!("no Chinese translation: {text}\n"))?;
    }
    streams.print(&format!("\nopen {}\n", args.dir.join("index.html").display()))?;
    Ok(Exit::AsExpected)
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
    next: Option<&str>,
    language: Option<&Catalogue>,
) -> anyhow::Result<()> {
    let file = file_of(&lesson.origin);
    let beside = format!("{}{file}", other.dir);
    let mut links = vec![Link { text: "All lessons", href: "index.html", is_next: false }];
    links.extend(next.map(|address| Link { text: "Next lesson", href: address, is_next: true }));
    links.push(Link { text: other.name, href: &beside, is_next: false });
    let html = page(&lesson.scenario, &lesson.origin, ran, &links, language);
    outputs::write(&dir.join(file), &html)
}
