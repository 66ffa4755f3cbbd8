# docs/guide/run-on-kubernetes.md explains these values. `kogge token create NAME` prints the first three.

# The hub's URL, such as https://hub.example.com:6443.
hub: ""
# The one-time token. The chart stores it in a Secret. Only the first start needs it.
token: ""
# Instead of `token`: a Secret with the key token.
existingSecret: ""

# The hub reads these when the cluster joins. Afterwards, edit the Cluster on the hub. All but the
# name need a token from `kogge token create --any-labels`. Other tokens have their own values.
cluster:
  name: ""
  region: ""
  zone: ""
  provider: ""
  labels: {}

# A second agent on another node takes over if the leader's pod or node is lost. true, false, or
# auto: true unless `persistence` is on, or `rbac.create` is false. It needs the rights for a Lease.
standby: auto

# URLs at which other members reach this cluster's API server. While it answers, the cluster is not
# dead, even without an agent. Default: the endpoints of the Service default/kubernetes.
apiAdvertise: []

# The agent gets a role that can only read, and writes just its own Lease and Secret. With
# `gossip.service`, it has no standby. docs/guide/read-only.md has the details.
readOnly: false
# These add all Secrets, and the logs of pods, to that role.
readSecrets: false
readLogs: false

rbac:
  # false if you bind your own roles to the ServiceAccount.
  create: true
  # The resources that the agent may apply, such as [{apiGroups: [apps], resources: [deployments]}].
  # Default: all. That equals cluster-admin, since the agent can then apply any role.
  resources: []
  # The namespaces in which it may apply them. They must exist. Default: all, and cluster-scoped kinds.
  namespaces: []
  # true, false, or auto: true unless `resources` or `namespaces` narrow the role.
  # Impersonation serves logs, exec and the cluster's API through the hub. It equals cluster-admin.
  impersonate: auto
  # The node autoscaler cordons nodes, evicts pods, resizes NodeGroups, and reads volumes and budgets.
  # Here auto is also true with a `nodeProvider`.
  nodeAutoscaler: auto

# program, cluster-api, aws or grpc: the provider with which the node autoscaler adds and removes
# machines. docs/guide/nodes.md has the further values of each.
nodeProvider: ""

# The identity is in the Secret NAME-identity. A volume also keeps the last desired state, so that a
# new pod repairs the cluster while the hub is down. `helm uninstall` keeps both. Two pods cannot
# share the volume, so there is no standby with it.
persistence:
  enabled: false
  size: 1Gi
  # Default: the cluster's default StorageClass.
  storageClass: ""
  existingClaim: ""

# An agent needs no open port. But a failover takes five minutes if no other agent observes this one,
# and of two agents that observe each other, one needs the port. Open it for at least three.
gossip:
  # HOST or HOST:PORT at which other members reach this agent. Default: detected, if they can.
  advertise: ""
  # A LoadBalancer has only TCP, since those of AWS and Google get no address with two protocols.
  # Gossip prefers UDP, and works without it.
  service:
    enabled: false
    type: LoadBalancer
    port: 7947
    annotations: {}
    # Puts the UDP port into a second Service, NAME-gossip-udp. Both must get the same address, for
    # example by your cloud's annotations.
    udp:
      enabled: false
      annotations: {}

# It needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The agent's memory grows with the cluster's pods. So it has no default limit.
resources:
  requests:
    cpu: 20m
    memory: 64Mi

image:
  # No image is published. Build deploy/Containerfile, and push it to your registry.
  repository: kogge
  # Default: the chart's appVersion.
  tag: ""
  # Replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# "::" on a cluster with IPv6.
bindAddress: 0.0.0.0
# text or json
logFormat: text
# Further flags, from `kogge agent --help`, and the variables and files that they need.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Both contexts meet the Pod Security Standard `restricted`.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # With `Always`, each mount would make the keys readable for the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

fullnameOverride: ""
podLabels: {}
podAnnotations: {}
# Such as eks.amazonaws.com/role-arn.
serviceAccountAnnotations: {}
priorityClassName: ""
nodeSelector: {}
# The chart adds 10 s for the taints not-ready and unreachable, unless the list covers them or the
# agent has no Lease.
tolerations: []
# The chart adds a preference for different nodes, unless this has a podAntiAffinity.
affinity: {}
