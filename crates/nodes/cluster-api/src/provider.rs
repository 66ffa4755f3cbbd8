//! Observes the groups on the management cluster, and applies the plans for them.

use std::{collections::BTreeMap, time::Duration};

use async_trait::async_trait;
use kogge_client::Client;
use kogge_model::{Resource, labels_of, names, object};
use kogge_provider::{Error, ErrorKind, Group, Listing, Provider};
use serde_json::Value;
use tokio::time::timeout;

use crate::{
    decide::{self, Plan, Request, changed},
    group::{self, DEPLOYMENT, INFRASTRUCTURE, POOL, SET},
    machines::{Machine, Members, OWN_MARK, Set},
    management::{API_GROUP, Management, Scaled},
    selection::{self, Selection},
};

const CLUSTER_LABEL: &str = "cluster.x-k8s.io/cluster-name";
const POOL_LABEL: &str = "cluster.x-k8s.io/pool-name";

/// The number of writes of a size that may meet a write of the status, in one call.
const SCALE_TRIES: usize = 10;

/// The time limit for an infrastructure template. Its provider's conversion webhook may hang.
const TEMPLATE_TIME: Duration = Duration::from_secs(5);

/// The MachineDeployments, MachineSets and MachinePools of one cluster.
pub struct ClusterApi {
    management: Management,
    selection: Selection,
}

impl ClusterApi {
    /// `discovery` has the values of cluster-autoscaler's flag `--node-group-auto-discovery`, such as
    /// `clusterapi:namespace=NAME,clusterName=NAME,LABEL=VALUE`. Without a value all groups are
    /// selected. Fails if a value is wrong, and sends no request.
    pub fn new(management: Client, discovery: &[String]) -> Result<Self, Error> {
        Ok(Self {
            management: Management::new(management),
            selection: Selection::parse(discovery)?,
        })
    }

    /// Returns the selected groups, and all MachineSets of their namespaces.
    async fn groups(&self) -> Result<(Vec<Value>, Vec<Set>), Error> {
        let mut resources =
            vec![self.management.resource(DEPLOYMENT).await?, self.management.resource(SET).await?];
        resources.extend(self.management.find(API_GROUP, POOL).await?);
        let mut groups = Vec::new();
        let mut sets = Vec::new();
        for namespace in self.selection.namespaces() {
            for resource in &resources {
                let each = |object: Value| {
                    sets.extend((resource.kind == SET).then(|| Set::read(&object)));
                    if group::is_autoscaled(&object) && self.selection.matches(&object) {
                        groups.push(object);
                    }
                };
                self.management.list(resource, namespace, "", each).await?;
            }
        }
        Ok((groups, sets))
    }

    async fn read_all<T>(
        &self,
        kind: &str,
        namespace: &str,
        selector: &str,
        read: fn(&Value) -> T,
    ) -> Result<Vec<T>, Error> {
        let resource = self.management.resource(kind).await?;
        let mut all = Vec::new();
        self.management.list(&resource, namespace, selector, |it| all.push(read(&it))).await?;
        Ok(all)
    }

    async fn machines(&self, namespace: &str, selector: &str) -> Result<Vec<Machine>, Error> {
        self.read_all("Machine", namespace, selector, Machine::read).await
    }

    /// Returns the status of an infrastructure template. Only v1beta1 refers to it with a version.
    async fn infrastructure(&self, namespace: &str, reference: &Value) -> Result<Value, Error> {
        if reference.is_null() {
            return Ok(Value::Null);
        }
        let [api_version, kind, name] =
            ["/apiVersion", "/kind", "/name"].map(|field| object::text(reference, field));
        let api_group = reference["apiGroup"].as_str().unwrap_or(object::group_of(api_version));
        let Some(resource) = self.management.find(api_group, kind).await? else {
            let message = format!("the management cluster serves no {kind} of {api_group}");
            return Err(Error::new(ErrorKind::NotFound, message));
        };
        let template =
            timeout(TEMPLATE_TIME, self.management.get(&resource, namespace, name)).await;
        let late = |_| {
            let message = format!("could not get the {kind} {name} in time; check its provider");
            Error::new(ErrorKind::Unavailable, message)
        };
        Ok(template.map_err(late)??["status"].take())
    }

    async fn resize(&self, request: &Request<'_>) -> Result<(), Error> {
        let parts: Vec<&str> = request.listed.id.split('/').collect();
        let [kind @ (DEPLOYMENT | SET | POOL), namespace, name] = parts[..] else {
            return Err(Error::new(ErrorKind::NotFound, "Cluster API has no such group"));
        };
        let resource = self.management.resource(kind).await?;
        let object = self.management.get(&resource, namespace, name).await?;
        // In this order each Machine has its MachineSet.
        let machines = self.machines(namespace, &machine_selector(&object)).await?;
        let sets = match kind {
            DEPLOYMENT => self.read_all(SET, namespace, "", Set::read).await?,
            _ => Vec::new(),
        };
        let plan = decide::decide(request, &object, &Members::of(&object, &sets, &machines))?;
        self.apply(&resource, &object, &plan).await
    }

