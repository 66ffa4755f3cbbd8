use std::sync::Arc;

use jiff::Timestamp;
use kogge_model::{ObjectKey, yaml};
use serde_json::{Value, json};

use super::*;
use crate::State;

const COMMIT: &str = "53e28ff20cc530b9ada2173fbbd64d48338583ba";
const CRASH: &str = "container app keeps crashing with exit code 1 (CrashLoopBackOff)";

fn now() -> Timestamp {
    "2026-01-01T12:02:00Z".parse().unwrap()
}

fn parse(text: &str) -> Value {
    yaml::objects(text, yaml::Reading::Kubectl).unwrap().remove(0).value
}

/// Applies a merge patch.
fn with(mut object: Value, patch: &Value) -> Value {
    let Value::Object(fields) = patch else { return patch.clone() };
    for (name, value) in fields {
        object[name] = with(object[name].take(), value);
    }
    object
}

/// In the form of Argo CD 3, whose objects have no health.
fn argo(patch: &Value) -> Value {
    let text = format!(
        "
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: shop, namespace: argocd}}
spec:
  source: {{repoURL: 'https://git.example.com/shop.git', path: prod, targetRevision: HEAD}}
  destination: {{server: 'https://kubernetes.default.svc', namespace: shop}}
status:
  controllerNamespace: argocd
  reconciledAt: '2026-01-01T12:00:00Z'
  sync: {{status: Synced, revision: {COMMIT}}}
  health: {{status: Healthy}}
  resources:
  - {{group: apps, version: v1, kind: Deployment, namespace: shop, name: web, status: Synced}}
  - {{version: v1, kind: Service, namespace: shop, name: web, status: Synced}}"
    );
    with(parse(&text), patch)
}

fn flux(patch: &Value) -> Value {
    let text = format!(
        "
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: shop, namespace: flux-system, generation: 1}}
spec: {{interval: 10m, path: ./prod, sourceRef: {{kind: GitRepository, name: shop}}}}
status:
  observedGeneration: 1
  lastAppliedRevision: 'main@sha1:{COMMIT}'
  conditions:
  - {{type: Ready, status: 'True', reason: ReconciliationSucceeded, lastTransitionTime: '2026-01-01T12:00:00Z'}}
  inventory: {{entries: [{{id: shop_web_apps_Deployment, v: v1}}]}}"
    );
    with(parse(&text), patch)
}

/// An older HelmRelease has neither an inventory nor a history.
fn old_release() -> Value {
    flux(&json!({"apiVersion": "helm.toolkit.fluxcd.io/v2beta1", "kind": "HelmRelease",
        "status": {"inventory": null, "lastAppliedRevision": "6.1.0"}}))
}

fn deployment(name: &str, metadata: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": with(json!({"name": name, "namespace": "shop", "generation": 1}), metadata),
        "spec": {"replicas": 1},
        "status": {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1,
            "readyReplicas": 1, "availableReplicas": 1}})
}

fn web() -> Value {
    deployment("web", &json!({}))
}

