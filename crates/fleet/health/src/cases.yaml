# Statuses as the controllers write them, by their verdict. The object has generation 2,
# and the `spec` of its entry.
# A condition is written TYPE=STATUS/REASON, and @1 gives it an observedGeneration.
- kinds: [argoproj.io/Rollout]
  Current:
  - {phase: Healthy, observedGeneration: '2', conditions: [Available=True, Healthy=True, Paused=False]}
  - {phase: Healthy, observedGeneration: '2', workloadObservedGeneration: '3'}
  InProgress:
  - {phase: Progressing, observedGeneration: '2', message: more replicas need to be updated}
  - {phase: Paused, observedGeneration: '2', message: CanaryPauseStep, conditions: [Available=True]}
  - {phase: Healthy, observedGeneration: '1'}
  - {phase: Degraded, observedGeneration: '1'}
  Failed:
  - {phase: Degraded, observedGeneration: '2', conditions: [Available=True, Progressing=False/RolloutAborted]}
- kinds: [argoproj.io/AnalysisRun, argoproj.io/Experiment]
  Current: [{phase: Successful}]
  InProgress: [{phase: Pending}, {phase: Running}]
  Failed: [{phase: Failed}, {phase: Error}, {phase: Inconclusive}]
- kinds: [flagger.app/Canary]
  Current: [{phase: Initialized}, {phase: Succeeded, canaryWeight: 0, conditions: [Promoted=True]}]
  InProgress: [{phase: Initializing}, {phase: Progressing, canaryWeight: 20}, {phase: WaitingPromotion}]
  Failed: [{phase: Failed, failedChecks: 0, conditions: [Promoted=False/Failed]}]
- kinds: [cert-manager.io/Certificate]
  Current:
  - {conditions: [Ready=True@2]}
  - {conditions: [Ready=True@2, Issuing=True/Renewing@2]}
  InProgress:
  - {conditions: [Ready=False/DoesNotExist@2, Issuing=True/DoesNotExist@2]}
  - {conditions: [Ready=True@1]}
  - {conditions: [Ready=False/DoesNotExist@2, Issuing=False/Failed@1]}
  Failed:
  - {failedIssuanceAttempts: 1, conditions: [Ready=False/DoesNotExist@2, Issuing=False/Failed@2]}
- kinds: [cert-manager.io/Issuer, cert-manager.io/ClusterIssuer]
  Current: [{acme: {}, conditions: [Ready=True/ACMEAccountRegistered@2]}]
  InProgress: [{acme: {}}, {conditions: [Ready=True@1]}, {conditions: [Ready=False@1]}]
  Failed: [{conditions: [Ready=False/ErrGetKeyPair@2]}]
- kinds: [external-secrets.io/ExternalSecret, external-secrets.io/ClusterExternalSecret,
    external-secrets.io/PushSecret, external-secrets.io/SecretStore, external-secrets.io/ClusterSecretStore]
  Current: [{conditions: [Ready=True/SecretSynced]}]
  InProgress: [{refreshTime: null}]
  Failed: [{conditions: [Ready=False/SecretSyncedError]}]
- kinds: [bitnami.com/SealedSecret]
  Current: [{observedGeneration: 2, conditions: [Synced=True]}]
  InProgress: [{observedGeneration: 1, conditions: [Synced=True]}]
  Failed: [{observedGeneration: 2, conditions: [Synced=False]}]
- kinds: [gateway.networking.k8s.io/GatewayClass]
  Current: [{conditions: [Accepted=True@2]}]
  InProgress: [{conditions: [Accepted=Unknown/Pending]}, {conditions: [Accepted=True@1]}]
  Failed: [{conditions: [Accepted=False/InvalidParameters@2]}]
- kinds: [gateway.networking.k8s.io/Gateway]
  Current:
  - conditions: [Accepted=True@2, Programmed=True@2]
    listeners: [{name: http, conditions: [Accepted=True@2, ResolvedRefs=True@2, Conflicted=False@2]}]
  - {conditions: [Accepted=True@2, Programmed=True@2, ResolvedRefs=False/RefNotPermitted@1]}
  InProgress:
  - {conditions: [Accepted=Unknown/Pending, Programmed=Unknown/Pending]}
  - {conditions: [Accepted=True@2, Programmed=False/NoResources@2]}
  - {conditions: [Accepted=True@1, Programmed=False/AddressNotAssigned@1]}
  - {conditions: [Accepted=True@1, Programmed=True@1]}
  Pending: [{conditions: [Accepted=True@2, Programmed=False/AddressNotAssigned@2]}]
  Failed:
  - {conditions: [Accepted=False/ListenersNotValid@2, Programmed=False/Invalid@2]}
  - {conditions: [Accepted=True@2, Programmed=True@2, ResolvedRefs=False/InvalidClientCertificateRef@2]}
  - conditions: [Accepted=True@2, Programmed=True@2]
    listeners: [{name: https, conditions: [ResolvedRefs=False/InvalidCertificateRef@2]}]
