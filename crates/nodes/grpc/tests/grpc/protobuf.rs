//! Messages by field number, so that the tests share no definition with the provider.

use prost::encoding::{decode_varint, encode_varint};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Message(pub Vec<u8>);

impl AsRef<[u8]> for Message {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

pub fn message() -> Message {
    Message::default()
}

impl Message {
    pub fn int(mut self, field: u64, value: i64) -> Self {
        encode_varint(field << 3, &mut self.0);
        encode_varint(value.cast_unsigned(), &mut self.0);
        self
    }

    pub fn double(mut self, field: u64, value: f64) -> Self {
        encode_varint(field << 3 | 1, &mut self.0);
        self.0.extend(value.to_le_bytes());
        self
    }

    /// Adds a string or a message.
    pub fn with(mut self, field: u64, value: impl AsRef<[u8]>) -> Self {
        encode_varint(field << 3 | 2, &mut self.0);
        encode_varint(value.as_ref().len() as u64, &mut self.0);
        self.0.extend(value.as_ref());
        self
    }

    pub fn entry(self, field: u64, key: &str, value: impl AsRef<[u8]>) -> Self {
        self.with(field, message().with(1, key).with(2, value))
    }

    /// Returns the number and the bytes of the first such field.
    fn find(&self, field: u64) -> (u64, &[u8]) {
        let mut rest = &self.0[..];
        while !rest.is_empty() {
            let key = decode_varint(&mut rest).unwrap();
            let number = if key & 7 == 1 { 8 } else { decode_varint(&mut rest).unwrap() };
            let length = if key.is_multiple_of(8) { 0 } else { number.try_into().unwrap() };
            let bytes = rest.split_off(..length).unwrap();
            if key >> 3 == field {
                return (number, bytes);
            }
        }
        (0, &[])
    }

    pub fn get(&self, field: u64) -> Self {
        Self(self.find(field).1.to_vec())
    }

    pub fn text(&self, field: u64) -> &str {
        str::from_utf8(self.find(field).1).unwrap()
    }

    pub fn number(&self, field: u64) -> i64 {
        self.find(field).0.cast_signed()
    }
}

pub fn bounds(id: &str, min: i64, max: i64) -> Message {
    message().with(1, id).int(2, min).int(3, max)
}

/// The states are 1 for running, 2 for creating and 3 for deleting.
pub fn instance(id: &str, state: i64) -> Message {
    message().with(1, id).with(2, message().int(1, state).with(2, message()))
}

pub fn failed_instance(id: &str, class: i64, code: &str, text: &str) -> Message {
    let error = message().with(1, code).with(2, text).int(3, class);
    message().with(1, id).with(2, message().int(1, 2).with(2, error))
}

pub fn list(items: impl IntoIterator<Item = Message>) -> Message {
    items.into_iter().fold(message(), |all, item| all.with(1, item))
}

/// A Node with 4 CPUs, of which 3900m are allocatable.
pub fn node() -> Message {
    let amount = |text: &str| message().with(1, text);
    let metadata = message().entry(11, "size", "m").entry(11, "kubernetes.io/hostname", "made-up");
    let taint = message().with(1, "batch").with(2, "yes").with(3, "NoSchedule");
    let capacity = message().entry(1, "cpu", amount("4")).entry(1, "memory", amount("16Gi"));
    let status = capacity.entry(2, "cpu", amount("3900m"));
    message().with(1, metadata).with(2, message().with(5, taint)).with(3, status)
}
