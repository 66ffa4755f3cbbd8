//! The real API server and scheduler. The scheduler gets one pod at a time, and one try for it.
//!
//! The scheduler watches each kind separately, and sees the writes of one kind in order. So it has
//! seen all earlier writes of pods when it tries a pod. For the other kinds the test writes a
//! marker last, and repeats a probe until the result shows the marker. Probes use nothing of kogge.

use std::{collections::BTreeSet, fs, path::Path, time::Duration};

use futures::{StreamExt as _, stream::BoxStream};
use kogge_client::{Client, DeleteOptions};
use kogge_model::{Resource, json, object};
use kogge_scheduling::Surroundings;
use kogge_testkit::{
    kube::{Cluster, Options},
    wait::wait_until,
};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::{
    extender::{Extender, Keep},
    objects::{affinity, disk, uses, with},
    variety::{late_claim, storage_class},
};

const PATIENCE: Duration = Duration::from_mins(1);

/// The name of the markers. The node has no CPU and no topology, so other pods do not notice it.
const MARKER: &str = "marker";

const API_SERVER_FLAGS: [&str; 3] = [
    // These plugins need controllers, or objects that the scheduler does not read.
    "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition,StorageObjectInUseProtection,\
     Priority,RuntimeClass,LimitRanger,ResourceQuota,PodSecurity",
    "--enable-priority-and-fairness=false",
    "--runtime-config=events.k8s.io/v1=false,/v1/events=false",
];

/// The result of the scheduler's try.
pub struct Attempt {
    /// The pod with its node, or with the condition that it has none. Then it is deleted already.
    pub pod: Value,
    /// The nodes that pass all filters.
    pub passed: BTreeSet<String>,
}

/// The kinds with writes that the scheduler may not have seen.
#[derive(Default)]
struct Unseen {
    nodes: bool,
    storage: bool,
}

pub struct ControlPlane {
    /// The objects that all clusters share.
    pub shared: Vec<Value>,
    client: Client,
    pod_events: BoxStream<'static, Result<String, kogge_client::Error>>,
    extender: Extender,
    unseen: Unseen,
    probes: u64,
    runtime: Runtime,
    _cluster: Cluster,
}

impl Attempt {
    pub fn message(&self) -> &str {
        object::condition(&self.pod, "PodScheduled").map_or("", |it| json::text(&it["message"]))
    }
}

impl ControlPlane {
    /// `shared` has namespaces and storage classes.
    pub fn start(binary: &Path, shared: &[Value]) -> Self {
        let extender = Extender::start();
        let options = Options {
            apiserver: API_SERVER_FLAGS.map(str::to_owned).into(),
            runs_controllers: false,
            runs_scheduler: true,
            scheduler: extender.configuration(),
            ..Options::named("judge")
        };
        let cluster = Cluster::start(binary, &options).unwrap();
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let kubeconfig = fs::read_to_string(cluster.kubeconfig()).unwrap();
        let client = runtime.block_on(kogge_client::from_kubeconfig(&kubeconfig, None)).unwrap();
        let watch = client.lines("/api/v1/pods?watch=true&timeoutSeconds=604800");
        let mut plane = Self {
            shared: Vec::new(),
            pod_events: runtime.block_on(watch).unwrap().boxed(),
            client,
            extender,
            unseen: Unseen::default(),
            probes: 0,
            runtime,
            _cluster: cluster,
        };
        plane.shared = shared.iter().map(|it| plane.create(it)).collect();
        plane.create_markers();
        plane
    }

    /// Returns the object as the API server has stored it.
    pub fn create(&mut self, object: &Value) -> Value {
        self.mark_unseen(object);
        self.runtime.block_on(self.client.create(&resource(object), object)).unwrap()
    }

    pub fn merge(&mut self, object: &Value, patch: &Value) -> Value {
        self.mark_unseen(object);
        let kind = resource(object);
        let namespace = object::namespace(object);
        let merged = self.client.merge(&kind, namespace, object::name(object), None, patch);
        self.runtime.block_on(merged).unwrap()
    }