fn crashing_pod() -> Value {
    json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "web-1-a", "namespace": "shop", "labels": {"pod-template-hash": "1"},
            "ownerReferences": [{"controller": true, "kind": "ReplicaSet", "name": "web-1"}]},
        "spec": {"containers": [{"name": "app"}]},
        "status": {"phase": "Running", "containerStatuses": [{"name": "app", "restartCount": 4,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": {"exitCode": 1}}}]}})
}

fn place(name: &str, patch: &Value) -> Place {
    let cluster = json!({"metadata": {"name": name},
        "spec": {"apiEndpoint": format!("https://{name}.example.com")},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    Place::of(&kogge_api::read(&with(cluster, patch)).unwrap())
}

/// The clusters `eu`, which has the objects, and `us`.
fn observed(objects: &[Value]) -> Observed {
    let mut contents = Contents::default();
    for object in objects {
        contents.upsert(Item::of(object));
    }
    let on_eu = std::collections::BTreeMap::from([("eu".to_owned(), Arc::new(contents))]);
    let fleet = ["eu", "us"].map(|it| place(it, &json!({}))).into();
    Observed { fleet, stored: on_eu.clone(), running: on_eu }
}

fn run(objects: &[Value]) -> Run {
    judge(&observed(objects), now()).runs.remove(0)
}

/// Each workload with the name of its application.
fn owners(objects: &[Value]) -> Vec<String> {
    let judged = judge(&observed(objects), now());
    let owned = judged.workloads.iter().filter_map(|workload| {
        let owner = &judged.runs[workload.owner?].application.key.name;
        Some(format!("{}: {owner}", workload.key.name))
    });
    owned.collect()
}

#[test]
fn crash_is_named_with_its_commit_while_the_tool_is_green() {
    let judged = judge(&observed(&[flux(&json!({})), web(), crashing_pod()]), now());
    let text = |key: &ObjectKey| explain(&judged, key, None, now()).unwrap().text();
    let want = format!(
        "kustomization.kustomize.toolkit.fluxcd.io/shop -n flux-system is unhealthy on 1 of 1 cluster
  from    GitRepository flux-system/shop, ./prod
  placed  by Flux; kogge only reads it
  eu      unhealthy, at main@sha1:{COMMIT}: Deployment shop/web: {CRASH}
          Flux reports Ready, 2 min ago
"
    );
    assert_eq!(text(&judged.runs[0].application.key), want);
    let of_workload = text(&ObjectKey::of(&web()));
    assert!(of_workload.contains("from    Kustomization flux-system/shop"), "{of_workload}");
    assert!(of_workload.contains(&format!("at main@sha1:{COMMIT}: {CRASH}")), "{of_workload}");
}

#[test]
fn verdict_of_the_tool_counts_although_the_workloads_are_healthy() {
    #[track_caller]
    fn check(application: Value, want: &str) {
        let run = run(&[application, web()]);
        assert_eq!((run.live.state, run.word()), (State::Healthy, want));
    }
    let status = |status: Value| argo(&json!({"status": status}));
    let failed = |revision| json!({"phase": "Failed", "syncResult": {"revision": revision}});
    check(argo(&json!({})), "healthy");
    check(status(json!({"sync": {"status": "OutOfSync"}})), "out of sync");
    check(status(json!({"sync": {"status": "Unknown"}})), "unknown");
    check(status(json!({"health": {"status": "Degraded"}})), "unhealthy");
    check(status(json!({"conditions": [{"type": "ComparisonError"}]})), "unhealthy");
    check(status(json!({"conditions": [{"type": "OrphanedResourceWarning"}]})), "healthy");
    check(status(json!({"operationState": {"phase": "Running"}})), "rolling out");
    check(status(json!({"operationState": failed(COMMIT)})), "unhealthy");
    check(status(json!({"operationState": failed("earlier")})), "healthy");
    let ready = |status: &str, reason: &str| {
        let condition = json!({"type": "Ready", "status": status, "reason": reason});
        flux(&json!({"status": {"conditions": [condition]}}))
    };
    check(flux(&json!({})), "healthy");
    check(flux(&json!({"spec": {"suspend": true}})), "suspended");
    check(flux(&json!({"metadata": {"generation": 2}})), "rolling out");
    check(flux(&json!({"status": {"conditions": 7}})), "unknown");
    check(ready("False", "BuildFailed"), "unhealthy");
    check(ready("False", "DependencyNotReady"), "pending");
    let suspended = flux(&json!({"spec": {"suspend": true}}));
    assert_eq!(run(&[suspended, web(), crashing_pod()]).word(), "unhealthy");
}

#[test]
fn old_green_status_is_stale_only_if_the_tool_would_renew_it() {
    let later = "2026-01-01T14:00:00Z".parse().unwrap();
    let outcome = |it: Value| judge(&observed(&[it]), later).runs.remove(0).status.outcome;
    assert_eq!(judge(&observed(&[argo(&json!({})), web()]), later).runs[0].word(), "stale");
    assert_eq!(outcome(flux(&json!({}))), Outcome::Stale);
    assert_eq!(outcome(flux(&json!({"spec": {"interval": "1h"}}))), Outcome::Succeeded);
    let history = json!({"status": {"history": [{"lastReconciled": "2026-01-01T13:55:00Z"}]}});
    assert_eq!(outcome(flux(&history)), Outcome::Succeeded);
    assert_eq!(outcome(old_release()), Outcome::Succeeded);
}

#[test]
fn revisions_are_those_on_the_cluster() {
    let behind =
        argo(&json!({"status": {"sync": {"status": "OutOfSync", "revisions": ["2.0.0", "b"]},
        "history": [{"revisions": ["0.9.0", "0"]}, {"revisions": ["1.0.0", "a"]}]},
        "spec": {"sources": [{"repoURL": "https://charts.example.com", "chart": "web"},
            {"repoURL": "git@git.example.com:values.git", "ref": "values"}]}}));
    let found = run(&[behind]).application;
    assert_eq!(found.revisions, ["1.0.0", "a"]);
    assert_eq!(found.newest, ["2.0.0", "b"]);
    assert_eq!(
        found.sources,
        ["https://charts.example.com, web", "git@git.example.com:values.git"]
    );
    let history = json!([{"status": "failed", "chartVersion": "7.0.0"},
        {"status": "deployed", "chartVersion": "6.2.0"}]);
    let release = with(old_release(), &json!({"status": {"history": history}}));
    assert_eq!(run(&[release]).application.revisions, ["6.2.0"]);
    assert_eq!(run(&[old_release()]).application.revisions, ["6.1.0"]);
}

#[test]
fn destination_is_a_cluster_of_the_fleet_or_outside() {
    let runs_on = |application: Value| {
        let mut observed = observed(&[application]);
        let annotations = json!({"kogge.dev/known-as": "Asia 1, ap-kubeconfig"});
        observed.fleet.push(place("ap", &json!({"metadata": {"annotations": annotations}})));
        judge(&observed, now()).runs.remove(0).live.name
    };
    let to = |server: &str, name: &str| {
        runs_on(argo(&json!({"spec": {"destination": {"server": server, "name": name}}})))
    };
    assert_eq!(to("https://kubernetes.default.svc/", ""), "eu");
    assert_eq!(to("", "in-cluster"), "eu");
    assert_eq!(to("", "us"), "us");
    assert_eq!(to("https://us.example.com:443/", ""), "us");
    assert_eq!(to("", "Asia 1"), "ap");
    assert_eq!(to("https://us.example.com:6443", ""), OUTSIDE);
    assert_eq!(to("", ""), OUTSIDE);
    let remote = |name| flux(&json!({"spec": {"kubeConfig": {"secretRef": {"name": name}}}}));
    assert_eq!(runs_on(remote("ap-kubeconfig")), "ap");
    assert_eq!(runs_on(remote("us")), OUTSIDE);
    // The Deployment of that name on `eu` is another one.
    let outside = run(&[remote("us"), web()]);
    assert_eq!((outside.word(), outside.workloads.len()), ("not judged", 0));
}

#[test]
fn copied_marks_make_no_owner() {
    let tracked = |name: &str, id: &str| {
        deployment(name, &json!({"annotations": {"argocd.argoproj.io/tracking-id": id}}))
    };
    let labelled = |name: &str, instance: &str| {
        deployment(name, &json!({"labels": {"app.kubernetes.io/instance": instance}}))
    };
    let of_argo = [
        argo(&json!({})),
        web(),
        tracked("new", "shop:apps/Deployment:shop/new"),
        tracked("copy", "shop:example.com/Database:shop/copy"),
        tracked("other", "team_shop:apps/Deployment:shop/other"),
        labelled("chart", "shop"),
    ];
    assert_eq!(owners(&of_argo), ["new: shop", "web: shop"]);
    let rival = argo(&json!({"metadata": {"name": "a"}}));
    assert_eq!(owners(&[argo(&json!({})), rival, labelled("web", "shop")]), ["web: shop"]);

    let labels = json!({"labels": {"helm.toolkit.fluxcd.io/name": "shop",
        "helm.toolkit.fluxcd.io/namespace": "flux-system"}});
    let operator =
        json!({"ownerReferences": [{"controller": true, "kind": "Database", "name": "a"}]});
    let copy = deployment("copy", &with(labels.clone(), &operator));
    assert_eq!(owners(&[old_release(), deployment("web", &labels), copy]), ["web: shop"]);
    let listed = with(old_release(), &json!({"status": {"inventory": {"entries": []}}}));
    assert_eq!(owners(&[listed, deployment("web", &labels)]), [""; 0]);
}

#[test]
fn gaps_are_named_and_never_healthy() {
    let live = |change: fn(&mut Observed)| {
        let mut observed = observed(&[argo(&json!({})), web()]);
        change(&mut observed);
        let run = judge(&observed, now()).runs.remove(0);
        format!("{}: {}", run.word(), run.overall.message)
    };
    fn on_eu(all: &mut std::collections::BTreeMap<String, Arc<Contents>>) -> &mut Contents {
        Arc::make_mut(all.get_mut("eu").unwrap())
    }
    assert_eq!(live(|it| it.fleet[0].is_ready = false), "unknown: the cluster is not ready");
    assert_eq!(live(|it| it.running.clear()), "unknown: the cluster has not been read yet");
    assert_eq!(live(|it| on_eu(&mut it.running).fail("Deployment", "no")), "unknown: no");
    assert_eq!(live(|it| on_eu(&mut it.running).fail("Job", "no")), "healthy: ");
    assert_eq!(
        live(|it| on_eu(&mut it.running).fail("Pod", "no")),
        "unknown: Deployment shop/web: no"
    );
    assert_eq!(
        live(|it| on_eu(&mut it.running).clear("Deployment")),
        "unhealthy: Deployment shop/web: it does not exist"
    );
    let outdated = live(|it| on_eu(&mut it.stored).fail("Application", "no"));
    assert!(outdated.starts_with("unknown: ") && outdated.ends_with("outdated: no"), "{outdated}");
    let job = json!({"group": "batch", "kind": "Job", "namespace": "shop", "name": "migrate"});
    assert_eq!(run(&[argo(&json!({"status": {"resources": [job]}}))]).word(), "not judged");
}

/// A Kustomization whose inventory has these Kustomizations after many other objects.
fn parent(name: &str, children: &[&str]) -> Value {
    let others = (0..100).map(|it| format!("shop_{it}__ConfigMap"));
    let own = |name| format!("flux-system_{name}_kustomize.toolkit.fluxcd.io_Kustomization");
    let entries: Value =
        others.chain(children.iter().map(own)).map(|it| json!({"id": it})).collect();
    flux(&json!({"metadata": {"name": name}, "status": {"inventory": {"entries": entries}}}))
}

#[test]
fn parent_is_as_bad_as_its_worst_descendant() {
    let root = |objects: &[Value]| {
        let family = [parent("a", &["a", "b"]), parent("b", &["a", "shop"]), web()];
        let run = run(&[&family, objects].concat());
        format!("{}: {}", run.word(), run.overall.message)
    };
    let shop = "Kustomization flux-system/shop";
    assert_eq!(root(&[flux(&json!({}))]), "healthy: ");
    assert_eq!(
        root(&[flux(&json!({})), crashing_pod()]),
        format!("unhealthy: {shop}: Deployment shop/web: {CRASH}")
    );
    assert_eq!(root(&[parent("shop", &[])]), "not judged: ");
    let remote = flux(&json!({"spec": {"kubeConfig": {"secretRef": {"name": "far"}}}}));
    assert!(root(&[remote]).starts_with(&format!("not judged: {shop}: it runs on")));
    assert!(root(&[]).starts_with("unknown: ") && root(&[]).ends_with("kogge cannot find it"));
}

#[test]
fn cron_job_is_rated_by_its_newest_job_with_a_result() {
    let state = |status: Value, results: &[&str]| {
        let metadata = json!({"name": "nightly", "namespace": "shop"});
        let mut all = vec![json!({"apiVersion": "batch/v1", "kind": "CronJob",
            "metadata": metadata, "status": status})];
        for (hour, result) in results.iter().enumerate() {
            let owner = json!({"controller": true, "kind": "CronJob", "name": "nightly"});
            all.push(json!({"apiVersion": "batch/v1", "kind": "Job",
                "metadata": {"name": format!("n-{}", 9 - hour), "namespace": "shop",
                    "ownerReferences": [owner], "creationTimestamp": format!("2026-01-01T0{hour}:00:00Z")},
                "status": {"conditions": [{"type": result, "status": "True", "message": "no"}]}}));
        }
        let judged = judge(&observed(&all), now());
        let report = &judged.workloads.iter().find(|it| !it.is_transient).unwrap().report;
        format!("{}: {}", report.state.text(), report.message)
    };
    assert_eq!(state(json!({}), &["Complete", "Failed", "Running"]), "unhealthy: Job n-8: no");
    assert_eq!(state(json!({}), &["Failed", "Complete"]), "healthy: ");
    assert_eq!(state(json!({}), &[]), "healthy: ");
    let later = json!({"lastSuccessfulTime": "2026-01-01T11:00:00Z"});
    assert_eq!(state(later, &["Failed"]), "healthy: ");
}

#[test]
fn values_and_credentials_are_not_kept() {
    let url = "https://ann:t0ken-1@git.example.com/shop.git";
    let helm = json!({"parameters": [{"name": "pin", "value": "9731"}],
        "values": "db:\n  password: \"hunter-22\"", "valuesObject": {"key": "s3cret-3"}});
    let message = format!(
        "`helm template . --set pin=9731` failed: \"{url}\": bad value hunter-22 or s3cret-3"
    );
    let application = argo(&json!({"spec": {"source": {"repoURL": url, "helm": helm}},
        "status": {"conditions": [{"type": "ComparisonError", "message": message}]}}));
    let condition = json!({"type": "Ready", "status": "False", "message": "bad value s3cret-3"});
    let release =
        json!({"spec": {"values": {"a": ["s3cret-3"]}}, "status": {"conditions": [condition]}});
    for stored in [application, with(old_release(), &release)] {
        let kept = format!("{:?}", run(&[stored]));
        assert!(kept.contains("bad value (hidden)"), "{kept}");
        for secret in ["t0ken", "9731", "hunter", "s3cret"] {
            assert!(!kept.contains(secret), "{kept}");
        }
    }
}

#[test]
fn cluster_is_read_in_its_newest_versions_and_only_for_its_tools() {
    let served = |version: &str, kind: &str| json!({"groupVersion": version, "resources": [{"name": "any", "kind": kind}]});
    let all = [
        served("argoproj.io/v1alpha1", "Rollout"),
        served("helm.toolkit.fluxcd.io/v2beta1", "HelmRelease"),
        served("helm.toolkit.fluxcd.io/v2beta2", "HelmRelease"),
        served("kustomize.toolkit.fluxcd.io/v1", "Kustomization"),
        served("kustomize.toolkit.fluxcd.io/v1beta2", "Kustomization"),
    ];
    let tools = place("eu", &json!({"status": {"apiEnablements": all}})).tools;
    let tools: Vec<_> = tools.iter().map(|it| format!("{}.{}", it.plural, it.version)).collect();
    assert_eq!(tools, ["kustomizations.v1", "helmreleases.v2beta2"]);
}
