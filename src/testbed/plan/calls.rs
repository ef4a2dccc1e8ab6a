//! Faults in the calls of real programs to services and servers.

use crate::{Action, Plan, ServerKind};

const DEFAULT_STATUS: u16 = 500;

/// Which calls an [`Action::FailCalls`] fails, and how.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct CallFailure {
    pub status: u16,
    pub calls: Option<u64>,
    pub to: Option<String>,
    pub repeats: bool,
    pub once: bool,
}

impl CallFailure {
    /// Returns how it differs from the default, as the end of a sentence: ` with status 429, only the next 2`.
    pub fn details(&self) -> String {
        let parts = [
            (self.status != DEFAULT_STATUS).then(|| format!(" with status {}", self.status)),
            self.to.as_ref().map(|to| format!(", only {to}")),
            self.calls.map(|calls| format!(", only the next {calls}")),
            self.repeats.then(|| ", and every retry".to_owned()),
            self.once.then(|| ", but no retry".to_owned()),
        ];
        parts.into_iter().flatten().collect()
    }
}

impl Action {
    /// Returns the options of a `fail-calls`; `None` for any other action.
    pub fn call_failure(&self) -> Option<CallFailure> {
        let Action::FailCalls { status, calls, to, repeats, once, .. } = self.clone() else {
            return None;
        };
        Some(CallFailure { status: status.unwrap_or(DEFAULT_STATUS), calls, to, repeats, once })
    }
}

impl Plan {
    /// True if `fail-calls` applies to the machine. Only a simulated service takes `status` and `repeats`.
    pub fn can_fail_calls(&self, name: &str) -> bool {
        self.is_simulated_service(name) || self.has_sink_at(name)
    }

    /// True if `delay-commit` applies to the machine.
    pub fn can_delay_commit(&self, name: &str) -> bool {
        self.servers.get(name).is_some_and(|it| it.kind.is_some_and(|it| it != ServerKind::Redis))
    }
}
