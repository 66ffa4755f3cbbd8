//! Gives each context a short name that is valid for a Cluster. Pure.

use std::collections::BTreeSet;

use kogge_model::names::{cluster_name, is_hub};

/// It leaves space for a prefix and a number within the limit of a cluster's name.
const LONGEST: usize = 40;

/// Returns a distinct name for each context. A valid name stays.
pub fn labels(contexts: &[&str]) -> Vec<String> {
    let is_valid = |name: &str| cluster_name(name).is_ok();
    let short: Vec<String> = contexts
        .iter()
        .map(|it| if is_valid(it) { (*it).to_owned() } else { label(cluster_part(it)) })
        .collect();
    let mut taken: BTreeSet<String> =
        contexts.iter().filter(|it| is_valid(it)).map(|it| (*it).to_owned()).collect();
    let mut names = Vec::new();
    for (context, name) in contexts.iter().zip(&short) {
        if is_valid(context) {
            names.push(name.clone());
            continue;
        }
        let is_shared = short.iter().filter(|it| *it == name).count() > 1;
        let base = if is_shared { label(&without_constants(context)) } else { name.clone() };
        let mut free = base.clone();
        let mut number = 1;
        while !taken.insert(free.clone()) {
            number += 1;
            free = format!("{base}-{number}");
        }
        names.push(free);
    }
    names
}

/// Returns the cluster's own name in the contexts that EKS, eksctl, GKE, OpenShift and kubeadm write.
fn cluster_part(context: &str) -> &str {
    let after = |mark: char| context.rsplit(mark).next().unwrap_or(context);
    match context.split('/').collect::<Vec<_>>()[..] {
        _ if context.starts_with("arn:") => after('/'),
        _ if context.starts_with("gke_") => after('_'),
        _ if context.ends_with(".eksctl.io") => after('@').split('.').next().unwrap_or(context),
        [_, server, _] => server.split(':').next().unwrap_or(server),
        _ => after('@'),
    }
}

fn without_constants(context: &str) -> String {
    let parts = ["arn:aws:eks:", "cluster/", "gke_", ".eksctl.io"];
    parts.into_iter().fold(context.to_owned(), |name, part| name.replace(part, ""))
}

/// Keeps the end of a long text, since the cluster's name comes last.
fn label(text: &str) -> String {
    let text = text.to_ascii_lowercase();
    let words = text.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty());
    let joined = words.collect::<Vec<_>>().join("-");
    match joined[joined.len().saturating_sub(LONGEST)..].trim_start_matches('-') {
        "" => "context".to_owned(),
        name if is_hub(name) => format!("c-{name}"),
        name => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(contexts: &[&str], want: &[&str]) {
        let names = labels(contexts);
        assert_eq!(names, want);
        assert!(names.iter().all(|it| cluster_name(it).is_ok()));
    }

    #[test]
    fn name_is_that_of_the_cluster() {
        check(&["eu-1", "arn:aws:eks:eu-west-1:123456789012:cluster/Prod"], &["eu-1", "prod"]);
        check(&["gke_shop_europe-west1_web", "admin@kubernetes"], &["web", "kubernetes"]);
        check(&["ada@shop.eu-west-1.eksctl.io", "default/api-ocp:6443/ada"], &["shop", "api-ocp"]);
        check(&["hub-1", "集群", &"x".repeat(99)], &["c-hub-1", "context", &"x".repeat(40)]);
    }

    #[test]
    fn equal_names_get_their_accounts_or_a_number() {
        check(&["gke_a_eu_prod", "gke_b_eu_prod", "prod"], &["a-eu-prod", "b-eu-prod", "prod"]);
        check(&["EU", "Eu", "eu", "eu-2"], &["eu-3", "eu-4", "eu", "eu-2"]);
    }
}
