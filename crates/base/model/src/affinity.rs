//! Placement constraints of pods: node affinity, pod affinity and topology spread.

use crate::{Error, Labels, Operator, Requirement, Selector, json};
use serde_json::Value;

/// One alternative of a node affinity. All its requirements must hold. An empty term matches
/// nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeSelectorTerm {
    /// `matchExpressions`: requirements on labels.
    pub labels: Vec<Requirement>,
    /// `matchFields`: requirements on `metadata.name`, the only supported field.
    pub names: Vec<Requirement>,
}

impl NodeSelectorTerm {
    /// Reads `{matchExpressions, matchFields}`.
    pub fn from_value(v: &Value) -> Result<Self, Error> {
        let list = |name: &str| -> Result<Vec<Requirement>, Error> {
            let all = v[name].as_array().into_iter().flatten();
            all.map(|r| Requirement::from_value(r, true).map_err(|e| e.within(name))).collect()
        };
        let labels = list("matchExpressions")?;
        let names = list("matchFields")?;
        match names.iter().find(|r| r.key != "metadata.name") {
            Some(r) => Err(Error::new(
                "matchFields",
                format!("{:?}: not a valid field selector key", r.key),
            )),
            None => Ok(Self { labels, names }),
        }
    }

    /// Whether a node with this name and these labels matches.
    pub fn matches(&self, name: &str, labels: &Labels) -> bool {
        !(self.labels.is_empty() && self.names.is_empty())
            && self.labels.iter().all(|r| r.matches(labels.get(&r.key).map(String::as_str)))
            && self.names.iter().all(|r| r.matches(Some(name)))
    }
}

/// A required affinity (or anti-affinity) to other pods.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PodAffinityTerm {
    /// The selected pods; `None` selects none.
    pub selector: Option<Selector>,
    /// Namespaces of the selected pods. Without them and a `namespace_selector` it is the pod's own.
    pub namespaces: Vec<String>,
    /// Selects further namespaces by their labels.
    pub namespace_selector: Option<Selector>,
    /// Nodes with the same value of this label are in the same topology domain.
    pub topology_key: String,
}

impl PodAffinityTerm {
    /// Reads a term of a pod with the labels `own`.
    pub fn from_value(v: &Value, own: &Labels) -> Result<Self, Error> {
        let namespace_selector = &v["namespaceSelector"];
        Ok(Self {
            selector: pod_selector(v, own)?,
            namespaces: json::strings(&v["namespaces"]),
            namespace_selector: namespace_selector
                .is_object()
                .then(|| Selector::from_value(namespace_selector))
                .transpose()?,
            topology_key: json::text(&v["topologyKey"]).to_owned(),
        })
    }
}

/// A `DoNotSchedule` topology spread constraint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Spread {
    /// The number of pods that a domain may have more than the domain with the fewest.
    pub max_skew: i64,
    /// Each value of this node label is a topology domain.
    pub topology_key: String,
    /// Selects the pods that are counted; `None` selects none.
    pub selector: Option<Selector>,
    /// If there are fewer domains, the minimum is taken as 0.
    pub min_domains: i64,
    /// Only nodes that the pod's node selector and node affinity select count.
    pub honors_affinity: bool,
    /// Only nodes with no taint that keeps the pod away count.
    pub honors_taints: bool,
}

impl Spread {
    /// Reads a constraint of a pod with the labels `own`.
    pub fn from_value(v: &Value, own: &Labels) -> Result<Self, Error> {
        Ok(Self {
            max_skew: v["maxSkew"].as_i64().unwrap_or(1),
            topology_key: json::text(&v["topologyKey"]).to_owned(),
            selector: pod_selector(v, own)?,
            min_domains: v["minDomains"].as_i64().unwrap_or(1),
            honors_affinity: v["nodeAffinityPolicy"] != "Ignore",
            honors_taints: v["nodeTaintsPolicy"] == "Honor",
        })
    }
}

/// Reads the `labelSelector` of a term, narrowed by `matchLabelKeys` and `mismatchLabelKeys`. Newer
/// API servers have narrowed it already, with the values at the creation of the pod.
fn pod_selector(term: &Value, own: &Labels) -> Result<Option<Selector>, Error> {
    if !term["labelSelector"].is_object() {
        return Ok(None);
    }
    let mut selector = Selector::from_value(&term["labelSelector"])?;
    for (field, operator) in
        [("matchLabelKeys", Operator::In), ("mismatchLabelKeys", Operator::NotIn)]
    {
        for key in json::strings(&term[field]) {
            let Some(value) = own.get(&key) else { continue };
            let narrowed = Requirement { key, operator, values: vec![value.clone()] };
            if !selector.0.contains(&narrowed) {
                selector.0.push(narrowed);
            }
        }
    }
    Ok(Some(selector))
}
