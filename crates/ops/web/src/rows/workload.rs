//! A template with pods, together with its binding, or a workload that instances have applied.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::try_join_all;
use jiff::Timestamp;
use kogge_api::{flux::Instance, kind};
use kogge_model::{
    ObjectKey,
    object::{items, label, pod_template, text},
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_sync::{
    fault,
    health::{self, health},
};
use kogge_why::State;
use serde_json::Value;

use super::{Binding, Owner, Share, Status, rollout::Selectable, viewed};
use crate::{
    data::{Query, Row, Visit},
    kinds, link,
    problem::Result,
    text::natural,
};

#[derive(Debug, PartialEq)]
pub struct Template {
    pub key: ObjectKey,
    pub containers: Vec<String>,
    pub images: Vec<String>,
    /// The state by the template's own status, for users who may not read bindings.
    pub state: State,
    pub selectable: Selectable,
}

impl Row for Template {
    fn of(template: &Value) -> Self {
        // The time only decides when a pending Pod counts as failed.
        let state = match health(template, Timestamp::UNIX_EPOCH).state {
            _ if fault::of_template(template).is_some() => State::Unhealthy,
            health::State::Current => State::Healthy,
            health::State::Pending => State::Pending,
            health::State::InProgress => State::RollingOut,
            health::State::Terminating => State::Deleting,
            health::State::Failed => State::Unhealthy,
            health::State::Unknown => State::Unknown,
        };
        Self {
            key: ObjectKey::of(template),
            containers: of_containers(template, "/name"),
            images: images(template),
            state,
            selectable: Selectable::of(template),
        }
    }
}

#[derive(Clone)]
pub struct Workload {
    pub template: Arc<Template>,
    pub binding: Option<Arc<Binding>>,
    /// The copies of a workload that instances have applied. `template` is then no object of the hub.
    delivered: Vec<Share>,
    pub status: Status,
    /// The applications of a workload that kogge has not deployed. `None` for kogge's own.
    pub foreign: Option<Vec<ObjectKey>>,
}

impl Workload {
    /// Returns the workloads that the user may list, those with a problem first.
    pub async fn all(visit: &Visit, namespace: &str) -> Result<Vec<Self>> {
        let (mut all, of_instances) = tokio::try_join!(
            Box::pin(Self::of_templates(visit, namespace)),
            Box::pin(Self::of_instances(visit, namespace, None))
        )?;
        all.extend(of_instances);
        all.sort_by(|a, b| a.order().cmp(&b.order()));
        Ok(all)
    }

    pub async fn of_templates(visit: &Visit, namespace: &str) -> Result<Vec<Self>> {
        let query = |it| Query::all(it).namespace(namespace);
        let templates =
            kinds::workloads().map(|it| visit.visible::<Template>(query(it).labels(kinds::ON_HUB)));
        let bindings = visit.visible::<Binding>(query(kind::BINDING.resource()));
        let (templates, bindings) = tokio::try_join!(try_join_all(templates), bindings)?;
        let readable = BTreeSet::from_iter(visit.namespaces(&kind::BINDING.resource()).await?);
        let bindings: BTreeMap<_, _> = bindings.iter().map(|it| (&it.template, it)).collect();
        let workload = |template: Arc<Template>| {
            let binding = bindings.get(&template.key).map(|it| Arc::clone(it));
            let sees_bindings = readable.contains("") || readable.contains(&template.key.namespace);
            let unbound = if sees_bindings { State::Nowhere } else { template.state };
            let status = binding.as_ref().map_or_else(|| unbound.into(), |it| it.status());
            Self { template, binding, delivered: Vec::new(), status, foreign: None }
        };
        Ok(templates.into_iter().flatten().map(workload).collect())
    }

    pub fn of_template(object: &Value, binding: Arc<Binding>) -> Self {
        let template = Arc::new(Template::of(object));
        Self {
            template,
            status: binding.status(),
            binding: Some(binding),
            delivered: Vec::new(),
            foreign: None,
        }
    }

    /// `only` selects one workload.
    pub async fn of_instances(
        visit: &Visit,
        namespace: &str,
        only: Option<&ObjectKey>,
    ) -> Result<Vec<Self>> {
        let (owners, viewed) = tokio::try_join!(
            Box::pin(Owner::all(visit)),
            Box::pin(viewed::shares(visit, namespace, only))
        )?;
        let shares = owners.iter().flat_map(|it| it.shares()).chain(&viewed);
        Ok(Self::of_shares(shares.filter(|(key, _)| {
            ["", &key.namespace].contains(&namespace) && only.is_none_or(|it| it == key)
        })))
    }

    /// Joins the copies that instances have applied. The first share of a cluster counts.
    pub fn of_shares<'a>(shares: impl Iterator<Item = &'a (ObjectKey, Share)>) -> Vec<Self> {
        let mut all = BTreeMap::<&ObjectKey, BTreeMap<_, &Share>>::new();
        for (key, share) in shares {
            all.entry(key).or_default().entry(natural(share.cluster())).or_insert(share);
        }
        let workload = |(key, shares): (&ObjectKey, BTreeMap<_, &Share>)| {
            let mut delivered: Vec<Share> = shares.into_values().cloned().collect();
            // As for a template, the newest revision has the desired images.
            let newest = delivered.iter().filter_map(|it| it.stage_revision).max();
            let leading = delivered.iter().filter(|it| it.stage_revision == newest);
            let images = most_common(leading.map(|it| &it.images))?.clone();
            for it in &mut delivered {
                it.is_behind = it.stage_revision < newest && it.images != images;
            }
            let worst = delivered.iter().max_by_key(|it| (it.tone(), it.report.state))?;
            let status = Status::new(worst.tone(), worst.state());
            let template = Arc::new(Template {
                key: key.clone(),
                containers: Vec::new(),
                images,
                state: worst.report.state,
                selectable: Selectable::default(),
            });
            Some(Self { template, binding: None, delivered, status, foreign: None })
        };
        all.into_iter().filter_map(workload).collect()
    }

    /// The page of the workload, limited to these clusters unless the pattern is empty.
    pub fn link(&self, clusters: &str) -> String {
        let page = if self.foreign.is_some() { link::foreign } else { link::to };
        match clusters {
            "" => page(self.key()),
            _ => page(self.key()) + &link::query(&[("cluster", clusters)]),
        }
    }

    /// The key of the template, or that of an instance's copy on a cluster.
    pub fn key_on(&self, cluster: &str) -> ObjectKey {
        let mut key = self.key().clone();
        if !self.is_template() {
            key.name = Instance::name_on_hub(&key.name, cluster);
        }
        key
    }

    pub fn is_template(&self) -> bool {
        self.delivered.is_empty()
    }

    pub fn order(&self) -> impl Ord {
        (self.status.tone.rank(), &self.key().namespace, natural(&self.key().name))
    }

    pub fn key(&self) -> &ObjectKey {
        &self.template.key
    }

    pub fn shares(&self) -> &[Share] {
        self.binding.as_ref().map_or(&self.delivered, |it| &it.shares)
    }

    pub fn on(&self, cluster: &str) -> Option<&Share> {
        match &self.binding {
            Some(binding) => binding.on(cluster),
            None => self.delivered.iter().find(|it| it.cluster() == cluster),
        }
    }
}

