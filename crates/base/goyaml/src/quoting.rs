//! Chooses the style in which a text is written.

use crate::{Version, plain};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    Plain,
    SingleQuoted,
    DoubleQuoted,
    /// A block after `|`.
    Literal,
}

pub(crate) fn style(text: &str, version: Version) -> Style {
    let is_block = text.contains('\n');
    let is_allowed = |it| is_printable(it) || it == '\t' && is_block && version == Version::V3;
    if !text.chars().all(is_allowed) {
        Style::DoubleQuoted
    } else if is_block {
        let loses_spaces = text.ends_with(' ') || text.contains(" \n");
        if loses_spaces { Style::DoubleQuoted } else { Style::Literal }
    } else if plain::is_ambiguous(text) {
        Style::DoubleQuoted
    } else if has_syntax(text) {
        Style::SingleQuoted
    } else {
        Style::Plain
    }
}

/// Whether a part of the text would be read as syntax, or be lost, without quotes.
fn has_syntax(text: &str) -> bool {
    text.starts_with(|it| " #,[]{}&*!|>'\"%@`".contains(it))
        || ["---", "...", "- ", "? "].iter().any(|it| text.starts_with(it))
        || ["-", "?"].contains(&text)
        || text.ends_with([' ', ':'])
        || text.contains(": ")
        || text.contains(" #")
}

/// Go escapes all characters beyond the basic plane, such as emoji.
fn is_printable(character: char) -> bool {
    matches!(character, '\n' | ' '..='~' | '\u{a0}'..='\u{fffd}')
        && !matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}')
}

/// The form of a character between double quotes; `None` if it stands for itself.
pub(crate) fn escape(character: char) -> Option<String> {
    let letter = match character {
        '\0' => '0',
        '\u{7}' => 'a',
        '\u{8}' => 'b',
        '\t' => 't',
        '\n' => 'n',
        '\u{b}' => 'v',
        '\u{c}' => 'f',
        '\r' => 'r',
        '\u{1b}' => 'e',
        '"' | '\\' => character,
        '\u{85}' => 'N',
        '\u{2028}' => 'L',
        '\u{2029}' => 'P',
        _ if is_printable(character) => return None,
        _ => {
            return Some(match u32::from(character) {
                code @ ..=0xff => format!("\\x{code:02X}"),
                code @ ..=0xffff => format!("\\u{code:04X}"),
                code => format!("\\U{code:08X}"),
            });
        }
    };
    Some(format!("\\{letter}"))
}
