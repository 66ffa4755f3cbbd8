//! Reads and checks the options of logs, exec and attach. Pure.

use std::{
    num::{NonZeroU64, NonZeroUsize},
    time::Duration,
};

use jiff::Timestamp;
use kogge_apiserver::status::Failure;
use kogge_model::object;
use serde_json::Value;

use crate::{container::LogOptions, query::Query, streams::remote_command::Streams};

pub(super) fn log(query: &Query, now: Timestamp) -> Result<LogOptions, Failure> {
    let seconds = query.parse::<NonZeroU64>("sinceSeconds", "a number above 0")?;
    let time = query.parse("sinceTime", "a time such as 2026-01-02T03:04:05Z")?;
    if seconds.is_some() && time.is_some() {
        return Err(Failure::bad_request("sinceSeconds and sinceTime exclude each other"));
    }
    // A simulated container writes its whole log to standard output.
    if !matches!(query.text("stream"), "" | "All" | "Stdout") {
        return Err(query.invalid("stream", "All or Stdout"));
    }
    Ok(LogOptions {
        tail_lines: query.parse("tailLines", "a number from 0")?,
        since: time.or_else(|| now.checked_sub(Duration::from_secs(seconds?.get())).ok()),
        limit_bytes: query.parse("limitBytes", "a number above 0")?.map(NonZeroUsize::get),
        timestamps: query.flag("timestamps")?,
    })
}

/// Each stream has one name in the Kubernetes API, and another in the kubelet's.
pub(super) fn streams(query: &Query) -> Result<Streams, Failure> {
    let tty = query.flag("tty")?;
    let stdin = query.flag("stdin")? || query.flag("input")?;
    let stdout = query.flag("stdout")? || query.flag("output")?;
    let stderr = (query.flag("stderr")? || query.flag("error")?) && !tty;
    if !(stdin || stdout || stderr) {
        return Err(Failure::bad_request("one of stdin, stdout and stderr must be true"));
    }
    Ok(Streams { stdin, stdout, stderr, tty })
}

/// Returns a container's status with the state of the run that a log shows. During a back-off that
/// is the last one.
pub(super) fn logged_run(pod: &Value, status: &Value, previous: bool) -> Result<Value, Failure> {
    let mut run = status.clone();
    if previous || status["state"]["waiting"].is_object() {
        if !status["lastState"]["terminated"].is_object() {
            let name = object::text(status, "/name");
            let pod = object::name(pod);
            let why = if previous { "has no previous log" } else { "is waiting to start" };
            return Err(Failure::bad_request(format!("container {name} in pod {pod} {why}")));
        }
        run["state"] = status["lastState"].clone();
    }
    Ok(run)
}

/// Returns the status of a container that has started. The only container needs no name.
pub(super) fn container_status<'a>(pod: &'a Value, name: &str) -> Result<&'a Value, Failure> {
    let items = |part: &str, field: &str| pod[part][field].as_array().into_iter().flatten();
    let fields = ["containers", "initContainers", "ephemeralContainers"];
    let containers = fields.iter().flat_map(|it| items("spec", it));
    let names: Vec<&str> = containers.map(|it| object::text(it, "/name")).collect();
    let is_single = items("spec", "containers").count() == 1;
    let name = if name.is_empty() && is_single { names[0] } else { name };
    let pod_name = object::name(pod);
    if !names.contains(&name) {
        let names = names.join(", ");
        let message = format!("container {name:?} is not valid for pod {pod_name}: it has {names}");
        return Err(Failure::bad_request(message));
    }
    let mut all =
        items("status", "containerStatuses").chain(items("status", "initContainerStatuses"));
    all.find(|it| it["name"] == name).ok_or_else(|| {
        Failure::bad_request(format!("container {name} in pod {pod_name} is waiting to start"))
    })
}
