//! An add-on with an instance on each cluster. Its chart, in `guard`, has a hook, a definition, a
//! webhook and objects in `kube-system`.

use anyhow::Result;

use crate::fleet::{Fleet, TAG, apply, contains, wait, wait_for};

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real/guard");

const RELEASE: &str = "
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: guard, namespace: kogge-system}
spec: {url: $URL, interval: 1h, ref: {branch: main}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: guard}
spec:
  resourceSelectors: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: guard}]
  placement: {clusterAffinity: {}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: guard, namespace: kogge-system}
spec:
  interval: 1h
  releaseName: guard
  targetNamespace: kube-system
  storageNamespace: kube-system
  chart: {spec: {chart: ./guard, sourceRef: {kind: GitRepository, name: guard}}}
  values: {cluster: '${MEMBER-CLUSTER-NAME}', image: 'registry.example.com/kogge:$TAG'}";

/// Takes each cluster with the number of its nodes.
pub fn install(fleet: &Fleet, clusters: &[(&str, usize)]) -> Result<()> {
    let (folder, url) = fleet.testbed.site.repository("guard");
    fleet.hub(&format!(
        "mkdir -p '{0}' && cd '{0}' && cp -r '{CHART}' . && git init -qb main && git add .
        git -c user.name=test -c user.email=test@example.com commit -qm chart",
        folder.display()
    ))?;
    fleet.apply(&RELEASE.replace("$URL", &url).replace("$TAG", TAG))?;
    let ready =
        "kubectl -n kogge-system wait helmrelease/guard --for=condition=Ready --timeout=20s";
    wait("the add-on is ready", || fleet.hub(ready))?;
    for (cluster, nodes) in clusters {
        contains(&fleet.on(cluster, "helm list -n kube-system")?, "guard-1.0.0")?;
        let hook = fleet.on(cluster, "kubectl -n kube-system logs job/guard-hook")?;
        contains(&hook, &format!("{nodes} nodes"))?;
        wait_for_refusal(fleet, cluster)?;
        fleet.on(cluster, "kubectl -n kube-system delete service guard")?;
        wait_for_refusal(fleet, cluster)?;
    }
    Ok(())
}

fn wait_for_refusal(fleet: &Fleet, cluster: &str) -> Result<()> {
    let gate = apply("apiVersion: example.com/v1\nkind: Gate\nmetadata: {name: one}");
    let create = format!("exec 2>&1; set +e\n{gate}\ntrue");
    wait_for(&format!("{cluster} has no gates"), || fleet.on(cluster, &create))
}
