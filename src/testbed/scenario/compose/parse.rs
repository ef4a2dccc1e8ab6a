//! Builds the tree of a Compose file from the events of a YAML parser, with aliases and merge keys applied.

use std::{collections::BTreeMap, path::Path};

use granit_parser::{Event, Options, Parser, ScalarStyle, StrInput};

use super::scalars::resolve;
use super::yaml::{Map, Node, Tag, Value};
use crate::env_file::read_referenced;
use crate::user_files::decode;

/// The most nodes of a file, with the copies that its aliases make.
const MAX_NODES: usize = 1_000_000;

/// Returns the documents of a file.
pub(super) fn documents(file: &Path) -> Result<Vec<Node>, String> {
    let text = decode(file, &read_referenced(file)?).map_err(|error| error.to_string())?;
    let mut options = Options::default();
    // Compose adds no line break that the file does not have.
    options.block_scalar_eof_without_line_feed = true;
    let events = Parser::new_from_str_with_options(&text, options);
    let mut builder = Builder { file, events, anchors: BTreeMap::new(), nodes: 0 };
    std::iter::from_fn(|| builder.node(false).transpose()).collect()
}

struct Builder<'b> {
    file: &'b Path,
    events: Parser<'b, StrInput<'b>>,
    /// Each with its number of nodes.
    anchors: BTreeMap<usize, (Node, usize)>,
    nodes: usize,
}

impl Builder<'_> {
    /// Returns the next node; `None` at the end of a collection or of the file.
    fn node(&mut self, is_key: bool) -> Result<Option<Node>, String> {
        let file = self.file.display();
        let is_marker = |event: &Event<'_>| {
            matches!(
                event,
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. }
            )
        };
        let next = self.events.find(|next| !next.as_ref().is_ok_and(|(event, _)| is_marker(event)));
        let next = next
            .transpose()
            .map_err(|it| format!("{file}:{}: {}", it.marker().line(), it.info()))?;
        let Some((event, span)) = next else { return Ok(None) };
        let (place, before) = (format!("{file}:{}", span.start.line()), self.nodes);
        let (anchor, tag, value) = match event {
            Event::Alias { anchor_id, .. } => {
                let (node, size) = self
                    .anchors
                    .get(&anchor_id)
                    .ok_or_else(|| format!("{place}: this alias is within its anchor"))?;
                self.nodes += size;
                return match self.nodes <= MAX_NODES {
                    true => Ok(Some(node.clone())),
                    false => {
                        Err(format!("{place}: aliases may expand a file to {MAX_NODES} nodes"))
                    }
                };
            }
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                let is_string = is_key || tag.as_ref().is_some_and(|tag| tag.suffix() == "str");
                let text = match style {
                    ScalarStyle::Plain { .. } if !is_string => resolve(&value),
                    _ => Some(value.into_owned()),
                };
                (anchor_id, tag, text.map_or(Value::Null, Value::Text))
            }
            Event::SequenceStart { anchor_id, tag, .. } => {
                let items = std::iter::from_fn(|| self.node(false).transpose());
                (anchor_id, tag, Value::List(items.collect::<Result<_, _>>()?))
            }
            Event::MappingStart { anchor_id, tag, .. } => {
                (anchor_id, tag, Value::Map(self.entries()?))
            }
            _ => return Ok(None),
        };
        let tag = tag.and_then(|tag| match tag.suffix() {
            "reset" => Some(Tag::Reset),
            "override" => Some(Tag::Override),
            _ => None,
        });
        let node = Node { place, tag, value };
        self.nodes += 1;
        // The parser numbers anchors from 1.
        if anchor > 0 {
            self.anchors.insert(anchor, (node.clone(), self.nodes - before));
        }
        Ok(Some(node))
    }

    /// Reads the rest of a mapping.
    fn entries(&mut self) -> Result<Map, String> {
        let mut map = Map::new();
        while let Some(key) = self.node(true)? {
            let (name, value) = (key.text()?, self.node(false)?.unwrap_or_default());
            if map.insert(name.to_owned(), value).is_some() {
                return Err(format!("{}: the key `{name}` is defined twice", key.place));
            }
        }
        for merged in map.shift_remove("<<").iter().flat_map(Node::items) {
            for (key, value) in merged.entries()? {
                map.entry(key.clone()).or_insert_with(|| value.clone());
            }
        }
        Ok(map)
    }
}
