//! The upgrade of a fleet in the middle of its work, as docs/upgrading.md describes it.
//!
//! The old version gets templates, instances, a stopped rollout of each, a frozen cluster and a
//! backup. The new version must change nothing on the clusters, and then finish that work.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use kogge_testbed::{Shape, run, site::ADDRESS};

use super::{
    alone, create_namespace, replicas,
    versions::{CLUSTERS, deploy},
    workload,
};
use crate::{
    add_on, environments,
    fleet::{self, Fleet, TAG, contains, from_guide, wait, wait_for},
};

/// Environment variable with the binary of the last release. Without it, the upgrade goes from one
/// tag of the tested binary to another.
const OLD_BINARY: &str = "KOGGE_OLD_BINARY";

const ROLLOUTS: [&str; 2] = ["store -n store", "till -n kogge-system"];

/// The kinds that must keep their uid and their generation on a cluster.
const CLUSTER_KINDS: &str = "namespaces,crds,validatingwebhookconfigurations,deployments,\
    replicasets,jobs,pods,services,pvc";

const HUB_KINDS: &str = "clusters,namespaces,deployments,services,resourcebindings,\
    gitrepositories,kustomizations,helmreleases,backups,propagationpolicies,\
    clusterpropagationpolicies,secrets,configmaps";

/// A rollout that starts again soon stops in the same place, and only its revisions tell.
const ROLLOUT_STATE: &str = ",:.status.phase,:.status.revision,:.status.stages[*].revision";

#[derive(Clone, Copy)]
enum Store {
    Embedded,
    Etcd,
}

/// A line for each object.
struct Objects {
    on_hub: BTreeSet<String>,
    on_clusters: BTreeSet<String>,
}

impl Objects {
    fn read(fleet: &Fleet) -> Result<Self> {
        let list = |kinds: &str, more_columns: &str| {
            format!(
                "kubectl get {kinds} -A --no-headers -o 'custom-columns=:.metadata.namespace,\
                 :.kind,:.metadata.name,:.metadata.uid,:.metadata.deletionTimestamp{more_columns}' \
                 | tr -s ' '"
            )
        };
        let changes = ",:.metadata.generation,:.status.containerStatuses[*].restartCount";
        let specs = list(CLUSTER_KINDS, changes);
        // These have no generation. A run of Helm would add a Secret.
        let data = list("configmaps,secrets", ",:.metadata.resourceVersion");
        let mut on_clusters = BTreeSet::new();
        for cluster in CLUSTERS {
            let listed = fleet.on(cluster, &format!("{specs}\n{data}"))?;
            // The hub and the agent run in namespaces with this prefix.
            let lines = listed.lines().filter(|it| !it.starts_with("kogge"));
            on_clusters.extend(lines.map(|it| format!("{cluster} {it}")));
        }
        let lists = [list(HUB_KINDS, ""), list("stagedrollouts", ROLLOUT_STATE)].join("\n");
        let on_hub = fleet.hub(&lists)?.lines().map(str::to_owned).collect();
        Ok(Self { on_hub, on_clusters })
    }

    fn check_unchanged(&self, fleet: &Fleet) -> Result<()> {
        let now = Self::read(fleet)?;
        let changed: Vec<_> = self.on_clusters.symmetric_difference(&now.on_clusters).collect();
        ensure!(changed.is_empty(), "the clusters have changed: {changed:#?}");
        let lost: Vec<_> = self.on_hub.difference(&now.on_hub).collect();
        ensure!(lost.is_empty(), "the hub has lost or changed {lost:#?}");
        Ok(())
    }
}

fn version(binary: &Path) -> String {
    let printed = run::output(Command::new(binary).arg("--version")).unwrap();
    printed.split_whitespace().nth(1).unwrap().to_owned()
}

fn install(fleet: &Fleet, old: &Path, store: Store) -> Result<()> {
    fleet.use_binary(old, &[&version(old)])?;
    match store {
        Store::Embedded => fleet.install_hub("eu-1")?,
        Store::Etcd => replicas::install_three(fleet)?,
    }
    fleet.join_by_chart("eu-1", "")?;
    fleet.join_by_command("us-1")
}

