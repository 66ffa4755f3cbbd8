//! Two public applications in a fleet of three clusters: committed, synced, placed, repaired after
//! changes, and deleted. The caller provides the clusters.
//!
//! Reading order: this file has the steps, `git` the repository, `snapshot` the objects of a
//! cluster, `havoc` random changes on clusters.

pub mod git;
mod havoc;
pub mod snapshot;

use std::path::Path;

use kogge_testkit::{Api, SOON, wait_until};

use self::{git::Repository, snapshot::Snapshot};

/// Namespaces of podinfo, which leaves in the end, and of microservices-demo, which stays.
const PODINFO: [&str; 4] = ["dev", "staging", "production", "podinfo"];
const BOUTIQUE: [&str; 2] = ["boutique", "release"];

/// The least number of objects in each namespace.
const OBJECTS: [(&str, usize); 6] = [
    ("dev", 24),
    ("staging", 24),
    ("production", 24),
    ("podinfo", 3),
    ("boutique", 50),
    ("release", 35),
];

/// A cluster of the fleet, with the rights of its own administrator.
pub struct Member {
    pub name: String,
    pub api: Api,
    /// Empty for the current context.
    pub context: String,
}

impl Member {
    pub fn run(&self, args: &[&str]) -> Result<String, String> {
        let mut all = args.to_vec();
        if !self.context.is_empty() {
            all.extend(["--context", &self.context]);
        }
        self.api.kubectl(&all).result()
    }

    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> String {
        let name = &self.name;
        self.run(args).unwrap_or_else(|output| panic!("on {name}, kubectl {args:?}: {output}"))
    }
}

/// The servers and the repository on which the applications run.
pub struct Stage {
    pub hub: Api,
    pub members: Vec<Member>,
    pub repository: Repository,
    /// Whether the clusters have a provisioner for volumes.
    pub makes_volumes: bool,
}

/// Runs all steps. `apps` is the directory with both applications.
pub fn run(fleet: &Stage, apps: &Path) {
    fleet.repository.add(apps, "podinfo");
    fleet.repository.add(apps, "microservices-demo");
    fleet.repository.write("manifests/podinfo.yaml", &git::podinfo());
    fleet.repository.write("manifests/boutique.yaml", &git::boutique());
    fleet.repository.commit("two applications");

    arrive(fleet);
    check_claims(fleet);
    check_errors(fleet);
    havoc::run(fleet);
    leave(fleet);
}

/// Waits until every Kustomization is Ready, and every cluster has all objects and available
/// Deployments.
fn arrive(fleet: &Stage) {
    let ready = [
        "get",
        "kustomizations",
        "-n",
        "kogge-system",
        "-o",
        "jsonpath={range .items[*]}{.metadata.name}={.status.conditions[?(@.type==\"Ready\")].status} {end}",
    ];
    for name in PODINFO.iter().chain(&BOUTIQUE) {
        fleet.hub.shows(ready, &format!("{name}=True "));
    }
    let available = ["wait", "--for=condition=Available", "deploy", "--all", "-A", "--timeout=90s"];
    fleet.hub.kubectl(available).ok();
    let wanted = Snapshot::of(|args| fleet.hub.kubectl(args).result()).expect("the hub answers");
    for (namespace, least) in OBJECTS {
        let found = wanted.count(namespace);
        assert!(least <= found, "{namespace} has {found} objects on the hub");
    }
    for member in &fleet.members {
        member.ok(&available);
        wait_until(SOON, &format!("{} has all objects of the hub", member.name), || {
            let held = Snapshot::of(|args| member.run(args)).ok()?;
            held.has_objects_of(&wanted).then_some(())
        });
    }
}

/// Checks that volume claims are bound. Without a provisioner, this is reported and delays nothing
/// else.
fn check_claims(fleet: &Stage) {
    let claim = ["get", "pvc", "database-primary", "-n", "dev", "-o", "jsonpath={.status.phase}"];
    if fleet.makes_volumes {
        fleet.hub.shows(claim, "Bound");
        return;
    }
    assert_eq!(fleet.hub.kubectl(claim).ok(), "Pending");
    let why = |object: &str| fleet.hub.why(object, "dev");
    let output = why("pvc/database-primary");
    for member in &fleet.members {
        let line = format!("{}  pending: no volume is bound yet", member.name);
        assert!(output.contains(&line), "{output}");
    }
    let output = why("sts/database-primary");
    let cause = "persistentvolumeclaim/database-primary: no volume is bound yet on ";
    let waiting = output.lines().find_map(|it| it.trim_start().strip_prefix("waiting"));
    assert!(waiting.is_some_and(|it| it.trim_start().starts_with(cause)), "{output}");
    let output = why("deploy/frontend");
    assert!(output.contains("is healthy on 3 of 3 clusters"), "{output}");
}

/// Checks the errors of Kustomizations with missing kinds, charts and bases. They delay nothing
/// else.
fn check_errors(fleet: &Stage) {
    fleet.repository.write("manifests/broken.yaml", &git::broken());
    fleet.repository.commit("what cannot work");
    let output = |name: &str, texts: &[&str]| {
        let ready = "jsonpath={.status.conditions[?(@.type==\"Ready\")].message}";
        let args = ["get", "kustomization", name, "-n", "kogge-system", "-o", ready];
        for text in texts {
            fleet.hub.shows(args, text);
        }
    };
    output(
        "istio",
        &[
            "microservices-demo/kustomize/components/service-mesh-istio/frontend-gateway.yaml",
            "the hub does not serve kind Gateway of gateway.networking.k8s.io/",
        ],
    );
    output("secure", &["podinfo/deploy/secure/common/cluster-issuer.yaml:1", "ClusterIssuer"]);
    output("chart", &["podinfo/charts/podinfo/Chart.yaml:1: it belongs to a Helm chart"]);
    output("component", &["components/spanner/kustomization.yaml: kustomize: no resource matches"]);
    fleet.repository.remove("manifests/broken.yaml");
    fleet.repository.commit("without it");
}

/// Removes one application from Git. Every cluster deletes it, and keeps the other one.
fn leave(fleet: &Stage) {
    let before: Vec<Snapshot> = fleet
        .members
        .iter()
        .map(|it| Snapshot::of(|args| it.run(args)).expect("the cluster answers"))
        .collect();
    fleet.repository.remove("manifests/podinfo.yaml");
    fleet.repository.commit("without podinfo");
    for namespace in PODINFO {
        let get = ["get", "namespace", namespace];
        fleet.hub.wait_gone(get);
        for member in &fleet.members {
            wait_until(SOON, &format!("{namespace} leaves {}", member.name), || {
                member.run(&get).err().filter(|it| it.contains("NotFound"))
            });
        }
    }
    for (member, before) in fleet.members.iter().zip(&before) {
        let after = Snapshot::of(|args| member.run(args)).expect("the cluster answers");
        for namespace in BOUTIQUE {
            assert_eq!(after.count(namespace), before.count(namespace), "{}", member.name);
        }
    }
}
