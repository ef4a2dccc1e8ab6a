//! Messages as text: the `Debug` form of `kafka-protocol`'s types, without the noise.
//!
//! Fields that are 0, false, null, an empty text or a default id are left out, and so are the names of types.

use std::{fmt::Debug, iter::Peekable, str::Chars};

use super::batches;
use super::names::{self, Names};

/// Default values, which transcripts omit. The last is what brokers return if a request did not ask for authorized
/// operations.
const EMPTY: [&str; 6] =
    ["0", "false", "None", "\"\"", "00000000-0000-0000-0000-000000000000", "-2147483648"];
enum Value {
    Atom(String),
    Bytes(Vec<u8>),
    List(Vec<Value>),
    Fields(Vec<(String, Value)>),
}

/// Returns a message as one line.
pub fn line(message: &impl Debug, names: &mut Names) -> String {
    on_one_line(&read(message, names))
}

/// Returns a message as lines, of which those after the first begin with `indent` spaces. Lines hold no nested
/// structures, so that a difference in one place changes one line.
pub fn lines(message: &impl Debug, names: &mut Names, indent: usize) -> String {
    let mut out = String::new();
    print(&read(message, names), indent, &mut out);
    out
}

fn read(message: &impl Debug, names: &mut Names) -> Value {
    let text = format!("{message:?}");
    let mut value = value(&mut text.chars().peekable());
    tidy(&mut value, "", names);
    value
}

/// Replaces values that differ between runs, explains others, and removes fields without content.
fn tidy(value: &mut Value, field: &str, names: &mut Names) {
    match value {
        Value::Fields(fields) => {
            for (name, value) in fields.iter_mut() {
                tidy(value, name, names);
            }
            fields.retain(|(name, value)| {
                let is_empty = matches!(value, Value::Atom(text) if EMPTY.contains(&&**text));
                !is_empty && name != "unknown_tagged_fields"
            });
        }
        Value::List(values) => {
            // Kafka's order often comes from a hash map.
            values.sort_by_cached_key(|value| order(value, ""));
            values.iter_mut().for_each(|value| tidy(value, field, names));
        }
        Value::Atom(text) => *text = names.replace(field, text),
        Value::Bytes(bytes) if field == "records" => {
            let batches = batches::describe(std::mem::take(bytes).into(), names);
            *value = Value::List(batches.into_iter().map(Value::Atom).collect());
        }
        Value::Bytes(bytes) => *value = Value::Atom(format!("b\"{}\"", bytes.escape_ascii())),
    }
}

/// Returns the sort key of a list element: the text of all fields that are stable between runs. Lists of plain values
/// are not sorted, because the order of replicas is significant.
fn order(value: &Value, field: &str) -> String {
    match value {
        Value::Fields(fields) => {
            fields.iter().map(|(name, value)| order(value, name) + ",").collect()
        }
        Value::List(values) => values.iter().map(|value| order(value, field)).collect(),
        Value::Atom(text) if !field.is_empty() && !names::varies(field) => text.clone(),
        Value::Bytes(bytes) => bytes.escape_ascii().to_string(),
        Value::Atom(_) => String::new(),
    }
}

/// True if there are no structures inside.
fn is_flat(value: &Value) -> bool {
    let is_plain = |value: &Value| match value {
        Value::Atom(_) | Value::Bytes(_) => true,
        Value::List(values) => !values.iter().any(|value| matches!(value, Value::Fields(_))),
        Value::Fields(_) => false,
    };
    match value {
        Value::Fields(fields) => fields.iter().all(|(_, value)| is_plain(value)),
        value => is_plain(value),
    }
}

fn print(value: &Value, indent: usize, out: &mut String) {
    match value {
        value if is_flat(value) => out.push_str(&on_one_line(value)),
        Value::List(values) => {
            // The list begins on the line after its name.
            out.truncate(out.trim_end().len());
            for value in values {
                out.push_str(&format!("\n{:indent$}  - ", ""));
                print(value, indent + 4, out);
            }
        }
        Value::Fields(fields) => {
            for (index, (name, value)) in fields.iter().enumerate() {
                // The first field follows the dash of a list, or begins the message.
                if index > 0 {
                    out.push_str(&format!("\n{:indent$}", ""));
                }
                out.push_str(&format!("{name}: "));
                print(value, indent, out);
            }
        }
        Value::Atom(_) | Value::Bytes(_) => {}
    }
}