- kinds: [gateway.networking.k8s.io/HTTPRoute, gateway.networking.k8s.io/GRPCRoute,
    gateway.networking.k8s.io/TLSRoute, gateway.networking.k8s.io/TCPRoute, gateway.networking.k8s.io/UDPRoute]
  spec: {parentRefs: [{name: public}]}
  Current:
  - {parents: [{conditions: [Accepted=True@2, ResolvedRefs=True@2]}]}
  - {parents: [{conditions: [Accepted=False/NoMatchingParent@1]}, {conditions: [Accepted=True@2]}]}
  InProgress:
  - {parents: []}
  - {parents: [{conditions: [Accepted=True@2]}, {conditions: [Accepted=Unknown/Pending@2]}]}
  - {parents: [{conditions: [Accepted=True@1]}]}
  Failed:
  - {parents: [{conditions: [Accepted=True@2]}, {conditions: [Accepted=False/NotAllowedByListeners@2]}]}
  - {parents: [{conditions: [Accepted=True@2, ResolvedRefs=False/BackendNotFound@2]}]}
- kinds: [gateway.networking.k8s.io/BackendTLSPolicy]
  Current:
  - {ancestors: [{conditions: [Accepted=True@2, ResolvedRefs=True@2]}]}
  - {ancestors: [{conditions: [Accepted=False/Conflicted@1]}, {conditions: [Accepted=True@2]}]}
  InProgress: [{ancestors: [{conditions: [Accepted=True@1]}]}]
  Pending: [{ancestors: []}]
  Failed:
  - {ancestors: [{conditions: [Accepted=True@2]}, {conditions: [Accepted=False/NoValidCACertificate@2]}]}
  - {ancestors: [{conditions: [Accepted=True@2, ResolvedRefs=False/InvalidCACertificateRef@2]}]}
- kinds: [keda.sh/ScaledObject, keda.sh/ScaledJob]
  Current:
  - {conditions: [Ready=True, Active=False/ScalerNotActive, Fallback=False, Paused=Unknown]}
  - {conditions: [Ready=Unknown, Paused=True]}
  InProgress: [{conditions: [Ready=Unknown, Active=Unknown, Fallback=Unknown]}]
  Failed: [{conditions: [Ready=False/ScaledObjectCheckFailed]}, {conditions: [Ready=True, Fallback=True]}]
- kinds: [postgresql.cnpg.io/Cluster]
  Current: [{phase: Cluster in healthy state, readyInstances: 3, conditions: [Ready=True]}]
  InProgress:
  - {phase: Setting up primary, conditions: [Ready=False/ClusterIsNotReady]}
  - {phase: Switchover in progress, conditions: [Ready=False/ClusterIsNotReady]}
  Failed:
  - {phase: Cluster is unrecoverable and needs manual intervention, conditions: [Ready=False]}
  - {phase: 'Cluster is in an unrecoverable state, needs manual intervention'}
  - {phase: Unable to create required cluster objects}
- kinds: [postgresql.cnpg.io/Backup]
  Current: [{phase: completed}]
  InProgress: [{phase: pending}, {phase: running}]
  Failed: [{phase: failed}, {phase: walArchivingFailing}]
- kinds: [postgresql.cnpg.io/Database]
  Current: [{applied: true, observedGeneration: 2}]
  InProgress: [{applied: true, observedGeneration: 1}, {message: waiting for the cluster}]
  Pending: [{message: waiting for the cluster to become primary}]
  Failed: [{applied: false, message: role does not exist}]
