# docs/guide/run-on-kubernetes.md explains these values.

# Host names and IP addresses at which agents and users reach the hub. The hub's certificate contains
# all of them, its kubeconfig the first. The name of the Service is always added.
names: []

# More than one needs `etcd` and `encryption`. docs/operations/replicas.md explains them.
replicas: 1

etcd:
  # URLs of its members. With them the hub is a StatefulSet, and has its store in etcd.
  servers: []
  prefix: /kogge
  # A Secret with the keys ca.crt, tls.crt and tls.key.
  existingSecret: ""

# The Service of the API and the gossip. A LoadBalancer has only TCP, since those of AWS and Google
# get no address with two protocols. Gossip prefers UDP, and works without it.
service:
  type: ClusterIP
  port: 6443
  gossipPort: 7946
  # Gives a ClusterIP or a NodePort the UDP port too. A LoadBalancer keeps it if it has an address.
  gossipUDP: true
  annotations: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  # Puts the UDP port into a second Service, NAME-gossip-udp. Both must get the same address, for
  # example by your cloud's annotations.
  udp:
    enabled: false
    annotations: {}

# An Ingress for the host names in `names` and `tls.hosts`, on port 443. The controller must pass
# TLS through, since agents authenticate with client certificates.
ingress:
  enabled: false
  className: ""
  # HAProxy's controller needs haproxy.org/ssl-passthrough: "true".
  annotations:
    nginx.ingress.kubernetes.io/ssl-passthrough: "true"

gossip:
  # HOST or HOST:PORT of the Service for agents. Default: the first name, with service.gossipPort.
  advertise: ""

# A certificate of your own, for browsers. It serves its names that are not in `names`.
tls:
  # A Secret of type kubernetes.io/tls.
  existingSecret: ""
  # Those names, for the Ingress.
  hosts: []

# The volume of the store and the keys, or one for each replica. `helm uninstall` keeps it.
persistence:
  size: 10Gi
  # Default: the cluster's default StorageClass.
  storageClass: ""
  existingClaim: ""

# A Secret with an EncryptionConfiguration. Without it, the hub keeps its key on the volume.
encryption:
  existingSecret: ""
  key: encryption.yaml

# A Secret with the file of `kogge identity export`, to replace a hub that lost its volume.
identity:
  existingSecret: ""
  key: identity.json

oidc:
  issuerURL: ""
  clientID: ""
  usernameClaim: ""
  usernamePrefix: ""
  groupsClaim: ""
  groupsPrefix: ""
  # A Secret with the key client-secret, for signing in to the console.
  existingSecret: ""

# The webhooks of Receivers: plain HTTP on port 9292 of the Service NAME-webhooks.
webhooks:
  enabled: false
  ingress:
    # Creates an Ingress for this host.
    host: ""
    className: ""
    annotations: {}
    # A Secret of type kubernetes.io/tls.
    tlsSecret: ""

# Closes the port for metrics, which has no authentication. The cluster's network must support it.
networkPolicy:
  enabled: false
  # The peers that may read the metrics, as in `from` of a NetworkPolicy.
  metricsFrom: []
  # Rules as in `egress` of a NetworkPolicy. Without any, the hub may connect to everything.
  egress: []

# The first two need the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# A ConfigMap for the sidecar of Grafana's chart.
dashboards:
  enabled: false
  labels:
    grafana_dashboard: "1"

# The hub holds all its objects in memory, and runs helm and kustomize. So it has no default limit.
resources:
  requests:
    cpu: 250m
    memory: 512Mi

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
# Further flags, from `kogge hub --help`, and the variables and files that they need.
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

# The hub's identity at the cloud that runs it, for registries, SOPS and backups.
# docs/guide/clouds.md explains it.
cloudIdentity:
  # aws, gcp or azure. The chart then creates a ServiceAccount with the name of its other objects.
  provider: ""
  # The annotations of that ServiceAccount, which name the role in the cloud.
  annotations: {}
# An existing ServiceAccount, instead of that one.
serviceAccountName: ""

fullnameOverride: ""
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# Default for replicas: spread over zones and nodes, where that is possible.
topologySpreadConstraints: []
