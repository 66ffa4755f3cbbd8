//! Encryption of values at rest, with the keys of a Kubernetes `EncryptionConfiguration`.
//!
//! Values are encrypted when they are written to disk. They are plain in memory, so reads cost
//! nothing. Reading order: this file, `resources` (selects the values), `config` (the file),
//! `cipher`.

mod cipher;
mod config;
mod resources;

use kogge_model::Error as ConfigError;
use ring::digest::{SHA256, digest};

pub use self::cipher::random;
use self::{cipher::Key, resources::Pattern};

/// The keys of a store, and the resources that they encrypt. `Debug` shows no secret.
#[derive(Debug, Default)]
pub struct Keys {
    rules: Vec<Rule>,
}

/// One entry of the configuration.
#[derive(Debug)]
struct Rule {
    resources: Vec<Pattern>,
    /// The first of `keys` encrypts new values. Otherwise `identity` comes first, and they stay
    /// plain.
    encrypts: bool,
    /// `identity` is one of the providers.
    reads_plain: bool,
    keys: Vec<Key>,
}

impl Rule {
    fn writer(&self) -> Option<&Key> {
        self.keys.first().filter(|_| self.encrypts)
    }
}

/// A value cannot be read with the given keys.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("{path} is encrypted with the key {key}, which the encryption configuration lacks")]
    Missing { path: String, key: String },
    #[error(
        "{path} cannot be decrypted with the key {key}: the key's secret has changed, or the value is damaged"
    )]
    Wrong { path: String, key: String },
    #[error(
        "{path} is not encrypted, and its resource has no provider that reads plain values: add \
         \"identity: {{}}\" as the last one"
    )]
    Plain { path: String },
    #[error("{path} is encrypted in a format that this version does not support")]
    Unknown { path: String },
}

impl Keys {
    /// Reads a configuration file.
    ///
    /// # Errors
    /// An error names the invalid field and the reason, and never contains a secret.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        Ok(Self { rules: config::parse(text)? })
    }

    /// Generates a configuration file that encrypts Secrets with a new random key of this name.
    pub fn generate(name: &str) -> String {
        config::generate(name)
    }

    /// Whether new values at this path of the store are encrypted.
    pub fn encrypts(&self, path: &str) -> bool {
        self.rule(path).is_some_and(|it| it.encrypts)
    }

    /// The names of all keys, for messages.
    pub fn names(&self) -> impl Iterator<Item = String> {
        self.rules.iter().flat_map(|it| &it.keys).map(|it| label(&it.name, it.cipher.name()))
    }

    /// Like [`Self::names`], for the keys that encrypt new values.
    pub fn writer_names(&self) -> impl Iterator<Item = String> {
        self.rules.iter().filter_map(Rule::writer).map(|it| label(&it.name, it.cipher.name()))
    }

    /// The first entry that includes the resource applies.
    fn rule(&self, path: &str) -> Option<&Rule> {
        let path = if path.starts_with(crate::INTERNAL) { "/core/secrets/" } else { path };
        self.rules.iter().find(|rule| rule.resources.iter().any(|it| it.matches(path)))
    }

    /// Encrypts a value. Returns `None` if it is stored as plain text.
    ///
    /// The result has the provider's name, the key's name and the ciphertext. A byte with its
    /// length precedes each name.
    pub(crate) fn encrypt(&self, path: &str, value: &[u8]) -> Option<Vec<u8>> {
        let key = self.rule(path)?.writer()?;
        let mut sealed = Vec::new();
        for name in [key.cipher.name(), &key.name] {
            sealed.push(u8::try_from(name.len()).expect("the configuration limits names to 255"));
            sealed.extend(name.as_bytes());
        }
        sealed.extend(key.encrypt(path, value));
        Some(sealed)
    }

    /// Decrypts the result of [`Keys::encrypt`] with any key of the configuration.
    pub(crate) fn decrypt(&self, path: &str, sealed: &[u8]) -> Result<Vec<u8>, KeyError> {
        let unknown = || KeyError::Unknown { path: path.to_owned() };
        let (provider, rest) = split_name(sealed).ok_or_else(unknown)?;
        let (name, body) = split_name(rest).ok_or_else(unknown)?;
        let all = self.rules.iter().flat_map(|it| &it.keys);
        let mut named = all.filter(|it| it.cipher.name() == provider && it.name == name).peekable();
        let path = path.to_owned();
        let key = label(name, provider);
        if named.peek().is_none() {
            return Err(KeyError::Missing { path, key });
        }
        named.find_map(|it| it.decrypt(&path, body)).ok_or(KeyError::Wrong { path, key })
    }

    /// Refuses a plain value if `identity` is not a provider of its resource.
    pub(crate) fn check_plain(&self, path: &str) -> Result<(), KeyError> {
        match self.rule(path) {
            Some(rule) if !rule.reads_plain => Err(KeyError::Plain { path: path.to_owned() }),
            _ => Ok(()),
        }
    }

    /// Identifies the encrypted resources and the keys that encrypt them. 0 if nothing is
    /// encrypted.
    pub(crate) fn fingerprint(&self) -> u128 {
        if self.rules.iter().all(|it| !it.encrypts) {
            return 0;
        }
        let rules = self.rules.iter().map(|rule| {
            let writer = rule.writer().map(|key| (key, key.fingerprint()));
            format!("{:?} {writer:?}\n", rule.resources)
        });
        let digest = digest(&SHA256, rules.collect::<String>().as_bytes());
        let first = digest.as_ref().first_chunk().expect("SHA-256 has 32 bytes");
        u128::from_le_bytes(*first).max(1)
    }
}