- kinds: [kafka.strimzi.io/Kafka, kafka.strimzi.io/KafkaConnect, kafka.strimzi.io/KafkaConnector,
    kafka.strimzi.io/KafkaMirrorMaker2, kafka.strimzi.io/KafkaBridge, kafka.strimzi.io/KafkaTopic,
    kafka.strimzi.io/KafkaUser]
  Current: [{observedGeneration: 2, conditions: [Warning=True/KafkaStorage, Ready=True]}, {conditions: [Unmanaged=True]}]
  Pending: [{observedGeneration: 2, conditions: [ReconciliationPaused=True]}]
  InProgress:
  - {observedGeneration: 2, conditions: [NotReady=True/Creating]}
  - {observedGeneration: 1, conditions: [ReconciliationPaused=True]}
  - {observedGeneration: 1, conditions: [Ready=True]}
  Failed:
  - {observedGeneration: 2, conditions: [NotReady=True/TimeoutException]}
  - {observedGeneration: 2, conditions: [Ready=False/KafkaError]}
- kinds: [monitoring.coreos.com/Prometheus, monitoring.coreos.com/PrometheusAgent,
    monitoring.coreos.com/Alertmanager, monitoring.coreos.com/ThanosRuler]
  Current: [{availableReplicas: 2, conditions: [Available=True@2, Reconciled=True@2]}]
  InProgress:
  - {conditions: [Available=Degraded/SomePodsNotReady@2, Reconciled=True@2]}
  - {conditions: [Available=False/NoPodReady@2, Reconciled=True@2]}
  - {conditions: [Available=True@1, Reconciled=True@1]}
  Failed: [{conditions: [Available=True@2, Reconciled=False/ReconciliationFailed@2]}]
- kinds: [elasticsearch.k8s.elastic.co/Elasticsearch]
  Current: [{phase: Ready, health: green, observedGeneration: 2}, {phase: Ready, health: yellow}]
  InProgress:
  - {phase: ApplyingChanges, health: red}
  - {phase: MigratingData, health: green}
  - {phase: Ready, health: unknown}
  - {phase: Ready, health: green, observedGeneration: 1}
  Failed: [{phase: Ready, health: red}, {phase: Invalid}, {phase: Stalled, health: green}]
- kinds: [kibana.k8s.elastic.co/Kibana]
  Current: [{health: green, associationStatus: Established, observedGeneration: 2}]
  InProgress: [{health: red, associationStatus: Pending}, {health: green, observedGeneration: 1}]
  Failed: [{health: red, associationStatus: Failed}]
- kinds: [beat.k8s.elastic.co/Beat]
  Current: [{health: green, expectedNodes: 3, availableNodes: 3}]
  InProgress: [{health: yellow}, {health: red, expectedNodes: 3}, {health: green, observedGeneration: 1}]
  Pending: [{health: red, observedGeneration: 2}]
  Failed: [{health: red, elasticsearchAssociationStatus: Failed}, {health: red, kibanaAssociationStatus: Failed}]
- kinds: [ceph.rook.io/CephCluster]
  Current:
  - {phase: Ready, state: Created, ceph: {health: HEALTH_OK}, observedGeneration: 2}
  - {phase: Ready, state: Created}
  - {phase: Connected, ceph: {health: HEALTH_WARN}}
  InProgress:
  - {phase: Progressing, state: Creating, message: Configuring Ceph Mons}
  - {phase: Ready, ceph: {health: HEALTH_OK}, observedGeneration: 1}
  Failed: [{phase: Ready, ceph: {health: HEALTH_ERR}}, {phase: Progressing, state: Error}, {phase: Failure}]
- kinds: [ceph.rook.io/CephBlockPool, ceph.rook.io/CephFilesystem, ceph.rook.io/CephObjectStore]
  Current: [{phase: Ready, observedGeneration: 2}]
  InProgress: [{phase: Progressing}, {phase: Ready, observedGeneration: 1}]
  Failed: [{phase: Failure}]
- kinds: [pkg.crossplane.io/Provider, pkg.crossplane.io/Configuration, pkg.crossplane.io/Function]
  Current: [{conditions: [Installed=True@2, Healthy=True@2]}]
  InProgress:
  - {conditions: [Installed=False/UnpackingPackage]}
  - {conditions: [Installed=True, Healthy=False/UnhealthyPackageRevision]}
  - {conditions: [Installed=True@1, Healthy=True@1]}
- kinds: [apiextensions.crossplane.io/CompositeResourceDefinition]
  Current: [{conditions: [Established=True]}, {conditions: [Established=True@2, Offered=True@2]}]
  InProgress: [{conditions: [Established=True, Offered=False]}, {conditions: [Established=True@1]}]
