//! Decides the writes that change the size of a group, and that remove no other Machine than the
//! named one. Pure.
//!
//! A MachineSet with more Machines than replicas deletes the excess. It first counts the Machines that
//! are being deleted, then takes marked ones, and then any. So the invariant is: when the size falls,
//! only leaving Machines have a mark, and the other Machines fit into the new size.
//!
//! An interrupted plan leaves a mark behind. The next plan that lowers the size uses or removes it.

use kogge_api::nodes::InstanceState;
use kogge_provider::{Error, ErrorKind, Group};
use serde_json::Value;

use crate::{
    group,
    machines::{Machine, Mark, Members},
};

/// A call of the driver.
pub(crate) struct Request<'a> {
    /// The group as it was listed, corrected by the calls since then.
    pub listed: &'a Group,
    pub size: u32,
    pub instance: Option<&'a str>,
}

/// The writes, in this order.
#[derive(Default)]
pub(crate) struct Plan<'a> {
    pub unmark: Vec<&'a Machine>,
    pub mark: Option<&'a Machine>,
    pub size: Option<u32>,
    pub delete: Vec<&'a Machine>,
}

/// The driver lists the group again after this error, and then decides again.
pub(crate) fn changed() -> Error {
    let message = "the group has changed during the call; if this lasts, stop the other program \
                   that scales it";
    Error::new(ErrorKind::Unavailable, message)
}

/// `object` and `members` were read after the call had begun.
pub(crate) fn decide<'a>(
    request: &Request<'_>,
    object: &Value,
    members: &Members<'a>,
) -> Result<Plan<'a>, Error> {
    let Request { listed, size, instance } = *request;
    if let Some(obstacle) = group::obstacle(object) {
        return Err(obstacle);
    }
    if group::size(object)? != listed.size {
        return Err(changed());
    }
    let hold = group::hold(object, members).map(|why| Error::new(ErrorKind::Refused, why));
    let find = |id| members.staying().find(|it| it.id == id);
    let named = instance.map(|id| find(id).ok_or_else(|| hold.clone().unwrap_or_else(changed)));
    let named = named.transpose()?;
    // Cluster API may not have acted on an earlier call yet.
    let is_removed = |it: &Machine| {
        it.mark == Mark::Own && listed.instances.get(&it.id) == Some(&InstanceState::Deleting)
    };
    let (leaving, others): (Vec<_>, Vec<_>) =
        members.staying().partition(|it| instance == Some(&it.id) || is_removed(it));
    let mut kept = group::instances(object, members);
    kept.retain(|id, state| {
        *state != InstanceState::Deleting && leaving.iter().all(|it| it.id != *id)
    });
    let mut plan = Plan { size: Some(size).filter(|it| *it != listed.size), ..Plan::default() };
    if size < listed.size {
        if let Some(refusal) = hold.or_else(|| members.is_updating.then(rollout)) {
            return Err(refusal);
        }
        if (size as usize) < kept.len() {
            return Err(changed());
        }
        plan.unmark = others.into_iter().filter(|it| it.mark == Mark::Own).collect();
        plan.mark = named;
    }
    // A mark has no effect while the size has room for its Machine.
    if plan.size.is_none() || kept.len() < size as usize {
        plan.delete = leaving;
    }
    Ok(plan)
}

fn rollout() -> Error {
    let message = "the group does not shrink during a rollout; wait for its end";
    Error::new(ErrorKind::Refused, message)
}
