//! The API server to which a Kustomization or a HelmRelease writes: the hub, or one cluster.
//!
//! Rules read objects without waiting. The hub's cache has all of its own. The objects of a cluster must
//! be [loaded](Destination::load) first, and stay for one attempt. The objects of Flux's kinds that
//! an instance applies are on the hub, so each key chooses its server.
//!
//! Reading order: this file, `open` with `kubeconfig`, `admitted` (the gate), `inputs` with
//! `sharing`, `credentials`, `cloud`, `children`, `repair`, `untouched`, `writes`, `abandoned`.

mod abandoned;
mod admitted;
mod children;
mod claims;
pub mod cloud;
mod content;
pub mod credentials;
pub mod inputs;
mod kubeconfig;
mod open;
mod repair;
pub mod sharing;
mod undo;
pub mod untouched;
mod writes;

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use futures::future::join_all;
use kogge_api::{Kind, ObjectMeta, flux::Instance};
use kogge_client::{Client, Error, Fault};
use kogge_content::Goes;
use kogge_engine::cache::{Cache, Object};
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{HELM_RELEASE_NAME, KUSTOMIZATION_NAME},
};
pub use kogge_owners::place::{Place, Writer};
use kogge_owners::{
    kinds,
    tenancy::{Cause, Identity},
};
use kogge_sync::gate::{self, Change, Standing};
use serde_json::Value;

pub use self::{admitted::Admitted, open::Unavailable};
pub use crate::clients::Clients;
use crate::{
    context::{Fleet, Shared},
    reader::Reader,
};

/// The requests of one attempt that are open at the same time.
const AT_ONCE: usize = 8;
/// The time after a deletion in which a cluster must let the hub remove the objects, unless the hub
/// can wait for it.
const GIVE_UP_AFTER: Duration = Duration::from_mins(2);

/// Cheap to clone. Clones share the loaded objects.
#[derive(Clone)]
pub struct Destination {
    pub hub: Shared,
    owner: ObjectKey,
    runs_application: bool,
    pub place: Place,
    pub identity: Identity,
    /// Has the rights of `identity` at the place.
    pub client: Reader,
    /// The reason why all requests would fail.
    pub unavailable: Option<Unavailable>,
    /// The kind of change that a new version of the owner is.
    pub version: Change,
    /// Has the rights of the agent or of the kubeconfig.
    own: Reader,
    /// Writes the instances in the result of an instance.
    nested: Client,
    /// The facts at the start of the attempt, so a freeze lets no attempt end half done.
    standing: Standing,
    pub limits: kogge_placement::tenants::Limits,
    /// The refusal of a new version by a TenantPolicy.
    outside: Option<String>,
    /// The namespaces of the owner's objects. They are gathered only while the cluster has paused ones.
    namespaces: BTreeSet<String>,
    loaded: Cache,
    /// Set by [`Self::check_again`].
    is_check_partial: Arc<AtomicBool>,
}

impl Destination {
    pub async fn open(hub: &Shared, writer: Writer<'_>) -> Self {
        Self::open_with(hub, writer, false).await
    }

    /// Also reads a cluster whose gate is closed, as in a recovery. It still admits no write there.
    pub async fn open_to_read(hub: &Shared, writer: Writer<'_>) -> Self {
        Self::open_with(hub, writer, true).await
    }

    async fn open_with(hub: &Shared, writer: Writer<'_>, only_reads: bool) -> Self {
        let place = writer.place();
        let identity = hub.tenants.identity_in(&writer.metadata.namespace, writer.account);
        let standing = open::standing(hub, &place, &writer.key());
        let owner = hub.cache.unmanaged(&writer.key()).unwrap_or_default();
        let opened = match &place {
            Place::Hub => {
                Ok([hub.tenants.client(&identity).into(), hub.client.checked().clone().into()])
            }
            _ if only_reads => hub.clients.open(hub, writer, &identity, &Standing::default()).await,
            _ => {
                let opened = hub.clients.open(hub, writer, &identity, &standing).await;
                open::after_writers(hub, &owner, &standing, opened)
            }
        };
        let ([client, own], unavailable) = match opened {
            Ok(clients) => (clients, None),
            Err(why) => ([why.client(), why.client()], Some(why)),
        };
        // Other owners cannot run meanwhile, so a removal's wait for them must not run out.
        if !only_reads
            && (unavailable.is_some() || gate::decide(&standing, Change::Removal).is_err())
        {
            hub.removals.reset_clock(&writer.key());
        }
        let limits = hub.tenants.limits_of(&owner);
        let outside =
            hub.tenants.breaches(&limits, &owner, &hub.fleet.clusters()).into_iter().next();
        Self {
            owner: writer.key(),
            limits,
            outside,
            namespaces: admitted::namespaces_of(hub, &owner, &standing),
            hub: hub.clone(),
            place,
            identity,
            client,
            unavailable,
            version: Change::Version,
            own,
            nested: hub.tenants.client_for(Cause::new(writer.key())),
            standing,
            runs_application: owner["spec"]["application"].is_object(),
            loaded: Cache::default(),
            is_check_partial: Arc::default(),
        }
    }

