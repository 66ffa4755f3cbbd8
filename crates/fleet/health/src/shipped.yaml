# The health of well-known custom resources, from the API types of each project.
#
# The expressions are those of Flux's healthCheckExprs: the first true one of inProgress, failed and
# current decides. An object is in progress if none is true, if one reads a missing field, or if its
# status.observedGeneration is stale. Each kind needs rows in cases.yaml, and a name in the guide.
#
# `pending` is kogge's own. It marks an object in progress that may stay so for ever although it
# works as intended. Gates and Kustomizations do not wait for such an object.
#
# shipped-workloads.yaml has the rules for jobs and other workloads.

# Argo Rollouts. A Rollout that is Paused waits in the middle of an update. The annotation has the
# generation of the Deployment in spec.workloadRef.
- group: argoproj.io
  kinds: [Rollout]
  inProgress: >-
    has(status.workloadObservedGeneration)
    && int(metadata.?annotations[?'rollout.argoproj.io/workload-generation'].orValue('0'))
      > int(status.workloadObservedGeneration)
  failed: status.phase == 'Degraded'
  current: status.phase == 'Healthy'
- group: argoproj.io
  kinds: [AnalysisRun, Experiment]
  failed: status.phase in ['Failed', 'Error', 'Inconclusive']
  current: status.phase == 'Successful'

# Flagger
- group: flagger.app
  kinds: [Canary]
  failed: status.phase == 'Failed'
  current: status.phase in ['Initialized', 'Succeeded']

