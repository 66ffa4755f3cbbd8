//! While a stage waits for an approval, nothing of that revision has happened on its clusters.

mod chart_switch;
mod chart_values;
mod chart_volumes;
mod charts;
mod previews;
mod removals;
mod revisions;
mod secrets;
mod switch;

use kogge_api::rollout::{RolloutRequest, RolloutStatus};
use kogge_testkit::Api;
use serde_json::json;

use crate::{
    going_back::{CANARY, Way, start},
    shop::Shop,
};

const WAITS: &str = "stage production waits for an approval";
pub const ALL: &str = "clusterstagedrollout all";
const UID: &str = "-o jsonpath={.metadata.uid}{.metadata.deletionTimestamp}";

/// Two clusters that run version 1 of `web`. The second one needs an approval.
fn start_with_approval(way: Way) -> Shop {
    start(way, &format!("stages: [{{{CANARY}}}, {{name: production, approval: true}}]"))
}

pub fn status(hub: &Api, rollout: &str) -> RolloutStatus {
    serde_json::from_str(&hub.get(format!("{rollout} -o jsonpath={{.status}}"))).unwrap()
}

#[track_caller]
pub fn ask(hub: &Api, rollout: &str, request: RolloutRequest) {
    let status = status(hub, rollout);
    assert_eq!(request.refusal(&status), None, "{status:?}");
    let annotations = json!({request.annotation(): request.value(&status)});
    hub.patch(rollout, json!({"metadata": {"annotations": annotations}}));
}

/// A Job that takes two seconds.
pub fn migration(name: &str, exit_code: u8) -> String {
    format!(
        "---
apiVersion: batch/v1
kind: Job
metadata: {{name: {name}, namespace: default}}
spec:
  backoffLimit: 0
  template:
    metadata: {{annotations: {{kogge.dev/sim-duration: 2s, kogge.dev/sim-exit-code: '{exit_code}'}}}}
    spec: {{restartPolicy: Never, containers: [{{name: job, image: job}}]}}
"
    )
}

/// The names of the objects of a kind on each cluster.
fn names(shop: &Shop, kind: &str) -> [String; 2] {
    shop.rig.members().map(|it| it.get(format!("{kind} -o jsonpath={{.items[*].metadata.name}}")))
}
