//! The value of a key, and what the common commands do to it.
//!
//! Reading a key shows only the result of a pipeline, a transaction or a script. The model supplies the steps between,
//! such as an element that a blocked client has taken at once. A command that it lacks costs only those steps.

use std::{collections::BTreeMap, str::FromStr};

use bytes::Bytes;

/// The time of an expiry that has been set, but not read yet.
const LATER: u64 = u64::MAX;

#[derive(Clone, Copy, PartialEq, Default, Debug)]
pub(super) enum Kind {
    #[default]
    String,
    Hash,
    Set,
    SortedSet,
    List,
    Stream,
    /// The type of a module.
    Other,
}

impl Kind {
    /// True if the value is one entry. Otherwise each item is one.
    pub fn is_whole(self) -> bool {
        matches!(self, Kind::String | Kind::Hash | Kind::Other)
    }

    /// True if it can have equal items.
    pub fn is_sequence(self) -> bool {
        matches!(self, Kind::List | Kind::Stream)
    }
}

/// A field's name, a member, an element, or the fields of a stream entry; and the number of equal ones before it.
pub(super) type Item = (Vec<Bytes>, usize);

#[derive(Clone, Default, Debug)]
pub(super) struct Value {
    pub kind: Kind,
    /// With their values, scores or stream ids. A string has one, and a missing key none.
    pub items: BTreeMap<Item, Bytes>,
    /// In milliseconds of the server's clock.
    pub expires: Option<u64>,
    /// The TTL that a command has given it, as from [`ttl`]. Unlike what remains of that, it does not depend on timing.
    pub granted: Option<String>,
}

/// A change of one entry.
pub(super) struct Edit {
    pub kind: Kind,
    /// `None` if the entry is the whole value.
    pub item: Option<Item>,
    pub action: Action,
    /// Whether the key has a TTL after a write, or had one before a removal.
    pub has_ttl: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Action {
    Add,
    Update,
    Remove,
}

pub(super) fn number<T: FromStr>(word: &[u8]) -> Option<T> {
    str::from_utf8(word).ok()?.parse().ok()
}

/// Returns the shortest text of a score. Redis prints 0.1 with 17 digits before version 7.2.
pub(super) fn score(word: &[u8]) -> Option<Bytes> {
    number::<f64>(word).filter(|it| !it.is_nan()).map(|it| it.to_string().into())
}

/// Returns a TTL in seconds, or `until` and a Unix time. `unit` is the name of the command or of the option that has this argument.
fn ttl(unit: &[u8], time: &[u8]) -> Option<String> {
    let unit = unit.to_ascii_lowercase();
    let time = number::<u64>(time).filter(|time| *time > 0)? as f64;
    let seconds = if unit.starts_with(b"p") { time / 1e3 } else { time };
    Some(if unit.ends_with(b"at") { format!("until {seconds}") } else { seconds.to_string() })
}

/// Returns the TTL that a command asks for, given the arguments after its key.
pub(super) fn requested_ttl(name: &str, arguments: &[Bytes]) -> Option<String> {
    match (name, arguments) {
        ("expire" | "pexpire" | "expireat" | "pexpireat" | "setex" | "psetex", [time, ..]) => {
            ttl(name.as_bytes(), time)
        }
        ("set", [_, options @ ..]) | ("getex", options) => {
            let mut pairs = options.windows(2);
            let pair = pairs.find(|pair| has_option(&pair[..1], &["ex", "px", "exat", "pxat"]))?;
            ttl(&pair[0], &pair[1])
        }
        _ => None,
    }
}

fn has_option(words: &[Bytes], names: &[&str]) -> bool {
    words.iter().any(|word| names.iter().any(|name| word.eq_ignore_ascii_case(name.as_bytes())))
}

impl Value {
    pub fn exists(&self) -> bool {
        !self.items.is_empty()
    }

    /// Removes it if it has expired by this time.
    pub fn expire(&mut self, now: u64) {
        if self.expires.is_some_and(|it| it <= now) {
            *self = Value::default();
        }
    }

