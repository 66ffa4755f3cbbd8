//! Runs `helm` for one action, confined to a private directory and to the hub's API.
//!
//! Helm gets no credential of the hub. It connects to a `gateway` that exists only for this run,
//! and that makes each request with the rights of the HelmRelease.
//!
//! Reading order: this file, `program`, `process`, `arguments`, `schemas`, `gateway` with `waiting` and `activity`,
//! `post_render`, `capabilities`. `template` only renders, for plans.

mod activity;
mod arguments;
mod capabilities;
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
    process::readable_with,
    program::Program,
    schemas::check as check_schemas,
    template::{Template, template},
    waiting::{Judge, Readiness},
};
use self::{
    arguments::arguments,
    process::{Helm, SKIP_SCHEMAS, failed},
};
use crate::{Action, Stored, Wanted, Withheld};

/// The bytes of an error that a condition shows.
const LONGEST_ERROR: usize = 2_000;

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
    /// The revision that a run for the fleet builds on.
    pub running: Option<Stored>,
    pub withholds: Withholds,
    pub guard: Guard,
    pub is_shared: Shared,
    pub writes: Arc<dyn Writes>,
}

/// Gets the rendered objects and the hooks, and returns the objects for Helm. Its error ends Helm
/// before the first write.
pub type Guard = Arc<dyn Fn(Vec<Value>, &[Value]) -> Result<Vec<Value>, String> + Send + Sync>;

/// Gets the objects of a render and those of the running revision. Returns the APIs that the chart must not see.
pub type Withholds = Arc<dyn Fn(&[Value], &[Value]) -> Withheld + Send + Sync>;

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
        let checked = tokio::task::spawn_blocking(move || check_schemas(&chart, SKIP_SCHEMAS));
        checked.await.map_err(|it| failed(it.into()))??;
    }
    let mut helm = if job.renders() {
        let (helm, render) = capabilities::render(program, job).await?;
        helm.answer(render, job).await?;
        helm
    } else {
        Helm::start(program, job, words, Withheld::default()).await?
    };
    rendered();
    helm.finish().await
}

/// Cuts an error to the length of a condition. Secrets must be hidden before.
pub fn shortened(error: &str) -> String {
    text::shorten(error, LONGEST_ERROR)
}
