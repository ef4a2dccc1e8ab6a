//! Passes options to every JVM of a program, including those that a script starts.

use std::ffi::OsString;

/// The environment variable from which every JVM reads additional options.
const JAVA_TOOL_OPTIONS: &str = "JAVA_TOOL_OPTIONS";

/// Adds an option before the existing ones, so that the scenario's own options and the command line override it.
pub fn add_jvm_option(environment: &mut Vec<(OsString, OsString)>, option: &str) {
    let mut all = OsString::from(format!("\"{option}\""));
    if let Some(index) = environment.iter().position(|(name, _)| name == JAVA_TOOL_OPTIONS) {
        all.push(" ");
        all.push(environment.remove(index).1);
    }
    environment.push((JAVA_TOOL_OPTIONS.into(), all));
}

/// True for the line in which a JVM echoes these options. It contains host paths, which must stay out of the history
/// and its digest.
pub fn is_echo_of_options(line: &str) -> bool {
    line.strip_prefix("Picked up ").is_some_and(|rest| rest.starts_with(JAVA_TOOL_OPTIONS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_the_scenario_come_last() {
        let mut environment = vec![(JAVA_TOOL_OPTIONS.into(), "-Da=own".into())];
        add_jvm_option(&mut environment, "-Da=with space");
        assert_eq!(environment, [(JAVA_TOOL_OPTIONS.into(), "\"-Da=with space\" -Da=own".into())]);
    }
}
