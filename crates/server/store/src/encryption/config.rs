//! Reads and generates the configuration file, an `EncryptionConfiguration` of
//! `apiserver.config.k8s.io/v1`.
//!
//! Errors name the field and never quote a value, since most values are secret.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::{
    Error,
    yaml::{self, Reading},
};
use serde::Deserialize;
use serde_json::Value;

use super::{
    Rule,
    cipher::{Cipher, Key, random},
    resources::Pattern,
};

const API_VERSION: &str = "apiserver.config.k8s.io/v1";
const KIND: &str = "EncryptionConfiguration";
/// The store writes the length of a key's name in one byte.
const MAX_NAME: usize = 255;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    #[serde(default)]
    api_version: String,
    #[serde(default)]
    kind: String,
    #[serde(default)]
    resources: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    #[serde(default)]
    resources: Vec<String>,
    #[serde(default)]
    providers: Vec<Provider>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Provider {
    aesgcm: Option<Keys>,
    aescbc: Option<Keys>,
    secretbox: Option<Keys>,
    identity: Option<Identity>,
    kms: Option<Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Identity {}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    #[serde(default)]
    keys: Vec<NamedSecret>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NamedSecret {
    #[serde(default)]
    name: String,
    #[serde(default)]
    secret: String,
}

/// Generates a configuration that encrypts Secrets with a new random key and can also read plain
/// ones.
pub(super) fn generate(name: &str) -> String {
    let secret = STANDARD.encode(random::<32>());
    format!(
        "# The keys that encrypt Secrets in the hub's store. Keep a copy away from the store.\n\
         # To rotate them: docs/operations/encryption.md\n\
         apiVersion: {API_VERSION}\n\
         kind: {KIND}\n\
         resources:\n\
         - resources: [secrets]\n\
         \x20 providers:\n\
         \x20 - aesgcm:\n\
         \x20     keys:\n\
         \x20     - name: {name}\n\
         \x20       secret: {secret}\n\
         \x20 - identity: {{}}\n"
    )
}

pub(super) fn parse(text: &str) -> Result<Vec<Rule>, Error> {
    let documents = yaml::documents(text, Reading::Kubectl)
        .map_err(|it| Error::new(format!("line {}", it.line), "is not valid YAML"))?;
    let [document] = <[_; 1]>::try_from(documents)
        .map_err(|it| Error::new("file", format!("has {} YAML documents, not 1", it.len())))?;
    let file: File = serde_path_to_error::deserialize(document.value).map_err(|error| {
        Error::new(error.path().to_string(), without_value(&error.inner().to_string()))
    })?;
    for (field, found, want) in
        [("apiVersion", &file.api_version, API_VERSION), ("kind", &file.kind, KIND)]
    {
        if found != want {
            return Err(Error::new(field, format!("must be {want}")));
        }
    }
    if file.resources.is_empty() {
        return Err(Error::new("resources", "is empty"));
    }
    let rules = file.resources.iter().enumerate();
    rules
        .map(|(i, it)| rule(it).map_err(|error| error.within(&format!("resources[{i}]"))))
        .collect()
}

/// Removes the value from messages such as `invalid type: string "...", expected a sequence`.
fn without_value(message: &str) -> String {
    match message.rsplit_once(", expected ") {
        Some((start, wanted)) if start.starts_with("invalid ") => format!("must be {wanted}"),
        _ => message.to_owned(),
    }
}

fn rule(entry: &Entry) -> Result<Rule, Error> {
    let resources = patterns(&entry.resources)?;
    if entry.providers.is_empty() {
        return Err(Error::new("providers", "is empty"));
    }
    let mut rule = Rule { resources, encrypts: false, reads_plain: false, keys: Vec::new() };
    for (i, provider) in entry.providers.iter().enumerate() {
        let failed = |error: Error| error.within(&format!("providers[{i}]"));
        let keys = read_provider(provider).map_err(failed)?;
        if i == 0 {
            rule.encrypts = keys.is_some();
        }
        rule.reads_plain |= keys.is_none();
        rule.keys.extend(keys.into_iter().flatten());
    }
    Ok(rule)
}

fn patterns(names: &[String]) -> Result<Vec<Pattern>, Error> {
    if names.is_empty() {
        return Err(Error::new("resources", "is empty"));
    }
    let mut patterns: Vec<Pattern> = Vec::new();
    for (i, name) in names.iter().enumerate() {
        let failed = |reason: String| Error::new(format!("resources[{i}]"), reason);
        let pattern = Pattern::parse(name).map_err(|it| failed(format!("{name:?} {it}")))?;
        if let Some(other) = patterns.iter().position(|it| it.overlaps(&pattern)) {
            return Err(failed(format!("{name:?} overlaps with {:?}", names[other])));
        }
        patterns.push(pattern);
    }
    Ok(patterns)
}

/// Reads the keys of a provider. Returns `None` for `identity`, which has no keys.
fn read_provider(provider: &Provider) -> Result<Option<Vec<Key>>, Error> {
    if provider.kms.is_some() {
        return Err(Error::new("kms", "is not supported: use aesgcm, secretbox or aescbc"));
    }
    let ciphers = [
        (Cipher::AesGcm, &provider.aesgcm),
        (Cipher::AesCbc, &provider.aescbc),
        (Cipher::Secretbox, &provider.secretbox),
    ];
    let given: Vec<_> =
        ciphers.into_iter().filter_map(|(cipher, keys)| Some((cipher, keys.as_ref()?))).collect();
    match (given.as_slice(), &provider.identity) {
        ([], Some(Identity {})) => Ok(None),
        ([(cipher, keys)], None) => {
            read_keys(*cipher, &keys.keys).map(Some).map_err(|it| it.within(cipher.name()))
        }
        ([], None) => Err(Error::new("", "has no provider: aesgcm, aescbc, secretbox or identity")),
        _ => Err(Error::new("", "has more than one provider: give each its own list item")),
    }
}

fn read_keys(cipher: Cipher, keys: &[NamedSecret]) -> Result<Vec<Key>, Error> {
    if keys.is_empty() {
        return Err(Error::new("keys", "is empty"));
    }
    let key = |(i, it)| read_key(cipher, it).map_err(|error| error.within(&format!("keys[{i}]")));
    keys.iter().enumerate().map(key).collect()
}

fn read_key(cipher: Cipher, key: &NamedSecret) -> Result<Key, Error> {
    if key.name.is_empty() || key.name.len() > MAX_NAME {
        return Err(Error::new("name", format!("must have 1 to {MAX_NAME} bytes")));
    }
    // Go's decoder ignores line breaks.
    let text = key.secret.replace(['\n', '\r'], "");
    let secret = STANDARD.decode(text).map_err(|_| Error::new("secret", "is not valid base64"))?;
    if !cipher.lengths().contains(&secret.len()) {
        let lengths: Vec<String> = cipher.lengths().iter().map(ToString::to_string).collect();
        let wanted = lengths.join(", ");
        let reason = format!("has {} bytes; {} needs {wanted}", secret.len(), cipher.name());
        return Err(Error::new("secret", reason));
    }
    Ok(Key::new(cipher, &key.name, &secret))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n";

    #[track_caller]
    fn refused(rest: &str, wanted: &str) {
        let error = parse(&format!("{HEAD}{rest}")).expect_err("refused").to_string();
        assert_eq!(error, wanted);
    }

    fn provider(provider: &str) -> String {
        format!("resources: [{{resources: [secrets], providers: [{provider}]}}]")
    }

    #[test]
    fn errors_name_the_field() {
        refused("", "resources: is empty");
        refused("resources: [{providers: [{identity: {}}]}]", "resources[0].resources: is empty");
        refused("resources: [{resources: [secrets]}]", "resources[0].providers: is empty");
        refused(
            "resources: [{resources: [secrets, '*.'], providers: [{identity: {}}]}]",
            r#"resources[0].resources[1]: "*." overlaps with "secrets""#,
        );
        refused(
            &provider("{kms: {name: a, endpoint: b}}"),
            "resources[0].providers[0].kms: is not supported: use aesgcm, secretbox or aescbc",
        );
        refused(
            &provider("{identity: {}, aesgcm: {keys: []}}"),
            "resources[0].providers[0]: has more than one provider: give each its own list item",
        );
        refused(
            &provider("{}"),
            "resources[0].providers[0]: has no provider: aesgcm, aescbc, secretbox or identity",
        );
        refused(
            &provider("{secretbox: {keys: [{name: a, secret: aHVudGVyMg==}]}}"),
            "resources[0].providers[0].secretbox.keys[0].secret: has 7 bytes; secretbox needs 32",
        );
        refused(
            &provider("{aesgcm: {keys: [{secret: aHVudGVyMg==}]}}"),
            "resources[0].providers[0].aesgcm.keys[0].name: must have 1 to 255 bytes",
        );
        refused(
            "resource: []",
            "resource: unknown field `resource`, expected one of `apiVersion`, `kind`, `resources`",
        );
        let other = parse("kind: EncryptionConfig\napiVersion: v1").expect_err("refused");
        assert_eq!(other.to_string(), "apiVersion: must be apiserver.config.k8s.io/v1");
    }

    #[test]
    fn errors_never_quote_a_secret() {
        for wrong in [
            "{aesgcm: {keys: hunter2}}",
            "{aesgcm: hunter2}",
            "{aesgcm: {keys: [{name: a, secret: hunter2}]}}",
            "{aesgcm: {keys: [{name: a, secret: {x: hunter2}}]}}",
            "{aesgcm: {keys: [hunter2}",
        ] {
            let error = parse(&format!("{HEAD}{}", provider(wrong))).expect_err("refused");
            assert!(!error.to_string().contains("hunter2"), "{error}");
        }
    }
}
