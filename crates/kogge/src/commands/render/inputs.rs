//! Local files in place of the hub's ConfigMaps and Secrets: variables and keys.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use kogge_api::flux::Kustomization;
use kogge_git::{Decryption, DecryptionKeys, add_keys};
use kogge_sops::{Format, Keys};
use serde_json::{Map, Value, json};

use super::fields::{extend_spec, parse};
use crate::text;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Files in place of the hub's ConfigMaps and Secrets")]
pub struct Flags {
    /// File with ConfigMaps and Secrets, or with NAME=VALUE on each line (postBuild.substituteFrom)
    ///
    /// Later files override earlier ones. If the Kustomization has substituteFrom, that list
    /// selects and orders the ConfigMaps and Secrets. A file may be encrypted with SOPS.
    #[arg(long, value_name = "FILE")]
    substitute_from: Vec<PathBuf>,
    /// File with age keys for SOPS, or with a Secret that holds them (decryption.secretRef)
    #[arg(long, alias = "decryption-key", value_name = "FILE")]
    decryption_keys: Vec<PathBuf>,
    /// Print encrypted objects as they are, instead of failing
    #[arg(long, conflicts_with = "decryption_keys")]
    keep_encrypted: bool,
}

pub struct Inputs {
    pub decryption: Decryption,
    objects: Vec<Input>,
}

struct Input {
    /// A ConfigMap or a Secret.
    object: Value,
    /// Whether the object was made from the lines of a file, and so has the name of that file.
    is_lines: bool,
}

impl Inputs {
    pub fn read(flags: &Flags) -> anyhow::Result<Self> {
        let unreadable = |file: &Path| format!("could not read {}", file.display());
        let (mut keys, mut objects) = (DecryptionKeys::default(), Vec::new());
        for file in &flags.decryption_keys {
            read_keys(file, &mut keys).with_context(|| unreadable(file))?;
        }
        for file in &flags.substitute_from {
            objects.extend(read_variables(file, &keys.age).with_context(|| unreadable(file))?);
        }
        let decryption = match (flags.keep_encrypted, flags.decryption_keys.is_empty()) {
            (true, _) => Decryption::Keep,
            (false, true) => Decryption::Refuse,
            (false, false) => Decryption::With(keys),
        };
        Ok(Self { decryption, objects })
    }

    /// Adds the files to `substituteFrom`, and checks that they have all variables and keys.
    pub fn apply(&self, to: &mut Kustomization) -> anyhow::Result<()> {
        let needs_keys = to.spec.decryption()?.is_some_and(|it| it.secret_ref.is_some());
        if needs_keys && self.decryption == Decryption::Refuse {
            bail!(
                "the Kustomization has decryption; add --decryption-keys FILE or --keep-encrypted"
            );
        }
        // The keys come from the flags, and not from the Secret that the field names.
        to.spec.rest.remove("decryption");
        let listed = to.spec.post_build()?.unwrap_or_default().substitute_from;
        let missing =
            listed.iter().find(|it| !it.optional && self.find(&it.kind, &it.name).is_none());
        if let Some(it) = missing {
            let (kind, name) = (&it.kind, &it.name);
            bail!("the Kustomization has variables of {kind} {name}; add --substitute-from FILE");
        }
        let added = self.objects.iter().filter(|it| it.is_lines || listed.is_empty());
        let reference =
            |it: &Input| json!({"kind": it.object["kind"], "name": it.object["metadata"]["name"]});
        let added: Vec<Value> = added.map(reference).collect();
        extend_spec(to, json!({"postBuild": {"substituteFrom": added}}))
    }

    /// Returns the last object with this kind and name.
    pub fn find(&self, kind: &str, name: &str) -> Option<Value> {
        let mut all = self.objects.iter().map(|it| &it.object);
        all.rfind(|it| it["kind"] == kind && it["metadata"]["name"] == name).cloned()
    }
}

fn read_keys(file: &Path, keys: &mut DecryptionKeys) -> anyhow::Result<()> {
    let text = text::read_file(file)?;
    let Some(objects) = manifests(&text) else { return Ok(keys.age.add(&text)?) };
    objects.iter().try_for_each(|it| add_keys(keys, it)).map_err(|reason| anyhow!(reason))
}

fn read_variables(file: &Path, keys: &Keys) -> anyhow::Result<Vec<Input>> {
    let mut text = text::read_file(file)?;
    if let Some(format) = Format::of_content(text.as_bytes()).filter(|it| *it != Format::Ini) {
        let decrypted = kogge_sops::decrypt(text.as_bytes(), format, format, keys);
        text = String::from_utf8(decrypted.context("it needs --decryption-keys that fit")?)?;
    }
    let Some(objects) = manifests(&text) else {
        let name = file.display().to_string();
        let object =
            json!({"kind": "Secret", "metadata": {"name": name}, "stringData": lines(&text)?});
        return Ok(vec![Input { object, is_lines: true }]);
    };
    let has_data = |it: &Value| it["kind"] == "ConfigMap" || it["kind"] == "Secret";
    let input = |object| Input { object, is_lines: false };
    let inputs: Vec<Input> = objects.into_iter().filter(has_data).map(input).collect();
    if inputs.is_empty() {
        bail!("it has no ConfigMap and no Secret");
    }
    Ok(inputs)
}

/// The objects of a file; `None` if it has other content.
fn manifests(text: &str) -> Option<Vec<Value>> {
    let flatten = |it: Value| it["items"].as_array().cloned().unwrap_or_else(|| vec![it]);
    let objects: Vec<Value> = parse(text).ok()?.into_iter().flat_map(flatten).collect();
    let is_object = |it: &Value| it["kind"].is_string() && it["metadata"]["name"].is_string();
    (!objects.is_empty() && objects.iter().all(is_object)).then_some(objects)
}

/// Reads lines as `kubectl create configmap --from-env-file` does.
fn lines(text: &str) -> anyhow::Result<Map<String, Value>> {
    let lines = text.lines().map(str::trim_start).zip(1..);
    let variable = |(line, number): (&str, usize)| match line.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.into())),
        None => bail!("it is not a valid manifest, and line {number} is not NAME=VALUE"),
    };
    lines.filter(|(it, _)| !it.is_empty() && !it.starts_with('#')).map(variable).collect()
}
