//! The user's choice of grouping, period and filters.

use serde::Serialize;

use crate::Period;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum By {
    #[default]
    Cluster,
    Namespace,
    Workload,
}

impl By {
    pub const ALL: [Self; 3] = [Self::Cluster, Self::Namespace, Self::Workload];

    pub fn name(self) -> &'static str {
        ["cluster", "namespace", "workload"][self as usize]
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}

/// The grouping and the filters of a report.
#[derive(Clone, Debug, Default)]
pub struct View {
    pub by: By,
    pub per: Period,
    /// `None` selects all.
    pub clusters: Option<Vec<String>>,
    /// The other namespaces share one row, so the total stays that of the clusters.
    pub namespace: Option<String>,
}

impl View {
    pub(crate) fn has(&self, cluster: &str) -> bool {
        self.clusters.as_ref().is_none_or(|all| all.iter().any(|it| it == cluster))
    }
}
