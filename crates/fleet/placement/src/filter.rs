//! Finds the clusters that may run a template, and the reason why each other cluster may not.

use std::fmt;

use kogge_api::policy::{ClusterAffinity, Toleration};
use kogge_model::well_known::{CORDON_TAINT, NOT_READY_TAINT, UNREACHABLE_TAINT};

use crate::{
    cluster::{Cluster, Taint},
    select::Template,
    trust::Exclusion,
};

/// Why a cluster is not chosen. `Display` gives a sentence about the cluster, [`Omitted::in_short`]
/// a phrase for summaries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Omitted {
    Excluded,
    NotNamed,
    LabelsDiffer,
    FieldsDiffer,
    Tainted(String),
    NotServed(String),
    NotReady,
    /// Only cluster-wide policies may place objects of this namespace on the cluster.
    Reserved(String),
    /// The TenantPolicy of this name does not allow the cluster.
    Forbidden(String),
    /// The hub has adopted the cluster, and nobody has accepted it.
    NotAccepted,
    ReadOnly,
    Leaving,
    /// The template is a Job or a Pod that has ended, and would run again there.
    HasEnded,
    /// The template was moved off the cluster after a failure, for this reason.
    MovedOff(String),
    /// The template has no pods, and no workload of its policy is on the cluster.
    NoWorkload,
    /// The cluster's stage has a revision of the template that is not healthy there.
    UnprovenRevision,
    /// The policy gives weight to other clusters only.
    NoWeight,
    /// The cluster has no capacity for a replica of this template.
    NoCapacity,
    /// The other clusters got all replicas.
    NoShare,
    /// The other clusters already have all replicas, and nothing requires a new division. Static
    /// weights divide all replicas again when their number or the placement changes. Division by
    /// capacity only adds or removes replicas.
    NotNeeded {
        by_capacity: bool,
    },
    /// Preferred clusters already reach `maxGroups`.
    SpreadEnough,
    /// The policy spreads by this field or label, and the cluster has no value for it.
    NoSpreadValue(String),
    /// The cluster belongs to a group that was not chosen, such as `region (eu)`.
    OtherSpreadGroup(String),
    /// The cluster matches only an overflow affinity, and earlier clusters have enough capacity.
    OverflowNotNeeded,
    /// A workload of the same affinity group does not run on the cluster.
    LacksPeer {
        group: String,
        peer: String,
    },
    /// A workload of the same anti-affinity group runs on the cluster.
    RunsPeer {
        group: String,
        peer: String,
    },
}

impl Omitted {
    pub fn in_short(&self) -> &'static str {
        match self {
            Self::Excluded | Self::NotNamed | Self::LabelsDiffer | Self::FieldsDiffer => {
                "did not match the cluster affinity"
            }
            Self::Tainted(taint) if taint.starts_with(CORDON_TAINT) => "cordoned",
            Self::Tainted(_) => "had a taint that is not tolerated",
            Self::NotServed(_) => "did not serve the API",
            Self::NotReady => "not ready",
            Self::Reserved(_) => "reserved the namespace",
            Self::Forbidden(_) => "not allowed by a TenantPolicy",
            Self::NotAccepted => "not accepted",
            Self::ReadOnly => "read-only",
            Self::Leaving => "being removed",
            Self::HasEnded => "would run it again",
            Self::MovedOff(_) => "failed or drained",
            Self::LacksPeer { .. } => "did not match the workload affinity",
            Self::RunsPeer { .. } => "did not match the workload anti-affinity",
            Self::NoWorkload => "had no workload of the policy",
            Self::UnprovenRevision => "had a revision that has not passed",
            Self::NoWeight => "had no weight",
            Self::NoCapacity => "had no capacity",
            Self::NoShare => "got no share",
            Self::NotNeeded { .. } | Self::OverflowNotNeeded => "not needed",
            Self::SpreadEnough | Self::OtherSpreadGroup(_) => "beyond the spread constraint",
            Self::NoSpreadValue(_) => "lacked the field or label of a spread constraint",
        }
    }
}

