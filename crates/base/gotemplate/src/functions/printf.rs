//! Go's `printf`, with the verbs `v s q d x X o b f e t T`, the flags `-+0` and space, a width and a
//! precision.
//!
//! If a verb does not fit its argument, Go prints a complaint such as `%!d(float64=3)` into the
//! result. kogge returns an error instead.

use super::Call;
use crate::error::{Error, Result};
use crate::heap::append;
use crate::value::Value;
use crate::{number, print};

/// The largest width and precision.
const MAX_WIDTH: usize = 1000;
/// The precision of `%f` and `%e` if the format has none.
const FLOAT_PRECISION: usize = 6;

/// One verb with its options, such as `%-8.2f`.
struct Verb<'a> {
    flags: &'a str,
    width: usize,
    precision: Option<usize>,
    letter: char,
}

pub fn printf(call: &Call) -> Result<Value> {
    let mut rest = call.string(0)?;
    let mut arguments = call.rest(1).iter();
    let mut out = String::new();
    while let Some((text, after)) = rest.split_once('%') {
        append(&mut out, text)?;
        rest = after;
        let verb = Verb::read(&mut rest)?;
        if verb.letter == '%' {
            out.push('%');
            continue;
        }
        let value = arguments.next().ok_or_else(|| Error::new("too few arguments"))?;
        append(&mut out, &verb.format(value, call)?)?;
    }
    if arguments.next().is_some() {
        return Err(Error::new("too many arguments"));
    }
    append(&mut out, rest)?;
    Ok(out.into())
}

/// Removes the longest prefix of these characters, and returns it.
fn take<'a>(text: &mut &'a str, letters: &str) -> &'a str {
    let length = text.find(|it| !letters.contains(it)).unwrap_or(text.len());
    let (taken, rest) = text.split_at(length);
    *text = rest;
    taken
}

fn take_number(text: &mut &str) -> Result<usize> {
    let digits = take(text, "0123456789");
    let number = if digits.is_empty() { Some(0) } else { digits.parse().ok() };
    number
        .filter(|it| *it <= MAX_WIDTH)
        .ok_or_else(|| Error::new(format!("width or precision exceeds the limit of {MAX_WIDTH}")))
}

impl<'a> Verb<'a> {
    /// Removes the verb from the text after a `%`.
    fn read(text: &mut &'a str) -> Result<Self> {
        let flags = take(text, "-+0 ");
        let width = take_number(text)?;
        let mut precision = None;
        if let Some(rest) = text.strip_prefix('.') {
            *text = rest;
            precision = Some(take_number(text)?);
        }
        let letter = text.chars().next().ok_or_else(|| Error::new("format ends within a verb"))?;
        *text = &text[letter.len_utf8()..];
        Ok(Self { flags, width, precision, letter })
    }

    fn format(&self, value: &Value, call: &Call) -> Result<String> {
        let is_bare = self.flags.is_empty() && self.width == 0 && self.precision.is_none();
        let text = match (self.letter, value) {
            ('v', _) if is_bare => Some(call.print(value)?),
            ('T', _) if is_bare => Some(value.type_name().to_owned()),
            ('s', Value::List(list)) if is_bare => {
                let text = call.print(value)?;
                list.items().iter().all(|it| matches!(it, Value::Text(_))).then_some(text)
            }
            ('v' | 't', Value::Bool(truth)) => Some(self.pad("", &truth.to_string(), true)),
            (_, Value::Text(text)) => self.string(text),
            (_, Value::Int(number) | Value::Int64(number)) => self.integer(*number),
            (_, Value::Float(number)) => self.float(*number),
            _ => None,
        };
        text.ok_or_else(|| {
            Error::new(format!("cannot format {} with %{}", value.type_name(), self.letter))
        })
    }

    fn string(&self, text: &str) -> Option<String> {
        let cut: String = text.chars().take(self.precision.unwrap_or(usize::MAX)).collect();
        let body = match self.letter {
            's' | 'v' => cut,
            'q' if !self.flags.contains('+') => print::quoted(&cut),
            'x' if self.flags.is_empty() && self.precision.is_none() => hex(text.as_bytes()),
            _ => return None,
        };
        Some(self.pad("", &body, true))
    }

    fn integer(&self, number: i64) -> Option<String> {
        let size = number.unsigned_abs();
        let digits = match self.letter {
            _ if self.precision == Some(0) => return None,
            'd' | 'v' => size.to_string(),
            'x' => format!("{size:x}"),
            'X' => format!("{size:X}"),
            'o' => format!("{size:o}"),
            'b' => format!("{size:b}"),
            _ => return None,
        };
        let zeros = "0".repeat(self.precision.unwrap_or(0).saturating_sub(digits.len()));
        Some(self.pad(self.sign(number < 0), &(zeros + &digits), self.precision.is_none()))
    }

    fn float(&self, number: f64) -> Option<String> {
        let size = number.abs();
        let precision = self.precision.unwrap_or(FLOAT_PRECISION);
        let digits = match self.letter {
            'f' => format!("{size:.precision$}"),
            'e' => number::scientific(size, Some(precision)),
            'g' | 'v' if self.precision.is_none() => number::general(size),
            _ => return None,
        };
        Some(self.pad(self.sign(number.is_sign_negative()), &digits, true))
    }

    fn sign(&self, is_negative: bool) -> &'static str {
        if is_negative {
            "-"
        } else if self.flags.contains('+') && self.letter != 'v' {
            "+"
        } else if self.flags.contains(' ') {
            " "
        } else {
            ""
        }
    }

    fn pad(&self, sign: &str, body: &str, allows_zeros: bool) -> String {
        let gap = self.width.saturating_sub(sign.len() + body.chars().count());
        if self.flags.contains('-') {
            format!("{sign}{body}{}", " ".repeat(gap))
        } else if self.flags.contains('0') && allows_zeros {
            format!("{sign}{}{body}", "0".repeat(gap))
        } else {
            format!("{}{sign}{body}", " ".repeat(gap))
        }
    }
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |text, byte| text + &format!("{byte:02x}"))
}
