//! The meaning of a scalar without quotes.

use jiff::civil::Date;

use crate::{Node, Version};

const OLD_TRUE: [&str; 8] = ["y", "Y", "yes", "Yes", "YES", "on", "On", "ON"];
const OLD_FALSE: [&str; 8] = ["n", "N", "no", "No", "NO", "off", "Off", "OFF"];

/// The value of a scalar; `None` if it is text.
pub(crate) fn meaning(text: &str, version: Version) -> Option<Node> {
    Some(match text {
        "" | "~" | "null" | "Null" | "NULL" => Node::Null,
        "true" | "True" | "TRUE" => Node::Bool(true),
        "false" | "False" | "FALSE" => Node::Bool(false),
        _ if version == Version::V2 && OLD_TRUE.contains(&text) => Node::Bool(true),
        _ if version == Version::V2 && OLD_FALSE.contains(&text) => Node::Bool(false),
        ".nan" | ".NaN" | ".NAN" => Node::Float(f64::NAN),
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => Node::Float(f64::INFINITY),
        "-.inf" | "-.Inf" | "-.INF" => Node::Float(f64::NEG_INFINITY),
        _ if text.starts_with('.') => Node::Float(float(text)?),
        _ if !text.starts_with(|it: char| it.is_ascii_digit() || "+-".contains(it)) => return None,
        _ if is_time(text) => Node::Time(text.to_owned()),
        _ => {
            let digits = text.replace('_', "");
            integer(&digits).map(Node::Integer).or_else(|| float(&digits).map(Node::Float))?
        }
    })
}

/// Whether a reader of YAML 1.1 would take the text for something else.
pub(crate) fn is_ambiguous(text: &str) -> bool {
    meaning(text, Version::V2).is_some() || is_base_60(text)
}

fn integer(text: &str) -> Option<i128> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &unsigned[2..]),
        [b'0', b'o' | b'O', ..] => (8, &unsigned[2..]),
        [b'0', b'b' | b'B', ..] => (2, &unsigned[2..]),
        [b'0', ..] => (8, unsigned),
        _ => (10, unsigned),
    };
    let size = u64::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
    let number = if text.starts_with('-') { -i128::from(size) } else { i128::from(size) };
    (unsigned == text || i64::try_from(number).is_ok()).then_some(number)
}

/// A number that is too large, such as the commit hash `12e4567`, is text.
fn float(text: &str) -> Option<f64> {
    text.parse().ok().filter(|it: &f64| it.is_finite())
}

/// Whether the text has the form `12:30` or `1:02:03.5`.
fn is_base_60(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let Some((first, others)) = whole.split_once(':') else { return false };
    let is_digits = |it: &str| it.bytes().all(|byte| byte.is_ascii_digit() || byte == b'_');
    first.starts_with(|it: char| it.is_ascii_digit())
        && is_digits(first)
        && is_digits(fraction)
        && others.split(':').all(|it| small(it).is_some_and(|number| number < 60))
}

/// Whether the text is a date, a date with a time, or a timestamp of RFC 3339.
fn is_time(text: &str) -> bool {
    let (date, time) = text.split_at(text.find(['T', 't', ' ']).unwrap_or(text.len()));
    if as_date(date).is_none() {
        return false;
    }
    let Some(zoned) = time.strip_prefix(['T', 't']) else {
        return time.is_empty() || is_clock(time.trim_start_matches(' '));
    };
    let (clock, zone) = zoned.split_at(zoned.find(['Z', '+', '-']).unwrap_or(zoned.len()));
    let offset = zone.strip_prefix(['+', '-']).filter(|it| it.len() == 5);
    is_clock(clock) && (zone == "Z" || offset.is_some_and(|it| is_clock(&format!("{it}:0"))))
}

fn as_date(text: &str) -> Option<Date> {
    let (year, rest) = text.split_once('-')?;
    let (month, day) = rest.split_once('-')?;
    let year = Some(year).filter(|it| it.len() == 4 && is_number(it))?.parse().ok()?;
    Date::new(year, small(month)?, small(day)?).ok()
}

fn is_clock(text: &str) -> bool {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    let parts: Vec<Option<i8>> = whole.split(':').map(small).collect();
    is_number(fraction) && matches!(parts[..], [Some(0..24), Some(0..60), Some(0..60)])
}

/// A number with one or two digits.
fn small(text: &str) -> Option<i8> {
    Some(text).filter(|it| it.len() <= 2 && is_number(it))?.parse().ok()
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit())
}
