# A team, as kogge init --team has written it. Edit this file as you like.
# Deleting it deletes the team's releases and their data.
apiVersion: v1
kind: Namespace
metadata:
  name: %name%
  labels: {pod-security.kubernetes.io/enforce: baseline} # no pod reaches its node
---
apiVersion: kogge.dev/v1alpha1
kind: TenantPolicy
metadata: {name: %name%}
spec:
  namespaces: [%name%]
  clusters:
    labelSelector:
      matchExpressions: [{key: env, operator: In, values: [%environments%]}]
  sources: [%repository%]
  dnsNames: [] # the names that the team may publish
  limits: {objects: 500, sources: 20, instances: 200}
---
# Each cluster of these environments gets the limits, the rights, and an instance of each HelmRelease.
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: team, namespace: %name%}
spec:
  resourceSelectors:
  - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease}
  - {apiVersion: v1, kind: ResourceQuota}
  - {apiVersion: v1, kind: LimitRange}
  - {apiVersion: v1, kind: ServiceAccount, name: ci}
  - {apiVersion: v1, kind: ServiceAccount, name: deployer}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, name: deployer}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, name: developers}
  placement:
    clusterAffinity:
      labelSelector:
        matchExpressions: [{key: env, operator: In, values: [%environments%]}]
---
# The limits on each cluster.
apiVersion: v1
kind: ResourceQuota
metadata: {name: team, namespace: %name%}
spec:
  hard: {pods: "50", requests.cpu: "8", requests.memory: 16Gi, requests.storage: 100Gi}
---
# The quota refuses a container without requests, so such a container gets these.
apiVersion: v1
kind: LimitRange
metadata: {name: team, namespace: %name%}
spec:
  limits: [{type: Container, defaultRequest: {cpu: 100m, memory: 128Mi}}]
---
# Developers read their objects and logs. They change them through Git.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: developers, namespace: %name%}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: Group, name: %group%}]
---
# On-call duty approves and undoes releases. Name a smaller group if you have one.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: on-call, namespace: %name%}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:kogge:on-call"}
subjects: [{kind: Group, name: %group%}]
---
# CI and the developers preview changes with kogge plan.
apiVersion: v1
kind: ServiceAccount
metadata: {name: ci, namespace: %name%}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: plans, namespace: %name%}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:kogge:planner"}
subjects: [{kind: ServiceAccount, name: ci, namespace: %name%}, {kind: Group, name: %group%}]
---
# The team's commits act as this account. It writes HelmReleases on the hub, and their objects on the clusters.
apiVersion: v1
kind: ServiceAccount
metadata: {name: deployer, namespace: %name%}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: releases, namespace: %name%}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:kogge:releaser"}
subjects: [{kind: ServiceAccount, name: deployer, namespace: %name%}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: deployer, namespace: %name%}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: deployer, namespace: %name%}]
---
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: %name%, namespace: %name%}
spec:
  resourceSelectors: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease}]
  onFailure: Undo
  stages:
%early_stages%  - {name: %last_stage%, approval: true} # all other clusters
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: %name%, namespace: %name%}
spec:
  interval: 1m
  url: %repository%
  ref: {branch: main}
  secretRef: {name: git} # a public repository needs none
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: %name%, namespace: %name%}
spec:
  interval: 10m
  path: ./deploy
  prune: true
  serviceAccountName: deployer
  targetNamespace: %name%
  sourceRef: {kind: GitRepository, name: %name%}
  commonMetadata:
    annotations: {kogge.dev/instances: "true"} # a release waits for the policy above
---
# Failures go to the team's chat.
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Provider
metadata: {name: slack, namespace: %name%}
spec: {type: slack, secretRef: {name: slack}}
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Alert
metadata: {name: failures, namespace: %name%}
spec:
  providerRef: {name: slack}
  eventSeverity: error
  eventSources:
  - {kind: GitRepository, name: "*"}
  - {kind: Kustomization, name: "*"}
  - {kind: HelmChart, name: "*"}
  - {kind: HelmRelease, name: "*"}
  - {kind: StagedRollout, name: "*"}
