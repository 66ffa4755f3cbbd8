//! The facts about an object that `kubectl get -o wide` prints, and links to its owners and node.

use http::{Request, header::ACCEPT};
use kogge_model::{
    ObjectKey,
    object::{items, text},
};
use maud::{Markup, html};
use serde_json::Value;

use super::Subject;
use crate::{
    data::{Visit, api},
    pages::{lists::cell, trial},
    problem::Result,
    rows::reference,
    ui::parts,
};

pub(super) async fn card(visit: &Visit, subject: &Subject) -> Markup {
    // Without the table, the card still has the labels.
    let table = table(visit, subject).await.unwrap_or_default();
    let names = items(&table, "/columnDefinitions").iter().map(|it| text(it, "/name"));
    let cells = items(&table, "/rows/0/cells").iter().map(cell);
    let mut facts: Vec<_> = names.zip(cells).skip(1).collect();
    facts.push(("Labels", parts::labels(&subject.object)));
    let mut links = Vec::new();
    for key in related(subject).filter(|_| subject.proxy.is_empty()).collect::<Vec<_>>() {
        let link = match visit.trial() {
            Some(_) => Some(trial::link_to_owner(&key)),
            None => visit.link_to(&key).await,
        };
        links.extend(link.map(|link| (key, link)));
    }
    let links = html! {
        @for (key, link) in links {
            a.chip href=(link) {
                small { (key.kind) }
                (key.name)
            }
        }
    };
    parts::card("Details", links, parts::details(&facts))
}

async fn table(visit: &Visit, Subject { key, proxy, .. }: &Subject) -> Result<Value> {
    let path = api::path(&visit.resource(key).await?, &key.namespace, &key.name);
    let client = visit.client_of(proxy);
    Ok(api::send(&client, Request::get(path).header(ACCEPT, api::TABLE), &Value::Null)
        .await?
        .into_body())
}

fn related(subject: &Subject) -> impl Iterator<Item = ObjectKey> {
    let owner = |owner| ObjectKey { namespace: subject.key.namespace.clone(), ..reference(owner) };
    let node =
        subject.object["spec"]["nodeName"].as_str().map(|it| ObjectKey::new("", "Node", "", it));
    items(&subject.object, "/metadata/ownerReferences").iter().take(3).map(owner).chain(node)
}
