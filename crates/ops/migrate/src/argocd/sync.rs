//! Converts the sync policy of an Application.

use kogge_model::object;
use serde_json::{Value, json};

use super::fields::{Fields, is_set, put, scalar};

/// These options describe how kogge always works.
const ALWAYS: [&str; 9] = [
    "ApplyOutOfSyncOnly=true",
    "CreateNamespace=true",
    "PruneLast=true",
    "PrunePropagationPolicy=background",
    "Replace=false",
    "RespectIgnoreDifferences=true",
    "ServerSideApply=true",
    "SkipDryRunOnMissingResource=true",
    "Validate=true",
];

#[derive(Default)]
pub struct SyncPolicy {
    pub is_automated: bool,
    prunes: bool,
    /// Whether the deletion of the Application deletes its objects.
    cascades: bool,
    forces: bool,
    retry_interval: String,
    /// Rules of Flux's `ignore`.
    ignored: Vec<Value>,
}

impl SyncPolicy {
    /// `is_staged`: an ApplicationSet with RollingSync starts the syncs.
    pub fn take(spec: &mut Fields, app: &Value, is_staged: bool) -> Self {
        let is_enabled = spec.take("syncPolicy.automated.enabled") != false;
        let is_automated = is_staged || is_enabled && spec.get("syncPolicy.automated").is_object();
        if !spec.flag("syncPolicy.automated.selfHeal") && is_automated {
            spec.note("syncPolicy.automated.selfHeal", "is off, but kogge always reverts drift");
        }
        let is_cascade = |it: &Value| scalar(it).starts_with("resources-finalizer.argocd");
        let mut policy = Self {
            is_automated,
            prunes: spec.flag("syncPolicy.automated.prune"),
            cascades: object::items(app, "/metadata/finalizers").iter().any(is_cascade),
            retry_interval: duration(spec.text("syncPolicy.retry.backoff.duration")),
            ignored: spec.each("ignoreDifferences", ignore_rule).into_iter().flatten().collect(),
            ..Self::default()
        };
        for option in spec.list("syncPolicy.syncOptions").iter().map(scalar) {
            match option.as_str() {
                "Force=true" => policy.forces = true,
                "Prune=false" => policy.prunes = false,
                "Delete=false" => policy.cascades = false,
                other if ALWAYS.contains(&other) => {}
                _ => spec.note("syncPolicy.syncOptions", &format!("{option} is not carried over")),
            }
        }
        policy
    }

    pub fn configure_kustomization(&self, spec: &mut Value) {
        spec["prune"] = self.prunes.into();
        spec["deletionPolicy"] = if self.cascades { "Delete" } else { "Orphan" }.into();
        put(spec, "force", self.forces);
        put(spec, "retryInterval", self.retry_interval.as_str());
        put(spec, "ignore", self.ignored.clone());
    }

    pub fn configure_release(&self, spec: &mut Value) {
        spec["driftDetection"]["mode"] = "enabled".into();
        put(spec, "driftDetection.ignore", self.ignored.clone());
        for action in ["install", "upgrade"] {
            spec[action]["strategy"]["name"] = "RetryOnFailure".into();
            put(&mut spec[action], "strategy.retryInterval", self.retry_interval.as_str());
        }
    }

    /// Reports the settings that a HelmRelease lacks.
    pub fn check_release(&self, spec: &mut Fields) {
        if !self.prunes {
            spec.note("syncPolicy.automated.prune", "is off, but a Helm upgrade always prunes");
        }
        if self.forces {
            spec.note("syncPolicy.syncOptions", "Force=true is not carried over");
        }
    }
}

/// A number without a unit means seconds.
fn duration(text: String) -> String {
    if text.parse::<u64>().is_ok() { format!("{text}s") } else { text }
}

fn ignore_rule(rule: &mut Fields) -> Option<Value> {
    let mut converted = json!({"paths": rule.take("jsonPointers")});
    for field in ["group", "kind", "name", "namespace"] {
        let pattern = rule.text(field).replace('*', ".*");
        put(&mut converted, &format!("target.{field}"), pattern);
    }
    let is_used = is_set(&converted["paths"]);
    if is_used {
        rule.note("jsonPointers", "apply on the hub only; agents still revert changes on clusters");
    }
    is_used.then_some(converted)
}
