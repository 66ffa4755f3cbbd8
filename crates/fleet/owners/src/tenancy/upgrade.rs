//! Records the namespaces that had the hub's rights under a release without tenants.
//!
//! The list is written once, at the first start with an existing store. The administrator removes a
//! namespace from it to switch it over. The annotation [`RECORDED`] is on a Namespace that cannot
//! be deleted, so a deleted list is never written again.

use std::collections::{BTreeMap, BTreeSet};

use kogge_client::{Apply, Client, Error};
use kogge_engine::upgrades::{is_done, mark_done, namespaces};
use kogge_model::{Resource, object, well_known::SYSTEM_NAMESPACE};
use serde_json::{Value, json};

use super::{LIST, is_system, uses_machine};

/// The annotation that marks the list as written, even if it would be empty.
const RECORDED: &str = "kogge.dev/trusted-namespaces";

const FORCED_APPLY: Apply<'_> = Apply { manager: "kogge-hub", force: true, dry_run: false };

/// Writes the list if no release with tenants has run with this store. Must run before users can
/// write to the hub.
pub async fn record(client: &Client) -> Result<(), Error> {
    if is_done(client, RECORDED).await? {
        return Ok(());
    }
    let namespaces = namespaces();
    let all = |group, kind, plural| {
        let resource = Resource::new(group, "v1", kind, plural, true);
        async move { client.list(&resource, "", "").await }
    };
    let kustomizations =
        all("kustomize.toolkit.fluxcd.io", "Kustomization", "kustomizations").await?;
    let repositories = all("source.toolkit.fluxcd.io", "GitRepository", "gitrepositories").await?;
    let trusted = trusted(&kustomizations, &repositories);
    if !trusted.is_empty() {
        let live = client.list(&namespaces, "", "").await?;
        let uids: BTreeMap<&str, &str> = live
            .iter()
            .map(|it| (object::name(it), object::uid(it)))
            .filter(|(name, _)| trusted.contains(*name))
            .collect();
        write(client, &namespaces, &uids).await?;
    }
    mark_done(client, RECORDED).await
}

async fn write(
    client: &Client,
    namespaces: &Resource,
    uids: &BTreeMap<&str, &str>,
) -> Result<(), Error> {
    let system = json!({"apiVersion": "v1", "kind": "Namespace",
        "metadata": {"name": SYSTEM_NAMESPACE}});
    client.apply(namespaces, &system, FORCED_APPLY).await?;
    let about = "In these namespaces, Kustomizations without a serviceAccountName have the hub's \
                 own rights. Remove a namespace to end that.";
    let list = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "data": uids,
        "metadata": {"name": LIST, "namespace": SYSTEM_NAMESPACE,
            "annotations": {"kogge.dev/description": about}},
    });
    let maps = Resource::config_maps();
    client.apply(&maps, &list, FORCED_APPLY).await.map(|_| ())
}

/// Returns the namespaces with Kustomizations, with the sources of Kustomizations, and with
/// GitRepositories that use the hub's machine.
fn trusted(kustomizations: &[Value], repositories: &[Value]) -> BTreeSet<String> {
    let needs_machine = |repository: &&Value| {
        let has_secret = repository.pointer("/spec/secretRef/name").is_some();
        uses_machine(object::text(repository, "/spec/url"), has_secret)
    };
    let sources = kustomizations.iter().map(|it| object::text(it, "/spec/sourceRef/namespace"));
    let all = kustomizations.iter().chain(repositories.iter().filter(needs_machine));
    let all = all.map(object::namespace).chain(sources);
    all.filter(|it| !it.is_empty() && !is_system(it)).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespaces_that_relied_on_the_hub_are_trusted() {
        let kustomization = |namespace: &str| json!({"metadata": {"namespace": namespace}});
        let repository = |namespace: &str, spec: Value| json!({"metadata": {"namespace": namespace}, "spec": spec});
        let found = trusted(
            &[kustomization("shop"), kustomization("shop"), kustomization("kogge-system")],
            &[
                repository("files", json!({"url": "file:///srv/git"})),
                repository("web", json!({"url": "https://example.com/a"})),
                repository("keys", json!({"url": "git@example.com:a"})),
                repository(
                    "own-key",
                    json!({"url": "git@example.com:a", "secretRef": {"name": "key"}}),
                ),
            ],
        );
        assert_eq!(found.into_iter().collect::<Vec<_>>(), ["files", "keys", "shop"]);
    }

    #[test]
    fn namespace_that_holds_only_sources_is_also_trusted() {
        let uses = |namespace: &str| {
            json!({"metadata": {"namespace": "shop"},
            "spec": {"sourceRef": {"kind": "GitRepository", "name": "repo", "namespace": namespace}}})
        };
        let found = trusted(&[uses("sources"), uses("kogge-system"), uses("")], &[]);
        assert_eq!(found.into_iter().collect::<Vec<_>>(), ["shop", "sources"]);
    }
}
