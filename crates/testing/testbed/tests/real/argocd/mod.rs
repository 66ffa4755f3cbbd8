//! The real Argo CD. `cargo xtask judge argocd` builds it.
//!
//! Argo CD runs on one cluster and the hub serves another, and both get the same Applications: `syncs`
//! compares hooks and waves, `renders` the objects and the sets, and `fields` the CRDs. In `takeover` the
//! hub takes Argo CD's own cluster.

mod fields;
mod renders;
mod syncs;
mod takeover;

use std::{env, fs};

use anyhow::Result;
use kogge_testbed::{Shape, site::ADDRESS};
use kogge_testkit::skip;
use serde_json::{Value, json};

use crate::fleet::{self, Fleet, apply, timed, wait};

/// The cluster on which Argo CD runs.
const THEIRS: &str = "eu-1";
/// The cluster that the hub serves in a comparison.
const OURS: &str = "us-1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Tool {
    ArgoCd,
    Kogge,
}

impl Tool {
    const BOTH: [Self; 2] = [Self::ArgoCd, Self::Kogge];

    /// Runs a script against the API that has the tool's Applications.
    fn run(self, fleet: &Fleet, script: &str) -> Result<String> {
        match self {
            Self::ArgoCd => fleet.on(THEIRS, script),
            Self::Kogge => fleet.hub(script),
        }
    }

    fn cluster(self) -> &'static str {
        match self {
            Self::ArgoCd => THEIRS,
            Self::Kogge => OURS,
        }
    }

    fn applications(self, fleet: &Fleet) -> Result<Vec<Value>> {
        items(&self.run(fleet, "kubectl get applications -n argocd -o json")?)
    }

    /// Has the tool read Git now.
    fn refresh(self, fleet: &Fleet) -> Result<()> {
        let (kind, request) = match self {
            Self::ArgoCd => ("applications", "argocd.argoproj.io/refresh=normal"),
            Self::Kogge => ("gitrepositories", "reconcile.fluxcd.io/requestedAt=$RANDOM"),
        };
        let script = format!("kubectl annotate {kind} --all -n argocd --overwrite {request}");
        self.run(fleet, &script).map(drop)
    }
}

fn items(list: &str) -> Result<Vec<Value>> {
    let mut list: Value = serde_json::from_str(list)?;
    Ok(serde_json::from_value(list["items"].take())?)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Starts Argo CD, and a hub whose `in-cluster` is the last of the clusters. On `None` the test returns.
fn start(clusters: &[&str]) -> Option<Fleet> {
    let folder = env::var("KOGGE_ARGOCD").ok();
    let folder = skip::unless_given(folder, "cargo xtask judge argocd builds it")?;
    let binary = fleet::binary()?;
    let shapes: Vec<Shape> = clusters.iter().map(|it| Shape::new(it, 1)).collect();
    let mut fleet = Fleet::start(&shapes)?;
    fleet.step("Argo CD runs", |it| start_argocd(it, &folder));
    let served = clusters.last()?;
    fleet.step("the hub runs Applications", |it| {
        it.run_hub(&binary)?;
        it.join_by_command(served)?;
        // The hub has Argo CD's own definitions, which refuse a status of the wrong shape.
        it.hub(&format!(
            "{}
            kubectl annotate crd applications.argoproj.io kogge.dev/run-on-hub=true
            kubectl create namespace argocd
            kogge trust argocd
            kubectl annotate cluster {served} kogge.dev/known-as=in-cluster",
            create_definitions(&folder)
        ))
    });
    Some(fleet)
}

fn create_definitions(folder: &str) -> String {
    format!("for it in '{folder}'/crds/*-crd.yaml; do kubectl create -f \"$it\"; done")
}

fn start_argocd(fleet: &Fleet, folder: &str) -> Result<()> {
    fleet.on(THEIRS, &create_definitions(folder))?;
    let servers = format!(
        "setsid -f '{folder}/cache/bin/valkey-server' --bind {ADDRESS} --protected-mode no --save '' \
           </dev/null >cache.log 2>&1
         mkdir argocd
         PATH=$PATH:'{folder}/hack'
         export TMPDIR=$PWD/argocd ARGOCD_PLUGINSOCKFILEPATH=$PWD/argocd ARGOCD_GPG_ENABLED=false
         ARGOCD_BINARY_NAME=argocd-repo-server setsid -f '{folder}/argocd' --redis={ADDRESS}:6379 \
           --address={ADDRESS} --metrics-address=127.0.0.1 </dev/null >repo-server.log 2>&1"
    );
    fleet.on(THEIRS, &servers)?;
    let manifests = include_str!("install.yaml").replace("$FOLDER", folder);
    let manifests = apply(&manifests.replace("$SITE", &ADDRESS.to_string()));
    wait("the cluster has the definitions", || fleet.on(THEIRS, &manifests))?;
    fleet.wait_rollout(THEIRS, "argocd", "statefulset/argocd-application-controller")?;
    fleet.wait_rollout(THEIRS, "argocd", "deployment/argocd-applicationset-controller")
}

/// A repository on the site's Git server.
struct Repository<'a> {
    fleet: &'a Fleet,
    name: &'static str,
}

impl Repository<'_> {
    fn url(&self) -> String {
        self.fleet.testbed.site.repository(self.name).1
    }

    fn write(&self, path: &str, content: &str) -> Result<()> {
        let file = self.fleet.testbed.site.repository(self.name).0.join(path);
        fs::create_dir_all(file.parent().expect("the file is in the repository"))?;
        Ok(fs::write(file, content.replace("$URL", &self.url()))?)
    }

    /// Writes the files of a text, in which each starts with a line `-- PATH`.
    fn unpack(&self, archive: &str) -> Result<()> {
        let mut files = archive.split("\n-- ").skip(1).filter_map(|it| it.split_once('\n'));
        files.try_for_each(|(path, content)| self.write(path, content))
    }

    /// Runs a script in the repository, commits all changes, and returns the commit.
    fn commit(&self, script: &str) -> Result<String> {
        self.fleet.hub(&format!(
            "cd git/{} && git init -qb main 2>/dev/null
            {script}
            git add . && git -c user.name=Ann -c user.email=ann@example.com commit -qm change
            git rev-parse HEAD",
            self.name
        ))
    }

    /// An Application without a policy for syncs. Its directory and its namespace have its name.
    fn application(&self, name: &str) -> Value {
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
            "metadata": {"name": name, "namespace": "argocd"},
            "spec": {"project": "default", "source": {"repoURL": self.url(), "path": name},
                "destination": {"server": "https://kubernetes.default.svc", "namespace": name}}})
    }
}

fn apply_all(objects: &[Value]) -> String {
    apply(&json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string())
}

#[test]
fn hub_and_argo_cd_do_the_same() {
    let Some(fleet) = start(&[THEIRS, OURS]) else { return };
    // All comparisons run, so that one failure hides no other.
    let results = [
        timed("the renders", || renders::compare_objects(&fleet)),
        timed("the sets", || renders::compare_sets(&fleet)),
        timed("hooks and waves", || syncs::compare(&fleet)),
        timed("the fields", || fields::try_each(&fleet)),
        timed("the statuses", || fields::validate_statuses(&fleet)),
    ];
    let errors = results.into_iter().filter_map(Result::err);
    let failures: Vec<String> = errors.map(|it| format!("{it:#}")).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}
