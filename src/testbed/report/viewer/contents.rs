//! The index page of `retrial book`: the lessons in order.

use super::language::Catalogue;
use super::page::{Link, escaped, links};
use super::translator::Translator;

/// A lesson or an exercise in the table of contents.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Entry<'a> {
    /// Its number, by which commands find it: `12`, `e01`.
    pub number: &'a str,
    pub title: &'a str,
    /// It takes the place of the title, which would give away the answer.
    pub question: Option<&'a str>,
    /// The name of its page's file. An exercise has none.
    pub file: Option<&'a str>,
}

/// A list of entries under a heading, with a sentence about them.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Section<'a> {
    /// The anchor of its heading.
    pub id: &'a str,
    pub heading: &'a str,
    pub about: &'a str,
    pub entries: Vec<Entry<'a>>,
}

fn item(entry: &Entry, language: Option<&Catalogue>) -> String {
    let (number, title) = (escaped(entry.number), translate_escaped(entry.title, language));
    let text = match (entry.file.map(escaped), entry.question) {
        (None, _) => format!("{title}<br><code>retrial play {number}</code>"),
        (Some(file), None) => format!("<a href=\"{file}\">{title}</a>"),
        (Some(file), Some(question)) => format!(
            "<a href=\"{file}\">{}</a><details><summary>{}</summary>{title}</details>",
            translate_escaped(question, language),
            translate_escaped("What it shows", language)
        ),
    };
    format!("<li><b>{number}</b><div>{text}</div></li>\n")
}

/// Renders the index page. `beside` links to the book in other languages.
pub fn contents(sections: &[Section], beside: &[Link], language: Option<&Catalogue>) -> String {
    let mut items = String::new();
    for section in sections.iter().filter(|section| !section.entries.is_empty()) {
        let [heading, about] =
            [section.heading, section.about].map(|text| translate_escaped(text, language));
        let entries: String = section.entries.iter().map(|entry| item(entry, language)).collect();
        items.push_str(&format!(
            "<h2 id=\"{}\">{heading}</h2>\n<p>{about}</p>\n<ul class=\"contents\">\n{entries}</ul>\n",
            section.id
        ));
    }
    format!(
        include_str!("page/contents.html"),
        lang = language.map_or("en", |language| language.code),
        title = translate_escaped("Kafka's delivery guarantees, demonstrated", language),
        about = translate_escaped(
            "Each lesson asks a question, and then shows a recording of a simulated Kafka cluster. To break that cluster \
             yourself, run `retrial play` with the lesson's file, or with its number if it comes with Retrial.",
            language
        ),
        style = include_str!("page/style.css"),
        links = links(beside),
        entries = items,
    )
}

/// Translates the text and escapes it for HTML. Backticks mark code.
fn translate_escaped(text: &str, language: Option<&Catalogue>) -> String {
    let text = escaped(&Translator::new(language).translate(text));
    let parts = text.split('`').enumerate();
    parts
        .map(
            |(index, part)| {
                if index % 2 == 0 { part.to_owned() } else { format!("<code>{part}</code>") }
            },
        )
        .collect()
}