    async fn apply(
        &self,
        resource: &Resource,
        object: &Value,
        plan: &Plan<'_>,
    ) -> Result<(), Error> {
        let namespace = object::namespace(object);
        for machine in &plan.unmark {
            self.management.mark(namespace, machine, None).await?;
        }
        if let Some(machine) = plan.mark {
            self.management.mark(namespace, machine, Some(OWN_MARK)).await?;
        }
        // The mark stays if the outcome is unknown. A lower size without it would end any Machine.
        if let Some(size) = plan.size
            && let Err(error) = self.scale(resource, object, size).await?
        {
            if let Some(machine) = plan.mark {
                // A later plan removes the mark if this fails.
                _ = self.management.mark(namespace, machine, None).await;
            }
            return Err(error);
        }
        for machine in &plan.delete {
            self.management.delete(namespace, machine).await?;
        }
        Ok(())
    }

    /// Scales a group whose spec is still that of `planned`. The inner error has had no effect.
    async fn scale(
        &self,
        resource: &Resource,
        planned: &Value,
        size: u32,
    ) -> Result<Result<(), Error>, Error> {
        let version = |read: &Value| {
            let generation = object::count(read, "/metadata/generation");
            (object::uid(read).to_owned(), generation, group::obstacle(read))
        };
        let namespace = object::namespace(planned);
        let name = object::name(planned);
        // Each write of the status changes the resourceVersion, and Cluster API writes it often.
        for _ in 0..SCALE_TRIES {
            let live = match self.management.get(resource, namespace, name).await {
                Ok(live) if version(&live) == version(planned) => live,
                Ok(_) => break,
                Err(error) => return Ok(Err(error)),
            };
            match self.management.scale(resource, &live, size).await? {
                Scaled::Done => return Ok(Ok(())),
                Scaled::Conflict => {}
                Scaled::Refused(error) => return Ok(Err(error)),
            }
        }
        Ok(Err(changed()))
    }
}

/// Returns a label selector for the Machines of a group, which may select others too.
fn machine_selector(group: &Value) -> String {
    let mut labels = labels_of(object::at(group, "/spec/selector/matchLabels"));
    labels.insert(CLUSTER_LABEL.to_owned(), selection::cluster_of(group).to_owned());
    let terms = labels.iter().map(|(key, value)| format!("{key}={value}"));
    // The label has a hash in place of a long name.
    let pool = (group["kind"] == POOL).then(|| match object::name(group) {
        name if names::label_value(name).is_ok() => format!("{POOL_LABEL}={name}"),
        _ => POOL_LABEL.to_owned(),
    });
    terms.chain(pool).collect::<Vec<_>>().join(",")
}

#[async_trait]
impl Provider for ClusterApi {
    fn name(&self) -> &'static str {
        "cluster-api"
    }

    async fn list(&self) -> Result<Listing, Error> {
        let (groups, sets) = self.groups().await?;
        let mut listing = Listing::new();
        let Some((namespace, cluster)) = selection::only_cluster(&groups)? else {
            return Ok(listing);
        };
        // If the cluster has too many Machines for one list, each group gets a list of its own.
        let shared = match self.machines(namespace, &format!("{CLUSTER_LABEL}={cluster}")).await {
            Err(error) if error.kind == ErrorKind::Invalid => None,
            machines => Some(machines?),
        };
        let mut templates = BTreeMap::new();
        for object in &groups {
            let reference = object::at(object, INFRASTRUCTURE);
            let key = reference.to_string();
            if !templates.contains_key(&key) {
                templates.insert(key.clone(), self.infrastructure(namespace, reference).await);
            }
            let describe = |machines: &[Machine]| {
                let members = Members::of(object, &sets, machines);
                group::describe(object, &members, templates[&key].as_ref())
            };
            let group = match &shared {
                Some(machines) => describe(machines),
                None => self
                    .machines(namespace, &machine_selector(object))
                    .await
                    .and_then(|it| describe(&it)),
            };
            listing.insert(group::id(object), group);
        }
        Ok(listing)
    }

    async fn set_size(&self, group: &Group, size: u32) -> Result<(), Error> {
        self.resize(&Request { listed: group, size, instance: None }).await
    }

    async fn remove(&self, group: &Group, instance: &str, size: u32) -> Result<(), Error> {
        self.resize(&Request { listed: group, size, instance: Some(instance) }).await
    }
}
