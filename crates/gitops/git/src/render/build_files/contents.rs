//! Reads the files that kustomize gets.

use super::{BuildFiles, Content, original_path};
use crate::error::TreeError;
use crate::render::mentions::Kind;
use crate::render::plain::refuse_pointer;
use crate::render::{BuildError, decryption::Decryptor};

/// The total size of the files that a build can read.
const MAX_SIZE: usize = 64 << 20;

/// The files to write for kustomize.
#[derive(Default)]
pub(in crate::render) struct Contents<'a> {
    pub files: Vec<(&'a str, Vec<u8>)>,
    /// The uses of the files that were decrypted.
    pub decrypted: Vec<Kind>,
}

impl BuildFiles {
    /// Reads and decrypts the files.
    pub(in crate::render) fn contents(
        &self,
        decryptor: Option<&Decryptor<'_>>,
    ) -> Result<Contents<'_>, BuildError> {
        let mut contents = Contents::default();
        let mut size = 0;
        for (path, content) in &self.files {
            let file = original_path(path);
            let is_needed = !matches!(content, Content::Stored(_, None));
            let (mut content, kind) = match content {
                Content::Stored(id, kind) => (self.source.read(file, *id)?, *kind),
                Content::Fetched(content) => (content.clone(), None),
                Content::Written(text) => (text.clone().into_bytes(), None),
            };
            if let Some(format) = self.formats.get(file)
                && let Some(decryptor) = decryptor
                && let Some(decrypted) = decryptor.file(file, &content, *format)?
            {
                content = decrypted;
                contents.decrypted.push(kind.unwrap_or(Kind::Yaml));
            }
            if kind == Some(Kind::Env) {
                content = without_environment(&content);
            }
            if size + content.len() > MAX_SIZE {
                if !is_needed {
                    continue;
                }
                let limit = format!("{} MiB", MAX_SIZE >> 20);
                return Err(TreeError::TooLarge { path: self.directory.clone(), limit }.into());
            }
            if is_needed {
                refuse_pointer(file, &content)?;
            }
            size += content.len();
            contents.files.push((path.as_str(), content));
        }
        Ok(contents)
    }
}

/// Adds `=` to lines of an env file without one. kustomize would otherwise read their values from
/// its environment.
fn without_environment(content: &[u8]) -> Vec<u8> {
    let mut changed = Vec::with_capacity(content.len());
    for line in content.split_inclusive(|it| *it == b'\n') {
        let text = line.trim_ascii();
        changed.extend_from_slice(line.trim_ascii_end());
        if !text.is_empty() && !text.starts_with(b"#") && !text.contains(&b'=') {
            changed.push(b'=');
        }
        changed.extend_from_slice(&line[line.trim_ascii_end().len()..]);
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_env_files_without_a_value_become_empty() {
        let check = |content: &str, expected: &str| {
            assert_eq!(without_environment(content.as_bytes()), expected.as_bytes());
        };
        check("A=1\nPATH\n", "A=1\nPATH=\n");
        check("# a comment\r\n  HOME\r\n\r\nB=2 ", "# a comment\r\n  HOME=\r\n\r\nB=2 ");
        check("", "");
    }
}
