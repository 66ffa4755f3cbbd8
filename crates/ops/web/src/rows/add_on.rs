//! A Kustomization or a HelmRelease that is a parent or an instance.

use kogge_api::{Condition, flux::Instance};
use kogge_model::ObjectKey;
use kogge_why::{OnCluster, instances};
use serde_json::Value;

use crate::data::Row;

#[derive(Debug, PartialEq)]
pub enum AddOn {
    /// The second field is the condition `Ready`.
    Parent(ObjectKey, Option<Condition>),
    /// The key has the plain name.
    Instance(ObjectKey, OnCluster),
    /// The object runs for the fleet.
    Other,
}

impl Row for AddOn {
    fn of(object: &Value) -> Self {
        let key = ObjectKey::of(object);
        match Instance::of(object).zip(instances::on_cluster(object)) {
            Some((it, state)) => Self::Instance(ObjectKey { name: it.name.into(), ..key }, state),
            None if instances::is_parent(object) => Self::Parent(key, instances::ready(object)),
            None => Self::Other,
        }
    }
}
