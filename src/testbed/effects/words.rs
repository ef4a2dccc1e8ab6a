//! Splits a key, a value or an effect into words, each labelled with the name of its field.
//!
//! One lenient parser handles JSON, the printed objects of most languages, `name=value` pairs and prose. A field is
//! therefore recognised whether a program copies it, re-encodes it or logs it.

use std::{iter::Peekable, sync::LazyLock};

use regex::bytes::{Captures, Regex};

use crate::binary::{integers, is_binary, strings};

/// The field name given to a record's key.
pub(crate) const KEY: &str = "key";

const UUID_LENGTH: usize = 36;

/// The deepest nesting that is followed. It bounds the work for text with unbalanced brackets.
const MAX_DEPTH: usize = 32;

/// How likely a word is to equal an id by chance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// Letters and digits, or a UUID: `order-3`. It does not occur by chance.
    Code,
    /// A number, a date or a time.
    Number,
    /// A word without digits.
    Plain,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Word {
    pub text: String,
    pub kind: Kind,
    /// The names of the enclosing fields, outermost first.
    pub path: Vec<String>,
    /// True for the first word of a field or of a list's element.
    pub is_first: bool,
    pub is_in_list: bool,
    /// True for a key of a map or a member of a set, whose order is arbitrary.
    pub is_unordered: bool,
    /// The element of the outermost enclosing list that it belongs to.
    pub element: Option<usize>,
    /// The last plain word before it in its field: `order` in `order 7 8`.
    pub after: Option<String>,
    /// True if it directly follows `after`.
    pub is_adjacent: bool,
}

impl Word {
    /// Returns the word's label. In prose, the preceding word is the label; the second number in `id=3 4` has none.
    pub fn label(&self) -> Vec<String> {
        if !self.is_first && !self.is_adjacent {
            return Vec::new();
        }
        let mut label = self.path.clone();
        label.extend(self.after.clone().filter(|_| self.is_adjacent));
        label
    }

    /// Returns the label that all ids of a batch share.
    pub fn column(&self) -> Vec<String> {
        self.path.iter().chain(&self.after).cloned().collect()
    }

    /// Returns the word with `#` in place of counters and random parts: `order-#`.
    pub fn shape(&self) -> String {
        let parts = self.text.split(is_joiner).map(|part| {
            let stem = part.trim_end_matches(|character: char| character.is_ascii_digit());
            if !stem.chars().all(char::is_alphabetic)
                || part.chars().all(|it| it.is_ascii_hexdigit())
            {
                "#".to_owned()
            } else if stem == part {
                part.to_owned()
            } else {
                format!("{stem}#")
            }
        });
        parts.collect::<Vec<_>>().join("-")
    }
}

/// Normalises a field name by dropping case and separators, so that `order_id` equals `orderId`.
pub(crate) fn name(text: &str) -> String {
    text.chars()
        .filter(|character| character.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// True for the characters that join the parts of one word.
pub(crate) fn is_joiner(character: char) -> bool {
    matches!(character, '-' | '_' | '.')
}

pub(crate) fn kind(text: &str) -> Kind {
    if is_uuid(text) {
        Kind::Code
    } else if !text.contains(|character: char| character.is_ascii_digit()) {
        Kind::Plain
    } else if !text.starts_with(['T', 'Z'])
        && text.chars().all(|character| character.is_ascii_digit() || "-.:TZ".contains(character))
    {
        Kind::Number
    } else {
        Kind::Code
    }
}

/// Returns the words of a text or of binary data. `field` is the name of the whole, if it has one.
pub(crate) fn words(bytes: &[u8], field: Option<&str>) -> Vec<Word> {
    let path: Vec<String> = field.map(str::to_owned).into_iter().collect();
    let bytes = unescape(bytes);
    if !is_binary(&bytes) {
        return parse(&String::from_utf8_lossy(&bytes), path);
    }
    let below = |name: &str| [&path[..], &[name.to_owned()]].concat();
    let mut all = Vec::new();
    for (encoding, text) in strings(&bytes) {
        // These strings have no field names, so their words are distinguished by shape.
        let words = parse(text, below(encoding)).into_iter();
        all.extend(words.map(|word| Word {
            is_first: word.is_first && word.path.len() > path.len() + 1,
            ..word
        }));
    }
    all
}

/// Returns the integers in a record's binary key or value. Not used for effects, which have a different schema.
pub(crate) fn binary_numbers(bytes: &[u8], field: Option<&str>) -> Vec<Word> {
    let numbers = if is_binary(bytes) { integers(bytes) } else { Vec::new() };
    let words = numbers.into_iter().flat_map(|(name, number)| {
        let path = field.into_iter().chain((!name.is_empty()).then_some(&*name));
        parse(&number.to_string(), path.map(str::to_owned).collect())
    });
    words.collect()
}

/// Decodes the escapes of JSON and of printed byte strings, which would otherwise merge with the next word: `\n`,
/// `\u00e9`, `\x07`.
fn unescape(bytes: &[u8]) -> Vec<u8> {
    static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\\(?:\\|[nrt]|x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4})").expect("a valid expression")
    });
    if !bytes.contains(&b'\\') || is_binary(bytes) {
        return bytes.to_vec();
    }
    let unescaped = ESCAPE.replace_all(bytes, |found: &Captures<'_>| {
        let code = u32::from_str_radix(&String::from_utf8_lossy(&found[0][2..]), 16).unwrap_or(0);
        match found[0][1] {
            b'x' => vec![code as u8],
            b'u' => char::from_u32(code)
                .filter(|it| !it.is_control())
                .unwrap_or(' ')
                .to_string()
                .into_bytes(),
            b'n' => vec![b'\n'],
            b'r' => vec![b'\r'],
            b't' => vec![b'\t'],
            _ => vec![b' '],
        }
    });
    unescaped.into_owned()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Token<'t> {
    Word(&'t str),
    Punctuation(char),
}

