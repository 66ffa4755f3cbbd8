# Alerts for a fleet. docs/operations/monitoring.md lists them.
# The hub must have the job `kogge-hub`, and agents the job `kogge-agent`.
# An `unless` silences the consequences of a fault that has an alert of its own.
groups:
- name: kogge-hub
  rules:
  - alert: KoggeHubDown
    expr: absent(up{job="kogge-hub"} == 1)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: The hub does not answer.
      description: Clusters keep running, but nothing is placed, moved or synced from Git. Check the hub's process and its log.
      runbook: docs/operations/faults.md#the-hub-does-not-answer

  - alert: KoggeHubRecovering
    expr: max(kogge_hub_recovering{job="kogge-hub"}) == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The hub lost its objects, or has older ones.
      description: The hub places, moves and deletes nothing. Restore its objects, then run `kogge recovery end`.
      runbook: docs/operations/recovery.md#what-happens-during-a-recovery

  - alert: KoggeHubWithoutLeader
    expr: max(kogge_replica_leader{job="kogge-hub"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The replicas of the hub have no leader.
      description: Nothing can be changed, and nothing fails over. Check that etcd has a quorum and free space.
      runbook: docs/operations/replicas.md#etcd-has-lost-its-quorum

  - alert: KoggeHubLeaderChangesOften
    expr: max(delta(kogge_replica_term{job="kogge-hub"}[30m])) > 5
    labels: {severity: warning}
    annotations:
      summary: The leader of the hub changes often.
      description: Each change ends shells and reconnects all agents. Check the latency of etcd, and the logs of the replicas.
      runbook: docs/operations/replicas.md#a-replica-is-lost

  - alert: KoggeReplicaLagging
    expr: min by (replica) (kogge_replica_lag_seconds{job="kogge-hub"}) > 30
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A replica of the hub lags.
      description: '{{ $labels.replica }} has stopped, or does not reach etcd. It cannot take over.'
      runbook: docs/operations/replicas.md#a-replica-is-lost

  - alert: KoggeReplicaCutOff
    expr: min by (replica) (kogge_replica_reaches_leader{job="kogge-hub"}) == 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: A replica of the hub cannot connect to the leader.
      description: Writes through {{ $labels.replica }} fail. Check the leader's --advertise-address, and the firewalls.
      runbook: docs/operations/replicas.md#a-replica-is-lost

  - alert: KoggeEtcdAlmostFull
    expr: max(kogge_etcd_size_bytes{job="kogge-hub"}) > 0.8 * (min(kogge_etcd_quota_bytes{job="kogge-hub"}) or vector(2 * 2^30))
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: etcd is near its quota.
      description: At the quota the hub can write nothing. Defragment etcd, or raise its quota.
      runbook: docs/operations/replicas.md#etcd-is-full

  - alert: KoggeEtcdAlarm
    expr: max by (alarm) (kogge_etcd_alarm{job="kogge-hub"}) == 1
    labels: {severity: critical}
    annotations:
      summary: etcd has an alarm.
      description: etcd refuses writes while it has the alarm {{ $labels.alarm }}.
      runbook: docs/operations/replicas.md#etcd-is-full

  - alert: KoggeStoreWritesFailing
    expr: sum(rate(kogge_store_write_failures_total{job="kogge-hub"}[5m])) > 0
    labels: {severity: critical}
    annotations:
      summary: The hub cannot write to its store.
      description: The hub refuses changes. Free space in its data directory or in etcd, or replace the disk.
      runbook: docs/operations/faults.md#the-hub-does-not-answer

  # A rewrite of the store needs as much free space as the store occupies.
  - alert: KoggeDiskAlmostFull
    expr: |
      min(kogge_store_disk_available_bytes{job="kogge-hub"})
        < 2 * max(apiserver_storage_size_bytes{job="kogge-hub"}) + 256 * 2^20
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The hub's disk is almost full.
      description: The hub's data directory has {{ $value | humanize1024 }}B free. The hub refuses changes when it is full.
      runbook: docs/operations/faults.md#the-hub-does-not-answer

  - alert: KoggeControllerFailing
    expr: |
      sum by (controller) (rate(controller_runtime_reconcile_errors_total{job="kogge-hub"}[10m]))
        / sum by (controller) (rate(controller_runtime_reconcile_total{job="kogge-hub"}[10m])) > 0.5
      unless on () rate(kogge_store_write_failures_total{job="kogge-hub"}[10m]) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A controller of the hub keeps failing.
      description: '{{ $value | humanizePercentage }} of the runs of the controller {{ $labels.controller }} fail. The log of the hub has the errors.'
      runbook: docs/operations/faults.md#the-hub-does-not-answer

  - alert: KoggeAPILimitReached
    expr: sum by (limit) (rate(kogge_limit_refusals_total{job="kogge-hub"}[5m])) > 0.1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The hub keeps refusing clients.
      description: The limit `{{ $labels.limit }}` refuses {{ $value | humanize }} requests or connections a second.
      runbook: docs/operations/limits.md#limits-of-the-hubs-api

  - alert: KoggeFileLimitNear
    expr: max(process_open_fds{job="kogge-hub"} / process_max_fds{job="kogge-hub"}) > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The hub is running out of open files.
      description: The hub uses {{ $value | humanizePercentage }} of its open files. Raise `ulimit -n` or `LimitNOFILE`.
      runbook: docs/operations/limits.md#limits-of-the-hubs-api

  - alert: KoggeCertificateExpiring
    expr: min by (certificate) (kogge_certificate_expiration_timestamp_seconds{job="kogge-hub"}) - time() < 30 * 86400
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: A certificate of the hub expires within 30 days.
      description: The certificate `{{ $labels.certificate }}` expires in {{ $value | humanizeDuration }}. A restart renews `serving`. `kogge identity ca rotate` replaces `ca`.
      runbook: docs/operations/faults.md#the-hub-does-not-answer

  - alert: KoggeAuditLogFailing
    expr: |
      sum(rate(kogge_audit_write_failures_total{job="kogge-hub"}[5m])) > 0
      or sum(rate(apiserver_audit_error_total{job="kogge-hub"}[5m])) > 0
    labels: {severity: warning}
    annotations:
      summary: The hub cannot write its audit log.
      description: Audit events wait in memory, and are lost when too many wait. Free space for the file of `--audit-log-path`.
      runbook: docs/operations/audit.md#a-full-disk

  - alert: KoggeOIDCIssuerUnreachable
    expr: max(kogge_oidc_fetch_failing{job="kogge-hub"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The hub cannot fetch the keys of the OpenID Connect issuer.
      description: The hub refuses ID tokens that a new key has signed. Its log has the reason.
      runbook: docs/operations/authentication.md#openid-connect

- name: kogge-clusters
  rules:
  # One alert for the loss of many clusters.
  - alert: KoggeFailoverHeld
    expr: count by (reason) (kogge_cluster_condition{job="kogge-hub",condition="FailoverHeld",status="true"})
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Much of the fleet is lost, and no workload moves.
      description: 'Held clusters: {{ $value }} ({{ $labels.reason }}). Repair the network, or run `kogge failover approve`.'
      runbook: docs/operations/faults.md#a-cluster-failed

  - alert: KoggeClusterDead
    expr: |
      max by (cluster) (kogge_cluster_condition{job="kogge-hub",condition="Dead",status="true"})
      unless on (cluster) kogge_cluster_condition{job="kogge-hub",condition="FailoverHeld",status="true"}
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: A cluster is dead.
      description: Workloads leave the cluster {{ $labels.cluster }}, as far as their policies allow it. See `kogge failover status`.
      runbook: docs/operations/faults.md#a-cluster-failed

  # A cluster without observers is dead after five minutes, so this alert waits longer.
  - alert: KoggeClusterNotReady
    expr: |
      max by (cluster) (kogge_cluster_ready{job="kogge-hub"}) == 0
      unless on (cluster) kogge_cluster_condition{job="kogge-hub",condition="Dead",status="true"}
      unless on () kogge_hub_recovering{job="kogge-hub"} == 1
    for: 7m
    labels: {severity: warning}
    annotations:
      summary: A cluster is not ready.
      description: Changes do not reach the cluster {{ $labels.cluster }}. `kogge why cluster/{{ $labels.cluster }}` shows the reason.
      runbook: docs/operations/faults.md#a-cluster-is-not-ready

  - alert: KoggeWorkloadsStranded
    expr: sum(kogge_failover_templates{job="kogge-hub",reason=~"KeepsData|NowhereElse|Tolerated"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Workloads cannot leave a failed cluster.
      description: 'Objects that stay on failed clusters: {{ $value }}. `kogge failover status` has the reasons.'
      runbook: docs/operations/faults.md#a-cluster-failed

  - alert: KoggeClusterRelayed
    expr: |
      max by (cluster) (kogge_cluster_condition{job="kogge-hub",condition="Connected",status!="true"})
      and on (cluster) kogge_cluster_ready{job="kogge-hub"} == 1
    for: 30m
    labels: {severity: info}
    annotations:
      summary: The hub reaches a cluster only through another member.
      description: The cluster {{ $labels.cluster }} has lost its direct connection to the hub. Everything still works.
      runbook: docs/operations/faults.md#a-cluster-is-not-ready

  - alert: KoggeClusterAdopted
    expr: |
      max by (cluster) (kogge_cluster_condition{job="kogge-hub",condition="Adopted",status="true"})
      unless on () kogge_hub_recovering{job="kogge-hub"} == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: An adopted cluster waits to be accepted.
      description: The cluster receives nothing new until you run `kubectl annotate cluster {{ $labels.cluster }} kogge.dev/adopted-`.
      runbook: docs/operations/recovery.md#clusters-that-return-later
  - alert: KoggeClusterAheadOfHub
    expr: max by (cluster) (kogge_cluster_condition{job="kogge-hub",condition="AheadOfHub",status="true"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A part of a cluster gets no changes since a recovery.
      description: The cluster {{ $labels.cluster }} may run a newer release than the backup had. Let its staged rollouts reach it again.
      runbook: docs/operations/recovery.md#a-cluster-is-ahead-of-the-hub

  - alert: KoggeDeletionsHeld
    expr: count(kogge_cluster_condition{job="kogge-hub",condition="DeletionsHeld",status="true"})
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A mass deletion waits for approval.
      description: 'Clusters that would lose more than half of their objects: {{ $value }}. Their condition DeletionsHeld has the command that approves it.'
      runbook: docs/operations/faults.md#a-cluster-is-not-ready

  - alert: KoggeFederationBlocked
    expr: |
      max by (name, reason) (kogge_object_condition{job="kogge-hub",kind="Federation",condition="Ready",reason=~"RemovalHeld|MemberConflict|DuplicateMember|Refused"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A change of a Federation has no effect.
      description: The Federation {{ $labels.name }} reports {{ $labels.reason }}. `kubectl describe federation {{ $labels.name }}` has the details.
      runbook: docs/operations/faults.md#a-federation-does-not-change

  - alert: KoggeAutoscalerBlocked
    expr: |
      count by (autoscaler, reason) (
        kogge_autoscaler_problem{job="kogge-hub",reason=~"MinAvailableNotReached|NotTriggerScaleUp|MaxPodsReached|ScalingFailed|FailedToScaleUpGroup|ScaleDownFailed|ClusterUnhealthy|RightsMissing|NodeGroupsRefused|Overlap|InvalidSpec"}
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A ClusterAutoscaler cannot add or remove nodes as clusters need.
      description: '{{ $labels.autoscaler }} reports {{ $labels.reason }}. Affected clusters: {{ $value }}. Its `status.clusters` has the details.'
      runbook: docs/guide/autoscale-nodes.md#if-ready-is-false

  - alert: KoggeGossipPortsClosed
    expr: |
      max(kogge_gossip_undialable_members{job="kogge-hub"}) > 0
      and max(kogge_gossip_dialable_members{job="kogge-hub"}) < 3
    for: 1h
    labels: {severity: info}
    annotations:
      summary: Fewer than three agents accept connections for gossip.
      description: 'Agents that members cannot dial: {{ $value }}. Without the hub, the fleet cannot find out which cluster is dead.'
      runbook: docs/operations/faults.md#members-do-not-see-each-other

  - alert: KoggeGossipLinksBroken
    expr: |
      count(kogge_gossip_member_broken_links{job="kogge-hub"} > 0 and on (cluster) kogge_cluster_ready{job="kogge-hub"} == 1)
    for: 30m
    labels: {severity: info}
    annotations:
      summary: Some members of the fleet do not reach each other.
      description: 'Clusters with broken links: {{ $value }}. `kogge gossip -o wide` names them.'
      runbook: docs/operations/faults.md#members-do-not-see-each-other

- name: kogge-objects
  rules:
  - alert: KoggeObjectsNotApplied
    expr: |
      max by (cluster, state) (kogge_sync_objects{job="kogge-hub",state=~"failed|conflict"}) > 0
      and on (cluster) kogge_cluster_ready{job="kogge-hub"} == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A cluster refuses objects, or has others of their names.
      description: 'Objects in the state `{{ $labels.state }}` on the cluster {{ $labels.cluster }}: {{ $value }}. The events SyncFailed and Conflict name them.'
      runbook: docs/operations/faults.md#an-object-is-not-as-it-should-be

  - alert: KoggeDriftPersists
    expr: max by (cluster, state) (kogge_drift_objects{job="kogge-hub"}) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: Another program keeps changing objects on a cluster.
      description: 'Objects on the cluster {{ $labels.cluster }} with drift ({{ $labels.state }}): {{ $value }}. The events DriftHealed and DriftRemains name them.'
      runbook: docs/operations/faults.md#an-object-is-not-as-it-should-be

  - alert: KoggeObjectsUnscheduled
    expr: |
      count by (namespace) (
        kogge_template_condition{job="kogge-hub",condition="Scheduled",status="false"}
        unless on (kind, namespace, name) kogge_template_condition{job="kogge-hub",condition="Failover",status="false"}
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: No cluster fits the policy of some objects.
      description: 'Unscheduled objects{{ with $labels.namespace }} in the namespace {{ . }}{{ end }}: {{ $value }}. `kogge why` has the reason for each cluster.'
      runbook: docs/operations/faults.md#an-object-is-not-as-it-should-be

  - alert: KoggeWorkloadsUnselected
    expr: sum(kogge_workloads_unselected{job="kogge-hub"}) > 0
    for: 1h
    labels: {severity: info}
    annotations:
      summary: No policy selects some workloads.
      description: 'Workloads that stay on the hub and run nowhere: {{ $value }}.'
      runbook: docs/operations/faults.md#an-object-is-not-as-it-should-be

  # One alert for a workload, however many clusters run it.
  - alert: KoggeWorkloadNotReady
    expr: |
      count by (namespace, deployment, statefulset, daemonset) (
        (
          kube_deployment_status_replicas_ready{job="kogge-hub"} < kube_deployment_spec_replicas{job="kogge-hub"}
          or kube_statefulset_status_replicas_ready{job="kogge-hub"} < kube_statefulset_replicas{job="kogge-hub"}
          or kube_daemonset_status_number_ready{job="kogge-hub"} < kube_daemonset_status_desired_number_scheduled{job="kogge-hub"}
        )
        and on (cluster) kogge_cluster_ready{job="kogge-hub"} == 1
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A workload lacks ready pods on healthy clusters.
      description: '{{ $labels.namespace }}/{{ $labels.deployment }}{{ $labels.statefulset }}{{ $labels.daemonset }} lacks ready pods. Affected clusters: {{ $value }}. `kogge why` shows them.'
      runbook: docs/operations/faults.md#a-cluster-failed

  # One alert for an instance. Its parent only repeats it.
  - alert: KoggeInstanceUnhealthy
    expr: |
      max by (kind, namespace, name, cluster) (
        kogge_object_condition{job="kogge-hub",condition="WorkloadsHealthy",cluster!="",status="false",reason!~"Progressing|NotReady"}
      )
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: An object of a Kustomization or a HelmRelease is unhealthy on a cluster.
      description: '`kogge why {{ $labels.kind }}/{{ $labels.name }} -n {{ $labels.namespace }}` names the object and the cause.'
      runbook: docs/reference/instances.md#live-health

  - alert: KoggeUnsupportedFields
    expr: max by (kind) (kogge_unsupported_objects{job="kogge-hub"}) > 0
    for: 15m
    labels: {severity: info}
    annotations:
      summary: Objects set fields that kogge does not support.
      description: 'Objects of the kind {{ $labels.kind }}: {{ $value }}. Their condition Unsupported names the field.'
      runbook: docs/operations/faults.md#an-object-is-not-as-it-should-be

  # Silent for suspended objects, for those that wait for another one, and for health checks while a cluster is lost.
  # Also silent for the instances of a lost cluster, and for a parent that repeats the state of an instance.
  - alert: KoggeGitSyncFailing
    expr: |
      max by (kind, namespace, name, cluster) (
        kogge_object_condition{job="kogge-hub",kind=~".+Repository|ArtifactGenerator|ExternalArtifact|HelmChart|HelmRelease|Kustomization",condition="Ready",status!="true",reason!~"DependencyNotReady|InstanceFailed|WaitingForWindow|WaitingForStage|WaitingForSync"}
        unless on (cluster) kogge_cluster_ready{job="kogge-hub"} == 0
        unless (
          kogge_object_condition{job="kogge-hub",condition="Ready",reason="Progressing"}
          and on (kind, namespace, name) kogge_object_condition{job="kogge-hub",condition="Instances",status="true"}
        )
        unless (
          kogge_object_condition{job="kogge-hub",condition="Ready",reason=~"HealthCheckFailed|Progressing"}
          and on () kogge_cluster_ready{job="kogge-hub"} == 0
        )
      )
      unless on (kind, namespace, name) label_join(
        label_join(gotk_resource_info{job="kogge-hub",suspended="true"}, "kind", "", "customresource_kind"),
        "namespace", "", "exported_namespace"
      )
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A source, Kustomization or HelmRelease is not ready.
      description: '`kubectl get {{ $labels.kind }} {{ $labels.name }} -n {{ $labels.namespace }}` shows the reason.'
      runbook: docs/guide/git.md#if-it-fails

  - alert: KoggeNotificationsFailing
    expr: max by (namespace, name) (kogge_object_condition{job="kogge-hub",kind="Provider",condition="Delivered",status="false"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A Provider does not deliver its notifications.
      description: '`kubectl get provider {{ $labels.name }} -n {{ $labels.namespace }}` shows the reason.'
      runbook: docs/guide/notifications.md#if-it-fails

- name: kogge-backups
  rules:
  - alert: KoggeBackupLocationUnavailable
    expr: min by (location) (kogge_backup_location_available{job="kogge-hub"}) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The hub cannot use a location of backups.
      description: '`kubectl get bsl {{ $labels.location }} -n kogge-system -o wide` shows the cause.'
      runbook: docs/guide/from-velero.md#faults

  # A backup without a Schedule has a user who sees its result.
  - alert: KoggeBackupFailed
    expr: max by (schedule, cluster) (kogge_backup_last_failed{job="kogge-hub",schedule!=""}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The last backup of a Schedule has failed.
      description: '`kogge backup list` shows the backups of the Schedule {{ $labels.schedule }}.'
      runbook: docs/guide/from-velero.md#faults

  - alert: KoggeBackupOverdue
    expr: |
      time() - min by (schedule) (kogge_backup_next_timestamp_seconds{job="kogge-hub"}) > 3600
      unless on () kogge_hub_recovering{job="kogge-hub"} == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: A Schedule creates no backups.
      description: The next backup of the Schedule {{ $labels.schedule }} is more than an hour late, since the last one has not ended.
      runbook: docs/guide/from-velero.md#faults

# This group also works in a Prometheus that scrapes only an agent.
- name: kogge-agents
  rules:
  - alert: KoggeAgentDown
    expr: |
      max by (cluster, instance) (up{job="kogge-agent"}) == 0
      unless on (cluster) kogge_cluster_ready{job="kogge-hub"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: An agent does not answer Prometheus.
      description: Check that `kogge agent` runs at {{ $labels.instance }}. Without it, nothing repairs or scales its cluster.
      runbook: docs/operations/faults.md#a-cluster-is-not-ready

  - alert: KoggeAgentDisconnected
    expr: |
      max by (cluster) (kogge_agent_hub_connected{job="kogge-agent"}) == 0
      unless on (cluster) kogge_cluster_ready{job="kogge-hub"} == 0
      unless on () up{job="kogge-hub"} == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: An agent has no connection to its hub.
      description: The agent of the cluster {{ $labels.cluster }} maintains its last desired state. Its log has the reason.
      runbook: docs/guide/join.md#messages-of-an-agent

  # An agent renews its certificate eight hours before the end.
  - alert: KoggeAgentCertificateNotRenewed
    expr: |
      min by (cluster) (kogge_agent_certificate_expiration_timestamp_seconds{job=~"kogge-hub|kogge-agent"}) - time() < 4 * 3600
      and on (cluster) kogge_agent_hub_connected{job=~"kogge-hub|kogge-agent"} == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: An agent reaches its hub, but gets no new certificate.
      description: A week after its certificate has expired, the cluster {{ $labels.cluster }} needs a new token. The agent's log has the reason.
      runbook: docs/guide/join.md#messages-of-an-agent

  - alert: KoggeAgentDiskFailing
    expr: max by (cluster) (rate(kogge_agent_state_write_failures_total{job=~"kogge-hub|kogge-agent"}[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: An agent cannot store its desired state.
      description: After a restart without the hub, the agent of the cluster {{ $labels.cluster }} would repair nothing. Free space in its data directory.
      runbook: docs/guide/join.md#messages-of-an-agent
