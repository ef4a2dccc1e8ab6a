//! Decodes a mail.

use mail_parser::{MessageParser, MimeHeaders as _, PartType};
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
        let message = MessageParser::default().parse(&self.data).unwrap_or_default();
        if let Some(subject) = message.parts.first().and_then(|_| message.subject()) {
            decoder.scalar("subject", subject);
        }
        let parts = message.parts.iter().filter(|it| !it.contents().is_empty());
        let parts: Vec<_> = parts.filter(|it| !matches!(it.body, PartType::Multipart(_))).collect();
        for part in &parts {
            match (part.attachment_name(), &part.body) {
                (None, PartType::Text(text)) => decoder.text("body", text.trim()),
                // A time within a tag must not mask the markup around it.
                (None, PartType::Html(html)) => {
                    decoder.scalar("html", &html.replace(['<', '>'], " "))
                }
                (name, _) => decoder
                    .scalar("filename", name.unwrap_or_default())
                    .bytes("attachment", part.contents()),
            };
        }
        // Some programs send bare text, without any header.
        if parts.is_empty() && (message.parts.is_empty() || message.subject().is_none()) {
            decoder.bytes("body", self.data.trim_ascii());
        }
        decoder.scalar("from", &self.sender).incidental(true);
        for (name, value) in message.parts.iter().take(1).flat_map(|_| message.headers_raw()) {
            decoder.header(&name.to_lowercase(), value.trim().as_bytes());
        }
        decoder.finish()
    }
}
