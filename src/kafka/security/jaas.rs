//! Parses the options of a login module in `sasl.jaas.config` (`JaasConfig`).
//!
//! The syntax is `MODULE FLAG name="value" ...;`. Quoted values can contain any character, and `\` escapes the next
//! one.

use std::{iter::Peekable, str::Chars};

/// Why a JAAS configuration is invalid. The message never quotes values, which may be passwords.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum JaasError {
    #[error("expected the login module {expected}")]
    Module { expected: &'static str },
    #[error("expected a control flag, such as `required`")]
    Flag,
    #[error("expected `name=\"value\"` for each option, and `;` at the end")]
    Option,
}

/// Returns the options of the single login module, whose simple class name must be `module`.
pub(crate) fn options(
    text: &str,
    module: &'static str,
) -> Result<Vec<(String, String)>, JaasError> {
    const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
    let mut input = text.chars().peekable();
    let class = word(&mut input).unwrap_or_default();
    if class.rsplit('.').next() != Some(module) {
        return Err(JaasError::Module { expected: module });
    }
    let flag = word(&mut input).unwrap_or_default();
    if !FLAGS.iter().any(|known| flag.eq_ignore_ascii_case(known)) {
        return Err(JaasError::Flag);
    }
    let mut options = Vec::new();
    loop {
        skip_space(&mut input);
        if input.next_if_eq(&';').is_some() {
            skip_space(&mut input);
            return if input.peek().is_none() { Ok(options) } else { Err(JaasError::Option) };
        }
        let name = word(&mut input).ok_or(JaasError::Option)?;
        skip_space(&mut input);
        input.next_if_eq(&'=').ok_or(JaasError::Option)?;
        options.push((name, word(&mut input).ok_or(JaasError::Option)?));
    }
}

fn skip_space(input: &mut Peekable<Chars<'_>>) {
    while input.next_if(|next| next.is_whitespace()).is_some() {}
}

/// Reads a token, quoted or not; `None` if there is none or its quote is unterminated.
fn word(input: &mut Peekable<Chars<'_>>) -> Option<String> {
    skip_space(input);
    let quote = input.next_if(|next| matches!(next, '"' | '\''));
    let mut word = String::new();
    let Some(quote) = quote else {
        while let Some(next) =
            input.next_if(|next| !next.is_whitespace() && !matches!(next, '=' | ';' | '"'))
        {
            word.push(next);
        }
        return (!word.is_empty()).then_some(word);
    };
    loop {
        match input.next()? {
            '\\' => word.push(input.next()?),
            next if next == quote => return Some(word),
            next => word.push(next),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_config_is_a_module_a_flag_and_options() {
        let read = |text: &str| options(text, "PlainLoginModule");
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let given = r#"a.b.PlainLoginModule required x = "a \"b\" ;=" y='"' z=1;"#;
        let expected = vec![pair("x", "a \"b\" ;="), pair("y", "\""), pair("z", "1")];
        assert_eq!(read(given), Ok(expected));
        assert_eq!(read("PlainLoginModule Required;"), Ok(vec![]));
        let module = JaasError::Module { expected: "PlainLoginModule" };
        assert_eq!(read("ScramLoginModule required;"), Err(module));
        assert_eq!(read("PlainLoginModule x=1;"), Err(JaasError::Flag));
        for cut in ["", " x", " x=", " x=1", " x=\"1;", " x=1; y"] {
            let text = format!("PlainLoginModule required{cut}");
            assert_eq!(read(&text), Err(JaasError::Option), "{cut}");
        }
    }
}
