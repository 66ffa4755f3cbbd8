//! The encoding of frames and records: variable-length numbers, and byte strings after their
//! lengths.
//!
//! [`Reader`] never panics and never allocates. It returns slices of its input. Callers must bound
//! counts before they reserve memory.

use crate::id::MAX_NAME;

/// Why input was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The input ends too early.
    #[error("the input ends too early")]
    Short,
    /// There are bytes after the end.
    #[error("there are bytes after the end")]
    Long,
    /// A number, a length or a count exceeds its limit.
    #[error("a number exceeds its limit")]
    Limit,
    /// An unknown kind or flag, or an invalid name.
    #[error("a value is unknown")]
    Unknown,
}

/// The result of decoding.
pub type Read<T> = Result<T, Malformed>;

/// Reads values from the front of a slice.
#[derive(Clone, Debug)]
pub struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    /// Starts at the beginning of `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// The unread bytes.
    pub fn rest(&self) -> &'a [u8] {
        self.0
    }

    /// Reads `count` bytes.
    pub fn take(&mut self, count: usize) -> Read<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(Malformed::Short)?;
        self.0 = rest;
        Ok(taken)
    }

    /// Reads `N` bytes.
    pub fn array<const N: usize>(&mut self) -> Read<[u8; N]> {
        let (taken, rest) = self.0.split_first_chunk().ok_or(Malformed::Short)?;
        self.0 = rest;
        Ok(*taken)
    }

    /// Reads one byte.
    pub fn byte(&mut self) -> Read<u8> {
        self.array::<1>().map(|[it]| it)
    }

    /// Reads a number in its shortest encoding. Longer encodings are refused, so that equal content
    /// has equal bytes.
    pub fn number(&mut self) -> Read<u64> {
        let mut value = 0_u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if (bits << shift) >> shift != bits || (byte == 0 && shift > 0) {
                return Err(Malformed::Limit);
            }
            value |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(Malformed::Limit)
    }

    /// Reads a number of at most `limit`.
    pub fn up_to(&mut self, limit: u64) -> Read<u64> {
        let value = self.number()?;
        if value <= limit { Ok(value) } else { Err(Malformed::Limit) }
    }

    /// Reads a count of at most `limit`.
    pub fn count(&mut self, limit: usize) -> Read<usize> {
        self.up_to(limit as u64).and_then(|it| usize::try_from(it).map_err(|_| Malformed::Limit))
    }

    /// Reads a byte string of at most `limit` bytes.
    pub fn bytes(&mut self, limit: usize) -> Read<&'a [u8]> {
        let count = self.count(limit)?;
        self.take(count)
    }

    /// Reads text of at most `limit` bytes.
    pub fn text(&mut self, limit: usize) -> Read<&'a str> {
        std::str::from_utf8(self.bytes(limit)?).map_err(|_| Malformed::Unknown)
    }

    /// Reads a name. Only its length is checked.
    pub fn name(&mut self) -> Read<&'a str> {
        self.text(MAX_NAME)
    }

    /// Fails if there are unread bytes.
    pub fn end(self) -> Read<()> {
        if self.0.is_empty() { Ok(()) } else { Err(Malformed::Long) }
    }
}

/// Appends a number in its shortest encoding.
pub fn put_number(out: &mut Vec<u8>, mut value: u64) {
    while value > 0x7f {
        out.push(u8::try_from(value & 0x7f).expect("seven bits") | 0x80);
        value >>= 7;
    }
    out.push(u8::try_from(value).expect("seven bits"));
}

/// Appends a byte string after its length.
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_number(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn numbers_round_trip(value: u64) {
            let mut out = Vec::new();
            put_number(&mut out, value);
            let mut reader = Reader::new(&out);
            prop_assert_eq!(reader.number(), Ok(value));
            prop_assert_eq!(reader.end(), Ok(()));
        }

        #[test]
        fn numbers_have_one_encoding(bytes: Vec<u8>) {
            let mut reader = Reader::new(&bytes);
            if let Ok(value) = reader.number() {
                let used = bytes.len() - reader.rest().len();
                let mut out = Vec::new();
                put_number(&mut out, value);
                prop_assert_eq!(&out, &bytes[..used]);
            }
        }
    }

    #[test]
    fn lengths_are_checked_before_use() {
        assert_eq!(Reader::new(&[5, 1]).bytes(9), Err(Malformed::Short));
        assert_eq!(Reader::new(&[5, 1]).bytes(4), Err(Malformed::Limit));
        assert_eq!(Reader::new(&[0xff; 11]).number(), Err(Malformed::Limit));
        assert_eq!(Reader::new(&[1]).end(), Err(Malformed::Long));
    }
}
