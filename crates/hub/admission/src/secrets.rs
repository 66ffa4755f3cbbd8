//! Checks the Secrets that Clusters and Federations name.
//!
//! The hub sends such a Secret to the server that the same object names. So a user may name a
//! Secret only with the right to read it.

use kogge_api::{
    LocalReference,
    fleet::{Cluster, ClusterSpec, Federation},
    kind::CLUSTER,
};
use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, User, status::Failure};
use kogge_members::cluster;
use kogge_model::ObjectKey;
use kogge_state::context::Context;
use serde_json::Value;

/// A Secret and the server that would get it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Use {
    secret: ObjectKey,
    server: String,
    insecure: bool,
}

impl Use {
    fn new(secret: &LocalReference, server: &str, insecure: bool) -> Self {
        Self { secret: cluster::secret_key(secret), server: server.to_owned(), insecure }
    }
}

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let user = &request.user;
    // The hub's own controllers belong to `system:masters`.
    if request.operation == Operation::Delete || user.is_master() {
        return Ok(());
    }
    let kind = request.resource.kind.as_str();
    let uses = match (request.resource.group.as_str(), kind) {
        (group, "Cluster") if group == CLUSTER.group => of_cluster,
        ("federation.k8s.io", "Federation") => of_federation,
        _ => return Ok(()),
    };
    let known = uses(&request.old);
    let mut new = uses(&request.object).into_iter().filter(|it| !known.contains(it));
    let Some(Use { secret, .. }) = new.find(|it| !may_read(hub, user, &it.secret)) else {
        return Ok(());
    };
    let place = format!("{}/{}", secret.namespace, secret.name);
    let message = format!(
        "the hub would send Secret {place} to the server of this {kind}, but {} may not read it",
        user.name
    );
    Err(Failure::forbidden(message))
}

fn may_read(hub: &Context, user: &User, secret: &ObjectKey) -> bool {
    hub.server.allows(user, &RequestInfo::of_object("get", "secrets", secret))
}

fn of_cluster(object: &Value) -> Vec<Use> {
    let cluster = serde_json::from_value::<Cluster>(object.clone()).unwrap_or_default();
    let ClusterSpec { secret_ref, impersonator_secret_ref, .. } = &cluster.spec;
    let server = &cluster.spec.api_endpoint;
    let insecure = cluster.spec.insecure_skip_tls_verification;
    let named = [secret_ref, impersonator_secret_ref].into_iter().flatten();
    named.map(|it| Use::new(it, server, insecure)).collect()
}

fn of_federation(object: &Value) -> Vec<Use> {
    let federation = serde_json::from_value::<Federation>(object.clone()).unwrap_or_default();
    let uses = federation.members.iter().filter_map(|member| {
        let secret = member.secret_ref.as_ref()?;
        Some(Use::new(secret, &member.url, member.insecure_skip_tls_verification))
    });
    uses.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_secret_is_found_with_its_server() {
        let cluster = json!({"metadata": {"name": "eu"}, "spec": {"apiEndpoint": "https://a",
            "secretRef": {"name": "x"}, "impersonatorSecretRef": {"namespace": "shop", "name": "y"}}});
        let found = of_cluster(&cluster);
        let names: Vec<String> = found.iter().map(|it| it.secret.to_string()).collect();
        assert_eq!(names, ["secret/x -n kogge-system", "secret/y -n shop"]);
        let mut moved = cluster;
        moved["spec"]["apiEndpoint"] = "https://b".into();
        assert!(of_cluster(&moved).iter().all(|it| !found.contains(it)), "another server");

        let federation = json!({"members": [{"name": "eu", "url": "https://a"},
            {"name": "us", "url": "https://b", "secretRef": {"name": "z"}}]});
        let found = of_federation(&federation);
        assert_eq!(found.len(), 1);
        assert_eq!((found[0].secret.name.as_str(), found[0].server.as_str()), ("z", "https://b"));
    }
}
