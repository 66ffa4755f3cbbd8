//! Uploads a built image to the site's registry. buildah would compress each layer first.

use std::fs::{self, File};
use std::path::Path;

use anyhow::Context as _;
use serde_json::Value;
use ureq::tls::TlsConfig;

use super::network::client;
use crate::run::{PATIENCE, eventually};

/// Uploads the folder of an image as `NAME:TAG`. Must run inside the site's network.
pub(super) fn push(registry: &str, image: &str, folder: &Path) -> anyhow::Result<()> {
    let (name, tag) = image.split_once(':').context("an image needs a tag")?;
    let http = client(TlsConfig::default(), PATIENCE);
    eventually(PATIENCE, "the registry answers", || Ok(http.get(registry).call()?))?;
    let text = fs::read_to_string(folder.join("manifest.json"))?;
    let manifest: Value = serde_json::from_str(&text)?;
    let layers = manifest["layers"].as_array().context("the manifest has no layers")?;
    for blob in layers.iter().chain([&manifest["config"]]) {
        let digest = blob["digest"].as_str().context("a blob has no digest")?;
        if http.head(format!("{registry}{name}/blobs/{digest}")).call().is_ok() {
            continue;
        }
        let upload = http.post(format!("{registry}{name}/blobs/uploads/")).send_empty()?;
        let location = upload.headers().get("location").context("the upload has no location")?;
        let file = File::open(folder.join(digest.trim_start_matches("sha256:")))?;
        http.put(format!("{}&digest={digest}", location.to_str()?)).send(file)?;
    }
    let kind = manifest["mediaType"].as_str().context("the manifest has no type")?;
    http.put(format!("{registry}{name}/manifests/{tag}")).content_type(kind).send(&text)?;
    Ok(())
}
