//! Checks TenantPolicies, and refuses the writes that break one.
//!
//! Only a new breach is refused. An object that a narrowed policy no longer allows can still be
//! mended, and deleted.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use kogge_api::{
    policy::PolicySpec,
    tenant::{self, EXEMPT, KindPattern, TenantPolicy, TenantPolicySpec},
};
use kogge_apiserver::{
    AdmissionRequest, ApiServer, Operation, RequestInfo, Scrutiny, User, status::Failure,
};
use kogge_dns::settings::published_by;
use kogge_model::{ObjectKey, glob, locks, object, text::list, well_known::RBAC_GROUP};
use kogge_placement::{Cluster, audit::fits_any, tenants::Limits};
use kogge_state::{
    context::Context,
    policies::{self, Policies},
    templates,
    usage::{self, Counted},
};
use serde::Deserialize as _;
use serde_json::Value;
use tokio::time::Instant;

use super::{invalid, invalid_value, policy::read};

/// The time in which an admitted object reaches the cache, unless a later check has refused it.
const ARRIVAL: Duration = Duration::from_secs(5);
const MOST_NAMED: usize = 5;

/// Checks a TenantPolicy itself.
pub(super) fn review_policy(
    request: &AdmissionRequest,
    policies: &Policies,
    server: Option<&ApiServer>,
) -> Result<Vec<String>, Failure> {
    let spec: TenantPolicySpec =
        read(request.object.get("spec")).map_err(|it| invalid(request, vec![it]))?;
    if spec.namespaces.is_empty()
        && spec.namespace_selector.is_none()
        && spec.service_accounts.is_empty()
    {
        let why =
            "must name the tenants, unless spec.namespaceSelector or spec.serviceAccounts does";
        return Err(invalid(request, vec![invalid_value("spec.namespaces".to_owned(), "", why)]));
    }
    let lists =
        [("kinds", spec.kinds.as_deref().unwrap_or_default()), ("deniedKinds", &spec.denied_kinds)];
    for (field, kinds) in lists {
        if let Some(at) = kinds.iter().position(|it| it.group.contains('/') || it.group == "v1") {
            let why = "must be an API group without a version, such as apps, or empty";
            let cause = invalid_value(format!("spec.{field}[{at}].group"), &kinds[at].group, why);
            return Err(invalid(request, vec![cause]));
        }
    }
    let clusters = policies.all_clusters();
    let mut warnings = check_cluster_names(request, &clusters)?;
    warnings.extend(server.iter().flat_map(|it| unknown_denials(&spec, it)));
    if spec.sources.iter().flatten().all(|it| it.starts_with('!'))
        && spec.sources.iter().flatten().count() > 0
    {
        warnings.push(
            "spec.sources only denies, so it allows no source; add \"*\" to allow all others"
                .to_owned(),
        );
    }
    let limits = Limits(vec![TenantPolicy { spec, ..TenantPolicy::default() }.into()]);
    if !clusters.is_empty() && clusters.iter().all(|it| limits.forbidding(it).is_some()) {
        warnings.push("spec.clusters allows no cluster of the fleet".to_owned());
    }
    Ok(warnings)
}

/// A list that matches nothing would allow more than its author thinks.
fn check_cluster_names(
    request: &AdmissionRequest,
    clusters: &[Cluster],
) -> Result<Vec<String>, Failure> {
    let refuse = |field: &str, value: &str, why: &str| {
        Err(invalid(request, vec![invalid_value(format!("spec.clusters.{field}"), value, why)]))
    };
    let given = &request.object["spec"]["clusters"];
    if given["clusterNames"].as_array().is_some_and(Vec::is_empty) {
        return refuse(
            "clusterNames",
            "",
            "must name a cluster, since an empty list would allow all",
        );
    }
    let mut warnings = Vec::new();
    for field in ["clusterNames", "exclude"] {
        for name in given[field].as_array().into_iter().flatten().filter_map(Value::as_str) {
            if name.contains(['*', '?']) {
                return refuse(field, name, "must be a whole name; use labelSelector for several");
            } else if clusters.iter().all(|it| it.name != name) {
                warnings.push(format!("spec.clusters.{field}: the fleet has no cluster {name:?}"));
            }
        }
    }
    Ok(warnings)
}

