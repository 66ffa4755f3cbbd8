//! The commands of a finding. A change goes to the place where nothing reverts it.

use kogge_api::{
    flux::{Kustomization, SourceRef},
    kind::KUSTOMIZATION,
};
use kogge_model::{ObjectKey, object::pod_template_path};
use serde_json::{Value, json};

use super::origin::Origin;
use crate::snapshot::{Cluster, Target};
use crate::{
    finding::{Command, Finding, Fix},
    title,
};

/// A finding with the facts that its commands depend on.
pub(super) struct Site<'a> {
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
        line(&self.finding.show.clone().unwrap_or_else(default), self.cluster.target, self.cluster)
    }

    /// Returns the advice, and the command if there is one.
    pub fn fix(&self) -> (String, Option<String>) {
        let (note, command) = match &self.finding.fix {
            Fix::Advice => (String::new(), None),
            Fix::Run(command) => (String::new(), self.here(command)),
            // The workload creates a deleted pod again, so the command must not name the workload.
            Fix::Delete if self.finding.object != *self.workload => {
                (String::new(), self.here(&Command::on("delete", &self.finding.object, &[])))
            }
            _ => self.change(),
        };
        (format!("{} {note}", self.finding.advice).trim().to_owned(), command)
    }

    fn here(&self, command: &Command) -> Option<String> {
        line(command, self.cluster.target, self.cluster)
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
            Origin::Hub if self.cluster.target == Target::Cluster => {
                let note = if self.finding.fix == Fix::Delete {
                    "kogge restores it on a cluster. Deleting it on the hub deletes it from all clusters."
                } else {
                    "Change it on the hub, since kogge reverts changes on a cluster."
                };
                (note.to_owned(), line(&command, Target::Hub, self.cluster))
            }
            Origin::Hub | Origin::Cluster => (String::new(), self.here(&command)),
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
        let owner = title(owner);
        if is_release {
            return format!("Change the chart or the values of {owner}, which installs it.");
        }
        let Some(spec) = self.owner.map(|it| &it.spec) else {
            return format!("Change it in Git, since {owner} applies it.");
        };
        let path = if spec.path.is_empty() { "./" } else { &spec.path };
        let SourceRef { kind, name, .. } = &spec.source_ref;
        format!("Change it in {path} of {kind} {name}, since {owner} applies it.")
    }
}

/// Returns a command line with the context that `kogge kubeconfig` writes for the cluster.
fn line(command: &Command, target: Target, cluster: &Cluster) -> Option<String> {
    match (command, target) {
        (Command::Kubectl(_), Target::Manifests) => None,
        (_, Target::Cluster) => Some(command.in_context(Some(&cluster.name))),
        (_, Target::Hub | Target::Manifests) => Some(command.in_context(None)),
    }
}