impl fmt::Display for Omitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Excluded => f.write_str("the policy excludes it"),
            Self::NotNamed => f.write_str("it is not one of the policy's clusterNames"),
            Self::LabelsDiffer => f.write_str("its labels do not match the policy's labelSelector"),
            Self::FieldsDiffer => f.write_str(
                "its provider, region or zone does not match the policy's fieldSelector",
            ),
            Self::Tainted(taint) if taint.starts_with(CORDON_TAINT) => {
                f.write_str("it is cordoned")
            }
            Self::Tainted(taint) => write!(f, "it has the taint {taint}, which is not tolerated"),
            Self::NotServed(api) => write!(f, "it does not serve {api}"),
            Self::NotReady => f.write_str("it is not ready"),
            Self::Reserved(it) => {
                write!(
                    f,
                    "only a ClusterPropagationPolicy may place objects of namespace {it} on it"
                )
            }
            Self::Forbidden(policy) => write!(f, "TenantPolicy {policy} does not allow it"),
            Self::NotAccepted => f.write_str("the hub has adopted it, and nobody has accepted it"),
            Self::ReadOnly => f.write_str("it is read-only"),
            Self::Leaving => f.write_str("it is being removed from the fleet"),
            Self::HasEnded => f.write_str("the object has ended, and would run again there"),
            Self::MovedOff(why) => write!(f, "the workload was moved away {why}"),
            Self::LacksPeer { group, peer } => {
                write!(f, "it does not run {peer} of the affinity group {group}")
            }
            Self::RunsPeer { group, peer } => {
                write!(f, "it runs {peer} of the anti-affinity group {group}")
            }
            Self::NoWorkload => f.write_str("no workload of the policy runs there"),
            Self::UnprovenRevision => f.write_str("its stage has a revision that has not passed"),
            Self::NoWeight => f.write_str("the policy's weights give it no replicas"),
            Self::NoCapacity => f.write_str("it has no capacity for a replica"),
            Self::NoShare => f.write_str("the other clusters got all replicas"),
            Self::NotNeeded { by_capacity: false } => f.write_str(
                "the other clusters already run all replicas; they are divided again when the \
                 replicas or the policy's placement change",
            ),
            Self::NotNeeded { by_capacity: true } => f.write_str(
                "the other clusters already run all replicas; it can get some when replicas are \
                 added",
            ),
            Self::NoSpreadValue(key) => write!(f, "the policy spreads by {key}, and it has none"),
            Self::OtherSpreadGroup(group) => {
                write!(f, "the policy's spread constraints did not choose its {group}")
            }
            Self::OverflowNotNeeded => {
                f.write_str("it is an overflow cluster, and earlier clusters have enough capacity")
            }
            Self::SpreadEnough => {
                f.write_str("the policy's spread constraint allows fewer clusters")
            }
        }
    }
}

/// Returns why `cluster` may not run the template. `None` if it may.
///
/// A cluster that already runs the template keeps it, even if it is tainted, lacks the API or does
/// not answer. Only failover moves the template off such a cluster.
pub fn filter(
    template: &Template<'_>,
    affinity: Option<&ClusterAffinity>,
    tolerations: &[Toleration],
    cluster: &Cluster,
    has_it: bool,
) -> Option<Omitted> {
    if cluster.deleting {
        return Some(Omitted::Leaving);
    }
    if let Some(why) = affinity.and_then(|it| mismatch(it, cluster)) {
        return Some(why);
    }
    if has_it && !cluster.trust.is_only_shown() {
        return None;
    }
    match cluster.exclusion(Some(template.namespace)) {
        Some(Exclusion::Reserved(namespace)) => return Some(Omitted::Reserved(namespace)),
        Some(Exclusion::Forbidden(policy)) => return Some(Omitted::Forbidden(policy)),
        Some(Exclusion::NotAccepted) => return Some(Omitted::NotAccepted),
        Some(Exclusion::ReadOnly) => return Some(Omitted::ReadOnly),
        None => {}
    }
    if let Some(taint) = untolerated(&cluster.taints, tolerations) {
        return Some(Omitted::Tainted(show(taint)));
    }
    // The hub acts on these kinds itself.
    let needs_no_api = matches!(template.kind, "ServiceExport" | "ServiceImport")
        && template.api_version.starts_with("multicluster.x-k8s.io/");
    let version = template.written_as.unwrap_or(template.api_version);
    if !needs_no_api && !cluster.serves(version, template.kind) {
        return Some(Omitted::NotServed(format!("{version} {}", template.kind)));
    }
    (!takes_new(cluster, tolerations)).then_some(Omitted::NotReady)
}

