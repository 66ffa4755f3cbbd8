//! Fields that belong to the cluster, because its controllers or users set them. kogge omits them
//! from its applies. Otherwise the two would revert each other for ever.
//!
//! `write` applies the rules to one object. Fields that kogge never sets need no rule, because
//! server-side apply keeps them.

use jiff::Timestamp;
use kogge_model::{
    ObjectKey, Quantity,
    object::{group, group_of, namespace, text},
    well_known::{DEFINITION_GROUP, RESTARTED_AT},
};
use serde_json::{Map, Value, json};

use crate::fields::{Entry, entries, owns};

/// The program on the cluster that scales an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scaler {
    #[default]
    None,
    /// A HorizontalPodAutoscaler. As on a single cluster, 0 replicas on the hub disable it.
    Autoscaler,
    /// Another program that uses the scale subresource.
    Program,
}

impl Scaler {
    /// `has_autoscaler`: a HorizontalPodAutoscaler names the object.
    pub fn of(live: &Value, has_autoscaler: bool) -> Self {
        if has_autoscaler {
            Self::Autoscaler
        } else if is_scaled_by_program(live) {
            Self::Program
        } else {
            Self::None
        }
    }
}

/// The owners of fields that the object itself does not show.
#[derive(Clone, Copy, Debug)]
pub struct Ownership<'a> {
    /// kogge's field manager.
    pub ours: &'a str,
    /// Fields of `spec` that are set only when the object is created.
    pub initial: &'a [String],
    pub scaler: Scaler,
}

const REPLICAS: &str = "replicas";
const CLAIM: &str = "PersistentVolumeClaim";

/// Field managers of interactive tools. Replicas that they set are drift. `node-fetch` is Lens, and
/// `Mozilla` a browser with a web console, such as that of OpenShift.
const INTERACTIVE: [&str; 5] = ["kubectl", "k9s", "node-fetch", "Mozilla", "curl"];

/// Field managers of controllers that scale a workload by a patch: Flagger and Argo Rollouts.
const SCALING: [&str; 2] = ["flagger", "rollouts-controller"];

/// Annotations that make cert-manager or OpenShift set the CA bundle of an object.
const INJECTED: [&str; 4] = [
    "cert-manager.io/inject-ca-from",
    "cert-manager.io/inject-ca-from-secret",
    "cert-manager.io/inject-apiserver-ca",
    "service.beta.openshift.io/inject-cabundle",
];

/// CA bundles that tools write as a placeholder: an empty one, and a line break in base64.
const PLACEHOLDERS: [&str; 2] = ["", "Cg=="];

/// Whether the rules need the live object. `applied` has the fields of kogge's last apply, as `FieldsV1`.
pub fn needs_live(work: &Value, applied: &str, ownership: &Ownership<'_>) -> bool {
    !ownership.initial.is_empty()
        || ownership.scaler != Scaler::None
        || restarted_at(work).is_some()
        || work["spec"][REPLICAS].is_null() && applied.contains("\"f:replicas\"")
        || work["kind"] == CLAIM
}

/// Removes the cluster's fields from `work`, which is about to be applied. `live` is the cluster's
/// object. `None` if it does not exist yet: its creation may set all fields.
///
/// Returns the `spec` fields, with their live values, that the apply would delete because kogge is
/// their last owner. Another field manager must own them first.
pub(crate) fn omit(
    work: &mut Value,
    live: Option<&Value>,
    ownership: &Ownership<'_>,
) -> Map<String, Value> {
    omit_aggregated_rules(work);
    omit_ca_bundles(work);
    let Some(live) = live else { return Map::new() };
    omit_restart(work, live, ownership.ours);
    keep_size(work, live);
    let initial = ownership.initial.iter().map(String::as_str).filter(|it| *it != REPLICAS);
    let fields = initial.chain([REPLICAS]);
    fields.filter_map(|it| omit_field(it, work, live, ownership)).collect()
}

