//! Pairs the objects of a backup with those of the target. It only reads.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use kogge_model::{
    Resource,
    object::{is_deleting, name, namespace},
};
use serde_json::Value;

use super::plan::{Loaded, Plan, Step};
use crate::{
    api::{Answer, Api, NAMESPACES, discovery::Discovery, item::Item, pages::Pages, path},
    error::Error,
};

/// A resource with objects in more namespaces than this is listed across all of them.
const MAX_NAMESPACE_LISTS: usize = 8;

/// The target's object. One that is being deleted counts as absent.
pub type Live = Answer<Option<Value>>;

/// Positions by the namespace and name that they should have at the target.
type Expected<'a> = BTreeMap<(&'a str, &'a str), usize>;

pub struct ReadBack<'a> {
    pub api: &'a Api,
    pub plan: &'a Plan,
    pub discovery: &'a Discovery,
    /// Gets each selected object once, resource by resource in the order of the restore.
    pub visit: &'a mut (dyn FnMut(Loaded, Live) + Send),
}

impl ReadBack<'_> {
    /// Visits the positions that are set in `wanted`.
    pub async fn run(&mut self, wanted: &[bool]) -> Result<(), Error> {
        let plan = self.plan;
        for (id, range) in &plan.resources {
            let mut open: BTreeSet<usize> = range.clone().filter(|it| wanted[*it]).collect();
            // Concurrent GETs for a few objects take one round trip, however long the list is.
            if open.len() > self.api.limits.concurrency
                && id != NAMESPACES
                && let Some(resource) = self.discovery.versions(id).first().cloned()
            {
                self.list(&resource, &mut open).await?;
            }
            self.get(open).await?;
        }
        Ok(())
    }

    /// Visits the positions that lists can answer, and removes them from `open`.
    async fn list(
        &mut self,
        preferred: &Resource,
        open: &mut BTreeSet<usize>,
    ) -> Result<(), Error> {
        let plan = self.plan;
        let resource = &self.version(preferred, open)?;
        let place = |position: usize| {
            let (_, entry) = plan.entry(position);
            (plan.rules.target_namespace(entry.namespace()), entry.name())
        };
        let expected: Expected = open.iter().map(|it| (place(*it), *it)).collect();
        let mut namespaces: BTreeSet<&str> =
            expected.keys().map(|(namespace, _)| *namespace).collect();
        if namespaces.len() > MAX_NAMESPACE_LISTS {
            namespaces = BTreeSet::from([""]);
        }
        for listed in namespaces {
            let mut pages = Pages::new(self.api, resource, listed, "");
            while let Some(page) = pages.next().await? {
                // The user may have the right to get the objects, and not to list them.
                let Ok(page) = page else { return Ok(()) };
                for json in &page.items {
                    let Some(item) = Item::parse(json, &[]) else { return Ok(()) };
                    let position = expected.get(&(namespace(&item.head), name(&item.head)));
                    let Some(&position) = position.filter(|it| open.contains(it)) else { continue };
                    let Some(live) = item.value(resource) else { return Ok(()) };
                    if self.pair(position, resource, place(position), Some(live))? {
                        open.remove(&position);
                    }
                }
            }
        }
        for (place, position) in expected {
            if open.contains(&position) && self.pair(position, resource, place, None)? {
                open.remove(&position);
            }
        }
        Ok(())
    }

    /// Returns the version in which the backup has a resource's objects.
    fn version(&self, preferred: &Resource, open: &BTreeSet<usize>) -> Result<Resource, Error> {
        for position in open {
            let loaded = self.plan.load(*position, self.discovery)?;
            if let Some(Loaded { step: Step::Ready(resource, _), .. }) = loaded {
                return Ok(resource);
            }
        }
        Ok(preferred.clone())
    }

    /// Visits a position with the result of a list. Returns `false` if the object is restored to
    /// another place or in another version than expected, as after a resource modifier.
    fn pair(
        &mut self,
        position: usize,
        listed: &Resource,
        place: (&str, &str),
        live: Option<Value>,
    ) -> Result<bool, Error> {
        let Some(loaded) = self.plan.load(position, self.discovery)? else { return Ok(true) };
        let is_there = (loaded.at.namespace.as_str(), loaded.at.name.as_str()) == place;
        if matches!(&loaded.step, Step::Ready(it, _) if it != listed || !is_there) {
            return Ok(false);
        }
        (self.visit)(loaded, Ok(live.filter(|it| !is_deleting(it))));
        Ok(true)
    }

    async fn get(&mut self, positions: BTreeSet<usize>) -> Result<(), Error> {
        let api = self.api;
        let plan = self.plan;
        let discovery = self.discovery;
        let read = |position: usize| async move {
            let Some(loaded) = plan.load(position, discovery)? else { return Ok(None) };
            let Loaded { at, step: Step::Ready(resource, _), .. } = &loaded else {
                return Ok(Some((loaded, Ok(None))));
            };
            let live = api.find(&path(resource, &at.namespace, Some(&at.name))).await?;
            Ok::<_, Error>(Some((loaded, live.map(|found| found.filter(|it| !is_deleting(it))))))
        };
        let mut pairs = stream::iter(positions).map(read).buffered(api.limits.concurrency);
        while let Some(pair) = pairs.next().await {
            if let Some((loaded, live)) = pair? {
                (self.visit)(loaded, live);
            }
        }
        Ok(())
    }
}
