//! Cuts a program's output into lines, and keeps the last ones that say why it failed.

use std::{collections::VecDeque, fmt};

use super::java::is_echo_of_options;

/// The longest line that is kept. The rest of a longer one is left out.
const LONGEST: usize = 2_000;

/// The beginning of a line whose end was not printed yet.
#[derive(Debug, Default)]
pub struct Lines(Vec<u8>);

impl Lines {
    /// Takes bytes, and returns the lines that end in them.
    pub fn add(&mut self, bytes: &[u8]) -> Vec<String> {
        let mut lines = Vec::new();
        for byte in bytes {
            match byte {
                b'\n' => lines.extend(self.rest()),
                _ if self.0.len() < LONGEST => self.0.push(*byte),
                _ => {}
            }
        }
        lines
    }

    /// Returns a last line without an end.
    pub fn rest(&mut self) -> Option<String> {
        let line = std::mem::take(&mut self.0);
        let line = String::from_utf8_lossy(&line).trim_end().to_owned();
        (!line.is_empty() && !is_echo_of_options(&line)).then_some(line)
    }
}

/// The number of complaints that are kept.
const MOST_COMPLAINTS: usize = 3;

/// The last lines on standard error that say something. Indented ones are places in the code. A line that ends with a colon
/// only announces the next one.
#[derive(Debug, Default)]
pub struct Complaints {
    last: VecDeque<String>,
    /// True from the first line of a Go program's stacks on, which come last.
    shows_stacks: bool,
}

impl Complaints {
    pub fn add(&mut self, line: &str) {
        self.shows_stacks |= line.starts_with("goroutine ") && line.ends_with("]:");
        if self.shows_stacks {
            return;
        }
        if self.last.back().is_some_and(|before| before.ends_with(':')) {
            self.last.pop_back();
        }
        if line.starts_with([' ', '\t']) {
            return;
        }
        if self.last.len() == MOST_COMPLAINTS {
            self.last.pop_front();
        }
        self.last.push_back(line.to_owned());
    }
}

impl fmt::Display for Complaints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, line) in self.last.iter().enumerate() {
            let gap = if number == 0 { "" } else { " / " };
            write!(f, "{gap}{line}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(printed: &str) -> String {
        let mut complaints = Complaints::default();
        printed.lines().for_each(|line| complaints.add(line));
        complaints.to_string()
    }

    #[test]
    fn the_error_is_kept_and_its_places_in_the_code_are_not() {
        let python =
            "Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 'total'";
        assert_eq!(kept(python), "KeyError: 'total'");
        assert_eq!(kept("Traceback:\n  File\nHTTP Error 500:"), "HTTP Error 500:");
        let java = "Exception in thread \"main\" IOException: refused\n\tat A.main(A.java:3)\n\t... 3 more";
        assert_eq!(kept(java), "Exception in thread \"main\" IOException: refused");
        let go =
            "panic: refused\ngoroutine 7 [running]:\nmain.main()\n\t/a.go:3 +0x1\ncreated by main";
        assert_eq!(kept(go), "panic: refused");
        assert_eq!(kept("one\ntwo\nthree\nfour"), "two / three / four");
    }
}