/// Repeats the live replicas if the field has left the manifest, as it does when a chart switches its
/// autoscaler on. The API server would reset them to 1.
pub(crate) fn keep_dropped_replicas(work: &mut Value, live: &Value, ours: &str) {
    if !drops_replicas(work, live) {
        return;
    }
    let ownership = Ownership { ours, initial: &[], scaler: Scaler::None };
    if let Some((field, value)) = omit_field(REPLICAS, work, live, &ownership) {
        work["spec"][field] = value;
    }
}

/// Zero replicas do not stay, since they would keep the new autoscaler switched off.
fn drops_replicas(work: &Value, live: &Value) -> bool {
    work["spec"][REPLICAS].is_null() && live["spec"][REPLICAS].as_i64().is_some_and(|it| it > 0)
}

/// The workload whose replicas a HorizontalPodAutoscaler sets.
pub fn scale_target(autoscaler: &Value) -> Option<ObjectKey> {
    let target = autoscaler.pointer("/spec/scaleTargetRef")?;
    let group = group_of(text(target, "/apiVersion"));
    Some(ObjectKey::new(group, text(target, "/kind"), namespace(autoscaler), text(target, "/name")))
}

/// Repeats the size of a PVC that a restore or a resize has made larger, since no volume can shrink. A
/// size above the volume's capacity still applies: that is how a user takes back a failed expansion.
fn keep_size(work: &mut Value, live: &Value) {
    const SIZE: &str = "/spec/resources/requests/storage";
    let size = |object: &Value, path| text(object, path).parse::<Quantity>().ok();
    let Some(wanted) = size(work, SIZE).filter(|_| live["kind"] == CLAIM) else { return };
    let is_larger = size(live, SIZE).is_some_and(|it| it > wanted);
    if is_larger && size(live, "/status/capacity/storage").is_none_or(|it| it >= wanted) {
        work["spec"]["resources"]["requests"]["storage"] = text(live, SIZE).into();
    }
}

/// Removes the rules of an aggregated ClusterRole. The cluster collects them from other roles.
fn omit_aggregated_rules(work: &mut Value) {
    let is_aggregated = work.get("aggregationRule").is_some_and(Value::is_object);
    if is_aggregated && text(work, "/kind") == "ClusterRole" {
        remove(work, "", "rules");
    }
}

/// Removes the CA bundle of a webhook or an API if cert-manager or its own operator sets it.
fn omit_ca_bundles(work: &mut Value) {
    let annotations = work.pointer("/metadata/annotations").and_then(Value::as_object);
    let is_injected =
        annotations.is_some_and(|it| INJECTED.iter().any(|key| it.contains_key(*key)));
    let omit = |config: Option<&mut Value>| {
        let Some(config) = config.and_then(Value::as_object_mut) else { return };
        let bundle = config.get("caBundle").and_then(Value::as_str);
        if bundle.is_some_and(|it| is_injected || PLACEHOLDERS.contains(&it)) {
            config.remove("caBundle");
        }
    };
    match (group(work), text(work, "/kind")) {
        ("apiregistration.k8s.io", "APIService") => omit(work.get_mut("spec")),
        (DEFINITION_GROUP, "CustomResourceDefinition") => {
            omit(work.pointer_mut("/spec/conversion/webhook/clientConfig"));
        }
        ("admissionregistration.k8s.io", _) => {
            let webhooks = work.get_mut("webhooks").and_then(Value::as_array_mut);
            webhooks.into_iter().flatten().for_each(|it| omit(it.get_mut("clientConfig")));
        }
        _ => {}
    }
}

/// Removes the hub's restart time if the cluster has a later one of its own.
fn omit_restart(work: &mut Value, live: &Value, ours: &str) {
    let path =
        ["f:spec", "f:template", "f:metadata", "f:annotations", &["f:", RESTARTED_AT].concat()];
    let later = restarted_at(work).zip(restarted_at(live)).is_some_and(|(hub, here)| hub < here);
    // After an apply without this annotation, kogge may own the empty map. That is not its content.
    let names_it =
        |it: &Entry<'_>| path.iter().try_fold(it.fields, |at, key| at.get(key)).is_some();
    if later && !applies(live, ours).any(|it| names_it(&it)) {
        remove(work, ANNOTATIONS, RESTARTED_AT);
    }
}

