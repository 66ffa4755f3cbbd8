//! Placement constraints of pods: node affinity, pod affinity and topology spread.

use crate::{Error, Labels, Requirement, Selector};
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
        let (labels, names) = (list("matchExpressions")?, list("matchFields")?);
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
    /// The namespaces of the selected pods. If empty, it is the pod's own, unless `all_namespaces`
    /// is set.
    pub namespaces: Vec<String>,
    /// The term has an empty `namespaceSelector`, which selects every namespace.
    pub all_namespaces: bool,
    /// Nodes with the same value of this label are in the same topology domain.
    pub topology_key: String,
}

impl PodAffinityTerm {
    /// Reads a term. Refuses a `namespaceSelector` that is not empty, since the labels of
    /// namespaces are not available here.
    pub fn from_value(v: &Value) -> Result<Self, Error> {
        let all_namespaces = v["namespaceSelector"].is_object();
        if all_namespaces && Selector::from_value(&v["namespaceSelector"])? != Selector::default() {
            return Err(Error::new("namespaceSelector", "only an empty selector is supported"));
        }
        let names = v["namespaces"].as_array().into_iter().flatten();
        Ok(Self {
            selector: v["labelSelector"]
                .is_object()
                .then(|| Selector::from_value(&v["labelSelector"]))
                .transpose()?,
            namespaces: names.filter_map(|n| n.as_str().map(str::to_owned)).collect(),
            all_namespaces,
            topology_key: v["topologyKey"].as_str().unwrap_or_default().to_owned(),
        })
    }

    /// Whether the term of a pod in `own` selects a pod with `namespace` and `labels`.
    pub fn selects(&self, own: &str, namespace: &str, labels: &Labels) -> bool {
        let in_namespace = self.all_namespaces
            || if self.namespaces.is_empty() {
                own == namespace
            } else {
                self.namespaces.iter().any(|n| n == namespace)
            };
        in_namespace && self.selector.as_ref().is_some_and(|s| s.matches(labels))
    }
}

/// A `DoNotSchedule` topology spread constraint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Spread {
    /// The number of pods that a domain may have more than the domain with the fewest.
    pub max_skew: i64,
    /// Each value of this node label is a topology domain.
    pub topology_key: String,
    /// Selects the pods that are counted.
    pub selector: Selector,
    /// If there are fewer domains, the minimum is taken as 0.
    pub min_domains: i64,
}

impl Spread {
    /// Reads a constraint.
    pub fn from_value(v: &Value) -> Result<Self, Error> {
        Ok(Self {
            max_skew: v["maxSkew"].as_i64().unwrap_or(1),
            topology_key: v["topologyKey"].as_str().unwrap_or_default().to_owned(),
            selector: Selector::from_value(&v["labelSelector"])?,
            min_domains: v["minDomains"].as_i64().unwrap_or(1),
        })
    }
}
