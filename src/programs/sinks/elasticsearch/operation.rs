//! One write to one document, and its options.

use serde_json::Value;

use super::json::text;

/// The options that are numbers, each with the values by which the Java clients say that it is not set.
pub(super) const NUMBERS: [(&str, &[i64]); 4] = [
    ("version", &[-3, -4]),
    ("if_seq_no", &[-2]),
    ("if_primary_term", &[0]),
    ("retry_on_conflict", &[0]),
];

/// One write to one document.
pub(super) struct Write<'w> {
    /// `index`, `create`, `update` or `delete`.
    pub kind: &'w str,
    /// An index or an alias.
    pub index: String,
    pub id: Option<String>,
    /// The parameters of its request, or the metadata of its item.
    pub options: Value,
    pub body: &'w [u8],
}

impl Write<'_> {
    /// Returns an option, which an update may also have in its body. It is empty if it is not set.
    pub fn option(&self, name: &str) -> String {
        match self.options.get(name) {
            None if self.kind == "update"
                && matches!(
                    name,
                    "script" | "detect_noop" | "_source" | "if_seq_no" | "if_primary_term"
                ) =>
            {
                // `validate` reports a body that is not JSON.
                text(&serde_json::from_slice::<Value>(self.body).unwrap_or_default()[name])
            }
            value => value.map(text).unwrap_or_default(),
        }
    }

    /// Returns an option that is a number, if it is set.
    pub fn number(&self, name: &str) -> Option<i64> {
        let is_unset =
            |value: &i64| NUMBERS.iter().any(|(own, unset)| *own == name && unset.contains(value));
        self.option(name).parse().ok().filter(|it| !is_unset(it))
    }

    /// True if it fails for a document that exists.
    pub fn only_creates(&self) -> bool {
        self.kind == "create" || self.option("op_type").eq_ignore_ascii_case("create")
    }
}
