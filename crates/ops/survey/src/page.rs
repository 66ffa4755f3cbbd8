//! Trims and packs the objects in one page of a list.

use kogge_api::Kind;
use kogge_checks::{Packed, kinds, mentions_deployer, trim};
use kogge_model::{Part, json::text};
use serde_json::Value;

use crate::view;

/// A list without the fields of each manager, which [`trim`] would remove.
const LIST: Part = Part::Except(&[("items", Part::Except(&[("metadata", METADATA)]))]);
const METADATA: Part =
    Part::Except(&[("managedFields", Part::Except(&[("fieldsV1", Part::Nothing)]))]);

pub struct Page {
    pub kind: Kind,
    /// The cluster, if the page comes from the fleet view.
    pub viewed: Option<String>,
    /// Whether the response is one object, and no list.
    pub is_single: bool,
}

impl Page {
    /// Returns the objects and the token of the next page, or `None` if the body is no list.
    pub fn pack(&self, body: &[u8]) -> Option<(Packed, String)> {
        let needs_owners = kinds::WITH_OWNERS.contains(&self.kind)
            && str::from_utf8(body).is_ok_and(mentions_deployer);
        let mut page = if needs_owners { Part::Whole } else { LIST }.parse(body).ok()?;
        let next = text(&page["metadata"]["continue"]).to_owned();
        let items = match page.get_mut("items").map(Value::take) {
            Some(Value::Array(items)) => items,
            Some(Value::Null) => Vec::new(),
            None if self.is_single => vec![page],
            _ => return None,
        };
        let objects: Option<Vec<_>> = items.into_iter().map(|it| self.object(it)).collect();
        Some((Packed::of(&objects?), next))
    }

    fn object(&self, mut item: Value) -> Option<Value> {
        if !item["metadata"].is_object() {
            return None;
        }
        // Kubernetes leaves the kind out of list items.
        item["apiVersion"] = self.kind.api_version().into();
        item["kind"] = self.kind.name.into();
        if let Some(cluster) = &self.viewed {
            view::restore(&mut item, cluster);
        }
        if let Some(Value::Array(versions)) = item.pointer_mut("/spec/versions")
            && self.kind == kinds::CRD
        {
            // The schemas are most of a definition, and no rule reads those of a cluster.
            for version in versions.iter_mut().filter_map(Value::as_object_mut) {
                version.remove("schema");
            }
        }
        trim(&mut item);
        Some(item)
    }
}
