//! Brings the short forms of a service into one form, and merges services as override files and `extends` do.

use std::path::{Component, Path, PathBuf};

use super::keys::{SERVICE_KEYS, check_keys};
use super::yaml::{Map, Node, Value};

/// The name and the value that an item of a list stands for.
type Entry = Result<(String, Value), String>;

/// Returns a path of a Compose file in `directory`, without needless dots.
pub(super) fn resolved(directory: &Path, path: &str) -> PathBuf {
    let path = directory.join(path);
    let path = PathBuf::from_iter(path.components().filter(|part| *part != Component::CurDir));
    if path.as_os_str().is_empty() { ".".into() } else { path }
}

/// Makes each list whose items have a name a mapping, and resolves the paths. `inherited` has the values of bare names.
pub(super) fn normalize(
    service: &Node,
    directory: &Path,
    inherited: &mut dyn FnMut(&str) -> Option<String>,
) -> Result<Node, String> {
    let path = |text: &str| resolved(directory, text).display().to_string();
    check_keys(service, SERVICE_KEYS)?;
    let mut map = Map::new();
    for (key, node) in service.entries()? {
        let named = |entry: &mut dyn FnMut(&Node) -> Entry| {
            let entries =
                node.items().map(|item| entry(item).map(|(name, it)| (name, item.with(it))));
            entries.collect::<Result<_, _>>().map(Value::Map)
        };
        let value = match (&**key, &node.value) {
            (_, Value::Null) => Value::Null,
            ("environment", Value::List(_)) => named(&mut |item| {
                let text = item.text().map_err(|_| item.expected("NAME=VALUE, or a name"))?;
                let (name, value) = match text.split_once('=') {
                    Some((name, value)) => (name, Some(value.to_owned())),
                    None => (text, inherited(text)),
                };
                match name.ends_with(char::is_whitespace) {
                    true => Err(item.expected("no space between a name and its `=`")),
                    false => Ok((name.to_owned(), value.map_or(Value::Null, Value::Text))),
                }
            })?,
            ("networks", Value::List(_)) => {
                named(&mut |item| Ok((item.text()?.to_owned(), Value::Null)))?
            }
            ("env_file", _) => named(&mut |item| {
                Ok((path(item.get("path").unwrap_or(item).text()?), item.value.clone()))
            })?,
            ("volumes", _) => named(&mut |item| {
                let (target, source) = bind_mount(item)?;
                Ok((target.to_owned(), source.map_or(Value::Null, |it| Value::Text(path(it)))))
            })?,
            ("build", value) => {
                let (mut build, context) = match value {
                    Value::Map(build) => (build.clone(), node.get("context")),
                    _ => (Map::new(), Some(node)),
                };
                if let Some(context) = context {
                    build
                        .insert("context".into(), context.with(Value::Text(path(context.text()?))));
                }
                Value::Map(build)
            }
            (_, value) => value.clone(),
        };
        map.insert(key.clone(), Node { tag: node.tag, ..node.with(value) });
    }
    Ok(Node { tag: service.tag, ..service.with(Value::Map(map)) })
}

/// Returns the target of a volume, and its source if that is a path of the host.
fn bind_mount(volume: &Node) -> Result<(&str, Option<&str>), String> {
    if let Value::Text(short) = &volume.value {
        let mut parts = short.split(':');
        let (source, target) = (parts.next(), parts.next());
        let source = source.filter(|it| target.is_some() && it.starts_with(['.', '/', '~']));
        return Ok((target.unwrap_or(short), source));
    }
    let target = volume.text_of("target")?.ok_or_else(|| volume.expected("a `target`"))?;
    let is_bind = volume.text_of("type")? == Some("bind");
    Ok((target, volume.text_of("source")?.filter(|_| is_bind)))
}

/// Returns a normalised service with the keys of a later one. That keeps its tags, which also apply to earlier files.
pub(super) fn merge(base: Node, later: Node) -> Node {
    merge_at(base.settled(), later, &[])
}

fn merge_at(base: Node, mut later: Node, path: &[&str]) -> Node {
    let is_replaced =
        matches!(path, ["command" | "entrypoint"] | ["environment" | "env_file" | "volumes", _]);
    later.value = match (base.value, later.value) {
        (_, value) if is_replaced || later.tag.is_some() => value,
        (value, Value::Null) => value,
        (Value::List(first), Value::List(second)) => Value::List([first, second].concat()),
        (Value::Map(mut merged), Value::Map(added)) => {
            for (key, node) in added {
                let earlier = merged.get_mut(&key).map(std::mem::take).unwrap_or_default();
                let node = merge_at(earlier, node, &[path, &[&key]].concat());
                merged.insert(key, node);
            }
            Value::Map(merged)
        }
        (_, value) => value,
    };
    later
}
