//! The objects of Flux's kinds in the chart of an instance.
//!
//! They belong on the hub, and the cluster may lack their kinds. So Helm gets one Secret in their
//! place, and keeps it with each revision. Anybody with rights on the cluster can write such a
//! Secret, so a reader must compare the digest with one that the hub has rendered.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::flux::HelmRelease;
use kogge_model::object;
use serde_json::{Value, json};

use crate::{Stored, Target, origin_labels};

const SECRET_TYPE: &str = "kogge.dev/flux-objects";
/// Helm adds this annotation for its post-renderer, and removes it afterwards.
const FILE_NAME: &str = "postrenderer.helm.sh/postrender-filename";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Carried {
    pub objects: Vec<Value>,
}

impl Carried {
    pub fn new(mut objects: Vec<Value>, namespace: &str) -> Self {
        for it in &mut objects {
            if let Some(Value::Object(annotations)) = it.pointer_mut("/metadata/annotations") {
                annotations.remove(FILE_NAME);
            }
            if object::namespace(it).is_empty() {
                it["metadata"]["namespace"] = namespace.into();
            }
        }
        Self { objects }
    }

    pub fn of(stored: &Stored) -> Self {
        let all = if stored.manifest.contains(SECRET_TYPE) { stored.objects() } else { Vec::new() };
        let secret = all.iter().find(|it| it["type"] == SECRET_TYPE);
        let bytes = secret.and_then(|it| STANDARD.decode(object::text(it, "/data/objects")).ok());
        Self { objects: bytes.and_then(|it| serde_json::from_slice(&it).ok()).unwrap_or_default() }
    }

    /// Empty if there are no objects.
    pub fn digest(&self) -> String {
        self.bytes().map(|it| kogge_fetch::digest(&it)).unwrap_or_default()
    }

    pub fn secret(&self, release: &HelmRelease) -> Option<Value> {
        let Target { name, namespace, .. } = Target::wanted(release);
        Some(json!({"apiVersion": "v1", "kind": "Secret", "type": SECRET_TYPE,
            "metadata": {"name": format!("{name}-flux-objects"), "namespace": namespace,
                "labels": origin_labels(release)},
            "data": {"objects": STANDARD.encode(self.bytes()?)}}))
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        (!self.objects.is_empty()).then(|| json!(self.objects).to_string().into_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revision_returns_the_objects_with_their_digest() {
        let child = json!({"kind": "HelmRelease", "spec": {"values": {"share": 0.1, "on": "yes"}},
            "metadata": {"name": "db", "annotations": {FILE_NAME: "templates/db.yaml"}}});
        let carried = Carried::new(vec![child], "shop");
        let mut release = HelmRelease::default();
        release.metadata.name = "all".into();
        let manifest = kogge_model::yaml::to_string(&carried.secret(&release).unwrap());
        let read = Carried::of(&Stored { manifest, ..Stored::default() });
        assert_eq!((read.digest(), &read), (carried.digest(), &carried));
        assert_eq!(
            read.objects[0]["metadata"],
            json!({"name": "db", "namespace": "shop", "annotations": {}})
        );
        assert_eq!(Carried::of(&Stored::default()).digest(), "");
    }
}
