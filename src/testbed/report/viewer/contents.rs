//! The index page of `retrial book`: the lessons in order.

use super::language::Catalogue;
use super::page::{Link, escaped, links};

/// A lesson in the table of contents.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Entry<'a> {
    pub title: &'a str,
    pub takeaway: Option<&'a str>,
    /// The name of its page's file.
    pub file: &'a str,
}

/// Renders the index page. `beside` links to the book in other languages.
pub fn contents(entries: &[Entry], beside: &[Link], language: Option<&Catalogue>) -> String {
    let mut items = String::new();
    for entry in entries {
        let takeaway =
            entry.takeaway.map(|text| format!("<br>{}", translate_escaped(text, language)));
        let file = escaped(entry.file);
        let title = translate_escaped(entry.title, language);
        let takeaway = takeaway.unwrap_or_default();
        items.push_str(&format!("<li><a href=\"{file}\"><b>{title}</b></a>{takeaway}</li>\n"));
    }
    format!(
        include_str!("page/contents.html"),
        lang = language.map_or("en", |language| language.code),
        title = translate_escaped("Kafka's delivery guarantees, demonstrated", language),
        about = translate_escaped(
            "Each lesson is a recording of a simulated Kafka cluster. Change a setting with \
             `retrial play`, and see what happens.",
            language
        ),
        style = include_str!("page/style.css"),
        links = links(beside),
        entries = items,
    )
}

/// Translates the text and escapes it for HTML.
fn translate_escaped(text: &str, language: Option<&Catalogue>) -> String {
    escaped(&language.map_or(text.to_owned(), |language| language.translate(text)))
}
