//! Kustomizations that have the same object, or one that no cluster can get.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_rig::Repository;
use kogge_testkit::{Api, Fleet, has_fields};

use super::{config_map, namespace, on, policy, releases, run_all, runs_on};
use crate::scenarios::helm::charts::{apply, watch};

/// The hub of a fleet, and the repositories that it follows.
pub struct Sources {
    pub hub: Api,
    repositories: Mutex<BTreeMap<String, Arc<Repository>>>,
}

impl Sources {
    /// Creates a repository, and its GitRepository in `kogge-system`.
    pub fn repository(&self, name: &str, files: &[(&str, &str)]) -> Arc<Repository> {
        let repository = Arc::new(Repository::with(files));
        self.hub.apply(repository.source("kogge-system", name, "1s"));
        self.repositories.lock().unwrap().insert(name.to_owned(), repository.clone());
        repository
    }

    /// The Kustomization of the directory `name`.
    pub fn follow(&self, source: &str, name: &str) {
        let text = format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: 1h, retryInterval: 1s, path: ./{name}, prune: true, \
             sourceRef: {{kind: GitRepository, name: {source}}}}}"
        );
        apply(&self.hub, &text);
    }

    /// Waits until the conditions contain a text. Each reads `TYPE=STATUS REASON: MESSAGE`.
    #[track_caller]
    pub fn shows(&self, object: &str, text: &str) {
        let paths = ["Ready", "Placeable"].map(|kind| {
            let it = format!(r#".status.conditions[?(@.type=="{kind}")]"#);
            format!("{kind}={{{it}.status}} {{{it}.reason}}: {{{it}.message}}; ")
        });
        watch(&self.hub, "kogge-system", object, &paths.concat(), |it| has_fields(it, text));
    }

    pub fn field(&self, object: &str, path: &str) -> String {
        self.hub.get(format!("{object} -o jsonpath={{{path}}}"))
    }
}

#[test]
fn no_owner_takes_an_object_that_another_one_renders() {
    let Some(mut running) = Fleet::or_skip(&["--members=2"]) else { return };
    let fleet = Sources { hub: running.hub.clone(), repositories: Mutex::default() };
    run_all(
        &fleet,
        &[
            second_environment_stops_and_names_both,
            equal_object_for_other_clusters_is_not_taken,
            owner_of_a_shared_object_does_not_change_it_alone,
            object_that_no_cluster_can_get_is_named,
            refused_policy_in_a_new_namespace_stops_the_revision,
            encrypted_file_of_a_config_map_is_refused,
            releases::release_takes_no_object_of_another_owner,
            releases::shared_object_changes_only_when_all_owners_agree,
            releases::rollback_takes_no_object_of_another_owner,
            releases::release_deletes_no_object_of_another_owner,
            releases::object_moves_into_a_release_that_still_runs,
            releases::objects_move_to_a_release_that_waits_for_them,
            releases::object_without_an_owner_goes_to_one_release,
            releases::label_of_a_former_owner_hides_no_conflict,
            releases::reverted_change_is_no_consent,
            releases::later_cluster_needs_the_install_hooks,
            releases::release_with_an_object_that_no_cluster_can_get_is_not_ready,
        ],
    );
    let uid = fleet.field("-n shop cm/web", ".metadata.uid");
    running.process.kill().unwrap();
    // The object moves with a change while the hub is down.
    let repository = fleet.repositories.lock().unwrap()["shop"].clone();
    repository.commit(&[
        ("production/web.yaml", ""),
        ("staging/web.yaml", &config_map("shop", "web", "8")),
    ]);
    running.restart();
    fleet.shows("kustomization/staging", "Ready=True");
    assert_eq!(fleet.field("-n shop cm/web", ".data.value"), "8");
    assert_eq!(fleet.field("-n shop cm/web", ".metadata.uid"), uid);
}

fn second_environment_stops_and_names_both(fleet: &Sources) {
    let files = [
        ("production/namespace.yaml", &*namespace("shop")),
        ("production/web.yaml", &config_map("shop", "web", "6")),
        ("staging/namespace.yaml", &namespace("shop")),
        ("staging/web.yaml", &config_map("shop", "web", "7")),
    ];
    fleet.repository("shop", &files);
    fleet.follow("shop", "production");
    fleet.shows("kustomization/production", "Ready=True");
    fleet.follow("shop", "staging");
    fleet.shows(
        "kustomization/staging",
        "Ready=False ObjectConflict: Kustomization kogge-system/staging and Kustomization \
         kogge-system/production both have",
    );
    assert_eq!(fleet.field("-n shop cm/web", ".data.value"), "6");
}

