//! Reads the manifests of deployed Helm releases. Only kinds and names leave this module.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_checks::{
    Object, Unread, title,
    versions::{ApiUse, Apis, Source, Usage, in_release},
};
use kogge_model::{
    Resource,
    json::text,
    yaml::{self, Reading},
};
use serde_json::Value;
use zlib_rs::{InflateConfig, ReturnCode};

use super::server::Server;

/// The largest release after decompression, in bytes.
const LARGEST: usize = 64 << 20;
/// A Secret can have a megabyte.
const QUERY: &str = "limit=20&labelSelector=owner%3Dhelm%2Cstatus%3Ddeployed";

pub async fn read(server: Server<'_>, apis: &Apis, usage: &mut Usage) {
    let secrets = Resource::secrets();
    // An interrupted upgrade can leave several revisions marked as deployed. Helm uses the newest.
    let mut newest = BTreeMap::new();
    let listed = server.each(&secrets, QUERY, |secret| {
        let name = secret.label("name").unwrap_or(secret.name());
        let release = (secret.namespace().to_owned(), name.to_owned());
        let revision = secret.label("version").and_then(|it| it.parse::<u64>().ok());
        if newest.get(&release).is_none_or(|(known, _)| *known < revision) {
            let found = uses(apis, secret).ok_or_else(|| undecodable(secret));
            newest.insert(release, (revision, found));
        }
    });
    let listed = listed.await;
    for (_, found) in newest.into_values() {
        match found {
            Ok(uses) => usage.uses.extend(uses),
            Err(unread) => usage.unread.push((Source::Release, unread)),
        }
    }
    usage.unread.extend(listed.err().map(|it| (Source::Release, it)));
}

/// The reason quotes no part of the release, since a release contains the chart's values.
fn undecodable(secret: &Object) -> Unread {
    Unread {
        reason: format!(
            "{} is not a release of Helm, or has more than 64 MiB.",
            title(&secret.key())
        ),
        fix: "Save the output of helm get manifest, and pass it to kogge check versions -f."
            .to_owned(),
    }
}

fn uses(apis: &Apis, secret: &Object) -> Option<Vec<ApiUse>> {
    // Helm compresses and encodes a release, and the Secret encodes it again.
    let encoded = STANDARD.decode(text(&secret["data"]["release"])).ok()?;
    let release: Value = serde_json::from_slice(&gunzip(STANDARD.decode(encoded).ok()?)?).ok()?;
    // Helm omits the field if the chart renders nothing.
    let manifest = text(release.as_object()?.get("manifest").unwrap_or(&Value::Null));
    let key = secret.key();
    let objects = yaml::objects(manifest, Reading::Helm).ok()?;
    let found = objects.into_iter().filter_map(|it| in_release(apis, &key, &it.value.into()));
    Some(found.collect())
}

/// Returns other bytes than gzip's unchanged, as Helm does.
fn gunzip(bytes: Vec<u8>) -> Option<Vec<u8>> {
    if !bytes.starts_with(&[0x1f, 0x8b]) {
        return Some(bytes);
    }
    // The stream ends with its length. If that is wrong, the decompression fails.
    let length = usize::try_from(u32::from_le_bytes(*bytes.last_chunk()?)).ok()?;
    let mut plain = vec![0; Some(length).filter(|it| *it <= LARGEST)?];
    let gzip = InflateConfig { window_bits: 15 + 16 };
    let (_, code) = zlib_rs::decompress_slice(&mut plain, &bytes, gzip);
    (code == ReturnCode::Ok).then_some(plain)
}
