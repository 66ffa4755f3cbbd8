//! JSON with the exact bytes of Go's encoder.
//!
//! Kubernetes stores some fields as raw bytes, such as the `data` of a ControllerRevision. A later
//! patch encodes them again. If the bytes then differ, an immutable field seems to have changed.

use serde_json::Value;

/// Encodes a value without spaces, with sorted keys, and with Go's escapes for HTML and JavaScript.
pub fn encode(value: &Value) -> String {
    let plain = value.to_string();
    let mut text = String::with_capacity(plain.len());
    // These characters occur only inside strings.
    for it in plain.chars() {
        match it {
            '&' => text.push_str("\\u0026"),
            '<' => text.push_str("\\u003c"),
            '>' => text.push_str("\\u003e"),
            '\u{2028}' => text.push_str("\\u2028"),
            '\u{2029}' => text.push_str("\\u2029"),
            _ => text.push(it),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_equals_that_of_go() {
        let value =
            serde_json::json!({"b": "a && b <c 2>d\u{2028}\u{2029}ä\n", "$a": [1], "B": null});
        let want = concat!(
            "{\"$a\":[1],\"B\":null,",
            "\"b\":\"a \\u0026\\u0026 b \\u003cc 2\\u003ed\\u2028\\u2029ä\\n\"}"
        );
        assert_eq!(encode(&value), want);
    }
}
