//! `kogge adopt argocd` on a real control plane, with objects as Argo CD leaves them. No Argo CD runs.
//!
//! The root brings the Application `shop` and a set, which generates `blog`.

use std::{fs, path::PathBuf};

use kogge_git::Author;
use kogge_model::{
    ObjectKey,
    yaml::{self, Reading},
};
use kogge_testkit::{
    Api, Hub, SOON,
    kube::{self, Cluster, Options},
    wait_until,
};
use serde_json::{Value, json};

use crate::{pulled::now, support::path};

const KINDS: &str = include_str!("../../../../deploy/manifests/argocd-kinds.yaml");
const FILES: &str = include_str!("adopt_argocd.txt");
const SKIP: &str = "jsonpath={.metadata.annotations.argocd\\.argoproj\\.io/skip-reconcile}";
const CONTROLLER: &str = "statefulset argocd-application-controller -n argocd";

struct World {
    hub: Api,
    cluster: Api,
    repository: PathBuf,
}

impl World {
    fn file(&self, name: &str) -> String {
        fs::read_to_string(self.repository.join(name)).unwrap()
    }

    fn commit(&self, name: &str, old: &str, new: &str) {
        assert!(self.file(name).contains(old), "{old}");
        fs::write(self.repository.join(name), self.file(name).replace(old, new)).unwrap();
        kogge_git::commit_all(&self.repository, "change", &author(), now()).unwrap();
    }

    /// Applies a file as Argo CD does by default, on the client's side, and lists its objects in the status.
    fn sync(&self, application: &str, name: &str) {
        let mut listed = Vec::new();
        for it in yaml::objects(&self.file(name), Reading::Kubectl).unwrap() {
            let mut object = it.value;
            let ObjectKey { group, kind, namespace, name } = ObjectKey::of(&object);
            let annotations = &mut object["metadata"]["annotations"];
            if annotations["argocd.argoproj.io/hook"].is_null() {
                annotations["argocd.argoproj.io/tracking-id"] =
                    format!("{application}:{group}/{kind}:{namespace}/{name}").into();
                object["metadata"]["labels"]["app.kubernetes.io/instance"] = application.into();
                self.cluster.kubectl_with("apply --field-manager=argocd-controller", object).ok();
                listed.push(
                    json!({"group": group, "kind": kind, "namespace": namespace, "name": name}),
                );
            }
        }
        let status = json!({"resources": listed, "operationState": {"phase": "Succeeded"}});
        self.cluster
            .patch(format!("application {application} -n argocd"), json!({"status": status}));
    }

    fn install(&self) {
        self.cluster.kubectl_with("apply", KINDS).ok();
        self.cluster.kubectl("wait crd --all --for=condition=Established").ok();
        self.cluster.kubectl_with("apply", self.file("argocd.yaml")).ok();
        self.sync("root", "apps/all.yaml");
        let uid = self.cluster.get("applicationset sites -n argocd -o jsonpath={.metadata.uid}");
        self.cluster.kubectl_with("apply", self.file("generated.yaml").replace("UID", &uid)).ok();
        self.sync("shop", "shop/all.yaml");
        self.sync("blog", "sites/blog/all.yaml");
        // `ignoreDifferences` covers both changes.
        self.cluster.scale("deploy web -n default", 3);
        self.cluster.patch("secret keys -n default", json!({"stringData": {"key": "rotated"}}));
    }

    fn adopt(&self, flags: &str) -> kogge_testkit::Printed {
        let kubeconfig = path(&self.cluster.kubeconfig);
        self.hub.kogge(format!("adopt argocd --argocd-kubeconfig {kubeconfig} {flags}"))
    }

    /// The uids and the content of all objects, with their pods and Jobs.
    fn running(&self) -> String {
        let fields =
            "{.kind}/{.metadata.uid}{.metadata.deletionTimestamp}{.data}{.metadata.generation}";
        let list = |kinds: &str, fields: &str| {
            let format = format!("-o=jsonpath={{range .items[*]}}{fields} {{end}}");
            self.cluster.kubectl(["get", kinds, "-n", "default", &format]).ok()
        };
        list("pods,jobs,secrets,cm,pvc", fields) + &list("deploy,rs,svc", "{.metadata.uid}{.spec}")
    }
}

fn author() -> Author {
    Author { name: "Ann".into(), email: "ann@example.com".into() }
}

