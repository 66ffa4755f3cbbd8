//! Checks the rendered objects of a source, and suspends its part if kogge would treat them differently.
//!
//! For a source that cannot be rendered, the report has a note, and only the text of its files is searched.

use kogge_api::{
    argo::{self, ApplicationSpec, Definition},
    kind::HELM_RELEASE,
};
use kogge_argo::sync::{Options, Role, is_marked};
use kogge_argo_render::installation;
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    text::list,
    yaml::{self, Document, Reading},
};
use serde_json::{Value, json};

use super::{
    app::{Context, Part},
    fields::Fields,
    render::Rendered,
    source::Origin,
    variables,
};

pub const STARTS_ARGO_CD: &str = "it would start Argo CD again, beside kogge";
const MOVES_OBJECTS: &str = "targetNamespace would put objects into another namespace";
const HAS_HOOKS: &str = "Argo CD's hooks would run at once, as ordinary objects";
const HAS_HELM_CHARTS: &str = "a Kustomization cannot build helmCharts; use a HelmRelease";
const HAS_APPLICATIONS: &str = "its path contains Applications; import these instead";
const LACKS_NAME: &str = "an object has generateName, and a Kustomization needs a name";

const HOOK: &str = "argocd.argoproj.io/hook";
/// The annotations that only Argo CD acts on.
const ANNOTATIONS: [&str; 4] = [
    HOOK,
    "argocd.argoproj.io/sync-wave",
    "argocd.argoproj.io/sync-options",
    "argocd.argoproj.io/compare-options",
];

/// A note names up to this many objects.
const MOST_NAMED: usize = 5;

/// Renders the source `written` of an Application.
pub fn render(written: &Value, app: &Context<'_>) -> Rendered {
    let mut sources = vec![written.clone()];
    let is_used = |name: &str| {
        written["ref"] != name && written["helm"].to_string().contains(&format!("${name}/"))
    };
    for other in items(app.object, "/spec/sources") {
        if other["ref"].as_str().is_some_and(is_used) {
            sources.push(json!({"ref": other["ref"], "repoURL": other["repoURL"]}));
        }
    }
    // In a list, a source without a path would have no content.
    if text(written, "/path").is_empty() && text(written, "/chart").is_empty() {
        sources[0]["path"] = ".".into();
    }
    let spec = json!({"project": text(app.object, "/spec/project"), "sources": sources,
        "destination": {"namespace": app.namespace}});
    if variables::is_in(&spec.to_string()) {
        return Rendered::failed("its source or its namespace depends on the cluster");
    }
    let name = variables::replace_words(&app.name, |_| Some("cluster".to_owned()));
    match serde_json::from_value::<ApplicationSpec>(spec) {
        Ok(spec) => (app.input.render)(&name, &spec),
        Err(_) => Rendered::failed("a field of its source has the wrong type"),
    }
}

/// The source under check, with the part that it has become.
pub struct Check<'a> {
    pub source: &'a mut Fields,
    pub part: &'a mut Part,
}

