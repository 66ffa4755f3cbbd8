//! Reads text as `kogge apply` does: UTF-8, or UTF-16 with a byte order mark.

use std::{fs::File, io::Read, path::Path};

pub fn read(mut source: impl Read) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    source.read_to_end(&mut bytes)?;
    Ok(kogge_model::yaml::decode_text(&bytes)?.into_owned())
}

pub fn read_file(path: &Path) -> anyhow::Result<String> {
    read(File::open(path)?)
}
