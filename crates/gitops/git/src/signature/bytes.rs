//! Reads the binary formats of signatures, and the text that wraps them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The bytes that are still to be read. Each method returns `None` if too few are left.
#[derive(Clone, Copy)]
pub(super) struct Bytes<'a>(pub &'a [u8]);

impl<'a> Bytes<'a> {
    pub fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (head, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(head)
    }

    pub fn byte(&mut self) -> Option<u8> {
        Some(self.take(1)?[0])
    }

    /// A big-endian number of up to four bytes.
    pub fn number(&mut self, width: usize) -> Option<usize> {
        Some(self.take(width)?.iter().fold(0, |number, it| number << 8 | usize::from(*it)))
    }

    /// The bytes after their length, which is a number of `width` bytes.
    pub fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        let length = self.number(width)?;
        self.take(length)
    }

    /// Like [`Bytes::sized`], if no bytes follow.
    pub fn last(mut self, width: usize) -> Option<&'a [u8]> {
        self.sized(width).filter(|_| self.0.is_empty())
    }
}

/// The text after `-----BEGIN <label>-----` up to its end, and the text after that end.
pub(super) fn armored<'a>(text: &'a str, label: &str) -> Option<(&'a str, &'a str)> {
    let (_, rest) = text.split_once(&format!("-----BEGIN {label}-----"))?;
    rest.split_once(&format!("-----END {label}-----"))
}

/// The text of the only block. No signature covers the text after it, so there must be none.
pub(super) fn only_block<'a>(text: &'a str, label: &str) -> Option<&'a str> {
    armored(text, label).filter(|(_, rest)| rest.trim().is_empty()).map(|(block, _)| block)
}

pub(super) fn decode<'a>(lines: impl Iterator<Item = &'a str>) -> Option<Vec<u8>> {
    STANDARD.decode(lines.map(str::trim).collect::<String>()).ok()
}

/// Decodes a block of OpenPGP. It has headers, an empty line, the data, and maybe a checksum, which
/// must not be checked (RFC 9580, 6.1).
pub(super) fn decode_openpgp(block: &str) -> Option<Vec<u8>> {
    let mut lines = block.lines().map(str::trim).skip(1).skip_while(|it| it.contains(": "));
    lines.next().filter(|it| it.is_empty())?;
    let mut lines: Vec<&str> = lines.filter(|it| !it.is_empty()).collect();
    lines.pop_if(|it| is_checksum(it));
    decode(lines.into_iter())
}

fn is_checksum(line: &str) -> bool {
    line.len() == 5 && line.starts_with('=')
}
