//! Converts the strategy RollingSync to a ClusterStagedRollout.
//!
//! Argo CD's steps select Applications by their labels. kogge's stages select clusters.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::kind::CLUSTER_ROLLOUT;
use kogge_model::{Selector, labels_of};
use serde_json::{Value, json};

use crate::argocd::{
    app::{App, Clusters},
    fields::{Fields, put, scalar},
    output::affinity,
};

pub struct Strategy {
    steps: Vec<Step>,
    /// The label of a cluster from which the template copies a label of the Application.
    cluster_labels: BTreeMap<String, String>,
}

struct Step {
    expressions: Vec<Value>,
    needs_approval: bool,
}

pub struct Rollout {
    name: String,
    stages: Vec<Value>,
}

impl Strategy {
    pub fn take(spec: &mut Fields, template: &Value) -> Option<Self> {
        if spec.text("strategy.type") != "RollingSync" {
            return None;
        }
        let steps = spec.each("strategy.rollingSync.steps", |step| {
            let limit = step.text("maxUpdate");
            let needs_approval = ["0", "0%"].contains(&limit.as_str());
            if !needs_approval && !["", "100%"].contains(&limit.as_str()) {
                step.note("maxUpdate", "not carried over; all clusters of a stage change together");
            }
            Step { expressions: step.list("matchExpressions"), needs_approval }
        });
        let labels = labels_of(&template["metadata"]["labels"]).into_iter();
        let copied = labels.filter_map(|(name, text)| Some((name, cluster_label(&text)?)));
        Some(Self { steps, cluster_labels: copied.collect() })
    }

    /// Whether all steps can select clusters by their labels.
    pub fn selects_cluster_labels(&self) -> bool {
        let mut expressions = self.steps.iter().flat_map(|it| &it.expressions);
        expressions.all(|it| self.cluster_labels.contains_key(&scalar(&it["key"])))
    }

    /// Returns the rollout for the Applications of a set, and notes.
    pub fn rollout(&self, set: &str, apps: &[App]) -> (Rollout, BTreeSet<String>) {
        let mut stages = Vec::new();
        let mut notes = BTreeSet::new();
        let mut staged = BTreeSet::new();
        for (at, step) in self.steps.iter().enumerate() {
            let mut clusters = self.clusters(step, apps);
            if let Clusters::Named(names) = &mut clusters {
                let count = names.len();
                names.retain(|it| staged.insert(it.clone()));
                if names.len() < count {
                    notes.insert(format!(
                        "spec.strategy.rollingSync.steps[{at}]: a cluster belongs to its first \
                         step only, with all its Applications"
                    ));
                }
                if names.is_empty() {
                    continue;
                }
            }
            let name = format!("step-{}", at + 1);
            let mut stage = json!({"name": name, "targetCluster": affinity(&clusters)});
            put(&mut stage, "approval", step.needs_approval);
            stages.push(stage);
        }
        // Argo CD syncs the Applications of no step only by hand.
        let is_staged =
            |it: &App| matches!(&it.clusters, Clusters::Named(it) if it.is_subset(&staged));
        if !apps.iter().all(is_staged) {
            stages.push(json!({"name": "manual", "approval": true}));
        }
        (Rollout { name: format!("argocd-{set}"), stages }, notes)
    }

    fn clusters(&self, step: &Step, apps: &[App]) -> Clusters {
        let mut expressions = step.expressions.clone();
        if apps.iter().any(|it| matches!(it.clusters, Clusters::Selected(_))) {
            for it in &mut expressions {
                it["key"] = json!(self.cluster_labels.get(&scalar(&it["key"])));
            }
            return Clusters::Selected(json!({"matchExpressions": expressions}));
        }
        let selector = Selector::from_value(&json!({"matchExpressions": expressions}));
        let mut names = BTreeSet::new();
        for app in apps {
            let is_match = selector.as_ref().is_ok_and(|it| it.matches(&labels_of(&app.labels)));
            if let (true, Clusters::Named(own)) = (is_match, &app.clusters) {
                names.extend(own.iter().cloned());
            }
        }
        Clusters::Named(names)
    }
}

/// Returns the label of `{{metadata.labels.env}}` or of `{{index .metadata.labels "env"}}`.
fn cluster_label(template: &str) -> Option<String> {
    let action = template.strip_prefix("{{")?.strip_suffix("}}")?.trim();
    let indexed = action.strip_prefix("index .metadata.labels ").map(|it| it.trim_matches('"'));
    let label = indexed.or(action.trim_start_matches('.').strip_prefix("metadata.labels."))?;
    (!label.contains([' ', '|', '}'])).then(|| label.to_owned())
}

impl Rollout {
    pub fn object(&self, selectors: &[Value]) -> Value {
        json!({"apiVersion": CLUSTER_ROLLOUT.api_version(), "kind": CLUSTER_ROLLOUT.name,
            "metadata": {"name": self.name},
            "spec": {"resourceSelectors": selectors, "stages": self.stages}})
    }
}
