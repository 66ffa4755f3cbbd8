//! The workloads of an instance, from its status.

use kogge_api::flux::{Instance, LiveObject, running_revision};
use kogge_model::ObjectKey;
use kogge_sync::inventory::Id;
use kogge_why::{State, instances::object_on};
use serde_json::Value;

use super::Share;
use crate::{data::Row, kinds};

/// Empty for an object that is no instance.
#[derive(Debug, Default, PartialEq)]
pub struct Delivered(pub Vec<(ObjectKey, Share)>);

impl Row for Delivered {
    fn of(owner: &Value) -> Self {
        let Some(instance) = Instance::of(owner) else { return Self::default() };
        let share = |mut found: LiveObject| {
            let key = Id::parse(&found.id).map(|it| it.key()).filter(kinds::is_workload)?;
            let images = std::mem::take(&mut found.images);
            let report =
                object_on(instance.cluster, &key.kind, Some(found), running_revision(owner));
            let share = Share {
                desired: report.replicas,
                is_unknown: report.state == State::Unknown,
                is_suspended: false,
                images,
                report,
            };
            Some((key, share))
        };
        Self(LiveObject::all(owner).filter_map(share).collect())
    }
}
