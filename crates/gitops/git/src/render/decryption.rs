//! Decrypts with SOPS in the places where Flux does.
//!
//! Before the build, these are the files of a `secretGenerator` and of `patches`. After it, they
//! are whole objects and the values in `data` of a Secret.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_sops::{Format, Keys};
use serde_json::Value;

use super::BuildError;

/// An annotation. With the value `disabled`, the object is applied as it is.
pub(super) const MARK: &str = "kustomize.toolkit.fluxcd.io/decrypt";

/// The treatment of encrypted objects.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Decryption {
    /// Encrypted files are errors.
    #[default]
    Refuse,
    /// Encrypted files stay as they are. The hub never uses this.
    Keep,
    With(Keys),
    /// Like `With`, but kustomize gets placeholders, since it could copy a value into a name.
    Masked(Keys),
}

impl Decryption {
    pub(super) fn keys(&self) -> Option<&Keys> {
        if let Self::With(keys) | Self::Masked(keys) = self { Some(keys) } else { None }
    }

    /// Decrypts a file of a build. Returns `None` if it stays as it is.
    pub(super) fn file(
        &self,
        file: &str,
        content: &[u8],
        format: Format,
    ) -> Result<Option<Vec<u8>>, BuildError> {
        let Some(keys) = self.keys().filter(|_| format.marks(content)) else { return Ok(None) };
        let decrypted = match self {
            Self::Masked(_) => kogge_sops::mask(content, format, keys),
            _ => kogge_sops::decrypt(content, format, format, keys),
        };
        decrypted.map(Some).map_err(|it| BuildError::invalid(file, 0, failed("it", &it)))
    }

    /// Decrypts an object in place. Returns whether it was encrypted.
    pub(super) fn object(&self, object: &mut Value) -> Result<bool, String> {
        let Some(keys) = self.keys().filter(|_| !is_disabled(object)) else { return Ok(false) };
        if kogge_sops::is_encrypted(object) {
            *object = kogge_sops::decrypt_object(object, keys).map_err(|it| failed("it", &it))?;
            return Ok(true);
        }
        if object["kind"] == "Secret" { decrypt_data(object, keys) } else { Ok(false) }
    }

    /// Whether an object is still encrypted and must not be applied.
    pub(super) fn refuses(&self, object: &Value) -> bool {
        // A secretGenerator turns each line of an encrypted env file into a key.
        let has_lines = object["kind"] == "Secret" && object["data"].get("sops_mac").is_some();
        *self != Self::Keep
            && !is_disabled(object)
            && (has_lines || kogge_sops::is_encrypted(object))
    }
}

fn is_disabled(object: &Value) -> bool {
    let mark = object["metadata"]["annotations"][MARK].as_str();
    mark.is_some_and(|it| it.eq_ignore_ascii_case("disabled"))
}

/// Decrypts the values of a Secret that are encrypted files. The key selects the new format.
fn decrypt_data(secret: &mut Value, keys: &Keys) -> Result<bool, String> {
    let mut was_encrypted = false;
    for (key, value) in secret.get_mut("data").and_then(Value::as_object_mut).into_iter().flatten()
    {
        // kustomize breaks long values into lines. The API server reports other mistakes.
        let encoded = value.as_str().unwrap_or_default().replace(['\r', '\n'], "");
        let Ok(content) = STANDARD.decode(encoded) else { continue };
        let Some(format) = Format::of_content(&content) else { continue };
        let decrypted = kogge_sops::decrypt(&content, format, Format::of_name(key), keys);
        let decrypted = decrypted.map_err(|it| failed(&format!("data[{key}]"), &it))?;
        (*value, was_encrypted) = (STANDARD.encode(decrypted).into(), true);
    }
    Ok(was_encrypted)
}

fn failed(subject: &str, error: &kogge_sops::Error) -> String {
    format!("could not decrypt {subject}: {error}")
}
