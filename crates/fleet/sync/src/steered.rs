//! Fields that a controller on the cluster steers after kogge has set them: the selector of a
//! blue/green Service, the weights of a route, a platform's additions to a list, and those that a
//! user's rule names.
//!
//! An apply repeats their live values. It cannot omit them, since many are parts of a list or a map
//! that server-side apply replaces as a whole.

use kogge_model::object::{group, text};
use serde_json::Value;

use crate::{
    cluster_fields::is_interactive,
    fields::{Entry, entries},
    ownership::FIELD_MANAGER,
    platforms,
    pointer::{self, field_keys, tokens},
    strip::strip,
};

/// The annotation with the JSON pointers of an object's steered fields, separated by commas.
pub const ANNOTATION: &str = "kogge.dev/ignore-fields";

/// The annotation in which an apply records the paths that it has left to others, where the field
/// managers no longer show that: weights in a list that kogge has replaced, and removed fields.
pub(crate) const RECORD: &str = "kogge.dev/steered-fields";

/// Parts of the field managers of Argo Rollouts, its plugin for the Gateway API, and Flagger. Other
/// owners of weights are mostly tools that have delivered the object before kogge did.
const SHIFTERS: [&str; 3] = ["rollouts", "gatewayapi", "flagger"];

/// The sign that a controller steers a field.
#[derive(Clone, Copy)]
enum Sign {
    /// The live object has the field. Only its controller uses that name.
    Present,
    /// This field manager has written the field.
    Manager(&'static str),
    /// One of the [`SHIFTERS`] has written the field.
    Shifted,
    /// The hub's value is empty, and a program has written another one.
    Filled,
}

const GATEWAY: &str = "gateway.networking.k8s.io";
const ISTIO: &str = "networking.istio.io";

/// Group, kind and path, in which `*` stands for each item or key.
const KNOWN: [(&str, &str, &str, Sign); 15] = [
    ("", "Service", "/spec/selector/rollouts-pod-template-hash", Sign::Present),
    ("", "Service", "/spec/selector", Sign::Manager("flagger")),
    ("", "Secret", "/data/*", Sign::Filled),
    ("apps", "DaemonSet", DAEMON_SET_AT_ZERO, Sign::Present),
    (GATEWAY, "HTTPRoute", "/spec/rules/*/backendRefs/*/weight", Sign::Shifted),
    (GATEWAY, "GRPCRoute", "/spec/rules/*/backendRefs/*/weight", Sign::Shifted),
    (GATEWAY, "TCPRoute", "/spec/rules/*/backendRefs/*/weight", Sign::Shifted),
    (GATEWAY, "TLSRoute", "/spec/rules/*/backendRefs/*/weight", Sign::Shifted),
    (ISTIO, "VirtualService", "/spec/http/*/route/*/weight", Sign::Shifted),
    (ISTIO, "VirtualService", "/spec/tcp/*/route/*/weight", Sign::Shifted),
    (ISTIO, "VirtualService", "/spec/tls/*/route/*/weight", Sign::Shifted),
    (ISTIO, "DestinationRule", "/spec/subsets/*/labels/rollouts-pod-template-hash", Sign::Present),
    ("traefik.io", "TraefikService", "/spec/weighted/services/*/weight", Sign::Shifted),
    ("traefik.containo.us", "TraefikService", "/spec/weighted/services/*/weight", Sign::Shifted),
    ("split.smi-spec.io", "TrafficSplit", "/spec/backends/*/weight", Sign::Shifted),
];

/// Flagger stops a DaemonSet with a node selector that no node has.
const DAEMON_SET_AT_ZERO: &str = "/spec/template/spec/nodeSelector/flagger.app~1scale-to-zero";

/// Returns the entries of an object's [`ANNOTATION`].
pub fn annotated(object: &Value) -> impl Iterator<Item = &str> {
    let list = object["metadata"]["annotations"][ANNOTATION].as_str().unwrap_or_default();
    list.split([',', '\n']).map(str::trim).filter(|it| !it.is_empty())
}

/// Whether a known controller may steer a field of this kind.
pub fn is_known(work: &Value) -> bool {
    known(work).next().is_some() || platforms::may_add_to(work)
}

/// Whether anybody but kogge has written more than the status. The metadata of `live` is enough.
pub fn is_shared(live: &Value) -> bool {
    others(live).next().is_some() || recorded(live).next().is_some()
}

pub(crate) struct Steering<'a> {
    /// The field manager of the write.
    pub ours: &'a str,
    pub ignored: &'a [String],
    /// kogge has applied this work before, so somebody has removed the fields that `live` lacks.
    pub is_repair: bool,
}

