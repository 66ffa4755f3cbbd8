//! The parts that the four kinds share.

use std::{collections::BTreeMap, fmt};

use jiff::Timestamp;
use kogge_api::{
    fleet::{Cluster, has_property},
    velero,
};
use kogge_model::{glob::Syntax, well_known};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};
use serde_json::{Value, json};

use super::time::seconds;
use crate::{FieldError, names};

/// An object of one of Velero's kinds.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Object<Spec, Status> {
    pub metadata: Metadata,
    pub spec: Spec,
    pub status: Status,
}

/// The spec of a kind.
pub trait Kind: Serialize + DeserializeOwned {
    const KIND: &'static str;
}

go_struct! {
    pub struct Metadata {
        pub name: String,
        pub namespace: String,
        pub uid: String,
        pub labels: BTreeMap<String, String>,
        pub annotations: BTreeMap<String, String>,
        #[serde(serialize_with = "seconds")]
        pub creation_timestamp: Option<Timestamp>,
        #[serde(serialize_with = "seconds")]
        pub deletion_timestamp: Option<Timestamp>,
    }
}

go_struct! {
    /// A reference to an object in the same namespace.
    pub struct LocalReference {
        pub api_group: String,
        pub kind: String,
        pub name: String,
    }
}

/// The source of a backup, or the target of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Source {
    #[default]
    Hub,
    Cluster(String),
}

impl Source {
    pub fn cluster(&self) -> Option<&str> {
        match self {
            Self::Hub => None,
            Self::Cluster(name) => Some(name),
        }
    }

    /// Returns the cluster's name, or `hub`.
    pub fn name(&self) -> &str {
        self.cluster().unwrap_or("hub")
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hub => f.write_str("the hub"),
            Self::Cluster(name) => write!(f, "cluster {name}"),
        }
    }
}

impl<Spec, Status> Object<Spec, Status> {
    pub fn name(&self) -> &str {
        &self.metadata.name
    }

    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.metadata.annotations.get(key).map(String::as_str)
    }

    pub fn label(&self, key: &str) -> Option<&str> {
        self.metadata.labels.get(key).map(String::as_str)
    }

    /// Returns the cluster of the annotation [`well_known::CLUSTER_LABEL`], or the hub.
    pub fn source(&self) -> Source {
        self.annotation(well_known::CLUSTER_LABEL)
            .map_or(Source::Hub, |it| Source::Cluster(it.to_owned()))
    }

    /// Whether the hub also backs up clusters for this Backup or Schedule.
    pub fn is_fleet(&self) -> bool {
        self.annotation(names::CLUSTERS).is_some()
    }

    /// Whether the annotation [`names::CLUSTERS`] selects a cluster.
    pub fn selects_cluster(&self, cluster: &Cluster) -> bool {
        let terms = self.annotation(names::CLUSTERS).unwrap_or_default().split(',');
        terms.map(str::trim).any(|term| {
            has_property(cluster, term) || Syntax::Velero.matches(term, &cluster.metadata.name)
        })
    }
}

impl<Spec: Kind, Status: Default + Serialize + DeserializeOwned> Object<Spec, Status> {
    /// Returns a new object in [`well_known::SYSTEM_NAMESPACE`].
    pub fn new(name: impl Into<String>, spec: Spec) -> Self {
        let namespace = well_known::SYSTEM_NAMESPACE.to_owned();
        let metadata = Metadata { name: name.into(), namespace, ..Metadata::default() };
        Self { metadata, spec, status: Status::default() }
    }

    /// Reads an object. A `null` counts as an absent field, as in Go.
    pub fn from_value(object: &Value) -> Result<Self, FieldError> {
        if let Some(kind) = object["kind"].as_str().filter(|it| *it != Spec::KIND) {
            return Err(FieldError::new("kind", format!("is {kind:?}, not {}", Spec::KIND)));
        }
        Ok(Self {
            metadata: part(object, "metadata")?,
            spec: part(object, "spec")?,
            status: part(object, "status")?,
        })
    }

    pub fn to_value(&self) -> Value {
        json!({
            "apiVersion": velero::API_VERSION,
            "kind": Spec::KIND,
            "metadata": self.metadata,
            "spec": self.spec,
            "status": self.status,
        })
    }
}

impl<Spec: Kind, Status: Default + Serialize + DeserializeOwned> Serialize
    for Object<Spec, Status>
{
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.to_value().serialize(to)
    }
}

impl<'de, Spec: Kind, Status: Default + Serialize + DeserializeOwned> Deserialize<'de>
    for Object<Spec, Status>
{
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::from_value(&Value::deserialize(from)?).map_err(serde::de::Error::custom)
    }
}

fn part<T: DeserializeOwned>(object: &Value, name: &str) -> Result<T, FieldError> {
    let value = if object[name].is_null() { json!({}) } else { object[name].clone() };
    deserialize(value).map_err(|it| it.within(name))
}

/// Reads a value without its nulls. The error names the invalid field.
pub(crate) fn deserialize<T: DeserializeOwned>(mut value: Value) -> Result<T, FieldError> {
    remove_nulls(&mut value);
    serde_path_to_error::deserialize(value).map_err(|error| {
        let path = error.path().to_string();
        FieldError::new(path.trim_matches('.'), error.into_inner().to_string())
    })
}

fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, it| !it.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}
