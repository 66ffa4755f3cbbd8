//! Collects the stored objects and the clusters' reports about a template.

use std::collections::BTreeMap;

use kogge_agent::link::Outcome;
use kogge_api::work::{ResourceBinding, TargetCluster};
use kogge_model::{ObjectKey, object};
use kogge_state::{
    interpreters,
    quotas::{HELD, usage::with_placed_replicas},
    reports::ObjectReport,
    services,
};
use kogge_sync::status::has_ended;
use serde_json::Value;

use super::{
    StatusController,
    decide::Observed,
    target::{Contact, Target, UNRENDERED},
};

impl StatusController {
    pub(super) fn observe(&self, template: &ObjectKey) -> Option<Observed> {
        let mut object = self.hub.cache.value(template)?;
        let binding = self.hub.cache.binding(template);
        let is_outdated = self.hub.rendered.is_outdated(template, &object);
        let mut reports = self.reports.object(template);
        let stored = binding.iter().flat_map(|it| &it.status.aggregated_status);
        let mut stored: BTreeMap<&str, Option<Value>> =
            stored.map(|it| (it.cluster_name.as_str(), it.status.clone())).collect();
        let mut refused = self.refused_dependencies(&object, binding.as_ref());
        let targets = binding.iter().flat_map(|it| &it.spec.clusters).map(|cluster| {
            let before = stored.remove(cluster.name.as_str()).flatten();
            let target = self.target(template, cluster, reports.remove(&cluster.name), before);
            let suspension = binding.as_ref().and_then(|binding| binding.spec.suspension.as_ref());
            Target {
                refused: refused.remove(&cluster.name).unwrap_or_default(),
                is_suspended: suspension.is_some_and(|all| all.holds(&cluster.name)),
                wanted: if is_outdated { Some(UNRENDERED.to_owned()) } else { target.wanted },
                ..target
            }
        });
        let mut targets: Vec<Target> = targets.collect();
        if services::is_export_or_import(template) {
            self.observe_service(&object, &mut targets);
        }
        let mut written = if targets.is_empty() { Value::Null } else { self.written(&mut object) };
        let held = binding.as_ref().filter(|it| it.metadata.annotations.contains_key(HELD));
        if let Some(held) = held.filter(|_| !targets.is_empty()) {
            written = with_placed_replicas(written, &held.spec);
        }
        Some(Observed {
            now: (self.hub.now)(),
            targets,
            kept: self.hub.works.kept(template),
            decision: self.placement_statuses.get(template),
            failover: self.failover_statuses.get(template),
            notices: self.reports.notices_about(template),
            is_selected: binding.is_none() && self.policies.select(&object).is_some(),
            written,
            rules: self.hub.health_rules.get(&self.hub.cache),
            scripts: interpreters::scripts(&self.hub, &object),
            scale_path: interpreters::scale(&self.hub, &object).map(|it| it.status_replicas),
            template: object,
            binding,
        })
    }

    /// The template as its author wrote it. Each cluster gets a copy to judge, and no rule for the
    /// group `apps` reads the template of the pods, which has most of the defaults.
    fn written(&self, template: &mut Value) -> Value {
        let is_of_apps = object::group(template) == "apps";
        let spec = template.get_mut("spec").and_then(Value::as_object_mut).filter(|_| is_of_apps);
        let pods = spec.and_then(|it| it.remove("template"));
        let written = self.hub.written.of(template);
        if let Some(pods) = pods {
            template["spec"]["template"] = pods;
        }
        written
    }

    /// Dependencies of a template that clusters refused, by cluster. A dependency has no binding of
    /// its own that could report it.
    fn refused_dependencies(
        &self,
        template: &Value,
        binding: Option<&ResourceBinding>,
    ) -> BTreeMap<String, Vec<Outcome>> {
        let mut refused: BTreeMap<String, Vec<Outcome>> = BTreeMap::new();
        if !binding.is_some_and(|it| it.spec.propagate_deps) {
            return refused;
        }
        for key in interpreters::dependencies(&self.hub, template).unwrap_or_default() {
            for (cluster, report) in self.reports.object(&key) {
                let outcome = report.outcome.filter(|it| *it != Outcome::Applied);
                refused.entry(cluster).or_default().extend(outcome);
            }
        }
        refused
    }

    /// `before` is the stored status. The cluster reported it before the hub or its agent started,
    /// and may never repeat it.
    fn target(
        &self,
        template: &ObjectKey,
        placed: &TargetCluster,
        reported: Option<ObjectReport>,
        before: Option<Value>,
    ) -> Target {
        let cluster = &placed.name;
        let contact = self.contact(cluster);
        // A cluster that left reports nothing more. Only the end of a Job or Pod stays true.
        let before = before.filter(|it| contact != Contact::Left || has_ended(&template.kind, it));
        let overridden = self.hub.works.overridden(cluster, template);
        let staging = self.hub.works.staging(template);
        let staged = staging.as_ref().and_then(|it| it.copies.get(cluster));
        let own = overridden.iter().find(|it| it.work.key == *template);
        let is_revised = placed.replicas.is_some() && kogge_health::is_custom(template);
        let own = own
            .map(|it| it.work.clone())
            .or_else(|| is_revised.then(|| self.hub.works.get(cluster, template))?);
        let manifest = own.and_then(|it| serde_json::from_slice::<Value>(&it.manifest).ok());
        Target {
            cluster: cluster.clone(),
            replicas: placed.replicas,
            wanted: self.hub.works.hash(cluster, template),
            contact,
            is_stored: reported.is_none() && before.is_some(),
            report: reported
                .unwrap_or_else(|| ObjectReport { status: before, ..ObjectReport::default() }),
            refused: Vec::new(),
            overridden_spec: manifest.and_then(|mut it| it.get_mut("spec").map(Value::take)),
            override_failure: overridden.iter().rev().find_map(|it| it.failure.clone()),
            is_autoscaled: self.hub.works.is_autoscaled(cluster, template),
            is_suspended: false,
            rollout_wait: staged.and_then(|it| it.waits.clone()),
            is_outdated: staged.is_some_and(|it| it.is_outdated),
        }
    }

    fn contact(&self, name: &str) -> Contact {
        let clusters = self.policies.clusters();
        let Ok(at) = clusters.binary_search_by_key(&name, |it| &it.name) else {
            return Contact::Left;
        };
        let why = || match self.reports.ready(name) {
            Some(Err(unready)) => unready.message,
            _ => "the cluster does not answer".to_owned(),
        };
        match &clusters[at] {
            it if it.is_dead() => Contact::Dead(why()),
            it if it.ready => Contact::Ready,
            _ => Contact::Silent(why()),
        }
    }
}
