//! The object of a page, and the parts that its kind has.

use std::sync::Arc;

use http::StatusCode;
use kogge_api::{
    flux::{Instance, LIVE_HEALTH},
    kind,
};
use kogge_model::{
    ObjectKey, Resource, command, object, shell::Command, well_known::CLUSTER_LABEL,
};
use maud::{Markup, html};
use serde_json::Value;

use crate::{
    actions::{self, Action},
    data::{Query, Rights, Row as _, Rows, Visit, shell},
    kinds, link,
    pages::{git, rollouts},
    problem::{Optional as _, Problem, Result},
    rows::{Binding, GitObject, Node, Pod, Rollout, Share, Status, Template, workload},
    text::{self, matches},
    ui::Section,
};

pub(super) struct Subject {
    pub key: ObjectKey,
    pub object: Value,
    /// Empty for an object of the hub.
    pub cluster: String,
    /// The cluster from whose own API the object comes. Empty if the hub has answered.
    pub proxy: String,
    pub binding: Option<Arc<Binding>>,
    pub sees_bindings: bool,
}

impl Subject {
    pub async fn read(visit: &Visit, mut key: ObjectKey) -> Result<Self> {
        let on = link::checked_name("on", visit.param("on"))?;
        let right = format!("{on}/proxy");
        let may_proxy = visit.rights("").await?.allow("get", &kind::CLUSTER.resource(), &right);
        let proxy = if may_proxy { on } else { "" };
        let mut object = match on {
            "" => visit.get(&key).await?,
            _ if may_proxy => visit.get_on(on, &key).await?,
            _ => {
                key.name = Instance::name_on_hub(&key.name, on);
                visit.get(&key).await.map_err(without_proxy)?
            }
        };
        // The kind decides which fields are secret, so it must not depend on a cluster's response.
        let fields = object
            .as_object_mut()
            .ok_or_else(|| Problem::unavailable("the response is not an object"))?;
        fields.insert("kind".into(), key.kind.as_str().into());
        let viewed = object::label(&object, CLUSTER_LABEL)
            .filter(|it| key.name.ends_with(&format!(".{it}")));
        let cluster = viewed.unwrap_or(proxy).to_owned();
        let binding =
            if cluster.is_empty() { Binding::find(visit, &key).await.optional()? } else { None };
        Ok(Self {
            key,
            object,
            cluster,
            proxy: proxy.to_owned(),
            sees_bindings: binding.is_some(),
            binding: binding.flatten(),
        })
    }

    pub fn is_workload(&self) -> bool {
        self.cluster.is_empty() && kinds::is_workload(&self.key)
    }

    pub fn is(&self, resource: &Resource) -> bool {
        kinds::is(&self.key, resource)
    }

    pub fn rollout(&self) -> Option<Rollout> {
        (self.cluster.is_empty() && kinds::is_rollout(&self.key)).then(|| Rollout::of(&self.object))
    }

    fn is_synced(&self) -> bool {
        self.cluster.is_empty() && kinds::is_synced(&self.key)
    }

    pub fn section(&self) -> Option<Section> {
        let sections = [
            (Section::WORKLOADS, kinds::is_workload(&self.key)),
            (Section::APPLICATIONS, self.is_synced() || self.rollout().is_some()),
            (Section::NODES, self.is(&Resource::nodes()) || kind::AUTOSCALER.matches(&self.key)),
            (Section::FLEET, kind::CLUSTER.matches(&self.key)),
        ];
        sections.into_iter().find(|(_, applies)| *applies).map(|(section, _)| section)
    }

