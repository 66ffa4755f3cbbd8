apiVersion: v1
kind: Namespace
metadata: {name: orders}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: orders, namespace: orders}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: StatefulSet}]
  placement: {clusterAffinity: {clusterNames: [prod]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: orders}
spec:
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Delete}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: db
        image: busybox:1
        command: [sleep, inf]
        volumeMounts: [{name: data, mountPath: /data}, {name: scratch, mountPath: /scratch}]
      volumes: [{name: scratch, emptyDir: {}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: notes}
spec:
  resourceSelectors: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: notes}]
  placement: {clusterAffinity: {labelSelector: {matchLabels: {env: prod}}}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: notes, namespace: kogge-system}
spec: {url: "http://git.example.com/charts", interval: 1h}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: notes, namespace: kogge-system}
spec:
  interval: 1h
  releaseName: notes
  targetNamespace: notes
  storageNamespace: notes
  install: {createNamespace: true}
  chart: {spec: {chart: notes, sourceRef: {kind: HelmRepository, name: notes}}}
