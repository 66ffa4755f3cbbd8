//! The client with which controllers read and write their own hub.
//!
//! A webhook that is down must not stop a failover, so the rules of admission do not check the hub's
//! records. But a spec that the hub derives from a user's object must pass them. No caller chooses
//! between the two: [`HubClient`] keeps the exempt client to itself, and `exemption` decides for each
//! write. A write that is not listed there is checked.

mod exemption;

use kogge_apiserver::{ApiServer, User};
use kogge_client::{Apply, Client, DeleteOptions, Error};
use kogge_model::{ObjectKey, Resource, object, well_known::MASTERS};
use serde_json::{Value, json};

use crate::HUB_USER;

/// The group of the hub's user while it writes objects that a user has influenced.
pub const SOURCES_GROUP: &str = "system:kogge:sources";

/// Has all rights of the hub, but the rules of admission apply to it.
pub fn checked_hub() -> User {
    User::new(HUB_USER, [MASTERS, SOURCES_GROUP].map(str::to_owned))
}

/// A client of the hub's own API, in process and with all rights. Its verbs are those of [`Client`].
#[derive(Clone)]
pub struct HubClient {
    exempt: Client,
    checked: Client,
}

impl HubClient {
    pub(crate) fn new(server: &ApiServer) -> Self {
        let client = |user| kogge_client::from_service(server.local(user)).of_own_server();
        Self { exempt: client(User::system(HUB_USER)), checked: client(checked_hub()) }
    }

    /// A plain client, for code that takes any. The rules of admission check all of its writes.
    pub fn checked(&self) -> &Client {
        &self.checked
    }

    #[must_use]
    pub fn with_receipts(&self) -> Self {
        self.map(Client::with_receipts)
    }

    #[must_use]
    pub fn for_request(&self, id: Option<&str>) -> Self {
        self.map(|it| it.for_request(id))
    }

    #[must_use]
    pub fn named(&self, program: &'static str) -> Self {
        self.map(|it| it.named(program))
    }

    fn map(&self, change: impl Fn(&Client) -> Client) -> Self {
        Self { exempt: change(&self.exempt), checked: change(&self.checked) }
    }

    pub async fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        self.checked.resource(api_version, kind).await
    }

    pub async fn resource_of_kind(&self, group: &str, kind: &str) -> Result<Resource, Error> {
        self.checked.resource_of_kind(group, kind).await
    }

    pub async fn get(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, Error> {
        self.checked.get(resource, namespace, name).await
    }

    pub async fn raw(&self, path: &str) -> Result<String, Error> {
        self.checked.raw(path).await
    }

    pub async fn create(&self, resource: &Resource, object: &Value) -> Result<Value, Error> {
        self.for_object(resource, object).create(resource, object).await
    }

    pub async fn update(&self, resource: &Resource, object: &Value) -> Result<Value, Error> {
        self.for_object(resource, object).update(resource, object).await
    }

    pub async fn apply(
        &self,
        resource: &Resource,
        object: &Value,
        options: Apply<'_>,
    ) -> Result<Value, Error> {
        self.for_object(resource, object).apply(resource, object, options).await
    }

    pub async fn merge(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
        subresource: Option<&str>,
        patch: &Value,
    ) -> Result<Value, Error> {
        let key = ObjectKey::new(&resource.group, &resource.kind, namespace, name);
        let client = self.choose(exemption::covers_patch(&key, subresource, patch));
        client.merge(resource, namespace, name, subresource, patch).await
    }

    pub async fn merge_as(
        &self,
        resource: &Resource,
        patch: &Value,
        manager: &str,
    ) -> Result<Value, Error> {
        let client = self.choose(exemption::covers_patch(&key_of(resource, patch), None, patch));
        client.merge_as(resource, patch, manager).await
    }

    /// Records in a template the number of replicas that its clusters already run. A refusal would
    /// stop no pod, and a failover would then move too few.
    pub async fn record_replicas(
        &self,
        resource: &Resource,
        template: &Value,
        replicas: u32,
    ) -> Result<Value, Error> {
        let ObjectKey { namespace, name, .. } = key_of(resource, template);
        let metadata = json!({"resourceVersion": object::resource_version(template)});
        let patch = json!({"metadata": metadata, "spec": {"replicas": replicas}});
        self.exempt.merge(resource, &namespace, &name, Some("scale"), &patch).await
    }

    /// A deletion writes no spec, so it is exempt.
    pub async fn delete(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
        options: &DeleteOptions,
    ) -> Result<(), Error> {
        self.exempt.delete(resource, namespace, name, options).await
    }

    fn for_object(&self, resource: &Resource, object: &Value) -> &Client {
        self.choose(exemption::covers_object(&key_of(resource, object), object))
    }

    fn choose(&self, is_exempt: bool) -> &Client {
        if is_exempt { &self.exempt } else { &self.checked }
    }
}

/// The request's path decides the kind, and not its body.
fn key_of(resource: &Resource, object: &Value) -> ObjectKey {
    ObjectKey::new(&resource.group, &resource.kind, object::namespace(object), object::name(object))
}