/// Whether a cluster gets new workloads. It must be ready, unless the policy tolerates that it is
/// not. The hub sets the taint a moment after the condition changes, so an untainted cluster that
/// is not ready is treated as if it had the taint.
pub(crate) fn takes_new(cluster: &Cluster, tolerations: &[Toleration]) -> bool {
    let is_tolerated = |it: &Taint| tolerations.iter().any(|toleration| tolerates(toleration, it));
    let mut failing =
        cluster.taints.iter().filter(|it| [NOT_READY_TAINT, UNREACHABLE_TAINT].contains(&&*it.key));
    let expected =
        || Taint { key: NOT_READY_TAINT.into(), value: String::new(), effect: "NoSchedule".into() };
    cluster.ready
        || match failing.next() {
            Some(first) => is_tolerated(first) && failing.all(is_tolerated),
            None => is_tolerated(&expected()),
        }
}

/// Returns the first part of an affinity that the cluster does not match. `exclude` takes
/// precedence.
fn mismatch(affinity: &ClusterAffinity, cluster: &Cluster) -> Option<Omitted> {
    if affinity.exclude.contains(&cluster.name) {
        return Some(Omitted::Excluded);
    }
    if affinity.label_selector.as_ref().is_some_and(|it| !it.matches(&cluster.labels)) {
        return Some(Omitted::LabelsDiffer);
    }
    let fields = affinity.field_selector.iter().flat_map(|it| &it.match_expressions);
    if fields.into_iter().any(|it| !it.holds(&cluster.field(&it.key))) {
        return Some(Omitted::FieldsDiffer);
    }
    let names = &affinity.cluster_names;
    (!names.is_empty() && !names.contains(&cluster.name)).then_some(Omitted::NotNamed)
}

/// Whether a cluster matches every part of an affinity.
pub fn matches(affinity: &ClusterAffinity, cluster: &Cluster) -> bool {
    mismatch(affinity, cluster).is_none()
}

pub(crate) fn untolerated<'a>(
    taints: &'a [Taint],
    tolerations: &[Toleration],
) -> Option<&'a Taint> {
    taints
        .iter()
        .filter(|it| it.effect != "PreferNoSchedule")
        .find(|taint| !tolerations.iter().any(|it| tolerates(it, taint)))
}

pub(crate) fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let effect = toleration.effect.is_empty() || toleration.effect == taint.effect;
    let exists = toleration.operator == "Exists";
    let key = toleration.key == taint.key || (toleration.key.is_empty() && exists);
    effect && key && (exists || toleration.value == taint.value)
}

