//! Objects in the columns that `kubectl get` prints, for Browse and the page of policies.

use futures::future::try_join_all;
use http::{Request, header::ACCEPT};
use kogge_api::kind;
use kogge_client::encode;
use kogge_model::{
    ObjectKey, Resource, command,
    object::{self, items, text},
};
use maud::{Markup, html};
use serde_json::Value;

use crate::{
    data::{Visit, api},
    link,
    problem::{Optional as _, Result},
    text::{contains_all, shorten, without_credentials},
    ui::{Page, Paged, Section, form, parts},
};

/// The number of objects that a table reads.
const MAX_OBJECTS: usize = 2000;

pub async fn policies(visit: &Visit) -> Result<Page> {
    let policy = |name: &str, namespaced| {
        let plural = format!("{}ies", name.to_lowercase().trim_end_matches('y'));
        Resource { kind: name.to_owned(), plural, namespaced, ..kind::POLICY.resource() }
    };
    let kinds = [
        kind::POLICY.resource(),
        kind::CLUSTER_POLICY.resource(),
        policy("OverridePolicy", true),
        policy("ClusterOverridePolicy", false),
        policy("ClusterTaintPolicy", false),
    ];
    let lead = html! { "Policies choose the clusters of objects, and their differences there" };
    let sees_all = visit.rights("").await?.allow("list", &kind::CLUSTER_POLICY.resource(), "");
    let command = if sees_all {
        command!("kubectl get pp,cpp,op,cop,clustertaintpolicies -A")
    } else {
        command!("kubectl get pp {}", super::scope(visit, kind::POLICY).await?)
    };
    Ok(Page { lead, ..Page::of_section(Section::POLICIES, command, tables(visit, &kinds).await?) })
}

async fn tables(visit: &Visit, kinds: &[Resource]) -> Result<Markup> {
    let of_kind = async |resource: &Resource| {
        let listing =
            Listing { resource, cluster: "", namespaces: visit.namespaces(resource).await? };
        Ok::<_, crate::problem::Problem>(listing.card(visit).await.optional()?.flatten())
    };
    let mut cards = Vec::new();
    for it in kinds {
        cards.extend(of_kind(it).await?);
    }
    Ok(html! {
        (form::filter(visit, &[], form::text(visit, "q", "Name or value")))
        @for it in &cards { (it) }
        @if cards.is_empty() { (parts::card(&kinds[0].kind, "", parts::empty("None is visible.", ""))) }
    })
}

/// The objects of one kind.
pub struct Listing<'a> {
    pub resource: &'a Resource,
    /// Empty for the hub.
    pub cluster: &'a str,
    /// An empty name stands for all.
    pub namespaces: Vec<String>,
}

impl Listing<'_> {
    /// `None` if no object has the words of the filter.
    pub async fn card(&self, visit: &Visit) -> Result<Option<Markup>> {
        let tables = try_join_all(self.namespaces.iter().map(|it| self.read(visit, it))).await?;
        let columns = tables.first().map_or(&[][..], |it| items(it, "/columnDefinitions"));
        let shown: Vec<usize> = (0..columns.len())
            .filter(|at| {
                object::count(&columns[*at], "/priority") == 0 && columns[*at]["name"] != "Name"
            })
            .collect();
        let row = |row: &Value| {
            let Resource { group, kind, .. } = self.resource;
            let object = &row["object"];
            let cells: Vec<String> = shown.iter().map(|it| cell(&row["cells"][*it])).collect();
            (ObjectKey::new(group, kind, object::namespace(object), object::name(object)), cells)
        };
        let mut rows: Vec<_> = tables.iter().flat_map(|it| items(it, "/rows")).map(row).collect();
        rows.retain(|(key, cells)| {
            let texts: Vec<&str> =
                [&key.name, &key.namespace].into_iter().chain(cells).map(String::as_str).collect();
            contains_all(visit.param("q"), &texts)
        });
        let is_cut = tables.iter().any(|it| !text(it, "/metadata/continue").is_empty());
        let page = Paged::of(&visit.params, &self.resource.plural, &rows, 50);
        let body = html! {
            @for (key, cells) in page.items {
                tr {
                    td {
                        a href=(if self.cluster.is_empty() { link::to(key) } else { link::on_cluster(key, self.cluster) }) { (key.name) }
                        small { (key.namespace) }
                    }
                    @for it in cells { td.message[it.len() > 40] { (it) } }
                }
            }
        };
        let headings =
            ["Name"].into_iter().chain(shown.iter().map(|it| text(&columns[*it], "/name")));
        let body = html! {
            (parts::table(headings, body))
            @if is_cut { footer { "Only the first " (MAX_OBJECTS) " objects were read. Choose a namespace or a cluster." } }
        };
        Ok((is_cut || !rows.is_empty()).then(|| parts::card(&self.resource.kind, &page, body)))
    }

    async fn read(&self, visit: &Visit, namespace: &str) -> Result<Value> {
        let path = format!("{}?limit={MAX_OBJECTS}", self.resource.path(&encode(namespace), None));
        let request = Request::get(path).header(ACCEPT, api::TABLE);
        Ok(api::send(&visit.client_of(self.cluster), request, &Value::Null).await?.into_body())
    }
}

/// The text of a cell of a Table.
pub fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) if text == "<none>" => String::new(),
        Value::String(text) => shorten(&without_credentials(text), 600),
        other => other.to_string(),
    }
}
