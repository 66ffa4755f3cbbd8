//! Compares a render with the release that an instance has taken over from templates.
//!
//! No render gives that release again, so its objects come from Helm's record on the cluster. The record has the
//! values from Secrets, in objects of any kind. So a plan hides each text that only the record has.

use kogge_api::flux::{HelmRelease, KeptRelease};
use kogge_flux_core::{context::Shared, destination::Destination};
use kogge_model::Resource;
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

/// Hides each text of a recorded object that the render does not have in the same place. Names and images stay,
/// since every pod shows them.
pub(super) fn hide_unknown(recorded: &mut Value, rendered: &Value) {
    match recorded {
        _ if recorded == rendered => {}
        Value::String(text) => HIDDEN.clone_into(text),
        Value::Object(fields) => {
            for (name, value) in fields {
                if !(value.is_string() && ["name", "image"].contains(&name.as_str())) {
                    hide_unknown(value, &rendered[name]);
                }
            }
        }
        Value::Array(items) => {
            let known = rendered.as_array().map_or(&[][..], Vec::as_slice);
            for (at, item) in items.iter_mut().enumerate() {
                let is_same = |it: &&Value| {
                    *it == item || it["name"].is_string() && it["name"] == item["name"]
                };
                hide_unknown(item, known.iter().find(is_same).unwrap_or(&rendered[at]));
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_text_that_the_render_lacks_is_hidden() {
        let variable = |name: &str, value: &str| json!({"name": name, "value": value});
        let mut recorded = json!({"image": "web:1", "replicas": 2, "args": ["--token=s3cret", "-v"],
            "env": [variable("PASSWORD", "s3cret"), variable("MODE", "fast")]});
        hide_unknown(&mut recorded, &json!({"args": ["-v"], "env": [variable("MODE", "fast")]}));
        let want = json!({"image": "web:1", "replicas": 2, "args": [HIDDEN, "-v"],
            "env": [variable("PASSWORD", HIDDEN), variable("MODE", "fast")]});
        assert_eq!(recorded, want);
    }
}
