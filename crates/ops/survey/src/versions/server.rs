//! Requests to the hub, to a cluster through it, or to a plain context. A failure becomes a reason with a fix.

use std::time::Duration;

use bytes::Bytes;
use kogge_api::kind;
use kogge_checks::{Object, Unread};
use kogge_client::{Client, encode};
use kogge_model::{Resource, json::text};
use serde_json::Value;

use crate::list::{ASK, Failure, Source};

/// A list with more pages counts as one without an end.
const MOST_PAGES: usize = 5000;

#[derive(Clone, Copy)]
pub struct Server<'a> {
    pub client: &'a Client,
    pub source: Source<'a>,
    /// Empty for all namespaces.
    pub namespace: &'a str,
    pub timeout: Duration,
}

impl Server<'_> {
    /// `right` completes the sentence "You may not", such as `get /metrics`.
    pub async fn text(self, path: &str, right: &str) -> Result<String, Unread> {
        let prefix = match self.source {
            Source::Cluster(name) => format!("/clusters/{}", encode(name)),
            _ => String::new(),
        };
        let path = prefix + path;
        match tokio::time::timeout(self.timeout, self.client.raw(&path)).await {
            Ok(Ok(body)) => Ok(body),
            Err(_) => Err(self.unread(&Failure::Timeout(self.timeout))),
            Ok(Err(it)) if !it.is_forbidden() => {
                Err(self.unread(&Failure::Unavailable(it.fault.to_string())))
            }
            Ok(Err(it)) if it.fault.to_string().contains("clusters/proxy") => {
                Err(self.unread(&Failure::NoProxy))
            }
            Ok(Err(_)) => Err(self.denial(&path, right).await),
        }
    }

    /// A client's error lacks the cause of a denial, so this asks again.
    async fn denial(self, path: &str, right: &str) -> Unread {
        let failure = async {
            let request = http::Request::get(path).body(Bytes::new()).ok();
            let request = request.filter(|_| matches!(self.source, Source::Cluster(_)))?;
            let body = self.client.forward(request).await.ok()?.into_body();
            Failure::of_read_only(&serde_json::from_slice(&body.collect_bytes().await.ok()?).ok()?)
        };
        let place = match (tokio::time::timeout(self.timeout, failure).await, self.source) {
            (Ok(Some(Failure::OutsideRole(fix))), _) => {
                let reason = format!("On the cluster, kogge's read-only role may not {right}.");
                return Unread { reason, fix };
            }
            (Ok(Some(_)), _) | (_, Source::Hub) => "hub",
            _ => "cluster",
        };
        Unread { reason: format!("You may not {right} on the {place}."), fix: ASK.to_owned() }
    }

    pub async fn json(self, path: &str, right: &str) -> Result<Value, Unread> {
        let value = serde_json::from_str(&self.text(path, right).await?).ok();
        value
            .filter(Value::is_object)
            .ok_or_else(|| self.invalid("the response is not a JSON object"))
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
                _ => return Err(self.invalid("the response is not a list of objects")),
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
        Err(self.invalid("the list has no last page"))
    }

    /// The kind appears only in the text of a denial, which [`Self::text`] writes itself.
    fn unread(self, failure: &Failure) -> Unread {
        let mut unread = failure.unread(kind::CLUSTER);
        if let (Source::Direct, Some(fix)) = (self.source, failure.direct_fix()) {
            fix.clone_into(&mut unread.fix);
        }
        unread
    }

    fn invalid(self, why: &str) -> Unread {
        self.unread(&Failure::Unavailable(why.to_owned()))
    }
}
