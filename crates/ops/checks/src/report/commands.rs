//! The commands of a finding. A change goes to the place where nothing reverts it, and each command
//! takes a route that its reader has.

use kogge_api::{
    flux::{Kustomization, SourceRef},
    kind::KUSTOMIZATION,
};
use kogge_model::{ObjectKey, object::pod_template_path, shell, well_known::KUSTOMIZATION_NAME};
use serde_json::{Value, json};

use super::origin::{self, Origin};
use crate::snapshot::{Cluster, Snapshot, Target};
use crate::{
    finding::{Command, Finding, Fix},
    route::Route,
    title,
};

/// A finding with the facts that its commands depend on.
pub(super) struct Site<'a> {
    pub snapshot: &'a Snapshot,
    pub cluster: &'a Cluster,
    pub finding: &'a Finding,
    pub workload: &'a ObjectKey,
    pub origin: &'a Origin,
    /// The Kustomization of `origin`.
    pub owner: Option<&'a Kustomization>,
}

impl Site<'_> {
    pub fn show(&self) -> Option<String> {
        let default = || Command::on("get", &self.finding.object, &["-o", "yaml"]);
        self.line(&self.finding.show.clone().unwrap_or_else(default))
    }

    /// Returns the advice, and the command if there is one.
    pub fn fix(&self) -> (String, Option<String>) {
        let (note, command) = match &self.finding.fix {
            Fix::Advice => (String::new(), None),
            Fix::Run(command) => self.here(command),
            // The workload creates a deleted pod again, so the command must not name the workload.
            Fix::Delete if self.finding.object != *self.workload => {
                self.here(&Command::on("delete", &self.finding.object, &[]))
            }
            _ => self.change(),
        };
        (format!("{} {note}", self.finding.advice).trim().to_owned(), command)
    }

    /// Returns the command, or else a note for a reader who cannot run it.
    fn here(&self, command: &Command) -> (String, Option<String>) {
        match (self.line(command), self.cluster_of(command)) {
            (None, Some(cluster)) => {
                let line = command.with_flag(&shell::Command::default());
                (format!("An admin of cluster {cluster} can run there: {line}"), None)
            }
            (line, _) => (String::new(), line),
        }
    }

    /// `None` for a command that runs on the hub.
    fn cluster_of<'c>(&'c self, command: &'c Command) -> Option<&'c str> {
        let own = (self.cluster.target == Target::Cluster).then_some(self.cluster.name.as_str());
        command.cluster().or(own)
    }

    fn line(&self, command: &Command) -> Option<String> {
        let Some(cluster) = self.cluster_of(command) else {
            let has_server = self.cluster.target == Target::Hub;
            return (has_server || matches!(command, Command::Line(_)))
                .then(|| command.in_context(None));
        };
        let found = self.snapshot.clusters.iter().find(|it| it.name == cluster);
        let route = found.map(|it| it.route.clone()).unwrap_or_default();
        let is_of_instance = route == Route::View
            && matches!(command, Command::On(on)
                if origin::instance_with(self.snapshot, cluster, &on.object).is_some());
        route.line(command, cluster, is_of_instance)
    }

    fn change(&self) -> (String, Option<String>) {
        let patch = self.patch().map(|it| it.to_string());
        let command = match (&self.finding.fix, &patch) {
            (Fix::Delete, _) => Command::on("delete", self.workload, &[]),
            (_, Some(patch)) => Command::on("patch", self.workload, &["-p", patch]),
            (_, None) => Command::on("edit", self.workload, &[]),
        };
        let patch = patch.map(|it| format!("The patch is {it}")).unwrap_or_default();
        match self.origin {
            Origin::Manifest => (patch, None),
            Origin::Flux { owner, .. } => (format!("{} {patch}", self.source(owner)), None),
            _ if self.is_immutable() => {
                let kind = &self.workload.kind;
                (
                    format!("Create the {kind} again, since its pods cannot be changed. {patch}"),
                    None,
                )
            }
            Origin::Hub if self.cluster.own_context().is_some() => {
                (format!("Change its manifest, since kogge reverts changes here. {patch}"), None)
            }
            Origin::Hub if self.cluster.target == Target::Cluster => {
                let note = if self.finding.fix == Fix::Delete {
                    "kogge restores it on a cluster. Deleting it on the hub deletes it from all clusters."
                } else {
                    "Change it on the hub, since kogge reverts changes on a cluster."
                };
                (note.to_owned(), Some(command.in_context(None)))
            }
            Origin::Hub | Origin::Cluster => self.here(&command),
        }
    }

    fn is_immutable(&self) -> bool {
        matches!(self.finding.fix, Fix::PodSpec(_)) && matches!(&*self.workload.kind, "Pod" | "Job")
    }

    /// Returns the patch for the workload.
    fn patch(&self) -> Option<Value> {
        let object = &self.finding.object;
        let template = match &self.finding.fix {
            Fix::Patch(patch) if object == self.workload => return Some(patch.clone()),
            Fix::Patch(patch) if object.kind == "Pod" => patch.clone(),
            Fix::PodSpec(spec) => json!({"spec": spec}),
            _ => return None,
        };
        let path = pod_template_path(&self.workload.group, &self.workload.kind)?;
        Some(path.iter().rev().fold(template, |inner, field| json!({*field: inner})))
    }

    fn source(&self, owner: &ObjectKey) -> String {
        let is_release = owner.kind != KUSTOMIZATION.name;
        let stored = self.snapshot.hub.as_ref().and_then(|hub| hub.find(owner));
        let owner = title(owner);
        if is_release {
            let is_in_git = stored.is_some_and(|it| it.label(KUSTOMIZATION_NAME).is_some());
            let change = if is_in_git { "In Git, change" } else { "Change" };
            return format!("{change} the chart or the values of {owner}, which installs it.");
        }
        let Some(spec) = self.owner.map(|it| &it.spec) else {
            return format!("Change it in Git, since {owner} applies it.");
        };
        let path = if spec.path.is_empty() { "./" } else { &spec.path };
        let SourceRef { kind, name, .. } = &spec.source_ref;
        format!("Change it in {path} of {kind} {name}, since {owner} applies it.")
    }
}