/// The application of the instances. Its second Deployment has a PVC.
fn till(image: &str) -> String {
    let pod = format!("containers: [{{name: web, image: '{image}'}}]");
    let notes = add_on::NOTES.replace("{name: notes}", "{name: notes, namespace: till}");
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: till}}";
    [namespace, &workload("Deployment", "till", "web", &pod), &notes].join("\n---")
}

fn start_workloads(fleet: &Fleet) -> Result<()> {
    for namespace in ["shop", "store"] {
        create_namespace(fleet, namespace, "{clusterAffinity: {}}")?;
    }
    fleet.hub("kubectl -n store create deployment web --image=nginx:1.29")?;
    environments::deploy(fleet, &till("nginx:1.29"))?;
    fleet.hub(
        r#"kubectl -n kogge-system patch ks till --type=merge -p '{"spec": {"wait": true}}'"#,
    )?;
    deploy(fleet, "web")?;
    deploy(fleet, "legacy")?;
    add_on::install(fleet, &CLUSTERS.map(|cluster| (cluster, 1)))?;
    fleet.hub("kubectl -n kogge-system wait ks/till --for=condition=Ready --timeout=2m").map(drop)
}

fn wait_for_rollouts(fleet: &Fleet, state: &str) -> Result<()> {
    for rollout in ROLLOUTS {
        fleet.hub(&format!("kubectl wait stagedrollout/{rollout} --for={state} --timeout=2m"))?;
    }
    Ok(())
}

fn stop_rollouts(fleet: &Fleet) -> Result<()> {
    fleet.apply(include_str!("upgrade.yaml"))?;
    wait_for_rollouts(fleet, "condition=Ready")?;
    fleet.hub("kubectl -n store set image deployment/web nginx=nginx:missing")?;
    environments::commit(fleet, &till("nginx:missing"))?;
    wait_for_rollouts(fleet, "condition=Stalled")
}

/// Freezes `us-1`, and makes a change and a deletion that only `eu-1` gets.
fn freeze(fleet: &Fleet) -> Result<()> {
    fleet.hub(
        "kogge freeze us-1 --for 48h --reason sale
        kubectl wait cluster/us-1 --for=condition=Frozen
        kubectl -n shop set env deployment/web SALE=over
        kubectl -n shop delete deployment/legacy --wait=false",
    )?;
    wait_for_changes(fleet, "eu-1")
}

/// Waits until the only pod of `shop` on a cluster is that with the change of [`freeze`].
fn wait_for_changes(fleet: &Fleet, cluster: &str) -> Result<()> {
    let list = "kubectl -n shop get pods -o 'custom-columns=:.spec.containers[0].env[0].value'";
    wait("the cluster has the change and the deletion", || {
        let values = fleet.on(cluster, list)?;
        ensure!(values == "over", "the pods have {values}");
        Ok(())
    })
}

fn back_up(fleet: &Fleet) -> Result<()> {
    fleet.serve_bucket()?;
    let created = fleet.hub(&format!(
        "kubectl -n shop create secret generic password --from-literal=value=precious
        kogge backup location keygen backup.agekey
        kogge backup location add s3 s3://vault/fleet --s3-url http://{ADDRESS}:9000 \
          --credentials-file aws.ini --key-file backup.agekey
        kogge backup create monday"
    ))?;
    contains(&created, "Completed")
}

/// Runs the guide's command for one chart, and waits until only pods with the new tag are left.
fn upgrade(fleet: &Fleet, chart: &str, tag: &str) -> Result<()> {
    let commands = from_guide("run-on-kubernetes.md", "--reset-then-reuse-values --wait")?;
    let command =
        commands.lines().find(|it| it.contains(chart)).context("the guide lacks the chart")?;
    let value = if tag == TAG { String::new() } else { format!("--set image.tag={tag}") };
    fleet.on("eu-1", &format!("{command} {value}"))?;
    let images = format!(
        "kubectl get pods -A -l app.kubernetes.io/instance={chart} \
           -o 'custom-columns=:.spec.containers[0].image' | grep ."
    );
    wait("no old pod is left", || {
        let images = fleet.on("eu-1", &images)?;
        ensure!(images.lines().all(|it| it.ends_with(tag)), "the images are:\n{images}");
        Ok(())
    })?;
    CLUSTERS.iter().try_for_each(|it| fleet.wait_ready(it))
}

