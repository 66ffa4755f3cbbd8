//! The faults of a pod as the status of its workload shows them: their texts and their times.
//!
//! A text contains nothing that differs between pods or restarts, so that the status stays the same.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kogge_api::condition::READY;
use kogge_model::object::{condition, text};
use serde_json::Value;

use super::{
    Container, Fault, Kind, PROVISION, START, Symptom, excerpt, filter_results, has_ended, image,
    references::required, symptoms, workload,
};

/// The time for a kubelet's first retry, for example after a ConfigMap has arrived late.
const RETRY: SignedDuration = SignedDuration::from_secs(20);

/// The hexadecimal digits of a container's id.
const ID_LENGTH: usize = 64;

/// The explanation of one fault.
#[derive(Debug, PartialEq, Eq)]
pub struct Cause {
    /// The kind and the name of an object. The cause holds only if that object is missing.
    pub unless_exists: Option<(&'static str, String)>,
    rank: Rank,
    /// An earlier cause of the same rank has more details, or as many.
    is_vague: bool,
    reason: String,
    message: String,
}

/// The status of a workload shows the cause with the least rank.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    ImagePull,
    CannotStart,
    CrashLoop,
    /// Programs often crash once or twice, so this is never lasting.
    Crash,
    Probe,
    Mount,
    Unschedulable,
    Delay,
    Exit,
}

/// A cause with its times. Pods may share the cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sign {
    pub cause: Arc<Cause>,
    since: Timestamp,
    until: Timestamp,
}

impl Sign {
    /// Returns the signs of a pod. `before` has those of its earlier status, which keep their
    /// details: during a back-off a kubelet may omit them.
    pub fn all(pod: &Value, before: &[Self]) -> Vec<Self> {
        let mut signs = Vec::new();
        if pod["metadata"]["deletionTimestamp"].is_string() {
            return signs;
        }
        if has_ended(pod) {
            // Other controllers replace such a pod, and an evicted one stays for weeks.
            if workload(pod).is_some_and(|(kind, _)| kind != "Job") {
                return signs;
            }
            let since = Timestamp::UNIX_EPOCH;
            let until = Timestamp::MAX;
            return Vec::from_iter(exit(pod).map(|it| Self { cause: it.into(), since, until }));
        }
        signs.extend(Container::all(pod).filter_map(|it| of_unready(pod, it)));
        for Symptom { kind, since, until } in symptoms(pod) {
            for cause in causes(pod, kind) {
                let is_better = |it: &&Self| cause.is_vague && it.cause.rank == cause.rank;
                let earlier = before.iter().find(is_better).map(|it| it.cause.clone());
                signs.push(Self { cause: earlier.unwrap_or_else(|| cause.into()), since, until });
            }
        }
        signs
    }

    /// Whether the status shows the sign now.
    pub fn is_shown(&self, now: Timestamp) -> bool {
        let patience = match self.cause.rank {
            Rank::Mount | Rank::Unschedulable => RETRY,
            Rank::Delay => START,
            _ => return now < self.until,
        };
        patience <= now.duration_since(self.since)
    }

    fn is_lasting(&self, now: Timestamp) -> bool {
        let patience = match self.cause.rank {
            Rank::Unschedulable => PROVISION,
            // A Job tries again, and its own status decides whether it has failed.
            Rank::Exit | Rank::Crash => return false,
            _ => RETRY,
        };
        patience <= now.duration_since(self.since)
    }

