//! Builds a Kustomization for a plan, with placeholders in place of secrets.
//!
//! The author of a planned change could put a secret into a name or a key, which plans print. So no
//! secret enters that build. The hub's own revision is then built with and without placeholders.
//! A field that the change leaves as it is gets its real value back, and so shows no difference.
//!
//! The author could also write a guess of a secret, and see whether the plan has a difference. So a
//! value that the change writes always differs from the secret that it replaces.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::flux::Kustomization;
use kogge_flux_core::artifacts::sources::SourceFiles;
use kogge_git::{BuildError, Decryption, Options, RenderedObject};
use kogge_model::{
    ObjectKey, Quantity, locks,
    object::secret_data,
    secrets::{holds_secrets, is_marked},
    well_known::HAS_SECRETS,
};
use serde_json::Value;

use super::{
    KustomizationController,
    application::further_sources,
    build::{Failure, Rendered, failure},
    source_of,
    spec::render_options,
};

const HIDDEN: &str = "hidden";

impl KustomizationController {
    /// `live` reads the hub itself, and `self` its copy.
    pub(super) async fn build_masked(
        &self,
        live: &Self,
        kustomization: &Kustomization,
        source: SourceFiles,
    ) -> Result<Rendered, Failure> {
        let masked = self.masked_options(live, kustomization).map_err(|it| failure(&it))?;
        let has_no_secret =
            render_options(kustomization, &self.hub.cache).is_ok_and(|it| it == masked);
        let mut planned = self.build_with(kustomization, source.clone(), masked).await?;
        if !has_no_secret && let Some([masked, real]) = live.both_builds(kustomization).await {
            restore_all(Arc::make_mut(&mut planned).as_mut_slice(), &masked, &real);
        }
        if self.git.is_untrusted && planned.iter().any(|it| it.value["kind"] == "Secret") {
            let written = self.undecrypted(live, kustomization, source).await.unwrap_or_default();
            let stored = match live.stored(kustomization) {
                Some((kustomization, source)) => {
                    live.undecrypted(live, &kustomization, source).await.unwrap_or_default()
                }
                None => Rendered::default(),
            };
            let all = Arc::make_mut(&mut planned).iter_mut().enumerate();
            for (index, kustomization) in
                all.filter(|(_, rendered)| rendered.value["kind"] == "Secret")
            {
                let mut key = ObjectKey::of(&kustomization.value);
                if key.namespace.is_empty() {
                    "default".clone_into(&mut key.namespace);
                }
                let real = live.hub.cache.value(&key).unwrap_or_default();
                spoil_guesses(&mut kustomization.value, &real, |field, name| {
                    written.get(index).is_some_and(|it| is_among(&it.value, &stored, field, name))
                });
            }
        }
        self.record_placeholders(kustomization, &planned);
        Ok(planned)
    }

    pub(super) fn record_placeholders(
        &self,
        kustomization: &Kustomization,
        objects: &[RenderedObject],
    ) {
        let is_code = |text: &str| {
            text.get(..6).is_some_and(|code| code.bytes().all(|it| it.is_ascii_hexdigit()))
        };
        let has_one = |it: &RenderedObject| it.value.to_string().split(HIDDEN).skip(1).any(is_code);
        let mut all = locks::lock(&self.with_placeholders);
        if objects.iter().any(has_one) {
            all.insert(id(kustomization));
        } else {
            all.remove(&id(kustomization));
        }
    }

    /// Whether a new use of a secret has left a placeholder in the planned objects.
    pub(super) fn has_placeholders(&self, kustomization: &Kustomization) -> bool {
        locks::lock(&self.with_placeholders).contains(&id(kustomization))
    }

    /// The objects as their author wrote them. They depend on no secret.
    async fn undecrypted(
        &self,
        live: &Self,
        kustomization: &Kustomization,
        source: SourceFiles,
    ) -> Option<Rendered> {
        let options = Options {
            decryption: Decryption::Keep,
            ..self.masked_options(live, kustomization).ok()?
        };
        self.build_with(kustomization, source, options).await.ok()
    }

