//! Real programs in place of simulated clients.

use std::str::FromStr;

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{GroupPlan, Plan, ProducerPlan};

/// A command and its arguments.
pub type Command = Vec<String>;

/// The environment variables of a program. {member} is its machine's name, with `-` for `/`, and {i} its number.
pub type Environment = IndexMap<String, String>;

/// How it shows that a program has done its work for a record.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Visible {
    /// The program prints such a line. {record} is the record's place, like orders-0@17, or words that name it; {topic},
    /// {partition} and {offset} are the parts of a place; {key} and {value} are words.
    Line(String),
    /// The program writes a record to this topic, whose key and value name the record that it has worked on.
    Topic(String),
    /// The program makes such a call of a service: POST http://payments/charges. Its path and body name the record.
    Call(String),
}

/// A call of a service: `POST http://payments:8080/charges`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ServiceCall {
    pub method: String,
    /// The name of the service.
    pub service: String,
    /// The path, with which that of a real call begins.
    pub path: String,
}

impl FromStr for ServiceCall {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once(' ').and_then(|(method, address)| {
            let rest = address.strip_prefix("http://")?;
            let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
            let service = host.split(':').next().filter(|name| !name.is_empty())?;
            Some((method, service, path))
        });
        let (method, service, path) = parts
            .ok_or_else(|| format!("`{text}` is no call like POST http://payments/charges"))?;
        Ok(ServiceCall {
            method: method.to_owned(),
            service: service.to_owned(),
            path: format!("/{path}"),
        })
    }
}

impl Visible {
    /// Returns what is wrong with it; `None` if it can show an effect.
    pub fn problem(&self) -> Option<String> {
        match self {
            Visible::Line(line) => {
                let mut names = ["{record}", "{key}", "{value}"].into_iter();
                if names.any(|name| line.contains(name))
                    || (line.contains("{topic}") && line.contains("{offset}"))
                {
                    return None;
                }
                Some(format!("`{line}` names no record: write {{record}} or {{key}} into it"))
            }
            Visible::Topic(_) => None,
            Visible::Call(call) => ServiceCall::from_str(call).err(),
        }
    }
}

impl Plan {
    /// False if real time or a real server takes part.
    pub fn is_repeatable(&self) -> bool {
        !self.run.real_time && self.services.values().all(|service| service.real.is_none())
    }

    /// True if a real program takes part.
    pub fn has_programs(&self) -> bool {
        self.producers.values().any(ProducerPlan::is_program)
            || self.groups.values().any(GroupPlan::is_program)
    }
}

impl ProducerPlan {
    /// True if a real program takes its place.
    pub fn is_program(&self) -> bool {
        self.program.is_some()
    }
}

impl GroupPlan {
    /// True if its members run a real program.
    pub fn is_program(&self) -> bool {
        self.program.is_some()
    }
}