const ANNOTATIONS: &str = "/spec/template/metadata/annotations";

fn restarted_at(object: &Value) -> Option<Timestamp> {
    object.pointer(ANNOTATIONS)?.get(RESTARTED_AT)?.as_str()?.parse().ok()
}

/// Removes a field that belongs to the cluster. Returns it if the apply would delete it.
fn omit_field(
    field: &str,
    work: &mut Value,
    live: &Value,
    ownership: &Ownership<'_>,
) -> Option<(String, Value)> {
    let named = ["f:", field].concat();
    let path = ["f:spec", &named];
    let is_ours = applies(live, ownership.ours).any(|it| owns(it.fields, &path));
    let present = live["spec"].get(field);
    let belongs_to_cluster = match ownership.scaler {
        _ if field == REPLICAS && drops_replicas(work, live) => true,
        // An autoscaler ignores 0 replicas. If the hub set them, only the hub can end this state.
        Scaler::Autoscaler if field == REPLICAS => {
            work["spec"][field] != 0 && !(is_ours && present.is_some_and(|it| *it == 0))
        }
        Scaler::Program if field == REPLICAS => true,
        _ => ownership.initial.iter().any(|it| it == field),
    };
    if !belongs_to_cluster {
        return None;
    }
    remove(work, "/spec", field);
    let is_others = |it: Entry<'_>| it.manager != ownership.ours && owns(it.fields, &path);
    let is_lost = is_ours && !entries(live).any(is_others);
    Some((field.to_owned(), present?.clone())).filter(|_| is_lost)
}

/// Whether a known controller has set the replicas, or any program through the scale subresource.
/// Kubernetes' own autoscaler does not count, because its object is known. The metadata of `live`
/// is enough.
pub fn is_scaled_by_program(live: &Value) -> bool {
    let path = ["f:spec", "f:replicas"];
    let scales = |it: &Entry<'_>| it.subresource == "scale" || SCALING.contains(&it.manager);
    let scaler = entries(live).find(|it| scales(it) && owns(it.fields, &path));
    let Some(scaler) = scaler else { return false };
    // Kubernetes' autoscaler runs in one program with the controllers that report the status.
    let is_kubernetes =
        entries(live).any(|it| it.subresource == "status" && it.manager == scaler.manager);
    !is_kubernetes && !is_interactive(scaler.manager)
}

pub(crate) fn is_interactive(manager: &str) -> bool {
    INTERACTIVE.iter().any(|it| manager.starts_with(it))
}

/// The entries of kogge's own applies.
fn applies<'a>(live: &'a Value, ours: &'a str) -> impl Iterator<Item = Entry<'a>> {
    entries(live).filter(move |it| {
        it.manager == ours && it.operation == "Apply" && it.subresource.is_empty()
    })
}

fn remove(object: &mut Value, parent: &str, field: &str) {
    if let Some(parent) = object.pointer_mut(parent).and_then(Value::as_object_mut) {
        parent.remove(field);
    }
}

