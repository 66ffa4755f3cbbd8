//! Converts the repositories, clusters and kinds of an AppProject to the spec of a TenantPolicy.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    glob::Syntax,
    object::{items, text},
};
use serde_json::{Value, json};

use super::{
    app::fleet_name,
    fields::{Fields, is_set, scalar},
    input::Input,
};

const WILDCARDS: [char; 4] = ['*', '?', '[', '{'];

/// Empty if the project limits none of them.
pub fn of(project: &Value, spec: &mut Fields, input: &Input) -> Value {
    let mut limits = json!({});
    let found = [
        ("sources", sources(&spec.list("sourceRepos"))),
        ("clusters", clusters(items(project, "/spec/destinations"), spec, input)),
        ("kinds", kinds(project, spec)),
        ("deniedKinds", denied_kinds(spec)),
    ];
    for (field, value) in found {
        if let Some(value) = value {
            limits[field] = value;
        }
    }
    limits
}

fn sources(repositories: &[Value]) -> Option<Value> {
    let with_scheme = |given: &Value| {
        let given = scalar(given);
        let (sign, url) = given.strip_prefix('!').map_or(("", given.as_str()), |it| ("!", it));
        let is_ssh = url.split('/').next().is_some_and(|it| it.contains('@'));
        let scheme = match url {
            _ if url == "*" || url.starts_with("**") || url.contains("://") || is_ssh => "",
            _ if url.starts_with('/') => "file://",
            // Argo CD names a registry of charts without a scheme.
            _ => "oci://",
        };
        format!("{sign}{scheme}{url}")
    };
    let mut all: BTreeSet<_> = repositories.iter().map(with_scheme).collect();
    let denies = all.iter().any(|it| it.starts_with('!'));
    // In Argo CD, a pattern with `!` also allows all that it does not match.
    all.extend(denies.then(|| "*".to_owned()));
    (denies || !all.contains("*")).then(|| json!(all))
}

/// Whether a destination is for a cluster, which has a server and a name.
pub fn is_for(rule: &Value, (server, name): &(String, String)) -> bool {
    let matches = |field, given: &str| match text(rule, field) {
        "" => false,
        it => Syntax::Argo.matches(it.trim_start_matches('!'), given) != it.starts_with('!'),
    };
    matches("/server", server) || matches("/name", name)
}

fn clusters(rules: &[Value], spec: &mut Fields, input: &Input) -> Option<Value> {
    let is_allowed = |cluster: &(String, String)| {
        let denies = |rule: &Value| {
            let is_negated = ["/server", "/name"].iter().any(|it| text(rule, it).starts_with('!'));
            is_negated && rule["namespace"] == "*" && !is_for(rule, cluster)
        };
        rules.iter().any(|it| is_for(it, cluster)) && !rules.iter().any(denies)
    };
    let literal = |rule: &Value| {
        let [server, name] = ["/server", "/name"].map(|it| text(rule, it).trim_start_matches('!'));
        let [server, name] = [server, name].map(|it| if it.contains(WILDCARDS) { "" } else { it });
        let is_known = input
            .known_clusters()
            .any(|(own_server, own_name)| own_server == server || own_name == name);
        (!is_known && [server, name] != ["", ""]).then(|| (server.to_owned(), name.to_owned()))
    };
    // A pattern that is open to an unknown cluster is open to those that join later.
    let is_open = is_allowed(&("?".to_owned(), "?".to_owned()));
    let all = input.known_clusters().chain(rules.iter().filter_map(literal));
    let mut names = BTreeSet::new();
    for (server, name) in all.filter(|it| is_allowed(it) != is_open) {
        match fleet_name(&server, &name, &mut Fields::new("spec", Value::Null), input) {
            Ok(name) => drop(names.insert(name)),
            Err(_) => spec.note(
                "destinations",
                &format!("the TenantPolicy lacks a cluster; add --cluster {server}=NAME"),
            ),
        }
    }
    note_differences(rules, spec);
    match (is_open, names.is_empty()) {
        (true, true) => rules.iter().any(denies_by_pattern).then(|| json!({"exclude": []})),
        (true, false) => Some(json!({"exclude": names})),
        (false, false) => Some(json!({"clusterNames": names})),
        (false, true) => {
            let why = "no cluster is known, so the TenantPolicy allows all until you set its spec.clusters";
            spec.note("destinations", why);
            Some(json!({"exclude": []}))
        }
    }
}

fn denies_by_pattern(rule: &Value) -> bool {
    let given = ["/server", "/name"].map(|it| text(rule, it));
    given.iter().any(|it| it.starts_with('!') && it.contains(WILDCARDS))
}

/// Names the ways in which the TenantPolicy allows more than the destinations do.
fn note_differences(rules: &[Value], spec: &mut Fields) {
    if rules.iter().any(denies_by_pattern) {
        let why = "the TenantPolicy excludes only the known clusters that a pattern with ! denies; use its labelSelector for others";
        spec.note("destinations", why);
    }
    let mut by_namespace: BTreeMap<&str, BTreeSet<_>> = BTreeMap::new();
    for rule in rules.iter().filter(|it| !text(it, "/namespace").starts_with('!')) {
        let cluster = ["/server", "/name"].map(|it| text(rule, it));
        by_namespace.entry(text(rule, "/namespace")).or_default().insert(cluster);
    }
    if by_namespace.values().collect::<BTreeSet<_>>().len() > 1 {
        let why = "the TenantPolicy lets each namespace use the clusters of all destinations; add one with spec.namespaces to narrow that";
        spec.note("destinations", why);
    }
}

fn pattern(limit: &Value) -> Value {
    json!({"group": text(limit, "/group"), "kind": text(limit, "/kind")})
}

pub fn is_everything(limit: &Value) -> bool {
    limit["group"] == "*" && limit["kind"] == "*"
}

/// The roles tell kinds with a namespace from those without one.
fn kinds(project: &Value, spec: &mut Fields) -> Option<Value> {
    let namespaced = items(project, "/spec/namespaceResourceWhitelist");
    let all = namespaced.iter().chain(items(project, "/spec/clusterResourceWhitelist"));
    let is_limited = !namespaced.is_empty() && !all.clone().any(is_everything);
    if !is_limited && !namespaced.is_empty() && !namespaced.iter().any(is_everything) {
        let why = "only the project's role has this limit, since all kinds without a namespace are allowed";
        spec.note("namespaceResourceWhitelist", why);
    }
    is_limited.then(|| all.map(pattern).collect())
}

fn denied_kinds(spec: &mut Fields) -> Option<Value> {
    let mut all = Vec::new();
    for field in ["namespaceResourceBlacklist", "clusterResourceBlacklist"] {
        for limit in spec.list(field) {
            // A TenantPolicy knows no scopes and no names, so it would deny more.
            if text(&limit, "/kind").contains('*') || is_set(&limit["name"]) {
                spec.note(field, "wildcards of kinds and names are not carried over");
            } else {
                all.push(pattern(&limit));
            }
        }
    }
    (!all.is_empty()).then(|| all.into())
}
