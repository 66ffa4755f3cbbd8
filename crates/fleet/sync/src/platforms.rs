//! The entries that AKS and OpenShift add to lists which server-side apply replaces as a whole.
//!
//! An apply sends the manifest's entries together with these additions. Otherwise it would remove them,
//! and the platform would add them again for ever.

use kogge_model::object::{self, group, items, text};
use serde_json::Value;

const PULL_SECRETS: &str = "/imagePullSecrets";
/// The label by which AKS keeps webhooks away from its own namespaces.
const MANAGED_BY_AKS: &str = "kubernetes.azure.com/managedby";
/// AKS adds this label too. Users also select by it, so it counts only beside a sign of AKS.
const CONTROL_PLANE: &str = "control-plane";
const AKS_MANAGER: &str = "admissionsenforcer";

pub(crate) fn may_add_to(work: &Value) -> bool {
    has_pull_secrets(work) || has_webhooks(work)
}

fn has_pull_secrets(work: &Value) -> bool {
    work["kind"] == "ServiceAccount" && work["imagePullSecrets"].is_array()
}

fn has_webhooks(work: &Value) -> bool {
    group(work) == "admissionregistration.k8s.io" && work["webhooks"].is_array()
}

/// Adds the platform's entries of `live` to `work`. Returns the paths of the lists that it has changed.
pub(crate) fn keep_additions(work: &mut Value, live: &Value) -> Vec<String> {
    let mut changed = Vec::new();
    if has_pull_secrets(work) {
        let prefix = format!("{}-dockercfg-", object::name(live));
        let is_added = |entry: &Value| text(entry, "/name").starts_with(&prefix);
        if let Some(all) = extended(items(work, PULL_SECRETS), items(live, PULL_SECRETS), is_added)
        {
            work["imagePullSecrets"] = all.into();
            changed.push(PULL_SECRETS.to_owned());
        }
    }
    if has_webhooks(work) {
        let is_on_aks = crate::fields::entries(live).any(|it| it.manager == AKS_MANAGER);
        let webhooks = work["webhooks"].as_array_mut().into_iter().flatten();
        for (index, webhook) in webhooks.enumerate() {
            let same = items(live, "/webhooks").iter().find(|it| it["name"] == webhook["name"]);
            if same.is_some_and(|it| keep_selector_terms(webhook, it, is_on_aks)) {
                changed.push(format!("/webhooks/{index}/namespaceSelector"));
            }
        }
    }
    changed
}

/// Returns whether it has changed the webhook. kogge does not own a selector that its manifest lacks.
fn keep_selector_terms(webhook: &mut Value, live: &Value, is_on_aks: bool) -> bool {
    const TERMS: &str = "/namespaceSelector/matchExpressions";
    let present = items(live, TERMS);
    let is_on_aks = is_on_aks || present.iter().any(|term| term["key"] == MANAGED_BY_AKS);
    if !is_on_aks || !webhook["namespaceSelector"].is_object() {
        return false;
    }
    let is_added = |term: &Value| term["key"] == MANAGED_BY_AKS || term["key"] == CONTROL_PLANE;
    let Some(all) = extended(items(webhook, TERMS), present, is_added) else { return false };
    webhook["namespaceSelector"]["matchExpressions"] = all.into();
    true
}

/// `None` if the live list has no addition. A list with the live entries keeps their order, so that the
/// apply changes nothing.
fn extended(
    own: &[Value],
    live: &[Value],
    is_added: impl Fn(&Value) -> bool,
) -> Option<Vec<Value>> {
    let added = live.iter().filter(|entry| is_added(entry) && !own.contains(entry));
    let all: Vec<Value> = own.iter().chain(added).cloned().collect();
    let is_same = all.len() == live.len() && all.iter().all(|entry| live.contains(entry));
    (all.len() > own.len()).then(|| if is_same { live.to_vec() } else { all })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn account_keeps_the_pull_secret_of_openshift_and_loses_others() {
        let account = |names: &[&str]| {
            let secrets: Vec<Value> = names.iter().map(|it| json!({"name": it})).collect();
            json!({"kind": "ServiceAccount", "metadata": {"name": "web"}, "imagePullSecrets": secrets})
        };
        let mut work = account(&["new"]);
        keep_additions(&mut work, &account(&["old", "web-dockercfg-x", "db-dockercfg-x"]));
        assert_eq!(work, account(&["new", "web-dockercfg-x"]));

        let live = account(&["web-dockercfg-x", "new"]);
        let mut work = account(&["new"]);
        keep_additions(&mut work, &live);
        assert_eq!(work, live);
    }

    #[track_caller]
    fn check_terms(own: &[&str], live: &[&str], want: &[&str]) {
        let configuration = |keys: &[&str]| {
            let terms: Vec<Value> = keys.iter().map(|it| json!({"key": it})).collect();
            json!({"apiVersion": "admissionregistration.k8s.io/v1",
                "webhooks": [{"name": "a", "namespaceSelector": {"matchExpressions": terms}}]})
        };
        let mut work = configuration(own);
        keep_additions(&mut work, &configuration(live));
        assert_eq!(work, configuration(want));
    }

    #[test]
    fn webhook_keeps_the_terms_of_aks_only_on_aks() {
        let on_aks = ["old", CONTROL_PLANE, MANAGED_BY_AKS];
        check_terms(&["new"], &on_aks, &["new", CONTROL_PLANE, MANAGED_BY_AKS]);
        check_terms(&["new"], &["old", CONTROL_PLANE], &["new"]);
    }
}