/// Gives the steered fields of `work` their live values. Returns the paths that it has changed.
///
/// The hub's value of an ignored field still applies while kogge is its only owner. Otherwise
/// divided replicas would never reach a cluster.
pub(crate) fn keep(work: &mut Value, live: &Value, steering: &Steering<'_>) -> Vec<String> {
    let Steering { ours, ignored, is_repair } = *steering;
    if ignored.is_empty() && !is_known(work) {
        return Vec::new();
    }
    let mut paths: Vec<String> = ignored.iter().flat_map(|it| parts(it, work, live)).collect();
    let is_removed = |path: &str| is_repair || recorded(live).any(|it| it == path);
    paths.retain(|it| !is_ours(live, it) && (live.pointer(it).is_some() || is_removed(it)));
    let mut record: Vec<String> =
        paths.iter().filter(|it| live.pointer(it).is_none()).cloned().collect();
    for (pattern, sign) in known(work) {
        for path in expand(pattern, work, live) {
            if is_steered(sign, &path, [work, live], ours) {
                record.extend(matches!(sign, Sign::Shifted).then(|| path.clone()));
                paths.push(path);
            }
        }
    }
    let content = strip(live.clone());
    paths.retain(|it| content.pointer(it) != work.pointer(it));
    // The removal of a list's item moves the later ones.
    paths.sort_by(|a, b| (b.len(), b).cmp(&(a.len(), a)));
    paths.dedup();
    for path in &paths {
        match content.pointer(path) {
            Some(value) => pointer::set(work, &tokens(path), value.clone(), &content),
            None => pointer::remove(work, &tokens(path)),
        }
    }
    record.retain(|it| paths.contains(it));
    // After a change of such a list kogge is its only owner, and the record makes the agent read it.
    let extended = platforms::keep_additions(work, live);
    record.extend(extended.iter().cloned());
    paths.extend(extended);
    if !record.is_empty() {
        work["metadata"]["annotations"][RECORD] = record.join(",").into();
    }
    paths
}

/// Whether two versions of a live object have the same content, apart from the record.
pub fn is_same(a: &Value, b: &Value) -> bool {
    let [a, b] = [a, b].map(|side| {
        let mut side = side.clone();
        pointer::remove(&mut side, &["metadata", "annotations", RECORD].map(str::to_owned));
        strip(side)
    });
    a == b
}

fn recorded(live: &Value) -> impl Iterator<Item = &str> {
    live["metadata"]["annotations"][RECORD].as_str().into_iter().flat_map(|it| it.split(','))
}

/// Splits a path into the fields that can have different owners. So the hub's changes still reach
/// the parts of an ignored map or list that nobody else has written.
fn parts(path: &str, work: &Value, live: &Value) -> Vec<String> {
    let has_parts = |entry: Entry<'_>| {
        let keys = field_keys(entry.fields, live, &tokens(path));
        keys.is_some_and(|keys| !is_leaf(entry.fields, &keys))
    };
    let children: Vec<String> = match (work.pointer(path), live.pointer(path)) {
        _ if !entries(live).any(has_parts) => return vec![path.to_owned()],
        (Some(Value::Object(fields)), Some(_)) => {
            fields.keys().map(|it| it.replace('~', "~0").replace('/', "~1")).collect()
        }
        (Some(Value::Array(items)), Some(found))
            if items
                .iter()
                .enumerate()
                .all(|(at, it)| it["name"].is_string() && it["name"] == found[at]["name"]) =>
        {
            (0..items.len()).map(|it| it.to_string()).collect()
        }
        _ => return vec![path.to_owned()],
    };
    children.iter().flat_map(|it| parts(&format!("{path}/{it}"), work, live)).collect()
}

