//! Estimates the memory that JSON needs after parsing, while its bytes arrive.

/// The memory of a parsed JSON object with fields, and of any other value.
const MAP_BYTES: u64 = 640;
const VALUE_BYTES: u64 = 64;

/// The position in a JSON text that arrives in pieces.
#[derive(Clone, Copy, Debug, Default)]
pub struct Footprint {
    is_in_text: bool,
    is_escaped: bool,
    is_at_first_field: bool,
}

impl Footprint {
    /// Returns the bytes of memory that the next piece adds.
    pub fn add(&mut self, mut piece: &[u8]) -> u64 {
        let mut memory = piece.len() as u64;
        while let Some((&byte, rest)) = piece.split_first() {
            if self.is_escaped {
                self.is_escaped = false;
                piece = rest;
            } else if self.is_in_text {
                let Some(at) = memchr::memchr2(b'"', b'\\', piece) else { break };
                self.is_escaped = piece[at] == b'\\';
                self.is_in_text = self.is_escaped;
                piece = &piece[at + 1..];
            } else {
                memory += self.outside_text(byte);
                piece = rest;
            }
        }
        memory
    }

    fn outside_text(&mut self, byte: u8) -> u64 {
        let memory = match byte {
            b' ' | b'\t' | b'\r' | b'\n' => return 0,
            b'"' if self.is_at_first_field => MAP_BYTES,
            b',' => VALUE_BYTES,
            // A list begins with space for four values.
            b'[' => 2 * VALUE_BYTES,
            _ => 0,
        };
        self.is_in_text = byte == b'"';
        self.is_at_first_field = byte == b'{';
        memory
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(json: &str, maps: u64, values: u64) {
        let structure = maps * MAP_BYTES + values * VALUE_BYTES;
        for length in 1..=json.len() {
            let mut footprint = Footprint::default();
            let memory: u64 = json.as_bytes().chunks(length).map(|it| footprint.add(it)).sum();
            assert_eq!(memory, json.len() as u64 + structure, "{json} in pieces of {length}");
        }
    }

    #[test]
    fn only_values_outside_texts_need_memory() {
        check(r#"{ "a": {}, "b": {"c": 1}}"#, 2, 1);
        check(r#"["{\",", "\\", "{"]"#, 0, 4);
    }
}
