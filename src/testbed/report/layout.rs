//! The presentation of a report: width, character set, colours and line wrapping.
//!
//! Reports are rendered in Unicode with colour escapes. [`Layout::finish`] converts the symbols to ASCII on request, and
//! the writer (anstream) strips colours where the output cannot show them. Colour never carries meaning by itself:
//! coloured text always has a symbol or is self-explanatory.

use anstyle::{AnsiColor, Style};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// The character set of a report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Charset {
    Unicode,
    /// One ASCII character for each symbol, so that columns stay aligned.
    Ascii,
}

/// The terminal that a report is laid out for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Layout {
    /// The width in columns.
    pub width: usize,
    pub charset: Charset,
}

impl Layout {
    /// The width used when the output is not a terminal.
    pub const DEFAULT_WIDTH: usize = 100;
    /// The minimum width; a narrower terminal is treated as having this width.
    pub const MIN_WIDTH: usize = 40;

    /// Returns the layout for a terminal of `width` columns.
    pub fn new(width: usize, charset: Charset) -> Self {
        Layout { width: width.max(Self::MIN_WIDTH), charset }
    }

    /// Converts the text to the character set.
    pub fn finish(&self, text: String) -> String {
        match self.charset {
            Charset::Unicode => text,
            Charset::Ascii => text.chars().map(ascii).collect(),
        }
    }
}

fn ascii(symbol: char) -> char {
    match symbol {
        '✓' => '+',
        '✗' => 'x',
        '●' => 'o',
        '·' | '○' => '.',
        '▶' => '>',
        '■' => '#',
        '□' => '=',
        '≠' => '%',
        '│' | '‖' => '|',
        '←' => '<',
        '→' => '>',
        '⋮' => ':',
        '…' => '~',
        '×' => 'x',
        '’' => '\'',
        '—' | '–' => '-',
        other => other,
    }
}

/// The role of a piece of text, which determines its colour.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Tone {
    Plain,
    Good,
    Bad,
    Warning,
    Dim,
    Strong,
    Accent,
}

impl Tone {
    fn style(self) -> Style {
        let style = Style::new();
        match self {
            Tone::Plain => style,
            Tone::Good => style.fg_color(Some(AnsiColor::Green.into())),
            Tone::Bad => style.fg_color(Some(AnsiColor::Red.into())).bold(),
            Tone::Warning => style.fg_color(Some(AnsiColor::Yellow.into())),
            Tone::Dim => style.dimmed(),
            Tone::Strong => style.bold(),
            Tone::Accent => style.fg_color(Some(AnsiColor::Cyan.into())),
        }
    }

    /// Returns the text in this tone, padded with uncoloured spaces to `width` columns.
    pub(crate) fn cell(self, text: &str, width: usize) -> String {
        let missing = width.saturating_sub(width_of(text));
        format!("{}{:missing$}", self.paint(text), "")
    }

    /// Returns the text in this tone. Escapes have no width, so wrap and pad it first.
    pub fn paint(self, text: &str) -> String {
        let style = self.style();
        if style.is_plain() || text.trim().is_empty() {
            text.to_owned()
        } else {
            format!("{}{text}{}", style.render(), style.render_reset())
        }
    }
}

/// Returns the display width of a text, in columns.
pub(super) fn width_of(text: &str) -> usize {
    text.width()
}

/// Pads `text` with spaces to `width` columns.
pub(super) fn pad(text: &str, width: usize) -> String {
    let missing = width.saturating_sub(width_of(text));
    format!("{text}{:missing$}", "")
}

/// Wraps the lines that are wider than `width`, keeping their indent. If a line starts with a label followed by two
/// spaces, its continuation lines are aligned with the text after the label.
pub fn fit(text: &str, width: usize) -> String {
    let mut out = String::new();
    for line in text.lines() {
        if width_of(line) <= width {
            out.push_str(&format!("{line}\n"));
            continue;
        }
        let start = line.len() - line.trim_start().len();
        let label = line[start..].find("  ").map_or(0, |end| {
            let rest = &line[start + end..];
            end + rest.len() - rest.trim_start().len()
        });
        let indent = width_of(&line[..start + label]);
        let lines = wrap(&line[start + label..], width.saturating_sub(indent).max(12));
        let text = lines.join(&format!("\n{:indent$}", ""));
        out.push_str(&format!("{}{text}\n", &line[..start + label]));
    }
    out
}

/// Wraps text to at most `width` columns. Lines break between words, and also around wide characters, because Chinese
/// has no spaces. Any other overlong word is kept whole. A newline counts as a space, and an empty line ends a
/// paragraph.
pub(super) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.trim().split("\n\n") {
        let mut line = String::new();
        for word in paragraph.split_whitespace() {
            let mut blank = if line.is_empty() { "" } else { " " };
            for piece in pieces(word) {
                if !line.is_empty() && width_of(&line) + blank.len() + width_of(piece) > width {
                    lines.push(std::mem::take(&mut line));
                    blank = "";
                }
                line.push_str(blank);
                line.push_str(piece);
                blank = "";
            }
        }
        lines.push(line);
    }
    lines
}

/// Returns the parts between which a word may break: before and after each wide character.
fn pieces(word: &str) -> impl Iterator<Item = &str> {
    let mut rest = word;
    std::iter::from_fn(move || {
        let first = rest.chars().next()?;
        let end = if is_wide(first) {
            first.len_utf8()
        } else {
            rest.find(is_wide).unwrap_or(rest.len())
        };
        let (piece, tail) = rest.split_at(end);
        rest = tail;
        Some(piece)
    })
}

fn is_wide(symbol: char) -> bool {
    symbol.width() == Some(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_wraps_between_words() {
        assert_eq!(wrap("one two three", 7), ["one two", "three"]);
        assert_eq!(wrap("one\ntwo\n\nthree", 20), ["one two", "three"]);
        assert_eq!(wrap("a-very-long-word is whole", 6), ["a-very-long-word", "is", "whole"]);
        assert_eq!(wrap("", 6), [""]);
    }

    #[test]
    fn only_long_lines_are_folded_and_keep_their_indent() {
        let text = "as   it is\n  one two three\n";
        assert_eq!(fit(text, 14), "as   it is\n  one two\n  three\n");
        assert_eq!(fit("  type  one two three", 16), "  type  one two\n        three\n");
    }

    #[test]
    fn wide_characters_take_two_columns_and_wrap_anywhere() {
        assert_eq!(width_of("位移 ✗"), 6);
        assert_eq!(pad("位移", 6), "位移  ");
        assert_eq!(wrap("先提交位移commit再处理", 10), ["先提交位移", "commit再处", "理"]);
    }

    #[test]
    fn every_symbol_has_one_ascii_character() {
        let layout = Layout::new(80, Charset::Ascii);
        let charset = "✓✗●·○▶■□≠│‖←→⋮…×";
        let text = layout.finish(charset.to_owned());
        assert!(text.is_ascii(), "{text}");
        assert_eq!(text.len(), charset.chars().count());
    }
}
