//! PodDisruptionBudgets, as the Eviction API applies them.

use std::collections::BTreeMap;

use kogge_model::{IntOrPercent, Phase, Pod, Selector, object};
use serde_json::Value;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Budget {
    pub namespace: String,
    pub name: String,
    /// `None` selects no pod.
    selector: Option<Selector>,
    /// The number of ready pods that may be evicted now.
    pub allowed: i64,
    /// One further ready pod would allow an eviction. Never true for a budget that asks for all pods.
    pub allows_after_successor: bool,
    /// Pods that are not ready may be evicted, whatever `allowed` is.
    allows_unready: bool,
}

impl Budget {
    pub fn read(budget: &Value) -> Self {
        let number = |path: &str| object::count(budget, path);
        let is_current = number("/metadata/generation") <= number("/status/observedGeneration");
        let desired = number("/status/desiredHealthy");
        let selector = Some(&budget["spec"]["selector"]).filter(|it| it.is_object());
        let is_met = desired > 0 && desired <= number("/status/currentHealthy");
        let least = IntOrPercent::from_value(&budget["spec"]["minAvailable"]);
        let spares_pods = matches!(least, Ok(IntOrPercent::Int(_) | IntOrPercent::Percent(..100)));
        Self {
            namespace: object::namespace(budget).to_owned(),
            name: object::name(budget).to_owned(),
            // A selector that cannot be read selects all pods.
            selector: selector.map(|it| Selector::from_value(it).unwrap_or_default()),
            allowed: if is_current { number("/status/disruptionsAllowed") } else { 0 },
            allows_after_successor: is_current && is_met && spares_pods,
            allows_unready: budget["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow" || is_met,
        }
    }

    /// Whether the eviction of the pod counts against [`Self::allowed`].
    pub fn counts(&self, pod: &Pod) -> bool {
        pod.phase != Phase::Pending && (pod.ready || !self.allows_unready)
    }
}

type Label<'a> = Option<(&'a str, &'a str)>;

/// Finds the budgets of a pod by its namespace and labels.
pub(crate) struct Budgets<'a>(BTreeMap<&'a str, BTreeMap<Label<'a>, Vec<&'a Budget>>>);

impl<'a> Budgets<'a> {
    pub fn new(all: impl Iterator<Item = &'a Budget>) -> Self {
        let mut index: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
        for budget in all {
            for label in budget.selector.iter().flat_map(Selector::index_labels) {
                let of_namespace = index.entry(budget.namespace.as_str()).or_default();
                of_namespace.entry(label).or_default().push(budget);
            }
        }
        Self(index)
    }

    pub fn of(&self, pod: &'a Pod) -> Vec<&'a Budget> {
        let Some(index) = self.0.get(pod.namespace.as_str()) else { return Vec::new() };
        let labels = pod.labels.iter().map(|(key, value)| Some((key.as_str(), value.as_str())));
        let found = labels.chain([None]).filter_map(|label| index.get(&label)).flatten().copied();
        found.filter(|budget| budget.selector.iter().any(|it| it.matches(&pod.labels))).collect()
    }
}
