//! Checks the instances that an instance writes, and creates their namespaces on the hub.
//!
//! The hub writes them with its own rights. So a ServiceAccount needs the right on its cluster, as
//! it would with Flux there. It needs the right on the hub too, unless the instance stays in the
//! namespace of its tenant.

use std::collections::BTreeSet;

use kogge_api::flux::{INSTANCE_OF, Instance};
use kogge_client::Error;
use kogge_fetch::Access;
use kogge_model::{ObjectKey, Resource, object, well_known::UNPLACED};
use serde_json::json;

use super::{
    apply::{Applier, Refused},
    item::Item,
    resolve::refused,
};
use crate::tenancy::Action;

impl Applier<'_> {
    pub(super) async fn prepare_children(&self, items: &[Item]) -> Result<(), Refused> {
        let is_child = |it: &&Item| self.to.is_remote() && self.to.is_on_hub(&it.key);
        let children: Vec<&Item> = items.iter().filter(is_child).collect();
        let mut checked = BTreeSet::new();
        for item in &children {
            let is_foreign = |it: serde_json::Value| {
                Instance::of(&it).is_none() || object::annotation(&it, INSTANCE_OF).is_some()
            };
            if self.hub.cache.value(&item.key).is_some_and(is_foreign) {
                return Err(Refused::Conflict(format!(
                    "{}: a user or a policy has made {} on the hub; remove it there or from Git",
                    item.place, item.key
                )));
            }
            if checked.insert((&item.key.kind, &item.key.namespace)) {
                self.check_child(item).await?;
            }
        }
        for item in children {
            let created = self.create_namespace(&item.key.namespace).await;
            created.map_err(|error| refused(&item.place, &item.value, &error))?;
        }
        Ok(())
    }

    async fn check_child(&self, item: &Item) -> Result<(), Refused> {
        let Some((home, account)) = self.to.identity.service_account() else { return Ok(()) };
        let Item { resource, key: ObjectKey { namespace, .. }, .. } = item;
        for verb in ["create", "patch"] {
            let review = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
                "spec": {"resourceAttributes": {"verb": verb, "group": resource.group,
                    "resource": resource.plural, "namespace": namespace}}});
            let reviews = Resource::new(
                "authorization.k8s.io",
                "v1",
                "SelfSubjectAccessReview",
                "selfsubjectaccessreviews",
                false,
            );
            let answer = self.to.client.create(&reviews, &review).await;
            if answer.map_err(|it| refused(&item.place, &review, &it))?["status"]["allowed"] != true
            {
                return Err(Refused::Invalid(format!(
                    "{}: ServiceAccount {home}/{account} may not {verb} {}.{} in namespace {namespace} on {}",
                    item.place, resource.plural, resource.group, self.to.place
                )));
            }
        }
        let tenants = &self.hub.tenants;
        if home == namespace && (tenants.access(home) == Access::Network || !tenants.has_tenants())
        {
            return Ok(());
        }
        let actions =
            ["create", "patch"].map(|verb| Action { verb, resource, namespace, name: "" });
        let missing = tenants.missing(&self.to.identity, &actions);
        missing
            .map_or(Ok(()), |it| Err(Refused::Invalid(format!("{}: on the hub, {it}", item.place))))
    }

    /// The new Namespace is no template, since the instance's own one is on its cluster.
    async fn create_namespace(&self, name: &str) -> Result<(), Error> {
        if self.hub.cache.get(&ObjectKey::new("", "Namespace", "", name)).is_some() {
            return Ok(());
        }
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": name, "annotations": {UNPLACED: "created for instances"}}});
        match self.hub.client.create(&Resource::namespaces(), &namespace).await {
            Ok(created) => self.hub.revisions.reached(&created).await,
            Err(error) if error.is_conflict() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
