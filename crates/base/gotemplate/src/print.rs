//! Prints values as Go's `%v` and `%q` do.

use crate::error::Result;
use crate::heap::{Heap, append};
use crate::number;
use crate::value::Value;

/// Prints a value as `%v` does, for example `[a 1]`, `map[k:v]` or `<nil>`.
pub fn plain(value: &Value, heap: &Heap) -> Result<String> {
    heap.visit(value)?;
    let mut out = String::new();
    write(value, &mut out)?;
    Ok(out)
}

fn write(value: &Value, out: &mut String) -> Result<()> {
    match value {
        Value::Missing | Value::Nil => append(out, "<nil>"),
        Value::Bool(it) => append(out, &it.to_string()),
        Value::Int(it) | Value::Int64(it) => append(out, &it.to_string()),
        Value::Float(it) => append(out, &number::general(*it)),
        Value::Text(it) => append(out, it),
        Value::List(list) => {
            out.push('[');
            for (index, item) in list.items().iter().enumerate() {
                if index > 0 {
                    out.push(' ');
                }
                write(item, out)?;
            }
            append(out, "]")
        }
        Value::Map(map) => {
            out.push_str("map[");
            for (index, (key, value)) in map.entries.borrow().iter().enumerate() {
                if index > 0 {
                    out.push(' ');
                }
                append(out, key)?;
                out.push(':');
                write(value, out)?;
            }
            append(out, "]")
        }
    }
}

/// Quotes a string as `%q` does.
pub fn quoted(text: &str) -> String {
    let mut out = String::from('"');
    for letter in text.chars() {
        let code = u32::from(letter);
        match letter {
            '"' | '\\' => out.extend(['\\', letter]),
            '\x07' => out.push_str("\\a"),
            '\x08' => out.push_str("\\b"),
            '\x0b' => out.push_str("\\v"),
            '\x0c' => out.push_str("\\f"),
            '\n' | '\r' | '\t' => out.extend(letter.escape_default()),
            ' '..='~' => out.push(letter),
            '\0'..='\x7f' => out.push_str(&format!("\\x{code:02x}")),
            _ if is_printable(letter) => out.push(letter),
            '\u{80}'..='\u{ffff}' => out.push_str(&format!("\\u{code:04x}")),
            _ => out.push_str(&format!("\\U{code:08x}")),
        }
    }
    out.push('"');
    out
}

/// Rust and Go print the same categories of Unicode. Rust also escapes an accent at the start of a
/// string, so the test puts a letter first.
fn is_printable(letter: char) -> bool {
    String::from_iter(['a', letter]).escape_debug().count() == 2
}