    /// The stored version of a Kustomization, with its source.
    fn stored(&self, planned: &Kustomization) -> Option<(Kustomization, SourceFiles)> {
        let it = self.find(&planned.metadata.namespace, &planned.metadata.name);
        let it = it.filter(|it| self.may_use_source(it))?;
        let newest = |key: &ObjectKey| SourceFiles::of(&self.hub.cache, key).ok();
        let mut source = newest(&source_of(&it))?;
        source.further = further_sources(&it).iter().map(newest).collect::<Option<_>>()?;
        Some((it, source))
    }

    /// The objects of the stored version of a Kustomization, with placeholders and without.
    async fn both_builds(&self, planned: &Kustomization) -> Option<[Rendered; 2]> {
        let (it, source) = self.stored(planned)?;
        let masked = self.masked_options(self, &it).ok()?;
        let real = render_options(&it, &self.hub.cache).ok()?;
        let masked = self.build_with(&it, source.clone(), masked).await.ok()?;
        Some([masked, self.build_with(&it, source, real).await.ok()?])
    }

    fn masked_options(
        &self,
        live: &Self,
        kustomization: &Kustomization,
    ) -> Result<Options, BuildError> {
        let namespace = &kustomization.metadata.namespace;
        let mut kustomization = kustomization.clone();
        // Another Kustomization may have put a secret into these variables.
        if kustomization.metadata.annotations.contains_key(HAS_SECRETS)
            && let Some(Value::Object(variables)) =
                kustomization.spec.rest.get_mut("postBuild").and_then(|it| it.get_mut("substitute"))
        {
            let stored = live.find(namespace, &kustomization.metadata.name);
            let stored =
                stored.and_then(|mut it| it.spec.rest.remove("postBuild")).unwrap_or_default();
            for (name, value) in variables {
                let is_changed = stored["substitute"][name] != *value;
                *value = placeholder(name, value.as_str().unwrap_or_default(), is_changed).into();
            }
        }
        let lookup = |kind: &str, name: &str| {
            let key = ObjectKey::new("", kind, namespace, name);
            Some(mask(self.hub.cache.value(&key)?, &live.hub.cache.value(&key).unwrap_or_default()))
        };
        let mut options = Options { marks_secrets: true, ..Options::of(&kustomization, &lookup)? };
        if let Decryption::With(keys) = options.decryption {
            options.decryption = Decryption::Masked(keys);
        }
        Ok(options)
    }
}

fn id(kustomization: &Kustomization) -> (String, String) {
    (kustomization.metadata.namespace.clone(), kustomization.metadata.name.clone())
}

/// Whether one of `all` is this Secret, with the same entry.
fn is_among(secret: &Value, all: &[RenderedObject], field: &str, name: &str) -> bool {
    let key = ObjectKey::of(secret);
    let entry = &secret[field][name];
    let is_same = |it: &Value| it[field][name] == *entry && ObjectKey::of(it) == key;
    !entry.is_null() && all.iter().any(|it| is_same(&it.value))
}

/// Adds a line feed to each changed entry of a Secret that has its `real` value.
fn spoil_guesses(secret: &mut Value, real: &Value, is_unchanged: impl Fn(&str, &str) -> bool) {
    for field in ["data", "stringData"] {
        let entries = secret.get_mut(field).and_then(Value::as_object_mut).into_iter().flatten();
        for (name, value) in entries.filter(|(name, _)| !is_unchanged(field, name)) {
            let (Some(text), Some(mut real)) = (value.as_str(), secret_data(real, name)) else {
                continue;
            };
            if field == "stringData" && text.as_bytes() == real {
                *value = format!("{text}\n").into();
            } else if field == "data" && text.replace(['\r', '\n'], "") == STANDARD.encode(&real) {
                real.push(b'\n');
                *value = STANDARD.encode(real).into();
            }
        }
    }
}

