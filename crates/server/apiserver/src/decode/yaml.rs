//! Decodes YAML bodies as kubectl reads files: with YAML 1.1 booleans and one document.
//!
//! Most of these bodies contain JSON, since kubectl sends what it has parsed. So JSON is tried
//! first.

use std::{cell::RefCell, str};

use serde::de::DeserializeSeed;
use serde_saphyr::options::DuplicateKeyPolicy;

use super::{Decoded, json, tree::Tree};
use crate::status::Failure;

pub fn read(bytes: &[u8]) -> Result<Decoded, Failure> {
    let starts = bytes.iter().find(|it| !it.is_ascii_whitespace());
    if starts == Some(&b'{') {
        match json::read(bytes) {
            Err(failure) if failure.code == 400 => {}
            other => return other,
        }
    }
    let failed =
        |why: String| Failure::bad_request(format!("error converting YAML to JSON: yaml: {why}"));
    let text = str::from_utf8(bytes).map_err(|error| failed(error.to_string()))?;
    let duplicates = RefCell::default();
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::PassThrough,
        // The parser refuses a long comment that it has to keep.
        emit_comments: false,
        legacy_octal_numbers: true,
        with_snippet: false,
    };
    let value = serde_saphyr::with_deserializer_from_str_with_options(text, options, |it| {
        Tree::new(&duplicates).deserialize(it)
    })
    .map_err(|error| failed(error.to_string()))?;
    Ok(Decoded { value, duplicates: duplicates.into_inner() })
}