fn is_uuid(text: &str) -> bool {
    text.len() == UUID_LENGTH
        && text.bytes().enumerate().all(|(at, byte): (usize, u8)| match at {
            8 | 13 | 18 | 23 => byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        })
}

/// Returns the words and the structural punctuation. A UUID is always a word of its own.
fn tokens(mut text: &str) -> Vec<Token<'_>> {
    let mut all = Vec::new();
    while let Some(first) = text.chars().next() {
        let length = word_length(text);
        if length > 0 {
            all.push(Token::Word(&text[..length]));
        } else if "[]{},;&:=\"'".contains(first) {
            all.push(Token::Punctuation(first));
        }
        // A joiner after a word, as before a UUID, is not a minus sign.
        let rest = &text[length.max(first.len_utf8())..];
        text = if length > 0 { rest.trim_start_matches(is_joiner) } else { rest };
    }
    all
}

/// Returns the length of the first word. A time or an offset is a single word: `12:30`, `orders-0@17`.
fn word_length(text: &str) -> usize {
    let starts_uuid = |at: usize| text.get(at..at + UUID_LENGTH).is_some_and(is_uuid);
    if starts_uuid(0) {
        return UUID_LENGTH;
    }
    let mut length = 0;
    for (at, character) in text.char_indices() {
        let before_digit = || text[at + 1..].starts_with(|next: char| next.is_ascii_digit());
        let continues = match character {
            _ if starts_uuid(at) => false,
            '-' if at == 0 => before_digit(),
            ':' | '@' => text[..at].ends_with(|last: char| last.is_ascii_digit()) && before_digit(),
            _ if is_joiner(character) => at > 0 && at == length,
            _ => character.is_alphanumeric(),
        };
        if !continues {
            break;
        }
        if character.is_alphanumeric() {
            length = at + character.len_utf8();
        }
    }
    length
}

/// An object or a list that is being parsed.
struct Scope {
    path: Vec<String>,
    is_list: bool,
    is_object: bool,
    element: Option<usize>,
}

/// Returns true if the word just read is the name of a field, and then skips to its value.
fn takes_separator<'t>(tokens: &mut Peekable<impl Iterator<Item = Token<'t>>>, word: &str) -> bool {
    let is_quoted = tokens.next_if(|next| matches!(next, Token::Punctuation('"' | '\''))).is_some();
    (is_quoted || kind(word) == Kind::Plain)
        && tokens.next_if(|next| matches!(next, Token::Punctuation(':' | '='))).is_some()
}

fn parse(text: &str, path: Vec<String>) -> Vec<Word> {
    let mut scope = Scope { path, is_list: false, is_object: false, element: None };
    let mut outer: Vec<Scope> = Vec::new();
    let mut run = Run::default();
    let mut all = Vec::new();
    let mut tokens = tokens(text).into_iter().peekable();
    while let Some(token) = tokens.next() {
        match token {
            Token::Word(text) if takes_separator(&mut tokens, text) => {
                // A name with a digit may be an id as well: {"order-3": 5}.
                all.extend((kind(text) == Kind::Code).then(|| Run::default().next(text, &scope)));
                run = Run { field: Some(name(text)), ..Run::default() };
            }
            Token::Word(text) => all.push(run.next(text, &scope)),
            Token::Punctuation('"' | '\'' | ':' | '=') => {}
            // A list without brackets keeps its label: `orders: order-1, order-2`.
            Token::Punctuation(',') => {
                run.has_word &= run.field.is_some();
                run.plain = None;
                if scope.is_list && outer.last().is_some_and(|it| it.element.is_none()) {
                    scope.element = Some(all.len());
                }
            }
            Token::Punctuation(punctuation) => {
                if matches!(punctuation, '[' | '{') && outer.len() < MAX_DEPTH {
                    let is_list = punctuation == '[';
                    let element = scope.element.or(is_list.then_some(all.len()));
                    let inner =
                        Scope { path: run.path(&scope), is_list, is_object: !is_list, element };
                    outer.push(std::mem::replace(&mut scope, inner));
                } else if matches!(punctuation, ']' | '}')
                    && let Some(enclosing) = outer.pop()
                {
                    scope = enclosing;
                }
                run = Run::default();
            }
        }
    }
    all
}

/// The words since the last name or bracket.
#[derive(Default)]
struct Run {
    field: Option<String>,
    has_word: bool,
    /// The last word, if it is a plain one.
    plain: Option<String>,
    /// The last plain word that another word followed.
    after: Option<String>,
}

impl Run {
    fn path(&self, scope: &Scope) -> Vec<String> {
        scope.path.iter().chain(&self.field).cloned().collect()
    }

    fn next(&mut self, text: &str, scope: &Scope) -> Word {
        let is_adjacent = self.plain.is_some();
        self.after = self.plain.take().or(self.after.take());
        let word = Word {
            text: text.to_owned(),
            kind: kind(text),
            path: self.path(scope),
            is_first: !self.has_word,
            is_in_list: scope.is_list && self.field.is_none(),
            is_unordered: scope.is_object && self.field.is_none(),
            element: scope.element,
            after: self.after.clone(),
            is_adjacent,
        };
        self.has_word = true;
        self.plain = (word.kind == Kind::Plain && text != "and").then(|| name(text));
        word
    }
}