    /// Returns the fault of a workload from the signs of its pods.
    pub fn fault<'a>(signs: impl Iterator<Item = &'a Self>, now: Timestamp) -> Option<Fault> {
        let order = |sign: &'a Self| {
            let Cause { rank, is_vague, message, reason, .. } = &*sign.cause;
            (!sign.is_lasting(now), rank, is_vague, message, reason)
        };
        let (may_pass, _, _, message, reason) =
            signs.filter(|it| it.is_shown(now)).map(order).min()?;
        let message = format!("{message} ({reason})");
        Some(Fault { reason: reason.clone(), message, is_lasting: !may_pass, is_down: false })
    }

    /// Returns the fault of a workload that had ready pods, and now has none. It needs no patience.
    pub fn outage<'a>(signs: impl Iterator<Item = &'a Self>, now: Timestamp) -> Fault {
        let shown = signs.filter(|it| it.is_shown(now) || it.is_certain());
        let cause = shown.map(|it| &*it.cause).min_by_key(|it| (it.rank, it.is_vague, &it.message));
        let (reason, message) = match cause {
            Some(it) => (it.reason.as_str(), it.message.as_str()),
            None => ("NoReadyPods", "it had ready pods, and now has none"),
        };
        let message = format!("{message} ({reason})");
        Fault { reason: reason.to_owned(), message, is_lasting: true, is_down: true }
    }

    /// Whether the sign keeps its pod from being ready, however new it is.
    pub fn is_certain(&self) -> bool {
        !matches!(self.cause.rank, Rank::Mount | Rank::Delay | Rank::Exit)
            && self.until == Timestamp::MAX
    }
}

impl Cause {
    fn new(rank: Rank, reason: &str, message: String) -> Self {
        Self { unless_exists: None, rank, is_vague: false, reason: reason.to_owned(), message }
    }
}

fn causes(pod: &Value, kind: Kind) -> Vec<Cause> {
    vec![match kind {
        Kind::Unschedulable(it) => {
            let why = clause(filter_results(text(it, "/message")));
            Cause::new(
                Rank::Unschedulable,
                "Unschedulable",
                format!("a pod fits on no node: {why}"),
            )
        }
        Kind::ImagePull(it) => failed_pull(it),
        Kind::CannotStart(it) => failed_start(it),
        Kind::CrashLoop(it) => crash_loop(it),
        Kind::StuckStarting => return slow_start(pod),
        Kind::NotReady => {
            let unready = Container::all(pod).find(|it| it.status["ready"] != true);
            let subject = unready.map_or_else(|| "a pod".to_owned(), named);
            let message = format!("{subject} has not been ready for 10 minutes");
            Cause::new(Rank::Delay, "NotReady", message)
        }
    }]
}

/// The sign of a container that fails its readiness probe, or has crashed.
fn of_unready(pod: &Value, container: Container) -> Option<Sign> {
    let ready = condition(pod, READY).filter(|it| it["status"] == "False")?;
    let since = text(ready, "/lastTransitionTime").parse().ok()?;
    let code = container.last_exit()["exitCode"].as_i64().filter(|it| *it != 0);
    let cause = if container.has_lost_readiness(pod) {
        let message = format!("{} was ready, and now fails its readiness probe", named(container));
        Cause::new(Rank::Probe, "NotReady", message)
    } else if code.is_none() || container.status["ready"] == true || container.could_not_run() {
        return None;
    } else if container.is_oom_killed() {
        let message = format!("{} ran out of memory{}", named(container), limit(container));
        Cause::new(Rank::Crash, "OOMKilled", message)
    } else {
        let message = format!("{} has crashed with exit code {}", named(container), code?);
        Cause::new(Rank::Crash, "Error", message)
    };
    Some(Sign { cause: cause.into(), since, until: Timestamp::MAX })
}

fn failed_pull(container: Container) -> Cause {
    let cause = image::cause(container, "");
    let why = cause.map_or_else(String::new, |it| {
        format!(": the {} {}", if it.is_shared { "registry" } else { "image" }, it.text)
    });
    let name = clause(text(container.spec, "/image"));
    let reason = match text(container.waiting(), "/reason") {
        it @ ("InvalidImageName" | "ErrImageNeverPull") => it,
        _ => "ImagePullBackOff",
    };
    let message = format!("{} cannot pull image {name}{why}", named(container));
    Cause { is_vague: cause.is_none(), ..Cause::new(Rank::ImagePull, reason, message) }
}

