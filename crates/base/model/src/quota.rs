//! ResourceQuotas, as far as they limit pods.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    PodSpec, Quantity, ResourceName, Resources,
    json::{entries, items, strings, unquoted},
    object,
};

/// The unused part of a ResourceQuota.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Quota {
    pub namespace: String,
    pub name: String,
    /// Quantities by the keys of `spec.hard`.
    pub left: BTreeMap<String, String>,
    /// The quota counts only pods that match all of these.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<Scope>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Scope {
    #[serde(rename = "scopeName")]
    name: String,
    operator: String,
    values: Vec<String>,
}

/// The properties of a pod that quotas read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demand {
    /// With the number of pods.
    pub requests: Resources,
    limits: Resources,
    priority_class: String,
    has_deadline: bool,
}

impl Demand {
    /// Reads the spec of a pod.
    pub fn of(spec: &Value) -> Self {
        let mut by_limits = spec.clone();
        for list in ["containers", "initContainers"] {
            let containers = by_limits.get_mut(list).and_then(Value::as_array_mut);
            for it in containers.into_iter().flatten().filter(|it| it.is_object()) {
                it["resources"] = json!({"requests": it["resources"]["limits"]});
            }
        }
        let sum = |spec| PodSpec::from_value(spec).map(|it| it.requests).unwrap_or_default();
        Self {
            limits: sum(&by_limits),
            priority_class: object::text(spec, "/priorityClassName").to_owned(),
            has_deadline: spec["activeDeadlineSeconds"].is_number(),
            ..Self::of_requests(sum(spec))
        }
    }

    /// Requests without a number of pods count as one pod.
    pub fn of_requests(mut requests: Resources) -> Self {
        requests.set(&ResourceName::Pods, requests.get(&ResourceName::Pods).max(1));
        Self { requests, ..Self::default() }
    }

    /// The amount that counts for a key of `spec.hard`. `None` if the key limits no pods.
    pub fn amount(&self, key: &str) -> Option<Quantity> {
        let (all, name) = match (key.strip_prefix("limits."), key.strip_prefix("requests.")) {
            (Some(name), _) => (&self.limits, name),
            (_, Some("storage")) => return None,
            (_, Some(name)) => (&self.requests, name),
            _ if key == "count/pods" => (&self.requests, "pods"),
            _ if key.starts_with("hugepages-") => (&self.requests, key),
            _ if matches!(ResourceName::of(key), ResourceName::Other(_)) => return None,
            _ => (&self.requests, key),
        };
        Some(all.quantity(&ResourceName::of(name)))
    }

    fn is_in(&self, scope: &Scope) -> bool {
        let asks = |it: &Resources| it.milli_cpu() != 0 || it.memory() != 0;
        let is_best_effort = !asks(&self.requests) && !asks(&self.limits);
        let class = &self.priority_class;
        match (scope.name.as_str(), scope.operator.as_str()) {
            ("Terminating", _) => self.has_deadline,
            ("NotTerminating", _) => !self.has_deadline,
            ("BestEffort", _) => is_best_effort,
            ("NotBestEffort", _) => !is_best_effort,
            ("PriorityClass", "In") => scope.values.contains(class),
            ("PriorityClass", "NotIn") => !scope.values.contains(class),
            ("PriorityClass", "DoesNotExist") => class.is_empty(),
            ("PriorityClass", _) => !class.is_empty(),
            _ => false,
        }
    }
}

impl Quota {
    /// Reads a ResourceQuota. A key without a usage counts as unused.
    pub fn read(quota: &Value) -> Self {
        let amount = |it: &Value| unquoted(it).parse::<Quantity>().ok();
        let left = entries(&quota["spec"]["hard"]).filter_map(|(key, hard)| {
            Demand::default().amount(key)?;
            let used = amount(&quota["status"]["used"][key]).unwrap_or_default();
            Some((key.clone(), amount(hard)?.minus(used).to_string()))
        });
        let named = strings(&quota["spec"]["scopes"]).into_iter();
        let named = named.map(|name| Scope { name, ..Scope::default() });
        let selected = items(&quota["spec"]["scopeSelector"]["matchExpressions"]).iter();
        Self {
            namespace: object::namespace(quota).to_owned(),
            name: object::name(quota).to_owned(),
            left: left.collect(),
            scopes: named.chain(selected.filter_map(|it| Scope::deserialize(it).ok())).collect(),
        }
    }

