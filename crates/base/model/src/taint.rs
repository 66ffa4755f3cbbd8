//! Taints and tolerations.

use crate::Error;
use serde_json::Value;

/// The effect of a taint on pods that do not tolerate it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Effect {
    /// Pods that do not tolerate the taint are not scheduled here.
    NoSchedule,
    /// Such pods are scheduled here only if no other node fits.
    PreferNoSchedule,
    /// Such pods are not scheduled here, and running ones are evicted.
    NoExecute,
}

impl Effect {
    fn of(text: &str) -> Result<Self, Error> {
        match text {
            "NoSchedule" => Ok(Self::NoSchedule),
            "PreferNoSchedule" => Ok(Self::PreferNoSchedule),
            "NoExecute" => Ok(Self::NoExecute),
            other => Err(Error::new(
                "effect",
                format!("{other:?} is not one of NoSchedule, PreferNoSchedule, NoExecute"),
            )),
        }
    }
}

/// A taint of a node or a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Taint {
    /// The key.
    pub key: String,
    /// The value, often empty.
    pub value: String,
    /// The effect.
    pub effect: Effect,
}

/// A toleration of a pod. A missing key, value or effect matches every one.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Toleration {
    /// The key. Empty matches every key.
    pub key: String,
    /// The value; `None` for the operator `Exists`, which matches every value.
    pub value: Option<String>,
    /// The effect; `None` matches every effect.
    pub effect: Option<Effect>,
    /// For `NoExecute`, the time in seconds until the pod is evicted; `None` is for ever.
    pub seconds: Option<i64>,
}

impl Taint {
    /// Reads `{key, value, effect}`.
    pub fn from_value(v: &Value) -> Result<Self, Error> {
        let text = |name: &str| v[name].as_str().unwrap_or_default().to_owned();
        Ok(Self { key: text("key"), value: text("value"), effect: Effect::of(&text("effect"))? })
    }
}

impl Toleration {
    /// Reads `{key, operator, value, effect, tolerationSeconds}`.
    pub fn from_value(v: &Value) -> Result<Self, Error> {
        let text = |name: &str| v[name].as_str().unwrap_or_default();
        let value = match text("operator") {
            "" | "Equal" => Some(text("value").to_owned()),
            "Exists" => None,
            other => {
                return Err(Error::new(
                    "operator",
                    format!("{other:?} is not one of Equal, Exists"),
                ));
            }
        };
        if text("key").is_empty() && value.is_some() {
            return Err(Error::new(
                "operator",
                "operator must be Exists when `key` is empty, which means \"match all values and all keys\"",
            ));
        }
        let effect = match text("effect") {
            "" => None,
            name => Some(Effect::of(name)?),
        };
        Ok(Self {
            key: text("key").to_owned(),
            value,
            effect,
            seconds: v["tolerationSeconds"].as_i64(),
        })
    }

    pub fn tolerates(&self, taint: &Taint) -> bool {
        self.effect.is_none_or(|e| e == taint.effect)
            && (self.key.is_empty() || self.key == taint.key)
            && self.value.as_ref().is_none_or(|v| *v == taint.value)
    }
}

/// The first taint with one of `effects` that none of `tolerations` tolerates.
pub fn first_untolerated<'a>(
    taints: &'a [Taint],
    tolerations: &[Toleration],
    effects: &[Effect],
) -> Option<&'a Taint> {
    let is_relevant = |t: &&Taint| effects.contains(&t.effect);
    taints.iter().filter(is_relevant).find(|t| !tolerations.iter().any(|x| x.tolerates(t)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn tolerations_match_by_key_value_and_effect() {
        let taint =
            Taint::from_value(&json!({"key": "k", "value": "v", "effect": "NoSchedule"})).unwrap();
        for (toleration, want) in [
            (json!({"operator": "Exists"}), true),
            (json!({"key": "k", "operator": "Exists"}), true),
            (json!({"key": "k", "value": "v", "effect": "NoSchedule"}), true),
            (json!({"key": "k", "value": "w"}), false),
            (json!({"key": "k", "operator": "Exists", "effect": "NoExecute"}), false),
            (json!({"key": "x", "operator": "Exists"}), false),
        ] {
            assert_eq!(
                Toleration::from_value(&toleration).unwrap().tolerates(&taint),
                want,
                "{toleration}"
            );
        }
        assert!(Toleration::from_value(&json!({"key": "k", "operator": "Gt"})).is_err());
        assert!(Toleration::from_value(&json!({"value": "k"})).is_err());
    }
}
