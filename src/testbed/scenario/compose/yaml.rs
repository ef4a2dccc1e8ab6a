//! A Compose file as a tree whose nodes know their lines and Compose's tags.

use indexmap::IndexMap;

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

impl Node {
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