# cert-manager. A certificate stays ready while it is renewed, also if that fails.
- group: cert-manager.io
  kinds: [Certificate]
  inProgress: &ready-is-stale >-
    status.conditions.exists(c, c.type == 'Ready'
      && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
  failed: >-
    status.conditions.exists(c, c.type == 'Ready' && c.status == 'False')
    && status.conditions.exists(c, c.type == 'Issuing' && c.status == 'False'
      && (!has(c.observedGeneration) || c.observedGeneration == metadata.generation))
  current: &ready status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
- group: cert-manager.io
  kinds: [Issuer, ClusterIssuer]
  inProgress: *ready-is-stale
  failed: &not-ready status.conditions.exists(c, c.type == 'Ready' && c.status == 'False')
  current: *ready

# External Secrets
- group: external-secrets.io
  kinds: [ExternalSecret, ClusterExternalSecret, PushSecret, SecretStore, ClusterSecretStore]
  failed: *not-ready
  current: *ready

# Sealed Secrets
- group: bitnami.com
  kinds: [SealedSecret]
  failed: status.conditions.exists(c, c.type == 'Synced' && c.status == 'False')
  current: status.conditions.exists(c, c.type == 'Synced' && c.status == 'True')

# Gateway API. A Gateway behind node ports may serve without an address.
- group: gateway.networking.k8s.io
  kinds: [GatewayClass]
  inProgress: &accepted-is-stale >-
    status.conditions.exists(c, c.type in ['Accepted', 'Programmed']
      && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
  failed: status.conditions.exists(c, c.type == 'Accepted' && c.status == 'False' && c.reason != 'Pending')
  current: status.conditions.exists(c, c.type == 'Accepted' && c.status == 'True')
- group: gateway.networking.k8s.io
  kinds: [Gateway]
  inProgress: *accepted-is-stale
  failed: >-
    status.conditions.exists(c, c.status == 'False' && (c.type == 'Accepted' && c.reason != 'Pending'
      || c.type == 'Programmed' && c.reason in ['Invalid', 'AddressNotUsable']
      || c.type == 'ResolvedRefs' && c.reason != 'Pending'
        && (!has(c.observedGeneration) || c.observedGeneration == metadata.generation)))
    || has(status.listeners) && status.listeners.exists(l, l.conditions.exists(c,
      c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False' && c.reason != 'Pending'
      || c.type == 'Conflicted' && c.status == 'True'))
  current: status.conditions.exists(c, c.type == 'Programmed' && c.status == 'True')
  pending:
    message: no load balancer has given it an address yet
    when: >-
      status.conditions.exists(c, c.type == 'Programmed' && c.reason == 'AddressNotAssigned'
        && (!has(c.observedGeneration) || c.observedGeneration == metadata.generation))
# The entry of a former parent may stay with its old generation, so only current entries count.
- group: gateway.networking.k8s.io
  kinds: [HTTPRoute, GRPCRoute, TLSRoute, TCPRoute, UDPRoute]
  failed: >-
    status.parents.exists(p, p.conditions.exists(c,
      (!has(c.observedGeneration) || c.observedGeneration == metadata.generation)
      && (c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False' && c.reason != 'Pending'
        || c.type == 'PartiallyInvalid' && c.status == 'True')))
  current: >-
    status.parents.exists(p, p.conditions.exists(c, c.type == 'Accepted'
      && (!has(c.observedGeneration) || c.observedGeneration == metadata.generation)))
    && status.parents.all(p, p.conditions.all(c, c.type != 'Accepted' || c.status == 'True'
      || has(c.observedGeneration) && c.observedGeneration != metadata.generation))
  pending:
    message: it names no parent
    when: '!has(spec.parentRefs) || size(spec.parentRefs) == 0'
- group: gateway.networking.k8s.io
  kinds: [BackendTLSPolicy]
  failed: >-
    status.ancestors.exists(a, a.conditions.exists(c,
      (!has(c.observedGeneration) || c.observedGeneration == metadata.generation)
      && c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False' && c.reason != 'Pending'))
  current: >-
    status.ancestors.exists(a, a.conditions.exists(c, c.type == 'Accepted'
      && (!has(c.observedGeneration) || c.observedGeneration == metadata.generation)))
    && status.ancestors.all(a, a.conditions.all(c, c.type != 'Accepted' || c.status == 'True'
      || has(c.observedGeneration) && c.observedGeneration != metadata.generation))
  pending:
    message: no Gateway uses it
    when: size(status.ancestors) == 0

# KEDA. An idle or paused object is healthy. A fallback replaces a scaler that fails.
- group: keda.sh
  kinds: [ScaledObject, ScaledJob]
  failed: >-
    status.conditions.exists(c, c.type == 'Ready' && c.status == 'False'
      || c.type == 'Fallback' && c.status == 'True')
  current: status.conditions.exists(c, c.type in ['Ready', 'Paused'] && c.status == 'True')

# CloudNativePG. The phases of a Cluster are sentences.
- group: postgresql.cnpg.io
  kinds: [Cluster]
  failed: >-
    ['Cluster is unrecoverable', 'Cluster is in an unrecoverable', 'Cluster cannot',
      'Cluster has incomplete', 'Unable to', 'Invalid'].exists(start, status.phase.startsWith(start))
  current: >-
    status.phase == 'Cluster in healthy state'
    || status.conditions.exists(c, c.type == 'cnpg.io/hibernation' && c.status == 'True')
- group: postgresql.cnpg.io
  kinds: [Backup]
  failed: status.phase in ['failed', 'walArchivingFailing', 'invalid backup definition']
  current: status.phase == 'completed'
- group: postgresql.cnpg.io
  kinds: [Database]
  failed: '!status.applied'
  current: status.applied
  pending:
    message: its database cluster is a replica
    when: status.message == 'waiting for the cluster to become primary'

# Strimzi reports a failure as NotReady, and so the first deployment.
- group: kafka.strimzi.io
  kinds: [Kafka, KafkaConnect, KafkaConnector, KafkaMirrorMaker2, KafkaBridge, KafkaTopic, KafkaUser]
  failed: >-
    status.conditions.exists(c, c.type == 'Ready' && c.status == 'False'
      || c.type == 'NotReady' && c.status == 'True' && !(has(c.reason) && c.reason == 'Creating'))
  current: status.conditions.exists(c, c.type in ['Ready', 'Unmanaged'] && c.status == 'True')
  pending:
    message: paused
    when: status.conditions.exists(c, c.type == 'ReconciliationPaused' && c.status == 'True')

# Prometheus Operator. Available is Degraded while some pods are not ready, as in each rollout.
- group: monitoring.coreos.com
  kinds: [Prometheus, PrometheusAgent, Alertmanager, ThanosRuler]
  inProgress: >-
    status.conditions.exists(c, c.type in ['Available', 'Reconciled']
      && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
  failed: status.conditions.exists(c, c.type == 'Reconciled' && c.status == 'False')
  current: status.conditions.exists(c, c.type == 'Available' && c.status == 'True')

# Elastic. A yellow cluster serves all data, and a single node is always yellow. Kibana and the
# others are red until their first pod is ready.
- group: elasticsearch.k8s.elastic.co
  kinds: [Elasticsearch]
  failed: status.phase in ['Invalid', 'Stalled'] || status.phase == 'Ready' && status.health == 'red'
  current: status.phase == 'Ready' && status.health in ['green', 'yellow']
- group: kibana.k8s.elastic.co
  kinds: [Kibana]
  failed: has(status.associationStatus) && status.associationStatus == 'Failed'
  current: &green status.health == 'green'
- group: beat.k8s.elastic.co
  kinds: [Beat]
  failed: >-
    has(status.elasticsearchAssociationStatus) && status.elasticsearchAssociationStatus == 'Failed'
    || has(status.kibanaAssociationStatus) && status.kibanaAssociationStatus == 'Failed'
  current: *green
  pending:
    message: it expects no pod
    when: status.health == 'red' && !has(status.expectedNodes)

# Rook. Ceph serves with a warning, which may last for days. Its health check can be turned off.
- group: ceph.rook.io
  kinds: [CephCluster]
  failed: >-
    status.phase == 'Failure' || has(status.state) && status.state == 'Error'
    || has(status.ceph) && status.ceph.health == 'HEALTH_ERR'
  current: >-
    status.phase in ['Ready', 'Connected']
    && (!has(status.ceph) || status.ceph.health in ['HEALTH_OK', 'HEALTH_WARN'])
- group: ceph.rook.io
  kinds: [CephBlockPool, CephFilesystem, CephObjectStore]
  failed: status.phase in ['Failure', 'Failed', 'ReconcileFailed']
  current: status.phase in ['Ready', 'Connected']

# Crossplane. A package is unhealthy while its pod starts, so it never counts as failed. Managed and
# composite resources have groups of their own, and the general rule covers their Ready and Synced.
- group: pkg.crossplane.io
  kinds: [Provider, Configuration, Function]
  inProgress: >-
    status.conditions.exists(c, c.type in ['Installed', 'Healthy']
      && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
  current: "['Installed', 'Healthy'].all(t, status.conditions.exists(c, c.type == t && c.status == 'True'))"
- group: apiextensions.crossplane.io
  kinds: [CompositeResourceDefinition]
  inProgress: >-
    status.conditions.exists(c, c.type == 'Established'
      && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
  current: >-
    status.conditions.exists(c, c.type == 'Established' && c.status == 'True')
    && status.conditions.all(c, c.type != 'Offered' || c.status == 'True')

# Cluster API. v1beta1 has Ready, with a severity. v1beta2 has Available and RollingOut. A
# MachineDeployment without conditions is also Running while its old machines are ready.
- group: cluster.x-k8s.io
  kinds: [Cluster, Machine, MachineDeployment]
  failed: &machines-failed >-
    has(status.phase) && status.phase == 'Failed' || has(status.failureReason)
    || has(status.conditions) && status.conditions.exists(c, c.type == 'Ready' && c.status == 'False'
      && has(c.severity) && c.severity == 'Error')
  current: &machines-current >-
    has(status.conditions) && status.conditions.exists(c, c.type in ['Ready', 'Available'])
    && status.conditions.all(c, !(c.type in ['Ready', 'Available']) || c.status == 'True')
    && !status.conditions.exists(c, c.type in ['RollingOut', 'ScalingUp'] && c.status == 'True')
    && (!has(status.phase) || status.phase in ['Provisioned', 'Running'])
    || kind == 'MachineDeployment' && !has(status.conditions) && status.phase == 'Running'
    && status.?updatedReplicas.orValue(0) == status.?replicas.orValue(0)
    && status.?readyReplicas.orValue(0) == status.?replicas.orValue(0)
# A MachinePool of v1beta2 has neither Ready nor Available.
- group: cluster.x-k8s.io
  kinds: [MachinePool]
  failed: *machines-failed
  current: >-
    status.phase == 'Running' && (!has(status.conditions)
      || status.conditions.all(c, !(c.type in ['Ready', 'Available']) || c.status == 'True'))
- group: controlplane.cluster.x-k8s.io
  kinds: [KubeadmControlPlane]
  failed: *machines-failed
  current: *machines-current

# Knative. Ready is Unknown during a change, and False only after a failure.
- group: serving.knative.dev
  kinds: [Service, Configuration, Route, DomainMapping]
  failed: *not-ready
  current: *ready
- group: eventing.knative.dev
  kinds: [Broker, Trigger]
  failed: *not-ready
  current: *ready

# RabbitMQ. The operator retries after other faults, such as a TLS Secret that is not issued yet.
- group: rabbitmq.com
  kinds: [RabbitmqCluster]
  failed: >-
    status.conditions.exists(c, c.type == 'ReconcileSuccess' && c.status == 'False'
      && c.reason in ['InvalidConfiguration', 'UnsupportedOperation'])
  current: >-
    ['ReconcileSuccess', 'AllReplicasReady', 'ClusterAvailable'].all(t,
      status.conditions.exists(c, c.type == t && c.status == 'True'))
  pending:
    message: scaled to zero
    when: status.conditions.exists(c, c.type == 'AllReplicasReady' && c.reason == 'ScaledToZero')

# MinIO. A tenant is yellow or red while drives are offline, as in each restart.
- group: minio.min.io
  kinds: [Tenant]
  current: status.currentState == 'Initialized' && status.?healthStatus.orValue('') == 'green'

# Operator Lifecycle Manager. A resolution also fails while the catalog is missing or starts.
- group: operators.coreos.com
  kinds: [Subscription]
  failed: >-
    has(status.state) && status.state == 'UpgradeFailed'
    || has(status.conditions) && (
      status.conditions.exists(c, c.type in ['InstallPlanFailed', 'BundleUnpackFailed'] && c.status == 'True')
      || status.conditions.exists(c, c.type == 'ResolutionFailed' && c.status == 'True'
        && c.reason == 'ConstraintsNotSatisfiable')
      && status.conditions.exists(c, c.type == 'CatalogSourcesUnhealthy' && c.status == 'False'))
  current: >-
    has(status.state) && status.state == 'AtLatestKnown'
    && !status.?conditions.orValue([]).exists(c, c.type == 'ResolutionFailed' && c.status == 'True')
  pending:
    message: an upgrade waits for approval
    when: >-
      has(status.installedCSV) && status.conditions.exists(c, c.type == 'InstallPlanPending'
        && c.status == 'True' && c.reason == 'RequiresApproval')
- group: operators.coreos.com
  kinds: [CatalogSource]
  failed: has(status.reason) && status.reason == 'SpecInvalidError'
  current: has(status.connectionState) && status.connectionState.lastObservedState == 'READY'

# CSI snapshots. The controller retries after an error, and may keep the error after a success.
- group: snapshot.storage.k8s.io
  kinds: [VolumeSnapshot, VolumeSnapshotContent]
  current: has(status.readyToUse) && status.readyToUse

# Grafana Operator. The last stage of an instance fails until its pod answers, and so does the
# synchronization of a dashboard. InvalidModelResolution includes a failed download.
- group: grafana.integreatly.org
  kinds: [Grafana]
  inProgress: >-
    has(status.conditions) && status.conditions.exists(c, c.type == 'GrafanaReady'
      && has(c.observedGeneration) && c.observedGeneration != metadata.generation)
  current: status.stage == 'complete' && status.stageStatus == 'success'
  pending: &grafana-suspended
    message: suspended
    when: >-
      status.conditions.exists(c, c.type == 'Suspended' && c.status == 'True'
        && c.observedGeneration == metadata.generation)
- group: grafana.integreatly.org
  kinds: [GrafanaDashboard, GrafanaDatasource, GrafanaFolder, GrafanaLibraryPanel, GrafanaAlertRuleGroup,
    GrafanaContactPoint, GrafanaMuteTiming, GrafanaNotificationPolicy, GrafanaNotificationTemplate,
    GrafanaServiceAccount, GrafanaManifest]
  failed: >-
    status.conditions.exists(c, c.type in ['InvalidSpec', 'NotificationPolicyLoopDetected']
      && c.status == 'True' && c.reason != 'InvalidModelResolution'
      && c.observedGeneration == metadata.generation)
  current: >-
    status.conditions.exists(c, c.type.endsWith('Synchronized') && c.status == 'True'
      && c.observedGeneration == metadata.generation)
    && !status.conditions.exists(c, c.type in ['InvalidSpec', 'NoMatchingInstance', 'NoMatchingFolder']
      && c.status == 'True' && c.observedGeneration == metadata.generation)
  pending: *grafana-suspended
