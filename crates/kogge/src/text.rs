//! Reads a stream as `kogge apply` does: UTF-8, or UTF-16 with a byte order mark.

use std::io::Read;

pub fn read(mut source: impl Read) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    source.read_to_end(&mut bytes)?;
    Ok(kogge_model::yaml::decode_text(&bytes)?.into_owned())
}
