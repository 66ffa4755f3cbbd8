//! Decrypts the values of a document: `ENC[AES256_GCM,data:…,iv:…,tag:…,type:str]`.

use aes::{Aes256, cipher::consts::U32};
use aes_gcm::{AeadInOut as _, AesGcm, KeyInit as _, Nonce, Tag};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_goyaml::{Comment, Item, Node};

use crate::{
    Error, Keyring,
    metadata::{Metadata, Rule},
};

const START: &str = "ENC[AES256_GCM,data:";

/// The data key and the rule of one file.
pub(crate) struct Cipher {
    /// SOPS uses nonces of 32 bytes, which ring does not support.
    key: AesGcm<Aes256, U32>,
    rule: Rule,
    /// Values become placeholders.
    pub masks: bool,
}

impl Cipher {
    pub fn new(metadata: &Metadata, keys: &dyn Keyring) -> Result<Self, Error> {
        let key = AesGcm::new_from_slice(&metadata.data_key(keys)?);
        Ok(Self {
            key: key.map_err(|_| Error::BadMetadata("age"))?,
            rule: metadata.rule()?,
            masks: false,
        })
    }

    /// Decrypts the values and comments of a document in place.
    pub fn decrypt(&self, document: &mut [Item]) -> Result<(), Error> {
        self.items(document, true, &mut Vec::new())
    }

    /// Decrypts a value at the top of a document, which need not be UTF-8.
    pub fn decrypt_bytes(&self, key: &str, text: &str) -> Result<Vec<u8>, Error> {
        let path = [key.to_owned()];
        if !self.is_selected(&path, text) || text.is_empty() {
            return Ok(text.into());
        }
        self.open(text, &path).map(|(bytes, _)| bytes)
    }

    fn items(&self, items: &mut [Item], is_map: bool, path: &mut Vec<String>) -> Result<(), Error> {
        for item in items {
            match item {
                // A comment that cannot be decrypted stays, as in SOPS.
                Item::Comment(comment) => {
                    if let Some(decrypted) = self.comment(&comment.text, path) {
                        *comment = decrypted;
                    }
                }
                Item::Entry(key, node) if is_map => {
                    path.push(key.clone());
                    self.node(node, path)?;
                    path.pop();
                }
                // SOPS writes the encrypted comments of a list as items.
                Item::Entry(_, Node::Text(text)) if text.ends_with(",type:comment]") => {
                    let comment = self.comment(text, path);
                    *item = Item::Comment(comment.ok_or_else(|| Error::Changed(path.join(".")))?);
                }
                Item::Entry(_, node) => self.node(node, path)?,
            }
        }
        Ok(())
    }

    fn comment(&self, text: &str, path: &[String]) -> Option<Comment> {
        let text = String::from_utf8(self.open(text, path).ok()?.0).ok()?;
        Some(Comment { text, is_inline: false })
    }

    fn node(&self, node: &mut Node, path: &mut Vec<String>) -> Result<(), Error> {
        match node {
            Node::Map(items) => self.items(items, true, path)?,
            Node::List(items) => self.items(items, false, path)?,
            Node::Text(text) if !text.is_empty() && self.is_selected(path, text) => {
                let (bytes, kind) = self.open(text, path)?;
                *node = typed(&bytes, kind).ok_or_else(|| Error::Changed(path.join(".")))?;
            }
            // SOPS encrypts neither null nor an empty text.
            Node::Text(_) | Node::Null => {}
            _ if self.is_selected(path, "") => return Err(Error::NotEncrypted(path.join("."))),
            _ => {}
        }
        Ok(())
    }

    fn is_selected(&self, path: &[String], text: &str) -> bool {
        match &self.rule {
            Rule::Only(regex) => path.iter().any(|it| regex.is_match(it.as_bytes())),
            Rule::Except(regex) => !path.iter().any(|it| regex.is_match(it.as_bytes())),
            Rule::ByForm => text.starts_with(START),
        }
    }

    /// Returns the content of an encrypted value and the name of its type.
    fn open<'a>(&self, text: &'a str, path: &[String]) -> Result<(Vec<u8>, &'a str), Error> {
        let fields = text.strip_prefix(START).ok_or_else(|| Error::NotEncrypted(path.join(".")))?;
        let open = || {
            let (data, rest) = fields.split_once(",iv:")?;
            let (nonce, rest) = rest.split_once(",tag:")?;
            let (tag, rest) = rest.split_once(",type:")?;
            let mut data = STANDARD.decode(data).ok()?;
            let nonce = Nonce::<U32>::try_from(&STANDARD.decode(nonce).ok()?[..]).ok()?;
            let tag = <Tag>::try_from(&STANDARD.decode(tag).ok()?[..]).ok()?;
            let bound_to = path.join(":") + ":";
            let buffer = data.as_mut_slice().into();
            self.key.decrypt_inout_detached(&nonce, bound_to.as_bytes(), buffer, &tag).ok()?;
            let (kind, _) = rest.split_once(']')?;
            Some((if self.masks && !is_name(path) { placeholder(kind, &tag) } else { data }, kind))
        };
        open().ok_or_else(|| Error::Changed(path.join(".")))
    }
}

/// Whether kustomize needs this value to find the target of a patch.
fn is_name(path: &[String]) -> bool {
    match path {
        [field] => field == "apiVersion" || field == "kind",
        [parents @ .., field] => {
            let is_content = |it: &String| ["data", "stringData", "values"].contains(&it.as_str());
            (field == "name" || field == "namespace") && !parents.iter().any(is_content)
        }
        [] => false,
    }
}

/// A value of this type. A text changes with the tag, and is valid base64.
fn placeholder(kind: &str, tag: &[u8]) -> Vec<u8> {
    match kind {
        "int" | "float" => "1".into(),
        "bool" => "false".into(),
        "time" => "1970-01-01T00:00:00Z".into(),
        _ => format!("hidden{:02x}{:02x}{:02x}", tag[0], tag[1], tag[2]).into(),
    }
}

fn typed(bytes: &[u8], kind: &str) -> Option<Node> {
    let text = String::from_utf8_lossy(bytes).into_owned();
    match kind {
        "str" | "bytes" => Some(Node::Text(text)),
        "int" => text.parse::<i64>().ok().map(|it| Node::Integer(it.into())),
        "float" => text.parse().ok().map(Node::Float),
        "bool" => text.to_lowercase().parse().ok().map(Node::Bool),
        "time" => Some(Node::Time(text)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn key_of_a_secret_is_no_name() {
        let is_name = |it: &str| super::is_name(&it.split('.').map(Into::into).collect::<Vec<_>>());
        assert!(is_name("metadata.name") && is_name("spec.containers.name"));
        assert!(!is_name("stringData.name") && !is_name("spec.values.db.name"));
    }
}
