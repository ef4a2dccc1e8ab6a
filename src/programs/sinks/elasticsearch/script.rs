//! Runs the Painless scripts that only assign to fields, add to numbers and append to lists.

use serde_json::Value;

/// Returns `None` for any other script, and for one that would throw.
pub(super) fn run(code: &str, parameters: &Value, source: &mut Value) -> Option<()> {
    for statement in code.split(';').map(str::trim).filter(|it| !it.is_empty()) {
        let (target, value) = assignment(statement, parameters, source)?;
        let path = path(target, "ctx._source")?;
        let (name, parents) = path.split_last()?;
        let parent = parents.iter().try_fold(&mut *source, |it, name| it.get_mut(name))?;
        parent.as_object_mut()?.insert(name.clone(), value);
    }
    Some(())
}

/// Returns the field that a statement sets, and its new value.
fn assignment<'s>(
    statement: &'s str,
    parameters: &Value,
    source: &Value,
) -> Option<(&'s str, Value)> {
    let read = |text: &str, name, root| {
        path(text, name)?.iter().try_fold(root, |it: &Value, name| it.get(name)).cloned()
    };
    let field = |text: &str| read(text, "ctx._source", source);
    // Copying anything but a number could double the document with each statement.
    let operand = |text: &str| {
        let number = || field(text).filter(Value::is_number);
        read(text, "params", parameters).or_else(number).or_else(|| literal(text.trim()))
    };
    let sum = |one: &str, sign: i8, other: &str| -> Option<Value> {
        let (one, other) = (operand(one)?, operand(other)?);
        Some(match one.as_i64().zip(other.as_i64()) {
            Some((one, other)) => one.checked_add(other.checked_mul(sign.into())?)?.into(),
            None => (one.as_f64()? + f64::from(sign) * other.as_f64()?).into(),
        })
    };
    if let Some((target, element)) =
        statement.strip_suffix(')').and_then(|it| it.split_once(".add("))
    {
        let mut list = field(target)?;
        list.as_array_mut()?.push(operand(element)?);
        return Some((target, list));
    }
    let arithmetic = [('+', 1), ('-', -1)].into_iter().find_map(|(symbol, sign)| {
        let (left, right) = statement.split_once(symbol)?;
        match (left.split_once('='), right.strip_prefix('=')) {
            (Some((target, one)), _) => Some((target, sum(one, sign, right)?)),
            (None, Some(amount)) => Some((left, sum(left, sign, amount)?)),
            _ => right.chars().eq([symbol]).then_some(left).zip(sum(left, sign, "1")),
        }
    });
    arithmetic.or_else(|| statement.split_once('=').and_then(|(to, it)| Some((to, operand(it)?))))
}

/// The default of `index.mapping.depth.limit`.
const MAX_DEPTH: usize = 20;

/// Returns the names after `root` in `root.a['b']`.
fn path(text: &str, root: &str) -> Option<Vec<String>> {
    let (mut rest, mut names) = (text.trim().strip_prefix(root)?, Vec::new());
    while !rest.is_empty() {
        let name;
        (name, rest) = match rest.strip_prefix('.') {
            Some(it) => it.split_at(
                it.find(|it: char| !it.is_alphanumeric() && it != '_').unwrap_or(it.len()),
            ),
            None => rest.strip_prefix("['")?.split_once("']")?,
        };
        names.push(Some(name).filter(|it| !it.is_empty() && !it.contains('\''))?.to_owned());
    }
    (names.len() <= MAX_DEPTH).then_some(names)
}

fn literal(text: &str) -> Option<Value> {
    match text.strip_prefix('\'').and_then(|it| it.strip_suffix('\'')) {
        Some(inner) => (!inner.contains(['\'', '\\'])).then(|| inner.into()),
        None => serde_json::from_str(text).ok(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_script_runs_exactly_or_not_at_all() {
        let result = |code| {
            let mut source = json!({ "n": 1, "tags": [] });
            run(code, &json!({ "k": 5 }), &mut source).map(|()| source)
        };
        let code =
            "ctx._source.n += params.k; ctx._source['n']--; ctx._source.m = ctx._source.n - 0.5;
                    ctx._source.tags.add('a-b'); ctx._source.s = -1";
        assert_eq!(result(code), Some(json!({ "n": 5, "m": 4.5, "tags": ["a-b"], "s": -1 })));
        for code in [
            "if (ctx._source.n > 1) ctx._source.n++",
            "ctx._source.n *= 2",
            "ctx._source.n == 2",
            "ctx._source.n = 1 - 2 + 3",
            "ctx._source.s = 'a;b'",
            "ctx._source.missing += 1",
            "ctx.op = 'none'",
        ] {
            assert_eq!(result(code), None, "{code}");
        }
    }
}
