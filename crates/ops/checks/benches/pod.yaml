# A running pod with a sidecar, as Kubernetes returns it. Words in capitals are replaced.
apiVersion: v1
kind: Pod
metadata:
  name: APP-7d4b9c6f8-SUFFIX
  generateName: APP-7d4b9c6f8-
  namespace: TEAM
  uid: UID
  resourceVersion: "48211907"
  creationTimestamp: &time "2026-01-01T00:00:00Z"
  labels: {app: APP, app.kubernetes.io/name: APP, app.kubernetes.io/part-of: TEAM, pod-template-hash: 7d4b9c6f8}
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9090"}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: APP-7d4b9c6f8, controller: true, blockOwnerDeletion: true}]
spec:
  containers:
  - name: app
    image: registry.example.com/TEAM/APP:1.42.0
    imagePullPolicy: IfNotPresent
    args: [--config=/etc/app/config.yaml, --listen=:8080]
    env:
    - {name: LOG_LEVEL, value: info}
    - {name: DATABASE_HOST, value: db.TEAM.svc}
    - {name: OTEL_SERVICE_NAME, value: APP}
    - {name: GOMAXPROCS, value: "2"}
    - {name: POD_NAME, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}
    ports: [{name: http, containerPort: 8080, protocol: TCP}, {name: metrics, containerPort: 9090, protocol: TCP}]
    resources: &resources {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}
    livenessProbe: &probe
      {httpGet: {path: /healthz, port: http, scheme: HTTP}, failureThreshold: 3, periodSeconds: 10, successThreshold: 1, timeoutSeconds: 1}
    readinessProbe: *probe
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts: &mounts
    - {name: cache, mountPath: /var/cache/app}
    - {name: kube-api-access-SUFFIX, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
  - name: proxy
    image: registry.example.com/proxy:2.1.0
    imagePullPolicy: IfNotPresent
    resources: *resources
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts: *mounts
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  nodeName: NODE
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: default
  serviceAccountName: default
  terminationGracePeriodSeconds: 30
  tolerations:
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  volumes:
  - {name: cache, emptyDir: {}}
  - name: kube-api-access-SUFFIX
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken: {expirationSeconds: 3607, path: token}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
      - downwardAPI: {items: [{path: namespace, fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}]}
status:
  phase: Running
  qosClass: Burstable
  startTime: *time
  hostIP: 10.0.3.17
  hostIPs: [{ip: 10.0.3.17}]
  podIP: 10.244.7.31
  podIPs: [{ip: 10.244.7.31}]
  conditions:
  - {type: Ready, status: "True", lastProbeTime: null, lastTransitionTime: *time}
  - {type: ContainersReady, status: "True", lastProbeTime: null, lastTransitionTime: *time}
  - {type: Initialized, status: "True", lastProbeTime: null, lastTransitionTime: *time}
  - {type: PodReadyToStartContainers, status: "True", lastProbeTime: null, lastTransitionTime: *time}
  - {type: PodScheduled, status: "True", lastProbeTime: null, lastTransitionTime: *time}
  containerStatuses:
  - {name: app, image: "registry.example.com/TEAM/APP:1.42.0", containerID: "containerd://UID", ready: true, started: true,
     restartCount: 0, state: {running: {startedAt: *time}}, lastState: {}, resources: *resources, volumeMounts: *mounts}
  - {name: proxy, image: "registry.example.com/proxy:2.1.0", containerID: "containerd://UID", ready: true, started: true,
     restartCount: 0, state: {running: {startedAt: *time}}, lastState: {}, resources: *resources, volumeMounts: *mounts}
