//! Selects the objects that a request to a Receiver reconciles.

use kogge_api::flux::{ObjectSelector, ReceiverResource, ReceiverSpec};
use kogge_cel::Expression;
use serde_json::{Value, json};

use crate::selector::{ALL, group_of, has_labels};

const RESOURCE_FILTER: &str = "spec.resourceFilter";

/// The resources of a Receiver, with their compiled filters. Kinds that the hub does not act on are
/// left out.
#[derive(Clone, Debug)]
pub struct Triggers(Vec<Trigger>);

/// An entry of `spec.resources`.
#[derive(Clone, Debug)]
pub struct Trigger {
    pub group: &'static str,
    pub selector: ObjectSelector,
    /// Each filter with the path of its field.
    filters: Vec<(String, Expression)>,
}

/// A fault in a Receiver's spec. The message names the field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTrigger {
    #[error("{0}")]
    Expression(String),
    #[error("{0}")]
    Reference(String),
}

impl Triggers {
    pub fn compile(spec: &ReceiverSpec) -> Result<Self, InvalidTrigger> {
        let common = compile(RESOURCE_FILTER.to_owned(), &spec.resource_filter)?;
        let mut all = Vec::new();
        for (index, ReceiverResource { selector, filter }) in spec.resources.iter().enumerate() {
            let Some(group) = group_of(&selector.kind) else { continue };
            let field = format!("spec.resources[{index}]");
            check_reference(&field, selector, group).map_err(InvalidTrigger::Reference)?;
            let own = compile(format!("{field}.filter"), filter)?;
            let filters = common.iter().cloned().chain(own).collect();
            all.push(Trigger { group, selector: selector.clone(), filters });
        }
        Ok(Self(all))
    }

    pub fn all(&self) -> &[Trigger] {
        &self.0
    }

    /// Whether a filter reads the body of the request.
    pub fn need_payload(&self) -> bool {
        self.0.iter().any(|it| !it.filters.is_empty())
    }
}

impl Trigger {
    /// The name of the only object. `None` if labels select the objects.
    pub fn name(&self) -> Option<&str> {
        Some(self.selector.name.as_str()).filter(|it| *it != ALL)
    }

    /// Whether an object of the trigger's kind, namespace and name is reconciled. The error names
    /// the filter that failed.
    pub fn selects(&self, object: &Value, payload: &Value) -> Result<bool, String> {
        let metadata = &object["metadata"];
        let label = |key: &str| metadata["labels"][key].as_str();
        if self.name().is_none() && !has_labels(&self.selector, label) {
            return Ok(false);
        }
        // As in Flux, a filter reads neither spec nor status.
        let api_version = &object["apiVersion"];
        let kind = &object["kind"];
        let resource = json!({"apiVersion": api_version, "kind": kind, "metadata": metadata});
        for (field, filter) in &self.filters {
            let holds = filter.holds(&[("req", payload), ("res", &resource)]);
            if !holds.map_err(|error| format!("{field}: {error}"))? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn compile(field: String, source: &str) -> Result<Option<(String, Expression)>, InvalidTrigger> {
    if source.is_empty() {
        return Ok(None);
    }
    match Expression::compile_with(source, &["req", "res"]) {
        Ok(expression) => Ok(Some((field, expression))),
        Err(error) => Err(InvalidTrigger::Expression(format!("{field}: {error}"))),
    }
}

fn check_reference(field: &str, selector: &ObjectSelector, group: &str) -> Result<(), String> {
    let api_version = &selector.api_version;
    if !api_version.is_empty() && api_version.split('/').next() != Some(group) {
        return Err(format!("{field}.apiVersion: the group of {} is {group}", selector.kind));
    }
    if selector.name == ALL && selector.match_labels.is_none() {
        return Err(format!("{field}.matchLabels is required with the name *"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn triggers(spec: Value) -> Result<Triggers, InvalidTrigger> {
        Triggers::compile(&serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn labels_and_both_filters_select_objects() {
        let resource = json!({"kind": "GitRepository", "name": "*", "matchLabels": {"team": "a"},
            "filter": "res.metadata.name == req.name"});
        let spec = json!({"resourceFilter": "req.ref == 'main'", "resources": [resource]});
        let all = triggers(spec).unwrap();
        let selects = |team: &str, payload: Value| {
            let object = json!({"metadata": {"name": "shop", "labels": {"team": team}}});
            all.all()[0].selects(&object, &payload)
        };
        assert_eq!(selects("a", json!({"ref": "main", "name": "shop"})), Ok(true));
        assert_eq!(selects("b", json!({"ref": "main", "name": "shop"})), Ok(false));
        assert_eq!(selects("a", json!({"ref": "next", "name": "shop"})), Ok(false));
        assert_eq!(selects("a", json!({"ref": "main", "name": "bank"})), Ok(false));
        let error = selects("a", json!({"ref": "main"})).unwrap_err();
        assert!(error.starts_with("spec.resources[0].filter: "), "{error}");
    }

    #[test]
    fn faults_name_their_field() {
        let fault = |it: Value| triggers(json!({"resources": [it]})).unwrap_err().to_string();
        assert_eq!(
            fault(json!({"kind": "GitRepository", "name": "*"})),
            "spec.resources[0].matchLabels is required with the name *"
        );
        assert_eq!(
            fault(json!({"apiVersion": "apps/v1", "kind": "HelmRelease", "name": "a"})),
            "spec.resources[0].apiVersion: the group of HelmRelease is helm.toolkit.fluxcd.io"
        );
        let error = fault(json!({"kind": "GitRepository", "name": "a", "filter": "req.("}));
        assert!(error.starts_with("spec.resources[0].filter: "), "{error}");
    }
}
