//! Changes the owner of the objects on a cluster. The patch touches only their metadata.
//!
//! An object gets kogge's field manager, but not its label. So the agent may apply the object, and
//! cannot delete it before the hub has its template. The agent's first apply adds the label.

use kogge_agent::FIELD_MANAGER;
use kogge_client::{
    Client, Error,
    command_error::{CommandError, Result},
};
use kogge_model::{command, object, well_known::MANAGED_LABEL};
use kogge_sync::fields::{owns, paths};
use serde_json::{Value, json};

use super::{
    cluster::Cluster,
    decide::{Action, Step, is_foreign},
    requests::{all, find, merge, wait},
    tool::{ADOPTED, MAPS, Tool},
};

/// Attempts on an object that changes between read and write.
const ATTEMPTS: u32 = 10;

pub async fn apply(tool: &Tool, cluster: &Client, steps: &[Step]) -> Result<()> {
    let writes = steps
        .iter()
        .filter(|it| matches!(it.action, Action::Take(_) | Action::Succeed | Action::Release));
    let writes = writes.map(|step| async move {
        let written = write(tool, cluster, step).await;
        written.map_err(|error| {
            CommandError::refused(kogge_model::secrets::without_values(&step.key, error.chain()))
        })
    });
    all(writes).await.map(drop)
}

async fn write(tool: &Tool, cluster: &Client, step: &Step) -> Result<(), Error> {
    let mut attempts = 1;
    while let Some(live) = find(cluster, &step.name).await?.filter(|it| !is_foreign(tool, it)) {
        match merge(cluster, &live, patch(tool, &live, &step.action)).await {
            Err(error) if error.is_conflict() && attempts < ATTEMPTS => attempts += 1,
            written => return written,
        }
    }
    Ok(())
}

/// Returns the merge patch for an action. It fails if the object has changed since it was read.
pub fn patch(tool: &Tool, live: &Value, action: &Action) -> Value {
    if *action == Action::Succeed {
        let version = object::resource_version(live);
        return json!({"metadata": {"resourceVersion": version, "managedFields": (tool.successors)(live)}});
    }
    let mut metadata = json!({"resourceVersion": object::resource_version(live), "labels": {ADOPTED: tool.name.to_lowercase()}});
    for map in MAPS {
        let entries = live["metadata"][map].as_object().into_iter().flatten();
        for (key, _) in entries.filter(|(key, _)| (tool.is_removed)(key)) {
            metadata[map][key] = Value::Null;
        }
    }
    if let Action::Take(fields) = action {
        metadata["managedFields"] = owners(tool, live, fields.as_ref()).into();
    }
    json!({"metadata": metadata})
}

/// Makes kogge the only owner of its fields. No apply could remove a field with a second owner.
fn owners(tool: &Tool, live: &Value, fields: Option<&Value>) -> Vec<Value> {
    let before = object::items(live, "/metadata/managedFields");
    let inherited = before.iter().find(|it| (tool.is_manager)(it)).map(|it| &it["fieldsV1"]);
    let mut fields = fields.or(inherited).cloned().unwrap_or_default();
    // The API server drops a manager without fields.
    fields["f:metadata"]["f:labels"][format!("f:{MANAGED_LABEL}")] = json!({});
    let own_paths = paths(&fields);
    let stays = |entry: &&Value| {
        let shares = own_paths.iter().any(|path| owns(&entry["fieldsV1"], path));
        entry["subresource"].is_string()
            || !(shares || (tool.is_manager)(entry) || entry["manager"] == FIELD_MANAGER)
    };
    let own = json!({"manager": FIELD_MANAGER, "operation": "Apply",
        "apiVersion": live["apiVersion"], "fieldsType": "FieldsV1", "fieldsV1": fields});
    before.iter().filter(stays).cloned().chain([own]).collect()
}

/// Returns when the agent has applied each object that it can apply.
pub async fn wait_for_agent(cluster: &Cluster, steps: &[Step]) -> Result<()> {
    let waits = steps.iter().filter(|it| it.is_awaited).map(|step| async move {
        let Step { key, name, .. } = step;
        let failure = format!(
            "{key} is not applied on {}; see: {run}",
            cluster.name,
            run = command!("kogge why {}", key)
        );
        // The hub may delete a finished Job meanwhile.
        let is_done =
            |live: Option<Value>| live.is_none_or(|it| object::label(&it, MANAGED_LABEL).is_some());
        wait(&failure, async || find(&cluster.client, name).await.map(is_done)).await
    });
    all(waits).await.map(drop)
}
