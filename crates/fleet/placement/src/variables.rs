//! Replaces the variables of a cluster in texts. A value is never searched for variables again.

use kogge_api::policy::{ClusterVariable, VARIABLE_PREFIX};
use serde_json::Value;

use crate::Cluster;

/// Replaces the variables in all texts of a value, but not in its keys.
///
/// # Errors
/// If the cluster lacks a label or an annotation.
pub fn substitute_all(value: &mut Value, cluster: &Cluster) -> Result<(), String> {
    texts_mut(value).into_iter().try_for_each(|it| substitute(it, cluster))
}

pub(crate) fn substitute(text: &mut String, cluster: &Cluster) -> Result<(), String> {
    if !text.contains(VARIABLE_PREFIX) {
        return Ok(());
    }
    let missing = |map: &str, key: &str| format!("cluster {} has no {map} {key}", cluster.name);
    *text = replace(text, |variable| match variable {
        ClusterVariable::Name => Ok(&cluster.name),
        ClusterVariable::Label(key) => {
            cluster.labels.get(key).map(String::as_str).ok_or_else(|| missing("label", key))
        }
        ClusterVariable::Annotation(key) => {
            let found = cluster.annotations.get(key).map(String::as_str);
            found.ok_or_else(|| missing("annotation", key))
        }
    })?;
    Ok(())
}

/// The text with a letter for each variable, so that its syntax can be checked.
pub(crate) fn with_samples(text: &str) -> String {
    replace(text, |_| Ok("x")).unwrap_or_default()
}

pub(crate) fn texts_mut(value: &mut Value) -> Vec<&mut String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter_mut().flat_map(texts_mut).collect(),
        Value::Object(fields) => fields.values_mut().flat_map(texts_mut).collect(),
        _ => Vec::new(),
    }
}

fn replace<'a>(
    mut text: &str,
    value: impl Fn(ClusterVariable<'_>) -> Result<&'a str, String>,
) -> Result<String, String> {
    let mut result = String::new();
    while let Some(at) = text.find(VARIABLE_PREFIX) {
        let (before, from) = text.split_at(at);
        let (replacement, rest) = match ClusterVariable::at_start(from) {
            Some((variable, rest)) => (value(variable)?, rest),
            None => from.split_at(VARIABLE_PREFIX.len()),
        };
        result.extend([before, replacement]);
        text = rest;
    }
    Ok(result + text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(text: &str, want: Result<&str, &str>) {
        let cluster = Cluster {
            name: "eu-1".into(),
            labels: [("example.com/tier".into(), "gold".into())].into(),
            annotations: [("note".into(), "${MEMBER-CLUSTER-NAME}".into())].into(),
            ..Cluster::default()
        };
        let mut value = json!({"a": [text, 1]});
        let got = substitute_all(&mut value, &cluster).map(|()| value);
        assert_eq!(got, want.map(|it| json!({"a": [it, 1]})).map_err(str::to_owned));
    }

    #[test]
    fn three_forms_are_replaced_once() {
        check("a-${MEMBER-CLUSTER-NAME}.${MEMBER-CLUSTER-NAME}", Ok("a-eu-1.eu-1"));
        check("${MEMBER-CLUSTER-LABEL-KEY-example.com/tier}!", Ok("gold!"));
        check("${MEMBER-CLUSTER-ANNOTATION-KEY-note}", Ok("${MEMBER-CLUSTER-NAME}"));
    }

    #[test]
    fn other_texts_stay() {
        for text in ["${NAME}", "${MEMBER-CLUSTER-NAMES}", "${MEMBER-CLUSTER-NAME", "$"] {
            check(text, Ok(text));
        }
    }

    #[test]
    fn a_missing_key_is_named() {
        check("${MEMBER-CLUSTER-LABEL-KEY-zone}", Err("cluster eu-1 has no label zone"));
    }
}
