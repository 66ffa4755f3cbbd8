//! An object of any kind: of the hub, of the fleet view, or of the cluster in the parameter `on`.
//!
//! A workload has the most tabs. Its overview has `why` and `tree`; `drift`, `events` and `logs` are
//! tabs of their own.

mod drift;
mod events;
mod logs;
mod tree;
mod why;

use std::sync::Arc;

use kogge_client::{
    ObjectKey, Resource,
    object::{self, CLUSTER_LABEL},
};
use maud::{Markup, html};
use serde_json::Value;

use super::git;
use crate::{
    actions::{self, Action},
    data::{Query, Rights, Row as _, Rows, Visit},
    kinds, link,
    problem::{Optional as _, Problem, Result},
    rows::{Binding, GitObject, Node, Pod, Share, Status, Template, workload},
    text::{self, matches, quote},
    ui::{Page, Paged, Section, form, parts, tables, yaml},
};

/// The object of the page.
struct Subject {
    key: ObjectKey,
    object: Value,
    /// Empty for an object of the hub.
    cluster: String,
    binding: Option<Arc<Binding>>,
    sees_bindings: bool,
}

pub async fn page(visit: &Visit, key: ObjectKey) -> Result<Page> {
    let it = Subject::read(visit, key).await?;
    let tabs = it.tabs(visit, &*visit.rights(&it.key.namespace).await?);
    let wanted = visit.param("tab");
    let tab = tabs.iter().find(|it| wanted.is_empty() || it.eq_ignore_ascii_case(wanted));
    let tab = *tab
        .ok_or_else(|| Problem::not_found(format!("tab: it must be one of {}", tabs.join(", "))))?;
    let explanation = Box::pin(why::explain(visit, &it)).await?;
    let (command, content) = match tab {
        "Pods" => (
            format!("kubectl get pods {} -o wide", it.pod_arguments()),
            tables::pods(visit, it.pods(visit).await?),
        ),
        "Difference" => drift::tab(visit, &it).await?,
        "Events" => events::tab(visit, &it).await?,
        "Logs" => logs::tab(visit, &it).await?,
        "YAML" => (it.kubectl(visit, "get -o yaml"), manifest(visit, &it.object)),
        _ => (it.kubectl(visit, "describe"), overview(visit, &it, explanation.as_ref()).await?),
    };
    let body = html! { (tab_bar(visit, &it, &tabs, tab)) (content) };
    Ok(Page {
        section: it.section(),
        trail: html! { @for part in [&it.cluster, &it.key.namespace, &it.key.kind] { span { (part) } } },
        lead: html! { @if let Some(status) = explanation.as_ref().map(why::status).or_else(|| it.status()) { (status) } },
        buttons: it.buttons(visit).await?,
        ..Page::new(&it.key.name, command, body)
    })
}

fn tab_bar(visit: &Visit, it: &Subject, tabs: &[&str], current: &str) -> Markup {
    let [on, cluster] = ["on", "cluster"].map(|it| (it, visit.param(it)));
    html! {
        div.tabs {
            nav aria-label="Tabs" {
                @for tab in tabs {
                    a href=(link::query(&[on, ("tab", &tab.to_lowercase()), cluster])) aria-current=[(*tab == current).then_some("page")] { (tab) }
                }
            }
            @if it.is_workload() && current != "YAML" {
                (form::filter(visit, &["tab", "q", "container"], form::text(visit, "cluster", "Clusters, such as eu-*")))
            }
        }
    }
}

async fn overview(
    visit: &Visit,
    it: &Subject,
    explanation: Option<&kogge_why::Explanation>,
) -> Result<Markup> {
    let links_clusters = visit.rights("").await?.allow("get", &kinds::clusters(), "");
    let pods = if it.is_workload() { it.pods(visit).await.optional()? } else { None };
    let facts = [
        ("Images", workload::images(&it.object).join("\n")),
        ("Node", object::text(&it.object, "/spec/nodeName").to_owned()),
        ("Created", object::text(&it.object, "/metadata/creationTimestamp").to_owned()),
        ("Labels", parts::labels(&it.object)),
    ];
    Ok(html! {
        @if let Some(explanation) = explanation { (why::picture(visit, it, explanation, links_clusters)) }
        @if let Some(pods) = pods { (tree::card(visit, it, &pods, links_clusters)) }
        (parts::card("Details", "", parts::details(&facts)))
        (tables::conditions(visit, &it.object))
    })
}

fn manifest(visit: &Visit, object: &Value) -> Markup {
    let text = yaml::text(object);
    let lines: Vec<&str> = text.lines().collect();
    let page = Paged::of(&visit.params, "lines", &lines, 1200);
    parts::card("YAML", &page, yaml::highlighted(page.items))
}