- kinds: [cluster.x-k8s.io/Cluster, cluster.x-k8s.io/Machine, cluster.x-k8s.io/MachineDeployment,
    controlplane.cluster.x-k8s.io/KubeadmControlPlane]
  Current:
  - {phase: Provisioned, observedGeneration: 2, conditions: [Ready=True]}
  - {phase: Running, conditions: [Available=True@2, RollingOut=False@2, ScalingUp=False@2]}
  - {conditions: [Available=True@2]}
  InProgress:
  - {phase: Provisioning, conditions: [{type: Ready, status: 'False', severity: Info}]}
  - {phase: Running, conditions: [Available=True@2, RollingOut=True@2]}
  - {phase: ScalingUp, conditions: [Available=True]}
  - {phase: Provisioned, observedGeneration: 1, conditions: [Ready=True]}
  Failed:
  - {phase: Failed, failureReason: CreateError}
  - {conditions: [{type: Ready, status: 'False', severity: Error}]}
- kinds: [cluster.x-k8s.io/MachineDeployment]
  Current:
  - {phase: Running, observedGeneration: 2, replicas: 3, updatedReplicas: 3, readyReplicas: 3}
  - {phase: Running, observedGeneration: 2}
  InProgress:
  - {phase: Running, observedGeneration: 2, replicas: 4, updatedReplicas: 1, readyReplicas: 3}
  - {phase: ScalingUp, observedGeneration: 2, replicas: 3, updatedReplicas: 3}
- kinds: [cluster.x-k8s.io/Machine]
  InProgress: [{phase: Running}]
- kinds: [cluster.x-k8s.io/MachinePool]
  Current:
  - {phase: Running, observedGeneration: 2, conditions: [Ready=True]}
  - {phase: Running, observedGeneration: 2, conditions: [Paused=False@2]}
  - {phase: Running}
  InProgress: [{phase: Provisioned, conditions: [Ready=True]}, {phase: Scaling}, {phase: Running, conditions: [Ready=False]}]
  Failed: [{phase: Failed}]
- kinds: [serving.knative.dev/Service, serving.knative.dev/Configuration, serving.knative.dev/Route,
    serving.knative.dev/DomainMapping, eventing.knative.dev/Broker, eventing.knative.dev/Trigger]
  Current: [{observedGeneration: 2, conditions: [Ready=True]}]
  InProgress:
  - {observedGeneration: 2, conditions: [Ready=Unknown/RevisionMissing]}
  - {observedGeneration: 1, conditions: [Ready=True]}
  Failed: [{observedGeneration: 2, conditions: [Ready=False/RevisionFailed]}]
- kinds: [rabbitmq.com/RabbitmqCluster]
  Current:
  - observedGeneration: 2
    conditions: [AllReplicasReady=True/AllPodsAreReady, ClusterAvailable=True/AtLeastOneEndpointAvailable,
      NoWarnings=False/MemoryRequestAndLimitDifferent, ReconcileSuccess=True/Success]
  InProgress:
  - {conditions: [AllReplicasReady=Unknown/MissingStatefulSet, ReconcileSuccess=Unknown/Initialising]}
  - {conditions: [AllReplicasReady=False/NotAllPodsReady, ClusterAvailable=True, ReconcileSuccess=True]}
  - {conditions: [AllReplicasReady=True, ClusterAvailable=False/NoEndpointsAvailable, ReconcileSuccess=True]}
  - {conditions: [AllReplicasReady=True, ClusterAvailable=True, ReconcileSuccess=False/TLSError]}
  - {observedGeneration: 1, conditions: [AllReplicasReady=True, ClusterAvailable=True, ReconcileSuccess=True]}
  Pending: [{conditions: [AllReplicasReady=False/ScaledToZero, ClusterAvailable=False, ReconcileSuccess=True]}]
  Failed: [{conditions: [AllReplicasReady=Unknown, ReconcileSuccess=False/InvalidConfiguration]}]
- kinds: [minio.min.io/Tenant]
  Current: [{currentState: Initialized, healthStatus: green, availableReplicas: 4, drivesOnline: 16}]
  InProgress:
  - {currentState: Provisioning initial users}
  - {currentState: Waiting for Pods to be ready}
  - {currentState: Initialized}
  - {currentState: Initialized, healthStatus: yellow, drivesOffline: 4, drivesOnline: 12, writeQuorum: 9}
  - {currentState: Initialized, healthStatus: red}
