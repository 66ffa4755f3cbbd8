//! Reads both copies of the application from the cluster, and compares them with each other and with
//! Git. Two ways that are wrong alike would pass the first comparison.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    ObjectKey, object,
    yaml::{self, Reading},
};
use kogge_sync::{diff::changed_fields, pointer};
use kogge_testkit::Api;
use serde_json::Value;

use super::application::{Application, NAMESPACES, Part, REPLICAS};
use crate::mixed_histories::census::{list, owners};

const KINDS: [&str; 9] = [
    "configmaps",
    "secrets",
    "serviceaccounts",
    "services",
    "persistentvolumeclaims",
    "deployments",
    "statefulsets",
    "jobs",
    "horizontalpodautoscalers",
];

/// The intended differences: a kind, the path of a field, and the reason. An empty kind stands for all.
const INTENDED: [(&str, &str, &str); 9] = [
    ("", "/metadata", "the labels name the owner, which is kogge itself for a template"),
    ("", "/status", "the cluster writes it"),
    ("Service", "/spec/clusterIP", "the cluster chooses it"),
    ("Service", "/spec/clusterIPs", "the cluster chooses it"),
    ("Service", "/spec/ports/0/nodePort", "the hub chooses one port for all copies of a template"),
    ("PersistentVolumeClaim", "/spec/volumeName", "the cluster chooses it"),
    ("Job", "/spec/selector", "it has the Job's uid"),
    ("Job", "/spec/template/metadata", "it has the Job's uid"),
    ("Deployment", "/spec/template/metadata/creationTimestamp", "Helm writes a null"),
];

/// The objects of one namespace, by [`name`].
pub type Objects = BTreeMap<String, Value>;

/// `Secret/archive`
fn name(object: &Value) -> String {
    format!("{}/{}", object::text(object, "/kind"), object::name(object))
}

/// The objects of each of the [`NAMESPACES`], without those that Kubernetes and Helm create.
pub fn read(cluster: &Api) -> [Objects; 2] {
    let is_from_git = |it: &Value| {
        let name = object::name(it);
        !["default", "kube-root-ca.crt", "of-queue-0"].contains(&name)
            && !name.starts_with("sh.helm.")
    };
    let all: Vec<Value> =
        KINDS.into_iter().flat_map(|it| list(cluster, it)).filter(is_from_git).collect();
    NAMESPACES.map(|namespace| {
        let own = all.iter().filter(|it| object::namespace(it) == namespace);
        own.map(|it| (name(it), it.clone())).collect()
    })
}

pub fn names_in_git(application: &Application) -> BTreeSet<String> {
    let documents = yaml::objects(&application.objects("any"), Reading::Kubectl).unwrap();
    documents.iter().map(|it| name(&it.value)).collect()
}

fn without_intended(live: &Value) -> Value {
    let mut content = live.clone();
    for (kind, path, _) in INTENDED {
        if kind.is_empty() || live["kind"] == kind {
            pointer::remove(&mut content, &pointer::tokens(path));
        }
    }
    content
}

pub fn differences([templates, instances]: &[Objects; 2]) -> Vec<String> {
    let differ = |(name, copy): (&String, &Value)| {
        let [copy, other] = [copy, instances.get(name)?].map(without_intended);
        let fields = changed_fields(&copy, &other);
        (!fields.is_empty()).then(|| format!("the two copies of {name} differ in {fields:?}"))
    };
    templates.iter().filter_map(differ).collect()
}

/// The facts that the test expects of each copy.
pub struct Expected<'a> {
    pub application: &'a Application,
    /// The objects that stay although they have left Git.
    pub kept: &'a BTreeSet<String>,
    /// The platform has added a pull secret to the ServiceAccount.
    pub has_platform_secret: bool,
}

impl Expected<'_> {
    pub fn faults(&self, objects: &Objects) -> Vec<String> {
        let application = self.application;
        let wanted = &names_in_git(application) | self.kept;
        let living = objects.iter().filter(|(_, it)| !object::is_deleting(it));
        let found: BTreeSet<String> = living.map(|(name, _)| name.clone()).collect();
        let missing = wanted.difference(&found).map(|it| format!("{it} is missing"));
        let surplus = found.difference(&wanted).map(|it| format!("{it} is still there"));
        let mut faults: Vec<String> = missing.chain(surplus).collect();
        let mut expect = |name: &str, path: &str, want: Value| {
            let found = objects.get(name).and_then(|it| it.pointer(path)).unwrap_or(&Value::Null);
            faults.extend((*found != want).then(|| format!("{name} has {found} in {path}")));
        };
        expect("ConfigMap/version", "/data/value", application.version.to_string().into());
        expect("Deployment/web", "/spec/replicas", REPLICAS.into());
        let platform_secret = self.has_platform_secret.then_some("web-dockercfg-x7k2p");
        expect("ServiceAccount/web", "/imagePullSecrets/1/name", platform_secret.into());
        let has_variable = objects.get("Deployment/web").is_some_and(|web| {
            let variables = object::items(web, "/spec/template/spec/containers/0/env");
            variables.iter().any(|it| it["name"] == "DEBUG")
        });
        if has_variable != application.has(Part::Variable) {
            faults.push("the variable DEBUG does not follow Git".to_owned());
        }
        faults
    }
}

/// The owners that are not ready, or that have yet to remove something.
pub fn verdicts(hub: &Api) -> Vec<String> {
    let fault = |owner: &Value| {
        let ready = object::condition(owner, "Ready").unwrap_or(&Value::Null);
        let is_done = ready["status"] == "True"
            && !object::is_deleting(owner)
            && object::condition(owner, "Pruned").is_none();
        (!is_done).then(|| format!("{} is not done: {}", ObjectKey::of(owner), ready["message"]))
    };
    owners(hub).iter().filter_map(fault).collect()
}
