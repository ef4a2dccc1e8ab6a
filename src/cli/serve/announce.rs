//! The standard output of `serve`, as text or as JSON lines.
//!
//! There is one line per node once all are ready, and one when all have stopped. The JSON lines have the same envelope
//! as those of the other commands (`"v": 1`, `type`).

use std::{io, path::Path};

use retrial_env::Address;
use retrial_types::{BrokerId, node_name};
use serde::Serialize;

use crate::streams::Streams;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Format {
    Text,
    JsonLines,
}

/// The version of the JSON format.
const VERSION: u32 = 1;

#[derive(Serialize)]
struct Line<'a> {
    v: u32,
    #[serde(flatten)]
    what: &'a Announcement<'a>,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(super) enum Announcement<'a> {
    BrokerReady {
        broker: i32,
        /// The advertised address, which clients can also use as a bootstrap server.
        #[serde(serialize_with = "as_text")]
        address: &'a Address,
        #[serde(serialize_with = "as_text")]
        listening: &'a Address,
        data: &'a Path,
    },
    ControllerReady {
        controller: i32,
        #[serde(serialize_with = "as_text")]
        listening: &'a Address,
        data: &'a Path,
    },
    Stopped,
}

fn as_text<S: serde::Serializer>(address: &Address, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(address)
}

impl<'a> Announcement<'a> {
    pub(crate) fn ready(
        node: BrokerId,
        address: &'a Address,
        listening: &'a Address,
        data: &'a Path,
        is_broker: bool,
    ) -> Self {
        match is_broker {
            true => Announcement::BrokerReady { broker: node.0, address, listening, data },
            false => Announcement::ControllerReady { controller: node.0, listening, data },
        }
    }

    fn text(&self) -> String {
        match self {
            Announcement::BrokerReady { broker, address, listening, data } => {
                let data = data.display();
                let at = if address == listening {
                    String::new()
                } else {
                    format!(", listening on {listening}")
                };
                format!("broker {broker} is ready at {address}{at}, data in {data}\n")
            }
            Announcement::ControllerReady { controller, listening, data } => {
                let name = node_name(BrokerId(*controller));
                let data = data.display();
                format!("controller {name} is ready at {listening}, data in {data}\n")
            }
            Announcement::Stopped => "stopped: all data is on disk\n".into(),
        }
    }
}

/// Prints a line and flushes it, because scripts wait for it.
pub(super) fn print_line(
    streams: &mut Streams,
    format: Format,
    what: &Announcement,
) -> io::Result<()> {
    let text = match format {
        Format::Text => what.text(),
        Format::JsonLines => {
            let line = serde_json::to_string(&Line { v: VERSION, what });
            line.map_err(io::Error::from)? + "\n"
        }
    };
    streams.print(&text)?;
    streams.out.flush()
}
