# Every optional part of the hub's chart.
names: [hub.example.com, 192.0.2.1]
bindAddress: "::"
service: {type: LoadBalancer, loadBalancerSourceRanges: [192.0.2.0/24], annotations: {a: b}, udp: {enabled: true}}
ingress: {enabled: true, className: nginx}
gossip: {advertise: "gossip.example.com:7946"}
tls: {existingSecret: public, hosts: [console.example.com]}
persistence: {storageClass: fast}
encryption: {existingSecret: keys}
identity: {existingSecret: identity}
oidc: {issuerURL: "https://id.example.com", clientID: kogge, groupsPrefix: "oidc:", existingSecret: oidc}
webhooks: {enabled: true, ingress: {host: hooks.example.com, tlsSecret: hooks}}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true}
dashboards: {enabled: true}
extraArgs: [--no-cross-namespace-refs]
extraEnv: [{name: TZ, value: UTC}]
extraVolumes: [{name: audit, configMap: {name: audit}}]
extraVolumeMounts: [{name: audit, mountPath: /etc/audit}]
podLabels: {a: b}
podAnnotations: {a: b}
tolerations: [{operator: Exists}]
