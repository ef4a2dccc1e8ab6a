//! Expands `$NAME` and `${NAME}`, with the defaults and requirements of the Compose Specification.

use indexmap::IndexSet;
use retrial_plan::Environment;

/// The size limit of an env file, of a Compose file, and of all values of a plan.
pub(crate) const MAX_BYTES: u64 = 4 << 20;
/// How deep defaults may nest.
const MAX_DEPTH: usize = 100;

/// The variables that a text can refer to. An earlier set takes precedence.
pub(crate) type Scope<'s> = &'s [&'s Environment];

/// Expands texts, and remembers the variables that they refer to.
#[derive(Default)]
pub(crate) struct Interpolation {
    /// The name and the value of each variable that was set.
    pub used: IndexSet<(String, String)>,
    /// The names that had neither a value nor a default. Compose warns about them.
    pub unset: IndexSet<String>,
    bytes: u64,
}

impl Interpolation {
    /// Returns the value of a variable.
    pub fn get(&mut self, name: &str, scope: Scope<'_>) -> Option<String> {
        let value = scope.iter().find_map(|variables| variables.get(name))?;
        self.bytes += value.len() as u64;
        self.used.insert((name.to_owned(), value.clone()));
        Some(value.clone())
    }

    /// Returns the text with its variables expanded. No error quotes a value, which may be a secret.
    pub fn expand(&mut self, text: &str, scope: Scope<'_>) -> Result<String, String> {
        self.nested(text, scope, 0)
    }

    fn nested(&mut self, mut text: &str, scope: Scope<'_>, depth: usize) -> Result<String, String> {
        if depth > MAX_DEPTH {
            return Err(format!("variables may be nested {MAX_DEPTH} deep"));
        }
        let mut done = String::new();
        while let Some((before, after)) = text.split_once('$') {
            done += before;
            let value;
            (value, text) = match (after.strip_prefix('{'), split_name(after)) {
                (Some(inside), _) => self.braced(inside, scope, depth)?,
                (None, ("", _)) => ("$".into(), after.strip_prefix('$').unwrap_or(after)),
                (None, (name, rest)) => (self.value_or_empty(name, scope), rest),
            };
            done += &value;
            if self.bytes > MAX_BYTES {
                return Err(format!("the variables expand to more than {} MiB", MAX_BYTES >> 20));
            }
        }
        Ok(done + text)
    }

    /// Expands what follows a `${`, and returns the text after its `}`.
    fn braced<'t>(
        &mut self,
        text: &'t str,
        scope: Scope<'_>,
        depth: usize,
    ) -> Result<(String, &'t str), String> {
        const INVALID: &str = "expected ${NAME}, ${NAME:-default}, ${NAME:+other} or ${NAME:?message}. Write $$ for a literal $";
        let (name, rest) = Some(split_name(text)).filter(|it| !it.0.is_empty()).ok_or(INVALID)?;
        if let Some(rest) = rest.strip_prefix('}') {
            return Ok((self.value_or_empty(name, scope), rest));
        }
        let needs_text = rest.starts_with(':');
        let (operator, rest) =
            rest[usize::from(needs_text)..].split_at_checked(1).ok_or(INVALID)?;
        let end = closing_brace(rest).ok_or(INVALID)?;
        let value = self.get(name, scope).filter(|value| !(needs_text && value.is_empty()));
        let mut operand = || self.nested(&rest[..end], scope, depth + 1);
        let value = match (operator, value) {
            ("-", None) | ("+", Some(_)) => operand()?,
            ("?", None) => {
                let message = operand()?;
                let colon = if message.is_empty() { "" } else { ": " };
                return Err(format!(
                    "the required variable {name} has no value{colon}{message}\n  = help: set it in .env, or pass --env {name}"
                ));
            }
            ("-" | "+" | "?", value) => value.unwrap_or_default(),
            _ => return Err(INVALID.into()),
        };
        Ok((value, &rest[end + 1..]))
    }

    fn value_or_empty(&mut self, name: &str, scope: Scope<'_>) -> String {
        self.get(name, scope).unwrap_or_else(|| {
            self.unset.insert(name.to_owned());
            String::new()
        })
    }
}

/// Splits off the name with which a text begins. It is empty if there is none.
fn split_name(text: &str) -> (&str, &str) {
    let end = match text.starts_with(|first: char| first.is_ascii_digit()) {
        true => Some(0),
        false => text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_'),
    };
    text.split_at(end.unwrap_or(text.len()))
}

/// Finds the `}` that closes an open brace. If the braces of the line do not match, Compose takes its last one.
fn closing_brace(text: &str) -> Option<usize> {
    let (mut open, mut last) = (1, None);
    for (at, byte) in text.bytes().enumerate().take_while(|(_, byte)| *byte != b'\n') {
        match byte {
            b'{' => open += 1,
            b'}' if open == 1 => return Some(at),
            b'}' => (open, last) = (open - 1, Some(at)),
            _ => {}
        }
    }
    last
}
