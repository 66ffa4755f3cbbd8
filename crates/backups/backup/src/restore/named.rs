//! The items of `includedResources` that name one object, such as `deploy/web`.
//!
//! The names are in that field because a hub of an earlier release then selects nothing. It would ignore
//! a new field, and restore everything.

use crate::{ApiResource, ObjectRef, select::NameFilter};

/// All items of the field, or none if no item has a name.
#[derive(Debug, Clone)]
pub(super) struct Named(Vec<Item>);

#[derive(Debug, Clone)]
struct Item {
    written: String,
    resource: NameFilter,
}

impl Item {
    fn name(&self) -> Option<&str> {
        self.written.split_once('/').map(|(_, name)| name)
    }

    fn selects(&self, resource: &str, name: &str) -> bool {
        self.resource.selects(resource) && self.name().is_none_or(|it| it == name)
    }
}

/// An item without the name of its object.
pub(super) fn resource_of(item: &str) -> String {
    item.split_once('/').map_or(item, |(resource, _)| resource).to_owned()
}

impl Named {
    pub fn new(included: &[String], known: &[ApiResource]) -> Self {
        let has_names = included.iter().any(|it| it.contains('/'));
        let item = |written: &String| Item {
            written: written.clone(),
            resource: NameFilter::of_resources(&[resource_of(written)], &[], known),
        };
        Self(included.iter().filter(|it| has_names && !it.is_empty()).map(item).collect())
    }

    pub fn resolve(&mut self, resource: &ApiResource) {
        for item in &mut self.0 {
            item.resource.resolve(resource);
        }
    }

    pub fn selects(&self, resource: &str, name: &str) -> bool {
        self.0.is_empty() || self.0.iter().any(|it| it.selects(resource, name))
    }

    /// Whether an item names one object of this resource.
    pub fn has_one_of(&self, resource: &str) -> bool {
        self.0.iter().any(|it| it.name().is_some() && it.resource.selects(resource))
    }

    /// The items with a name that select none of these objects.
    pub fn missing(&self, mut objects: impl Iterator<Item = ObjectRef>) -> Vec<&str> {
        let mut open: Vec<&Item> = self.0.iter().filter(|it| it.name().is_some()).collect();
        while !open.is_empty()
            && let Some(at) = objects.next()
        {
            open.retain(|it| !it.selects(&at.resource, &at.name));
        }
        open.iter().map(|it| it.written.as_str()).collect()
    }
}