    /// Gives all writes one request id.
    #[must_use]
    pub fn for_request(self, id: &str) -> Self {
        Self {
            client: self.client.for_request(id),
            nested: self.nested.for_request(Some(id)),
            ..self
        }
    }

    /// Names the cause of the instances that it writes.
    #[must_use]
    pub fn because_of(self, cause: Cause) -> Self {
        let nested = self.hub.tenants.client_for(cause).for_request(self.nested.request_id());
        Self { nested, ..self }
    }

    /// The client for instances and their namespaces. The caller has to check the rights to them.
    pub fn nested(&self) -> &Client {
        &self.nested
    }

    /// The Kustomization or the HelmRelease that writes.
    pub fn owner(&self) -> &ObjectKey {
        &self.owner
    }

    /// `None` unless the owner is an instance.
    pub fn cluster(&self) -> Option<&str> {
        match &self.place {
            Place::Cluster(name) => Some(name),
            Place::Hub | Place::KubeConfig { .. } => None,
        }
    }

    pub fn is_remote(&self) -> bool {
        self.place != Place::Hub
    }

    pub fn is_on_hub(&self, key: &ObjectKey) -> bool {
        match self.place {
            Place::Hub => true,
            Place::Cluster(_) => kinds::runs_on_hub(&self.hub.cache, key),
            Place::KubeConfig { .. } => false,
        }
    }

    /// The fleet, if its policies place the objects.
    pub fn fleet(&self) -> Option<&dyn Fleet> {
        (!self.is_remote()).then_some(&*self.hub.fleet)
    }

    /// The reason why a Namespace or a definition must stay on its cluster. An object whose content
    /// cannot be read stays too.
    pub async fn reason_to_keep(&self, key: &ObjectKey, goes: Goes<'_>) -> Option<String> {
        if self.is_on_hub(key) {
            return content::reason_to_keep_on_hub(&self.hub, self.owner(), key, goes);
        }
        match self.own.reason_to_keep(key, goes).await {
            Ok(found) => found,
            Err(error) if error.is_not_found() => None,
            Err(error) => {
                Some(format!("{key} is kept because its content is unknown: {}", error.fault))
            }
        }
    }

    /// The metadata of the CRD of an object's kind. `None` if it cannot be read.
    pub async fn definition_of(&self, key: &ObjectKey) -> Option<Value> {
        let plural = self.resource_of(key).await.ok()??.plural;
        let name = format!("{plural}.{}", key.group);
        self.server_of(&key.group, &key.kind)
            .get_metadata(&Resource::definitions(), "", &name)
            .await
            .ok()
    }

    /// Whether the place is known to have no Deployment with these labels.
    pub async fn lacks_deployment(&self, selector: &str) -> bool {
        self.own.list(&Resource::deployments(), "", selector).await.is_ok_and(|it| it.is_empty())
    }

    fn server_of(&self, group: &str, kind: &str) -> Reader {
        let is_on_hub = self.is_on_hub(&ObjectKey::new(group, kind, "", ""));
        if is_on_hub { self.hub.client.checked().clone().into() } else { self.own.clone() }
    }

