//! Requests to the hub, or to a cluster through it. A failure becomes a reason with a fix.

use std::time::Duration;

use kogge_api::kind;
use kogge_checks::{Object, Unread};
use kogge_client::{Client, encode};
use kogge_model::{Resource, json::text};
use serde_json::Value;

use crate::list::{ASK, Failure};

/// A list with more pages counts as one without an end.
const MOST_PAGES: usize = 5000;

#[derive(Clone, Copy)]
pub struct Server<'a> {
    pub hub: &'a Client,
    /// `None` for the hub itself.
    pub cluster: Option<&'a str>,
    /// Empty for all namespaces.
    pub namespace: &'a str,
    pub timeout: Duration,
}

impl Server<'_> {
    /// `right` completes the sentence "You may not", such as `get /metrics`.
    pub async fn text(self, path: &str, right: &str) -> Result<String, Unread> {
        let prefix = self.cluster.map(|it| format!("/clusters/{}", encode(it))).unwrap_or_default();
        match tokio::time::timeout(self.timeout, self.hub.raw(&(prefix + path))).await {
            Ok(Ok(body)) => Ok(body),
            Err(_) => Err(unread(&Failure::Timeout(self.timeout))),
            Ok(Err(it)) if !it.is_forbidden() => {
                Err(unread(&Failure::Unavailable(it.fault.to_string())))
            }
            Ok(Err(it)) if it.fault.to_string().contains("clusters/proxy") => {
                Err(unread(&Failure::NoProxy))
            }
            Ok(Err(_)) => {
                let place = if self.cluster.is_some() { "cluster" } else { "hub" };
                let reason = format!("You may not {right} on the {place}.");
                Err(Unread { reason, fix: ASK.to_owned() })
            }
        }
    }

    pub async fn json(self, path: &str, right: &str) -> Result<Value, Unread> {
        let value = serde_json::from_str(&self.text(path, right).await?).ok();
        value.filter(Value::is_object).ok_or_else(|| invalid("the response is not a JSON object"))
    }

    /// Passes each object of a list to `visit`, and keeps none.
    pub async fn each(
        self,
        resource: &Resource,
        query: &str,
        mut visit: impl FnMut(&Object),
    ) -> Result<(), Unread> {
        let name = format!("{}.{}", resource.plural, resource.group);
        let right = format!("list {}", name.trim_end_matches('.'));
        let first = format!("{}?{query}", resource.path(&encode(self.namespace), None));
        let mut path = first.clone();
        for _ in 0..MOST_PAGES {
            let mut page = self.json(&path, &right).await?;
            let items = match page.get_mut("items").map(Value::take) {
                Some(Value::Array(items)) => items,
                Some(Value::Null) => Vec::new(),
                _ => return Err(invalid("the response is not a list of objects")),
            };
            for mut item in items.into_iter().filter(Value::is_object) {
                // Kubernetes leaves the kind out of list items.
                item["apiVersion"] = resource.api_version().into();
                item["kind"] = resource.kind.as_str().into();
                visit(&item.into());
            }
            match text(&page["metadata"]["continue"]) {
                "" => return Ok(()),
                token => path = format!("{first}&continue={}", encode(token)),
            }
        }
        Err(invalid("the list has no last page"))
    }
}

/// The kind appears only in the text of a denial, which [`Server::text`] writes itself.
fn unread(failure: &Failure) -> Unread {
    failure.unread(kind::CLUSTER)
}

fn invalid(why: &str) -> Unread {
    unread(&Failure::Unavailable(why.to_owned()))
}
