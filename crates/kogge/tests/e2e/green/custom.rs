//! The health of custom resources. The tests play their controllers.

use kogge_testkit::kubectl::{self, Version};
use kogge_testkit::{Api, SOON, wait_until};

use crate::flux::followed::{Followed, file, kustomization};

const CLUSTERS: [&str; 3] = ["member1", "member2", "member3"];

const STAGES: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: all}
spec:
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}, timeout: 6s}
  - {name: production}
";

/// A custom resource `main` of the given kind, which a Kustomization applies and waits for.
struct Custom {
    fleet: Followed,
    group: &'static str,
    kind: &'static str,
}

fn manifest(group: &str, kind: &str, size: u32) -> (String, String) {
    let head = format!("apiVersion: {group}/v1\nkind: {kind}\nmetadata: {{name: main}}\n");
    file("app/main.yaml", &format!("{head}spec: {{size: {size}}}\n"))
}

impl Custom {
    fn start(group: &'static str, kind: &'static str) -> Option<Self> {
        let plural = format!("{}s", kind.to_lowercase());
        let definition = format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
             metadata: {{name: {plural}.{group}}}\nspec:\n  group: {group}\n  scope: Namespaced\n  \
             names: {{kind: {kind}, plural: {plural}}}\n  versions:\n  - {{name: v1, served: true, \
             storage: true, subresources: {{status: {{}}}}, schema: {{openAPIV3Schema: \
             {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}\n"
        );
        let files = [file("app/crd.yaml", &definition), manifest(group, kind, 1)];
        kubectl::or_skip(Version::V1_37)?;
        let fleet = Followed::by_fleet(&files);
        fleet.hub.apply(kustomization("app", &["wait: true"]));
        Some(Self { fleet, group, kind })
    }

    fn hub(&self) -> &Api {
        &self.fleet.hub
    }

    fn name(&self) -> String {
        format!("{}s.{}/main", self.kind.to_lowercase(), self.group)
    }

    fn resize(&self, size: u32) {
        self.fleet.commit(&[manifest(self.group, self.kind, size)]);
    }

    /// Waits until the cluster has this size, and writes its status there.
    fn report(&self, cluster: &str, size: u32, status: &str) {
        let member = self.hub().member(cluster);
        let name = self.name();
        wait_until(SOON, "the cluster has the object", || {
            let found = member.try_get([&name, "-o", "jsonpath={.spec.size}"]);
            found.ok().filter(|it| *it == size.to_string())
        });
        let patch = format!(r#"{{"status":{status}}}"#);
        member.kubectl(["patch", &name, "--subresource=status", "--type=merge", "-p", &patch]).ok();
    }

    #[track_caller]
    fn why_shows(&self, text: &str) {
        wait_until(SOON, &format!("kogge why shows {text}"), || {
            Some(self.hub().why(&self.name(), "default")).filter(|it| it.contains(text))
        });
    }

    fn is_ready_on_the_hub(&self) -> bool {
        self.hub()
            .kubectl(["wait", &self.name(), "--for=condition=Ready", "--timeout=0"])
            .result()
            .is_ok()
    }

    fn add_stages(&self) {
        self.hub().apply(STAGES);
        self.stages_show("revision 1 is on all stages");
    }

    #[track_caller]
    fn stages_show(&self, text: &str) {
        self.hub().shows("get stagedrollout all -o jsonpath={.status.conditions[0].message}", text);
    }
}

#[test]
fn degraded_argo_rollout_stops_its_stage_and_fails_its_kustomization() {
    let Some(it) = Custom::start("argoproj.io", "Rollout") else { return };
    for cluster in CLUSTERS {
        it.report(cluster, 1, r#"{"phase":"Healthy","observedGeneration":"1"}"#);
    }
    it.fleet.reports("app", "Healthy", "True");
    it.add_stages();
    it.resize(2);
    it.report("member1", 2, r#"{"phase":"Degraded","observedGeneration":"2","message":"no"}"#);
    it.stages_show("stage canary has failed");
    it.why_shows("unhealthy: failed by its CEL rule: phase Degraded: no");
    let size = it.hub().member("member2").get([&it.name(), "-o", "jsonpath={.spec.size}"]);
    assert_eq!(size, "1");
    it.fleet.reports("app", "Healthy", "False HealthCheckFailed");
}

fn ready(generation: u32) -> String {
    let condition = format!(r#""type":"Ready","status":"True","observedGeneration":{generation}"#);
    format!(r#"{{"conditions":[{{{condition}}}]}}"#)
}

#[test]
fn ready_on_one_cluster_is_not_ready() {
    let Some(it) = Custom::start("example.com", "Widget") else { return };
    let ready = r#"{"conditions":[{"type":"Ready","status":"True"}]}"#;
    it.report("member1", 1, ready);
    it.hub().shows(format!("get {} -o jsonpath={{.status.conditions}}", it.name()), "Ready");
    assert!(!it.is_ready_on_the_hub());
    it.report("member2", 1, ready);
    it.report("member3", 1, ready);
    wait_until(SOON, "it is ready", || it.is_ready_on_the_hub().then_some(()));
}

#[test]
fn stale_condition_on_one_cluster_is_not_ready() {
    let Some(it) = Custom::start("example.com", "Widget") else { return };
    // A cluster that missed the first size would have the second as its generation 1.
    it.report("member1", 1, "{}");
    it.report("member2", 1, "{}");
    it.report("member3", 1, &ready(1));
    it.resize(2);
    it.report("member1", 2, &ready(2));
    it.report("member2", 2, &ready(2));
    it.report("member3", 2, r#"{"note":"the controller hangs"}"#);
    let reports = "get resourcebindings -o jsonpath={..aggregatedStatus[*].status}";
    it.hub().shows(reports, "the controller hangs");
    assert!(!it.is_ready_on_the_hub());
    it.fleet.reports("app", "Healthy", "Unknown Progressing");
    it.report("member3", 2, &ready(2));
    wait_until(SOON, "it is ready", || it.is_ready_on_the_hub().then_some(()));
    it.fleet.reports("app", "Healthy", "True");
}

#[test]
fn unjudged_health_is_shown_until_the_fleet_has_a_rule() {
    let Some(it) = Custom::start("example.com", "Widget") else { return };
    for cluster in CLUSTERS {
        it.report(cluster, 1, r#"{"mood":"sad"}"#);
    }
    it.why_shows("applied: health not judged");
    it.add_stages();
    it.resize(2);
    it.stages_show("revision 2 is on all stages; widget.example.com/main -n default on member1: health not judged");

    let rules = |failed: &str| {
        let rule =
            format!("[{{apiVersion: example.com/v1, current: 'true', failed: \"{failed}\"}}]");
        let data = format!("--from-literal=healthCheckExprs={rule}");
        it.hub()
            .kubectl(["create", "configmap", "kogge-health-rules", "-n", "kogge-system", &data])
            .result()
    };
    let refusal = rules("status.mood ==").unwrap_err();
    assert!(
        refusal.contains("data.healthCheckExprs[0]: invalid CEL expression: failed"),
        "{refusal}"
    );
    rules("status.mood == 'sad'").unwrap();
    it.why_shows("is unhealthy on 3 of 3 clusters");
}