fn is_leaf(fields: &Value, keys: &[String]) -> bool {
    keys.iter().fold(fields, |at, key| &at[key]).as_object().is_some_and(serde_json::Map::is_empty)
}

fn known(work: &Value) -> impl Iterator<Item = (&'static str, Sign)> + use<> {
    let group = group(work).to_owned();
    let kind = text(work, "/kind").to_owned();
    KNOWN
        .into_iter()
        .filter(move |(own_group, own_kind, ..)| *own_group == group && *own_kind == kind)
        .map(|(_, _, path, sign)| (path, sign))
}

fn others(live: &Value) -> impl Iterator<Item = Entry<'_>> {
    entries(live).filter(|it| !it.manager.starts_with(FIELD_MANAGER) && it.subresource != "status")
}

fn is_ours(live: &Value, path: &str) -> bool {
    let owns = |it: Entry<'_>| field_keys(it.fields, live, &tokens(path)).is_some();
    entries(live).filter(|it| it.manager.starts_with(FIELD_MANAGER)).any(owns)
        && !others(live).any(owns)
}

fn is_steered(sign: Sign, path: &str, [work, live]: [&Value; 2], ours: &str) -> bool {
    let mut writers =
        others(live).filter(|it| it.manager != ours && covers(it.fields, live, &tokens(path)));
    match sign {
        Sign::Present => live.pointer(path).is_some(),
        Sign::Manager(name) => writers.any(|it| it.manager == name),
        Sign::Filled if work.pointer(path).is_none_or(|it| it != "") => false,
        Sign::Filled => writers.any(|it| !is_interactive(it.manager)),
        Sign::Shifted => {
            let shifts = |it: Entry<'_>| {
                SHIFTERS.iter().any(|name| it.manager.to_lowercase().contains(name))
            };
            let writers: Vec<bool> = writers.map(shifts).collect();
            writers.contains(&true) || (writers.is_empty() && recorded(live).any(|it| it == path))
        }
    }
}

/// Whether a field set has the path, or a list or a map around it as a whole.
fn covers(fields: &Value, live: &Value, tokens: &[String]) -> bool {
    (1..=tokens.len()).any(|length| {
        let Some(keys) = field_keys(fields, live, &tokens[..length]) else { return false };
        length == tokens.len() || is_leaf(fields, &keys)
    })
}