    pub fn counts(&self, pod: &Demand) -> bool {
        self.scopes.iter().all(|it| pod.is_in(it))
    }

    /// The number of such pods that the quota admits after those that are `coming`, each with its
    /// number. `None` if it does not limit them.
    pub fn admits(&self, pod: &Demand, coming: &[(&Demand, u32)]) -> Option<u32> {
        let mut all = Demand::default();
        for (other, pods) in coming.iter().filter(|(other, _)| self.counts(other)) {
            all.requests.add(&other.requests.times((*pods).into()));
            all.limits.add(&other.limits.times((*pods).into()));
        }
        let times = |(key, left): (&String, &String)| {
            let each = pod.amount(key).filter(|it| !it.is_zero())?;
            let left = left.parse::<Quantity>().ok()?.minus(all.amount(key)?);
            let unit = if key.ends_with("cpu") { Quantity::milli } else { Quantity::units };
            let times = unit(left).max(0).checked_div(unit(each))?;
            Some(u32::try_from(times).unwrap_or(u32::MAX))
        };
        self.left.iter().filter(|_| self.counts(pod)).filter_map(times).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(spec: &Value, used: &Value, want: Option<u32>) {
        let resources = json!({"requests": {"cpu": "100m"}, "limits": {"cpu": 1, "memory": "1Gi"}});
        let pod = json!({"priorityClassName": "high", "containers": [{"resources": resources}]});
        let quota = Quota::read(&json!({"spec": spec, "status": {"used": used}}));
        assert_eq!(quota.admits(&Demand::of(&pod), &[]), want);
    }

    #[test]
    fn the_scarcest_resource_decides() {
        check(&json!({"hard": {"cpu": 1, "pods": 20}}), &json!({"cpu": "250m"}), Some(7));
        check(&json!({"hard": {"requests.cpu": 1, "count/pods": 3}}), &Value::Null, Some(3));
        check(&json!({"hard": {"limits.memory": "5Gi", "limits.cpu": 9}}), &Value::Null, Some(5));
        check(&json!({"hard": {"pods": 2}}), &json!({"pods": "5"}), Some(0));
        check(&json!({"hard": {"services": 0, "requests.storage": 0}}), &Value::Null, None);
        check(&json!({"hard": {"requests.example.com/gpu": 0}}), &Value::Null, None);
    }

    #[test]
    fn scopes_select_the_pods() {
        let class = |operator: &str| {
            let term =
                json!({"scopeName": "PriorityClass", "operator": operator, "values": ["high"]});
            json!({"hard": {"pods": 1}, "scopeSelector": {"matchExpressions": [term]}})
        };
        check(&class("In"), &Value::Null, Some(1));
        check(&class("NotIn"), &Value::Null, None);
        check(&json!({"hard": {"pods": 1}, "scopes": ["BestEffort"]}), &Value::Null, None);
        check(&json!({"hard": {"pods": 1}, "scopes": ["NotTerminating"]}), &Value::Null, Some(1));
    }

    #[test]
    fn pods_on_their_way_count() {
        let resources = json!({"requests": {"cpu": "100m"}, "limits": {"cpu": 1}});
        let pod = Demand::of(&json!({"containers": [{"resources": resources}]}));
        let without_requests = Demand::of(&json!({"containers": [{}]}));
        let admits = |spec: Value| {
            let coming = [(&pod, 6), (&without_requests, 2)];
            Quota::read(&json!({"spec": spec})).admits(&pod, &coming)
        };
        assert_eq!(admits(json!({"hard": {"cpu": 1}})), Some(4));
        assert_eq!(admits(json!({"hard": {"limits.cpu": 7}})), Some(1));
        assert_eq!(admits(json!({"hard": {"pods": 10}})), Some(2));
        assert_eq!(admits(json!({"hard": {"pods": 10}, "scopes": ["NotBestEffort"]})), Some(4));
    }
}
