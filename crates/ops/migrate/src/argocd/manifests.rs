//! Converts a source with plain manifests or with a kustomization to a Kustomization.

use kogge_git::KUSTOMIZATIONS;
use kogge_model::glob;
use serde_json::{Value, json};

use super::{
    app::{Context, Part},
    fields::{Fields, is_set, put},
    source::Origin,
};

pub fn convert(source: &mut Fields, origin: &Origin<'_>, app: &Context<'_>) -> Part {
    let mut part = Part::new("Kustomization", origin.repository(source, app.input));
    part.spec["path"] = format!("./{}", origin.path).into();
    put(&mut part.spec, "targetNamespace", app.namespace.as_str());
    if source.get("kustomize").is_object() || KUSTOMIZATIONS.iter().any(|it| origin.has(it)) {
        kustomize(source, &mut part);
    } else if source.get("directory").is_object() || origin.checkout.is_some() {
        directory(source, origin, &mut part);
    } else {
        let note =
            "is read with its subdirectories, and not as a chart; add --checkout to check it";
        source.note("path", note);
    }
    app.sync.configure_kustomization(&mut part.spec);
    part
}

fn kustomize(source: &mut Fields, part: &mut Part) {
    let spec = &mut part.spec;
    for field in ["namePrefix", "nameSuffix", "components", "ignoreMissingComponents"] {
        put(spec, field, source.take(&format!("kustomize.{field}")));
    }
    put(spec, "targetNamespace", source.take("kustomize.namespace"));
    let images = source.list("kustomize.images");
    put(spec, "images", images.iter().filter_map(Value::as_str).map(image).collect::<Value>());
    let mut patches = source.each("kustomize.patches", |given| {
        let mut patch = json!({"patch": given.take("patch")});
        put(&mut patch, "target", given.take("target"));
        patch
    });
    if patches.iter().any(|it| it["patch"].is_null()) {
        part.obstacles.insert("a patch is in a file; write it into spec.patches");
        patches.retain(|it| !it["patch"].is_null());
    }
    patches.extend(source.each("kustomize.replicas", replicas));
    put(spec, "patches", patches);
    common_metadata(source, part);
}

/// Reads an argument of `kustomize edit set image`: `[NAME=]IMAGE[:TAG][@DIGEST]`.
fn image(text: &str) -> Value {
    let (name, new) = text.split_once('=').unwrap_or(("", text));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    let (new, tag) =
        new.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((new, ""));
    let mut image = json!({"name": if name.is_empty() { new } else { name }});
    put(&mut image, "newName", if name.is_empty() { "" } else { new });
    put(&mut image, "newTag", tag);
    put(&mut image, "digest", digest);
    image
}

fn replicas(item: &mut Fields) -> Value {
    let count: u32 = item.text("count").parse().unwrap_or_default();
    let patch = json!([{"op": "add", "path": "/spec/replicas", "value": count}]);
    let kinds = "(Deployment|ReplicaSet|ReplicationController|StatefulSet)";
    json!({"patch": patch.to_string(), "target": {"kind": kinds, "name": item.text("name")}})
}

/// `commonMetadata` changes only the metadata of objects. kustomize also changes their pods.
fn common_metadata(source: &mut Fields, part: &mut Part) {
    let has_selectors = !source.flag("kustomize.labelWithoutSelector");
    let has_pods = source.flag("kustomize.labelIncludeTemplates");
    let labels = source.take("kustomize.commonLabels");
    if is_set(&labels) && (has_selectors || has_pods) {
        source.note("kustomize.commonLabels", "pods and selectors do not get these labels");
        part.obstacles.insert("selectors could change; move commonLabels to kustomization.yaml");
    }
    let annotations = source.take("kustomize.commonAnnotations");
    if is_set(&annotations) {
        source.note("kustomize.commonAnnotations", "pods do not get these annotations");
    }
    put(&mut part.spec, "commonMetadata.labels", labels);
    put(&mut part.spec, "commonMetadata.annotations", annotations);
}

/// A Kustomization reads all subdirectories, so the source has to leave the other files out.
fn directory(source: &mut Fields, origin: &Origin<'_>, part: &mut Part) {
    let root = format!("/{}/", origin.path).replace("//", "/");
    let patterns = |source: &mut Fields, field| {
        let all = glob::alternatives(&source.text(field)).into_iter().filter(|it| !it.is_empty());
        all.map(|it| format!("{root}{}", gitignore(&it))).collect::<Vec<_>>()
    };
    let mut rules = Vec::new();
    let included = patterns(source, "directory.include");
    if !included.is_empty() {
        rules.extend(["yaml", "yml"].map(|it| format!("{root}**/*.{it}")));
        rules.extend(included.iter().map(|it| format!("!{it}")));
    }
    rules.extend(patterns(source, "directory.exclude"));
    let is_flat = origin.checkout.is_some() && origin.files().all(|(path, _)| !path.contains('/'));
    if !source.flag("directory.recurse") && !is_flat {
        rules.push(format!("{root}*/"));
    }
    put(&mut part.source.spec, "ignore", rules.join("\n"));
    let is_unread = |name: &str| [".json", ".jsonnet"].iter().any(|it| name.ends_with(it));
    if is_set(source.get("directory.jsonnet")) || origin.files().any(|(path, _)| is_unread(path)) {
        part.obstacles.insert("kogge reads neither JSON nor Jsonnet files");
    }
}

/// In Argo CD's patterns a star also matches slashes.
fn gitignore(pattern: &str) -> String {
    let (directory, name) = pattern.rsplit_once('/').unwrap_or(("", pattern));
    let between = if name.starts_with('*') { "**/" } else { "" };
    format!("{directory}/{between}{name}").trim_start_matches('/').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_has_the_parts_of_its_argument() {
        assert_eq!(image("host:5000/a:1"), json!({"name": "host:5000/a", "newTag": "1"}));
        assert_eq!(image("a=host:5000/b"), json!({"name": "a", "newName": "host:5000/b"}));
        assert_eq!(image("a@sha256:12"), json!({"name": "a", "digest": "sha256:12"}));
    }
}
