//! Fields that must change together. Server-side apply changes one of them and keeps the other, and
//! the API server rejects the result.

use serde_json::{Map, Value, json};

const STRATEGIES: [&str; 2] = ["strategy", "updateStrategy"];

/// Adds the other field of each pair to a work, so that the agent's merge patch changes both.
pub fn couple(mut object: Value) -> Value {
    for field in STRATEGIES {
        if let Some(strategy) = fields(&mut object, &format!("/spec/{field}"))
            && is_not_rolling(strategy)
        {
            // Removes parameters that the cluster set by default for the previous type.
            strategy.entry("rollingUpdate").or_insert(Value::Null);
        }
    }
    object
}

fn is_not_rolling(strategy: &Map<String, Value>) -> bool {
    strategy.get("type").is_some_and(|it| it != "RollingUpdate")
}

/// The switch of a live Deployment or StatefulSet away from a rolling update, which no apply can make.
#[derive(Debug)]
pub struct StrategySwitch {
    field: &'static str,
    wanted: Value,
}

impl StrategySwitch {
    pub fn of(object: &Value, live: &Value) -> Option<Self> {
        let switches = |field: &&str| {
            let wanted = object["spec"][field].as_object();
            let present = &live["spec"][field];
            wanted.is_some_and(|it| is_not_rolling(it) && it["type"] != present["type"])
                && present["rollingUpdate"].is_object()
        };
        let is_workload = kogge_model::object::group(object) == "apps";
        let field = STRATEGIES.into_iter().find(switches).filter(|_| is_workload)?;
        Some(Self { field, wanted: object["spec"][field].clone() })
    }

    /// The merge patch that has to come before the apply of `object`.
    pub fn patch(&self, object: &Value) -> Value {
        let metadata = &object["metadata"];
        json!({"apiVersion": object["apiVersion"], "kind": object["kind"],
            "metadata": {"name": metadata["name"], "namespace": metadata["namespace"]},
            "spec": {self.field: {"type": self.wanted["type"], "rollingUpdate": null}}})
    }

    /// The object for a dry run, which has no such patch before it.
    pub fn trial(&self, object: &Value) -> Value {
        let mut trial = object.clone();
        fields(&mut trial, "/spec").map(|spec| spec.remove(self.field));
        trial
    }

    /// Adds the switch to the result of that dry run.
    pub fn complete(&self, result: &mut Value) {
        result["spec"][self.field] = self.wanted.clone();
    }
}

fn fields<'a>(object: &'a mut Value, path: &str) -> Option<&'a mut Map<String, Value>> {
    object.pointer_mut(path)?.as_object_mut()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(spec: &Value, want: &Value) {
        assert_eq!(couple(json!({ "spec": spec }))["spec"], *want);
    }

    #[test]
    fn parameters_of_a_rolling_update_go_with_its_type() {
        let recreate = json!({"strategy": {"type": "Recreate", "rollingUpdate": null}});
        check(&json!({"strategy": {"type": "Recreate"}}), &recreate);
        let rolling = json!({"updateStrategy": {"type": "RollingUpdate"}});
        check(&rolling, &rolling);
    }

    #[test]
    fn only_a_live_rolling_update_needs_a_patch() {
        let with = |strategy| json!({"apiVersion": "apps/v1", "spec": {"strategy": strategy}});
        let recreate = with(json!({"type": "Recreate"}));
        let rolling = with(json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1}}));
        let switch = StrategySwitch::of(&recreate, &rolling).unwrap();
        let patched = json!({"strategy": {"type": "Recreate", "rollingUpdate": null}});
        assert_eq!(switch.patch(&recreate)["spec"], patched);
        assert!(StrategySwitch::of(&recreate, &recreate).is_none());
        assert!(StrategySwitch::of(&rolling, &recreate).is_none());
    }
}
