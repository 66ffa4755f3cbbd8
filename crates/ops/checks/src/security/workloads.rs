//! Selects the objects whose pods the rules check, so that each fault is reported once.

use kogge_api::Kind;
use kogge_model::{
    json::items,
    well_known::{KUBE_NODE_LEASE, KUBE_PUBLIC, KUBE_SYSTEM},
};
use serde_json::Value;

use super::template::Template;
use crate::finding::{Command, Finding, Fix};
use crate::kinds;
use crate::object::Object;
use crate::snapshot::{Cluster, Target};

/// The kinds that have a pod or a pod template.
pub const KINDS: [Kind; 8] = [
    kinds::DEPLOYMENT,
    kinds::STATEFUL_SET,
    kinds::DAEMON_SET,
    kinds::CRON_JOB,
    kinds::JOB,
    kinds::REPLICA_SET,
    kinds::REPLICATION_CONTROLLER,
    kinds::POD,
];

/// Whether Kubernetes or its distribution fills the namespace, so that users cannot fix its objects.
pub fn is_system(namespace: &str) -> bool {
    [KUBE_SYSTEM, KUBE_PUBLIC, KUBE_NODE_LEASE].contains(&namespace)
        || ["openshift-", "gke-"].iter().any(|it| namespace.starts_with(it))
}

/// An object with a pod or a pod template.
#[derive(Clone, Copy)]
pub struct Workload<'a> {
    pub object: &'a Object,
    pub template: Template<'a>,
    /// The outermost workload that controls this one, such as a pod's Deployment.
    pub owner: Option<&'a Object>,
    /// The object itself, and for a pod with an owner also the pods that are alike.
    replicas: &'a [Object],
    is_live: bool,
}

/// The workloads and pods that run or can run. It omits the ReplicaSets and Jobs of other workloads.
///
/// One pod with an owner stands for its replicas. See [`Workload::for_replicas`].
pub fn with_pods(cluster: &Cluster) -> impl Iterator<Item = Workload<'_>> {
    let alike = cluster.lists().flat_map(|it| it.chunk_by(Object::is_like));
    alike.filter(|it| it[0].has_pod()).flat_map(move |alike| {
        let owner = owner_of(cluster, &alike[0]);
        let is_listed = owner.is_none() || alike[0].is(kinds::POD);
        let group_size = if owner.is_some() { alike.len() } else { 1 };
        let groups = alike.chunks(group_size).filter(move |_| is_listed);
        groups.filter_map(move |replicas| {
            let object = &replicas[0];
            let template = Template::of(object).filter(|_| !has_ended(object))?;
            let is_live = cluster.target != Target::Manifests;
            Some(Workload { object, template, owner, replicas, is_live })
        })
    })
}

/// The workload whose template an object copies, such as the Deployment of a pod.
fn owner_of<'a>(cluster: &'a Cluster, object: &Object) -> Option<&'a Object> {
    let parent =
        |of: &Object| cluster.find(of.head.controller.as_ref()?).filter(|it| copies(of, it));
    parent(object).map(|it| parent(it).unwrap_or(it))
}

/// The workloads that no other workload controls, outside the system's namespaces.
pub fn of_users(cluster: &Cluster) -> impl Iterator<Item = Workload<'_>> {
    with_pods(cluster).filter(|it| it.owner.is_none() && !is_system(it.object.namespace()))
}

/// Whether an object is a copy of its owner's template. An operator's Deployment may also own
/// workloads, and Spark's driver owns pods, but these have templates of their own.
fn copies(object: &Object, owner: &Object) -> bool {
    match object.kind() {
        "Pod" => owner.has_pod() && !owner.is(kinds::POD),
        "ReplicaSet" => owner.is(kinds::DEPLOYMENT),
        "Job" => owner.is(kinds::CRON_JOB),
        _ => false,
    }
}

fn has_ended(object: &Object) -> bool {
    let is_end =
        |it: &Value| it["status"] == "True" && (it["type"] == "Complete" || it["type"] == "Failed");
    match object.kind() {
        "Pod" => matches!(object["status"]["phase"].as_str(), Some("Succeeded" | "Failed")),
        "Job" => items(&object["status"]["conditions"]).iter().any(is_end),
        "ReplicaSet" => object["spec"]["replicas"] == 0 && object.controller().is_some(),
        _ => false,
    }
}

impl Workload<'_> {
    /// A finding that the patches of the template fix. Without patches, the user edits the object.
    pub fn finding(self, message: String, advice: &str, patches: Vec<Value>) -> Finding {
        let finding = Finding::new(self.object, message);
        if let Some(obstacle) = self.obstacle() {
            return finding.advice(format!("{advice} {obstacle}")).fix(Fix::Advice);
        }
        let fix =
            if patches.is_empty() { Fix::Edit } else { Fix::Patch(self.template.patch(patches)) };
        finding.advice(advice).fix(fix)
    }

    /// Repeats a finding for each pod that this one stands for.
    pub fn for_replicas(self, finding: Finding) -> impl Iterator<Item = Finding> {
        self.replicas.iter().map(move |it| Finding { object: it.key(), ..finding.clone() })
    }

    /// The command that prints one field of each container.
    pub fn show_containers(self, field: &str) -> Command {
        let path = self.template.json_path();
        let each = |list| {
            format!(r#"{{range {path}.spec.{list}[*]}}{{.name}}: {{.{field}}}{{"\n"}}{{end}}"#)
        };
        let lists = ["initContainers", "containers"].into_iter();
        let format: String =
            lists.filter(|it| self.template.spec[it].is_array()).map(each).collect();
        Command::on("get", &self.object.key(), &["-o", &format!("jsonpath={format}")])
    }

    /// The reason why a change of the object would fail or not last.
    fn obstacle(self) -> Option<String> {
        if self.owner.is_some() {
            return Some("The workload's template lacks these faults. A webhook or kubectl debug added them, or the pod is of an older revision.".to_owned());
        }
        if let Some(owner) = self.object.controller() {
            return Some(match owner.kind.as_str() {
                "Node" => "Change the static pod's file on its node.".to_owned(),
                kind => {
                    format!("Make the change in {kind} {}, which controls this object.", owner.name)
                }
            });
        }
        let kind = self.object.kind();
        (self.is_live && matches!(kind, "Pod" | "Job"))
            .then(|| format!("These fields of a {kind} are immutable, so create it again."))
    }
}

/// Turns clauses into sentences.
pub fn sentences<S: AsRef<str>>(clauses: impl IntoIterator<Item = S>) -> String {
    let sentence = |clause: S| {
        let mut letters = clause.as_ref().chars();
        let first = letters.next().unwrap_or(' ').to_ascii_uppercase();
        format!("{first}{}.", letters.as_str())
    };
    clauses.into_iter().map(sentence).collect::<Vec<_>>().join(" ")
}