impl Subject {
    async fn read(visit: &Visit, key: ObjectKey) -> Result<Self> {
        let on = link::checked_name("on", visit.param("on"))?;
        let mut object =
            if on.is_empty() { visit.get(&key).await? } else { visit.get_on(on, &key).await? };
        // The kind decides which fields are secret, so it must not depend on a cluster's response.
        let fields = object
            .as_object_mut()
            .ok_or_else(|| Problem::unavailable("the response is not an object"))?;
        fields.insert("kind".into(), key.kind.as_str().into());
        let viewed = object::label(&object, CLUSTER_LABEL)
            .filter(|it| key.name.ends_with(&format!(".{it}")));
        let cluster = viewed.unwrap_or(on).to_owned();
        let binding =
            if cluster.is_empty() { Binding::find(visit, &key).await.optional()? } else { None };
        Ok(Self {
            key,
            object,
            cluster,
            sees_bindings: binding.is_some(),
            binding: binding.flatten(),
        })
    }

    fn is_workload(&self) -> bool {
        self.cluster.is_empty() && kinds::is_workload(&self.key)
    }

    fn is(&self, resource: &Resource) -> bool {
        kinds::is(&self.key, resource)
    }

    fn is_git(&self) -> bool {
        self.cluster.is_empty()
            && (self.is(&kinds::kustomizations()) || self.is(&kinds::repositories()))
    }

    fn section(&self) -> Option<Section> {
        let sections = [
            (Section::WORKLOADS, kinds::is_workload(&self.key)),
            (Section::GIT, self.is_git()),
            (Section::NODES, self.is(&Resource::nodes()) || self.is(&kinds::autoscalers())),
            (Section::FLEET, self.is(&kinds::clusters())),
        ];
        sections.into_iter().find(|it| it.1).map(|it| it.0)
    }

    /// Returns the tabs that the kind has and the user may see.
    fn tabs(&self, visit: &Visit, rights: &Rights) -> Vec<&'static str> {
        let (pods, on_fleet) = (Resource::pods(), visit.param("on").is_empty());
        let has_pods = on_fleet && rights.allow("list", &pods, "");
        let has_logs = if self.is_workload() { has_pods } else { on_fleet && self.is(&pods) };
        let tabs = [
            ("Overview", true),
            ("Pods", has_pods && (self.is_workload() || self.is(&Resource::nodes()))),
            ("Difference", self.binding.is_some() && !self.is(&Resource::secrets())),
            ("Events", rights.allow("list", &Resource::events(), "")),
            ("Logs", has_logs && rights.allow("get", &pods, "/log")),
            ("YAML", true),
        ];
        tabs.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }

    fn status(&self) -> Option<Status> {
        match self.key.kind.as_str() {
            _ if self.is_git() => Some(GitObject::of(&self.object).status),
            "Pod" => Some(Pod::of(&self.object).status),
            "Node" if self.key.group.is_empty() => Some(Node::of(&self.object).status),
            _ => kinds::is_workload(&self.key).then(|| Template::of(&self.object).state.into()),
        }
    }

    async fn buttons(&self, visit: &Visit) -> Result<Markup> {
        if self.is_git() {
            return git::buttons(visit, &GitObject::of(&self.object)).await;
        }
        let mut offered = Vec::new();
        if self.is_workload() {
            offered.extend([Action::Scale, Action::Restart, Action::RollBack, Action::Move]);
        }
        actions::buttons(visit, &self.key, &offered).await
    }

    /// Returns the copies on the clusters of the filter, those with a problem first.
    fn shares(&self, visit: &Visit) -> Vec<&Share> {
        let shares = self.binding.iter().flat_map(|it| it.ranked());
        shares.filter(|it| matches(visit.param("cluster"), it.cluster())).collect()
    }

    /// Returns the pods of a workload on the clusters of the filter, or the pods of a node.
    async fn pods(&self, visit: &Visit) -> Result<Rows<Pod>> {
        let query = Query::all(Resource::pods()).namespace(&self.key.namespace);
        if self.is(&Resource::nodes()) {
            return visit.list(query.field("spec.nodeName", &self.key.name)).await;
        }
        let query = query.labels(CLUSTER_LABEL).labels(&workload::pod_selector(&self.object));
        let mut pods: Rows<Pod> = visit.list(query).await?;
        pods.retain(|it| it.belongs_to(&self.key) && matches(visit.param("cluster"), &it.cluster));
        Ok(pods)
    }

    fn pod_arguments(&self) -> String {
        let scope = text::scope(&self.key.namespace);
        match workload::pod_selector(&self.object).as_str() {
            _ if self.is(&Resource::nodes()) => {
                format!("-A --field-selector spec.nodeName={}", quote(&self.key.name))
            }
            "" => format!("{scope} -l {CLUSTER_LABEL}"),
            selector => format!("{scope} -l {}", quote(selector)),
        }
    }

    fn kubectl(&self, visit: &Visit, verb: &str) -> String {
        match visit.param("on") {
            "" => format!("kubectl {verb} {}", text::arguments(&self.key)),
            on => format!("kubectl --context={} {verb} {}", quote(on), text::arguments(&self.key)),
        }
    }
}
