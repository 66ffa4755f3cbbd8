//! Label selectors. Policies also use their requirements for the fields of a cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LabelSelector {
    pub match_labels: BTreeMap<String, String>,
    pub match_expressions: Vec<Requirement>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Requirement {
    pub key: String,
    pub operator: Operator,
    #[serde(default)]
    pub values: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
}

impl LabelSelector {
    /// A label that every match has, and its possible values.
    pub fn required(&self) -> Option<(&String, &[String])> {
        let exact = self.match_labels.iter().map(|(key, value)| (key, std::slice::from_ref(value)));
        let listed = self.match_expressions.iter().filter(|it| it.operator == Operator::In);
        exact.chain(listed.map(|it| (&it.key, &it.values[..]))).next()
    }

    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
            && self.match_expressions.iter().all(|requirement| {
                let value = labels.get(&requirement.key).map(String::as_str);
                requirement.holds(value.as_slice())
            })
    }
}

impl Requirement {
    /// Whether the requirement holds for these values. A label has at most one, a cluster may have
    /// several zones.
    ///
    /// `In` holds if any value is listed, `NotIn` if none is. Without a value `NotIn` holds.
    pub fn holds(&self, values: &[&str]) -> bool {
        let any = values.iter().any(|it| self.values.iter().any(|listed| listed == it));
        match self.operator {
            Operator::In => any,
            Operator::NotIn => !any,
            Operator::Exists => !values.is_empty(),
            Operator::DoesNotExist => values.is_empty(),
        }
    }
}
