//! Sorts pods into classes. The pods of a class fit on the same nodes, and affect others alike.
//!
//! Only the labels that a rule of some pod reads belong to a class. So the pods of an indexed Job
//! are one class, although each has a label of its own. A pod with a claim of its own is a class alone.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use kogge_model::{Pod, PodSpec};

use crate::{rules::Checks, volumes::Needs};

/// The number of a class in its snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClassId(pub(crate) usize);

#[derive(Debug)]
pub(crate) struct Class {
    /// The first of its pods.
    pub pod: Arc<Pod>,
    pub needs: Needs,
    /// The reason why its volumes keep it from every node.
    pub obstacle: Option<String>,
    pub checks: Checks,
}

#[derive(PartialEq, Eq, Hash)]
struct Key<'a> {
    spec: usize,
    namespace: &'a str,
    owner: Option<&'a str>,
    priority: i64,
    is_deleting: bool,
    claims: &'a [String],
    labels: Vec<(&'a String, &'a String)>,
}

/// Returns the first pod of each class, and the class of each pod.
pub(crate) fn classify(pods: &[Arc<Pod>]) -> (Vec<Arc<Pod>>, Vec<ClassId>) {
    let (specs, spec_ids) = number_specs(pods);
    let read: BTreeSet<&str> = specs.into_iter().flat_map(label_keys).collect();
    let mut firsts = Vec::new();
    let mut classes = Vec::with_capacity(pods.len());
    let mut known: HashMap<Key<'_>, ClassId> = HashMap::new();
    // Pods come sorted by name, so most are like the one before.
    let mut last: Option<(Key<'_>, ClassId)> = None;
    for (pod, spec) in pods.iter().zip(spec_ids) {
        let key = || Key {
            spec,
            namespace: &pod.namespace,
            owner: pod.owner.as_ref().map(|it| it.uid.as_str()),
            priority: pod.priority,
            is_deleting: pod.deleting(),
            claims: &pod.claims,
            labels: if read.is_empty() {
                Vec::new()
            } else {
                pod.labels.iter().filter(|(key, _)| read.contains(key.as_str())).collect()
            },
        };
        let own = key();
        let class = match &last {
            Some((before, class)) if *before == own => *class,
            _ => *known.entry(key()).or_insert_with(|| {
                firsts.push(pod.clone());
                ClassId(firsts.len() - 1)
            }),
        };
        classes.push(class);
        last = Some((own, class));
    }
    (firsts, classes)
}

/// Returns the different specs, and the number of each pod's spec.
fn number_specs(pods: &[Arc<Pod>]) -> (Vec<&PodSpec>, Vec<usize>) {
    let mut specs = Vec::<&PodSpec>::new();
    let mut ids = Vec::<usize>::with_capacity(pods.len());
    let mut known: HashMap<&PodSpec, usize> = HashMap::new();
    let mut before: Option<(&Arc<PodSpec>, usize)> = None;
    for pod in pods {
        // The comparison of two `Arc`s starts with their addresses.
        let id = before.filter(|(spec, _)| **spec == pod.spec).map_or_else(
            || {
                *known.entry(&pod.spec).or_insert_with(|| {
                    specs.push(&pod.spec);
                    specs.len() - 1
                })
            },
            |(_, id)| id,
        );
        ids.push(id);
        before = Some((&pod.spec, id));
    }
    (specs, ids)
}

/// Returns the labels of other pods that the rules of a spec read.
fn label_keys(spec: &PodSpec) -> impl Iterator<Item = &str> {
    let terms = spec.pod_affinity.iter().chain(&spec.pod_anti_affinity).map(|it| &it.selector);
    let selectors = terms.chain(spec.spread.iter().map(|it| &it.selector)).flatten();
    selectors.flat_map(|it| &it.0).map(|it| it.key.as_str())
}