    pub async fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        self.server_of(object::group_of(api_version), kind).resource(api_version, kind).await
    }

    /// `None` if the server lacks the kind.
    pub async fn resource_of(&self, key: &ObjectKey) -> Result<Option<Resource>, Error> {
        match self.server_of(&key.group, &key.kind).resource_of_kind(&key.group, &key.kind).await {
            Err(error) if matches!(error.fault, Fault::NoSuchKind { .. }) => Ok(None),
            found => found.map(Some),
        }
    }

    /// Adds its resource to each manifest, and the namespace that its kind needs.
    pub async fn locate(
        &self,
        manifests: Vec<Value>,
        namespace: &str,
    ) -> Vec<Result<(Resource, Value), Error>> {
        let mut all = Vec::new();
        for mut it in manifests {
            let api_version = object::text(&it, "/apiVersion");
            let kind = object::text(&it, "/kind");
            all.push(self.resource(api_version, kind).await.map(|resource| {
                if !resource.namespaced {
                    it["metadata"].as_object_mut().map(|it| it.remove("namespace"));
                } else if object::namespace(&it).is_empty() {
                    it["metadata"]["namespace"] = namespace.into();
                }
                (resource, it)
            }));
        }
        all
    }

    pub fn get(&self, key: &ObjectKey) -> Option<Object> {
        if self.is_on_hub(key) { &self.hub.cache } else { &self.loaded }.get(key)
    }

    pub fn value(&self, key: &ObjectKey) -> Option<Value> {
        self.get(key).map(|it| it.value())
    }

    /// Reads those of these objects that are on the cluster.
    pub async fn load(&self, keys: Vec<ObjectKey>) -> Result<(), Error> {
        let mut remote = Vec::new();
        for key in keys.into_iter().filter(|it| !self.is_on_hub(it)) {
            remote.extend(self.resource_of(&key).await?.map(|it| (it, key)));
        }
        for some in remote.chunks(AT_ONCE) {
            let requests: Vec<_> =
                some.iter().map(|(resource, key)| self.load_one(resource, key)).collect();
            join_all(requests).await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    async fn load_one(&self, resource: &Resource, key: &ObjectKey) -> Result<(), Error> {
        match self.client.get(resource, &key.namespace, &key.name).await {
            Ok(live) => drop(self.record(key, live)),
            Err(error) if error.is_not_found() => drop(self.loaded.update(key, None)),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Stores the response to a write. Returns the object as [`Self::value`] will.
    pub fn record(&self, key: &ObjectKey, live: Value) -> Value {
        if self.is_on_hub(key) {
            return live;
        }
        let live = self.with_hub_names(live);
        let revision = object::resource_version(&live).parse().unwrap_or(u64::MAX);
        self.loaded.update(key, Some(Object::new(live.to_string().into(), revision)));
        live
    }

    /// Gives the owners in the labels of a cluster's object the names that they have on the hub.
    pub fn with_hub_names(&self, mut live: Value) -> Value {
        let Place::Cluster(cluster) = &self.place else { return live };
        for label in [KUSTOMIZATION_NAME, HELM_RELEASE_NAME] {
            if let Some(name) = object::label(&live, label) {
                live["metadata"]["labels"][label] = Instance::name_on_hub(name, cluster).into();
            }
        }
        live
    }

    /// Whether an object on a cluster is the copy of a template. The Namespace of a copy counts too.
    pub fn is_copy(&self, live: &Value) -> bool {
        let key = ObjectKey::of(live);
        let has_templates = || match &self.place {
            Place::Cluster(name) => self.hub.fleet.running_on(&key).contains(name),
            _ => false,
        };
        !self.is_on_hub(&key)
            && (kogge_sync::ownership::is_applied(live) || key.is_namespace() && has_templates())
    }

    /// Whether a Kustomization or a HelmRelease exists, and writes to the same place.
    pub fn has_owner(&self, key: &ObjectKey) -> bool {
        self.hub.cache.get(key).is_some_and(|it| self.place.is_of(key, &it))
    }

    /// The Kustomizations or the HelmReleases that write to the same place.
    pub fn owners(&self, kind: Kind) -> Vec<(ObjectKey, Object)> {
        self.place.owners(&self.hub.cache, kind)
    }

    /// Whether a deleted owner must go without its objects, after a failure to remove them. An
    /// instance waits for its cluster, since nothing waits for the instance but its namespace.
    pub async fn gives_up(&self, owner: &ObjectMeta, is_forbidden: bool) -> bool {
        let namespace = self.hub.cache.get(&ObjectKey::new("", "Namespace", "", &owner.namespace));
        let is_awaited = namespace.is_none_or(|it| it.is_deleting())
            || matches!(self.place, Place::KubeConfig { .. });
        let is_late =
            owner.deletion_timestamp.is_some_and(|it| it + GIVE_UP_AFTER < (self.hub.now)());
        let account = self.identity.service_account().filter(|_| is_forbidden);
        let lacks_account = match account {
            Some((namespace, name)) => {
                let found = self.own.get(&Resource::service_accounts(), namespace, name).await;
                found.is_err_and(|it| it.is_not_found())
            }
            None => false,
        };
        is_awaited && is_late
            || lacks_account
            || self.unavailable.as_ref().is_some_and(|it| it.is_final)
    }
}
