//! Access reviews, which check one right of a caller, and rules reviews, which list all rights.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use kube::Client;
use serde_json::{Value, json};

use super::{
    Compared, Servers,
    callers::{self, Caller},
    known::Difference,
    server::{Answer, Call, ask, reason},
};

const ACCESS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
const RULES: &str = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";

const VERBS: [&str; 8] =
    ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

/// Resources with special roles in `roles.yaml`, and some without.
const RESOURCES: [&str; 22] = [
    "pods",
    "pods/log",
    "pods/status",
    "pods/*",
    "configmaps",
    "secrets",
    "services/status",
    "namespaces",
    "nodes",
    "apps/deployments",
    "apps/deployments/scale",
    "apps/deployments/status",
    "apps/statefulsets/scale",
    "batch/jobs",
    "batch/jobs/status",
    "rbac.authorization.k8s.io/roles",
    "rbac.authorization.k8s.io/clusterroles",
    "cluster.karmada.io/clusters",
    "policy.karmada.io/propagationpolicies",
    "example.com/widgets/scale",
    "*/*",
    "*/*/scale",
];

/// Verbs of RBAC itself, each with the resources that it is for.
const OWN_VERBS: [(&str, &str); 11] = [
    ("escalate", "rbac.authorization.k8s.io/roles"),
    ("escalate", "rbac.authorization.k8s.io/clusterroles"),
    ("bind", "rbac.authorization.k8s.io/roles"),
    ("bind", "rbac.authorization.k8s.io/clusterroles"),
    ("impersonate", "users"),
    ("impersonate", "groups"),
    ("impersonate", "serviceaccounts"),
    ("impersonate", "authentication.k8s.io/uids"),
    ("impersonate", "authentication.k8s.io/userextras/scopes"),
    ("approve", "certificates.k8s.io/signers"),
    ("*", "pods"),
];

const NAMES: [&str; 8] =
    ["web", "edit", "reader", "developers", "system:anonymous", "7", "all", "robot"];

const PATHS: [&str; 14] = [
    "/",
    "/api",
    "/api/v1",
    "/apis/apps",
    "/healthz",
    "/healthz/etcd",
    "/livez",
    "/logs",
    "/logs/kubelet",
    "/metrics",
    "/metrics/slis",
    "/openapi/v3",
    "/reload",
    "/version",
];

/// A question about one right of one caller.
#[derive(Clone, Debug)]
pub struct Question {
    caller: Caller,
    verb: String,
    /// `configmaps`, `apps/deployments/scale`, or a path that starts with `/`.
    what: String,
    /// Empty for the cluster scope.
    namespace: String,
    /// Empty for no name.
    name: String,
}

impl Question {
    pub fn new(user: &'static str, verb: &str, what: &str, namespace: &str) -> Self {
        Self::by(&Caller { name: user, user, groups: &[] }, verb, what, namespace, "")
    }

    fn by(caller: &Caller, verb: &str, what: &str, namespace: &str, name: &str) -> Self {
        let own = str::to_owned;
        let verb = own(verb);
        let what = own(what);
        let namespace = own(namespace);
        let name = own(name);
        Self { caller: *caller, verb, what, namespace, name }
    }

    pub fn call(&self) -> Call {
        let mut spec = json!({"user": self.caller.user, "groups": self.caller.all_groups()});
        if self.what.starts_with('/') {
            spec["nonResourceAttributes"] = json!({"verb": self.verb, "path": self.what});
        } else {
            let (group, resource, subresource) = parts(&self.what);
            spec["resourceAttributes"] = json!({"verb": self.verb, "group": group,
                "resource": resource, "subresource": subresource,
                "namespace": self.namespace, "name": self.name});
        }
        let kind = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview"});
        Call::post(ACCESS, with(kind, "spec", spec))
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { caller, verb, what, namespace, name } = self;
        write!(f, "{} may {verb} {what} in {namespace:?} named {name:?}", caller.name)
    }
}

fn with(mut object: Value, field: &str, value: Value) -> Value {
    object[field] = value;
    object
}

/// Group, resource and subresource. Names of groups have a dot, except for a few.
fn parts(what: &str) -> (&str, &str, &str) {
    let (first, rest) = what.split_once('/').unwrap_or((what, ""));
    let is_group =
        first.contains('.') || ["apps", "batch", "autoscaling", "policy", "*"].contains(&first);
    let (group, what) = if is_group { (first, rest) } else { ("", what) };
    let (resource, subresource) = what.split_once('/').unwrap_or((what, ""));
    (group, resource, subresource)
}

/// Returns the decision of a review, and the reason of a denial. The reason of a permission is
/// omitted, since it names the first binding with the right, and the order of bindings is not
/// defined.
fn decision(answer: &Answer) -> String {
    let status = &answer.body["status"];
    match status["allowed"].as_bool() {
        Some(true) => "yes".to_owned(),
        Some(false) => format!("no {}", reason(status["reason"].as_str().unwrap_or_default())),
        None => format!("{} {}", answer.code, answer.body),
    }
}

fn compare(servers: &Servers, questions: &[Question]) -> Compared {
    let calls: Vec<(String, Call)> =
        questions.iter().map(|it| (it.to_string(), it.call())).collect();
    servers.compare(&calls, decision)
}

/// The built-in roles against every resource of a real server.
pub fn of_built_in_roles(servers: &Servers, resources: &BTreeSet<String>) -> Compared {
    let mut questions = Vec::new();
    for caller in &callers::BUILT_IN {
        for resource in resources {
            let ask = |verb: &&str| Question::by(caller, verb, resource, "team-a", "");
            questions.extend(VERBS.iter().map(ask));
        }
    }
    compare(servers, &questions)
}

