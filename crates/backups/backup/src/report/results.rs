//! Velero's file of results, which `velero backup describe` and `velero restore describe` show.

use std::collections::BTreeMap;

use kogge_model::{terminal::printable, text::count};
use serde::{Deserialize, Serialize};

use super::{Cause, Report, Section, text::object_list};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Results {
    pub errors: Messages,
    pub warnings: Messages,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Messages {
    /// The messages that belong to no single namespace.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub velero: Vec<String>,
    /// The messages about objects of the cluster's scope.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cluster: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub namespaces: BTreeMap<String, Vec<String>>,
}

impl Report {
    /// Returns one message for each cause.
    pub fn results(&self) -> Results {
        let mut results = Results::default();
        for cause in self.causes(Section::Errors) {
            results.errors.add(cause, &cause.text());
        }
        for cause in self.causes(Section::Warnings) {
            results.warnings.add(cause, &cause.text());
        }
        for cause in self.causes(Section::Differing) {
            results.warnings.add(cause, "not restored, since the target has another version");
        }
        results
    }
}

impl Messages {
    /// Returns all messages.
    pub fn iter(&self) -> impl Iterator<Item = &String> {
        self.velero.iter().chain(&self.cluster).chain(self.namespaces.values().flatten())
    }

    fn add(&mut self, cause: &Cause, message: &str) {
        let namespace = cause.examples.first().map(|it| it.object.namespace.as_str());
        let in_namespace =
            cause.examples.iter().filter(|it| Some(&*it.object.namespace) == namespace);
        let list = match namespace.filter(|_| in_namespace.count() as u64 == cause.count) {
            None => &mut self.velero,
            Some("") => &mut self.cluster,
            Some(name) => self.namespaces.entry(name.to_owned()).or_default(),
        };
        list.push(match (cause.count, namespace) {
            (1, None) => message.to_owned(),
            (1, Some(_)) => format!("{}: {message}", object_list(cause)),
            (times, None) => format!("{message} ({times} times)"),
            (all, Some(_)) => {
                format!("{message} ({}: {})", count(all, "object"), object_list(cause))
            }
        });
    }
}

impl Results {
    /// Returns the errors and warnings, one on each line.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for (heading, messages) in [("Errors", &self.errors), ("Warnings", &self.warnings)] {
            let lines: String =
                messages.iter().map(|it| ["  ", &printable(it), "\n"].concat()).collect();
            if !lines.is_empty() {
                text += &format!("{heading}:\n{lines}");
            }
        }
        text
    }
}