fn unknown_denials(spec: &TenantPolicySpec, server: &ApiServer) -> Vec<String> {
    let registry = server.registry();
    let is_unknown = |denied: &&KindPattern| {
        !registry.iter().any(|it| {
            glob::matches(&denied.group, &it.group) && glob::matches(&denied.kind, &it.kind)
        })
    };
    let warning = |KindPattern { group, kind }: &KindPattern| {
        format!(
            "spec.deniedKinds: the hub serves no kind {kind:?} in the group {group:?}; see: kubectl api-resources"
        )
    };
    spec.denied_kinds.iter().filter(is_unknown).map(warning).collect()
}

/// The objects that were admitted and that the cache may still lack. Without them, parallel
/// requests would all find space.
#[derive(Default)]
pub(super) struct Arriving(Mutex<BTreeMap<ObjectKey, (Vec<Counted>, Instant)>>);

/// Checks any write against the policies of its object.
pub(super) fn review(
    request: &mut AdmissionRequest,
    hub: &Context,
    policies: &Policies,
    arriving: &Arriving,
) -> Result<Vec<String>, Failure> {
    if matches!(&*request.subresource, "" | "scale") {
        check_exemption(request, hub)?;
    }
    if !request.subresource.is_empty() {
        return Ok(Vec::new());
    }
    if request.operation == Operation::Delete {
        locks::lock(&arriving.0).remove(&ObjectKey::of(&request.old));
        return Ok(Vec::new());
    }
    // A restore brings back what ran before, and the policy reports it.
    if request.scrutiny != Scrutiny::Checked {
        return Ok(Vec::new());
    }
    hub.tenants
        .record_writers(&mut request.object, &request.old, || may_lift_limits(hub, &request.user));
    let limits = hub.tenants.limits_of(&request.object);
    if limits.is_empty() {
        return Ok(Vec::new());
    }
    let breaches = |it: &Value| breaches(hub, policies, &limits, it);
    let known = if request.old.is_null() { Vec::new() } else { breaches(&request.old) };
    let (old, new): (Vec<_>, Vec<_>) =
        breaches(&request.object).into_iter().partition(|it| known.contains(it));
    if let Some(why) = new.into_iter().next() {
        return Err(Failure::forbidden(why));
    }
    if request.operation == Operation::Create {
        arriving.admit(request, hub, &limits).map_err(Failure::forbidden)?;
    }
    let old = old.into_iter().map(|it| format!("{it}, so that part gets no changes"));
    Ok(old.chain(partly_forbidden(&limits, &request.object, &policies.clusters())).collect())
}

fn may_lift_limits(hub: &Context, user: &User) -> bool {
    let patch = RequestInfo {
        is_resource: true,
        verb: "patch".to_owned(),
        group: tenant::KIND.group.to_owned(),
        resource: tenant::KIND.plural.to_owned(),
        ..RequestInfo::default()
    };
    hub.server.allows(user, &patch)
}

fn check_exemption(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let is_exempt = |it: &&Value| object::annotation(it, EXEMPT) == Some("true");
    if ![&*request.old, &request.object].iter().any(is_exempt)
        || may_lift_limits(hub, &request.user)
    {
        return Ok(());
    }
    Err(Failure::forbidden(format!(
        "the annotation {EXEMPT} frees an object from its TenantPolicy; to write such an object, {} \
         needs the right to patch tenantpolicies",
        request.user.name
    )))
}

