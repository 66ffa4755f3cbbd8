//! The ConfigMaps, Secrets and volume claims that a pod needs.

use kogge_model::{json::items, well_known::ROOT_CA};
use serde_json::Value;

/// Returns the names of the objects of a kind without which a pod cannot start. A pod can start
/// without its `imagePullSecrets`.
pub fn required<'a>(pod: &'a Value, kind: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let [volume, name, whole, key] = match kind {
        "ConfigMap" => ["configMap", "name", "configMapRef", "configMapKeyRef"],
        "Secret" => ["secret", "secretName", "secretRef", "secretKeyRef"],
        _ => ["persistentVolumeClaim", "claimName", "", ""],
    };
    let volumes = items(&pod["spec"]["volumes"]).iter();
    let mounted = volumes.clone().map(move |it| (&it[volume], name));
    let projected =
        volumes.flat_map(|it| items(&it["projected"]["sources"])).map(move |it| &it[volume]);
    let containers =
        items(&pod["spec"]["initContainers"]).iter().chain(items(&pod["spec"]["containers"]));
    let variables = containers.flat_map(move |container| {
        let single = items(&container["env"]).iter().map(move |it| &it["valueFrom"][key]);
        items(&container["envFrom"]).iter().map(move |it| &it[whole]).chain(single)
    });
    let references = mounted.chain(projected.chain(variables).map(|it| (it, "name")));
    let names = references
        .filter(|(reference, _)| reference["optional"] != true)
        .filter_map(|(it, field)| it[field].as_str());
    names.filter(|it| *it != ROOT_CA)
}
