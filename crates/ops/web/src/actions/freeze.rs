//! Begins and ends the freeze of a cluster, as `kogge freeze` and `kogge unfreeze` do.

use jiff::SignedDuration;
use kogge_api::{
    fleet::{Cluster, Freeze},
    read, whole_seconds,
};
use kogge_model::{command, object, well_known::OPEN_UNTIL};
use kogge_plan::maintenance::{begin_freeze, freeze_patch};
use maud::{Markup, html};

use super::plan::{Plan, Request, Write};
use crate::{
    problem::{Problem, Result},
    ui::form,
};

/// The lengths of a freeze, in hours.
const LENGTHS: [(&str, &str); 5] = [
    ("", "Until it is unfrozen"),
    ("1", "1 hour"),
    ("8", "8 hours"),
    ("24", "1 day"),
    ("72", "3 days"),
];

pub(super) fn freeze(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, time, .. } = request;
    let hours = visit.param("hours");
    let reason = visit.param("reason");
    if !LENGTHS.iter().any(|(length, _)| *length == hours) {
        return Err(Problem::invalid("hours: it must be 1, 8, 24 or 72"));
    }
    let mut command = command!("kogge freeze {}", key.name);
    let mut period = Freeze { reason: reason.to_owned(), ..Freeze::default() };
    if let Ok(number) = hours.parse() {
        let end = time.checked_add(SignedDuration::from_hours(number));
        let end = end.map_err(|_| Problem::invalid("time: it is out of range"))?;
        period.until = whole_seconds(end).to_string();
        command = command!("{} --for {}h", command, hours);
    }
    if !reason.is_empty() {
        command = command!("{} --reason={}", command, reason);
    }
    let mut cluster: Cluster = read(object)?;
    begin_freeze(&mut cluster, &period);
    Ok(Plan {
        fields: html! {
            label { "Length" (form::select("hours", "Length", hours, &LENGTHS)) }
            (form::text(visit, "reason", "Reason"))
        },
        summary: "The cluster keeps the versions that it has. Repair, scaling and failover go on."
            .to_owned(),
        writes: vec![write(request, &cluster)],
        command: command.into(),
        ..Plan::default()
    })
}

pub(super) fn unfreeze(request: &Request<'_>) -> Result<Plan> {
    let mut cluster: Cluster = read(&request.object)?;
    let later = cluster.spec.changes.future_freezes(request.time);
    if later == cluster.spec.changes.freezes {
        return Ok(Plan::nothing(Markup::default(), "No freeze of the cluster has begun."));
    }
    cluster.metadata.annotations.remove(OPEN_UNTIL);
    cluster.spec.changes.freezes = later;
    Ok(Plan {
        summary: "All waiting changes arrive. Windows and later freezes still hold.".to_owned(),
        writes: vec![write(request, &cluster)],
        command: command!("kogge unfreeze {}", request.key.name).into(),
        ..Plan::default()
    })
}

/// The patch replaces the whole list of freezes, so it fails if the Cluster has changed meanwhile.
fn write(request: &Request<'_>, changed: &Cluster) -> Write {
    let mut patch = freeze_patch(changed);
    patch["metadata"]["resourceVersion"] = object::resource_version(&request.object).into();
    Write::merge(request.key, patch)
}
