//! Reads all objects of Karmada, and selects those that the hub gets.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    Object,
    fleet::ClusterSpec,
    kind::{BINDING, CLUSTER, WORK},
    read, services,
    work::{BindingSpec, WorkSpec},
};
use kogge_client::{
    Client,
    command_error::{CommandError, Context as _, Result, require},
};
use kogge_model::{ObjectKey, object, well_known};
use kogge_placement::reserved::{PolicyRights, RESERVED};
use kogge_protocol::IDENTITY_PATH;
use serde_json::Value;

use super::marks;
use crate::adopt::{
    Objects,
    cluster::spec,
    copy::Item,
    requests::{all, stored_kinds},
    tool,
};

#[derive(Default)]
pub struct Installation {
    pub clusters: Vec<Value>,
    pub items: Vec<Item>,
    /// The manifests of Karmada's works, by cluster.
    pub sent: BTreeMap<String, Objects>,
    pub notes: BTreeSet<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Selection {
    Copy,
    /// The object is not copied, and the plan names it with this reason.
    Report(&'static str),
    /// The object is a part of Karmada or of its API server.
    Ignore,
}

impl Installation {
    pub async fn read(karmada: &Client) -> Result<Self> {
        let kinds = stored_kinds(karmada)
            .await
            .context("could not reach Karmada's API server, or it is older than Kubernetes 1.30")?;
        let is_hub = karmada.raw(IDENTITY_PATH).await.is_ok();
        require(
            !is_hub && kinds.iter().any(|it| it.group == CLUSTER.group),
            "--karmada-kubeconfig does not lead to Karmada's API server, or its aggregated API \
             server is down; select the context with --karmada-context",
        )?;
        let lists = all(kinds.iter().map(|it| karmada.list(it, "", ""))).await;
        Self::of(lists.context("could not read Karmada's objects")?.into_iter().flatten())
    }

    pub fn of(objects: impl Iterator<Item = Value>) -> Result<Self> {
        let mut installation = Self::default();
        let mut bindings = Objects::new();
        let mut others = Objects::new();
        for it in objects {
            let key = ObjectKey::of(&it);
            match key {
                _ if WORK.matches(&key) => installation.add_work(&it)?,
                _ if object::is_deleting(&it) => {}
                _ if key.group == BINDING.group => {
                    bindings.extend(kogge_engine::bindings::template_of(&it).zip(Some(it)));
                }
                _ if CLUSTER.matches(&key) => installation.clusters.push(it),
                _ => drop(others.insert(key, it)),
            }
        }
        let specs = installation.clusters.iter().map(spec).collect::<Result<Vec<_>>>()?;
        let credentials: BTreeSet<_> = specs.into_iter().flat_map(credentials).collect();
        others.retain(|key, _| !credentials.contains(key) || bindings.contains_key(key));
        for (key, it) in others.iter().filter(|(key, _)| !is_derived(key, &others)) {
            match select(it, bindings.contains_key(key)) {
                Selection::Copy => installation.add_item(it, bindings.get(key))?,
                Selection::Report(why) => {
                    installation.notes.insert(format!("{key} is not copied: {why}"));
                }
                Selection::Ignore => {}
            }
        }
        installation.open_reserved_namespaces();
        Ok(installation)
    }

    fn add_work(&mut self, work: &Value) -> Result<()> {
        if let Some(cluster) = object::namespace(work).strip_prefix("karmada-es-") {
            let work: Object<WorkSpec, Value> = read(work).map_err(CommandError::refused)?;
            let sent = self.sent.entry(cluster.to_owned()).or_default();
            sent.extend(
                work.spec.workload.manifests.into_iter().map(|it| (ObjectKey::of(&it), it)),
            );
        }
        Ok(())
    }

    fn add_item(&mut self, object: &Value, binding: Option<&Value>) -> Result<()> {
        // The binding of a mere dependency has no placement. The hub needs none for it.
        let is_dependency = |it: Object<BindingSpec, Value>| it.spec.placement.is_none();
        let binding = binding.filter(|it| !read(it).is_ok_and(is_dependency));
        let binding = binding.map(kogge_hub::binding_from_karmada).transpose();
        let failed = || format!("could not read the binding of {}", ObjectKey::of(object));
        // A tenant of Karmada could set kogge's annotations that need an administrator on the hub.
        let is_grant = |it: &str| object["kind"] == "Namespace" && tool::is_kogges(it);
        let is_removed = |it: &str| kogge_api::policy::is_record(it) || is_grant(it);
        let mut unmarked = tool::without(object.clone(), is_removed);
        // Karmada places Flux's objects, so the hub must not run them.
        kogge_owners::kinds::leave_to_clusters(&mut unmarked);
        self.items.push(Item::new(&unmarked, binding.with_context(failed)?.as_ref()));
        Ok(())
    }

    /// Karmada reserves no namespace, so the policies in a reserved one are in effect.
    fn open_reserved_namespaces(&mut self) {
        for name in PolicyRights::default().reserved {
            let is_policy = |it: &Item| it.key.namespace == name && it.is_policy();
            let has_policy = self.items.iter().any(is_policy);
            let key = ObjectKey::new("", "Namespace", "", &name);
            if has_policy && let Some(it) = self.items.iter_mut().find(|it| it.key == key) {
                it.object["metadata"]["annotations"][RESERVED] = "false".into();
                self.notes.insert(format!("{key} gets {RESERVED}=false, since it has policies"));
            }
        }
    }
}

/// The Secrets with Karmada's tokens for a cluster. They may be in any namespace.
fn credentials(spec: ClusterSpec) -> impl Iterator<Item = ObjectKey> {
    let references = [spec.secret_ref, spec.impersonator_secret_ref].into_iter().flatten();
    references.map(|it| ObjectKey::new("", "Secret", &it.namespace.unwrap_or_default(), &it.name))
}

/// Whether Karmada has created this Service for a ServiceImport. The hub computes its own.
fn is_derived(key: &ObjectKey, all: &Objects) -> bool {
    let import = |name| ObjectKey::new(services::GROUP, "ServiceImport", &key.namespace, name);
    let name = key.name.strip_prefix("derived-").filter(|_| key.kind == "Service");
    name.is_some_and(|it| all.contains_key(&import(it)))
}

/// `is_bound`: Karmada has a binding for the object.
pub fn select(stored: &Value, is_bound: bool) -> Selection {
    let key = ObjectKey::of(stored);
    let kind = key.kind.as_str();
    let namespace = if key.is_namespace() { &key.name } else { &key.namespace };
    let is_own_namespace = ["karmada-system", "karmada-cluster", well_known::SYSTEM_NAMESPACE]
        .contains(&namespace.as_str())
        || ["karmada-es-", "kube-"].iter().any(|prefix| namespace.starts_with(prefix));
    let is_release = key.group.is_empty() && key.name.starts_with(well_known::HELM_REVISION_PREFIX);
    let defines_own_kind =
        [".karmada.io", ".multicluster.x-k8s.io"].iter().any(|it| key.name.ends_with(it));
    match kind {
        _ if is_own_namespace || marks::is_imported_slice(stored) => Selection::Ignore,
        "WorkloadRebalancer" => Selection::Report("it would move its workloads again"),
        _ if key.group.ends_with(".karmada.io") || is_release => Selection::Copy,
        _ if key.group.ends_with(".fluxcd.io")
            && !kogge_engine::bindings::may_be_template(&key) =>
        {
            Selection::Report("the hub would run it instead of placing it")
        }
        _ if !kogge_engine::bindings::may_be_template(&key) => Selection::Ignore,
        _ if is_bound => Selection::Copy,
        _ if marks::is_system(stored) => Selection::Ignore,
        "CustomResourceDefinition" if defines_own_kind => Selection::Ignore,
        // Karmada collects EndpointSlices from the clusters. Its API server creates the others.
        "EndpointSlice"
        | "FlowSchema"
        | "PriorityLevelConfiguration"
        | "IPAddress"
        | "ServiceCIDR" => Selection::Ignore,
        "PriorityClass" if key.name.starts_with("system-") => Selection::Ignore,
        "CustomResourceDefinition" => Selection::Copy,
        _ if namespace.is_empty() => Selection::Report("it has no namespace and no policy"),
        _ => Selection::Copy,
    }
}