- kinds: [operators.coreos.com/Subscription]
  Current:
  - {state: AtLatestKnown, installedCSV: a.v1, conditions: [CatalogSourcesUnhealthy=False/AllCatalogSourcesHealthy]}
  - {state: AtLatestKnown, installedCSV: a.v1, conditions: [InstallPlanMissing=True/ReferencedInstallPlanNotFound]}
  InProgress:
  - {conditions: [CatalogSourcesUnhealthy=False/AllCatalogSourcesHealthy]}
  - {conditions: [CatalogSourcesUnhealthy=True, ResolutionFailed=True/ConstraintsNotSatisfiable]}
  - {state: AtLatestKnown, conditions: [CatalogSourcesUnhealthy=False, ResolutionFailed=True/ErrorPreventedResolution]}
  - {state: UpgradePending, installedCSV: a.v1, conditions: [InstallPlanPending=True/Installing]}
  - {state: UpgradePending, conditions: [InstallPlanPending=True/RequiresApproval]}
  Pending: [{state: UpgradePending, installedCSV: a.v1, conditions: [InstallPlanPending=True/RequiresApproval]}]
  Failed:
  - {conditions: [CatalogSourcesUnhealthy=False/AllCatalogSourcesHealthy, ResolutionFailed=True/ConstraintsNotSatisfiable]}
  - {state: UpgradePending, conditions: [InstallPlanFailed=True/InstallComponentFailed]}
  - {conditions: [BundleUnpackFailed=True]}
  - {state: UpgradeFailed}
- kinds: [operators.coreos.com/CatalogSource]
  Current: [{connectionState: {lastObservedState: READY}}]
  InProgress: [{connectionState: {lastObservedState: TRANSIENT_FAILURE}}, {reason: RegistryServerError}]
  Failed: [{reason: SpecInvalidError}]
- kinds: [snapshot.storage.k8s.io/VolumeSnapshot, snapshot.storage.k8s.io/VolumeSnapshotContent]
  Current: [{readyToUse: true}, {readyToUse: true, error: {message: the object has been modified}}]
  InProgress: [{readyToUse: false}, {readyToUse: false, error: {message: the object has been modified}}]
- kinds: [grafana.integreatly.org/Grafana]
  Current:
  - {stage: complete, stageStatus: success}
  - {stage: complete, stageStatus: success, conditions: [GrafanaReady=True@2]}
  InProgress:
  - {stage: ingress, stageStatus: in progress}
  - {stage: complete, stageStatus: failed, lastMessage: failed to authenticate with instance}
  - {stage: complete, stageStatus: success, conditions: [GrafanaReady=True@1]}
  Pending: [{conditions: [Suspended=True/ReconcileSuspended@2]}]
- kinds: [grafana.integreatly.org/GrafanaDashboard, grafana.integreatly.org/GrafanaDatasource,
    grafana.integreatly.org/GrafanaFolder, grafana.integreatly.org/GrafanaLibraryPanel,
    grafana.integreatly.org/GrafanaAlertRuleGroup, grafana.integreatly.org/GrafanaContactPoint,
    grafana.integreatly.org/GrafanaMuteTiming, grafana.integreatly.org/GrafanaNotificationPolicy,
    grafana.integreatly.org/GrafanaNotificationTemplate, grafana.integreatly.org/GrafanaServiceAccount,
    grafana.integreatly.org/GrafanaManifest]
  Current:
  - {conditions: [DatasourceSynchronized=True/ApplySuccessful@2]}
  - {conditions: [AlertGroupSynchronized=True/ApplySuccessful@2]}
  InProgress:
  - {conditions: [DashboardSynchronized=True/ApplySuccessful@1]}
  - {conditions: [DashboardSynchronized=False/ApplyFailed@2]}
  - {NoMatchingInstances: true, conditions: [NoMatchingInstance=True/EmptyAPIReply@2]}
  - {conditions: [AlertGroupSynchronized=True@2, NoMatchingFolder=True@2]}
  - {conditions: [InvalidSpec=True/InvalidModelResolution@2]}
  - {conditions: [InvalidSpec=True/InvalidSettings@1]}
  - {conditions: [Suspended=True/ApplySuspended@1]}
  Pending: [{conditions: [Suspended=True/ApplySuspended@2]}]
  Failed:
  - {conditions: [InvalidSpec=True/InvalidSettings@2]}
  - {conditions: [NotificationPolicyLoopDetected=True/LoopDetected@2]}
