//! Answers "who may send this request?" for the hub and each cluster.

use std::collections::BTreeSet;

use kogge_model::well_known::MASTERS;

use super::{
    grants::{Binding, Grants, KINDS, Subject},
    indirect::{self, Index},
    rule::Request,
};
use crate::{
    Cluster, Snapshot,
    answer::{Answer, Table},
    title,
};

const LIMITS: [&str; 2] = [
    "Authorizers other than RBAC (Node, webhooks, a cloud's IAM), and admission that refuses a request.",
    "The members of a group, since the identity provider has them.",
];
const STEPS: &str = "Ways of several steps, such as from a pod to its node.";
const STEPS_WITH_HUB: &str = "Ways of several steps, such as from a pod to its node, or from a workload on the hub to a cluster.";

pub fn who_can(snapshot: &Snapshot, request: &Request) -> Answer {
    let mut request = request.clone();
    // The API server treats a Namespace as an object within itself.
    if (request.group.as_str(), request.resource.as_str()) == ("", "namespaces") {
        request.namespace.clone_from(&request.name);
    }
    let steps = if snapshot.hub.is_some() { STEPS_WITH_HUB } else { STEPS };
    let mut answer = Answer::new(snapshot, &[&LIMITS[..], &[steps]].concat());
    let mut tables = [
        Table::new(
            "allowed",
            format!("These subjects can {request}"),
            &["subject", "binding", "role"],
        ),
        Table::new(
            "namespaced",
            "These subjects can do so only in the namespace of their binding".into(),
            &["subject", "binding", "role"],
        ),
        Table::new(
            "named",
            "These subjects can do so only for some names".into(),
            &["subject", "binding", "role", "names"],
        ),
        Table::new(
            "indirect",
            "These subjects can get there indirectly".into(),
            &["subject", "binding", "role", "way"],
        ),
    ];
    for cluster in snapshot.hub.iter().chain(&snapshot.clusters) {
        if answer.require(cluster, KINDS) {
            add_rows(&mut tables, &cluster.scratch(), &request);
        }
    }
    answer.tables = tables.into();
    answer
}

fn add_rows(tables: &mut [Table; 4], cluster: &Cluster, request: &Request) {
    let [direct, namespaced, named, indirect] = tables;
    let grants = Grants::read(cluster);
    let masters = Subject::Group(MASTERS.to_owned());
    direct.add(cluster, 1, vec![masters.to_string(), "none needed".into(), "none needed".into()]);
    let mut allowed = BTreeSet::from([&masters]);
    let add =
        |table: &mut Table, binding: &Binding<'_>, subject: &Subject, last: Option<&String>| {
            let cells = [subject.to_string(), title(&binding.object.key()), binding.role_title()];
            // The users' own grants come before the defaults.
            let rank = u8::from(binding.is_default_for(subject));
            table.add(cluster, rank, cells.into_iter().chain(last.cloned()).collect());
        };
    for binding in grants.bindings.iter().filter(|it| grants.allows(it, request)) {
        for subject in binding.subjects.iter().filter(|it| **it != masters) {
            add(direct, binding, subject, None);
            allowed.insert(subject);
        }
    }
    let ways = indirect::ways(&grants, request, &allowed);
    let index = Index::new(&ways);
    for binding in &grants.bindings {
        let rules = || grants.rules(binding);
        let is_partial = request.all_namespaces && rules().any(|it| it.allows(request));
        let names = names(&grants, binding, request);
        let first = rules().filter_map(|it| index.first(it, binding.namespace)).min();
        let way = first.map(|at| &ways[at].text);
        for subject in binding.subjects.iter().filter(|it| !allowed.contains(it)) {
            if is_partial {
                add(namespaced, binding, subject, None);
            }
            if names.is_some() {
                add(named, binding, subject, names.as_ref());
            }
            if way.is_some() {
                add(indirect, binding, subject, way);
            }
        }
    }
}

/// The names for which a binding allows a request that has no name.
fn names<'a>(grants: &Grants<'a>, binding: &Binding<'a>, request: &Request) -> Option<String> {
    if !request.name.is_empty() || !(request.all_namespaces || binding.applies_to(request)) {
        return None;
    }
    let rules = grants.rules(binding).filter(|it| it.allows_some_name(request));
    let names: BTreeSet<&str> = rules.flat_map(|it| &it.names).map(String::as_str).collect();
    (!names.is_empty()).then(|| Vec::from_iter(names).join(", "))
}