fn most_common<T: Ord>(all: impl Iterator<Item = T>) -> Option<T> {
    let mut counts = BTreeMap::<T, usize>::new();
    for it in all {
        *counts.entry(it).or_default() += 1;
    }
    counts.into_iter().rev().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}

pub fn images(workload: &Value) -> Vec<String> {
    of_containers(workload, "/image")
}

fn of_containers(workload: &Value, field: &str) -> Vec<String> {
    let containers = items(pod_template(workload), "/spec/containers");
    containers.iter().map(|it| text(it, field).to_owned()).collect()
}

/// Returns a label selector that the workload's pods match. Other pods may match it too.
pub fn pod_selector(workload: &Value) -> String {
    if workload["kind"] == "Job" && workload["spec"]["manualSelector"] != true {
        return format!("job-name={}", text(workload, "/metadata/name"));
    }
    let labels = workload.pointer("/spec/selector/matchLabels");
    let labels = kogge_model::labels_of(labels.unwrap_or(&Value::Null));
    labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",")
}

/// Returns the Kustomization that has applied an object.
pub fn source(object: &Value) -> Option<ObjectKey> {
    let name = label(object, KUSTOMIZATION_NAME).filter(|it| !it.is_empty())?;
    Some(kind::KUSTOMIZATION.key(label(object, KUSTOMIZATION_NAMESPACE)?, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn template_with_failing_pods_is_unhealthy_without_its_binding() {
        let failure = serde_json::json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
            "status": {"conditions": [{"type": "PodFailure", "status": "True"}]}});
        assert_eq!(Template::of(&failure).state, State::Unhealthy);
    }
}
