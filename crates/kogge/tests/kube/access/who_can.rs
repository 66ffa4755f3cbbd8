//! Compares `kogge check who-can` with the SubjectAccessReviews of a real kube-apiserver.

use std::collections::BTreeSet;

use futures::{StreamExt as _, stream};
use kogge_checks::{
    Cluster, Object, Snapshot, Target,
    rbac::{self, Request},
};
use kogge_model::json::{items, text};
use serde_json::json;

use super::{
    CONCURRENCY, Servers,
    callers::{self, Caller},
    server::{Call, ask},
};

const REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";

const RESOURCES: [&str; 10] = [
    "pods",
    "pods/log",
    "pods/exec",
    "configmaps",
    "secrets",
    "serviceaccounts/token",
    "deployments.apps",
    "deployments.apps/scale",
    "jobs.batch/status",
    "roles.rbac.authorization.k8s.io",
];

/// Returns the number of allowed reviews, and each review that who-can answers differently.
pub fn differences(servers: &Servers) -> (usize, Vec<String>) {
    let snapshot = snapshot(servers);
    let mut allowed = 0;
    let mut differences = Vec::new();
    for request in requests() {
        let answer = rbac::who_can(&snapshot, &request).json();
        let subjects: BTreeSet<&str> =
            items(&answer["allowed"]).iter().map(|it| text(&it["subject"])).collect();
        let request = &request;
        let reviews = stream::iter(callers::all()).map(|caller| async move {
            (caller, ask(&servers.real.admin, &review(&caller, request)).await)
        });
        for (caller, real) in
            servers.runtime.block_on(reviews.buffered(CONCURRENCY).collect::<Vec<_>>())
        {
            let is_listed = identities(&caller).any(|it| subjects.contains(it.as_str()));
            allowed += usize::from(is_listed);
            if real.body["status"]["allowed"] != is_listed {
                differences.push(format!("{} may {request}: {}", caller.name, real.body["status"]));
            }
        }
    }
    (allowed, differences)
}

/// Returns the findings on the roles and bindings that Kubernetes has created itself.
pub fn findings_on_defaults(servers: &Servers) -> Vec<String> {
    let snapshot = snapshot(servers);
    let cluster = &snapshot.clusters[0];
    let findings = rbac::RULES.iter().flat_map(|rule| (rule.check)(&snapshot, cluster));
    let is_default = |it: &Object| it.label("kubernetes.io/bootstrapping").is_some();
    assert!(cluster.objects().filter(|it| is_default(it)).count() > 100);
    let on_defaults = findings.filter(|it| cluster.find(&it.object).is_none_or(is_default));
    on_defaults.map(|it| format!("{}: {}", kogge_checks::title(&it.object), it.message)).collect()
}

fn snapshot(servers: &Servers) -> Snapshot {
    let mut cluster = Cluster::new("real", Target::Cluster);
    for kind in rbac::KINDS {
        let call = Call::get(&format!("/apis/{}/{}", kind.api_version(), kind.plural));
        let list = servers.runtime.block_on(ask(&servers.real.admin, &call));
        cluster.extend(items(&list.body["items"]).iter().cloned().map(|mut it| {
            it["apiVersion"] = kind.api_version().into();
            it["kind"] = kind.name.into();
            Object::from(it)
        }));
    }
    Snapshot { clusters: vec![cluster], ..Snapshot::default() }
}

fn requests() -> Vec<Request> {
    let mut requests = Vec::new();
    for resource in RESOURCES {
        for verb in ["get", "list", "create", "patch", "delete"] {
            let places = [("", ""), ("team-a", ""), ("team-a", "web"), ("team-b", "web")];
            requests.extend(
                places.map(|(namespace, name)| Request::new(verb, resource, namespace, name)),
            );
        }
    }
    for path in ["/healthz", "/logs", "/logs/kubelet", "/metrics", "/version"] {
        requests.extend(["get", "post"].map(|verb| Request::of_path(verb, path)));
    }
    requests
}

fn review(caller: &Caller, request: &Request) -> Call {
    let mut spec = json!({"user": caller.user, "groups": caller.all_groups()});
    if request.path.is_empty() {
        spec["resourceAttributes"] = json!({"verb": request.verb, "group": request.group,
            "resource": request.resource, "subresource": request.subresource,
            "namespace": request.namespace, "name": request.name});
    } else {
        spec["nonResourceAttributes"] = json!({"verb": request.verb, "path": request.path});
    }
    let kind = "SubjectAccessReview";
    Call::post(
        REVIEWS,
        json!({"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec}),
    )
}

/// The subjects that stand for a caller, as who-can writes them.
fn identities(caller: &Caller) -> impl Iterator<Item = String> {
    let own = match caller.user.strip_prefix("system:serviceaccount:") {
        Some(account) => format!("ServiceAccount {}", account.replace(':', "/")),
        None => format!("User {}", caller.user),
    };
    caller.all_groups().into_iter().map(|it| format!("Group {it}")).chain([own])
}
