//! HelmReleases and Kustomizations with an instance for each cluster, and `spec.kubeConfig`. The
//! steps share one fleet, and run at the same time.

mod approvals;
mod dns;
mod environments;
mod examples;
mod gate;
mod health;
mod nested;
mod operations;
mod outputs;
mod plans;
mod releases;
mod repair;
mod shared;
mod sources;
mod stages;
mod tenants;
mod undo;
mod windows;

use std::thread;

use jiff::Timestamp;
use kogge_git::{Author, init_with};
use kogge_testkit::{Api, Fleet, kubectl::helm_or_skip};

use crate::scenarios::helm::charts::{Charts, apply};

/// A fleet of two clusters, with a repository of charts.
struct Instances {
    hub: Api,
    members: [Api; 2],
    charts: Charts,
    running: Fleet,
}

impl Instances {
    fn or_skip(args: &[&str]) -> Option<Self> {
        helm_or_skip()?;
        let running = Fleet::or_skip(&[&["--members=2"], args].concat())?;
        let hub = running.hub.clone();
        let charts = Charts::or_skip(&hub, "shop")?;
        Some(Self { hub, members: running.members(), charts, running })
    }

    /// Makes a repository of files, and a GitRepository `NAMESPACE/NAME` for it.
    fn repository(&self, namespace: &str, name: &str, files: &[(String, String)]) {
        let path = self.running.dir().join(name);
        let files: Vec<(&str, &str)> = files.iter().map(|it| (&*it.0, &*it.1)).collect();
        init_with(&path, &files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
        let source = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
             metadata: {{name: {name}, namespace: {namespace}}}\n\
             spec: {{url: 'file://{}', interval: 1h, ref: {{branch: main}}}}\n",
            path.display()
        );
        apply(&self.hub, &source);
    }

    /// A field of an object on each cluster. It is empty if the object is missing.
    fn on_members(&self, object: &str, path: &str) -> [String; 2] {
        let line = format!("get {object} --ignore-not-found -o jsonpath={{{path}}}");
        self.members.each_ref().map(|it| it.kubectl(&line).ok())
    }
}

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

/// A Kustomization of a GitRepository in `kogge-system`, with more fields.
fn kustomization(namespace: &str, name: &str, source: &str, more: &str) -> String {
    format!(
        "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: {name}, namespace: {namespace}}}\n\
         spec: {{interval: 1h, retryInterval: 1s, prune: true, \
         sourceRef: {{kind: GitRepository, name: {source}, namespace: kogge-system}}, {more}}}\n"
    )
}

/// A changed label of a cluster makes all its instances leave data, so this has its own fleet.
#[test]
fn charts_write_instances_and_labels_delete_no_data() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    nested::publish(&fleet);
    dns::release_has_a_name_and_keeps_it_after_a_typo(&fleet);
    nested::chart_writes_instances_and_labels_delete_no_data(&fleet);
    nested::release_of_flux_is_held_and_holds_nothing_else(&fleet);
}

#[test]
fn each_cluster_gets_its_own_instance() {
    let args = ["--default-service-account=default"];
    let Some(mut fleet) = Instances::or_skip(&args) else { return };
    let steps: [fn(&Instances); 7] = [
        releases::add_on_follows_the_labels_of_clusters,
        releases::failed_cluster_holds_only_its_own_dependents,
        releases::release_that_runs_for_the_fleet_stays_there,
        environments::changed_label_leaves_data_with_its_namespace,
        environments::each_cluster_runs_its_own_directory,
        tenants::instance_has_only_the_rights_of_its_service_account,
        tenants::kubeconfig_reaches_a_cluster_without_plugins,
    ];
    thread::scope(|scope| {
        for step in &steps {
            scope.spawn(|| step(&fleet));
        }
    });
    releases::cluster_that_leaves_keeps_its_release(&mut fleet);
}
