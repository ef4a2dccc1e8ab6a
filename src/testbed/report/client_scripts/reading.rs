//! The data for a consumer's program, whichever its library.

use retrial_plan::{App, ClientLibrary, ConfigMap, ReaderPlan, RecordAt};

use super::transactions::Output;

/// The way in which a program ends by itself while it processes a record, if it is started with this argument.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ends {
    /// `crash`: the process is killed.
    Crash,
    /// `fail`: the handler raises an exception.
    Fail,
}

impl Ends {
    pub(crate) fn argument(self) -> &'static str {
        match self {
            Ends::Crash => "crash",
            Ends::Fail => "fail",
        }
    }
}

/// The data for a consumer's program.
pub(super) struct Reading<'a> {
    pub library: ClientLibrary,
    pub group: Option<&'a str>,
    pub topics: &'a [String],
    /// The regular expression in place of `topics`, with anchors: these libraries would also take a part of a name.
    pub pattern: Option<String>,
    pub reader: Option<&'a ReaderPlan>,
    pub config: &'a ConfigMap,
    /// The program's producer, if it has one.
    pub output: Option<Output<'a>>,
    pub app: &'a App,
    pub ends: &'a [(Ends, RecordAt)],
}
