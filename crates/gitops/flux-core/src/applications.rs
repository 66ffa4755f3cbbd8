//! Finds the AppProject of an Application of Argo CD, and checks the Application by it.

use kogge_api::{
    ObjectMeta,
    argo::{
        APPLICATION, APPLICATION_SET, Definition, IN_CLUSTER, IN_CLUSTER_NAME, IN_CLUSTER_SERVER,
        PROJECT, runs_set,
    },
    flux::{Instance, Kustomization},
};
use kogge_argo::{
    project::{self, Project, Refusal, Target},
    set::convert::set_name,
    support,
};
use kogge_engine::cache::Cache;
use kogge_fetch::Access;
use kogge_model::{ObjectKey, object, well_known::RBAC_GROUP};
use kogge_owners::{kinds, lineage::key_on, owner::is_owner};
use kogge_placement::destination::aliases;
use serde_json::Value;

use crate::{context::Context, destination::Destination};

/// A project from the same cluster's results comes before one that a user has written. An Application that a
/// user has written also has the projects from Git.
pub fn project_of(
    cache: &Cache,
    namespace: &str,
    definition: &Definition,
) -> Result<Project, Refusal> {
    let name = project::name_of(&definition.spec);
    let plain = PROJECT.key(namespace, name);
    let stored = cache.unmanaged(&key_on(&definition.stored_on, &plain));
    let from_git = || {
        let all = cache.with_prefix(&key_on("", &plain), |_| true).into_iter();
        let is_it = |project: &Value| {
            Instance::of(project)
                .is_some_and(|it| key_on(it.cluster, &plain).name == object::name(project))
        };
        all.map(|it| it.unmanaged()).find(is_it).filter(|_| definition.stored_on.is_empty())
    };
    Project::read(name, stored.or_else(|| cache.unmanaged(&plain)).or_else(from_git).as_ref())
}

/// Says for an object whether the deletion of an instance leaves it alone. As in Argo CD, that holds for CRDs
/// and for what the project forbids.
pub fn spared(hub: &Context, instance: &Kustomization) -> impl Fn(&ObjectKey) -> bool + use<> {
    let Kustomization { metadata, spec, .. } = instance;
    let limits = spec.application().ok().flatten().and_then(|definition| {
        let project = project_of(&hub.cache, &metadata.namespace, &definition).ok()?;
        Some(Limits { project, target: target(hub, &definition, metadata) })
    });
    move |key| {
        let forbids = |it: &Limits| it.project.check_object(key, &it.target).is_err();
        key.is_definition() || limits.as_ref().is_some_and(forbids)
    }
}

/// Whether somebody removes the Applications as a whole, by their namespace. That must not empty the clusters.
pub fn are_uninstalled(cache: &Cache, namespace: &str) -> bool {
    cache.get(&ObjectKey::new("", "Namespace", "", namespace)).is_some_and(|it| it.is_deleting())
}

/// The limits of one instance.
pub struct Limits {
    project: Project,
    target: Target,
}

impl Limits {
    /// Checks all that needs no render. `None` for a Kustomization that runs no Application.
    pub fn of(hub: &Context, instance: &Kustomization) -> Result<Option<Self>, Refusal> {
        let Kustomization { metadata, spec, .. } = instance;
        let invalid =
            |error: kogge_api::flux::InvalidField| Refusal::Unsupported(error.to_string());
        let Some(definition) = spec.application().map_err(invalid)? else { return Ok(None) };
        let mut references = vec![spec.source_ref.clone()];
        references.extend(spec.further_sources().map_err(invalid)?);
        support::check(&definition.spec, &references)?;
        let project = project_of(&hub.cache, &metadata.namespace, &definition)?;
        let target = target(hub, &definition, metadata);
        project.check(Instance::plain_name(metadata), &definition.spec, &target)?;
        Ok(Some(Self { project, target }))
    }

    /// Checks one object by the project alone. The key has a namespace only if its kind has one.
    pub fn check_key(&self, key: &ObjectKey) -> Result<(), Refusal> {
        self.project.check_object(key, &self.target)
    }

    /// Checks the objects of a run. An unknown kind has the scope of its CRD among them.
    pub async fn check(&self, to: &Destination, objects: &[&Value]) -> Result<(), Refusal> {
        for value in objects {
            let mut key = ObjectKey::of(value);
            let defines = |it: &&&Value| {
                it["spec"]["group"] == key.group && it["spec"]["names"]["kind"] == key.kind
            };
            let is_global = match to.resource_of(&key).await {
                Ok(Some(resource)) => !resource.namespaced,
                Ok(None) => {
                    objects.iter().find(defines).is_some_and(|it| it["spec"]["scope"] == "Cluster")
                }
                Err(error) => return Err(Refusal::Denied(format!("{key}: {}", error.fault))),
            };
            if is_global {
                key.namespace.clear();
            } else if key.namespace.is_empty() {
                "default".clone_into(&mut key.namespace);
            }
            if Definition::of(value).is_some() {
                key = APPLICATION.key(&key.namespace, object::name(value));
            } else if let Some(name) = set_name(&key.name).filter(|_| runs_set(value)) {
                key = APPLICATION_SET.key(&key.namespace, name);
            }
            self.project.check_object(&key, &self.target)?;
            self.check_child(to, &key)?;
        }
        Ok(())
    }

    /// An owner in a trusted namespace has all rights, so only a project that could give those may bring
    /// one. As in Argo CD, the right to write to the Application's own namespace counts as such.
    fn check_child(&self, to: &Destination, key: &ObjectKey) -> Result<(), Refusal> {
        let is_argos = kinds::is_argos(key);
        let is_free = is_argos && key.namespace == to.owner().namespace
            || !(is_argos || is_owner(key))
            || to.hub.tenants.access(&key.namespace) != Access::Machine;
        let binding = ObjectKey::new(RBAC_GROUP, "ClusterRoleBinding", "", "any");
        if is_free || self.project.check_object(&binding, &self.target).is_ok() {
            return Ok(());
        }
        Err(Refusal::Denied(format!(
            "{key} would have all rights, since the hub trusts its namespace; only an AppProject \
             that allows ClusterRoleBindings may bring it"
        )))
    }
}

/// The name and the URL that Argo CD would have for the cluster of an instance, and all others that it has.
fn target(hub: &Context, definition: &Definition, instance: &ObjectMeta) -> Target {
    let cluster = Instance::of_metadata(instance).map_or("", |it| it.cluster);
    let destination = &definition.spec.destination;
    let given = [destination.cluster()];
    let given = if destination.is_in_cluster() { &IN_CLUSTER[..] } else { &given[..] };
    let fleet = hub.fleet.all_clusters();
    let found = fleet.iter().find(|it| it.name == cluster);
    let known = found.into_iter().flat_map(|it| aliases(it).chain([it.endpoint.as_str()]));
    let mut known: Vec<&str> = given.iter().copied().chain(known).chain([cluster]).collect();
    if known.contains(&IN_CLUSTER_NAME) || known.contains(&IN_CLUSTER_SERVER) {
        known.extend(IN_CLUSTER);
    }
    known.retain(|it| !it.is_empty());
    let first = |is_url: bool| {
        let fitting = known.iter().find(|it| it.contains("://") == is_url);
        fitting.map_or(cluster, |it| it).to_owned()
    };
    Target {
        name: first(false),
        server: first(true),
        namespace: destination.namespace.clone(),
        aliases: known.iter().map(|it| (*it).to_owned()).collect(),
    }
}
