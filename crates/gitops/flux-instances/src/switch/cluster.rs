//! The requests of a switch to one cluster. They have the rights of the coming instance.

use futures::future::join_all;
use kogge_api::flux::{HelmRelease, Switch, SwitchPhase};
use kogge_client::{Client, Error};
use kogge_flux_core::{
    context::Context,
    destination::{Admitted, Destination, Writer},
};
use kogge_model::{ObjectKey, Resource, object, well_known::PRESERVE_ON_DELETION};
use kogge_owners::{owner::Owner, switch::objects};
use kogge_release::Target;
use kogge_sync::{gate::Change, ownership::is_applied, takeover};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::{Parents, triggers::Targets};

/// The Secrets on the hub in which Helm stores the revisions of a release. None for a Kustomization.
pub async fn helm_records(hub: &Context, owner: &Owner) -> Result<Vec<Value>, Error> {
    let Some(target) = release(owner) else { return Ok(Vec::new()) };
    on_hub(hub, owner).list(&Resource::secrets(), &target.storage, &target.selector()).await
}

/// Has the owner's rights, since its spec and its status name the objects.
pub(super) fn on_hub(hub: &Context, owner: &Owner) -> Client {
    let account = owner.stored["spec"]["serviceAccountName"].as_str();
    hub.tenants.client(&hub.tenants.identity_in(&owner.key.namespace, account))
}

pub(super) fn release(owner: &Owner) -> Option<Target> {
    let release = HelmRelease::deserialize(&owner.stored).ok().filter(|_| owner.is_release())?;
    Some(Target::present(&release))
}

impl Parents {
    pub(super) async fn destination(&self, instance: &Value) -> Result<Destination, String> {
        let metadata = &Owner::of(instance.clone()).metadata;
        let account = instance["spec"]["serviceAccountName"].as_str();
        let writer = Writer { kind: self.kind, metadata, account, kube_config: &Value::Null };
        let to = Destination::open(&self.hub, writer).await;
        to.unavailable.clone().map_or(Ok(to), |why| Err(why.message.text))
    }

    /// Takes the step of a phase on each cluster that is still in the fleet. The error is the reason to wait.
    pub(super) async fn on_clusters(&self, owner: &Owner, switch: &Switch) -> Result<(), String> {
        let records = helm_records(&self.hub, owner).await.map_err(|it| it.chain())?;
        let clusters = self.hub.fleet.clusters();
        let records = &records;
        let steps = clusters.iter().filter(|it| switch.clusters.contains(&it.name)).map(
            |cluster| async move {
                let step = async {
                    let instance =
                        self.manifest(owner, cluster, None, &mut Targets::of_parent(&self.hub))?;
                    step(&self.destination(&instance).await?, owner, switch, records).await
                };
                step.await.map_err(|why| format!("on {}: {why}", cluster.name))
            },
        );
        join_all(steps.collect::<Vec<_>>()).await.into_iter().collect()
    }
}

async fn step(
    to: &Destination,
    owner: &Owner,
    switch: &Switch,
    records: &[Value],
) -> Result<(), String> {
    let mut copies = existing(to, objects(switch)).await.map_err(|it| it.chain())?;
    copies.retain(|(_, live)| is_applied(live));
    let mut all = copies.iter().map(|(_, live)| live);
    let awaited = match switch.phase {
        SwitchPhase::Marking => {
            all.find(|it| object::annotation(it, PRESERVE_ON_DELETION) != Some("true"))
        }
        SwitchPhase::Releasing => all.next(),
        SwitchPhase::Claiming => {
            // No object changes, so a freeze that has begun since the request does not hold this.
            let admitted = to.admit(Change::Repair).map_err(|it| it.message().text)?;
            if let Some(target) = release(owner) {
                copy_records(&admitted, &target, records).await.map_err(|it| it.chain())?;
            }
            return share_fields(to, owner, &admitted, &copies).await.map_err(|it| it.chain());
        }
    };
    awaited.map_or(Ok(()), |live| {
        Err(format!("the agent has not handled {} yet", ObjectKey::of(live)))
    })
}

/// The metadata of those of these objects that the cluster has.
pub(super) async fn existing(
    to: &Destination,
    keys: impl Iterator<Item = ObjectKey>,
) -> Result<Vec<(Resource, Value)>, Error> {
    let mut found = Vec::new();
    for key in keys {
        let Some(resource) = to.resource_of(&key).await? else { continue };
        let mut live = match to.client.get_metadata(&resource, &key.namespace, &key.name).await {
            Err(error) if error.is_not_found() => continue,
            live => live?,
        };
        live["apiVersion"] = resource.api_version().into();
        live["kind"] = key.kind.into();
        found.push((resource, live));
    }
    Ok(found)
}

async fn copy_records(
    admitted: &Admitted,
    target: &Target,
    records: &[Value],
) -> Result<(), Error> {
    let client = admitted.client();
    let secrets = Resource::secrets();
    let present = client.list(&secrets, &target.storage, &target.selector()).await?;
    let is_among =
        |all: &[Value], record: &Value| all.iter().any(|it| it["data"] == record["data"]);
    // After a restore of the hub, the cluster has the later history.
    if !present.iter().all(|it| is_among(records, it)) {
        return Ok(());
    }
    for record in records.iter().filter(|it| !is_among(&present, it)) {
        let labels = &record["metadata"]["labels"];
        let copy = json!({"apiVersion": "v1", "kind": "Secret", "type": record["type"], "data": record["data"],
            "metadata": {"name": object::name(record), "namespace": target.storage, "labels": labels}});
        let mut created = client.create(&secrets, &copy).await;
        if created.as_ref().is_err_and(Error::is_not_found) {
            let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": target.storage}});
            client.create(&Resource::namespaces(), &namespace).await?;
            created = client.create(&secrets, &copy).await;
        }
        created?;
    }
    Ok(())
}

async fn share_fields(
    to: &Destination,
    owner: &Owner,
    admitted: &Admitted,
    copies: &[(Resource, Value)],
) -> Result<(), Error> {
    for (resource, live) in copies {
        // The plan of a HelmRelease lists the edits on the hub as changes instead.
        let template = to.hub.cache.value(&ObjectKey::of(live)).filter(|_| !owner.is_release());
        if let Some(patch) = takeover::share_with(live, to.manager(), template.as_ref()) {
            let ObjectKey { namespace, name, .. } = ObjectKey::of(live);
            admitted.client().json_patch(resource, &namespace, &name, &patch).await?;
        }
    }
    Ok(())
}
