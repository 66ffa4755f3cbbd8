//! The measured use of containers, over one or more samples.

use std::collections::BTreeMap;

use kogge_model::json::items;
use serde_json::Value;

use crate::{
    fields::{amounts, key, shown},
    workload::Workload,
};

/// The samples of one cluster, by a pod's namespace and name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Usage(BTreeMap<(String, String), Vec<Samples>>);

/// The samples of one container, in millicores and bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Samples {
    container: String,
    count: u64,
    sum: [u64; 2],
    pub peak: [u64; 2],
}

impl Samples {
    pub fn mean(&self) -> [u64; 2] {
        self.sum.map(|it| it / self.count)
    }
}

impl Usage {
    /// Records a PodMetrics object as one more sample.
    pub fn record(&mut self, metrics: &Value) {
        let pod = self.0.entry(key(metrics)).or_default();
        for it in items(&metrics["containers"]) {
            let container = shown(&it["name"]);
            let at = pod.iter().position(|it| it.container == container).unwrap_or(pod.len());
            if at == pod.len() {
                pod.push(Samples { container, ..Samples::default() });
            }
            let samples = &mut pod[at];
            samples.count += 1;
            for (resource, used) in amounts(&it["usage"]).into_iter().take(2).enumerate() {
                samples.sum[resource] = samples.sum[resource].saturating_add(used);
                samples.peak[resource] = samples.peak[resource].max(used);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the samples of a container in the pods whose names start with a workload's name.
    pub fn named_after<'a>(
        &'a self,
        workload: &'a Workload,
        container: &'a str,
    ) -> impl Iterator<Item = (&'a (String, String), &'a Samples)> {
        // The API server shortens the prefix of a generated name.
        let prefix: String = workload.name.chars().chain(['-']).take(58).collect();
        let pods = self.0.range((workload.namespace.clone(), prefix.clone())..);
        pods.take_while(move |((namespace, name), _)| {
            *namespace == workload.namespace && name.starts_with(&prefix)
        })
        .filter_map(move |(pod, all)| Some((pod, all.iter().find(|it| it.container == container)?)))
    }

    pub fn of(&self, pod: &(String, String), container: &str) -> Option<&Samples> {
        self.0.get(pod)?.iter().find(|it| it.container == container)
    }
}