/// Roles with names, wildcards and subresources, and callers without a role.
pub fn of_special_roles(servers: &Servers) -> Compared {
    let mut questions = Vec::new();
    let places = [("", ""), ("team-a", ""), ("team-a", "web"), ("team-b", "web")];
    for caller in &callers::SPECIAL {
        for resource in RESOURCES {
            for verb in ["get", "list", "create", "update", "patch", "delete"] {
                let ask = |(namespace, name): &(&str, &str)| {
                    Question::by(caller, verb, resource, namespace, name)
                };
                questions.extend(places.iter().map(ask));
            }
        }
    }
    compare(servers, &questions)
}

/// `bind`, `escalate` and `impersonate` on single names, and paths that are no resources.
pub fn of_own_verbs_and_paths(servers: &Servers) -> Compared {
    let mut questions = Vec::new();
    for caller in callers::all() {
        for (verb, resource) in OWN_VERBS {
            let ask = |name: &&str| Question::by(&caller, verb, resource, "", name);
            questions.extend(NAMES.iter().map(ask));
            questions.push(Question::by(&caller, verb, resource, "team-a", "edit"));
        }
        for path in PATHS {
            questions.extend(["get", "post"].map(|verb| Question::by(&caller, verb, path, "", "")));
        }
    }
    compare(servers, &questions)
}

/// `verb resource` or `verb path` for each single right that a rules review lists.
fn rights(status: &Value) -> BTreeSet<String> {
    let list = |rule: &Value, field: &str| -> Vec<String> {
        let items = rule[field].as_array().into_iter().flatten();
        items.filter_map(Value::as_str).map(str::to_owned).collect()
    };
    let mut rights = BTreeSet::new();
    let rules = ["resourceRules", "nonResourceRules"].map(|it| status[it].as_array());
    for rule in rules.into_iter().flatten().flatten() {
        let mut names = list(rule, "resourceNames");
        if names.is_empty() {
            names.push("*".to_owned());
        }
        for verb in list(rule, "verbs") {
            for group in list(rule, "apiGroups") {
                for resource in list(rule, "resources") {
                    let right = |name: &String| format!("{verb} {group}/{resource} {name}");
                    rights.extend(names.iter().map(right));
                }
            }
            rights.extend(list(rule, "nonResourceURLs").iter().map(|url| format!("{verb} {url}")));
        }
    }
    rights
}

/// Compares all rights of each caller in two namespaces.
pub fn of_rules(servers: &Servers) -> Compared {
    let mut compared = Compared::default();
    for caller in callers::all() {
        for namespace in ["team-a", "team-b"] {
            let review = json!({"apiVersion": "authorization.k8s.io/v1",
                "kind": "SelfSubjectRulesReview", "spec": {"namespace": namespace}});
            let call = Call::post(RULES, review).by(&caller);
            let rights = |client: &Client| {
                let answer = servers.runtime.block_on(ask(client, &call));
                (answer.verdict(), rights(&answer.body["status"]))
            };
            let (real, reals) = rights(&servers.real.admin);
            let (hub, hubs) = rights(&servers.hub.admin);
            let what = |right: &str| format!("{} in {namespace} has {right}", caller.name);
            if real != hub {
                compared.differences.push(Difference { what: what("an answer"), real, hub });
            }
            compared.asked += reals.union(&hubs).count();
            let text = |is_there: bool| (if is_there { "yes" } else { "no" }).to_owned();
            compared.differences.extend(reals.symmetric_difference(&hubs).map(|it| Difference {
                what: what(it),
                real: text(reals.contains(it)),
                hub: text(hubs.contains(it)),
            }));
        }
    }
    compared
}

/// All resources and subresources of a server by discovery, such as `apps/deployments/scale`, each
/// with its verbs.
pub async fn resources(client: &Client) -> BTreeMap<String, BTreeSet<String>> {
    let groups = ask(client, &Call::get("/apis")).await.body;
    let groups = groups["groups"].as_array().into_iter().flatten();
    let versions = groups.flat_map(|it| it["versions"].as_array().into_iter().flatten());
    let versions = versions.filter_map(|it| it["groupVersion"].as_str());
    let paths = versions.map(|it| format!("/apis/{it}")).chain(["/api/v1".to_owned()]);
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for path in paths {
        let list = ask(client, &Call::get(&path)).await.body;
        let version = list["groupVersion"].as_str().unwrap_or_default();
        let group = version.split_once('/').map_or("", |(group, _)| group);
        for resource in list["resources"].as_array().into_iter().flatten() {
            let name = resource["name"].as_str().unwrap_or_default();
            let name = if group.is_empty() { name.to_owned() } else { format!("{group}/{name}") };
            let verbs = resource["verbs"].as_array().into_iter().flatten();
            let verbs = verbs.filter_map(Value::as_str).map(str::to_owned);
            found.entry(name).or_default().extend(verbs);
        }
    }
    found
}

/// Compares the kinds that the servers offer. Kinds that only kogge has are omitted.
pub fn of_discovery(servers: &Servers) -> Compared {
    let served = |client: &Client| servers.runtime.block_on(resources(client));
    let real = served(&servers.real.admin);
    let hub = served(&servers.hub.admin);
    let text = |it: Option<&BTreeSet<String>>| {
        it.map_or("not served".to_owned(), |verbs| format!("{verbs:?}"))
    };
    let differences = real.keys().filter(|it| real.get(*it) != hub.get(*it));
    let differences = differences.map(|it| Difference {
        what: it.clone(),
        real: text(real.get(it)),
        hub: text(hub.get(it)),
    });
    Compared { asked: real.len(), differences: differences.collect() }
}
