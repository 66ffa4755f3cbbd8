//! Ends the undo of a StatefulSet. Its controller never replaces a pod that has not become ready.

use kogge_api::condition;
use kogge_client::{DeleteOptions, Error};
use kogge_model::{ObjectKey, Resource, command, object};
use kogge_owners::tenancy::Identity;
use kogge_sync::gate::{self, Change, Request};
use serde_json::Value;

use crate::context::Context;

const HASH_LABEL: &str = "controller-revision-hash";

/// Deletes the unready pods that an undone version has made. Returns a message for each that stays.
pub async fn delete(hub: &Context, cluster: &str, set: &ObjectKey) -> Result<Vec<String>, Error> {
    let request = Request { change: Change::Undo, ..Request::repair_in(&set.namespace) };
    let Ok(pass) = gate::decide(&hub.fleet.standing(cluster).about([set]), request) else {
        return Ok(Vec::new());
    };
    let reader = hub.clients.of_cluster(hub, cluster, &Identity::Hub);
    let resource = reader.resource("apps/v1", &set.kind).await?;
    let live = reader.get(&resource, &set.namespace, &set.name).await?;
    let labels = live["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
    let labels = labels.filter_map(|(name, value)| Some(format!("{name}={}", value.as_str()?)));
    let selector = labels.collect::<Vec<_>>().join(",");
    let pods = reader.list(&Resource::pods(), &set.namespace, &selector).await?;
    let mut staying = Vec::new();
    for pod in pods.iter().filter(|pod| is_stuck(pod, &live)) {
        let name = object::name(pod);
        let options =
            DeleteOptions { uid: Some(object::uid(pod).to_owned()), ..Default::default() };
        let deleted =
            reader.writing(&pass).delete(&Resource::pods(), &set.namespace, name, &options).await;
        if let Some(error) = deleted.err().filter(Error::is_forbidden) {
            let run = command!("kubectl delete pod {}.{} -n {}", name, cluster, set.namespace);
            staying.push(format!("pod {name} never became ready, and {}; run: {run}", error.fault));
        }
    }
    Ok(staying)
}

/// Whether a pod has neither the version that its set wants, nor the last one that all pods had.
fn is_stuck(pod: &Value, set: &Value) -> bool {
    let status = &set["status"];
    let known = [&status["updateRevision"], &status["currentRevision"]];
    let mut owners = object::items(pod, "/metadata/ownerReferences").iter();
    owners.any(|it| it["uid"] == object::uid(set))
        && status["observedGeneration"] == set["metadata"]["generation"]
        && set["spec"]["updateStrategy"]["type"] != "OnDelete"
        && object::label(pod, HASH_LABEL).is_some_and(|hash| known.iter().all(|it| *it != hash))
        && !object::is_true(pod, condition::READY)
        && !object::is_deleting(pod)
}