#[test]
fn applications_are_adopted_without_restarts_and_can_return() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let dir = tempfile::tempdir().unwrap();
    let real = Cluster::start(&binary, &Options::named("eu").with_scheduler()).unwrap();
    let _nodes = real.sim_nodes(&["--nodes=2"]);
    let text = FILES.replace("REPOSITORY", &format!("file://{}", path(dir.path())));
    let files: Vec<_> = text.split("\n-- ").filter_map(|it| it.split_once('\n')).collect();
    kogge_git::init_with(dir.path(), &files[1..], "first", &author(), now()).unwrap();
    let world =
        World { hub: hub.api.clone(), cluster: real.api(), repository: dir.path().to_owned() };
    world.install();
    let before = wait_until(SOON, "all pods exist", || {
        Some(world.running()).filter(|it| it.matches("Pod/").count() == 3)
    });

    prepare_hub(&world);
    risks_change_nothing(&world);
    one_application_moves_alone(&world);
    assert_eq!(world.running(), before);
    // The hub's source is now behind Git and Argo CD.
    world.commit("sites/blog/all.yaml", "title: news", "title: today");
    world.sync("blog", "sites/blog/all.yaml");
    let before = world.running();
    let done = world.adopt("--yes").ok();
    assert!(done.contains("Git replaces the hub's copy of application"), "{done}");
    assert_eq!(world.cluster.get(format!("{CONTROLLER} -o jsonpath={{.spec.replicas}}")), "0");
    world.hub.shows("get application blog -n argocd", "Synced");
    assert_eq!(world.cluster.get(format!("application shop -n argocd -o {SKIP}")), "");
    world.adopt("--yes").ok();
    assert_eq!(world.running(), before);
    field_that_leaves_git_leaves_the_cluster(&world);
    way_back_keeps_all_objects(&world);
}

fn prepare_hub(world: &World) {
    let World { hub, cluster, .. } = world;
    world.adopt("").fails("kubectl apply -f deploy/manifests/argocd-kinds.yaml");
    hub.kubectl_with("apply", KINDS).ok();
    world.adopt("").fails("kogge trust argocd");
    hub.create("namespace argocd");
    hub.kogge("trust argocd").ok();
    let source = path(&cluster.kubeconfig);
    hub.kogge(format!("join --from argocd --source-kubeconfig {source} --cluster in-cluster=eu"))
        .ok();
    assert!(world.adopt("").out.contains("kogge.dev/known-as"));
    hub.annotate("cluster eu", "kogge.dev/known-as=in-cluster");
}

fn risks_change_nothing(world: &World) {
    let state = || {
        world.hub.get("applications,configmaps,secrets -n argocd -o name")
            + &world.cluster.kubectl("get applications,cm,secrets -A -o yaml").ok()
    };
    let before = state();
    let plan = world.adopt("").ok();
    assert!(plan.contains("shop: takes over 4 objects without a change"), "{plan}");
    world
        .hub
        .patch("cluster eu", json!({"spec": {"changes": {"freezes": [{"from": "2000-01-01"}]}}}));
    let frozen = world.adopt("--yes");
    assert!(frozen.out.contains("eu is frozen"), "{}", frozen.out);
    frozen.fails("nothing was changed");
    world.hub.patch("cluster eu", json!({"spec": {"changes": null}}));
    world.commit("shop/all.yaml", MODE, "");
    let refused = world.adopt("--yes");
    assert_eq!(refused.out.matches("restart Pod default/web-").count(), 3, "{}", refused.out);
    for text in ["containers[0].env", "spec.replicas", "run the hook Job migrate"] {
        assert!(refused.out.contains(text), "{}", refused.out);
    }
    refused.fails("nothing was changed");
    world.commit("shop/all.yaml", "image: web}", &format!("image: web{MODE}}}"));
    assert_eq!(state(), before);
}

const MODE: &str = ", env: [{name: MODE, value: old}]";

fn one_application_moves_alone(world: &World) {
    world.adopt("--application blog").fails("spec.preservedFields.annotations");
    world.adopt("--application root").fails("take over all Applications");
    world.adopt("--application shop --yes").ok();
    let cluster = &world.cluster;
    assert_eq!(cluster.get(format!("application shop -n argocd -o {SKIP}")), "true");
    assert_eq!(cluster.get(format!("{CONTROLLER} -o jsonpath={{.spec.replicas}}")), "1");
    world.hub.shows("get application shop -n argocd", "Synced");
}

fn field_that_leaves_git_leaves_the_cluster(world: &World) {
    world.commit("sites/blog/all.yaml", ", old: gone", "");
    let request = "reconcile.fluxcd.io/requestedAt=now";
    world
        .hub
        .kubectl(format!("annotate gitrepositories --all -n argocd --overwrite {request}"))
        .ok();
    world
        .cluster
        .shows("get configmap blog -n default -o jsonpath={.data}", r#"{"title":"today"}"#);
}

fn way_back_keeps_all_objects(world: &World) {
    let before = world.running();
    world.hub.kubectl("delete namespace argocd --timeout=60s").ok();
    assert_eq!(world.running(), before);
    let live = |object: &str| -> Value {
        serde_json::from_str(&world.cluster.kubectl(format!("get {object} -o json")).ok()).unwrap()
    };
    assert!(live("namespace argocd")["metadata"]["deletionTimestamp"].is_null());
    assert_eq!(live("applications -n argocd")["items"].as_array().unwrap().len(), 3);
    assert_eq!(live("configmap argocd-cm -n argocd")["data"]["url"], "https://argocd.example.com");
    let metadata = &live("deploy web -n default")["metadata"];
    let id = &metadata["annotations"]["argocd.argoproj.io/tracking-id"];
    assert_eq!(id, "shop:apps/Deployment:default/web");
    assert_eq!(metadata["labels"]["app.kubernetes.io/instance"], "shop");
}
