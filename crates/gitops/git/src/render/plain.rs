//! Reads manifests as kustomize does, but in process.

use gix::ObjectId;
use kogge_model::yaml;
use serde_json::{Value, json};

use super::{BuildError, RenderedObject, scalars};
use crate::path::split;
use crate::queue::{SMALL, UNPACKING};
use crate::source::Source;

/// The total size of the files that one rendering can read.
const MAX_SIZE: usize = 64 << 20;
/// The file that marks a directory as a Helm chart.
const CHART: &str = "Chart.yaml";
/// The start of a pointer file, which replaces a file in Git LFS.
const LFS: &[u8] = b"version https://git-lfs.github.com/";
/// Marks an object that is for tools and not for a cluster, unless its value is `false`.
const LOCAL: &str = "config.kubernetes.io/local-config";
/// Annotations that tools use between each other and that are not for a cluster.
const BETWEEN_TOOLS: [&str; 7] = [
    "config.k8s.io/id",
    "config.kubernetes.io/index",
    "config.kubernetes.io/path",
    "config.kubernetes.io/origin",
    "internal.config.kubernetes.io/id",
    "internal.config.kubernetes.io/index",
    "internal.config.kubernetes.io/path",
];

/// Reads the objects of `files`, in order.
pub(super) fn read(
    source: &Source,
    files: &[(String, ObjectId)],
    owner: &str,
) -> Result<Vec<RenderedObject>, BuildError> {
    let mut objects = Vec::new();
    let mut size = 0;
    let mut memory = yaml::Memory::default();
    let mut permit = None;
    for (file, id) in files {
        let text = text(file, &source.read(file, *id)?)?;
        size += text.len();
        if size > MAX_SIZE {
            let reason = format!("all files together are larger than {} MiB", MAX_SIZE >> 20);
            return Err(BuildError::invalid(file, 0, reason));
        }
        // Tools keep their settings in dotfiles. Flux reads these too, and fails if they contain no
        // object.
        if is_hidden(file) && !text.contains("apiVersion") {
            continue;
        }
        if size > SMALL {
            permit.get_or_insert_with(|| UNPACKING.acquire(owner));
        }
        for it in parse(file, &text)? {
            memory.add(&it.value).map_err(|reason| BuildError::invalid(file, it.line, reason))?;
            objects.push(it);
        }
    }
    Ok(objects)
}

fn is_hidden(file: &str) -> bool {
    file.split('/').any(|it| it.starts_with('.'))
}

/// Decodes a file in UTF-8 or UTF-16.
pub(super) fn text(file: &str, bytes: &[u8]) -> Result<String, BuildError> {
    refuse_pointer(file, bytes)?;
    let text =
        yaml::decode_text(bytes).map_err(|it| BuildError::invalid(file, it.line, it.reason))?;
    Ok(text.into_owned())
}

/// Refuses a pointer file of Git LFS.
pub(super) fn refuse_pointer(file: &str, content: &[u8]) -> Result<(), BuildError> {
    if content.starts_with(LFS) {
        let reason = "its content is in Git LFS, which is not supported";
        return Err(BuildError::invalid(file, 0, reason));
    }
    Ok(())
}

/// Reads the objects of one file, without those for tools.
fn parse(file: &str, text: &str) -> Result<Vec<RenderedObject>, BuildError> {
    parse_as(file, text, yaml::Reading::Kustomize)
}

/// Reads the objects that Helm has rendered. `file` names them in errors.
pub(super) fn of_chart(
    file: &str,
    text: &str,
    owner: &str,
) -> Result<Vec<RenderedObject>, BuildError> {
    if text.len() > MAX_SIZE {
        return Err(BuildError::invalid(
            file,
            0,
            format!("it is larger than {} MiB", MAX_SIZE >> 20),
        ));
    }
    let _permit = (text.len() > SMALL).then(|| UNPACKING.acquire(owner));
    parse_as(file, text, yaml::Reading::ChartOutput)
}

fn parse_as(
    file: &str,
    text: &str,
    reading: yaml::Reading,
) -> Result<Vec<RenderedObject>, BuildError> {
    let found = scalars::objects_as(text, reading).map_err(|error| invalid(file, &error))?;
    let object = |document: yaml::Document| RenderedObject {
        value: document.value,
        file: file.to_owned(),
        line: document.line,
    };
    Ok(found.into_iter().map(object).filter_map(for_cluster).collect())
}

/// Removes the annotations for tools from an object. Returns `None` if the whole object is for
/// tools.
fn for_cluster(mut object: RenderedObject) -> Option<RenderedObject> {
    let metadata = object.value.get_mut("metadata").and_then(Value::as_object_mut);
    let Some(metadata) = metadata else { return Some(object) };
    if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
        if annotations.get(LOCAL).is_some_and(|it| it != "false") {
            return None;
        }
        annotations.retain(|key, _| !BETWEEN_TOOLS.contains(&key.as_str()));
    }
    if metadata.get("annotations").is_some_and(|it| it.is_null() || *it == json!({})) {
        metadata.remove("annotations");
    }
    Some(object)
}

/// Converts an error of the YAML reader. Adds advice if the file is probably not a manifest.
pub(super) fn invalid(file: &str, error: &yaml::Error) -> BuildError {
    let mut reason = error.reason.clone();
    let (_, name) = split(file);
    if name == CHART {
        "it belongs to a Helm chart; move the chart out of the path, and install it with a \
         HelmRelease"
            .clone_into(&mut reason);
    } else if reason.contains("apiVersion is missing") || reason.contains("kind is missing") {
        reason.push_str("; if this is not a Kubernetes object, add the file to .sourceignore");
    }
    BuildError::invalid(file, error.line, reason)
}
