//! Reads the behaviour of a node group from its annotations and from the injected faults. Pure.

use std::time::Duration;

use kogge_cloud::Behaviour;
use kogge_model::{duration, labels_of, object};
use serde_json::Value;

use crate::faults;

const PREFIX: &str = "kogge.dev/sim-";
/// The other annotations override the preset.
const PRESET: &str = "kogge.dev/sim-preset";

/// Longer times count as this one, so that no sum with a timestamp overflows.
const LONGEST: Duration = Duration::from_hours(24 * 365);

/// Returns the behaviour of a NodeGroup, and a message for each annotation that it ignores.
pub(super) fn read(group: &Value, faults: &faults::State) -> (Behaviour, Vec<String>) {
    let is_slow = object::annotation(group, PRESET) == Some("slow");
    let mut behaviour = if is_slow { Behaviour::slow() } else { Behaviour::default() };
    let mut ignored = Vec::new();
    for (key, value) in labels_of(&group["metadata"]["annotations"]) {
        if let Some(name) = key.strip_prefix(PREFIX)
            && let Err(problem) = set(&mut behaviour, name, &value)
        {
            ignored.push(format!("annotation {key} is ignored: {problem}"));
        }
    }
    if faults.out_of_stock.contains(object::name(group)) {
        behaviour.stock = Some(0);
    }
    if let Some(delay) = faults.node_delay.get(object::name(group)) {
        behaviour.boot_time += LONGEST.min(*delay);
    }
    (behaviour, ignored)
}

fn set(behaviour: &mut Behaviour, name: &str, value: &str) -> Result<(), String> {
    let time = || {
        let time = duration::parse_go(value).map(|it| it.min(LONGEST));
        time.ok_or_else(|| format!("{value:?} is not a duration such as 90s"))
    };
    let no_number = |_| format!("{value:?} is not a number such as 3");
    match name {
        "preset" if value == "slow" => {}
        "preset" => return Err(format!("{value:?} is not the preset slow")),
        "boot-time" => behaviour.boot_time = time()?,
        "taint-time" => behaviour.taint_time = time()?,
        "device-time" => behaviour.device_time = time()?,
        "stop-time" => behaviour.stop_time = time()?,
        "answer-time" => behaviour.answer_time = time()?,
        "lose-every" => behaviour.lose_every = value.parse().map_err(no_number)?,
        "stock" => behaviour.stock = Some(value.parse().map_err(no_number)?),
        "quota" => behaviour.quota = Some(value.parse().map_err(no_number)?),
        _ => return Err("a node group has no such setting".to_owned()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn group(annotations: &Value) -> Value {
        json!({"metadata": {"name": "g", "annotations": annotations}})
    }

    #[test]
    fn annotations_override_the_preset_and_faults_come_on_top() {
        let group = group(&json!({PRESET: "slow", "kogge.dev/sim-boot-time": "3s",
            "kogge.dev/sim-quota": "2", "kogge.dev/sim-stock": "9", "other": "x"}));
        let mut faults = faults::State::default();
        faults.out_of_stock.insert("g".to_owned());
        faults.node_delay.insert("g".to_owned(), Duration::from_secs(1));
        let boot_time = Duration::from_secs(4);
        let want = Behaviour { boot_time, quota: Some(2), stock: Some(0), ..Behaviour::slow() };
        assert_eq!(read(&group, &faults), (want, Vec::new()));
    }

    #[test]
    fn bad_annotations_are_named_and_ignored() {
        let group = group(&json!({PRESET: "fast", "kogge.dev/sim-boot-time": "soon",
            "kogge.dev/sim-stock": "-1", "kogge.dev/sim-stok": "1"}));
        let (behaviour, ignored) = read(&group, &faults::State::default());
        assert_eq!(behaviour, Behaviour::default());
        insta::assert_snapshot!(ignored.join("\n"), @r#"
        annotation kogge.dev/sim-boot-time is ignored: "soon" is not a duration such as 90s
        annotation kogge.dev/sim-preset is ignored: "fast" is not the preset slow
        annotation kogge.dev/sim-stock is ignored: "-1" is not a number such as 3
        annotation kogge.dev/sim-stok is ignored: a node group has no such setting
        "#);
    }
}