/// Replaces the values of a Secret, or of a ConfigMap with secrets. `stored` is its version on the hub.
pub(super) fn mask(mut object: Value, stored: &Value) -> Value {
    let is_secret = object["kind"] == "Secret";
    if !holds_secrets(&object) {
        return object;
    }
    let entries = object["data"].as_object().into_iter().flatten();
    // An age key has a name that no variable can have.
    let masked = entries.filter(|(name, _)| !name.contains('.')).map(|(name, value)| {
        let decoded = secret_data(&object, name).filter(|_| is_secret);
        let decoded = decoded.and_then(|it| String::from_utf8(it).ok());
        let text = decoded.as_deref().or(value.as_str()).unwrap_or_default();
        (name.clone(), placeholder(name, text, stored["data"][name] != *value))
    });
    // These entries override those of `data`.
    object["stringData"] = masked.collect();
    object
}

/// A text that is valid wherever such a value usually is. It shows only the type of the value.
fn placeholder(name: &str, text: &str, is_changed: bool) -> String {
    let text = text.trim();
    let number = 1 + u8::from(is_changed);
    if text.is_empty() {
        String::new()
    } else if text.parse::<i64>().is_ok() {
        number.to_string()
    } else if text.parse::<bool>().is_ok() {
        is_changed.to_string()
    } else if text.parse::<IpAddr>().is_ok() {
        format!("192.0.2.{number}")
    } else if text.ends_with('i') && text.parse::<Quantity>().is_ok() {
        format!("{number}Gi")
    } else if kogge_api::Schedule::parse(text).is_ok() {
        format!("{number} 0 * * *")
    } else {
        // Twelve such characters are also valid base64.
        format!("{HIDDEN}{}{number}", &kogge_sync::canonical::hash(name.as_bytes())[..5])
    }
}

/// `masked` and `real` are two builds of one revision, so their objects have the same order.
fn restore_all(planned: &mut [RenderedObject], masked: &[RenderedObject], real: &[RenderedObject]) {
    let pairs = masked.iter().zip(real).map(|(masked, real)| (&masked.value, &real.value));
    let pairs =
        pairs.filter(|(one, other)| masked.len() == real.len() && one["kind"] == other["kind"]);
    let pairs: BTreeMap<_, _> =
        pairs.map(|(masked, real)| (ObjectKey::of(masked), (masked, real))).collect();
    for RenderedObject { value, .. } in planned {
        let Some((masked, real)) = pairs.get(&ObjectKey::of(value)) else { continue };
        restore(value, masked, real);
        // The author may have written a placeholder as plain text.
        if is_marked(real) {
            let annotations = &mut value["metadata"]["annotations"];
            if !annotations.is_object() {
                annotations.take();
            }
            annotations[HAS_SECRETS] = "true".into();
        }
    }
}

/// Gives each part of `planned` that equals that of `masked` its `real` value.
pub fn restore(planned: &mut Value, masked: &Value, real: &Value) {
    match planned {
        _ if planned == masked => planned.clone_from(real),
        Value::Object(fields) => {
            for (name, value) in fields {
                if let Some((masked, real)) = masked.get(name).zip(real.get(name)) {
                    restore(value, masked, real);
                }
            }
        }
        Value::Array(items) => {
            let known = masked.as_array().map(Vec::as_slice).unwrap_or_default();
            for (index, item) in items.iter_mut().enumerate() {
                let is_same =
                    |it: &Value| it == item || it["name"].is_string() && it["name"] == item["name"];
                let by_position = item["name"].is_null().then_some(index);
                let at = known.iter().position(is_same).or(by_position);
                if let Some((masked, real)) = at.and_then(|it| known.get(it).zip(real.get(it))) {
                    restore(item, masked, real);
                }
            }
        }
        _ if planned == real => planned.clone_from(masked),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_unchanged_fields_get_their_real_values() {
        let pod = |image, env: Value| json!({"image": image, "env": env});
        let db = |value| json!({"name": "db", "value": value});
        let copy = json!({"name": "copy", "value": "hidden"});
        let mut planned = pod("2", json!([copy, db("hidden")]));
        restore(&mut planned, &pod("1", json!([db("hidden")])), &pod("1", json!([db("real")])));
        assert_eq!(planned, pod("2", json!([copy, db("real")])));
    }
}
