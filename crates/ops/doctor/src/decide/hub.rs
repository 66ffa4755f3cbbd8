//! The rules for a hub, as a user sees it.

use kogge_api::gossip::{FleetReport, MIN_DIALABLE};
use kogge_engine::recovery::{RECOVERED, Recovering};

use super::{
    VERSION,
    connection::{self, Side},
    given, minor,
};
use crate::{
    observe::{
        Fact, User,
        hub::{Hub, Login},
        machine::Program,
    },
    report::{Check, Outcome, failed, ok, skipped, warning},
};

/// The oldest kubectl that the hub is tested with.
const OLDEST_KUBECTL: (u32, u32) = (1, 33);

/// Returns the facts of the hub. They are unknown if the login failed or the server is no hub.
pub fn usable(user: &User) -> Fact<&Hub> {
    let hub = user.hub.as_ref().map_err(Clone::clone)?;
    if !matches!(hub.server.login, Login::As { .. }) {
        return Err("the login failed".to_owned());
    }
    if hub.server.version.as_ref().is_ok_and(|it| !is_hub(it)) {
        return Err("the server is not a hub".to_owned());
    }
    Ok(hub)
}

fn is_hub(version: &str) -> bool {
    kogge_model::names::is_hub_version(version)
}

pub fn checks(user: &User, hub: &Fact<&Hub>) -> Vec<Check> {
    let server = user.hub.as_ref().map(|it| &it.server).map_err(Clone::clone);
    let mut checks = connection::server(&server, user.connection.as_ref().ok(), Side::User);
    checks.extend([
        ("api", given(&server, |server| given(&server.version, |it| api(it)))),
        ("rights", given(hub, |hub| given(&hub.missing_rights, |it| rights(it)))),
        ("recovery", given(hub, |hub| given(&hub.recovery, |it| recovery(it.as_ref())))),
        ("gossip", given(hub, |it| given(&it.gossip, gossip))),
        ("kogge", given(hub, |hub| given(&hub.gossip, |it| kogge("this command", VERSION, it)))),
        ("kubectl", kubectl(&user.kubectl)),
    ]);
    let replicas = hub.as_ref().ok().and_then(|it| it.replicas.as_ref().ok()?.as_ref());
    checks.extend(replicas.into_iter().flat_map(super::replicas::checks));
    checks
}

fn api(version: &str) -> Outcome {
    if is_hub(version) {
        return ok(format!("the hub serves the API of Kubernetes {version}"));
    }
    let message = format!("the server is a cluster with Kubernetes {version}, and not a hub");
    failed(message, "select the fleet's context with --context or --kubeconfig")
}

fn rights(missing: &[String]) -> Outcome {
    if missing.is_empty() {
        return ok("the user may list clusters and pods, and create workloads and policies");
    }
    let fix = "ask an admin for a role, or set the context's namespace: docs/guide/team-access.md";
    warning(format!("the user may not: {}", missing.join(", ")), fix)
}

fn recovery(recovering: Option<&Recovering>) -> Outcome {
    let Some(Recovering { why, .. }) = recovering else { return ok("the hub is not in recovery") };
    let fix = format!("restore the hub's objects, then run: {RECOVERED}");
    failed(format!("the hub is in recovery and places nothing: {why}"), fix)
}

fn gossip(report: &FleetReport) -> Outcome {
    let alive = || report.members.iter().filter(|it| !it.hub && it.state == "Alive");
    let with = |dialable| alive().filter(move |it| it.dialable == dialable);
    let all = alive().count();
    let open = with(Some(true)).count();
    let needed = MIN_DIALABLE.min(all);
    if all == 0 {
        return skipped("no cluster takes part in the gossip");
    }
    if needed <= open {
        return ok(format!("other members can dial {open} of {all} clusters"));
    }
    if needed <= open + with(None).count() {
        return skipped("the members have not yet found out whether others can dial them");
    }
    let closed: Vec<&str> = with(Some(false)).map(|it| it.name.as_str()).collect();
    warning(
        format!("other members cannot dial {}, so failures are detected late", closed.join(", ")),
        format!(
            "open the gossip port on {needed} of the agents, for UDP and TCP, or set: kogge agent \
             --gossip-advertise HOST:PORT"
        ),
    )
}

/// Compares a version of kogge with the hub's. All releases work together.
pub fn kogge(subject: &str, version: &str, report: &FleetReport) -> Outcome {
    let Some(hub) = report.kogge_version() else {
        return skipped("the hub does not report its version; it may be an older release");
    };
    // Gossip carries no suffix, such as `-rc.1`.
    if version.split('-').next() == Some(hub) {
        return ok(format!("{subject} and the hub have version {hub}"));
    }
    let message = format!("{subject} has version {version}, and the hub has {hub}");
    warning(message, "upgrade the older one. Until then, newer features may be missing")
}

fn kubectl(kubectl: &Program) -> Outcome {
    let (major, oldest) = OLDEST_KUBECTL;
    let fix = format!("install kubectl {major}.{oldest} or newer");
    match kubectl {
        None => skipped("kubectl is not on the PATH"),
        Some(Err(error)) => warning(format!("kubectl does not run: {error}"), fix),
        Some(Ok(version)) if minor(version) < Some(OLDEST_KUBECTL) => {
            warning(format!("the hub is not tested with kubectl {version}"), fix)
        }
        Some(Ok(version)) => ok(format!("kubectl {version}")),
    }
}
