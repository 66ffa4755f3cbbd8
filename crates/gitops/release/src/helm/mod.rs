//! Runs `helm` for one action, confined to a private directory and to the hub's API.
//!
//! Helm gets no credential of the hub. It connects to a `gateway` that exists only for this run,
//! and that makes each request with the rights of the HelmRelease.
//!
//! Reading order: this file, `program`, `arguments`, `schemas`, `gateway` with `waiting` and `activity`, `post_render`.
//! `template` only renders, for plans.

mod activity;
mod arguments;
mod gateway;
mod post_render;
mod program;
mod schemas;
mod template;
mod waiting;

use std::{
    ffi::OsString, fs, io, os::unix::fs::PermissionsExt as _, path::Path, sync::Arc, time::Duration,
};

use kogge_api::flux::HelmRelease;
use kogge_client::Client;
use kogge_git::{Access, Confined};
use kogge_model::{duration, text};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

pub use self::{
    activity::Activity,
    gateway::{Shared, Writes},
    program::Program,
    template::{Template, template},
    waiting::{Judge, Readiness},
};
use self::{
    arguments::{CHART, VALUES, arguments},
    gateway::Gateway,
};
use crate::{Action, Wanted};

/// The time in which Helm must have rendered a chart.
const RENDER_TIMEOUT: Duration = Duration::from_mins(2);
/// Helm's timeout holds for each hook and each wait. A run ends after this many of them.
const MOST_STEPS: u32 = 10;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The bytes of an error that a condition shows.
const LONGEST_ERROR: usize = 2_000;

const KUBECONFIG: &str = "kubeconfig";
const ERRORS: &str = "errors";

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
    pub guard: Guard,
    pub is_shared: Shared,
    pub writes: Arc<dyn Writes>,
}

/// Gets the rendered objects and the hooks, and returns the objects for Helm. Its error ends Helm
/// before the first write.
pub type Guard = Arc<dyn Fn(Vec<Value>, &[Value]) -> Result<Vec<Value>, String> + Send + Sync>;

impl Job {
    fn renders(&self) -> bool {
        matches!(self.action, Action::Install | Action::Upgrade)
    }
}

/// Runs a job to its end. `rendered` is called when Helm only applies and waits from then on.
/// Dropping the future ends Helm. The error is Helm's own, and may contain values.
pub async fn run(program: &Program, job: &Job, rendered: impl FnOnce()) -> Result<(), String> {
    let failed = |error: io::Error| format!("could not run helm on the hub: {error}");
    let skips_schemas = arguments(job).iter().any(|it| it == "--skip-schema-validation");
    if job.renders() && job.access == Access::Network && !skips_schemas {
        let chart = job.chart.clone();
        let checked = tokio::task::spawn_blocking(move || schemas::check(&chart)).await;
        checked.map_err(|it| failed(it.into()))??;
    }
    let private = fs::Permissions::from_mode(0o700);
    let directory = tempfile::Builder::new().permissions(private).tempdir().map_err(failed)?;
    let place = directory.path();
    let gateway = Gateway::open(job).await.map_err(failed)?;
    prepare(place, job, &gateway).map_err(failed)?;
    let limit = crate::timeout(&job.release, job.action).saturating_mul(MOST_STEPS);
    let limit = limit.saturating_add(RENDER_TIMEOUT);
    let mut helm = start(program, job, place, &gateway, limit).await.map_err(failed)?;
    let too_long = |it| format!("helm took longer than {}", duration::format_millis(it));
    if job.renders() {
        let answered = timeout(RENDER_TIMEOUT, post_render::answer(&mut helm, place, job));
        answered.await.map_err(|_| too_long(RENDER_TIMEOUT) + " to render the chart")??;
        // The directory stays if the hub is killed, and Helm may wait for a long time.
        for it in [VALUES, post_render::RENDERED] {
            let _ = fs::remove_file(place.join(it));
        }
    }
    rendered();
    if timeout(limit, ended(&mut helm)).await.map_err(|_| too_long(limit))?.map_err(failed)? {
        return Ok(());
    }
    let errors = fs::read(place.join(ERRORS)).map_err(failed)?;
    Err(readable(&gateway.hide(&String::from_utf8_lossy(&errors)), place))
}

