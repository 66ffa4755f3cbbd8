//! The resources of an API server, with their verbs and short names, and the APIs that are broken.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use kogge_backup::ApiResource;
use kogge_model::{
    Resource,
    object::{items, name, text},
};
use serde_json::Value;

use super::{Api, Call, parse};
use crate::error::Error;

/// Servers before Kubernetes 1.27 answer in the last format, which needs a request for each group.
const FORMATS: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
    application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json";

/// Velero saves a resource only if it has these verbs.
const VERBS: [&str; 4] = ["list", "create", "get", "delete"];

#[derive(Clone, Debug, Default)]
pub struct Discovery {
    /// All versions of each resource that can be saved. The preferred one is first.
    served: Vec<ApiResource>,
    pub broken: Vec<BrokenApi>,
}

/// A version of an aggregated API that does not answer.
#[derive(Clone, Debug)]
pub struct BrokenApi {
    pub group: String,
    pub version: String,
    pub cause: String,
}

impl Discovery {
    pub async fn read(api: &Api) -> Result<Self, Error> {
        let mut found = Self::default();
        for root in ["/api", "/apis"] {
            let call = Call { accept: FORMATS, ..Call::new(Method::GET, root, None) };
            let document = parse(api.send(call).await?).map_err(|refusal| match refusal {
                refusal if refusal.is_denied() => Error::Denied { reason: refusal.message },
                refusal => Error::Discovery { reason: refusal.message },
            })?;
            if document["kind"] == "APIGroupDiscoveryList" {
                found.add_aggregated(&document);
            } else {
                found.add_plain(api, &document).await?;
            }
        }
        Ok(found)
    }

    /// Returns each resource in its preferred version, in the server's order.
    pub fn preferred(&self) -> Vec<ApiResource> {
        let mut seen = BTreeSet::new();
        self.served.iter().filter(|it| seen.insert(it.id())).cloned().collect()
    }

    /// Returns the versions of a resource such as `deployments.apps`, the preferred one first.
    pub fn versions(&self, id: &str) -> Vec<Resource> {
        let (plural, group) = id.split_once('.').unwrap_or((id, ""));
        let versions = self.served.iter().filter(|it| it.plural == plural && it.group == group);
        versions.map(resource).collect()
    }

    fn add_aggregated(&mut self, document: &Value) {
        for group in items(document, "/items") {
            for entry in items(group, "/versions") {
                let group = name(group);
                let version = text(entry, "/version");
                if entry["freshness"] == "Stale" {
                    self.add_broken(group, version, "its server does not answer");
                    continue;
                }
                let rows = items(entry, "/resources").iter().filter(|it| has_verbs(it));
                self.served.extend(rows.map(|row| ApiResource {
                    kind: text(row, "/responseKind/kind").into(),
                    plural: text(row, "/resource").into(),
                    singular: text(row, "/singularResource").into(),
                    namespaced: row["scope"] == "Namespaced",
                    ..in_version(group, version, row)
                }));
            }
        }
    }

    async fn add_plain(&mut self, api: &Api, document: &Value) -> Result<(), Error> {
        let read = |(group, version): (String, String)| async move {
            let root = if group.is_empty() { "/api".into() } else { format!("/apis/{group}") };
            let answer = api.json(&format!("{root}/{version}")).await?;
            Ok::<_, Error>((group, version, answer))
        };
        let answers = stream::iter(plain_versions(document)).map(read);
        let answers: Vec<_> = answers.buffered(api.limits.concurrency).try_collect().await?;
        for (group, version, answer) in answers {
            let list = answer.unwrap_or_else(|refusal| {
                self.add_broken(&group, &version, &refusal.message);
                Value::Null
            });
            let is_saved = |row: &&Value| has_verbs(row) && !text(row, "/name").contains('/');
            self.served.extend(items(&list, "/resources").iter().filter(is_saved).map(|row| {
                ApiResource {
                    kind: text(row, "/kind").into(),
                    plural: text(row, "/name").into(),
                    singular: text(row, "/singularName").into(),
                    namespaced: row["namespaced"] == true,
                    ..in_version(&group, &version, row)
                }
            }));
        }
        Ok(())
    }

    fn add_broken(&mut self, group: &str, version: &str, cause: &str) {
        let broken =
            BrokenApi { group: group.into(), version: version.into(), cause: cause.into() };
        self.broken.push(broken);
    }
}

pub fn resource(listed: &ApiResource) -> Resource {
    Resource::new(&listed.group, &listed.version, &listed.kind, &listed.plural, listed.namespaced)
}

fn has_verbs(row: &Value) -> bool {
    VERBS.iter().all(|verb| items(row, "/verbs").iter().any(|it| it == verb))
}

/// Returns the fields that both formats have in common.
fn in_version(group: &str, version: &str, row: &Value) -> ApiResource {
    let short_names = items(row, "/shortNames").iter().filter_map(Value::as_str);
    ApiResource {
        group: group.into(),
        version: version.into(),
        short_names: short_names.map(str::to_owned).collect(),
        ..ApiResource::default()
    }
}

/// Returns the groups and versions of an APIVersions or an APIGroupList, preferred versions first.
fn plain_versions(document: &Value) -> Vec<(String, String)> {
    let core = items(document, "/versions").iter().filter_map(Value::as_str);
    let mut all: Vec<_> = core.map(|it| (String::new(), it.to_owned())).collect();
    for group in items(document, "/groups") {
        let mut versions: Vec<&str> =
            items(group, "/versions").iter().map(|it| text(it, "/version")).collect();
        versions.sort_by_key(|it| *it != text(group, "/preferredVersion/version"));
        all.extend(versions.iter().map(|it| (text(group, "/name").to_owned(), (*it).to_owned())));
    }
    all
}
