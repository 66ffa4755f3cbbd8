//! Runs `helm` for one action, confined to a private directory and to the hub's API.
//!
//! Helm gets no credential of the hub. It connects to a `gateway` that exists only for this run,
//! and that makes each request with the rights of the HelmRelease.
//!
//! Reading order: this file, `program`, `process`, `arguments`, `schemas`, `gateway` with `waiting` and `activity`,
//! `post_render`. `template` only renders, for plans.

mod activity;
mod arguments;
mod gateway;
mod post_render;
mod process;
mod program;
mod schemas;
mod template;
mod waiting;

use std::sync::Arc;

use kogge_api::flux::HelmRelease;
use kogge_client::Client;
use kogge_git::Access;
use kogge_model::text;
use serde_json::Value;

pub use self::{
    activity::Activity,
    gateway::{Shared, Writes},
    program::Program,
    template::{Template, template},
    waiting::{Judge, Readiness},
};
use self::{
    arguments::arguments,
    post_render::Render,
    process::{Helm, failed},
};
use crate::{Action, Wanted, Withheld};

/// The bytes of an error that a condition shows.
const LONGEST_ERROR: usize = 2_000;
const MOST_NAMED: usize = 3;

/// One run of Helm.
pub struct Job {
    pub release: HelmRelease,
    pub action: Action,
    pub wanted: Wanted,
    /// The packed chart for an install or an upgrade.
    pub chart: Vec<u8>,
    /// Whether the revision that an upgrade or a rollback builds on was applied on the server.
    pub was_applied_on_server: bool,
    /// The client reaches a cluster, and not the hub.
    pub is_remote: bool,
    /// The upgrade takes an instance back to an earlier revision of its rollout.
    pub is_undo: bool,
    /// Runs no hooks and waits for no objects, since clusters get no changes now.
    pub is_recovering: bool,
    /// With `Access::Network`, Helm can connect only to the gateway.
    pub access: Access,
    /// Has the rights of the HelmRelease.
    pub client: Client,
    pub judge: Judge,
    pub activity: Activity,
    pub withholds: Withholds,
    pub guard: Guard,
    pub is_shared: Shared,
    pub writes: Arc<dyn Writes>,
}

/// Gets the rendered objects and the hooks, and returns the objects for Helm. Its error ends Helm
/// before the first write.
pub type Guard = Arc<dyn Fn(Vec<Value>, &[Value]) -> Result<Vec<Value>, String> + Send + Sync>;

/// Gets the objects of a first render, and returns the APIs that the chart must not see.
pub type Withholds = Arc<dyn Fn(&[Value]) -> Withheld + Send + Sync>;

impl Job {
    fn renders(&self) -> bool {
        matches!(self.action, Action::Install | Action::Upgrade)
    }
}

/// Runs a job to its end. `rendered` is called when Helm only applies and waits from then on.
/// Dropping the future ends Helm. The error is Helm's own, and may contain values.
pub async fn run(program: &Program, job: &Job, rendered: impl FnOnce()) -> Result<(), String> {
    let words = arguments(job, &Withheld::default());
    let skips_schemas = words.iter().any(|it| it == "--skip-schema-validation");
    if job.renders() && job.access == Access::Network && !skips_schemas {
        let chart = job.chart.clone();
        let checked = tokio::task::spawn_blocking(move || schemas::check(&chart)).await;
        checked.map_err(|it| failed(it.into()))??;
    }
    let mut helm = Helm::start(program, job, words, Withheld::default()).await?;
    if job.renders() {
        let mut render = helm.render(job).await?;
        // Only the objects of a first render show which clusters the release is for.
        if let Some((withheld, named)) = withheld_from(job, render.as_ref()).await? {
            drop(helm);
            helm = Helm::start(program, job, arguments(job, &named), withheld).await?;
            render = helm.render(job).await.map_err(|why| with_cause(why, &named))?;
            helm.reveal_apis();
        }
        helm.answer(render, job).await?;
    }
    rendered();
    helm.finish().await
}

/// The APIs that the chart must not see, and those of them that it names. `None` if its render stands.
async fn withheld_from(
    job: &Job,
    render: Option<&Render>,
) -> Result<Option<(Withheld, Withheld)>, String> {
    let withheld = render.map(|it| (job.withholds)(&it.objects)).unwrap_or_default();
    if withheld.0.is_empty() {
        return Ok(None);
    }
    let chart = job.chart.clone();
    let search = tokio::task::spawn_blocking(move || {
        Ok(withheld.named_in(&chart)?.map(|named| (withheld, named)))
    });
    search.await.map_err(|it| failed(it.into()))?
}

fn with_cause(error: String, Withheld(named): &Withheld) -> String {
    if named.is_empty() {
        return error;
    }
    let apis = text::list(&Vec::from_iter(named), MOST_NAMED);
    format!(
        "{error}; the chart did not see {apis}, which a cluster of the release lacks; to show an \
         API anyway, apply its CRD to the hub"
    )
}

/// Cuts an error to the length of a condition. Secrets must be hidden before.
pub fn shortened(error: &str) -> String {
    text::cut_bytes(error, LONGEST_ERROR)
}
