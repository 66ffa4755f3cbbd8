//! The role of kogge on a read-only cluster. The agent's chart has a copy, which a test compares.
//!
//! The role names each resource, because a wildcard would include Secrets, `nodes/proxy` and
//! `pods/exec`. Discovery and reviews of its own rights need no rule, since every account has them.

use kogge_model::well_known::{CERTIFICATES_GROUP, DEFINITION_GROUP, RBAC_GROUP};
use serde_json::{Value, json};

/// The resources that kogge may get, list and watch, by their group.
const RESOURCES: [(&str, &str); 29] = [
    (
        "",
        "configmaps events limitranges namespaces nodes persistentvolumeclaims persistentvolumes \
         pods replicationcontrollers resourcequotas serviceaccounts services",
    ),
    (
        "admissionregistration.k8s.io",
        "mutatingadmissionpolicies mutatingadmissionpolicybindings mutatingwebhookconfigurations \
         validatingadmissionpolicies validatingadmissionpolicybindings \
         validatingwebhookconfigurations",
    ),
    (DEFINITION_GROUP, "customresourcedefinitions"),
    ("apiregistration.k8s.io", "apiservices"),
    ("apps", "controllerrevisions daemonsets deployments replicasets statefulsets"),
    ("argoproj.io", "applications"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("batch", "cronjobs jobs"),
    (CERTIFICATES_GROUP, "clustertrustbundles podcertificaterequests"),
    ("coordination.k8s.io", "leasecandidates"),
    ("discovery.k8s.io", "endpointslices"),
    ("events.k8s.io", "events"),
    ("flowcontrol.apiserver.k8s.io", "flowschemas prioritylevelconfigurations"),
    ("gateway.networking.k8s.io", "gateways"),
    ("helm.toolkit.fluxcd.io", "helmreleases"),
    ("karpenter.sh", "nodepools"),
    ("kogge.dev", "nodegroups"),
    ("kustomize.toolkit.fluxcd.io", "kustomizations"),
    ("metrics.k8s.io", "nodes pods"),
    ("multicluster.x-k8s.io", "serviceexports serviceimports"),
    ("networking.k8s.io", "ingressclasses ingresses ipaddresses networkpolicies servicecidrs"),
    ("policy", "poddisruptionbudgets"),
    (RBAC_GROUP, "clusterrolebindings clusterroles rolebindings roles"),
    (
        "resource.k8s.io",
        "deviceclasses devicetaintrules resourceclaims resourceclaimtemplates resourceslices",
    ),
    ("scheduling.k8s.io", "compositepodgroups podgroups workloads"),
    (
        "source.toolkit.fluxcd.io",
        "buckets externalartifacts gitrepositories helmcharts helmrepositories ocirepositories",
    ),
    ("storage.k8s.io", "csinodes storageclasses volumeattributesclasses"),
    ("storagemigration.k8s.io", "storageversionmigrations"),
    ("velero.io", "backups"),
];

/// The API server's metrics count the requests for deprecated APIs.
const PATHS: [&str; 3] = ["/metrics", "/readyz", "/version"];

const VERBS: [&str; 3] = ["get", "list", "watch"];

/// The read-only role, with its optional parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Role {
    pub reads_secrets: bool,
    pub reads_logs: bool,
}

impl Role {
    /// Returns the rules of its ClusterRole.
    pub fn rules(self) -> Vec<Value> {
        let rule = |group: &str, resources: &str, verbs: &[&str]| {
            let resources: Vec<&str> = resources.split(' ').collect();
            json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
        };
        let mut rules = vec![json!({"nonResourceURLs": PATHS, "verbs": ["get"]})];
        rules.extend(RESOURCES.map(|(group, resources)| rule(group, resources, &VERBS)));
        rules.extend(self.reads_secrets.then(|| rule("", "secrets", &VERBS)));
        rules.extend(self.reads_logs.then(|| rule("", "pods/log", &["get"])));
        rules
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use kogge_checks::{
        kinds, upgrade,
        versions::{Minor, Tables},
    };
    use kogge_model::object::items;

    use super::*;
    use crate::OLDEST_MINOR;

    /// Returns each resource of a role as `GROUP/RESOURCE`.
    fn granted(role: Role) -> BTreeSet<String> {
        let of_rule = |rule: &Value| -> Vec<String> {
            let name = |it: &Value| {
                format!("{}/{}", rule["apiGroups"][0].as_str().unwrap(), it.as_str().unwrap())
            };
            items(rule, "/resources").iter().map(name).collect()
        };
        role.rules().iter().flat_map(of_rule).collect()
    }

    #[track_caller]
    fn check_missing(needed: impl IntoIterator<Item = String>, want: &[&str]) {
        let needed: BTreeSet<String> = needed.into_iter().collect();
        assert!(needed.len() > 5, "{needed:?}");
        assert_eq!(needed.difference(&granted(Role::default())).collect::<Vec<_>>(), want);
    }

    #[test]
    fn role_has_the_kinds_of_all_rules_except_secrets() {
        let rules: Vec<_> = kogge_checks::rules().collect();
        let of_rules = kogge_survey::Request::for_rules(&rules).kinds.into_iter();
        let all = of_rules.chain(upgrade::KINDS).chain([kinds::POD_METRICS, kinds::NODE_METRICS]);
        check_missing(all.map(|it| format!("{}/{}", it.group, it.plural)), &["/secrets"]);
    }

    #[test]
    fn role_has_the_kinds_of_the_view_and_the_node_autoscaler() {
        let viewed = kogge_agent::remote_link::VIEWED;
        check_missing(viewed.map(|(group, plural)| format!("{group}/{plural}")), &[]);
        let of_instances = kogge_sync::live::READ_THROUGH;
        check_missing(of_instances.map(|(group, plural, _)| format!("{group}/{plural}")), &[]);
        let watched = kogge_autoscale::Objects::resources().into_iter();
        let watched = watched.chain([kogge_autoscale::others::node_pools()]);
        check_missing(watched.map(|it| format!("{}/{}", it.group, it.plural)), &[]);
    }

    /// An upgrade plan lists the objects of each kind with a deprecated version.
    #[test]
    fn role_has_the_kinds_with_a_deprecated_beta_version() {
        let oldest = Minor(OLDEST_MINOR.try_into().unwrap());
        let tables = Tables::default();
        let served = tables.apis.retired().filter(|it| !it.is_alpha() && !it.is_removed_in(oldest));
        let without_lists =
            ["apidiscovery.k8s.io/apigroupdiscoveries", "authentication.k8s.io/selfsubjectreviews"];
        check_missing(served.map(|it| format!("{}/{}", it.group(), it.resource())), &without_lists);
    }

    #[test]
    fn role_only_reads_and_has_secrets_and_logs_on_request() {
        let widest = Role { reads_secrets: true, reads_logs: true };
        for rule in widest.rules() {
            assert!(items(&rule, "/verbs").iter().all(|it| VERBS.contains(&it.as_str().unwrap())));
            assert!(!rule.to_string().contains('*'), "{rule}");
        }
        let usual = granted(Role::default());
        assert!(usual.iter().all(|it| it.matches('/').count() == 1), "it has no subresource");
        let added = |role| granted(role).difference(&usual).cloned().collect::<Vec<_>>();
        assert_eq!(added(Role { reads_logs: false, ..widest }), ["/secrets"]);
        assert_eq!(added(Role { reads_secrets: false, ..widest }), ["/pods/log"]);
    }
}
