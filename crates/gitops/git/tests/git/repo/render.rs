//! Renders small repositories and describes the objects as text.

use kogge_git::{Options, RenderedObject, render};

use super::Fixture;

/// Whether kustomize or kubectl is installed. Otherwise the test counts as skipped.
pub fn has_kustomize() -> bool {
    kogge_testkit::programs::has_one_of(&["kustomize", "kubectl"])
}

/// A repository with one file.
pub fn single(file: &str, content: &str) -> Fixture {
    Fixture::with(&[(file, content)])
}

/// The manifest of an object without content.
pub fn object(kind: &str, name: &str) -> String {
    let version = if kind == "Deployment" { "apps/v1" } else { "v1" };
    format!("apiVersion: {version}\nkind: {kind}\nmetadata:\n  name: {name}\n")
}

/// The names, files and lines of the objects, one object on each line.
pub fn places(objects: &[RenderedObject]) -> String {
    let place = |it: &RenderedObject| format!("{} {}:{}", name(it), it.file, it.line);
    objects.iter().map(place).collect::<Vec<_>>().join("\n")
}

/// The sorted names of the objects, one on each line.
pub fn names(objects: &[RenderedObject]) -> String {
    let mut names: Vec<String> = objects.iter().map(name).collect();
    names.sort();
    names.join("\n")
}

fn name(object: &RenderedObject) -> String {
    let text = |pointer| object.value.pointer(pointer).and_then(serde_json::Value::as_str);
    let namespace = text("/metadata/namespace").map(|it| format!("{it}/")).unwrap_or_default();
    let [kind, name] = ["/kind", "/metadata/name"].map(|it| text(it).unwrap_or("?"));
    format!("{kind} {namespace}{name}")
}

/// Commits all changes and renders `path`.
#[track_caller]
pub fn rendered(fixture: &Fixture, path: &str, options: &Options) -> Vec<RenderedObject> {
    fixture.commit();
    render(&fixture.tree(path), options).unwrap()
}

/// Commits all changes and returns the error of rendering `path`.
#[track_caller]
pub fn refused(fixture: &Fixture, path: &str, options: &Options) -> String {
    fixture.commit();
    render(&fixture.tree(path), options).unwrap_err().to_string()
}
