//! The flags that select the objects of a backup or a restore. They have Velero's names.

use kogge_model::{Operator, Requirement, Selector};
use serde_json::{Value, json};

const HEADING: &str = "Filters";

#[derive(Debug, Default, clap::Args)]
#[group(id = "filters", multiple = true)]
pub struct Filters {
    /// Namespaces, as a,b or shop-* [default: all]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    include_namespaces: Vec<String>,
    /// Namespaces to leave out
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    exclude_namespaces: Vec<String>,
    /// Resources, as deployments.apps,secrets. A restore also takes objects, as deploy/web [default: all]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    include_resources: Vec<String>,
    /// Resources to leave out
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    exclude_resources: Vec<String>,
    /// Include objects without a namespace [default: all, or with a filter of namespaces only
    /// those that the other objects need]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true", help_heading = HEADING)]
    include_cluster_resources: Option<bool>,
    /// Label selector, such as app=web,tier!=test
    #[arg(short = 'l', long, value_parser = selector, help_heading = HEADING)]
    selector: Option<Value>,
    /// Label selectors of which one must match, such as "app=web or app=db"
    #[arg(long, value_name = "SELECTORS", value_parser = alternatives, help_heading = HEADING)]
    #[arg(conflicts_with = "selector")]
    or_selector: Option<Value>,
}

impl Filters {
    /// Returns the fields of a Backup's or a Restore's spec.
    pub fn spec(&self) -> Value {
        let mut spec = json!({
            "includedNamespaces": self.include_namespaces,
            "excludedNamespaces": self.exclude_namespaces,
            "includedResources": self.include_resources,
            "excludedResources": self.exclude_resources,
            "includeClusterResources": self.include_cluster_resources,
            "labelSelector": self.selector,
            "orLabelSelectors": self.or_selector,
        });
        if let Some(fields) = spec.as_object_mut() {
            fields.retain(|_, it| !it.is_null() && *it != json!([]));
        }
        spec
    }
}

fn selector(text: &str) -> Result<Value, String> {
    let Selector(requirements) = Selector::parse(text).map_err(|it| it.to_string())?;
    if requirements.is_empty() {
        return Err("it is empty".to_owned());
    }
    let expressions: Result<Vec<_>, _> = requirements.iter().map(expression).collect();
    Ok(json!({"matchExpressions": expressions?}))
}

fn expression(requirement: &Requirement) -> Result<Value, String> {
    let Requirement { key, operator, values } = requirement;
    let name = format!("{operator:?}");
    match operator {
        Operator::In | Operator::NotIn => {
            Ok(json!({"key": key, "operator": name, "values": values}))
        }
        Operator::Exists | Operator::DoesNotExist => Ok(json!({"key": key, "operator": name})),
        Operator::Gt | Operator::Lt => Err("a backup's selector cannot have < or >".to_owned()),
    }
}

fn alternatives(text: &str) -> Result<Value, String> {
    text.split(" or ").map(|it| selector(it.trim())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_keep_their_meaning() {
        let typed = ["app=web,!test", "tier notin (a,b)"];
        let written = alternatives(&typed.join(" or ")).unwrap();
        for (at, text) in typed.into_iter().enumerate() {
            let read = Selector::from_value(&written[at]).unwrap();
            assert_eq!(read, Selector::parse(text).unwrap());
        }
    }

    #[test]
    fn unset_flags_add_no_field() {
        assert_eq!(Filters::default().spec(), json!({}));
    }
}