pub(crate) fn show(taint: &Taint) -> String {
    match &taint.value[..] {
        "" => format!("{}:{}", taint.key, taint.effect),
        value => format!("{}={value}:{}", taint.key, taint.effect),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn cluster() -> Cluster {
        Cluster {
            name: "member1".into(),
            labels: [("env".to_owned(), "prod".to_owned())].into(),
            region: "eu".into(),
            zones: vec!["eu-a".into(), "eu-b".into()],
            ready: true,
            apis: Some(std::sync::Arc::new(
                [("apps/v1".to_owned(), ["Deployment".to_owned()].into())].into(),
            )),
            ..Cluster::default()
        }
    }

    fn template() -> Template<'static> {
        Template { api_version: "apps/v1", kind: "Deployment", name: "web", ..Template::default() }
    }

    #[track_caller]
    fn check(affinity: &Value, want: impl Into<Option<Omitted>>) {
        let affinity: ClusterAffinity = serde_json::from_value(affinity.clone()).unwrap();
        assert_eq!(filter(&template(), Some(&affinity), &[], &cluster(), false), want.into());
    }

    #[test]
    fn reserved_namespace_gets_no_new_objects() {
        let cluster = Cluster { trust: cluster().trust.reserving("vault"), ..cluster() };
        let why = |namespace, has_it| {
            filter(&Template { namespace, ..template() }, None, &[], &cluster, has_it)
        };
        assert_eq!(why("vault", false), Some(Omitted::Reserved("vault".into())));
        assert_eq!((why("vault", true), why("shop", false)), (None, None));
    }

    #[test]
    fn every_part_of_an_affinity_must_match() {
        check(&json!({}), None);
        check(&json!({"clusterNames": ["member1"]}), None);
        check(&json!({"clusterNames": ["member2"]}), Some(Omitted::NotNamed));
        check(
            &json!({"clusterNames": ["member1"], "exclude": ["member1"]}),
            Some(Omitted::Excluded),
        );
        check(&json!({"labelSelector": {"matchLabels": {"env": "prod"}}}), None);
        check(
            &json!({"labelSelector": {"matchLabels": {"env": "dev"}}}),
            Some(Omitted::LabelsDiffer),
        );
        let field = |key, operator, values: &[&str]| json!({"fieldSelector": {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}});
        check(&field("region", "In", &["eu", "us"]), None);
        check(&field("region", "NotIn", &["eu"]), Some(Omitted::FieldsDiffer));
        check(&field("zone", "In", &["eu-b"]), None);
        check(&field("zone", "NotIn", &["eu-b"]), Some(Omitted::FieldsDiffer));
        check(&field("provider", "Exists", &[]), Some(Omitted::FieldsDiffer));
        check(&field("provider", "DoesNotExist", &[]), None);
        check(&field("provider", "NotIn", &["x"]), None);
    }

    #[track_caller]
    fn check_taint(toleration: &Value, tolerated: bool) {
        let tolerations: Vec<Toleration> = serde_json::from_value(json!([toleration])).unwrap();
        let taint = Taint { key: "k".into(), value: "v".into(), effect: "NoSchedule".into() };
        let tainted = Cluster { taints: vec![taint], ..cluster() };
        let got = filter(&template(), None, &tolerations, &tainted, false);
        assert_eq!(got, (!tolerated).then(|| Omitted::Tainted("k=v:NoSchedule".into())));
        assert_eq!(filter(&template(), None, &tolerations, &tainted, true), None);
    }

    #[test]
    fn taint_without_a_matching_toleration_excludes_new_workloads() {
        check_taint(&json!({"operator": "Exists"}), true);
        check_taint(&json!({"key": "k", "operator": "Exists"}), true);
        check_taint(&json!({"key": "k", "value": "v"}), true);
        check_taint(&json!({"key": "k", "value": "v", "effect": "NoExecute"}), false);
        check_taint(&json!({"key": "k", "value": "w"}), false);
        check_taint(&json!({"key": "k"}), false);
    }

    #[test]
    fn unready_cluster_gets_new_workloads_only_if_tolerated() {
        let unready = Cluster { ready: false, ..cluster() };
        assert_eq!(filter(&template(), None, &[], &unready, false), Some(Omitted::NotReady));
        assert_eq!(filter(&template(), None, &[], &unready, true), None);
        let tolerates = |effect: &str| {
            let it = json!({"key": NOT_READY_TAINT, "operator": "Exists", "effect": effect});
            vec![serde_json::from_value::<Toleration>(it).unwrap()]
        };
        assert_eq!(filter(&template(), None, &tolerates("NoSchedule"), &unready, false), None);
        // Karmada's policies tolerate NoExecute by default, which only delays failover.
        let why = filter(&template(), None, &tolerates("NoExecute"), &unready, false);
        assert_eq!(why, Some(Omitted::NotReady));
        let taint = Taint {
            key: UNREACHABLE_TAINT.into(),
            effect: "NoSchedule".into(),
            ..Taint::default()
        };
        let unreachable = Cluster { taints: vec![taint], ..unready };
        let why = filter(&template(), None, &tolerates("NoSchedule"), &unreachable, false);
        assert!(matches!(why, Some(Omitted::Tainted(_))), "{why:?}");
    }

    #[test]
    fn leaving_cluster_loses_its_workloads() {
        let leaving = Cluster { deleting: true, ..cluster() };
        assert_eq!(filter(&template(), None, &[], &leaving, true), Some(Omitted::Leaving));
    }

    #[test]
    fn cluster_without_the_api_is_excluded() {
        let other = Template { kind: "Widget", ..template() };
        let why = filter(&other, None, &[], &cluster(), false).unwrap();
        assert_eq!(why.to_string(), "it does not serve apps/v1 Widget");
    }
}
