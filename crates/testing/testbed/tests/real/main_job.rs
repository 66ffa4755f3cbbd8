//! kogge's main job from end to end: install, join, deploy from Git, repair, back up, scale the
//! nodes, fail over.
//!
//! `eu-1` runs the hub and joins by the agent's chart. `us-1` joins by `kogge join`.

use anyhow::{Result, ensure};
use kogge_testbed::Shape;

use crate::fleet::{self, Fleet, TAG, apply, contains, wait, wait_for};
use crate::{add_on, environments, pool};

const CLUSTERS: [&str; 2] = ["eu-1", "us-1"];

#[test]
fn a_fleet_is_installed_serves_from_git_and_survives_a_lost_cluster() {
    let Some(binary) = fleet::binary() else { return };
    let shapes = [Shape::new("eu-1", 2), Shape::new("us-1", 1)];
    let Some(mut fleet) = Fleet::start(&shapes) else { return };
    fleet.step("the image is built from deploy/Containerfile", |it| it.use_binary(&binary, &[TAG]));
    fleet.step("the hub runs on eu-1, from its chart", |it| it.install_hub("eu-1"));
    let _pool = fleet.step("eu-1 has a pool of nodes", pool::install);
    fleet.step("eu-1 has joined by the agent's chart", |it| {
        it.join_by_chart("eu-1", pool::VALUES)?;
        it.hub("kubectl annotate cluster eu-1 kogge.dev/reserved-namespaces=kogge")
    });
    fleet.step("us-1 has joined by kogge join", |it| it.join_by_command("us-1"));
    fleet.step("my-project from Git serves its page on both clusters", |it| deploy(it));
    fleet.step("a commit changes the page on both clusters", |it| commit(it));
    fleet.step("a deleted Deployment returns on both clusters", |it| delete(it));
    fleet.step("logs and exec work through the hub on both clusters", |it| logs_and_exec(it));
    fleet
        .step("an add-on with a hook and a webhook runs on both clusters, and is repaired", |it| {
            add_on::install(it, &[("eu-1", 2), ("us-1", 1)])
        });
    fleet.step("a renamed release keeps the file in its volume", |it| add_on::rename(it, "eu-1"));
    fleet.step("the pod of an instance begins to fail its probe", |it| {
        environments::fail_a_probe(it)
    });
    fleet.step("why and the console name that probe", |it| environments::see_the_probe(it));
    fleet.step("a restart through the hub ends the outage", |it| environments::restart(it));
    fleet.step("a commit that crashes stops at staging, with its cause", |it| {
        environments::commit_a_crash(it)
    });
    fleet.step("a namespace of eu-1 is backed up, and deleted", |it| back_up(it));
    fleet.step("its restored Deployment and StatefulSet start", |it| restore(it));
    fleet.step("waiting pods get a real node, and serve from it", |it| pool::grow(it));
    fleet.step("that node is drained and removed, and no request fails", |it| pool::shrink(it));
    fleet.step("a workload serves from us-1 only", |it| deploy_cart(it));
    fleet.step("us-1 is killed, and that workload serves from eu-1", |it| {
        it.cluster("us-1").kill()?;
        it.wait_page("eu-1", "shop", "cart", "Welcome to nginx!")
    });
}

/// The objects with which `kogge up` deploys its sample.
const SOURCES: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: everywhere}
spec:
  resourceSelectors: [{apiVersion: '*', kind: '*'}]
  propagateDeps: true
  placement: {clusterAffinity: {}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: my-project, namespace: kogge-system}
spec: {url: $URL, interval: 2s, ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: my-project, namespace: kogge-system}
spec:
  interval: 1m
  path: ./manifests
  prune: true
  sourceRef: {kind: GitRepository, name: my-project}";

/// It comes after its Deployment, and takes that from `everywhere`.
const CART_POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: cart, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment, name: cart}]
  placement:
    clusterAffinities:
    - {affinityName: first, clusterNames: [us-1]}
    - {affinityName: second, clusterNames: [eu-1]}";

const COMMIT: &str =
    "git add . && git -c user.name=test -c user.email=test@example.com commit -qm change";

fn deploy(fleet: &Fleet) -> Result<()> {
    let (folder, url) = fleet.testbed.site.repository("my-project");
    fleet.hub(&format!(
        "kogge init '{0}' && cd '{0}' && git init -qb main
        echo '  type: LoadBalancer' >> manifests/service.yaml
        {COMMIT}",
        folder.display()
    ))?;
    fleet.apply(&SOURCES.replace("$URL", &url))?;
    CLUSTERS.iter().try_for_each(|it| fleet.wait_page(it, "my-project", "web", "Welcome to nginx!"))
}

