//! Validation of topic names.

use retrial_metadata::Image;

use super::{Rejection, reject};
use crate::prelude::*;

/// `Topic.MAX_NAME_LENGTH`.
const MAX_NAME: usize = 249;

/// Checks a name as `Topic.validate` does.
pub fn check_topic_name(name: &str) -> Result<(), Rejection> {
    let problem = if name.is_empty() {
        "the empty string is not allowed".to_owned()
    } else if matches!(name, "." | "..") {
        format!("'{name}' is not allowed")
    } else if name.len() > MAX_NAME {
        format!("the length of '{name}' is longer than the max allowed length {MAX_NAME}")
    } else if name.contains(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c)) {
        format!(
            "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
        )
    } else {
        return Ok(());
    };
    reject(ResponseError::InvalidTopicException, format!("Topic name is invalid: {problem}"))
}

/// Rejects a name that differs from another only in `.` and `_`, because metrics do not distinguish them.
pub(super) fn check_collision(name: &str, image: &Image) -> Result<(), Rejection> {
    if !name.contains(['.', '_']) {
        return Ok(());
    }
    let target = name.replace('.', "_");
    let mut present = image.topics().map(|topic| topic.name.as_str());
    match present.find(|present| present.replace('.', "_") == target) {
        Some(present) => {
            let message = format!("Topic '{name}' collides with existing topic: {present}");
            reject(ResponseError::InvalidTopicException, message)
        }
        None => Ok(()),
    }
}
