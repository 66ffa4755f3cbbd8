//! Sets the replicas of templates: [`hpa`] by metrics, and [`cron`] by time. `target` reads and
//! writes the scaled object for both. Placement then divides the replicas as usual.

mod cron;
pub mod hpa;
mod target;

use kogge_api::scaling::{API_VERSION, GROUP};
use kogge_client::Error;
use kogge_engine::{cache::Changed, events::Event};
use kogge_model::{ObjectKey, object, well_known::INACTIVE};
use kogge_state::context::Context;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::{cron::CronController, hpa::HpaController};

const INACTIVE_REASON: &str = "Inactive";

/// The key of a changed autoscaler of this kind, unless only its status has changed.
fn changed_key(change: &Changed, kind: &str) -> Vec<ObjectKey> {
    let is_own = change.key.group == GROUP && change.key.kind == kind;
    if is_own && change.changes_more_than_status() { vec![change.key.clone()] } else { Vec::new() }
}

/// Parses an autoscaler. `None` if it must not act. An event then has the reason.
fn active<T: DeserializeOwned>(hub: &Context, stored: &Value) -> Option<T> {
    let message = match (object::annotation(stored, INACTIVE), T::deserialize(stored)) {
        (None, Ok(typed)) => return (!object::is_deleting(stored)).then_some(typed),
        (None, Err(error)) => format!("it is not valid: {error}"),
        (Some(why), _) => format!("to start it, remove its annotation {INACTIVE} ({why})"),
    };
    hub.events.record(Event::about(stored, true, INACTIVE_REASON, message));
    None
}

/// Returns after the cache has received the status, so that the next run finds it.
async fn write_status(hub: &Context, key: &ObjectKey, status: &Value) -> Result<(), Error> {
    if let Some(written) = hub.replace_status(API_VERSION, key, status).await? {
        hub.revisions.reached(&written).await;
    }
    Ok(())
}