fn on_one_line(value: &Value) -> String {
    let join = |parts: Vec<String>| parts.join(", ");
    match value {
        Value::Atom(text) => text.clone(),
        Value::Bytes(bytes) => bytes.escape_ascii().to_string(),
        Value::List(values) => format!("[{}]", join(values.iter().map(on_one_line).collect())),
        Value::Fields(fields) => {
            let fields =
                fields.iter().map(|(name, value)| format!("{name}: {}", on_one_line(value)));
            format!("{{{}}}", join(fields.collect()))
        }
    }
}

type Text<'a> = Peekable<Chars<'a>>;

fn take_if(text: &mut Text<'_>, expected: char) -> bool {
    text.next_if_eq(&expected).is_some()
}

/// Reads a value as `derive(Debug)` prints it.
fn value(text: &mut Text<'_>) -> Value {
    if take_if(text, '[') {
        return Value::List(list(text, ']'));
    }
    if take_if(text, '{') {
        return Value::List(list(text, '}'));
    }
    let mut word = String::new();
    while let Some(letter) = text.next_if(|letter| !",)]}({\": ".contains(*letter)) {
        word.push(letter);
    }
    match text.peek() {
        Some('"') if word == "b" => Value::Bytes(unescaped(&quoted(text))),
        Some('"') => Value::Atom(quoted(text)),
        // A type with one unnamed field, or `Some`.
        Some('(') => {
            text.next();
            list(text, ')').pop().expect("a tuple has a field")
        }
        Some(' ') if word.starts_with(char::is_uppercase) => {
            text.next();
            assert!(take_if(text, '{'), "a struct after `{word}`");
            Value::Fields(fields(text))
        }
        _ => Value::Atom(word),
    }
}

fn list(text: &mut Text<'_>, end: char) -> Vec<Value> {
    let mut values = Vec::new();
    while !take_if(text, end) {
        let mut next = value(text);
        // An entry of a map has its key first.
        if take_if(text, ':') && take_if(text, ' ') {
            next = value(text);
        }
        values.push(next);
        take_if(text, ',');
        take_if(text, ' ');
    }
    values
}

fn fields(text: &mut Text<'_>) -> Vec<(String, Value)> {
    let mut fields = Vec::new();
    while !take_if(text, '}') {
        take_if(text, ' ');
        let mut name = String::new();
        while let Some(letter) = text.next_if(|letter| *letter != ':') {
            name.push(letter);
        }
        assert!(take_if(text, ':') && take_if(text, ' '), "a value after `{name}`");
        fields.push((name, value(text)));
        take_if(text, ',');
        take_if(text, ' ');
    }
    fields
}

/// Returns a string with its quotes and escapes.
fn quoted(text: &mut Text<'_>) -> String {
    let mut quoted = String::from(text.next().expect("an opening quote"));
    let mut is_escaped = false;
    for letter in text.by_ref() {
        quoted.push(letter);
        if letter == '"' && !is_escaped {
            break;
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    quoted
}

/// Returns the bytes of a byte string with its quotes and escapes.
fn unescaped(quoted: &str) -> Vec<u8> {
    let mut letters = quoted[1..quoted.len() - 1].bytes();
    let mut bytes = Vec::new();
    while let Some(letter) = letters.next() {
        let escape = if letter == b'\\' { letters.next() } else { None };
        bytes.push(match escape {
            None => letter,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'0') => 0,
            Some(b'x') => {
                let digits = [letters.next(), letters.next()].map(|digit| digit.expect("a digit"));
                u8::from_str_radix(str::from_utf8(&digits).unwrap(), 16).unwrap()
            }
            Some(other) => other,
        });
    }
    bytes
}
