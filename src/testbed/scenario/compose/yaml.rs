//! The YAML of a Compose file, as a tree whose nodes know their lines and Compose's tags.

use std::path::Path;

use indexmap::IndexMap;
use saphyr::{MarkedYaml, ScalarStyle, YamlData, YamlLoader};
use saphyr_parser::Parser;

use super::scalars::resolve;
use crate::env_file::read_referenced;
use crate::user_files::decode;

pub(super) type Map = IndexMap<String, Node>;

#[derive(Clone, Default)]
pub(super) struct Node {
    /// Its file and its line, for messages.
    pub place: String,
    pub tag: Option<Tag>,
    pub value: Value,
}

/// How a node is merged with that of an earlier file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tag {
    /// `!reset` removes it.
    Reset,
    /// `!override` replaces it.
    Override,
}

#[derive(Clone, Default)]
pub(super) enum Value {
    #[default]
    Null,
    /// A scalar, as a program would get it.
    Text(String),
    List(Vec<Node>),
    Map(Map),
}

/// Returns the documents of a file, with aliases and merge keys applied.
pub(super) fn documents(file: &Path) -> Result<Vec<Node>, String> {
    let text = decode(file, &read_referenced(file)?).map_err(|error| error.to_string())?;
    let mut loader = YamlLoader::<MarkedYaml<'_>>::default();
    // Compose resolves plain scalars by other rules than YAML 1.2 has.
    loader.early_parse(false);
    let parsed = Parser::new_from_str(&text).load(&mut loader, true);
    if let Some(error) = parsed.err().as_ref().or(loader.error()) {
        return Err(format!("{}:{}: {}", file.display(), error.marker().line(), error.info()));
    }
    loader.into_documents().iter().map(|document| Node::of(document, file)).collect()
}

impl Node {
    fn of(yaml: &MarkedYaml<'_>, file: &Path) -> Result<Node, String> {
        let place = format!("{}:{}", file.display(), yaml.span.start.line());
        let tag_of = |tag: &saphyr::Tag| match &*tag.suffix {
            "reset" => Some(Tag::Reset),
            "override" => Some(Tag::Override),
            _ => None,
        };
        let (tag, value) = match &yaml.data {
            YamlData::Tagged(tag, inner) => (tag_of(tag), Node::of(inner, file)?.value),
            YamlData::Representation(text, style, tag) => {
                let is_string = tag.as_ref().is_some_and(|tag| tag.suffix == "str");
                let text = match *style == ScalarStyle::Plain && !is_string {
                    true => resolve(text),
                    false => Some(text.to_string()),
                };
                (tag.as_deref().and_then(tag_of), text.map_or(Value::Null, Value::Text))
            }
            YamlData::Sequence(items) => {
                let items = items.iter().map(|item| Node::of(item, file));
                (None, Value::List(items.collect::<Result<_, _>>()?))
            }
            YamlData::Mapping(entries) => {
                let mut map = Map::new();
                for (key, value) in entries {
                    let value = Node::of(value, file)?;
                    match &key.data {
                        YamlData::Representation(key, ScalarStyle::Plain, _) if key == "<<" => {
                            for merged in value.items() {
                                for (key, value) in merged.entries()? {
                                    map.entry(key.clone()).or_insert_with(|| value.clone());
                                }
                            }
                        }
                        YamlData::Representation(key, ..) => _ = map.insert(key.to_string(), value),
                        _ => return Err(value.expected("a name as its key")),
                    }
                }
                (None, Value::Map(map))
            }
            YamlData::Value(_) | YamlData::Alias(_) | YamlData::BadValue => (None, Value::Null),
        };
        Ok(Node { place, tag, value })
    }

    /// Returns a node in the same place, without a tag.
    pub fn with(&self, value: Value) -> Node {
        Node { place: self.place.clone(), tag: None, value }
    }

    pub fn expected(&self, what: &str) -> String {
        format!("{}: expected {what}", self.place)
    }

    /// Returns the value of a key, unless that is null or reset.
    pub fn get(&self, key: &str) -> Option<&Node> {
        let Value::Map(map) = &self.value else { return None };
        map.get(key).filter(|it| it.tag != Some(Tag::Reset) && !matches!(it.value, Value::Null))
    }

    pub fn text(&self) -> Result<&str, String> {
        match &self.value {
            Value::Text(text) => Ok(text),
            _ => Err(self.expected("a single value")),
        }
    }

    pub fn text_of(&self, key: &str) -> Result<Option<&str>, String> {
        self.get(key).map(Node::text).transpose()
    }

    /// Returns the items of a list, or else the node itself.
    pub fn items(&self) -> impl Iterator<Item = &Node> {
        let items = match &self.value {
            Value::Null => &[],
            Value::List(items) => &items[..],
            _ => std::slice::from_ref(self),
        };
        items.iter().filter(|item| item.tag != Some(Tag::Reset))
    }

    pub fn items_of(&self, key: &str) -> impl Iterator<Item = &Node> {
        self.get(key).into_iter().flat_map(Node::items)
    }

    /// Returns the entries of a mapping, including those that are reset.
    pub fn entries(&self) -> Result<Vec<(&String, &Node)>, String> {
        match &self.value {
            Value::Null => Ok(Vec::new()),
            Value::Map(map) => Ok(map.iter().collect()),
            _ => Err(self.expected("a mapping")),
        }
    }

    pub fn entries_of(&self, key: &str) -> Result<Vec<(&String, &Node)>, String> {
        self.get(key).map_or(Ok(Vec::new()), Node::entries)
    }

    /// Replaces each scalar, but no key.
    pub fn try_map_texts(
        &mut self,
        change: &mut impl FnMut(&str) -> Result<String, String>,
    ) -> Result<(), String> {
        match &mut self.value {
            _ if self.tag == Some(Tag::Reset) => {}
            Value::Null => {}
            Value::Text(text) => {
                *text = change(text).map_err(|why| format!("{}: {why}", self.place))?
            }
            Value::List(items) => items.iter_mut().try_for_each(|it| it.try_map_texts(change))?,
            Value::Map(map) => map.values_mut().try_for_each(|it| it.try_map_texts(change))?,
        }
        Ok(())
    }

    /// Returns it without its tags, and without the entries that they reset.
    pub fn settled(mut self) -> Node {
        if let Value::Map(map) = self.value {
            let kept = map.into_iter().filter(|(_, node)| node.tag != Some(Tag::Reset));
            self.value = Value::Map(kept.map(|(key, node)| (key, node.settled())).collect());
        }
        Node { tag: None, ..self }
    }
}