/// It makes the hub run the kustomize of its image.
const KUSTOMIZATION: &str = "
resources: [namespace.yaml, deployment.yaml, service.yaml]
configMapGenerator:
- {name: page, namespace: my-project, literals: [index.html=The second version]}
patches:
- patch: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, namespace: my-project}
    spec:
      template:
        spec:
          containers: [{name: web, volumeMounts: [{name: page, mountPath: /usr/share/nginx/html}]}]
          volumes: [{name: page, configMap: {name: page}}]";

fn commit(fleet: &Fleet) -> Result<()> {
    let (folder, _) = fleet.testbed.site.repository("my-project");
    std::fs::write(folder.join("manifests/kustomization.yaml"), KUSTOMIZATION)?;
    fleet.hub(&format!("cd '{}' && {COMMIT}", folder.display()))?;
    CLUSTERS
        .iter()
        .try_for_each(|it| fleet.wait_page(it, "my-project", "web", "The second version"))
}

fn delete(fleet: &Fleet) -> Result<()> {
    let uid = "kubectl -n my-project get deployment web -o 'jsonpath={.metadata.uid}'";
    for cluster in CLUSTERS {
        let before = fleet.on(cluster, uid)?;
        fleet.on(cluster, "kubectl -n my-project delete deployment web --wait=false")?;
        fleet.wait_rollout(cluster, "my-project", "deployment/web")?;
        ensure!(fleet.on(cluster, uid)? != before, "the Deployment was not deleted");
        fleet.wait_page(cluster, "my-project", "web", "The second version")?;
    }
    wait_for("is healthy on 2 of 2 clusters", || fleet.hub("kogge why deploy/web -n my-project"))
}

fn logs_and_exec(fleet: &Fleet) -> Result<()> {
    for cluster in CLUSTERS {
        // The list may still have the pod of the deleted Deployment.
        let pod =
            format!("$(kubectl -n my-project get pods -l kogge.dev/cluster={cluster} -o name)");
        let exec =
            format!("kubectl -n my-project exec \"{pod}\" -- wget -qO- http://web/index.html");
        wait_for("The second version", || fleet.hub(&exec))?;
        wait_for("url:/index.html", || fleet.hub(&format!("kubectl -n my-project logs {pod}")))?;
    }
    Ok(())
}

/// Go and Rust encode the `&` of the command differently, and a ControllerRevision keeps the bytes.
const BOOKS: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger, namespace: books}
spec:
  serviceName: ledger
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - {name: ledger, image: 'busybox:1', command: [sh, -c, 'echo open 2>&1 && sleep inf']}";

fn wait_for_books(fleet: &Fleet) -> Result<()> {
    fleet.wait_rollout("eu-1", "books", "deployment/till")?;
    wait_for("open", || fleet.on("eu-1", "kubectl -n books logs ledger-0"))
}

fn back_up(fleet: &Fleet) -> Result<()> {
    let till = "kubectl -n books create deployment till --image=nginx:1.29";
    fleet.on("eu-1", &format!("kubectl create namespace books\n{till}\n{}", apply(BOOKS)))?;
    wait_for_books(fleet)?;
    fleet
        .on("eu-1", "kubectl -n kogge exec deployment/kogge-hub -- mkdir /var/lib/kogge/backups")?;
    let create = "kogge backup create books --cluster eu-1 --include-namespaces books \
        --to /var/lib/kogge/backups";
    contains(&fleet.hub(create)?, "Completed")?;
    fleet.on("eu-1", "kubectl delete namespace books").map(drop)
}

fn restore(fleet: &Fleet) -> Result<()> {
    fleet.hub("kogge backup grant --restore")?;
    let granted = "kubectl auth can-i create namespaces --as kogge:restore";
    wait("the grant is on the cluster", || fleet.on("eu-1", granted))?;
    contains(&fleet.hub("kogge restore books")?, "is Completed")?;
    wait_for_books(fleet)
}

fn deploy_cart(fleet: &Fleet) -> Result<()> {
    fleet.hub(
        "kubectl create namespace shop
        kubectl -n shop create deployment cart --image=nginx:1.29
        kubectl -n shop expose deployment cart --port=80 --type=LoadBalancer",
    )?;
    fleet.apply(CART_POLICY)?;
    fleet.wait_page("us-1", "shop", "cart", "Welcome to nginx!")?;
    fleet.on(
        "eu-1",
        "kubectl -n shop wait deployments,pods -l app=cart --for=delete --timeout=2m",
    )?;
    let on_eu = fleet.on("eu-1", "kubectl -n shop get deployments,pods -o name")?;
    ensure!(on_eu.is_empty(), "eu-1 has {on_eu}");
    Ok(())
}