    pub fn delete<'a>(&mut self, objects: impl IntoIterator<Item = &'a Value>) {
        let objects: Vec<&Value> = objects.into_iter().collect();
        for object in &objects {
            self.mark_unseen(object);
        }
        let deletions = futures::stream::iter(objects).map(|it| delete(&self.client, it, 0));
        self.runtime.block_on(deletions.buffer_unordered(4).count());
    }

    /// Starts the grace period of a pod. Without a kubelet the pod stays.
    pub fn terminate(&self, pod: &Value) -> Value {
        self.runtime.block_on(delete(&self.client, pod, 3600));
        let pods = Resource::pods();
        let read = self.client.get(&pods, object::namespace(pod), object::name(pod));
        self.runtime.block_on(read).unwrap()
    }

    /// Creates a pod when the scheduler has seen all earlier writes, and waits for its first try.
    pub fn schedule(&mut self, pod: &Value, keep: Keep) -> Attempt {
        if self.unseen.nodes {
            self.wait_for_nodes();
        }
        if self.unseen.storage {
            self.wait_for_storage();
        }
        self.unseen = Unseen::default();
        self.attempt(pod, keep)
    }

    fn mark_unseen(&mut self, object: &Value) {
        match json::text(&object["kind"]) {
            "Node" => self.unseen.nodes = true,
            "PersistentVolume" | "PersistentVolumeClaim" | "CSINode" => self.unseen.storage = true,
            _ => {}
        }
    }

    fn attempt(&mut self, pod: &Value, keep: Keep) -> Attempt {
        self.extender.expect(object::name(pod), keep);
        let created = self.create(pod);
        let result = first_result(&mut self.pod_events, object::uid(&created));
        let limited = async { tokio::time::timeout(PATIENCE, result).await };
        let pod = self.runtime.block_on(limited).expect("the scheduler tries each pod");
        let passed = self.extender.take_passed();
        if pod["spec"]["nodeName"].is_null() {
            self.delete([&pod]);
        }
        Attempt { pod, passed }
    }

    fn probe(&mut self, kinds: &str, spec: &Value, shows_marker: impl Fn(&Attempt) -> bool) {
        let spec = with(json!({"containers": [{"name": "main", "image": "none"}]}), spec);
        wait_until(PATIENCE, &format!("the scheduler sees the {kinds}"), || {
            self.probes += 1;
            let metadata = json!({"name": format!("probe-{}", self.probes), "namespace": MARKER, "labels": {"app": MARKER}});
            let pod =
                json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec});
            shows_marker(&self.attempt(&pod, Keep::Nothing)).then_some(())
        });
    }

    fn create_markers(&mut self) {
        let labels = json!({"metadata": {"labels": {MARKER: "first"}}});
        let status = json!({"status": {"allocatable": {"pods": "1"}}});
        let csi_node = json!({"apiVersion": "storage.k8s.io/v1", "spec": {"drivers": []}});
        self.create(&with(marker("Namespace"), &labels));
        self.create(&with(with(marker("Node"), &labels), &status));
        self.create(&with(marker("CSINode"), &csi_node));
        self.create(&storage_class(MARKER, &[]));
        self.create(&late_claim(MARKER, MARKER, MARKER));
        // The probe matches its own affinity only by the label of its namespace.
        let selector = json!({"namespaceSelector": {"matchLabels": {MARKER: "first"}}});
        let spec = with(affinity("podAffinity", MARKER, MARKER, &selector), &uses(MARKER));
        self.probe("namespaces and storage classes", &spec, |it| !it.passed.is_empty());
    }

    fn wait_for_nodes(&mut self) {
        let labels = json!({MARKER: self.probes.to_string()});
        self.merge(&marker("Node"), &json!({"metadata": {"labels": labels}}));
        self.probe("nodes", &json!({"nodeSelector": labels}), |it| !it.passed.is_empty());
    }

    /// The probe exceeds a limit only with the new claim, its volume, and the driver in the CSINode.
    fn wait_for_storage(&mut self) {
        let name = format!("{MARKER}-{}", self.probes);
        let [mut volume, mut claim] = disk(&name, MARKER, "any");
        volume["spec"]["csi"]["driver"] = name.as_str().into();
        claim["metadata"]["namespace"] = MARKER.into();
        let driver = json!({"name": name, "nodeID": MARKER, "allocatable": {"count": 0}});
        self.merge(&marker("CSINode"), &json!({"spec": {"drivers": [driver]}}));
        let objects = [self.create(&volume), self.create(&claim)];
        self.probe("volumes", &uses(&name), |it| it.message().contains("max volume count"));
        self.delete(&objects);
    }
}

fn marker(kind: &str) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": MARKER}})
}

fn resource(object: &Value) -> Resource {
    let mut all =
        [Resource::pods(), Resource::nodes()].into_iter().chain(Surroundings::resources());
    all.find(|it| object["kind"] == it.kind.as_str()).unwrap()
}

async fn delete(client: &Client, object: &Value, seconds: u32) {
    let options = DeleteOptions { grace_period_seconds: Some(seconds), ..DeleteOptions::default() };
    let namespace = object::namespace(object);
    let name = object::name(object);
    client.delete(&resource(object), namespace, name, &options).await.unwrap();
}

/// Returns the pod when the scheduler has bound it, or has found no node.
async fn first_result(
    events: &mut BoxStream<'static, Result<String, kogge_client::Error>>,
    uid: &str,
) -> Value {
    loop {
        let line = events.next().await.expect("the watch of pods goes on").unwrap();
        if !line.contains(uid) {
            continue;
        }
        let pod = serde_json::from_str::<Value>(&line).unwrap()["object"].take();
        if let Some(condition) = object::condition(&pod, "PodScheduled") {
            assert_ne!(condition["reason"], "SchedulerError", "{condition}");
            return pod;
        }
    }
}
