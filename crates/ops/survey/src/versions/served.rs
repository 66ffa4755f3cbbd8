//! Finds the kinds that a server serves in a deprecated version.
//!
//! It uses the discovery of each group, since servers before 1.30 lack the aggregated one.

use std::collections::BTreeMap;

use kogge_checks::{Unread, versions::Apis};
use kogge_client::encode;
use kogge_model::{
    Resource,
    json::{items, text},
};

use super::server::Server;

const RIGHT: &str = "discover APIs";

/// Returns each such kind once, in a version that is not deprecated if the server has one. A list
/// in a deprecated version would itself appear in the server's metric.
pub async fn with_retired_version(
    server: Server<'_>,
    apis: &Apis,
) -> Result<Vec<Resource>, Unread> {
    let mut kinds = BTreeMap::<_, Vec<Resource>>::new();
    for (group, versions) in groups(server).await? {
        let has_retired = |version: &String| {
            let name = format!("{group}/{version}");
            apis.retired().any(|it| it.api_version == name.trim_start_matches('/'))
        };
        if !versions.iter().any(has_retired) {
            continue;
        }
        for version in &versions {
            for it in resources(server, &group, version).await? {
                kinds.entry((it.group.clone(), it.kind.clone())).or_default().push(it);
            }
        }
    }
    let is_retired = |it: &Resource| apis.find_retired(&it.api_version(), &it.kind).is_some();
    let affected = kinds.into_values().filter(|it| it.iter().any(is_retired));
    Ok(affected.filter_map(|it| it.into_iter().min_by_key(is_retired)).collect())
}

/// The groups with their versions, the preferred one first.
async fn groups(server: Server<'_>) -> Result<Vec<(String, Vec<String>)>, Unread> {
    let list = server.json("/apis", RIGHT).await?;
    let named = items(&list["groups"]).iter().map(|group| {
        let versions = items(&group["versions"]).iter().map(|it| text(&it["version"]).to_owned());
        (text(&group["name"]).to_owned(), versions.collect())
    });
    Ok(named.chain([(String::new(), vec!["v1".to_owned()])]).collect())
}

async fn resources(
    server: Server<'_>,
    group: &str,
    version: &str,
) -> Result<Vec<Resource>, Unread> {
    let version = &encode(version);
    let root = if group.is_empty() { "/api".to_owned() } else { format!("/apis/{group}") };
    let list = server.json(&format!("{root}/{version}"), RIGHT).await?;
    let all = items(&list["resources"]).iter();
    let listed = all.filter(|it| items(&it["verbs"]).iter().any(|verb| verb == "list"));
    let resources = listed.map(|resource| {
        let plural = encode(text(&resource["name"]));
        Resource::new(
            group,
            version,
            text(&resource["kind"]),
            &plural,
            resource["namespaced"] == true,
        )
    });
    Ok(resources.collect())
}
