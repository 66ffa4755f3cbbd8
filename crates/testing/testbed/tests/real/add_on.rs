//! An add-on with an instance on each cluster. Its chart, in `guard`, has a hook, a definition, a
//! webhook and objects in `kube-system`.

use std::fs;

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

pub const NOTES: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: notes}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes}
spec:
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{name: notes, persistentVolumeClaim: {claimName: notes}}]
      containers:
      - {name: notes, image: 'busybox:1', command: [sleep, '3600'], volumeMounts: [{name: notes, mountPath: /notes}]}";

/// Follows the directory `owners` of the repository at `$URL`.
const OWNERS: &str = "
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: notes, namespace: kogge-system}
spec: {url: $URL, interval: 2s, ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: notes, namespace: kogge-system}
spec: {interval: 1h, path: ./owners, prune: true, sourceRef: {kind: GitRepository, name: notes}}";

/// The HelmRelease `$NAME` on `$CLUSTER`, with the further fields `$MORE`.
const NOTES_RELEASE: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: $NAME}
spec:
  resourceSelectors: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: $NAME}]
  placement: {clusterAffinity: {clusterNames: [$CLUSTER]}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: $NAME, namespace: kogge-system}
spec: {interval: 1h, targetNamespace: default, storageNamespace: default, $MORE,
  chart: {spec: {chart: ./notes, sourceRef: {kind: GitRepository, name: notes}}}}";

/// Writes a file into the volume of a release, and renames its HelmRelease twice: with the same
/// `releaseName`, and then without one and with another value. A revert finds the file again.
pub fn rename(fleet: &Fleet, cluster: &str) -> Result<()> {
    let (folder, url) = fleet.testbed.site.repository("notes");
    fs::create_dir_all(folder.join("notes/templates"))?;
    fs::create_dir_all(folder.join("owners"))?;
    fs::write(folder.join("notes/Chart.yaml"), "{apiVersion: v2, name: notes, version: 1.0.0}")?;
    let chart = NOTES
        .replace("metadata: {name: notes}", "metadata: {name: '{{ .Release.Name }}'}")
        .replace("app: notes", "app: '{{ .Release.Name }}'")
        .replace("claimName: notes", "claimName: '{{ .Release.Name }}'")
        .replace("'3600'", "'{{ .Values.seconds | default 3600 }}'");
    fs::write(folder.join("notes/templates/all.yaml"), chart)?;
    let commit = |name: &str, more: &str| {
        let release = NOTES_RELEASE.replace("$NAME", name).replace("$MORE", more);
        fs::write(folder.join("owners/all.yaml"), release.replace("$CLUSTER", cluster))?;
        fleet.hub(&format!(
            "cd '{}' && git init -qb main && git add .
            git -c user.name=test -c user.email=test@example.com commit -qm {name}",
            folder.display()
        ))
    };
    let wait_until = |condition: &str, name: &str| {
        let command = format!(
            "kubectl -n kogge-system wait helmrelease/{name} --for={condition} --timeout=20s"
        );
        wait(&format!("{name} reaches {condition}"), || fleet.hub(&command))
    };
    let replace = |old: &str, new: &str, more: &str| {
        commit(new, more)?;
        wait_until("condition=Ready", new)?;
        wait_until("delete", &format!("{old}.{cluster}"))
    };
    commit("first", "releaseName: notes")?;
    fleet.apply(&OWNERS.replace("$URL", &url))?;
    wait_until("condition=Ready", "first")?;
    fleet.on(cluster, "kubectl exec deploy/notes -- sh -c 'echo precious > /notes/file'")?;

    replace("first", "second", "releaseName: notes")?;
    replace("second", "third", "values: {seconds: 7200}")?;
    fleet.on(cluster, "! kubectl get deploy/notes")?;
    wait_for("PersistentVolumeClaim default/notes", || {
        fleet.hub("kogge check health --rule data-left || true")
    })?;

    replace("third", "second", "releaseName: notes")?;
    wait_for("precious", || fleet.on(cluster, "kubectl exec deploy/notes -- cat /notes/file"))?;
    fleet.on(cluster, "kubectl delete pvc default-third --wait=false")?;
    fleet
        .hub("kubectl -n kogge-system delete kustomization/notes gitrepository/notes --wait=false")
        .map(drop)
}
