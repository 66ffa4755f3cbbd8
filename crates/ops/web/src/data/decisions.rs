//! The decisions of the node autoscalers.

use std::time::Duration;

use kogge_why::nodes::{ClusterDecisions, PATH};

use super::{Visit, api};
use crate::{
    link,
    problem::{Optional as _, Result},
};

/// Decisions have no watch, so a live page reads them again after this time.
const POLL: Duration = Duration::from_secs(5);

/// Returns `None` for an older hub, and for a user without the rights.
pub async fn read(visit: &Visit, query: &[(&str, &str)]) -> Result<Option<Vec<ClusterDecisions>>> {
    let path = format!("{PATH}{}", link::query(query));
    let found: Option<Vec<ClusterDecisions>> = api::get(visit.client(), &path).await.optional()?;
    if found.as_ref().is_some_and(|it| !it.is_empty()) {
        visit.expire_after(POLL);
    }
    Ok(found)
}
