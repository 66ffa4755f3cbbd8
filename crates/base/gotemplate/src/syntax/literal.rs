//! Reads the numbers, strings and characters of a template.
//!
//! Each function gets text that starts with the literal, and returns its value and its length in bytes.

use std::str::Chars;

use crate::error::{Error, Result};
use crate::number::parse_int;
use crate::value::Value;

pub fn number(text: &str) -> Result<(Value, usize)> {
    let continues = |pair: &&[u8]| match pair {
        [before, b'+' | b'-'] => matches!(before, b'e' | b'E'),
        [_, next] => next.is_ascii_alphanumeric() || matches!(next, b'.' | b'_'),
        _ => false,
    };
    let length = 1 + text.as_bytes().windows(2).take_while(continues).count();
    let text = &text[..length];
    // Go reads `-0x1e` as a float, because of its `e`.
    let is_float = text.contains(['.', 'e', 'E']) && !text.starts_with("0x");
    let value = if is_float {
        text.parse().ok().filter(|it: &f64| it.is_finite()).map(Value::Float)
    } else {
        parse_int(text).map(Value::Int)
    };
    let value = value.ok_or_else(|| Error::new(format!("cannot read the number {text}")))?;
    Ok((value, length))
}

/// Reads `"text"`, a raw string in backticks, or a character such as `'a'`, which is a number.
pub fn quoted(text: &str) -> Result<(Value, usize)> {
    let unclosed = || Error::new("unclosed quotes");
    let mut letters = text.chars();
    let quote = letters.next().ok_or_else(unclosed)?;
    let is_raw = quote == '`';
    let mut content = String::new();
    loop {
        match letters.next().ok_or_else(unclosed)? {
            letter if letter == quote => break,
            '\r' if is_raw => {}
            '\n' if !is_raw => return Err(unclosed()),
            '\\' if !is_raw => {
                let letter = escape(&mut letters, quote);
                content.push(letter.ok_or_else(|| Error::new("cannot read an escape in quotes"))?);
            }
            letter => content.push(letter),
        }
    }
    let value = if quote == '\'' { character(&content)? } else { content.into() };
    Ok((value, text.len() - letters.as_str().len()))
}

fn character(content: &str) -> Result<Value> {
    let letter: char =
        content.parse().map_err(|_| Error::new("single quotes must enclose one character"))?;
    Ok(Value::Int(u32::from(letter).into()))
}

/// Reads the part after a backslash. Refuses single bytes beyond ASCII, which are not UTF-8.
fn escape(letters: &mut Chars, quote: char) -> Option<char> {
    if letters.as_str().starts_with(|it: char| it.is_ascii_digit()) {
        return code(letters, 3, 8).filter(char::is_ascii);
    }
    match letters.next()? {
        'a' => Some('\x07'),
        'b' => Some('\x08'),
        'f' => Some('\x0c'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        'v' => Some('\x0b'),
        'x' => code(letters, 2, 16).filter(char::is_ascii),
        'u' => code(letters, 4, 16),
        'U' => code(letters, 8, 16),
        letter => (letter == '\\' || letter == quote).then_some(letter),
    }
}

fn code(letters: &mut Chars, digits: usize, radix: u32) -> Option<char> {
    let mut code = 0;
    for _ in 0..digits {
        code = code * radix + letters.next()?.to_digit(radix)?;
    }
    char::from_u32(code)
}
