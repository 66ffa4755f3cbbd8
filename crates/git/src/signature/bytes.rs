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
}

/// Decodes each block between `-----BEGIN <label>-----` and its end. Skips damaged blocks.
pub(super) fn unarmor(text: &str, label: &str) -> Vec<Vec<u8>> {
    let (begin, end) = (format!("-----BEGIN {label}-----"), format!("-----END {label}-----"));
    let decode = |block: &str| {
        let lines = block.split_once(&end)?.0.lines().map(str::trim);
        // OpenPGP has headers with a colon, and a checksum after an equals sign.
        let encoded: String = lines.filter(|it| !it.contains(':') && !is_checksum(it)).collect();
        STANDARD.decode(encoded).ok()
    };
    text.split(&begin).skip(1).filter_map(decode).collect()
}

fn is_checksum(line: &str) -> bool {
    line.len() == 5 && line.starts_with('=')
}
