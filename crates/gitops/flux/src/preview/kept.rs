//! Compares a render with the release that an instance has taken over from templates.
//!
//! No render gives that release again, so its objects come from Helm's record on the cluster. The record has the
//! values from Secrets, in objects of any kind. So a plan hides each value that only the record has.

use kogge_api::flux::{HelmRelease, KeptRelease};
use kogge_flux_core::{context::Shared, destination::Destination};
use kogge_model::{Resource, object};
use kogge_release::{Stored, Target};
use serde_json::Value;

const HIDDEN: &str = "(hidden)";

/// The objects in the record, without hooks.
pub(super) async fn recorded(
    hub: &Shared,
    instance: &HelmRelease,
    kept: &KeptRelease,
) -> Result<Vec<Value>, String> {
    let to = Destination::open_to_read(hub, instance.into()).await;
    let target = Target::wanted(instance);
    let selector = format!("{},version={}", target.selector(), kept.version);
    let listed = to.client.list(&Resource::secrets(), &target.storage, &selector).await;
    let secrets = listed.map_err(|it| format!("could not read Helm's history: {}", it.fault))?;
    let stored = secrets.iter().find_map(|it| Stored::decode(it).ok());
    let stored = stored.filter(|it| it.digest() == kept.digest);
    Ok(stored
        .ok_or("Helm's history on the cluster lacks the release from before the switch")?
        .objects())
}

/// Hides each value of a recorded object that the render does not have in the same place. The images of containers
/// stay, since every pod shows them.
pub(super) fn hide_unknown(recorded: &mut Value, rendered: &Value) {
    let containers = |object: &Value| object::pod_template(object)["spec"]["containers"].clone();
    let mut known = containers(recorded);
    hide(recorded, rendered);
    let path = object::pod_template_path(object::group(recorded), object::text(recorded, "/kind"));
    let pods = path.and_then(|it| it.iter().try_fold(recorded, |at, name| at.get_mut(name)));
    let hidden = pods.and_then(|it| it.pointer_mut("/spec/containers")?.as_array_mut());
    for (at, container) in hidden.into_iter().flatten().enumerate() {
        if let Some(image) = container.get_mut("image") {
            *image = known[at]["image"].take();
        }
    }
}

fn hide(recorded: &mut Value, rendered: &Value) {
    match recorded {
        _ if recorded == rendered => {}
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(name, value)| hide(value, &rendered[name]));
        }
        Value::Array(items) => {
            let known = rendered.as_array().map_or(&[][..], Vec::as_slice);
            for (at, item) in items.iter_mut().enumerate() {
                let is_same = |it: &&Value| {
                    *it == item || it["name"].is_string() && it["name"] == item["name"]
                };
                hide(item, known.iter().find(is_same).unwrap_or(&rendered[at]));
            }
        }
        _ => *recorded = HIDDEN.into(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_values_that_the_render_lacks_are_hidden() {
        let web = |image: &str, args: Value, port: Value, user: &str| {
            let container = json!({"name": "web", "image": image, "args": args, "ports": [{"containerPort": port}]});
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"labels": {"name": user, "image": user}},
                "spec": {"template": {"spec": {"containers": [container]}}}})
        };
        let mut recorded = web("web:1", json!(["--token=s3cret", "-v"]), json!(4711), "s3cret");
        hide_unknown(&mut recorded, &web("web:2", json!(["-v"]), json!(80), "nobody"));
        assert_eq!(recorded, web("web:1", json!([HIDDEN, "-v"]), json!(HIDDEN), HIDDEN));
    }
}
