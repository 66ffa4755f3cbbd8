//! One process of Helm, with its private directory and its gateway.

use std::{ffi::OsString, fs, io, os::unix::fs::PermissionsExt as _, path::Path, time::Duration};

use kogge_git::{Access, Confined};
use kogge_model::duration;
use serde_json::json;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::{
    Job, Program,
    arguments::{CHART, VALUES},
    gateway::Gateway,
    post_render::{self, Render},
};
use crate::Withheld;

/// The time in which Helm must have rendered a chart.
pub(super) const RENDER_TIMEOUT: Duration = Duration::from_mins(2);
/// Helm's timeout holds for each hook and each wait. A run ends after this many of them.
const MOST_STEPS: u32 = 10;
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) const SKIP_SCHEMAS: &str =
    "set disableSchemaValidation in spec.install and spec.upgrade";

const KUBECONFIG: &str = "kubeconfig";
pub(super) const ERRORS: &str = "errors";
const DISCOVERY_CACHE: &str = ".kube/cache";

#[expect(clippy::needless_pass_by_value, reason = "an argument of map_err")]
pub(super) fn failed(error: io::Error) -> String {
    format!("could not run helm on the hub: {error}")
}

fn too_long(limit: Duration) -> String {
    format!("helm took longer than {}", duration::format_millis(limit))
}

/// A running Helm. Dropping it ends the program, and then its gateway and its directory.
pub(super) struct Helm {
    process: Confined,
    gateway: Gateway,
    directory: TempDir,
    limit: Duration,
}

impl Helm {
    pub async fn start(
        program: &Program,
        job: &Job,
        words: Vec<String>,
        withheld: Withheld,
    ) -> Result<Self, String> {
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().permissions(private).tempdir().map_err(failed)?;
        let place = directory.path();
        let gateway = Gateway::open(job, withheld).await.map_err(failed)?;
        prepare(place, job, &gateway).map_err(failed)?;
        let limit = crate::timeout(&job.release, job.action).saturating_mul(MOST_STEPS);
        let limit = limit.saturating_add(RENDER_TIMEOUT);
        let start = kogge_git::Start {
            program: program.path().to_owned(),
            arguments: words,
            environment: environment(job, place, &gateway),
            place: place.to_owned(),
            port: only_port(job, &gateway),
            errors: fs::File::create(place.join(ERRORS)).map_err(failed)?,
            timeout: limit,
        };
        let process = tokio::task::spawn_blocking(|| Confined::start(start)).await;
        let process = process.map_err(io::Error::from).flatten().map_err(failed)?;
        Ok(Self { process, gateway, directory, limit })
    }

    /// `None` if Helm has succeeded without a render.
    pub async fn render(&mut self, job: &Job) -> Result<Option<Render>, String> {
        let render = post_render::receive(&mut self.process, self.directory.path(), job);
        let render = timeout(RENDER_TIMEOUT, render).await;
        match render.map_err(|_| too_long(RENDER_TIMEOUT) + " to render the chart")?? {
            None => self.finish().await.map(|()| None),
            render => Ok(render),
        }
    }

    /// After its render, Helm needs all kinds to read and write the objects of the release.
    pub fn reveal_apis(&self) {
        self.gateway.reveal();
        let _ = fs::remove_dir_all(self.directory.path().join(DISCOVERY_CACHE));
    }

    pub async fn answer(&self, render: Option<Render>, job: &Job) -> Result<(), String> {
        if let Some(render) = render {
            let answered = timeout(RENDER_TIMEOUT, post_render::answer(render, job)).await;
            answered.map_err(|_| too_long(RENDER_TIMEOUT) + " to render the chart")??;
        }
        // The directory stays if the hub is killed, and Helm may wait for a long time.
        for it in [VALUES, post_render::RENDERED] {
            let _ = fs::remove_file(self.directory.path().join(it));
        }
        Ok(())
    }

    pub async fn finish(&mut self) -> Result<(), String> {
        let ended = timeout(self.limit, ended(&mut self.process)).await;
        if ended.map_err(|_| too_long(self.limit))?.map_err(failed)? {
            return Ok(());
        }
        let place = self.directory.path();
        let errors = fs::read(place.join(ERRORS)).map_err(failed)?;
        Err(readable(&self.gateway.hide(&String::from_utf8_lossy(&errors)), place))
    }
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

fn only_port(job: &Job, gateway: &Gateway) -> Option<u16> {
    (job.access == Access::Network).then(|| gateway.port())
}

fn environment(job: &Job, place: &Path, gateway: &Gateway) -> Vec<(&'static str, OsString)> {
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
    // A chart's values.schema.json may refer to URLs. The gateway refuses them as a proxy, which
    // also helps on a kernel that cannot limit connections.
    let proxy = only_port(job, gateway).map(|it| OsString::from(format!("http://127.0.0.1:{it}")));
    environment.extend(["HTTP_PROXY", "HTTPS_PROXY"].into_iter().zip(proxy.into_iter().cycle()));
    environment
}

/// Waits for Helm to end. Returns whether it has succeeded.
pub(super) async fn ended(helm: &mut Confined) -> io::Result<bool> {
    loop {
        match helm.status()? {
            Some(status) => return Ok(status.success()),
            None => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Helm's error in one line, without its log and its private directory.
pub(super) fn readable(errors: &str, place: &Path) -> String {
    readable_with(errors, place, SKIP_SCHEMAS)
}

/// Like the error of a release. `skip_schemas` is the advice that turns a chart's schemas off.
pub fn readable_with(errors: &str, place: &Path, skip_schemas: &str) -> String {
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
             read; {skip_schemas}"
        ),
        _ => line,
    }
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
