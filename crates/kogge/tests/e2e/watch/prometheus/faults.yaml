# Objects for the hub that play faults.

# No cluster fits.
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: nowhere, namespace: faults}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment, name: nowhere}]
  placement: {clusterAffinity: {clusterNames: [atlantis]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nowhere, namespace: faults}
spec:
  selector: {matchLabels: {app: nowhere}}
  template:
    metadata: {labels: {app: nowhere}}
    spec: {containers: [{name: web, image: "nginx:1.29"}]}
---
# No node fits.
apiVersion: apps/v1
kind: Deployment
metadata: {name: huge, namespace: faults}
spec:
  selector: {matchLabels: {app: huge}}
  template:
    metadata: {labels: {app: huge}}
    spec: {containers: [{name: web, image: "nginx:1.29", resources: {requests: {cpu: "64"}}}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: huge-db, namespace: faults}
spec:
  selector: {matchLabels: {app: huge-db}}
  template:
    metadata: {labels: {app: huge-db}}
    spec: {containers: [{name: db, image: "postgres:18", resources: {requests: {cpu: "64"}}}]}
---
# member1 has a ConfigMap of this name.
apiVersion: v1
kind: ConfigMap
metadata: {name: taken, namespace: faults}
data: {owner: hub}
---
# member1 has an immutable ConfigMap of this name, and refuses the change.
apiVersion: v1
kind: ConfigMap
metadata:
  name: frozen
  namespace: faults
  annotations: {work.karmada.io/conflict-resolution: overwrite}
data: {owner: hub}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: gone, namespace: faults}
spec: {url: "file:///nonexistent/kogge", interval: 1m, ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: no-path, namespace: faults}
spec:
  interval: 1m
  path: ./nope
  prune: true
  sourceRef: {kind: GitRepository, name: my-project, namespace: kogge-system}
---
# The instance for member1 has no path.
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: parent, namespace: faults}
spec:
  resourceSelectors:
  - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: parent}
  - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: crashing}
  placement: {clusterAffinity: {clusterNames: [member1]}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: parent, namespace: faults}
spec:
  interval: 1m
  path: ./nope
  prune: true
  sourceRef: {kind: GitRepository, name: my-project, namespace: kogge-system}
---
# The pods of the instance for member1 crash.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: crashing, namespace: faults}
spec:
  interval: 1m
  path: ./manifests
  prune: true
  targetNamespace: crashing
  images: [{name: nginx, newTag: sim-crash}]
  sourceRef: {kind: GitRepository, name: my-project, namespace: kogge-system}
---
# The health check waits for a Deployment that never gets ready.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: unhealthy, namespace: faults}
spec:
  interval: 1m
  path: ./scripts
  prune: false
  sourceRef: {kind: GitRepository, name: my-project, namespace: kogge-system}
  healthChecks: [{apiVersion: apps/v1, kind: Deployment, name: huge, namespace: faults}]
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: suspended, namespace: faults}
spec: {url: "file:///nonexistent/kogge", interval: 1m, ref: {branch: main}, suspend: true}
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Provider
metadata: {name: nats, namespace: faults}
spec: {type: nats}
---
apiVersion: velero.io/v1
kind: BackupStorageLocation
metadata: {name: unmounted, namespace: kogge-system}
spec: {provider: kogge.dev/filesystem, objectStorage: {bucket: /nonexistent/kogge}}
---
apiVersion: velero.io/v1
kind: Schedule
metadata: {name: nowhere, namespace: kogge-system}
spec: {schedule: "@every 2s", template: {storageLocation: missing}}
