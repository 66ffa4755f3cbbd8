//! The lists in which the index keeps the selectors for one kind.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use kogge_api::policy::{LabelSelector, ResourceSelector};

use super::{Policy, Rank, Template, selected_by};

/// A policy, and the index of one of its selectors.
pub(super) type Entry = (Arc<Policy>, usize);

/// The selectors for one scope, apiVersion and kind.
#[derive(Clone, Debug, Default)]
pub(super) struct Bucket {
    pub by_name: BTreeMap<String, Vec<Entry>>,
    /// By one of the labels that the selector requires.
    by_label: BTreeMap<String, BTreeMap<String, Vec<Entry>>>,
    pub others: Vec<Entry>,
}

impl Bucket {
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty() && self.by_label.is_empty() && self.others.is_empty()
    }

    /// Changes each list in which a selector has its place. A list that becomes empty is removed.
    pub fn edit(&mut self, selector: &ResourceSelector, change: impl Fn(&mut Vec<Entry>)) {
        let edit_in = |lists: &mut BTreeMap<String, Vec<Entry>>, key: &String| {
            let list = lists.entry(key.clone()).or_default();
            change(list);
            if list.is_empty() {
                lists.remove(key);
            }
        };
        if !selector.name.is_empty() {
            return edit_in(&mut self.by_name, &selector.name);
        }
        let Some((key, allowed)) =
            selector.label_selector.as_ref().and_then(LabelSelector::required)
        else {
            return change(&mut self.others);
        };
        let values = self.by_label.entry(key.clone()).or_default();
        for value in allowed {
            edit_in(values, value);
        }
        if values.is_empty() {
            self.by_label.remove(key);
        }
    }

    /// The lists for the template's name and labels.
    pub fn lists<'a>(&'a self, template: &Template<'_>) -> impl Iterator<Item = &'a Vec<Entry>> {
        let by_label =
            template.labels.iter().filter_map(|(key, value)| self.by_label.get(key)?.get(value));
        self.by_name.get(template.name).into_iter().chain(by_label)
    }

    pub fn best<'a>(&'a self, template: &Template<'_>) -> Option<(Rank<'a>, &'a Policy)> {
        let first = |list: &'a Vec<Entry>| list.iter().find_map(|it| matches(it, template));
        // `others` has matches by expression and matches of everything. The former win within one
        // priority, so the search goes on until the priority falls.
        let mut best = self.lists(template).filter_map(first).min_by_key(|(rank, _)| *rank);
        for (rank, policy) in self.others.iter().filter_map(|it| matches(it, template)) {
            let (priority, ..) = rank;
            match best {
                Some(((best_priority, ..), _)) if best_priority < priority => break,
                Some((best_rank, _)) if best_rank <= rank => {}
                _ => best = Some((rank, policy)),
            }
        }
        best
    }
}

pub(super) fn matches<'a>(
    (policy, at): &'a Entry,
    template: &Template<'_>,
) -> Option<(Rank<'a>, &'a Policy)> {
    let matched_by = selected_by(policy, &policy.spec.resource_selectors[*at], template)?;
    Some(((Reverse(policy.spec.priority), matched_by, &policy.name), policy))
}
