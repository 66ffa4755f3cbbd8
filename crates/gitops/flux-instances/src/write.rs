//! Builds and writes the instances of a parent.

use std::collections::BTreeMap;

use futures::future::join_all;
use kogge_api::{
    approval::APPROVE_SYNC,
    condition,
    flux::{INSTANCE_OF, INSTANCE_STAGE},
    hub_annotations::{GRANTS, INSTANCE_HASH as HASH},
};
use kogge_client::{Apply, Error, Fault};
use kogge_flux_core::{
    bootstrap::{FOUND, Settings},
    context::Staged,
    stages::{self, REQUESTS},
};
use kogge_model::{ObjectKey, object, secrets::without_values_of, well_known::APPROVE_DELETIONS};
use kogge_owners::{lineage::key_on, owner::Owner, tenancy::Cause};
use kogge_placement::{Cluster, variables};
use kogge_sync::canonical;
use serde_json::{Map, Value, json};

use super::{Parents, decide::Plan, manifest, status, triggers::Targets};

const MANAGER: &str = "kogge-instances";
/// In place of a hash: the instance got only its parent's suspension, since it had no manifest.
const ONLY_SUSPENDED: &str = "suspended";

impl Parents {
    pub(super) async fn write_all(
        &self,
        parent: &Owner,
        plan: &mut Plan,
        mut instances: BTreeMap<String, Owner>,
    ) -> Result<status::Instances, Error> {
        let clusters = self.hub.fleet.clusters();
        let mut targets = Targets::of_parent(&self.hub);
        let mut writes = Vec::new();
        let mut withheld = status::Instances::new();
        for cluster in clusters.iter().filter(|it| plan.clusters.binary_search(&it.name).is_ok()) {
            let name = &cluster.name;
            let staged = self.hub.fleet.staged(&parent.stored, cluster);
            let stored = instances.remove(name);
            if let Some(wait) = staged.as_ref().and_then(|it| it.wait.clone()) {
                plan.without_instance.extend(stored.is_none().then(|| name.clone()));
                plan.behind.entry(name.clone()).or_insert(wait);
            }
            let is_withheld = staged.as_ref().is_some_and(|it| it.parent.is_none());
            if is_withheld && stored.is_none() {
                withheld.insert(name.clone(), Ok(None));
                continue;
            }
            let manifest = self.manifest(parent, cluster, staged, &mut targets);
            let manifest = (plan.refusal.is_none() && !is_withheld).then_some(manifest);
            writes.push(self.write(parent, name, stored, manifest));
        }
        targets.record(&parent.key);
        let mut all = withheld;
        for written in join_all(writes).await {
            let (cluster, instance) = written?;
            all.insert(cluster, instance.map(Some));
        }
        Ok(all)
    }

    pub(super) fn manifest(
        &self,
        parent: &Owner,
        cluster: &Cluster,
        staged: Option<Staged>,
        targets: &mut Targets<'_>,
    ) -> Result<Value, String> {
        let ObjectKey { name, namespace, .. } = &parent.key;
        let (mut it, overrides, stage) = match staged {
            Some(Staged { parent: Some(it), overrides, stage, .. }) => (it, overrides, Some(stage)),
            _ => (stages::content(&parent.stored), self.hub.fleet.overrides(&parent.key), None),
        };
        it["spec"]["suspend"] = parent.spec.suspend.into();
        variables::substitute_all(&mut it["spec"], cluster)?;
        // Admission has checked the author of the parent's own grants, but not those that overrides add.
        let grants = GRANTS.map(|name| Some((name, object::annotation(&it, name)?.to_owned())));
        let mut it = manifest::overridden(it, &overrides, cluster, namespace)?;
        if it["spec"]["suspend"] != true {
            // The field then belongs to a user who suspends one instance.
            manifest::map(&mut it, "spec").remove("suspend");
        }
        manifest::for_cluster(&mut it, &cluster.name, namespace, |key| {
            targets.is_own(key, &cluster.name)
        });
        for (grant, value) in grants.into_iter().flatten() {
            it["metadata"]["annotations"][grant] = value.into();
        }
        it["metadata"]["annotations"][INSTANCE_OF] = name.as_str().into();
        let stored = self.hub.cache.get(&ObjectKey::of(&it)).filter(|it| it.mentions(FOUND));
        if let Some(settings) = stored.and_then(|it| Settings::recorded(&it.unmanaged())) {
            settings.merge_into(&mut it);
        }
        if let Some(stage) = stage {
            it["metadata"]["annotations"][INSTANCE_STAGE] = json!(stage).to_string().into();
        }
        it["metadata"]["annotations"][HASH] = canonical::hash(&canonical::bytes(&it)).into();
        Ok(it)
    }

