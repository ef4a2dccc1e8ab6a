//! Reads and writes the XML of requests and responses.

use xml::{
    escape::escape_str_pcdata,
    reader::{EventReader, XmlEvent},
};

use crate::http::{Failure, Response};

pub(super) const PROLOGUE: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// Returns an element for each name and text.
pub(super) fn elements(all: &[(&str, &str)]) -> String {
    all.iter().map(|(name, text)| format!("<{name}>{}</{name}>", escape_str_pcdata(text))).collect()
}

/// Returns one element that contains those.
pub(super) fn group(name: &str, all: &[(&str, &str)]) -> String {
    format!("<{name}>{}</{name}>", elements(all))
}

pub(super) fn document(root: &str, inner: &str) -> Response {
    const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";
    Response::new(200, format!("{PROLOGUE}<{root} xmlns=\"{NAMESPACE}\">{inner}</{root}>"))
}

/// Returns the text of each element with this name.
pub(super) fn texts(document: &[u8], wanted: &str) -> Result<Vec<String>, Failure> {
    let (mut all, mut text) = (Vec::new(), String::new());
    for event in EventReader::new(document) {
        match event.map_err(|error| Failure::Error(400, "MalformedXML", error.to_string()))? {
            XmlEvent::Characters(more) | XmlEvent::CData(more) => text += &more,
            XmlEvent::EndElement { name } if name.local_name == wanted => {
                all.push(std::mem::take(&mut text));
            }
            _ => text.clear(),
        }
    }
    Ok(all)
}