fn breaches(hub: &Context, policies: &Policies, limits: &Limits, written: &Value) -> Vec<String> {
    let key = ObjectKey::of(written);
    let clusters = policies.clusters();
    if let Some(spec) = placement_of(written) {
        return forbidden_clusters(limits, &spec, &clusters);
    }
    if !templates::is_template(&hub.cache, &key) {
        return hub.tenants.breaches(limits, written, &clusters);
    }
    // Sources and Kustomizations need these kinds on the hub.
    let may_stay_on_hub = key.group == RBAC_GROUP
        || key.group.is_empty()
            && ["ConfigMap", "Secret", "ServiceAccount", "Namespace"].contains(&&*key.kind);
    let is_delivered = || !may_stay_on_hub || policies.select(written).is_some();
    let of_names = published_by(written).into_iter().filter_map(|it| limits.name_refusal(&it));
    limits.kind_refusal(&key).filter(|_| is_delivered()).into_iter().chain(of_names).collect()
}

fn placement_of(written: &Value) -> Option<PolicySpec> {
    let is_policy = policies::is_propagation_policy(&ObjectKey::of(written));
    is_policy.then(|| PolicySpec::deserialize(&written["spec"]).ok())?
}

fn selected<'a>(spec: &PolicySpec, clusters: &'a [Cluster]) -> Vec<&'a Cluster> {
    clusters.iter().filter(|it| fits_any(&spec.placement, std::slice::from_ref(it))).collect()
}

/// The refusals of the clusters that a policy names. A selector only needs to find one allowed
/// cluster.
fn forbidden_clusters(limits: &Limits, spec: &PolicySpec, clusters: &[Cluster]) -> Vec<String> {
    let placement = &spec.placement;
    let groups = placement.cluster_affinities.iter().flat_map(|group| {
        group.overflow_affinities.iter().map(|it| &it.affinity).chain([&group.affinity])
    });
    let named: Vec<_> =
        groups.chain(&placement.cluster_affinity).flat_map(|it| &it.cluster_names).collect();
    let selected = selected(spec, clusters);
    let has_none = selected.iter().all(|it| limits.forbidding(it).is_some());
    let asked =
        clusters.iter().filter(|it| named.contains(&&it.name) || has_none && selected.contains(it));
    asked.filter_map(|it| limits.cluster_refusal(it)).collect()
}

/// The warning for a policy that selects some clusters in vain.
fn partly_forbidden(limits: &Limits, written: &Value, clusters: &[Cluster]) -> Option<String> {
    let spec =
        placement_of(written).filter(|it| forbidden_clusters(limits, it, clusters).is_empty())?;
    let mut forbidden = selected(&spec, clusters);
    forbidden.retain(|it| limits.forbidding(it).is_some());
    let policy = limits.forbidding(forbidden.first()?)?;
    let names = list(forbidden.iter().map(|it| &it.name), MOST_NAMED);
    Some(format!(
        "spec.placement: TenantPolicy {policy} does not allow {names}, so nothing is placed there"
    ))
}

impl Arriving {
    fn admit(
        &self,
        request: &AdmissionRequest,
        hub: &Context,
        limits: &Limits,
    ) -> Result<(), String> {
        let key = ObjectKey::of(&request.object);
        let counted = Counted::of(&request.object);
        let labels = kogge_owners::tenancy::namespace_labels(&hub.cache, &key.namespace);
        let own = limits.0.iter().filter(|it| it.spec.selects(&key.namespace, &labels));
        let bounds = own.flat_map(|policy| {
            counted.iter().filter_map(move |it| {
                Some((&policy.metadata.name, *it, it.limit(&policy.spec.limits)?))
            })
        });
        let bounds: Vec<_> = bounds.collect();
        if bounds.is_empty() {
            return Ok(());
        }
        let mut all = locks::lock(&self.0);
        all.retain(|other, (_, since)| since.elapsed() < ARRIVAL && hub.cache.get(other).is_none());
        let mut present = usage::of(&hub.cache, &key.namespace);
        let neighbours =
            all.iter().filter(|(other, _)| other.namespace == key.namespace && **other != key);
        present.extend(neighbours.map(|(other, (counted, _))| (other.clone(), counted.clone())));
        for (policy, what, most) in bounds {
            if present.values().filter(|it| it.contains(&what)).count() >= most {
                return Err(what.refusal(policy, most, &key.namespace));
            }
        }
        if !request.dry_run {
            all.insert(key, (counted, Instant::now()));
        }
        Ok(())
    }
}
