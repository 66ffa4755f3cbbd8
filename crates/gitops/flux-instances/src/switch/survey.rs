//! Finds the objects and the clusters of a switch, and all that stands in its way. Plans call it too.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use kogge_api::{condition, flux::INSTANCE_OF, reason};
use kogge_engine::{bindings, cache::Cache};
use kogge_flux_core::{
    context::{Context, InRollout},
    destination::{Destination, Place, Writer},
    stages,
};
use kogge_model::{ObjectKey, object, text::list, well_known::HELM_HOOK};
use kogge_owners::{
    lineage::{kustomization_of, release_of},
    owner::{Owner, ReleaseVersion},
};
use kogge_placement::{Policy, instances};
use kogge_sync::{
    cluster_fields::scale_target,
    gate::{self, Change},
};
use serde_json::{Value, json};

use super::{
    cluster::release,
    probe::{Probed, probe},
};
use crate::{Parents, manifest, triggers::Targets};

const MOST_NAMED: usize = 5;

#[derive(Default)]
pub struct Survey {
    /// The templates that pass to the instances.
    pub objects: BTreeSet<ObjectKey>,
    /// The clusters that have copies of them.
    pub clusters: BTreeSet<String>,
    /// The clusters on which an override changes one of them.
    pub overridden_on: BTreeSet<String>,
    /// By cluster: the instance as it would be without overrides and variables, and as it will be.
    pub instances: BTreeMap<String, [Value; 2]>,
    /// The rollout of the templates or of the owner.
    pub rollout: Option<InRollout>,
    /// The rollout of the templates, if it does not select the owner. The instances would have no stages.
    pub missing_rollout: Option<ObjectKey>,
    /// Each one is a clause that can follow "since".
    pub obstacles: Vec<String>,
    /// A change of the owner waits for its hooks to be staged. It follows as the next revision.
    pub has_held_change: bool,
    /// The version of the instances' chart, if the release has another one. Only a plan builds that chart.
    pub other_chart: Option<String>,
    /// The clusters have switched before a restore of the hub, which does not know their version. Each gets its
    /// instance only with its stage.
    pub are_clusters_ahead: bool,
    /// The signs that templates and clusters are not at rest. They count unless the clusters are ahead.
    unrest: Vec<String>,
}

impl Survey {
    /// Whether an instance of a HelmRelease asks for another release than the one that runs.
    pub fn needs_upgrade(&self) -> bool {
        self.has_held_change
            || self.instances.values().any(|[plain, own]| plain["spec"] != own["spec"])
    }
}

/// The entry of `resourceSelectors` that names an owner.
pub fn selector(owner: &Value, is_cluster_wide: bool) -> Value {
    let mut selector = json!({"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": object::name(owner)});
    if is_cluster_wide {
        selector["namespace"] = object::namespace(owner).into();
    }
    selector
}

/// The objects of an owner on the hub, with those that its hooks have left. A Namespace stays, since it has
/// the policies, and instances share it anyway.
pub fn templates(cache: &Cache, owner: &Owner) -> BTreeSet<ObjectKey> {
    let is_hook = |key: &ObjectKey| {
        let stored = cache.get(key).filter(|it| it.mentions(HELM_HOOK));
        bindings::may_be_placed(key)
            && stored.and_then(|it| release_of(&it.value())).as_ref() == Some(&owner.key)
    };
    let hooks = cache.keys(|_| owner.is_release()).into_iter().filter(is_hook);
    owner
        .objects()
        .chain(hooks)
        .filter(|key| !key.is_namespace() && cache.get(key).is_some())
        .collect()
}

