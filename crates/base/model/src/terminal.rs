//! Users' text in a terminal or a log.

use std::io;

/// Passes text on, with escapes for all control characters except line feeds and tabs. They have
/// the form of JSON and YAML, so such output keeps its meaning. Each write must be whole characters.
pub struct Filter<W>(pub W);

impl<W: io::Write> io::Write for Filter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_all(filtered(&String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The text as a [`Filter`] writes it.
pub fn filtered(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for it in text.chars() {
        if is_control(it) && !matches!(it, '\n' | '\t') {
            plain.push_str(&format!("\\u{:04x}", u32::from(it)));
        } else {
            plain.push(it);
        }
    }
    plain
}

/// Writes control characters as escapes, so that the text cannot steer a terminal or add a line.
pub fn printable(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for it in text.chars() {
        if is_control(it) {
            plain.extend(it.escape_default());
        } else {
            plain.push(it);
        }
    }
    plain
}

/// Includes Unicode's line separators, the characters that change the direction of text, and the
/// two that XML forbids.
pub fn is_control(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_keeps_lines_and_the_meaning_of_documents() {
        assert_eq!(filtered("a\tb\n\r\u{1b}[2J"), "a\tb\n\\u000d\\u001b[2J");
        let value = serde_json::json!({"a": "\u{9b}\u{202e}", "b": "c\n\u{2066}\n"});
        let json = filtered(&value.to_string());
        assert_eq!(serde_json::from_str::<serde_json::Value>(&json).unwrap(), value);
        let yaml = crate::yaml::to_string(&value);
        assert_eq!(filtered(&yaml), yaml);
    }

    #[test]
    fn only_control_characters_are_escaped() {
        assert_eq!(printable("größe\n\u{1b}[2J\u{202e}"), r"größe\n\u{1b}[2J\u{202e}");
    }
}
