//! Checks the instances that an instance writes, and creates their namespaces on the hub.
//!
//! The hub writes them with its own rights. So a ServiceAccount needs the right on its cluster, as
//! it would with Flux there. It needs the right on the hub too, unless the instance stays in the
//! namespace of its tenant, or it is in a trusted namespace and administers its cluster.

use kogge_api::{
    argo,
    flux::{INSTANCE_OF, Instance},
};
use kogge_client::Error;
use kogge_fetch::Access;
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{FOR_INSTANCES, UNPLACED},
};
use kogge_owners::tenancy::Action;
use serde_json::{Value, json};

use super::Destination;

/// Labels of these domains give a Namespace an owner or other rules on the hub.
const OWN_DOMAINS: [&str; 4] =
    ["kogge.dev/", "karmada.io/", "kubernetes.io/", ".toolkit.fluxcd.io/"];

impl Destination {
    /// Whether an object in the result of an instance becomes a further instance.
    pub fn is_child(&self, key: &ObjectKey) -> bool {
        self.is_remote() && self.is_on_hub(key)
    }

    /// Whether a user or a policy has made an object on the hub.
    pub fn is_foreign(&self, child: &ObjectKey) -> bool {
        let live = self.hub.cache.value(child);
        live.is_some_and(|live| match Instance::of(&live) {
            Some(_) => object::annotation(&live, INSTANCE_OF).is_some(),
            // An instance also writes the parents of Applications for other clusters, and ApplicationSets.
            None => argo::stored_on(&live).is_none(),
        })
    }

    /// The message about a right that the writer of an instance lacks.
    pub async fn may_not_write(
        &self,
        resource: &Resource,
        namespace: &str,
    ) -> Result<Option<String>, Error> {
        let Some((home, account)) = self.identity.service_account() else { return Ok(None) };
        for verb in ["create", "patch"] {
            let group = &resource.group;
            let plural = &resource.plural;
            let access =
                kogge_client::Access { verb, group, resource: plural, namespace, name: "" };
            if !self.client.can_i(access).await? {
                return Ok(Some(format!(
                    "ServiceAccount {home}/{account} may not {verb} {}.{} in namespace {namespace} on {}",
                    resource.plural, resource.group, self.place
                )));
            }
        }
        let tenants = &self.hub.tenants;
        if home == namespace && (tenants.access(home) == Access::Network || !tenants.has_tenants())
        {
            return Ok(None);
        }
        // Such an account could do the same with Flux, and the hub trusts the author of its writer.
        let all =
            kogge_client::Access { verb: "*", group: "*", resource: "*", namespace: "", name: "" };
        if tenants.access(home) == Access::Machine && self.client.can_i(all).await? {
            return Ok(None);
        }
        let actions =
            ["create", "patch"].map(|verb| Action { verb, resource, namespace, name: "" });
        Ok(tenants.missing(&self.identity, &actions).map(|it| format!("on the hub, {it}")))
    }

    /// The new Namespace is no template, since the instance's own one is on its cluster. It gets
    /// the labels of the `rendered` one, by which a TenantPolicy may select it, unless a tenant wrote them.
    pub async fn create_namespace_on_hub(
        &self,
        name: &str,
        rendered: Option<&Value>,
    ) -> Result<(), Error> {
        if self.hub.cache.get(&ObjectKey::new("", "Namespace", "", name)).is_some() {
            return Ok(());
        }
        let account = self.identity.service_account();
        let is_trusted =
            account.is_none_or(|(home, _)| self.hub.tenants.access(home) == Access::Machine);
        let labels =
            rendered.filter(|_| is_trusted).and_then(|it| it["metadata"]["labels"].as_object());
        let mut labels = labels.cloned().unwrap_or_default();
        labels.retain(|label, _| !OWN_DOMAINS.iter().any(|it| label.contains(it)));
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": name, "labels": labels, "annotations": {UNPLACED: FOR_INSTANCES}}});
        match self.nested().create(&Resource::namespaces(), &namespace).await {
            Ok(created) => self.hub.revisions.reached(&created).await,
            Err(error) if error.is_conflict() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