    /// Adds or replaces an item.
    pub fn put(&mut self, words: &[Bytes], value: Bytes) -> Edit {
        let mut item = (words.to_vec(), 0);
        if self.kind.is_sequence() {
            let last = self.items.range(item.clone()..(words.to_vec(), usize::MAX)).next_back();
            item.1 = last.map_or(0, |((_, copy), _)| copy + 1);
        }
        let old = self.items.insert(item.clone(), value);
        self.edit(&item, if old.is_some() { Action::Update } else { Action::Add })
    }

    fn edit(&self, item: &Item, action: Action) -> Edit {
        let item = (!self.kind.is_whole()).then(|| item.clone());
        Edit { kind: self.kind, item, action, has_ttl: self.expires.is_some() }
    }

    /// Returns one item for each entry.
    fn entries(&self) -> impl Iterator<Item = &Item> {
        self.items.keys().take(if self.kind.is_whole() { 1 } else { usize::MAX })
    }

    fn edit_all(&self, action: Action) -> Vec<Edit> {
        self.entries().map(|item| self.edit(item, action)).collect()
    }

    /// Adds to a value that was read what only the model knows.
    pub fn with_ttl_of(self, model: &Value) -> Value {
        Value { granted: self.expires.and(self.granted.clone().or(model.granted.clone())), ..self }
    }

    /// Returns the edits that lead to another value, with the removals first.
    pub fn difference(&self, new: &Value) -> Vec<Edit> {
        let has = |value: &Value, item| {
            let is_whole = value.kind.is_whole() && value.exists();
            self.kind == new.kind && (is_whole || value.items.contains_key(item))
        };
        let is_same = |item| match new.kind {
            _ if self.expires.is_some() != new.expires.is_some() => false,
            kind if kind.is_whole() => self.items == new.items,
            kind => kind.is_sequence() || self.items.get(item) == new.items.get(item),
        };
        let removed = self.entries().filter(|item| !has(new, *item));
        let written = new.entries().filter_map(|item| match has(self, item) {
            true => (!is_same(item)).then(|| new.edit(item, Action::Update)),
            false => Some(new.edit(item, Action::Add)),
        });
        removed.map(|item| self.edit(item, Action::Remove)).chain(written).collect()
    }

    /// Executes a command, with the arguments after its key. Returns `None`, and changes nothing, if it is not modelled.
    pub fn apply(&mut self, name: &str, arguments: &[Bytes]) -> Option<Vec<Edit>> {
        if !self.exists() {
            (self.expires, self.granted) = (None, None);
        }
        let requested = requested_ttl(name, arguments);
        match (name, arguments) {
            // Removing what is not there is still work: a trial has no cache that another service has filled.
            ("del" | "unlink" | "hdel", _) if !self.exists() => {
                Some(vec![Value::default().edit(&Item::default(), Action::Remove)])
            }
            ("del" | "unlink" | "getdel", _) => Some(std::mem::take(self).edit_all(Action::Remove)),
            ("expire" | "pexpire", [_]) => {
                let granted = requested?;
                let is_other = self.granted.replace(granted.clone()) != Some(granted);
                let is_new = self.expires.replace(LATER).is_none() || is_other;
                Some(if is_new || self.kind.is_whole() {
                    self.edit_all(Action::Update)
                } else {
                    Vec::new()
                })
            }
            // The time may have passed, so only a reading shows what is left.
            ("expireat" | "pexpireat", [_]) => {
                self.granted = Some(requested?);
                Some(if self.expires.is_some() {
                    self.edit_all(Action::Update)
                } else {
                    Vec::new()
                })
            }
            ("setnx", _) if self.exists() => Some(Vec::new()),
            ("setnx" | "getset" | "mset", [value]) => Some(self.set(value, None, None)),
            ("setex" | "psetex", [_, value]) => {
                Some(self.set(value, Some(LATER), Some(requested?)))
            }
            ("set", [value, options @ ..]) => {
                let is_prevented = has_option(options, &[if self.exists() { "nx" } else { "xx" }]);
                let kept = self.expires.filter(|_| has_option(options, &["keepttl"]));
                let given = requested.is_some().then_some(LATER);
                let granted = requested.or(kept.and(self.granted.clone()));
                Some(if is_prevented {
                    Vec::new()
                } else {
                    self.set(value, given.or(kept), granted)
                })
            }
            ("incr", []) => self.of(Kind::String)?.add(&[], 1),
            ("decr", []) => self.of(Kind::String)?.add(&[], -1),
            ("incrby", [step]) => self.of(Kind::String)?.add(&[], number(step)?),
            ("decrby", [step]) => {
                self.of(Kind::String)?.add(&[], number::<i64>(step)?.checked_neg()?)
            }
            ("hincrby", [_, step]) => self.of(Kind::Hash)?.add(&arguments[..1], number(step)?),
            ("hset" | "hmset", _) if arguments.len().is_multiple_of(2) => {
                let hash = self.of(Kind::Hash)?;
                arguments.chunks(2).for_each(|pair| drop(hash.put(&pair[..1], pair[1].clone())));
                Some(hash.edit_all(Action::Update))
            }
            ("sadd", _) => Some(
                self.of(Kind::Set)?.put_members(arguments.chunks(1).map(|it| (it, Bytes::new()))),
            ),
            ("zadd", _) if arguments.len().is_multiple_of(2) => {
                let members = arguments.chunks(2).map(|pair| Some((&pair[1..], score(&pair[0])?)));
                Some(self.of(Kind::SortedSet)?.put_members(members.collect::<Option<Vec<_>>>()?))
            }
            ("srem", _) => Some(self.of(Kind::Set)?.remove(arguments)),
            ("zrem", _) => Some(self.of(Kind::SortedSet)?.remove(arguments)),
            ("lpush" | "rpush", _) => {
                let list = self.of(Kind::List)?;
                Some(arguments.chunks(1).map(|it| list.put(it, Bytes::new())).collect())
            }
            ("xadd", _) => {
                let fields = stream_fields(arguments)?;
                Some(vec![self.of(Kind::Stream)?.put(fields, Bytes::new())])
            }
            _ => None,
        }
    }

