//! Decodes files as UTF-8, or as UTF-16, which Windows editors and PowerShell's `>` write.

use std::borrow::Cow;

use super::Error;

const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";

/// Decodes a YAML or JSON file and strips its byte order mark. A file without the mark must be
/// UTF-8.
///
/// Refuses UTF-32. The error names the line that cannot be decoded.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(unreadable("", "it is UTF-32; save it as UTF-8"))
        }
        [0xff, 0xfe, text @ ..] => utf_16(text, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, text @ ..] => utf_16(text, u16::from_be_bytes).map(Cow::Owned),
        _ => utf_8(bytes.strip_prefix(UTF_8_MARK).unwrap_or(bytes)).map(Cow::Borrowed),
    }
}

fn utf_8(bytes: &[u8]) -> Result<&str, Error> {
    str::from_utf8(bytes).map_err(|error| {
        let readable = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
        unreadable(&readable, "it is not UTF-8")
    })
}

fn utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, Error> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for character in char::decode_utf16(pairs.iter().map(|it| unit(*it))) {
        match character {
            Ok(character) => text.push(character),
            Err(_) => return Err(unreadable(&text, "it is not valid UTF-16")),
        }
    }
    if rest.is_empty() { Ok(text) } else { Err(unreadable(&text, "it ends within a character")) }
}

/// An error in the line after the text that could be decoded.
fn unreadable(readable: &str, reason: &str) -> Error {
    Error { line: readable.matches('\n').count() + 1, column: 0, reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a: ü\nb: 🚢\r\n";

    fn utf_16_of(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn both_byte_orders_and_utf_8_are_the_same_text() {
        for bytes in [
            TEXT.as_bytes().to_vec(),
            format!("\u{feff}{TEXT}").into_bytes(),
            utf_16_of(TEXT, u16::to_le_bytes),
            utf_16_of(TEXT, u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(&bytes).as_deref(), Ok(TEXT), "{bytes:?}");
        }
        assert_eq!(decode_text(b"").as_deref(), Ok(""));
    }

    #[track_caller]
    fn refused(bytes: &[u8], want: &str) {
        assert_eq!(decode_text(bytes).expect_err("refused").to_string(), want);
    }

    #[test]
    fn other_encodings_are_refused_with_the_line() {
        refused(b"a: 1\nb: \xfc\n", "line 2: it is not UTF-8");
        let mut cut = utf_16_of("a: 1\n", u16::to_le_bytes);
        cut.push(b'b');
        refused(&cut, "line 2: it ends within a character");
        refused(b"\xff\xfe\x00\xd8a\x00", "line 1: it is not valid UTF-16");
        refused(b"\xff\xfe\x00\x00a\x00\x00\x00", "line 1: it is UTF-32; save it as UTF-8");
    }
}
