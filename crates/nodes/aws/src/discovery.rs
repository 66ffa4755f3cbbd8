//! Selects groups by their tags, as cluster-autoscaler's flag does. Pure.

use std::collections::BTreeMap;

use kogge_model::Labels;
use kogge_provider::{Error, ErrorKind};

use crate::api::Form;

const FLAG: &str = "--node-group-auto-discovery";
const EXAMPLE: &str = "asg:tag=k8s.io/cluster-autoscaler/enabled,k8s.io/cluster-autoscaler/CLUSTER";

/// The tags that a group must have. An empty value stands for any value.
pub(crate) struct Discovery(BTreeMap<String, String>);

impl Discovery {
    /// A group needs the tags of all `values`, as with cluster-autoscaler.
    pub fn parse(values: &[String]) -> Result<Self, Error> {
        let invalid = |why: String| {
            Error::new(ErrorKind::Invalid, format!("{why}; write it as {FLAG}={EXAMPLE}"))
        };
        let mut tags = BTreeMap::new();
        for value in values {
            let wrong = |why: &str| invalid(format!("{FLAG}={value} {why}"));
            let list = value.strip_prefix("asg:tag=");
            for tag in list.ok_or_else(|| wrong("does not start with asg:tag="))?.split(',') {
                let (key, wanted) = tag.split_once('=').unwrap_or((tag, ""));
                if key.is_empty() || key.trim() != key {
                    return Err(wrong("has a key that is empty, or has spaces around it"));
                }
                if tags.insert(key.to_owned(), wanted.to_owned()).is_some_and(|it| it != wanted) {
                    return Err(wrong(&format!("gives the tag {key} a second value")));
                }
            }
        }
        if tags.is_empty() {
            return Err(invalid(format!("the provider aws needs {FLAG}")));
        }
        Ok(Self(tags))
    }

    /// Returns the parameters of DescribeAutoScalingGroups.
    pub fn filters(&self) -> Form {
        let mut form = Form::new();
        for (number, (key, value)) in (1..).zip(&self.0) {
            let (name, value) = match value.as_str() {
                "" => ("tag-key".to_owned(), key),
                _ => (format!("tag:{key}"), value),
            };
            form.push((format!("Filters.member.{number}.Name"), name));
            form.push((format!("Filters.member.{number}.Values.member.1"), value.clone()));
        }
        form
    }

    pub fn selects(&self, tags: &Labels) -> bool {
        self.0
            .iter()
            .all(|(key, want)| tags.get(key).is_some_and(|it| want.is_empty() || it == want))
    }
}