    /// Returns the tabs that the kind has and the user may see.
    pub fn tabs(&self, rights: &Rights) -> Vec<&'static str> {
        let pods = Resource::pods();
        let on_fleet = self.proxy.is_empty();
        let has_pods = on_fleet && rights.allow("list", &pods, "");
        let has_logs = if self.is_workload() { has_pods } else { on_fleet && self.is(&pods) };
        let sees_live =
            self.is_workload() || rights.allow("get", &kind::CLUSTER.resource(), "/proxy");
        let tabs = [
            ("Overview", true),
            ("Pods", has_pods && (self.is_workload() || self.is(&Resource::nodes()))),
            ("Difference", self.binding.is_some() && sees_live && !self.is(&Resource::secrets())),
            ("Events", rights.allow("list", &Resource::events(), "")),
            ("Logs", has_logs && rights.allow("get", &pods, "/log")),
            (
                "Shell",
                on_fleet
                    && !self.cluster.is_empty()
                    && self.is(&pods)
                    && shell::is_allowed(rights, &self.key),
            ),
            ("YAML", true),
        ];
        tabs.into_iter().filter(|(_, is_shown)| *is_shown).map(|(tab, _)| tab).collect()
    }

    pub fn status(&self) -> Option<Status> {
        match self.key.kind.as_str() {
            _ if self.is_synced() => Some(GitObject::of(&self.object).status),
            _ if object::annotation(&self.object, LIVE_HEALTH).is_some()
                && !self.cluster.is_empty() =>
            {
                kogge_why::instances::of_viewed(&self.object).map(|it| it.state.into())
            }
            "Pod" => Some(Pod::of(&self.object).status),
            "Node" if self.key.group.is_empty() => Some(Node::of(&self.object).status),
            _ => kinds::is_workload(&self.key).then(|| Template::of(&self.object).state.into()),
        }
    }

    pub async fn buttons(&self, visit: &Visit) -> Result<Markup> {
        if self.is_synced() {
            let buttons = git::buttons(visit, &GitObject::of(&self.object)).await?;
            return Ok(html! { (buttons) (git::application_button(&self.object)) });
        }
        if let Some(rollout) = self.rollout() {
            return rollouts::buttons(visit, &rollout).await;
        }
        let offered = [Action::Scale, Action::Restart, Action::RollBack, Action::Move];
        actions::buttons(visit, &self.key, if self.is_workload() { &offered } else { &[] }).await
    }

    /// Returns the shares on the clusters of the filter, those with a problem first.
    pub fn shares(&self, visit: &Visit) -> Vec<&Share> {
        let shares = self.binding.iter().flat_map(|it| it.ranked());
        shares.filter(|it| matches(visit.param("cluster"), it.cluster())).collect()
    }

    /// Returns the pods of a workload on the clusters of the filter, or the pods of a node.
    pub async fn pods(&self, visit: &Visit) -> Result<Rows<Pod>> {
        let query = Query::all(Resource::pods()).namespace(&self.key.namespace);
        if self.is(&Resource::nodes()) {
            return visit.list(query.field("spec.nodeName", &self.key.name)).await;
        }
        let query = query.labels(CLUSTER_LABEL).labels(&workload::pod_selector(&self.object));
        let mut pods: Rows<Pod> = visit.list(query).await?;
        pods.retain(|it| it.belongs_to(&self.key) && matches(visit.param("cluster"), &it.cluster));
        Ok(pods)
    }

    /// Returns a command that lists [`Self::pods`].
    pub fn get_pods(&self, output: &str) -> Command {
        let scope = text::scope(&self.key.namespace);
        let name = &self.key.name;
        let selection = match workload::pod_selector(&self.object).as_str() {
            _ if self.is(&Resource::nodes()) => command!("--field-selector spec.nodeName={}", name),
            "" => command!("-l {} | grep -Fe {}", CLUSTER_LABEL, name),
            selector => command!("-l {}", selector),
        };
        command!("kubectl get pods {} -o {} {}", scope, output, selection)
    }

    pub fn kubectl(&self, verb: &str) -> String {
        let verb = Command::of(verb.split(' '));
        match self.proxy.as_str() {
            "" => command!("kubectl {} {}", verb, self.key).into(),
            on => command!("kubectl --context={} {} {}", on, verb, self.key).into(),
        }
    }
}

/// The hub shows only some kinds of a cluster as `NAME.CLUSTER`, so a missing object may still exist.
fn without_proxy(mut problem: Problem) -> Problem {
    if problem.status == StatusCode::NOT_FOUND {
        problem.message +=
            ". The cluster may still have it, but your roles do not allow clusters/proxy";
    }
    problem
}
