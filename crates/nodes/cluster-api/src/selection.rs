//! Selects groups by the values of cluster-autoscaler's flag `--node-group-auto-discovery`. Pure.

use std::collections::BTreeSet;

use kogge_model::{Labels, names, object, text};
use kogge_provider::{Error, ErrorKind};
use serde_json::Value;

const PREFIX: &str = "clusterapi:";

/// An object is selected if it meets one of the rules. There is at least one.
pub(crate) struct Selection(Vec<Rule>);

/// An empty namespace or cluster stands for all.
#[derive(Default)]
struct Rule {
    namespace: String,
    cluster: String,
    labels: Labels,
}

impl Selection {
    pub fn parse(values: &[String]) -> Result<Self, Error> {
        let parse = |value: &String| {
            Rule::parse(value).map_err(|why| {
                let form = format!("{PREFIX}namespace=NAME,clusterName=NAME,LABEL=VALUE");
                let message = format!("could not select groups by {value:?}: {why}; write {form}");
                Error::new(ErrorKind::Invalid, message)
            })
        };
        let rules: Vec<Rule> = values.iter().map(parse).collect::<Result<_, _>>()?;
        Ok(Self(if rules.is_empty() { vec![Rule::default()] } else { rules }))
    }

    /// Returns the namespaces to list. The empty name stands for all, and is then the only one.
    pub fn namespaces(&self) -> BTreeSet<&str> {
        let named: BTreeSet<&str> = self.0.iter().map(|rule| rule.namespace.as_str()).collect();
        if named.contains("") { [""].into() } else { named }
    }

    pub fn matches(&self, group: &Value) -> bool {
        self.0.iter().any(|rule| {
            ["", object::namespace(group)].contains(&rule.namespace.as_str())
                && ["", cluster_of(group)].contains(&rule.cluster.as_str())
                && rule.labels.iter().all(|(key, value)| object::label(group, key) == Some(value))
        })
    }
}

impl Rule {
    fn parse(value: &str) -> Result<Self, String> {
        let terms = value.strip_prefix(PREFIX).ok_or(format!("it does not start with {PREFIX}"))?;
        let mut rule = Self::default();
        let mut keys = BTreeSet::new();
        for term in terms.split(',').filter(|term| !term.is_empty()) {
            let (key, value) = term.split_once('=').ok_or(format!("{term:?} has no value"))?;
            if !keys.insert(key) {
                return Err(format!("it has {key} twice"));
            }
            let within = |why| format!("{key}: {why}");
            match key {
                "namespace" => {
                    names::dns_label(value).map_err(within)?;
                    value.clone_into(&mut rule.namespace);
                }
                "clusterName" => {
                    names::dns_subdomain(value).map_err(within)?;
                    value.clone_into(&mut rule.cluster);
                }
                _ => {
                    names::qualified_name(key).and(names::label_value(value)).map_err(within)?;
                    rule.labels.insert(key.to_owned(), value.to_owned());
                }
            }
        }
        Ok(rule)
    }
}

pub(crate) fn cluster_of(group: &Value) -> &str {
    object::text(group, "/spec/clusterName")
}

/// Returns the namespace and the name of the cluster that all groups belong to.
pub(crate) fn only_cluster(groups: &[Value]) -> Result<Option<(&str, &str)>, Error> {
    let clusters: BTreeSet<_> =
        groups.iter().map(|group| (object::namespace(group), cluster_of(group))).collect();
    if clusters.len() <= 1 {
        return Ok(clusters.first().copied());
    }
    let names =
        text::list(clusters.iter().map(|(namespace, name)| format!("{namespace}/{name}")), 3);
    let message = format!(
        "the selected groups belong to several clusters ({names}); select this agent's cluster with \
         --node-group-auto-discovery={PREFIX}namespace=NAMESPACE,clusterName=NAME"
    );
    Err(Error::new(ErrorKind::Invalid, message))
}
