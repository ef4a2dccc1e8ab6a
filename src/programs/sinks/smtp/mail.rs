//! Decodes a mail.

use mail_parser::{Message, MessageParser, MessageRef, PartKind};
use retrial_history::Content;

use crate::content::Decoder;

/// A message with its envelope, which also has the recipients of blind copies.
#[derive(Default, Debug)]
pub(super) struct Mail {
    pub sender: String,
    pub recipients: Vec<String>,
    pub data: Vec<u8>,
}

impl Mail {
    /// Returns what a recipient sees. No name has an index, since the parts of a mail are no batch.
    pub fn content(&self, mut decoder: Decoder) -> Content {
        let mut recipients: Vec<_> = self.recipients.iter().collect();
        recipients.sort();
        for recipient in recipients {
            decoder.scalar("to", recipient);
        }
        let message = MessageParser::default().parse(&self.data);
        let root = message.as_ref().map(Message::root);
        let subject = root.and_then(|root| root.subject()).filter(|subject| !subject.is_empty());
        if let Some(subject) = subject {
            decoder.scalar("subject", subject);
        }
        let parts = root.iter().flat_map(MessageRef::parts);
        let parts =
            Vec::from_iter(parts.filter(|part| !part.is_multipart() && part.decoded_len() > 0));
        for part in &parts {
            match (part.attachment_name(), part.kind(), part.text()) {
                (None, PartKind::Text, Some(text)) => decoder.text("body", text.trim()),
                // A time within a tag must not mask the markup around it.
                (None, PartKind::Html, Some(html)) => {
                    decoder.scalar("html", &html.replace(['<', '>'], " "))
                }
                (name, ..) => decoder
                    .scalar("filename", name.unwrap_or_default())
                    .bytes("attachment", &part.decoded()),
            };
        }
        // Some programs send bare text, without any header.
        if parts.is_empty() && subject.is_none() {
            decoder.bytes("body", self.data.trim_ascii());
        }
        decoder.scalar("from", &self.sender).incidental(true);
        for header in root.iter().flat_map(MessageRef::headers) {
            decoder.header(&header.raw_name().to_lowercase(), header.raw_value().trim_ascii());
        }
        decoder.finish()
    }
}
