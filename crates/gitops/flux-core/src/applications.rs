//! Finds the AppProject of an Application of Argo CD, and checks the Application by it.

use kogge_api::{
    argo::{APPLICATION, Definition, IN_CLUSTER, PROJECT},
    flux::{Instance, Kustomization},
};
use kogge_argo::{
    project::{self, Project, Refusal, Target},
    support,
};
use kogge_engine::cache::Cache;
use kogge_fetch::Access;
use kogge_model::{ObjectKey, object, well_known::RBAC_GROUP};
use kogge_owners::{lineage::key_on, owner::is_owner};
use kogge_placement::destination::aliases;
use serde_json::Value;

use crate::{context::Context, destination::Destination};

/// A project from the same cluster's results comes before one that a user has written.
pub fn project_of(
    cache: &Cache,
    namespace: &str,
    definition: &Definition,
) -> Result<Project, Refusal> {
    let name = project::name_of(&definition.spec);
    let plain = PROJECT.key(namespace, name);
    let stored = cache.unmanaged(&key_on(&definition.stored_on, &plain));
    Project::read(name, stored.or_else(|| cache.unmanaged(&plain)).as_ref())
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
        let cluster = Instance::of_metadata(metadata).map_or("", |it| it.cluster);
        let target = target(hub, &definition, cluster);
        project.check(Instance::plain_name(metadata), &definition.spec, &target)?;
        Ok(Some(Self { project, target }))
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
            }
            self.project.check_object(&key, &self.target)?;
            self.check_child(to, &key)?;
        }
        Ok(())
    }

    /// An owner in a trusted namespace has all rights, so only a project that could give those may bring
    /// one. As in Argo CD, the right to write to the Application's own namespace counts as such.
    fn check_child(&self, to: &Destination, key: &ObjectKey) -> Result<(), Refusal> {
        let is_argos = APPLICATION.matches(key) || PROJECT.matches(key);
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

/// The name and the URL that Argo CD would have for a cluster.
fn target(hub: &Context, definition: &Definition, cluster: &str) -> Target {
    let destination = &definition.spec.destination;
    let namespace = destination.namespace.clone();
    if destination.is_in_cluster() {
        let [name, server] = IN_CLUSTER.map(str::to_owned);
        return Target { name, server, namespace };
    }
    let fleet = hub.fleet.all_clusters();
    let found = fleet.iter().find(|it| it.name == cluster);
    let known = found.into_iter().flat_map(|it| aliases(it).chain([it.endpoint.as_str()]));
    let known: Vec<&str> = [destination.cluster()].into_iter().chain(known).collect();
    let first = |is_url: bool| {
        let fitting = known.iter().find(|it| !it.is_empty() && it.contains("://") == is_url);
        fitting.map_or(cluster, |it| it).to_owned()
    };
    Target { name: first(false), server: first(true), namespace }
}
