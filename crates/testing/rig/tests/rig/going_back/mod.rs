//! Undos, the checks of stages, and the commands for emergencies. Each rule is played with templates and
//! with instances.

mod checks;
mod commands;
mod neighbours;
mod obstacles;
mod pause;
mod recovery;
mod removals;
mod undo;
mod volumes;

use kogge_rig::{Rig, instances::kustomization};

use crate::shop::Shop;

pub const CANARY: &str = "name: canary, targetCluster: {clusterNames: [member1]}, timeout: 1m";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    Templates,
    Instances,
}

pub fn both_ways(play: impl Fn(Way) + Sync) {
    for way in [Way::Templates, Way::Instances] {
        eprintln!("with {way:?}");
        // Each rig needs its own thread.
        std::thread::scope(|scope| scope.spawn(|| play(way)).join().unwrap());
    }
}

pub fn web(tag: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: default}}
spec:
  minReadySeconds: 3
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'web:{tag}', resources: {{requests: {{cpu: '0.1'}}}}}}]}}
"
    )
}

/// Two clusters that run version 1 of `web` from Git, under the rollout `all` with this part of a spec.
pub fn start(way: Way, spec: &str) -> Shop {
    let shop = Shop::on(Rig::up(2), &[("app", web("1"))]);
    match way {
        Way::Templates => shop.hub.apply(kustomization("app", "shop", "app", "")),
        Way::Instances => shop.add("app", ""),
    }
    shop.rig.pass_seconds(15);
    shop.hub.apply(format!(
        "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}}, spec: {{{spec},
          resourceSelectors: [{{apiVersion: '*', kind: '*', namespace: default}},
            {{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}}]}}}}"
    ));
    reports(&shop, "revision 1 is on all stages");
    shop
}

/// Waits for a text in the rollout's conditions.
#[track_caller]
pub fn reports(shop: &Shop, text: &str) {
    let read =
        || shop.hub.get("clusterstagedrollout all -o jsonpath={.status.conditions[*].message}");
    for _ in 0..200 {
        if read().contains(text) {
            return;
        }
        shop.rig.pass_seconds(1);
    }
    panic!("the rollout does not report {text:?}, but: {}", read());
}

/// The tag of `web` on each cluster.
pub fn tags(shop: &Shop) -> [String; 2] {
    let image = "deploy web -o jsonpath={.spec.template.spec.containers[0].image}";
    shop.rig.members().map(|it| it.get(image).replace("web:", ""))
}

/// Starts the hub as a replica that has never fetched a source.
fn lose_copies(shop: &mut Shop) {
    shop.rig.kill_hub();
    std::fs::remove_dir_all(shop.rig.dir().join("hub/git")).unwrap();
    shop.rig.restart_hub();
}