/// Returns the object that another field manager applies to own `fields`. It contains only them, at
/// the resourceVersion of `live`.
pub fn hand_over(live: &Value, fields: Map<String, Value>) -> Value {
    let mut metadata = Map::new();
    for name in ["name", "namespace", "resourceVersion"] {
        metadata.extend(live["metadata"].get(name).map(|it| (name.to_owned(), it.clone())));
    }
    let spec = Value::Object(fields);
    json!({"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": metadata,
        "spec": spec})
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: &str = "kogge";

    fn entry(manager: &str, operation: &str, subresource: &str, fields: &Value) -> Value {
        json!({"manager": manager, "operation": operation, "subresource": subresource,
            "fieldsV1": fields})
    }

    /// A workload with replicas set by `manager` through `subresource`.
    fn live(replicas: i64, manager: &str, subresource: &str) -> Value {
        let operation = if manager == OURS { "Apply" } else { "Update" };
        let fields = json!({"f:spec": {"f:replicas": {}}});
        let status = json!({"f:status": {"f:replicas": {}}});
        json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop", "resourceVersion": "7", "managedFields": [
                entry(manager, operation, subresource, &fields),
                entry("kube-controller-manager", "Update", "status", &status)]},
            "spec": {"replicas": replicas}})
    }

    const DEFAULT_OWNERSHIP: Ownership<'_> =
        Ownership { ours: OURS, initial: &[], scaler: Scaler::None };

    const AUTOSCALED: Ownership<'_> = Ownership { scaler: Scaler::Autoscaler, ..DEFAULT_OWNERSHIP };

    /// `hub`: the replicas on the hub. `want`: the applied replicas, and those that need another
    /// owner first.
    #[track_caller]
    fn check_replicas(
        ownership: &Ownership<'_>,
        hub: Option<i64>,
        live: &Value,
        want: (Option<i64>, Option<i64>),
    ) {
        let mut work = json!({"kind": "Deployment", "spec": {"paused": false}});
        if let Some(hub) = hub {
            work["spec"]["replicas"] = hub.into();
        }
        let lost = omit(&mut work, Some(live), ownership);
        let lost = lost.get("replicas").and_then(Value::as_i64);
        assert_eq!((work["spec"].get("replicas").and_then(Value::as_i64), lost), want);
        assert_eq!(work["spec"]["paused"], false);
    }

    #[test]
    fn the_clusters_replicas_stay_and_always_have_an_owner() {
        let initial = ["replicas".to_owned()];
        let kept = Ownership { initial: &initial, ..DEFAULT_OWNERSHIP };
        let program = Ownership { scaler: Scaler::Program, ..DEFAULT_OWNERSHIP };
        let hpa = live(3, "kube-controller-manager", "scale");
        let ours = live(3, OURS, "");
        check_replicas(&DEFAULT_OWNERSHIP, Some(1), &hpa, (Some(1), None));
        check_replicas(&DEFAULT_OWNERSHIP, None, &ours, (None, Some(3)));
        for ownership in [AUTOSCALED, kept, program] {
            check_replicas(&ownership, Some(1), &hpa, (None, None));
            check_replicas(&ownership, Some(1), &ours, (None, Some(3)));
            check_replicas(&ownership, None, &ours, (None, Some(3)));
        }
        let mut shared = ours;
        let fields = json!({"f:spec": {"f:replicas": {}}});
        let managers = shared["metadata"]["managedFields"].as_array_mut().unwrap();
        managers.push(entry("kogge-initial", "Apply", "", &fields));
        check_replicas(&AUTOSCALED, Some(1), &shared, (None, None));
    }

    #[test]
    fn zero_replicas_on_the_hub_disable_an_autoscaler_and_another_number_enables_it() {
        let hpa = live(3, "kube-controller-manager", "scale");
        let off = live(0, OURS, "");
        check_replicas(&AUTOSCALED, Some(0), &hpa, (Some(0), None));
        check_replicas(&AUTOSCALED, Some(2), &off, (Some(2), None));
        // A program that scales to 0 also scales up again.
        check_replicas(&AUTOSCALED, Some(2), &live(0, "keda", "scale"), (None, None));
    }

    #[test]
    fn a_new_object_gets_every_field() {
        let mut work = json!({"kind": "Deployment", "spec": {"replicas": 2}});
        assert!(omit(&mut work, None, &AUTOSCALED).is_empty());
        assert_eq!(work["spec"]["replicas"], 2);
    }

    #[test]
    fn a_scaling_program_is_distinguished_from_users_and_kubernetes() {
        assert!(is_scaled_by_program(&live(3, "keda-operator", "scale")));
        assert!(!is_scaled_by_program(&live(3, "kubectl", "scale")));
        assert!(!is_scaled_by_program(&live(3, "kube-controller-manager", "scale")));
        assert!(!is_scaled_by_program(&live(3, "keda-operator", "")));
        assert!(!is_scaled_by_program(&live(3, OURS, "")));
    }

    #[test]
    fn fields_are_handed_over_at_the_resource_version_that_was_read() {
        let fields = json!({"replicas": 3}).as_object().cloned().unwrap_or_default();
        assert_eq!(
            hand_over(&live(3, OURS, ""), fields),
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 3},
                "metadata": {"name": "web", "namespace": "shop", "resourceVersion": "7"}})
        );
    }

    fn restarted(at: &str, manager: &str) -> Value {
        let annotations = json!({(RESTARTED_AT): at, "team": "a"});
        let fields = json!({"f:spec": {"f:template": {"f:metadata": {"f:annotations": {
            (format!("f:{RESTARTED_AT}")): {}}}}}});
        json!({"kind": "Deployment",
            "metadata": {"managedFields": [entry(manager, "Apply", "", &fields)]},
            "spec": {"template": {"metadata": {"annotations": annotations}}}})
    }

    #[track_caller]
    fn check_restart(hub: &str, here: &str, by: &str, is_sent: bool) {
        let mut work = restarted(hub, "");
        omit(&mut work, Some(&restarted(here, by)), &DEFAULT_OWNERSHIP);
        let annotations = work.pointer(ANNOTATIONS).unwrap();
        assert_eq!(annotations.get(RESTARTED_AT).is_some(), is_sent);
        assert_eq!(annotations["team"], "a");
    }

    #[test]
    fn the_later_restart_counts() {
        let early = "2026-01-01T10:30:00+01:00";
        let late = "2026-01-01T10:00:00Z";
        check_restart(early, late, "kubectl-rollout", false);
        check_restart(late, early, "kubectl-rollout", true);
        // The hub may replace a time that it set itself.
        check_restart(early, late, OURS, true);
        check_restart(early, "yesterday", "kubectl-rollout", true);
    }

    #[track_caller]
    fn check(work: &Value, want: &Value) {
        let mut remaining = work.clone();
        omit(&mut remaining, None, &DEFAULT_OWNERSHIP);
        assert_eq!(remaining, *want);
    }

    #[test]
    fn the_rules_of_an_aggregated_role_belong_to_the_cluster() {
        let role = |kind: &str| json!({"kind": kind, "aggregationRule": {"clusterRoleSelectors": []}, "rules": []});
        let remaining =
            json!({"kind": "ClusterRole", "aggregationRule": {"clusterRoleSelectors": []}});
        check(&role("ClusterRole"), &remaining);
        check(&role("Other"), &role("Other"));
        let plain = json!({"kind": "ClusterRole", "rules": [{"verbs": ["get"]}]});
        check(&plain, &plain);
    }

    #[test]
    fn injected_ca_bundles_belong_to_the_cluster() {
        let hooks = |annotations: &Value, config: &Value| {
            json!({"apiVersion": "admissionregistration.k8s.io/v1",
                "kind": "ValidatingWebhookConfiguration", "metadata": {"annotations": annotations},
                "webhooks": [{"name": "a", "clientConfig": config}]})
        };
        let injected = json!({"cert-manager.io/inject-ca-from": "a/b"});
        let none = json!({});
        let given = json!({"caBundle": "QUJD", "url": "u"});
        check(&hooks(&injected, &given), &hooks(&injected, &json!({"url": "u"})));
        check(&hooks(&none, &given), &hooks(&none, &given));
        check(&hooks(&none, &json!({"caBundle": "Cg=="})), &hooks(&none, &json!({})));

        let crd = |config: &Value| {
            json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                "spec": {"conversion": {"webhook": {"clientConfig": config}}}})
        };
        check(&crd(&json!({"caBundle": ""})), &crd(&json!({})));
        let service = |spec: &Value| {
            json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
                "metadata": {"annotations": injected}, "spec": spec})
        };
        check(&service(&given), &service(&json!({"url": "u"})));
    }
}