/// Makes the hub deliver a label and check a release, and watches for any other change.
fn check_at_rest(fleet: &Fleet, before: &Objects, round: &str) -> Result<()> {
    fleet.hub(&format!(
        "kubectl -n shop label --overwrite service/web round={round}
        kubectl -n kogge-system annotate --overwrite ks/till hr/guard \
          reconcile.fluxcd.io/requestedAt={round}
        kubectl -n kogge-system wait hr/guard.eu-1 --timeout=2m \
          --for=jsonpath={{.status.lastHandledReconcileAt}}={round}"
    ))?;
    wait_for(round, || fleet.on("eu-1", "kubectl -n shop get service/web --show-labels"))?;
    run::throughout(Duration::from_secs(30), || before.check_unchanged(fleet))?;
    wait_for_rollouts(fleet, "condition=Stalled")
}

fn undo_rollouts(fleet: &Fleet) -> Result<()> {
    for rollout in ROLLOUTS {
        fleet.hub(&format!("kogge rollout undo {rollout}"))?;
    }
    check_no_bad_release(fleet, "eu-1")
}

fn check_no_bad_release(fleet: &Fleet, cluster: &str) -> Result<()> {
    let images = fleet.on(cluster, "kubectl get deployments -A -o wide")?;
    ensure!(!images.contains("nginx:missing"), "{cluster} has the bad release:\n{images}");
    Ok(())
}

fn restore(fleet: &Fleet) -> Result<()> {
    let restored = fleet.hub(
        "kogge backup drill monday
        kubectl -n shop delete secret password
        kogge restore monday --include-namespaces shop --include-resources secrets
        kubectl -n shop get secret password -o 'jsonpath={.data.value}' | base64 -d",
    )?;
    contains(&restored, "precious")
}

fn play(store: Store) {
    let Some(new) = fleet::binary() else { return };
    let old = env::var_os(OLD_BINARY).map_or_else(|| new.clone(), PathBuf::from);
    let old_version = version(&old);
    let tag = if old_version == TAG { "next" } else { TAG };
    let Some(mut fleet) = Fleet::start(&CLUSTERS.map(|it| Shape::new(it, 1))) else { return };
    let _etcd = matches!(store, Store::Etcd).then(|| replicas::start_etcd(&fleet).unwrap());
    fleet.step("the new image is built", |it| it.use_binary(&new, &[tag]));
    let installed = format!("version {old_version} is installed");
    fleet.step(&installed, |it| install(it, &old, store));
    fleet.step("templates and instances run", |it| start_workloads(it));
    fleet.step("a rollout of each has stopped", |it| stop_rollouts(it));
    fleet.step("the fleet is backed up", |it| back_up(it));
    let before = fleet.step("a change and a deletion wait for a frozen cluster", |it| {
        freeze(it)?;
        it.link_binary(&new)?;
        Objects::read(it)
    });
    for chart in ["kogge-hub", "kogge-agent"] {
        fleet.step(&format!("{chart} is upgraded"), |it| upgrade(it, chart, tag));
        fleet.step("nothing is restarted or deleted", |it| check_at_rest(it, &before, chart));
    }
    fleet.step("both rollouts are undone", |it| undo_rollouts(it));
    fleet.step("the freeze ends, and the cluster follows", |it| {
        it.hub("kogge unfreeze us-1")?;
        wait_for_changes(it, "us-1")?;
        run::throughout(Duration::from_secs(10), || check_no_bad_release(it, "us-1"))
    });
    fleet.step("the old backup passes a drill, and restores a Secret", |it| restore(it));
}

#[test]
fn one_hub_is_upgraded_without_a_restart_or_a_deletion() {
    alone(|| play(Store::Embedded));
}

#[test]
fn replicas_are_upgraded_without_a_restart_or_a_deletion() {
    alone(|| play(Store::Etcd));
}