fn prepare(place: &Path, job: &Job, gateway: &Gateway) -> io::Result<()> {
    let kubeconfig =
        kogge_client::kubeconfig::single("hub", &json!({"server": gateway.url()}), &json!({}));
    fs::write(place.join(KUBECONFIG), kubeconfig.to_string())?;
    if job.renders() {
        fs::write(place.join(CHART), &job.chart)?;
        let values = kogge_model::yaml::to_string(&json!(job.wanted.values));
        fs::write(place.join(VALUES), values)?;
        post_render::install_plugin(place)?;
    }
    Ok(())
}

async fn start(
    program: &Program,
    job: &Job,
    place: &Path,
    gateway: &Gateway,
    limit: Duration,
) -> io::Result<Confined> {
    let mut environment: Vec<(&str, OsString)> = vec![
        ("HOME", place.into()),
        ("TMPDIR", place.into()),
        ("KUBECONFIG", place.join(KUBECONFIG).into()),
        ("HELM_PLUGINS", place.join(post_render::PLUGINS).into()),
    ];
    if !job.is_remote {
        // The API server is in the hub's process, and needs no protection from this client.
        environment.extend(["HELM_QPS", "HELM_BURST_LIMIT"].map(|it| (it, "1000".into())));
    }
    environment.extend(std::env::var_os("PATH").map(|it| ("PATH", it)));
    let port = (job.access == Access::Network).then(|| gateway.port());
    // A chart's values.schema.json may refer to URLs. The gateway refuses them as a proxy, which
    // also helps on a kernel that cannot limit connections.
    let proxy = port.map(|it| OsString::from(format!("http://127.0.0.1:{it}")));
    environment.extend(["HTTP_PROXY", "HTTPS_PROXY"].into_iter().zip(proxy.into_iter().cycle()));
    let start = kogge_git::Start {
        program: program.path().to_owned(),
        arguments: arguments(job),
        environment,
        place: place.to_owned(),
        port,
        errors: fs::File::create(place.join(ERRORS))?,
        timeout: limit,
    };
    tokio::task::spawn_blocking(|| Confined::start(start)).await?
}

/// Waits for Helm to end. Returns whether it has succeeded.
async fn ended(helm: &mut Confined) -> io::Result<bool> {
    loop {
        match helm.status()? {
            Some(status) => return Ok(status.success()),
            None => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Helm's error in one line, without its log and its private directory.
fn readable(errors: &str, place: &Path) -> String {
    let start = if errors.starts_with("Error: ") { Some(0) } else { errors.find("\nError: ") };
    let error = errors[start.unwrap_or(0)..].trim().replace(&format!("{}/", place.display()), "");
    let prefixes = ["Error: ", "INSTALLATION FAILED: ", "UPGRADE FAILED: "];
    let error = prefixes.iter().fold(error.as_str(), |error, it| error.trim_start_matches(it));
    let is_useful = |it: &&str| !it.is_empty() && !it.starts_with("Use --debug");
    let lines: Vec<&str> = error.lines().map(str::trim).filter(is_useful).collect();
    let line = lines.join("; ").replace(":; ", ": ");
    match line.as_str() {
        "" => "helm ended without a message".to_owned(),
        _ if line.contains("failing loading") => format!(
            "{line}. The chart's values.schema.json refers to a file or a URL that Helm could not \
             read; set disableSchemaValidation in spec.install and spec.upgrade"
        ),
        _ => line,
    }
}

/// Cuts an error to the length of a condition. Secrets must be hidden before.
pub fn shortened(error: &str) -> String {
    text::cut_bytes(error, LONGEST_ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_is_one_line_without_the_log() {
        let errors = "level=WARN msg=x\nError: UPGRADE FAILED: /tmp/a/chart.tgz:\n  bad\nworse\n\n\
                      Use --debug flag to render out invalid YAML\n";
        assert_eq!(readable(errors, Path::new("/tmp/a")), "chart.tgz: bad; worse");
    }
}