impl Parents {
    pub async fn survey(&self, owner: &Owner, policy: &Policy) -> Survey {
        let hub = &*self.hub;
        let mut survey = Survey { objects: templates(&hub.cache, owner), ..Survey::default() };
        survey.add_state(hub, owner);
        self.add_instances(&mut survey, owner, policy);
        for key in survey.objects.clone() {
            survey.add_copies(hub, owner, &key);
        }
        survey.add_rollouts(hub, owner);
        survey.add_scalers(hub);
        let unselected = survey.clusters.iter().filter(|it| !survey.instances.contains_key(*it));
        let unselected = list(unselected, MOST_NAMED);
        if !unselected.is_empty() {
            survey
                .obstacles
                .push(format!("its objects run on {unselected}, where {policy} makes no instance"));
        }
        let defined = self.defined_content(owner, &survey.objects).await;
        survey.obstacles.extend(defined);
        self.add_probes(&mut survey, owner).await;
        survey
    }

    async fn add_probes(&self, survey: &mut Survey, owner: &Owner) {
        let objects = &survey.objects;
        let probes = survey.instances.iter().map(|(cluster, [_, instance])| async move {
            let probed = async {
                let standing = self.hub.fleet.standing(cluster).about_all();
                gate::decide(&standing, Change::Version).map_err(|it| it.message().text)?;
                probe(&self.destination(instance).await?, owner, objects)
                    .await
                    .map_err(|it| it.chain())
            };
            (cluster, probed.await.unwrap_or_else(Probed::Obstacle))
        });
        for (cluster, probed) in join_all(probes.collect::<Vec<_>>()).await {
            match probed {
                Probed::Free => {}
                Probed::Switched => {
                    survey.unrest.clear();
                    survey.are_clusters_ahead = true;
                }
                Probed::Obstacle(why) => survey.obstacles.push(format!("on {cluster}: {why}")),
            }
        }
        survey.obstacles.append(&mut survey.unrest);
    }

    fn add_instances(&self, survey: &mut Survey, owner: &Owner, policy: &Policy) {
        let hub = &self.hub;
        survey.obstacles.extend(crate::decide::refusal(policy));
        let clusters = hub.tenants.limits_of(&owner.stored).mark(hub.fleet.clusters());
        let mut targets = Targets::of_parent(hub);
        for cluster in clusters.iter().filter(|it| instances::selects(policy, it, false)) {
            let name = &cluster.name;
            let mut plain = stages::content(&owner.stored);
            manifest::for_cluster(&mut plain, name, &owner.key.namespace, |key| {
                targets.is_own(key, name)
            });
            match self.manifest(owner, cluster, None, &mut targets) {
                Ok(own) if release(&Owner::of(own.clone())) != release(owner) => {
                    survey.obstacles.push(format!(
                        "an override gives the release on {name} another name or namespace"
                    ));
                }
                Ok(own) => {
                    // Without this mark, a render would not get the inputs that the parent names.
                    let mark = own["metadata"]["annotations"][INSTANCE_OF].clone();
                    plain["metadata"]["annotations"][INSTANCE_OF] = mark;
                    survey.instances.insert(name.clone(), [plain, own]);
                }
                Err(why) => survey.obstacles.push(format!("on {name}: {why}")),
            }
        }
    }

    /// The deletion of a CRD on the hub would delete the templates of its kind.
    async fn defined_content(
        &self,
        owner: &Owner,
        objects: &BTreeSet<ObjectKey>,
    ) -> Option<String> {
        let writer = Writer {
            kind: self.kind,
            metadata: &owner.metadata,
            account: None,
            kube_config: &Value::Null,
        };
        let on_hub = Destination::open_to_read(&self.hub, writer).await;
        for key in objects.iter().filter(|it| it.is_definition()) {
            if on_hub
                .reason_to_keep(key, &|it| objects.contains(&ObjectKey::of(it)))
                .await
                .is_some()
            {
                return Some(format!("the hub needs {key} for the objects of other owners"));
            }
        }
        None
    }
}