    /// Returns it unless it has another type.
    fn of(&mut self, kind: Kind) -> Option<&mut Self> {
        if !self.exists() {
            self.kind = kind;
        }
        (self.kind == kind).then_some(self)
    }

    fn set(&mut self, value: &Bytes, expires: Option<u64>, granted: Option<String>) -> Vec<Edit> {
        let mut edits =
            if self.kind.is_whole() { Vec::new() } else { self.edit_all(Action::Remove) };
        *self = Value { expires, granted, ..Value::default() };
        edits.push(self.put(&[], value.clone()));
        edits
    }

    fn add(&mut self, field: &[Bytes], step: i64) -> Option<Vec<Edit>> {
        let old = self.items.get(&(field.to_vec(), 0)).map_or(Some(0), |it| number(it))?;
        Some(vec![self.put(field, step.checked_add(old)?.to_string().into())])
    }

    fn put_members<'m>(
        &mut self,
        members: impl IntoIterator<Item = (&'m [Bytes], Bytes)>,
    ) -> Vec<Edit> {
        let edits = members.into_iter().filter_map(|(member, score)| {
            (self.items.get(&(member.to_vec(), 0)) != Some(&score)).then(|| self.put(member, score))
        });
        edits.collect()
    }

    fn remove(&mut self, members: &[Bytes]) -> Vec<Edit> {
        let items = members.iter().map(|it| (vec![it.clone()], 0));
        items
            .map(|it| {
                self.items.remove(&it);
                self.edit(&it, Action::Remove)
            })
            .collect()
    }
}

/// Returns the fields of an `XADD` that cannot fail, because Redis generates the id.
fn stream_fields(arguments: &[Bytes]) -> Option<&[Bytes]> {
    let (options, rest) = arguments.split_at(arguments.iter().position(|it| it == "*")?);
    let is_valid = match options {
        [] => true,
        [name, sign @ .., length] => {
            name.eq_ignore_ascii_case(b"maxlen")
                && sign.iter().all(|it| it == "~" || it == "=")
                && number::<u64>(length).is_some()
        }
        _ => false,
    };
    rest.get(1..).filter(|fields| is_valid && !fields.is_empty() && fields.len().is_multiple_of(2))
}
