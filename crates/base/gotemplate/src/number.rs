//! Reads and writes numbers as Go's `strconv` does.

use std::ops::Range;

/// Reads an integer in the syntax of Go's source: `-12`, `0x1f`, `0b11`, `1_000`, and `017` as octal.
pub fn parse_int(text: &str) -> Option<i64> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if unsigned.starts_with('_') || unsigned.ends_with('_') || unsigned.contains("__") {
        return None;
    }
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &unsigned[2..]),
        [b'0', b'o' | b'O', ..] => (8, &unsigned[2..]),
        [b'0', b'b' | b'B', ..] => (2, &unsigned[2..]),
        [b'0', ..] => (8, unsigned),
        _ => (10, unsigned),
    };
    if digits.contains(['+', '-']) {
        return None;
    }
    let sign = if text.starts_with('-') { "-" } else { "" };
    i64::from_str_radix(&format!("{sign}{}", digits.replace('_', "")), radix).ok()
}

/// Writes a float as `%v` does. A million is `1e+06`.
pub fn general(number: f64) -> String {
    if is_within(number, 1e-4..1e6) { number.to_string() } else { scientific(number, None) }
}

/// Writes a float as `encoding/json` does.
pub fn json(number: f64) -> String {
    if is_within(number, 1e-6..1e21) {
        return number.to_string();
    }
    scientific(number, None).replace("e-0", "e-")
}

/// Writes a float as `%e` does. Without a precision, it has the fewest digits that identify it.
pub fn scientific(number: f64, precision: Option<usize>) -> String {
    let text = match precision {
        Some(precision) => format!("{number:.precision$e}"),
        None => format!("{number:e}"),
    };
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    format!("{digits}e{:+03}", exponent.parse::<i32>().unwrap_or(0))
}

fn is_within(number: f64, range: Range<f64>) -> bool {
    number == 0.0 || range.contains(&number.abs())
}