impl Survey {
    fn add_state(&mut self, hub: &Context, owner: &Owner) {
        let status = &owner.status;
        if owner.place != Place::Hub {
            self.obstacles.push("it has spec.kubeConfig".to_owned());
        } else if owner.spec.suspend {
            self.obstacles.push("it is suspended".to_owned());
        } else if owner.ready_reason() == reason::HOOKS_NOT_STAGED
            && status.history.first().is_some_and(ReleaseVersion::is_deployed)
        {
            // The switch is the way out of this hold, and Helm has not begun.
            self.has_held_change = true;
        } else if !object::is_true(&owner.stored, condition::READY) {
            self.unrest.push("it is not ready".to_owned());
        } else if owner.has_new_spec() || stages::has_new_revision(&hub.cache, owner) {
            self.unrest.push("it has not applied its newest change yet".to_owned());
        } else if status.open_request.is_some() || status.leftovers.is_some() {
            self.unrest.push("it has not removed all its former objects yet".to_owned());
        }
    }

    fn add_copies(&mut self, hub: &Context, owner: &Owner, key: &ObjectKey) {
        let stored = hub.cache.value(key).unwrap_or_default();
        let placed = hub.fleet.placed(key);
        self.clusters.extend(placed.keys().cloned());
        let overridden = placed.iter().filter(|(_, it)| it.is_overridden);
        self.overridden_on.extend(overridden.map(|(cluster, _)| cluster.clone()));
        let writer = release_of(&stored).or_else(|| kustomization_of(&stored));
        let is_foreign = |template: &&ObjectKey| !self.objects.contains(template);
        let dependent = placed.values().flat_map(|it| &it.needed_by).find(is_foreign);
        let behind = placed.iter().find(|(_, it)| !it.is_applied);
        self.unrest
            .extend(behind.map(|(cluster, _)| format!("{cluster} has not applied {key} yet")));
        let is_only_for_these = |needed: &ObjectKey| {
            let mut all = hub.fleet.placed(needed).into_values();
            all.any(|it| !it.needed_by.iter().any(|template| is_foreign(&template)))
        };
        let mut needed = hub.fleet.placed_for(key).into_iter();
        let dependency =
            needed.find(|it| !it.is_namespace() && is_foreign(&it) && is_only_for_these(it));
        let why = if !bindings::may_be_placed(key) {
            format!("it has {key}, which belongs on the hub; move that to another Kustomization")
        } else if writer.as_ref() != Some(&owner.key) {
            format!("it shares {key} with another owner")
        } else if let Some(dependent) = dependent {
            format!("{dependent} stays a template, and needs {key}")
        } else if let Some(dependency) = dependency {
            format!(
                "{dependency} is on the clusters only as a dependency of {key}; let a policy select it"
            )
        } else {
            return;
        };
        self.obstacles.push(why);
    }

    fn add_rollouts(&mut self, hub: &Context, owner: &Owner) {
        let templates = self.objects.iter().filter_map(|it| hub.cache.value(it));
        let mut all: BTreeSet<_> = templates.filter_map(|it| hub.fleet.rollout_of(&it)).collect();
        let own = hub.fleet.rollout_of(&owner.stored);
        self.missing_rollout = all.first().filter(|_| own.is_none()).map(|it| it.rollout.clone());
        all.extend(own);
        let busy = all.iter().filter(|it| !it.is_complete);
        self.unrest.extend(busy.map(|it| format!("{} is not complete", it.rollout)));
        if all.len() > 1 {
            let names = list(all.iter().map(|it| &it.rollout), MOST_NAMED);
            self.obstacles
                .push(format!("instances follow one rollout, and it has several: {names}"));
        }
        self.rollout = all.pop_first();
    }

    fn add_scalers(&mut self, hub: &Context) {
        for key in hub
            .cache
            .keys(|(_, kind)| ["FederatedHPA", "CronFederatedHPA"].contains(&kind.as_str()))
        {
            let target = hub.cache.value(&key).and_then(|it| scale_target(&it));
            if let Some(target) = target.filter(|it| self.objects.contains(it)) {
                self.obstacles.push(format!("{key} scales {target}, and cannot scale instances"));
            }
        }
    }
}