impl Check<'_> {
    /// `destination` is the namespace of the Application's destination.
    pub fn run(&mut self, rendered: &Rendered, origin: &Origin<'_>, destination: &str) {
        if rendered.has_helm_charts {
            self.part.obstacles.insert(HAS_HELM_CHARTS);
        }
        if let Some(why) = &rendered.failure {
            let note = format!(
                "was not judged, so check its namespaces and hooks, and whether it installs \
                 Argo CD ({why})"
            );
            self.source.note("", &note);
            self.search_text(origin);
        } else {
            self.check_namespaces(&rendered.objects, destination);
            self.check_objects(&rendered.objects);
        }
    }

    /// A Kustomization moves all objects, and renames Namespaces. Helm moves no object, but its
    /// default is the namespace of the release, whereas Argo CD's is that of the destination.
    fn check_namespaces(&mut self, objects: &[Value], destination: &str) {
        let Some(target) = self.part.spec["targetNamespace"].as_str() else { return };
        let is_release = self.part.kind == HELM_RELEASE.name;
        let moves = |object: &&Value| {
            let key = ObjectKey::of(object);
            let own = if key.is_namespace() && !is_release { &key.name } else { &key.namespace };
            !own.is_empty() && own != target && (!is_release || own == destination)
        };
        let Some(moved) = named(objects.iter().filter(moves)) else { return };
        let note = if is_release {
            format!("{moved} would move to {target}, unless the chart names their namespace")
        } else {
            format!(
                "{moved} would move to {target}; name the namespace in each manifest, and remove \
                 targetNamespace"
            )
        };
        self.source.note("", &note);
        self.part.obstacles.insert(MOVES_OBJECTS);
    }

    fn check_objects(&mut self, objects: &[Value]) {
        for name in ANNOTATIONS {
            if objects.iter().any(|it| object::annotation(it, name).is_some()) {
                self.note_annotation(name);
            }
        }
        let is_release = self.part.kind == HELM_RELEASE.name;
        let is_lost = |it: &&Value| is_marked(it) && !(is_release && is_same_hook_in_helm(it));
        if let Some(hooks) = named(objects.iter().filter(is_lost)) {
            self.source.note("", &format!("has the hooks {hooks}"));
            self.part.obstacles.insert(HAS_HOOKS);
        }
        if objects.iter().any(is_application) {
            self.part.obstacles.insert(HAS_APPLICATIONS);
        }
        if !is_release && objects.iter().any(|it| object::name(it).is_empty()) {
            self.part.obstacles.insert(LACKS_NAME);
        }
        if !installation::held(&Definition::default(), objects.iter()).is_empty() {
            self.part.obstacles.insert(STARTS_ARGO_CD);
        }
    }

    /// Misses the files of a base, and also finds objects that a value turns off.
    fn search_text(&mut self, origin: &Origin<'_>) {
        for (_, text) in origin.files() {
            for name in ANNOTATIONS.into_iter().filter(|it| text.contains(it)) {
                self.note_annotation(name);
            }
            if text.contains(HOOK) {
                self.part.obstacles.insert(HAS_HOOKS);
            }
            if text.lines().any(|it| ["kind: Application", "kind: ApplicationSet"].contains(&it)) {
                self.part.obstacles.insert(HAS_APPLICATIONS);
            }
            if has_generated_name(text) {
                self.part.obstacles.insert(LACKS_NAME);
            }
        }
    }

    fn note_annotation(&mut self, name: &str) {
        let is_options = name.ends_with("/sync-options");
        let but = if is_options { ", except for Prune=false and Delete=false" } else { "" };
        self.source.note("path", &format!("the annotation {name} has no effect{but}"));
    }
}

/// Whether Helm, which ignores Argo CD's annotation, runs a hook at the same times as Argo CD.
fn is_same_hook_in_helm(hook: &Value) -> bool {
    let mut for_helm = hook.clone();
    for_helm["metadata"]["annotations"].as_object_mut().map(|it| it.remove(HOOK));
    let role = |object| Role::of(object, &Options::default());
    is_marked(&for_helm) && role(&for_helm) == role(hook)
}

fn is_application(object: &Value) -> bool {
    object::group(object) == argo::GROUP
        && ["Application", "ApplicationSet"].contains(&text(object, "/kind"))
}

/// Lists objects for a note. `None` without any.
fn named<'a>(objects: impl Iterator<Item = &'a Value>) -> Option<String> {
    let name = |object: &Value| {
        let ObjectKey { kind, namespace, name, .. } = ObjectKey::of(object);
        let name = if name.is_empty() { text(object, "/metadata/generateName") } else { &name };
        format!("{kind} {}", format!("{namespace}/{name}").trim_start_matches('/'))
    };
    Some(list(objects.map(name), MOST_NAMED)).filter(|it| !it.is_empty())
}

fn has_generated_name(text: &str) -> bool {
    let lacks_name = |document: &Document| {
        let metadata = &document.value["metadata"];
        metadata["generateName"].is_string() && metadata["name"].is_null()
    };
    text.contains("generateName")
        && yaml::documents(text, Reading::Kustomize).is_ok_and(|all| all.iter().any(lacks_name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_object_without_a_name_has_a_generated_one() {
        assert!(has_generated_name("kind: Service\n---\nmetadata: {generateName: a-}"));
        assert!(!has_generated_name("metadata: {name: a, generateName: a-}"));
        assert!(!has_generated_name("spec: {template: {metadata: {generateName: a-}}}"));
    }
}
