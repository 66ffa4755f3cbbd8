//! The real Gatekeeper on a cluster, as the hub's webhook. `cargo xtask judge gatekeeper` builds it.

use std::{env, path::Path};

use anyhow::Result;
use kogge_testbed::Shape;
use kogge_testkit::skip;

use crate::fleet::{self, Fleet, TAG, apply, contains, wait, wait_for};

const CLUSTER: &str = "eu-1";

const TEMPLATE: &str = r#"
apiVersion: templates.gatekeeper.sh/v1
kind: ConstraintTemplate
metadata: {name: fewreplicas}
spec:
  crd: {spec: {names: {kind: FewReplicas}}}
  targets:
  - target: admission.k8s.gatekeeper.sh
    rego: |
      package fewreplicas
      violation[{"msg": "at most three replicas"}] { input.review.object.spec.replicas > 3 }"#;

const RULES: &str = "
apiVersion: constraints.gatekeeper.sh/v1beta1
kind: FewReplicas
metadata: {name: few}
spec: {match: {namespaces: [default]}}
---
apiVersion: mutations.gatekeeper.sh/v1
kind: AssignMetadata
metadata: {name: owner}
spec: {match: {namespaces: [default]}, location: metadata.labels.owner, parameters: {assign: {value: platform}}}";

/// Its own manifest, with the image of the site and one replica.
fn install(fleet: &Fleet, folder: &str) -> Result<()> {
    let script = format!(
        "sed -e 's,image: .*,image: registry.example.com/kogge:gatekeeper,' -e 's,- /manager,- kogge,' \
         -e 's,replicas: 3,replicas: 1,' '{folder}/gatekeeper.yaml' | kubectl apply --server-side -f -"
    );
    fleet.on(CLUSTER, &script)?;
    fleet.wait_rollout(CLUSTER, "gatekeeper-system", "deployment/gatekeeper-controller-manager")?;
    for manifests in [TEMPLATE, RULES] {
        wait("the cluster takes the rules", || fleet.on(CLUSTER, &apply(manifests)))?;
    }
    Ok(())
}

/// The steps of docs/guide/admission.md.
fn enforce_on_hub(fleet: &Fleet) -> Result<String> {
    let all =
        "validatingwebhookconfigurations,mutatingwebhookconfigurations -l gatekeeper.sh/system=yes";
    fleet.on(CLUSTER, &format!("kubectl get {all} -o yaml > webhooks.yaml"))?;
    fleet.hub(&format!(
        "kubectl create -f webhooks.yaml
         kubectl annotate {all} kogge.dev/webhook-cluster={CLUSTER} kogge.dev/enforce-on-hub=true"
    ))
}

#[test]
fn gatekeeper_refuses_and_changes_objects_of_the_hub() {
    let folder = env::var("KOGGE_GATEKEEPER").ok();
    let Some(folder) = skip::unless_given(folder, "cargo xtask judge gatekeeper builds it") else {
        return;
    };
    let Some(binary) = fleet::binary() else { return };
    let Some(mut fleet) = Fleet::start(&[Shape::new(CLUSTER, 1)]) else { return };
    let create = |replicas: u8| {
        format!("kubectl create deployment web --image=nginx:1.29 --replicas={replicas}")
    };
    fleet.step("kogge and Gatekeeper run, and the cluster has an agent", |it| {
        it.testbed.site.push_kogge(&Path::new(&folder).join("manager"), &["gatekeeper"])?;
        it.use_binary(&binary, &[TAG])?;
        it.install_hub(CLUSTER)?;
        it.join_by_chart(CLUSTER, "")?;
        install(it, &folder)
    });
    fleet.step("the hub refuses what the cluster refuses, once the webhooks are marked", |it| {
        let refused = format!("{} --dry-run=server 2>&1 || true", create(4));
        wait_for("[few] at most three replicas", || it.on(CLUSTER, &refused))?;
        contains(&it.hub(&refused)?, "created")?;
        enforce_on_hub(it)?;
        wait_for("denied the request: [few] at most three replicas", || it.hub(&refused))
    });
    fleet.step("the hub stores the mutation, and a scale is checked too", |it| {
        wait_for("owner: platform", || it.hub(&format!("{} --dry-run=server -o yaml", create(1))))?;
        it.hub(&create(1))?;
        wait_for("at most three", || {
            it.hub("kubectl scale deployment web --replicas=5 2>&1 || true")
        })
    });
    fleet.step("without Gatekeeper each failure policy holds", |it| {
        it.on(CLUSTER, "kubectl -n gatekeeper-system delete service gatekeeper-webhook-service")?;
        wait("Ignore lets it pass", || it.hub("kubectl scale deployment web --replicas=6"))?;
        contains(
            &it.hub("kubectl create namespace a 2>&1 || true")?,
            "an administrator can turn it off",
        )?;
        it.hub("kubectl delete validatingwebhookconfigurations --all && kubectl create namespace a")
    });
}
