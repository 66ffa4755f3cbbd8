use std::cell::Cell;

use kogge_engine::cache::{Cache, Object};
use kogge_model::ObjectKey;
use serde_json::{Value, json};

use super::{Summaries, series::Series};

struct Fleet {
    cache: Cache,
    revision: Cell<u64>,
    summaries: Summaries,
}

impl Fleet {
    /// A fleet with the cluster `eu`.
    fn new(limit: usize) -> Self {
        let cache = Cache::default();
        let revision = Cell::new(0);
        let fleet = Self { cache, revision, summaries: Summaries::new(limit) };
        fleet.store(&cluster(&json!({})));
        fleet
    }

    fn store(&self, object: &Value) {
        self.revision.set(self.revision.get() + 1);
        let stored = Object::new(object.to_string().into(), self.revision.get());
        self.cache.update(&ObjectKey::of(object), Some(stored));
    }

    fn scrape(&self) -> Series {
        self.summaries.series(&self.cache, |_, target| target.replicas)
    }

    #[track_caller]
    fn check(&self, prefix: &str, want: &[&str]) {
        assert_eq!(self.scrape().text(prefix).lines().collect::<Vec<_>>(), want);
    }
}

fn cluster(status: &Value) -> Value {
    json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "eu"}, "spec": {}, "status": status})
}

/// The binding of a Deployment with two replicas on `eu`, and two on a cluster that has left.
fn binding(name: &str, ready: u32) -> Value {
    let status = json!({"replicas": ready, "readyReplicas": ready, "availableReplicas": ready,
        "updatedReplicas": ready});
    let state = if ready == 2 { "Current" } else { "InProgress" };
    json!({
        "apiVersion": "work.karmada.io/v1alpha2", "kind": "ResourceBinding",
        "metadata": {"namespace": "shop", "name": format!("{name}-deployment")},
        "spec": {
            "resource": {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop", "name": name},
            "clusters": [{"name": "eu", "replicas": 2}, {"name": "left", "replicas": 2}]},
        "status": {"aggregatedStatus": [{"clusterName": "eu", "state": state, "status": status}]},
    })
}

#[test]
fn limit_keeps_unhealthy_workloads_and_complete_sums() {
    let fleet = Fleet::new(14);
    for (name, ready) in [("a", 2), ("b", 2), ("c", 1)] {
        fleet.store(&binding(name, ready));
    }
    let kept = [
        "kube_deployment_spec_replicas{cluster=eu,namespace=shop,deployment=a} 2",
        "kube_deployment_spec_replicas{cluster=eu,namespace=shop,deployment=c} 2",
    ];
    fleet.check("kube_deployment_spec", &kept);
    let sums = [
        "kogge_cluster_replicas_desired{cluster=eu} 6",
        "kogge_cluster_replicas_ready{cluster=eu} 5",
    ];
    fleet.check("kogge_cluster_replicas", &sums);
    assert!(fleet.scrape().text("kogge_metrics_omitted").contains("{group=workloads} 5\n"));
}

#[test]
fn dead_cluster_has_no_ready_replicas() {
    let fleet = Fleet::new(100);
    fleet.store(&binding("web", 2));
    fleet.check("kogge_cluster_replicas_ready", &["kogge_cluster_replicas_ready{cluster=eu} 2"]);
    fleet.store(&cluster(&json!({"conditions": [{"type": "Dead", "status": "True"}]})));
    fleet.check("kogge_cluster_replicas_ready", &["kogge_cluster_replicas_ready{cluster=eu} 0"]);
}

#[test]
fn scrape_parses_only_changed_objects() {
    let fleet = Fleet::new(100);
    let parsed = Cell::new(0);
    let scrape = || {
        fleet.summaries.series(&fleet.cache, |_, target| {
            parsed.set(parsed.get() + u32::from(target.name == "eu"));
            None
        });
        parsed.take()
    };
    fleet.store(&binding("a", 0));
    fleet.store(&binding("b", 0));
    assert_eq!((scrape(), scrape()), (2, 0));
    fleet.store(&binding("b", 1));
    assert_eq!(scrape(), 1);
}

#[test]
fn only_faults_of_a_binding_have_series() {
    let fleet = Fleet::new(100);
    let mut stuck = binding("db", 2);
    stuck["status"]["conditions"] = json!([
        {"type": "Scheduled", "status": "True", "reason": "Success"},
        {"type": "Failover", "status": "False", "reason": "KeepsData"},
    ]);
    fleet.store(&stuck);
    fleet.check("kogge_failover", &["kogge_failover_templates{reason=KeepsData} 1"]);
    let fault = "kogge_template_condition{kind=Deployment,namespace=shop,name=db,\
                 condition=Failover,status=false,reason=KeepsData} 1";
    fleet.check("kogge_template_condition", &[fault]);
}

#[test]
fn capacity_is_in_base_units() {
    let fleet = Fleet::new(0);
    fleet.store(&cluster(&json!({"resourceSummary": {
        "allocatable": {"cpu": "4", "memory": "1Gi", "nvidia.com/gpu": "1"},
        "allocated": {"cpu": "250m", "memory": "1Ki"}}})));
    let requested = [
        "kogge_cluster_requested{cluster=eu,resource=cpu,unit=core} 0.25",
        "kogge_cluster_requested{cluster=eu,resource=memory,unit=byte} 1024",
        "kogge_cluster_requested{cluster=eu,resource=nvidia_com_gpu,unit=integer} 0",
    ];
    fleet.check("kogge_cluster_requested", &requested);
}

#[test]
fn revision_of_a_kustomization_is_as_old_as_its_first_success() {
    let fleet = Fleet::new(100);
    let run = |status, time| json!({"lastReconciledStatus": status, "firstReconciled": time});
    fleet.store(&json!({
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
        "metadata": {"namespace": "ci", "name": "shop"}, "spec": {"sourceRef": {"name": "repo"}},
        "status": {
            "lastAppliedRevision": "main@sha1:1", "conditions": [{"type": "Ready", "status": "False"}],
            "history": [run("HealthCheckFailed", "1970-01-01T00:02:00Z"),
                        run("ReconciliationSucceeded", "1970-01-01T00:01:00Z")]},
    }));
    let time =
        "kogge_flux_revision_timestamp_seconds{kind=Kustomization,namespace=ci,name=shop} 60";
    fleet.check("kogge_flux", &[time]);
    let info = "gotk_resource_info{customresource_group=kustomize.toolkit.fluxcd.io,\
        customresource_kind=Kustomization,customresource_version=v1,exported_namespace=ci,\
        name=shop,ready=False,suspended=false,revision=main@sha1:1,source_name=repo} 1";
    fleet.check("gotk", &[info]);
}
