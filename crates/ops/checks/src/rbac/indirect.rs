//! Rights that lead to the same result as a request in one step. Longer chains are not followed.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    grants::{Grants, Subject},
    rule::{Request, Rule},
};

/// Resources that contain a pod template.
const WORKLOADS: [&str; 7] = [
    "deployments.apps",
    "statefulsets.apps",
    "daemonsets.apps",
    "replicasets.apps",
    "replicationcontrollers",
    "jobs.batch",
    "cronjobs.batch",
];

/// Verbs with a response that contains the object.
const READING: [&str; 6] = ["get", "list", "watch", "patch", "update", "deletecollection"];

/// The subresource that approves a client certificate.
pub const APPROVAL: &str = "certificatesigningrequests.certificates.k8s.io/approval";

pub const MUTATING_WEBHOOKS: &str = "mutatingwebhookconfigurations.admissionregistration.k8s.io";

/// One indirect way. Each of its requests is enough.
pub struct Way {
    pub text: String,
    pub requests: Vec<Request>,
}

/// The ways to `request`, the simplest first. `allowed` are the subjects that may send it.
pub fn ways(grants: &Grants<'_>, request: &Request, allowed: &BTreeSet<&Subject>) -> Vec<Way> {
    let mut ways: Vec<Way> = other_verbs(request).collect();
    let is_mountable = request.verb == "get"
        && is_read(request)
        && request.group.is_empty()
        && matches!(request.resource.as_str(), "secrets" | "configmaps");
    if is_mountable {
        ways.extend(through_pods(&request.namespace, "that mount it"));
    }
    let namespaces: BTreeSet<&str> = allowed.iter().filter_map(|it| it.namespace()).collect();
    for namespace in &namespaces {
        ways.extend(through_pods(namespace, "with an allowed ServiceAccount"));
        let text = format!("read Secrets in {namespace}, which may hold a token");
        ways.push(way(text, requests(&READING, "secrets", namespace)));
    }
    if is_mountable || !namespaces.is_empty() {
        let requests = requests(&["get", "create"], "nodes/proxy", "");
        ways.push(way("exec through the kubelet (nodes/proxy)".into(), requests));
    }
    ways.extend(allowed.iter().flat_map(|it| as_subject(it)));
    if allowed.iter().any(|it| it.is_everyone()) {
        ways.extend(any_account(grants));
    }
    ways.extend(through_roles(grants, request));
    let approve = requests(&["update", "patch"], APPROVAL, "");
    ways.push(way("approve a certificate of an allowed user".into(), approve));
    let mutate = requests(&["create", "update", "patch"], MUTATING_WEBHOOKS, "");
    ways.push(way("change admission webhooks".into(), mutate));
    ways
}

/// Whether a request of a way works on any one object, so that `resourceNames` do not prevent it.
/// For example, a changed template of any Deployment can mount any Secret.
pub fn takes_any_object(request: &Request) -> bool {
    let is_change = matches!(request.verb.as_str(), "update" | "patch");
    request.name.is_empty()
        && ((is_change && request.resource != "secrets") || !request.subresource.is_empty())
}

/// The `resourceNames` with which a rule opens a way.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Names<'a> {
    Absent,
    Any,
    Including(&'a str),
}

/// The position of the first way, by a binding's namespace and a rule's names.
type Positions<'a> = BTreeMap<(&'a str, Names<'a>), usize>;

/// The ways by their requests without namespace and name. A large cluster has thousands of ways,
/// but only a few dozen such requests.
pub struct Index<'a>(BTreeMap<Request, Positions<'a>>);

impl<'a> Index<'a> {
    pub fn new(ways: &'a [Way]) -> Self {
        let mut index: BTreeMap<Request, Positions<'a>> = BTreeMap::new();
        for (at, way) in ways.iter().enumerate() {
            for request in &way.requests {
                let bare =
                    Request { namespace: String::new(), name: String::new(), ..request.clone() };
                let positions = index.entry(bare).or_default();
                let names = if takes_any_object(request) {
                    Names::Any
                } else {
                    Names::Including(&request.name)
                };
                // A ClusterRoleBinding has no namespace, and applies in all.
                for namespace in ["", &request.namespace] {
                    positions.entry((namespace, Names::Absent)).or_insert(at);
                    positions.entry((namespace, names)).or_insert(at);
                }
            }
        }
        Self(index)
    }

    /// The position of the first way that a rule opens if it is bound in this namespace.
    pub fn first(&self, rule: &Rule, namespace: &str) -> Option<usize> {
        let class = if rule.names.is_empty() { Names::Absent } else { Names::Any };
        let matching = self.0.iter().filter(|(request, _)| rule.allows_some_name(*request));
        let first = |(_, positions): (_, &Positions<'_>)| {
            let names = rule.names.iter().map(|it| Names::Including(it)).chain([class]);
            names.filter_map(|it| positions.get(&(namespace, it)).copied()).min()
        };
        matching.filter_map(first).min()
    }
}

