//! The link between the hub and an agent in the same process.

use futures::stream::BoxStream;
use kogge_agent::link::{Desired, HubLink, Report};
use kogge_state::{context::Shared, reports::Reports};

pub(crate) struct ClusterLink {
    cluster: String,
    hub: Shared,
    reports: Reports,
}

impl ClusterLink {
    pub fn new(cluster: &str, hub: Shared, reports: Reports) -> Self {
        Self { cluster: cluster.to_owned(), hub, reports }
    }
}

impl HubLink for ClusterLink {
    fn desired(&self) -> BoxStream<'static, Desired> {
        self.hub.works.listen(&self.hub.standing_for_agent(&self.cluster))
    }

    fn report(&self, report: Report) {
        self.reports.record(&self.cluster, report);
    }
}