fn label(name: &str, provider: &str) -> String {
    format!("{name:?} of {provider}")
}

/// Splits off a name that is preceded by its length.
fn split_name(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (length, rest) = bytes.split_first()?;
    let (name, rest) = rest.split_at_checked(usize::from(*length))?;
    Some((std::str::from_utf8(name).ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATH: &str = "/core/secrets/shop/db";

    /// aesgcm keys with these names for Secrets. The first one encrypts.
    fn keys(names: &[&str]) -> Keys {
        let file = Keys::generate("NAME");
        let (head, key) = file.split_once("      - name: NAME\n").unwrap();
        let secret = |name: &str| format!("      - {{name: {name}, secret: {name:A<43}=}}\n");
        let named: String = names.iter().map(|it| secret(it)).collect();
        Keys::parse(&format!("{head}{named}{}", key.split_once('\n').unwrap().1)).unwrap()
    }

    #[test]
    fn the_first_key_encrypts_and_all_keys_decrypt() {
        let sealed = keys(&["old"]).encrypt(PATH, b"hunter2").unwrap();
        assert!(!sealed.windows(7).any(|it| it == b"hunter2"));
        assert_eq!(keys(&["new", "old"]).decrypt(PATH, &sealed).unwrap(), b"hunter2");
        assert!(sealed.starts_with(b"\x06aesgcm\x03old"));
        let newer = keys(&["new", "old"]).encrypt(PATH, b"hunter2").unwrap();
        assert!(newer.starts_with(b"\x06aesgcm\x03new"));
        let error = keys(&["new"]).decrypt(PATH, &sealed).unwrap_err().to_string();
        assert!(error.starts_with(r#"/core/secrets/shop/db is encrypted with the key "old" of"#));
    }

    #[test]
    fn other_resources_stay_plain() {
        assert_eq!(keys(&["a"]).encrypt("/core/configmaps/shop/db", b"{}"), None);
    }

    #[test]
    fn the_fingerprint_depends_on_the_first_key_only() {
        let one = keys(&["a"]).fingerprint();
        assert_eq!(keys(&["a", "b"]).fingerprint(), one);
        assert_ne!(keys(&["b", "a"]).fingerprint(), one);
        assert_eq!(Keys::default().fingerprint(), 0);
    }

    #[test]
    fn generated_files_are_valid_and_have_different_keys() {
        let [one, two] = [(); 2].map(|()| Keys::parse(&Keys::generate("key1")).unwrap());
        assert_ne!(one.fingerprint(), two.fingerprint());
        assert!(one.encrypts(PATH) && one.check_plain(PATH).is_ok());
        assert!(!one.encrypts("/core/configmaps/shop/db"));
    }
}
