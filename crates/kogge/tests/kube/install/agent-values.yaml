# Every optional part of the agent's chart.
hub: https://hub.example.com
existingSecret: token
cluster: {name: eu-1, region: eu, zone: eu-a, provider: metal, labels: {tier: gold}}
rbac: {resources: [{apiGroups: [""], resources: [configmaps]}], namespaces: [default], impersonate: true}
persistence: {enabled: true}
gossip: {advertise: eu-1.example.com, service: {enabled: true, udp: {enabled: true}}}
serviceMonitor: {enabled: true}