fn failed_start(container: Container) -> Cause {
    let (reason, source) = match text(container.waiting(), "/reason") {
        "RunContainerError" if !container.could_not_run() => ("StartError", container.waiting()),
        it if container.has_start_error() && it != "RunContainerError" => (it, container.waiting()),
        _ => ("StartError", container.last_exit()),
    };
    let error = text(source, "/message");
    // The kubelet appends the pod's name, and the runtime puts its layers first.
    let error = error.split(" (pod: ").next().unwrap_or(error);
    let error = error.find("exec: ").map_or(error, |it| &error[it..]);
    let is_id = |word: &&str| word.chars().filter(char::is_ascii_hexdigit).count() >= ID_LENGTH;
    let words: Vec<&str> = error.split_whitespace().filter(|it| !is_id(it)).collect();
    let error = clause(words.join(" ").trim_end_matches(": unknown"));
    Cause::new(Rank::CannotStart, reason, format!("{} cannot start: {error}", named(container)))
}

fn crash_loop(container: Container) -> Cause {
    if container.is_oom_killed() {
        let message =
            format!("{} keeps running out of memory{}", named(container), limit(container));
        return Cause::new(Rank::CrashLoop, "OOMKilled", message);
    }
    let code = container.last_exit()["exitCode"].as_i64().unwrap_or(0);
    let has_probe =
        ["livenessProbe", "startupProbe"].iter().any(|it| container.spec[it].is_object());
    // A program ends with one of these codes when the kubelet stops it.
    let may_be_killed = has_probe && matches!(code, 0 | 137 | 143);
    let hint = if may_be_killed { ", perhaps because its probe fails" } else { "" };
    let message = format!("{} keeps crashing with exit code {code}{hint}", named(container));
    Cause { is_vague: true, ..Cause::new(Rank::CrashLoop, "CrashLoopBackOff", message) }
}

/// A pod's status does not show that it waits for a ConfigMap or a Secret to mount.
fn slow_start(pod: &Value) -> Vec<Cause> {
    let needed = |kind| required(pod, kind).map(move |name| (kind, name));
    let missing = needed("ConfigMap").chain(needed("Secret")).map(|(kind, name)| {
        let message = format!("a pod cannot start: {kind} {} does not exist", clause(name));
        let cause = Cause::new(Rank::Mount, "ContainerCreating", message);
        Cause { unless_exists: Some((kind, name.to_owned())), ..cause }
    });
    let message = "a pod has not started within 10 minutes".to_owned();
    missing.chain([Cause::new(Rank::Delay, "ContainerCreating", message)]).collect()
}

/// Returns the cause of a pod that has failed for good.
fn exit(pod: &Value) -> Option<Cause> {
    let code = |it: Container| it.last_exit()["exitCode"].as_i64().filter(|code| *code != 0);
    let has_failed = pod["status"]["phase"] == "Failed";
    let container = Container::all(pod).find(|it| has_failed && code(*it).is_some())?;
    let name = named(container);
    Some(if container.could_not_run() {
        Cause { rank: Rank::Exit, ..failed_start(container) }
    } else if container.is_oom_killed() {
        Cause::new(Rank::Exit, "OOMKilled", format!("{name} ran out of memory{}", limit(container)))
    } else {
        Cause::new(Rank::Exit, "Error", format!("{name} ended with exit code {}", code(container)?))
    })
}

fn named(container: Container) -> String {
    let init = if container.list == "containers" { "" } else { "init " };
    format!("{init}container {}", clause(container.name()))
}

fn limit(container: Container) -> String {
    match text(container.spec, "/resources/limits/memory") {
        "" => String::new(),
        limit => format!(", with a limit of {}", clause(limit)),
    }
}

/// Returns a text of the cluster as one short line without a full stop.
fn clause(message: &str) -> String {
    let line = excerpt(message);
    line.trim_end_matches('.').to_owned()
}
