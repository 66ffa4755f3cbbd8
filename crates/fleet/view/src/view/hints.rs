//! The error for a name that lacks its cluster, or has the wrong one.

use std::collections::BTreeSet;

use futures::future::join_all;
use kogge_apiserver::{Reading, Source, ViewRequest, status::Failure};
use kogge_model::text::list;

use super::{
    FleetView,
    instance_reads::{MOST_NAMED, is_shown},
    instances, names,
};

impl FleetView {
    /// Whether a person asks for an object that the hub lacks, and that instances may have.
    pub(super) fn may_hint(&self, request: &ViewRequest<'_>) -> bool {
        let info = request.info;
        let is_missing = is_shown(info)
            && info.subresource.is_empty()
            && instances::kind_of(info).is_some()
            && !self.is_stored(info);
        let is_listed = |name| !self.with_listed(request, name).is_empty();
        is_missing
            && (meant(request).into_iter().any(is_listed)
                || !self.with_unlisted(request).is_empty())
    }

    /// Fails with the names that instances have for the object, if there are any.
    pub(super) async fn hint(&self, request: ViewRequest<'_>) -> Result<(), Failure> {
        let info = request.info;
        for plain in meant(&request) {
            let clusters = self.running(request, plain).await;
            if !clusters.is_empty() {
                let name = info.name.as_deref().unwrap_or_default();
                let mut failure = Failure::not_found(&info.group, &info.resource, name);
                let names = list(clusters.iter().map(|it| format!("{plain}.{it}")), MOST_NAMED);
                failure.message.push_str(&format!(" on the hub, but instances run {names}"));
                return Err(failure);
            }
        }
        Ok(())
    }

    /// For an object that no status names, only the first clusters are asked.
    async fn running(&self, request: ViewRequest<'_>, name: &str) -> BTreeSet<String> {
        let withheld = self.withheld(&request);
        let is_visible = |cluster: &String| withheld.as_ref().is_none_or(|it| !(it.has)(cluster));
        let mut listed = self.with_listed(&request, name);
        listed.retain(is_visible);
        let asked = request.info.name.as_deref().and_then(names::split);
        // The cluster itself has just answered that the object is missing.
        listed.retain(|it| asked != Some((name, it)));
        if !listed.is_empty() || !names::is_segment(name) {
            return listed;
        }
        let others = self.with_unlisted(&request).into_iter().filter(is_visible);
        let reads = others.take(MOST_NAMED).map(|cluster| async move {
            let found = self.get_of_instance(request, name, &cluster).await;
            matches!(found, Ok(Some(Reading { source: Source::Computed(_), .. })))
                .then_some(cluster)
        });
        join_all(reads.collect::<Vec<_>>()).await.into_iter().flatten().collect()
    }
}

/// The names on a cluster that a request may mean: its own, and that without a wrong suffix.
fn meant<'a>(request: &ViewRequest<'a>) -> Vec<&'a str> {
    let name = request.info.name.as_deref();
    let plain = name.and_then(names::split).map(|(plain, _)| plain);
    name.into_iter().chain(plain).collect()
}
