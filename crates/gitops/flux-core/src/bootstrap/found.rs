//! Finds the definitions of a root and of its source among its rendered objects.

use kogge_api::{
    flux::{INSTANCE_OF, Instance, Kustomization},
    kind::KUSTOMIZATION,
};
use kogge_engine::cache::Cache;
use kogge_git::RenderedObject;
use kogge_model::{
    ObjectKey,
    json::is_set,
    object::{self, text},
};
use kogge_owners::lineage::key_on;
use kogge_sync::{canonical, inventory};
use serde_json::{Map, Value, json};

use super::Variant;

/// The name of the Kustomization that `flux bootstrap` writes.
const BOOTSTRAP: &str = "flux-system";

/// The fields of a root that only its parent sets.
const FIXED: [&str; 5] = ["sourceRef", "path", "interval", "suspend", "kubeConfig"];

/// One of the two objects may be null.
#[derive(Clone)]
pub struct Found {
    pub kustomization: Value,
    pub source: Value,
    /// A hash of both specs before variables and patches.
    pub digest: String,
}

/// The rendered objects that define the writer or its source. The objects on the hub take their place.
pub fn own_keys(
    cache: &Cache,
    objects: &[RenderedObject],
    writer: &Kustomization,
    source: &ObjectKey,
) -> Vec<ObjectKey> {
    // All Applications of Argo CD in one repository have the same source, and no path.
    if writer.spec.rest.contains_key("application") {
        return Vec::new();
    }
    let all = || objects.iter().map(|it| &it.value).filter(|it| !kogge_api::argo::runs_either(it));
    let has_repository = |definition: &Value| {
        let named = named_source(definition, source);
        let in_git = all()
            .find(|it| ObjectKey::of(it) == named)
            .cloned()
            .or_else(|| cache.unmanaged(&named));
        let stored = cache.unmanaged(source).and_then(|it| repository(&it));
        stored.is_some() && in_git.and_then(|it| repository(&it)) == stored
    };
    let is_renamed = |it: &Value| may_be_renamed(it, writer) && has_repository(it);
    let mut keys: Vec<_> =
        all().filter(|it| is_own(it, writer, source)).map(ObjectKey::of).collect();
    if !keys.iter().any(|it| KUSTOMIZATION.matches(it)) {
        keys.extend(all().find(|it| is_renamed(it)).map(ObjectKey::of));
    }
    keys
}

/// Whether a Kustomization of another name has the directory of a root. One that runs as a nested
/// instance stays one, or its objects would be pruned.
fn may_be_renamed(object: &Value, writer: &Kustomization) -> bool {
    let runs =
        |own: Instance<'_>| inventory::has(writer, &key_on(own.cluster, &ObjectKey::of(object)));
    object["kind"] == KUSTOMIZATION.name
        && writer.metadata.annotations.contains_key(INSTANCE_OF)
        && object["spec"]["kubeConfig"].is_null()
        && has_path(object, writer)
        && !Instance::of_metadata(&writer.metadata).is_some_and(runs)
}

/// The owner and the name in the URL of a source, which are equal for SSH and HTTPS.
fn repository(source: &Value) -> Option<Vec<String>> {
    let url = source["spec"]["url"].as_str()?.trim_end_matches('/').trim_end_matches(".git");
    // Azure DevOps has this segment only for HTTPS.
    Some(url.rsplit('/').filter(|it| *it != "_git").take(2).map(str::to_lowercase).collect())
}

/// The source of a Kustomization in Git, with the kind of the hub's `source`.
fn named_source(definition: &Value, source: &ObjectKey) -> ObjectKey {
    let reference = &definition["spec"]["sourceRef"];
    let namespace = reference["namespace"].as_str().unwrap_or(object::namespace(definition));
    ObjectKey::new(&source.group, &source.kind, namespace, text(reference, "/name"))
}

fn is_own(object: &Value, writer: &Kustomization, source: &ObjectKey) -> bool {
    let key = ObjectKey::of(object);
    if KUSTOMIZATION.matches(&key) {
        let is_writer = key.namespace == writer.metadata.namespace
            && key.name == Instance::plain_name(&writer.metadata);
        return is_writer || key.name == BOOTSTRAP && has_path(object, writer);
    }
    let is_origin = |it: Variant| it.origin == key && it.key() == *source;
    key == *source
        || key.kind == source.kind && Variant::of_metadata(&writer.metadata).is_some_and(is_origin)
}

fn has_path(object: &Value, writer: &Kustomization) -> bool {
    let is_name = |it: &&str| !matches!(*it, "" | ".");
    let in_git = text(object, "/spec/path").split('/').filter(is_name);
    in_git.eq(writer.spec.path.split('/').filter(is_name))
}

impl Found {
    /// `source` is the key of the source that the parent of `root` names.
    pub fn among(
        cache: &Cache,
        objects: &[RenderedObject],
        root: &Kustomization,
        source: &ObjectKey,
    ) -> Option<Self> {
        let all = || objects.iter().map(|it| &it.value);
        let defined = own_keys(cache, objects, root, source);
        let own = all()
            .find(|it| it["kind"] == KUSTOMIZATION.name && defined.contains(&ObjectKey::of(it)));
        let named = own.map(|it| named_source(it, source));
        let mut keys = named.iter().chain([source]);
        let in_git = keys.find_map(|key| all().find(|it| ObjectKey::of(it) == *key));
        own.or(in_git)?;
        let [kustomization, source] = [own, in_git].map(|it| it.cloned().unwrap_or_default());
        let specs = json!([kustomization["spec"], source["spec"]]);
        Some(Self { kustomization, source, digest: canonical::hash(&canonical::bytes(&specs)) })
    }

    /// The fields of the Kustomization that Git may set.
    pub fn fields(&self) -> Map<String, Value> {
        let mut fields = self.kustomization["spec"].as_object().cloned().unwrap_or_default();
        fields.retain(|name, _| !FIXED.contains(&name.as_str()));
        fields
    }

    /// Flux puts the variables of a root into these two objects as well.
    pub fn has_variables(&self) -> bool {
        [&self.kustomization, &self.source].iter().any(|it| it["spec"].to_string().contains("${"))
    }

    /// The fields that differ on the hub, and that Git cannot set.
    pub fn fixed_differences(&self, root: &Kustomization, origin: &Value) -> Vec<String> {
        let in_git = &self.source["spec"];
        let used = Variant::between(origin, in_git)
            .map_or_else(|| origin["spec"].clone(), |it| it.spec(origin));
        let differs = |field: &&str| is_set(&in_git[*field]) && in_git[*field] != used[*field];
        let of_source = ["url", "suspend", "ref", "verify"].into_iter().filter(differs);
        let mut all: Vec<_> = of_source.map(|it| format!("spec.{it} of the source")).collect();
        if !self.kustomization.is_null() && !has_path(&self.kustomization, root) {
            all.push("spec.path".to_owned());
        }
        all
    }

    /// The reason why a root must apply nothing with these settings.
    pub fn refusal(&self, origin: &Value) -> Option<String> {
        let spec = &self.kustomization["spec"];
        if let Some(field) = ["suspend", "kubeConfig"].into_iter().find(|it| is_set(&spec[*it])) {
            return Some(format!("Git sets spec.{field} of the root; remove it there to go on"));
        }
        let lacks_files = is_set(&self.source["spec"]["include"])
            && !is_set(&origin["spec"]["include"])
            && Instance::of(origin).is_none();
        lacks_files.then(|| {
            format!(
                "Git sets spec.include of the root's source; add it to {} on the hub, and create the \
                 included repositories there",
                ObjectKey::of(origin)
            )
        })
    }
}