/// Requests that start a pod of the caller's choice.
pub fn run_pods(namespace: &str) -> Vec<Request> {
    let writes =
        WORKLOADS.iter().flat_map(|it| requests(&["create", "update", "patch"], it, namespace));
    writes.chain([Request::new("create", "pods", namespace, "")]).collect()
}

/// Requests that run a command in an existing pod. Before Kubernetes 1.35, `get` is enough over
/// a WebSocket.
pub fn enter_pods(namespace: &str) -> Vec<Request> {
    let requests = [
        ("create", "pods/exec"),
        ("get", "pods/exec"),
        ("create", "pods/attach"),
        ("get", "pods/attach"),
        ("patch", "pods/ephemeralcontainers"),
        ("update", "pods/ephemeralcontainers"),
        // The image of a running pod can be replaced.
        ("patch", "pods"),
        ("update", "pods"),
    ];
    requests.map(|(verb, resource)| Request::new(verb, resource, namespace, "")).into()
}

fn requests(verbs: &[&str], resource: &str, namespace: &str) -> Vec<Request> {
    verbs.iter().map(|verb| Request::new(verb, resource, namespace, "")).collect()
}

fn way(text: String, requests: impl Into<Vec<Request>>) -> Way {
    Way { text, requests: requests.into() }
}

fn is_read(request: &Request) -> bool {
    request.path.is_empty()
        && request.subresource.is_empty()
        && READING[..3].contains(&request.verb.as_str())
}

fn other_verbs(request: &Request) -> impl Iterator<Item = Way> {
    let verbs = READING.into_iter().filter(|it| is_read(request) && *it != request.verb);
    // Only a request for one object can be replaced by a verb that needs a name.
    let verbs = verbs.filter(|it| request.verb == "get" || matches!(*it, "list" | "watch"));
    verbs.map(|verb| {
        let text = format!("{verb} returns the content");
        way(text, [Request { verb: verb.into(), ..request.clone() }])
    })
}

fn through_pods(namespace: &str, which: &str) -> [Way; 2] {
    let place = if namespace.is_empty() { "all namespaces" } else { namespace };
    [
        way(format!("run pods in {place} {which}"), run_pods(namespace)),
        way(format!("exec into or change pods in {place} {which}"), enter_pods(namespace)),
    ]
}

fn as_subject(subject: &Subject) -> Vec<Way> {
    let impersonate = |resource, namespace, name| {
        let request = Request::new("impersonate", resource, namespace, name);
        way(format!("impersonate {subject}"), [request])
    };
    let account = |namespace, name| {
        let token = Request::new("create", "serviceaccounts/token", namespace, name);
        [
            way(format!("create a token for {subject}"), [token]),
            impersonate("serviceaccounts", namespace, name),
        ]
    };
    match subject {
        Subject::User(name) => vec![impersonate("users", "", name)],
        Subject::ServiceAccount { namespace, name } => account(namespace, name).into(),
        Subject::Group(name) => {
            let members = subject.namespace().into_iter().flat_map(|it| account(it, ""));
            members.chain([impersonate("groups", "", name)]).collect()
        }
    }
}

/// The ways to a ServiceAccount in any namespace, for a right that all of them have.
fn any_account(grants: &Grants<'_>) -> Vec<Way> {
    let namespaces: BTreeSet<&str> = grants.bindings.iter().map(|it| it.namespace).collect();
    namespaces
        .into_iter()
        .flat_map(|it| through_pods(it, "with an allowed ServiceAccount"))
        .collect()
}

fn through_roles(grants: &Grants<'_>, request: &Request) -> Vec<Way> {
    let mut ways = Vec::new();
    for (&(namespace, name), role) in &grants.roles {
        let (kind, resource) = match namespace {
            "" => ("ClusterRole", "clusterroles.rbac.authorization.k8s.io"),
            _ if namespace == request.namespace => ("Role", "roles.rbac.authorization.k8s.io"),
            _ => continue,
        };
        if role.rules.iter().any(|it| it.allows(request)) {
            // The API server checks `bind` in the namespace of the new binding.
            let bind = Request::new("bind", resource, &request.namespace, name);
            ways.push(way(format!("bind {kind} {name}"), [bind]));
        } else {
            let escalate = Request::new("escalate", resource, namespace, name);
            ways.push(way(format!("add the right to {kind} {name} (escalate)"), [escalate]));
        }
    }
    let new_role = |resource, namespace| Request::new("escalate", resource, namespace, "");
    let mut requests = vec![new_role("clusterroles.rbac.authorization.k8s.io", "")];
    if !request.namespace.is_empty() {
        requests.push(new_role("roles.rbac.authorization.k8s.io", &request.namespace));
    }
    ways.insert(0, way("add the right to a role (escalate)".into(), requests));
    ways
}
