//! Notices that a running Helm waits for objects that run on no cluster.
//!
//! Hook Jobs and test Pods are templates like all others. Without a policy, Helm would wait for them
//! until its timeout, and then report only that.

use std::time::Duration;

use kogge_api::flux::HelmRelease;
use kogge_client::Error;
use kogge_engine::bindings;
use kogge_model::{ObjectKey, object, well_known::HELM_HOOK};
use kogge_release::awaits_objects;
use serde_json::Value;

use super::{
    ReleaseController, Subject,
    objects::{first_few, name},
};

/// Kinds that Helm waits for, and that become ready only on a cluster.
const AWAITED: [(&str, &str); 6] = [
    ("batch", "Job"),
    ("", "Pod"),
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("apps", "DaemonSet"),
    ("", "PersistentVolumeClaim"),
];
/// The time in which a new object gets its binding.
const PLACED_WITHIN: Duration = Duration::from_secs(2);

impl ReleaseController {
    /// Names such objects in the conditions. Ends Helm if the user has changed or deleted the
    /// HelmRelease meanwhile, unless a hook runs: it may be migrating a database.
    pub(super) async fn supervise(
        &self,
        subject: &Subject,
        started: &HelmRelease,
        elapsed: Duration,
    ) -> Result<(), Error> {
        self.supervise_templates(subject, started).await;
        let mut status = subject.it.status.clone();
        let unplaced = self.unplaced(started, elapsed);
        let now = &subject.it.metadata;
        let then = &started.metadata;
        let is_changed =
            (now.generation, now.deletion_timestamp) != (then.generation, then.deletion_timestamp);
        let ends = unplaced.is_some() && is_changed && !self.runs_hook(started.target_namespace());
        let wait = unplaced.clone().or_else(|| self.runs.waiting_change(&subject.key, &subject.it));
        awaits_objects(&mut status, wait.as_deref());
        self.runs.set_obstacle(&subject.key, unplaced, ends);
        self.write_status(subject, &status).await
    }

    /// The objects of a release that become ready only on a cluster.
    pub(super) fn awaited(&self, release: &HelmRelease) -> Vec<Value> {
        let like = |(group, kind)| ObjectKey::new(group, kind, release.target_namespace(), "");
        AWAITED.into_iter().flat_map(|kind| self.labelled(release, &like(kind))).collect()
    }

    fn unplaced(&self, release: &HelmRelease, elapsed: Duration) -> Option<String> {
        let namespace = release.target_namespace();
        let now = (self.hub.now)();
        let like = |(group, kind)| ObjectKey::new(group, kind, namespace, "");
        let is_unplaced = |object: &Value| {
            let created =
                object::text(object, "/metadata/creationTimestamp").parse().unwrap_or(now);
            // Hooks of earlier runs stay on the hub. Times have whole seconds.
            let is_old = created + Duration::from_secs(1) + elapsed < now;
            if is_old && object::annotation(object, HELM_HOOK).is_some() {
                return false;
            }
            // A volume claim may be placed as a dependency of a workload, without a binding.
            created + PLACED_WITHIN < now
                && object["status"]["phase"] != "Bound"
                && !self.is_placed(object)
        };
        let all = self.awaited(release).into_iter();
        let names = first_few(all.filter(is_unplaced).map(|it| name(&it)).collect()).join(", ");
        if names.is_empty() {
            None
        } else if bindings::may_be_template(&like(("", "Pod"))) {
            Some(format!(
                "no policy selects {names}, and the hub runs no pods; add the kind to the \
                 resourceSelectors of a PropagationPolicy in namespace {namespace}"
            ))
        } else if bindings::may_be_placed(&like(("", "Pod"))) {
            Some(format!(
                "no policy selects {names}, and the hub runs no pods; add the kind and the \
                 namespace {namespace} to the resourceSelectors of a ClusterPropagationPolicy"
            ))
        } else {
            Some(format!(
                "no cluster gets {names}, since objects in kogge-system stay on the hub; set \
                 spec.targetNamespace to another namespace"
            ))
        }
    }

    fn is_placed(&self, object: &Value) -> bool {
        self.hub.cache.stored_binding(&ObjectKey::of(object)).is_some()
    }

    /// Hooks of all releases count, since they may lack the labels of their HelmRelease.
    fn runs_hook(&self, namespace: &str) -> bool {
        let has_ended = |hook: &Value| {
            let is = |state| {
                hook["status"]["phase"] == state || object::condition(hook, state).is_some()
            };
            ["Complete", "Succeeded", "Failed"].into_iter().any(is)
        };
        let kinds = [("batch", "Job"), ("", "Pod")]
            .map(|(group, kind)| ObjectKey::new(group, kind, namespace, ""));
        let all = kinds.iter().flat_map(|it| self.hub.cache.with_prefix(it, |_| true));
        let mut hooks = all.filter(|it| it.mentions(HELM_HOOK)).map(|it| it.value());
        hooks.any(|it| self.is_placed(&it) && !has_ended(&it))
    }
}
