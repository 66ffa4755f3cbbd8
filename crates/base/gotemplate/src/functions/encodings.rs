//! Sprig's functions for JSON, Base64 and hashes.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kogge_model::go_json;
use ring::digest;
use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::{Call, Function, fixed, printf::hex};
use crate::error::{Error, Result};
use crate::heap::append;
use crate::number;
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    fixed(&["toJson", "mustToJson"], 1, |call| to_json(call, Style::Compact)),
    fixed(&["toPrettyJson", "mustToPrettyJson"], 1, |call| to_json(call, Style::Pretty)),
    fixed(&["toRawJson", "mustToRawJson"], 1, |call| to_json(call, Style::Raw)),
    fixed(&["fromJson"], 1, from_json_or_nil),
    fixed(&["mustFromJson"], 1, from_json),
    fixed(&["b64enc"], 1, |call| Ok(BASE64_STANDARD.encode(call.string(0)?).into())),
    fixed(&["b64dec"], 1, from_base64),
    fixed(&["sha1sum"], 1, |call| hash(call, &digest::SHA1_FOR_LEGACY_USE_ONLY)),
    fixed(&["sha256sum"], 1, |call| hash(call, &digest::SHA256)),
    fixed(&["sha512sum"], 1, |call| hash(call, &digest::SHA512)),
    fixed(&["adler32sum"], 1, |call| Ok(adler32(call.string(0)?).to_string().into())),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    Compact,
    Pretty,
    /// Compact, and without escapes for `<`, `>` and `&`.
    Raw,
}

fn to_json(call: &Call, style: Style) -> Result<Value> {
    call.heap.visit(call.value(0))?;
    let mut writer = Writer { out: String::new(), style };
    writer.value(call.value(0), 0)?;
    Ok(writer.out.into())
}

/// Writes JSON. `serde_json` would write other digits for floats than Go.
struct Writer {
    out: String,
    style: Style,
}

impl Writer {
    fn value(&mut self, value: &Value, depth: usize) -> Result<()> {
        match value {
            Value::Bool(it) => append(&mut self.out, &it.to_string()),
            Value::Int(it) | Value::Int64(it) => append(&mut self.out, &it.to_string()),
            Value::Float(it) => append(&mut self.out, &number::json(*it)),
            Value::Text(it) => self.string(it),
            Value::List(list) if !list.is_nil => {
                self.out.push('[');
                for (index, item) in list.items().iter().enumerate() {
                    self.separate(index > 0, depth + 1);
                    self.value(item, depth + 1)?;
                }
                self.close(value, depth, "]")
            }
            Value::Map(map) => {
                self.out.push('{');
                for (index, (key, item)) in map.entries.borrow().iter().enumerate() {
                    self.separate(index > 0, depth + 1);
                    self.string(key)?;
                    self.out.push_str(if self.style == Style::Pretty { ": " } else { ":" });
                    self.value(item, depth + 1)?;
                }
                self.close(value, depth, "}")
            }
            Value::Missing | Value::Nil | Value::List(_) => append(&mut self.out, "null"),
        }
    }

    fn string(&mut self, text: &str) -> Result<()> {
        let json = Json::from(text);
        let encoded = if self.style == Style::Raw {
            json.to_string().replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029")
        } else {
            go_json::encode(&json)
        };
        append(&mut self.out, &encoded)
    }

    fn separate(&mut self, needs_comma: bool, depth: usize) {
        if needs_comma {
            self.out.push(',');
        }
        if self.style == Style::Pretty {
            self.out.push('\n');
            self.out.push_str(&"  ".repeat(depth));
        }
    }

    fn close(&mut self, collection: &Value, depth: usize, bracket: &str) -> Result<()> {
        if collection.is_true() {
            self.separate(false, depth);
        }
        append(&mut self.out, bracket)
    }
}

fn from_json(call: &Call) -> Result<Value> {
    let text = call.string(0)?;
    // The parser allocates before the heap can count, by up to a map for every few bytes.
    call.heap.spend_steps(text.len())?;
    let json = serde_json::from_str(text).map_err(|it| Error::new(it.to_string()))?;
    call.heap.import(&json, &[])
}

/// Sprig returns nil for text that is not JSON.
fn from_json_or_nil(call: &Call) -> Result<Value> {
    match serde_json::from_str::<&RawValue>(call.string(0)?) {
        Ok(_) => from_json(call),
        Err(_) => Ok(Value::Nil),
    }
}

/// For invalid input, Sprig returns Go's error message as the result.
fn from_base64(call: &Call) -> Result<Value> {
    let bytes = BASE64_STANDARD.decode(call.string(0)?.replace(['\r', '\n'], ""));
    let bytes = bytes.map_err(|_| Error::new("the text is not valid base64"))?;
    String::from_utf8(bytes).map(Value::from).map_err(|_| Error::unsupported("binary data"))
}

fn hash(call: &Call, algorithm: &'static digest::Algorithm) -> Result<Value> {
    Ok(hex(digest::digest(algorithm, call.string(0)?.as_bytes()).as_ref()).into())
}

/// The checksum of RFC 1950.
fn adler32(text: &str) -> u32 {
    const MODULUS: u32 = 65_521;
    let mut low = 1;
    let mut high = 0;
    for byte in text.bytes() {
        low = (low + u32::from(byte)) % MODULUS;
        high = (high + low) % MODULUS;
    }
    (high << 16) | low
}