    /// Applies the manifest of one cluster if it has changed, and passes on new requests.
    async fn write(
        &self,
        parent: &Owner,
        cluster: &str,
        stored: Option<Owner>,
        manifest: Option<Result<Value, String>>,
    ) -> Result<(String, Result<Owner, String>), Error> {
        let key = key_on(cluster, &parent.key);
        let has_manifest = matches!(manifest, Some(Ok(_)));
        let stored =
            match stored.as_ref().and_then(|instance| suspension(parent, instance, has_manifest)) {
                Some(patch) => Some(Owner::of(self.merge(&key, &patch).await?)),
                None => stored,
            };
        let written = match (stored, manifest) {
            (_, Some(Err(why))) => Err(why),
            (None, _) if self.hub.cache.get(&key).is_some() => {
                Err(format!("{key} exists, and is no instance of this one; rename one of them"))
            }
            (Some(stored), Some(Ok(new)))
                if stored.is_deleting()
                    || [object::annotation(&new, HASH), Some(ONLY_SUSPENDED)]
                        .contains(&stored.annotation(HASH)) =>
            {
                Ok(stored)
            }
            (_, Some(Ok(new))) => self.apply(&parent.stored, &new).await?.map(Owner::of),
            (stored, None) => stored.ok_or_else(|| "it has no instance".to_owned()),
        };
        let requests =
            written.as_ref().map(|instance| requests(parent, instance)).unwrap_or_default();
        if requests.is_empty() {
            return Ok((cluster.to_owned(), written));
        }
        let merged = self.merge(&key, &json!({"metadata": {"annotations": requests}})).await?;
        Ok((cluster.to_owned(), Ok(Owner::of(merged))))
    }

    /// The inner error is a refusal that the user has to fix.
    async fn apply(
        &self,
        parent: &Value,
        manifest: &Value,
    ) -> Result<Result<Value, String>, Error> {
        let options = Apply { manager: MANAGER, force: true, dry_run: false };
        let tenants = &self.hub.tenants;
        let cause =
            Cause { author: tenants.authors.of(parent), ..Cause::new(ObjectKey::of(parent)) };
        match tenants.client_for(cause).apply(&self.kind.resource(), manifest, options).await {
            Ok(written) => {
                self.hub.revisions.reached(&written).await;
                Ok(Ok(written))
            }
            Err(Error { fault: Fault::Invalid(why) | Fault::Forbidden(why), .. }) => {
                Ok(Err(without_values_of(manifest, why)))
            }
            // One cluster's instance must not keep the status of the others from being written.
            Err(Error { fault: Fault::Server(why), .. }) if why.contains("webhook") => Ok(Err(why)),
            Err(error) => Err(error),
        }
    }
}

/// The patch that suspends an instance without a manifest, or that ends such a suspension.
fn suspension(parent: &Owner, instance: &Owner, has_manifest: bool) -> Option<Value> {
    let (suspend, hash) = if !parent.spec.suspend {
        instance.annotation(HASH).filter(|it| *it == ONLY_SUSPENDED)?;
        (None, "")
    } else if has_manifest || instance.spec.suspend {
        return None;
    } else {
        (Some(true), ONLY_SUSPENDED)
    };
    Some(json!({"metadata": {"annotations": {HASH: hash}}, "spec": {"suspend": suspend}}))
}

/// The new requests of a parent, and its approval if the instance waits for one.
fn requests(parent: &Owner, instance: &Owner) -> Map<String, Value> {
    let is_new = parent.new_run_request().is_some();
    let approves = parent.is_approved() && instance.ready_reason() == condition::PRUNE_HELD;
    let names =
        REQUESTS.into_iter().filter(|_| is_new).chain(approves.then_some(APPROVE_DELETIONS));
    let own = instance.status.sync.as_ref().map_or("", |it| &it.approval);
    let approved = parent.annotation(APPROVE_SYNC).unwrap_or_default();
    let syncs = !own.is_empty() && approved.split(',').any(|it| it == own);
    let names = names.chain(syncs.then_some(APPROVE_SYNC));
    names.filter_map(|name| Some((name.to_owned(), parent.annotation(name)?.into()))).collect()
}