/// The two have different sources. The object moves without a deletion when it leaves the first.
fn equal_object_for_other_clusters_is_not_taken(fleet: &Sources) {
    let web = config_map("default", "equal", "1");
    let [east, _] = [("east", "member1"), ("west", "member2")].map(|(name, cluster)| {
        let selector = format!(
            "{{apiVersion: v1, kind: ConfigMap, \
             labelSelector: {{matchLabels: {{kustomize.toolkit.fluxcd.io/name: {name}}}}}}}"
        );
        let files = [format!("{name}/web.yaml"), format!("{name}/policy.yaml")];
        let policy = policy("default", name, &selector, &on(cluster));
        fleet.repository(name, &[(&files[0], &web), (&files[1], &policy)])
    });
    fleet.follow("east", "east");
    runs_on(&fleet.hub, "cm/equal", &["member1"]);
    fleet.follow("west", "west");
    fleet.shows("kustomization/west", "Ready=False ObjectConflict");
    runs_on(&fleet.hub, "cm/equal", &["member1"]);
    let uid = fleet.field("cm/equal", ".metadata.uid");
    east.commit(&[("east/web.yaml", "")]);
    fleet.shows("kustomization/west", "Ready=True");
    runs_on(&fleet.hub, "cm/equal", &["member2"]);
    assert_eq!(fleet.field("cm/equal", ".metadata.uid"), uid);
}

fn owner_of_a_shared_object_does_not_change_it_alone(fleet: &Sources) {
    let [old, new] = ["1", "2"].map(|it| config_map("default", "shared", it));
    let repository = fleet.repository("shared", &[("one/a.yaml", &old), ("two/a.yaml", &old)]);
    for name in ["one", "two"] {
        fleet.follow("shared", name);
        fleet.shows(&format!("kustomization/{name}"), "Ready=True");
    }
    fleet
        .hub
        .shows("get events -n kogge-system --field-selector=involvedObject.name=one", "TakenOver");
    repository.commit(&[("two/a.yaml", &new)]);
    fleet.shows("kustomization/two", "Ready=False ObjectConflict");
    assert_eq!(fleet.field("cm/shared", ".data.value"), "1");
    repository.commit(&[("one/a.yaml", &new)]);
    fleet.shows("kustomization/two", "Ready=True");
    assert_eq!(fleet.field("cm/shared", ".data.value"), "2");
}

fn object_that_no_cluster_can_get_is_named(fleet: &Sources) {
    fleet.repository("dns", &[("dns/a.yaml", &config_map("kube-system", "coredns-custom", "1"))]);
    fleet.follow("dns", "dns");
    fleet.shows(
        "kustomization/dns",
        "Ready=False NeverPlaced: no cluster can get configmap/coredns-custom",
    );
    fleet.hub.annotate("kustomization dns -n kogge-system", "kogge.dev/allow-unplaced=true");
    fleet.shows("kustomization/dns", "Ready=True");
    fleet.shows("kustomization/dns", "Placeable=False Tolerated");

    fleet.repository("named", &[("named/a.yaml", &config_map("kube-system", "named", "1"))]);
    fleet.follow("named", "named");
    fleet.shows("kustomization/named", "Ready=False NeverPlaced");
    let naming = "apiVersion: policy.karmada.io/v1alpha1\nkind: ClusterPropagationPolicy\n\
                  metadata: {name: named}\nspec: {placement: {}, resourceSelectors: \
                  [{apiVersion: v1, kind: ConfigMap, namespace: kube-system, name: named}]}";
    apply(&fleet.hub, naming);
    fleet.shows("kustomization/named", "Ready=True");
}

fn refused_policy_in_a_new_namespace_stops_the_revision(fleet: &Sources) {
    let class = "apiVersion: networking.k8s.io/v1\nkind: IngressClass\nmetadata: {name: early}\n\
                 spec: {controller: example.com/early}\n---\n";
    let invalid = policy("new", "own", super::CONFIG_MAPS, "clusterAffinity: {clusterName: a}");
    fleet.repository("new", &[("new/a.yaml", &[class, &namespace("new"), &invalid].concat())]);
    fleet.follow("new", "new");
    fleet.shows("kustomization/new", "Ready=False ReconciliationFailed: PropagationPolicy new/own");
    fleet.hub.lacks("ingressclass early");
}

fn encrypted_file_of_a_config_map_is_refused(fleet: &Sources) {
    let files = [
        ("env/kustomization.yaml", "configMapGenerator: [{name: env, envs: [a.env]}]\n"),
        ("env/a.env", "A=ENC[AES256_GCM,data:AA==,type:str]\nsops_mac=ENC[AES256_GCM,data:AA==]\n"),
    ];
    fleet.repository("env", &files);
    fleet.follow("env", "env");
    fleet.shows("kustomization/env", "use a secretGenerator");
}