/// Returns the paths of a pattern in `work`. An item counts only if the live list has the same
/// backend at its place, so that no weight goes to another one.
fn expand(pattern: &str, work: &Value, live: &Value) -> Vec<String> {
    let Some((parent, rest)) = pattern.split_once("/*") else { return vec![pattern.to_owned()] };
    let children: Vec<String> = match work.pointer(parent) {
        Some(Value::Array(items)) => (0..items.len()).map(|it| it.to_string()).collect(),
        Some(Value::Object(fields)) => fields.keys().cloned().collect(),
        _ => Vec::new(),
    };
    let is_same = |child: &String| {
        let fields = ["name", "service", "destination"].map(|it| format!("{parent}/{child}/{it}"));
        fields.iter().all(|it| work.pointer(it) == live.pointer(it))
    };
    let same = children.into_iter().filter(is_same);
    same.flat_map(|child| expand(&format!("{parent}/{child}{rest}"), work, live)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the spec to apply while `manager` owns one field of the live spec.
    fn kept(id: [&str; 2], specs: [Value; 2], manager: &str, field: &str, rule: &str) -> Value {
        let [mut work, mut live] =
            specs.map(|it| json!({"apiVersion": id[0], "kind": id[1], "spec": it}));
        live["metadata"]["managedFields"] = json!([{"manager": manager, "operation": "Apply",
            "fieldsV1": {"f:spec": {format!("f:{field}"): {}}}}]);
        let ignored = Vec::from_iter(Some(rule.to_owned()).filter(|it| !it.is_empty()));
        keep(
            &mut work,
            &live,
            &Steering { ours: FIELD_MANAGER, ignored: &ignored, is_repair: true },
        );
        work["spec"].take()
    }

    #[test]
    fn selector_keeps_the_hash_of_argo_rollouts_and_takes_other_changes() {
        let pinned = |app| json!({"selector": {"app": app, "rollouts-pod-template-hash": "5d"}});
        let specs = [json!({"selector": {"app": "new"}}), pinned("old")];
        assert_eq!(kept(["v1", "Service"], specs, "rollouts", "selector", ""), pinned("new"));
    }

    #[test]
    fn weights_stay_if_a_known_controller_set_them_for_the_same_backend() {
        let route =
            |name, weight| json!({"rules": [{"backendRefs": [{"name": name, "weight": weight}]}]});
        let id = ["gateway.networking.k8s.io/v1", "HTTPRoute"];
        let check =
            |name, manager| kept(id, [route(name, 100), route("a", 80)], manager, "rules", "");
        assert_eq!(check("a", "flagger"), route("a", 80));
        assert_eq!(check("a", "kubectl-edit"), route("a", 100));
        assert_eq!(check("a", "helm"), route("a", 100));
        assert_eq!(check("b", "flagger"), route("b", 100));
    }

    #[test]
    fn ignored_field_follows_the_hub_until_somebody_else_writes_it() {
        let check = |live, manager| {
            let specs = [json!({"replicas": 3}), live];
            kept(["apps/v1", "Deployment"], specs, manager, "replicas", "/spec/replicas")
        };
        assert_eq!(check(json!({"replicas": 1}), "kogge"), json!({"replicas": 3}));
        assert_eq!(check(json!({"replicas": 1}), "kubectl"), json!({"replicas": 1}));
        assert_eq!(check(json!({}), "kubectl"), json!({}));
    }

    fn managers(all: &[(&str, Value)]) -> Value {
        all.iter()
            .map(|it| json!({"manager": it.0, "operation": "Apply", "fieldsV1": it.1}))
            .collect()
    }

    #[test]
    fn weights_stay_after_kogge_has_replaced_their_list() {
        let route = |weight| {
            json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
                "spec": {"rules": [{"backendRefs": [{"name": "a", "weight": weight}]}]}})
        };
        let mut live = route(60);
        for manager in ["rollouts-controller", "kogge"] {
            live["metadata"]["managedFields"] =
                managers(&[(manager, json!({"f:spec": {"f:rules": {}}}))]);
            let mut work = route(100);
            keep(
                &mut work,
                &live,
                &Steering { ours: FIELD_MANAGER, ignored: &[], is_repair: false },
            );
            assert_eq!(work["spec"], route(60)["spec"], "{manager}");
            live = work;
        }
    }

    #[test]
    fn ignored_object_gets_the_changes_of_fields_that_nobody_else_has_written() {
        let mut live = json!({"data": {"ours": "1", "theirs": "own"}});
        live["metadata"]["managedFields"] = managers(&[
            ("kogge", json!({"f:data": {"f:ours": {}}})),
            ("kubectl", json!({"f:data": {"f:theirs": {}}})),
        ]);
        live["metadata"]["annotations"] = json!({RECORD: "/data/removed"});
        let mut work = json!({"data": {"ours": "2", "theirs": "2", "new": "2", "removed": "2"}});
        keep(
            &mut work,
            &live,
            &Steering { ours: FIELD_MANAGER, ignored: &[String::new()], is_repair: false },
        );
        assert_eq!(work["data"], json!({"ours": "2", "theirs": "own", "new": "2"}));
        assert_eq!(work["metadata"]["annotations"], live["metadata"]["annotations"]);
    }

    #[test]
    fn only_an_empty_value_of_a_secret_is_a_placeholder() {
        let mut work =
            json!({"apiVersion": "v1", "kind": "Secret", "data": {"a": "", "b": "aHVi"}});
        let live = json!({"data": {"a": "b3A=", "b": "b3A="}, "metadata": {"managedFields": [
            {"manager": "operator", "fieldsV1": {"f:data": {"f:a": {}, "f:b": {}}}}]}});
        assert_eq!(
            keep(
                &mut work,
                &live,
                &Steering { ours: FIELD_MANAGER, ignored: &[], is_repair: true }
            ),
            ["/data/a"]
        );
        assert_eq!(work["data"], json!({"a": "b3A=", "b": "aHVi"}));
    }
}
