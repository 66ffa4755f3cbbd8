//! Checks propagation policies: refuses those that the planner cannot read, and warns about fields
//! without effect.

use kogge_api::policy::PolicySpec;
use kogge_apiserver::{
    AdmissionRequest,
    status::{Cause, Failure},
};
use kogge_controllers::placement::{how_to_take_over, name_of};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, command, object};
use kogge_placement::{
    Cluster, Policy,
    audit::{self, Finding},
    reserved::{ALLOW_OVERWRITE, RESERVED, allows_overwrite},
};
use kogge_state::{
    marks,
    policies::{self, Policies},
    reach::{self, Reach},
    templates::{self, recorded_policy},
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{crossed, invalid, template::ignored_marks};

/// The number of objects that are checked for the placement of another policy, since a write must
/// not take seconds.
const MAX_CHECKED: usize = 1_000;

pub(super) fn review(
    request: &AdmissionRequest,
    policies: &Policies,
    cache: &Cache,
    server: Option<&kogge_apiserver::ApiServer>,
) -> Result<Vec<String>, Failure> {
    let spec = checked_spec(&request.resource.kind, &request.object, &request.old);
    let spec = spec.map_err(|faults| invalid(request, faults))?;
    let mut warnings = warnings(&spec, &policies.all_clusters());
    warnings.extend(ignored_marks(&request.object));
    warnings.extend(super::flux::advise_policy(&request.object, &spec));
    warnings.extend(system_warning(&request.object, &spec));
    if spec.resource_selectors.is_empty() {
        warnings.push("spec.resourceSelectors is empty: the policy selects nothing".into());
        return Ok(warnings);
    }
    let namespace = request.namespace.clone().filter(|it| !it.is_empty());
    if let Some(namespace) = &namespace {
        warnings.extend(overwrite_warning(&request.object, namespace, policies, cache));
        if policies.is_reserved(namespace) {
            warnings.push(reserved_warning(namespace));
            return Ok(warnings);
        }
    }
    warnings.extend(foreign_namespaces(&spec, namespace.as_deref()));
    let name = object::name(&request.object).to_owned();
    let unknown = server.map(|it| unknown_kinds(&spec, it)).unwrap_or_default();
    let policy = Policy { namespace, name, spec };
    warnings.extend(unknown);
    // The objects of a new policy usually follow it in the same file.
    let expects_objects = request.old.is_null() && !request.dry_run;
    warnings.extend(selection(&policy, policies, cache, expects_objects));
    Ok(warnings)
}

/// Gives a new policy the label by which Karmada's tools find its bindings, and keeps it.
pub(super) fn set_id(policy: &mut Value, old: &Value) {
    let (label, id) = marks::of_policy(&ObjectKey::of(policy));
    if old.is_null() || object::label(old, label).is_some() {
        policy["metadata"]["labels"][label] = id.into();
    }
}

/// Reads the spec of a policy that replaces `old`, which is null for a new one.
pub fn checked_spec(kind: &str, object: &Value, old: &Value) -> Result<PolicySpec, Vec<Cause>> {
    let mut spec: PolicySpec = read(object.get("spec")).map_err(|it| vec![it])?;
    spec.ignored = policies::ignored(kind, object);
    spec.takes_over = policies::takes_over(object);
    let faults = new_faults(&spec, old);
    if faults.is_empty() { Ok(spec) } else { Err(faults) }
}

fn system_warning(policy: &Value, spec: &PolicySpec) -> Option<String> {
    let namespace = Some(object::namespace(policy)).filter(|it| !it.is_empty());
    let selectors = policies::system_selectors(namespace, spec);
    let cause = if selectors.is_empty() {
        return None;
    } else if selectors.contains(&false) {
        "use a ClusterPropagationPolicy".to_owned()
    } else if policies::spares_system(policy) {
        format!("remove its annotation {}", kogge_placement::select::system::SYSTEM_OBJECTS)
    } else {
        return None;
    };
    Some(format!(
        "this policy places no objects in kube-*, APIServices or roles named system:*; {cause}"
    ))
}

fn reserved_warning(namespace: &str) -> String {
    format!(
        "namespace {namespace} is reserved, so this policy places nothing; use a \
         ClusterPropagationPolicy, or, to allow this one, an admin can run: {run}",
        run = command!("kubectl annotate namespace {} {}=false --overwrite", namespace, RESERVED)
    )
}

fn overwrite_warning(
    policy: &Value,
    namespace: &str,
    policies: &Policies,
    cache: &Cache,
) -> Option<String> {
    let live = cache.value(&ObjectKey::new("", "Namespace", "", namespace));
    let is_allowed = policies.all_overwrite() || allows_overwrite(live.as_ref());
    (policies::overwrites(policy) && !is_allowed).then(|| {
        format!(
            "spec.conflictResolution: objects of other owners on a cluster stay as they are; to \
             let policies of this namespace take them over, an admin can run: {run}",
            run = command!("kubectl annotate namespace {} {}=true", namespace, ALLOW_OVERWRITE)
        )
    })
}

pub(super) fn read<T: DeserializeOwned>(spec: Option<&Value>) -> Result<T, Cause> {
    serde_path_to_error::deserialize(spec.cloned().unwrap_or_default()).map_err(|error| Cause {
        reason: "FieldValueInvalid",
        message: error.inner().to_string(),
        field: format!("spec.{}", error.path()),
    })
}

/// The faults that a write adds. A policy that was stored with a fault can still be changed.
fn new_faults(spec: &PolicySpec, old: &Value) -> Vec<Cause> {
    let all = |spec: &PolicySpec| {
        let contradictions = audit::contradictions(spec).into_iter().map(cause);
        [crossed_groups(spec), contradictions.collect()].concat()
    };
    let known = read(old.get("spec")).map(|before| all(&before)).unwrap_or_default();
    let mut faults = all(spec);
    faults.retain(|it| {
        !known.iter().any(|old| (&old.field, &old.message) == (&it.field, &it.message))
    });
    faults
}

pub(super) fn cause(finding: Finding) -> Cause {
    Cause { reason: "FieldValueInvalid", message: finding.message, field: finding.field }
}

/// Checks that `minGroups` is not above `maxGroups`. 0 means no limit.
pub(super) fn crossed_groups(spec: &PolicySpec) -> Vec<Cause> {
    let all = spec.placement.spread_constraints.iter().enumerate();
    all.filter(|(_, it)| it.max_groups != 0)
        .filter_map(|(index, constraint)| {
            let path = format!("spec.placement.spreadConstraints[{index}]");
            crossed(&json!(constraint), &path, "minGroups", "maxGroups")
        })
        .collect()
}

fn warnings(spec: &PolicySpec, clusters: &[Cluster]) -> Vec<String> {
    let withheld = spec.withholding().into_iter().map(|it| {
        format!("spec.{it} is not supported yet, so this policy places nothing while it is set")
    });
    let ignored = spec.unsupported().into_iter();
    let ignored = ignored.map(|it| format!("{it} is stored, but has no effect yet"));
    let void =
        audit::without_effect(spec).into_iter().map(|it| format!("{} {}", it.field, it.message));
    let unknown = audit::unknown_clusters(&spec.placement, clusters).into_iter();
    let unknown = unknown.map(|it| format!("{}: {}", it.field, it.message));
    let mut warnings: Vec<String> = withheld.chain(ignored).chain(void).chain(unknown).collect();
    if !audit::fits_any(&spec.placement, clusters) {
        warnings.push(
            "spec.placement selects no cluster of the fleet; running objects stay where they \
             are, and new ones run nowhere"
                .to_owned(),
        );
    }
    warnings
}

/// Warns about each selector whose kind the hub does not serve, with the nearest one that it does.
fn unknown_kinds(spec: &PolicySpec, server: &kogge_apiserver::ApiServer) -> Vec<String> {
    let registry = server.registry();
    let warning = |(i, selector): (usize, &kogge_api::policy::ResourceSelector)| {
        let version = selector.api_version.as_str();
        let kind = selector.kind.as_str();
        let group = object::group_of(version);
        let is_served =
            registry.stored().any(|it| it.kind == kind && (version == "*" || it.group == group));
        if kind == "*" || is_served {
            return None;
        }
        let lower: Vec<String> = registry.stored().map(|it| it.kind.to_lowercase()).collect();
        let near =
            kogge_model::text::closest(&kind.to_lowercase(), lower.iter().map(String::as_str));
        let near = registry.stored().find(|it| Some(it.kind.to_lowercase().as_str()) == near);
        let hint = near.map_or_else(
            || "; apply its CustomResourceDefinition".to_owned(),
            |kind| {
                format!(
                    " (did you mean {} of {}?)",
                    kind.kind,
                    format!("{}/{}", kind.group, kind.version).trim_start_matches('/')
                )
            },
        );
        Some(format!(
            "spec.resourceSelectors[{i}]: the hub serves no kind {kind} of {version}{hint}"
        ))
    };
    spec.resource_selectors.iter().enumerate().filter_map(warning).collect()
}

/// A policy with a namespace selects nothing in another one.
fn foreign_namespaces(spec: &PolicySpec, own: Option<&str>) -> Vec<String> {
    let Some(own) = own else { return Vec::new() };
    let selectors = spec.resource_selectors.iter().enumerate();
    let foreign = selectors.filter(|(_, it)| !it.namespace.is_empty() && it.namespace != own);
    foreign
        .map(|(i, selector)| {
            format!(
                "spec.resourceSelectors[{i}].namespace: a PropagationPolicy in {own} selects \
                 nothing in {}; use a ClusterPropagationPolicy",
                selector.namespace
            )
        })
        .collect()
}

/// Warns if the policy selects nothing yet, or if another policy keeps the objects that it selects.
/// A policy that `expects_objects` may select nothing, unless it misses an object that waits for one.
fn selection(
    policy: &Policy,
    policies: &Policies,
    cache: &Cache,
    expects_objects: bool,
) -> Option<String> {
    let selectors = &policy.spec.resource_selectors;
    let alone = Reach::of(policy);
    let keys = reach::named_by(cache, policy.namespace.as_deref(), selectors);
    let mut selects_something = false;
    for (i, key) in keys.iter().filter(|it| templates::is_template(cache, it)).enumerate() {
        if selects_something && i >= MAX_CHECKED {
            break;
        }
        let Some(object) = alone.has(cache, key).then(|| cache.value(key)).flatten() else {
            continue;
        };
        selects_something = true;
        if let Some(holder) = holder(policy, policies, &object, cache) {
            return Some(format!(
                "{key} stays with {}, and others may stay too. This policy does not take it over; {}",
                name_of(&holder),
                how_to_take_over(&object, &holder, policy)
            ));
        }
    }
    let nothing = "spec.resourceSelectors: the policy selects no object that is on the hub yet";
    let is_parent = |key: &&ObjectKey| policies::is_parent_kind(&key.group, &key.kind);
    let mut parents = keys.iter().filter(is_parent);
    let is_used = selects_something
        || policies::names_parents(&policy.spec) && parents.any(|it| alone.has(cache, it));
    let is_doubtful =
        !is_used && (!expects_objects || misses_waiting_object(policy, policies, cache));
    is_doubtful.then(|| nothing.to_owned())
}

/// Whether an object of the policy's kinds would still have no policy.
fn misses_waiting_object(policy: &Policy, policies: &Policies, cache: &Cache) -> bool {
    let selectors = &policy.spec.resource_selectors;
    let is_near = |key: &ObjectKey| {
        policy.namespace.as_ref().is_none_or(|it| *it == key.namespace)
            && selectors.iter().any(|it| it.kind == "*" || it.kind == key.kind)
            && templates::is_template(cache, key)
    };
    let has_no_policy = |key: &ObjectKey| {
        cache.value(key).is_some_and(|it| policies.follow_after(policy, &it, None).is_none())
    };
    policies.followers.without_policy(is_near, MAX_CHECKED).iter().any(has_no_policy)
}

/// The other policy that has placed an object and keeps it.
fn holder(policy: &Policy, all: &Policies, object: &Value, cache: &Cache) -> Option<Policy> {
    let binding = cache.binding(&ObjectKey::of(object))?;
    let recorded = recorded_policy(&binding, object)?;
    let id = |it: &Policy| (it.namespace.clone(), it.name.clone());
    let holder = all.follow_after(policy, object, Some(recorded)).filter(|it| id(it) != id(policy));
    // A policy for `*` is meant to leave objects to the policies that name their kinds.
    let names_kind = |it: &Policy| policies::names_kind_of(it, object);
    holder.filter(|it| names_kind(policy) || !names_kind(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_names_its_field_and_the_valid_values() {
        let spec = json!({"resourceSelectors": [{"apiVersion": "v1", "kind": "ConfigMap",
            "labelSelector": {"matchExpressions": [{"key": "a", "operator": "Foo"}]}}]});
        let cause = read::<PolicySpec>(Some(&spec)).expect_err("no such operator");
        let field = "spec.resourceSelectors[0].labelSelector.matchExpressions[0].operator";
        assert_eq!(cause.field, field);
        let allowed = "expected one of `In`, `NotIn`, `Exists`, `DoesNotExist`";
        assert!(cause.message.contains(allowed), "{}", cause.message);
    }

    #[track_caller]
    fn check(spec: &Value, want: &[&str]) {
        let fleet = ["eu", "us"].map(|it| Cluster { name: it.into(), ..Cluster::default() });
        let mut read = read::<PolicySpec>(Some(spec)).expect("a spec");
        read.ignored = policies::ignored("PropagationPolicy", &json!({ "spec": spec }));
        assert_eq!(warnings(&read, &fleet), want);
    }

    #[test]
    fn fields_without_effect_are_named() {
        check(&json!({"placement": {"clusterAffinity": {"clusterNames": ["eu"]}}}), &[]);
        check(
            &json!({"suspension": {"scheduling": true}, "association": true}),
            &[
                "spec.suspension.scheduling is not supported yet, so this policy places nothing \
                 while it is set",
                "spec.association has no effect, as in Karmada: use spec.propagateDeps",
            ],
        );
        check(
            &json!({"placement": {"clusterAffinity": {"clusterNames": ["eu", "ue"]}}}),
            &["spec.placement.clusterAffinity.clusterNames[1]: the fleet has no cluster \"ue\""],
        );
        check(
            &json!({"placement": {"clusterAffinity": {"labelSelector": {"matchLabels": {"a": "b"}}}}}),
            &["spec.placement selects no cluster of the fleet; running objects stay where they \
                 are, and new ones run nowhere"],
        );
    }

    #[test]
    fn policy_that_was_stored_with_a_contradiction_can_be_changed() {
        let group = json!({"affinityName": "near"});
        let both = json!({"clusterAffinity": {}, "clusterAffinities": [group]});
        let stored = json!({"spec": {"placement": both}});
        let faults = |object: &Value, old: &Value| {
            let spec = read(object.get("spec")).expect("a spec");
            let fields = new_faults(&spec, old).into_iter().map(|it| it.field);
            fields.collect::<Vec<_>>()
        };
        assert_eq!(faults(&stored, &Value::Null), ["spec.placement.clusterAffinities"]);
        let mut changed = stored.clone();
        changed["spec"]["priority"] = 3.into();
        assert!(faults(&changed, &stored).is_empty());
        changed["spec"]["placement"]["clusterAffinities"] = json!([group, group]);
        let new = "spec.placement.clusterAffinities[1].affinityName";
        assert_eq!(faults(&changed, &stored), [new]);
    }

    #[test]
    fn namespace_that_a_policy_cannot_reach_is_named() {
        let spec = json!({"resourceSelectors": [{"namespace": "shop"}, {"namespace": "bank"}, {}]});
        let spec = read(Some(&spec)).expect("a spec");
        let warnings = foreign_namespaces(&spec, Some("shop"));
        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].starts_with("spec.resourceSelectors[1].namespace: "), "{warnings:?}");
        assert!(foreign_namespaces(&spec, None).is_empty());
    }
}
