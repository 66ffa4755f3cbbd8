# For `promtool test rules`: faults that the test cannot play in time, and alerts that must stay silent.
# Series have one sample a minute.
rule_files: [../../../../../../deploy/prometheus/rules.yaml]
tests:
- name: the disk fills, the files run out, and a limit refuses clients
  interval: 1m
  input_series:
  - {series: 'kogge_store_disk_available_bytes{job="kogge-hub"}', values: 2147483648x19 1073741824x20}
  - {series: 'apiserver_storage_size_bytes{job="kogge-hub"}', values: 536870912x40}
  - {series: 'process_open_fds{job="kogge-hub"}', values: 700x19 900x20}
  - {series: 'process_max_fds{job="kogge-hub"}', values: 1000x40}
  - {series: 'kogge_limit_refusals_total{job="kogge-hub",limit="requests"}', values: 0+120x40}
  - {series: 'kogge_limit_refusals_total{job="kogge-hub",limit="timeout"}', values: 0x19 500x20}
  alert_rule_test:
  - {alertname: KoggeDiskAlmostFull, eval_time: 19m}
  - {alertname: KoggeFileLimitNear, eval_time: 19m}
  - alertname: KoggeDiskAlmostFull
    eval_time: 31m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: The hub's disk is almost full.
        description: The hub's data directory has 1GiB free. The hub refuses changes when it is full.
        runbook: docs/operations/faults.md#the-hub-does-not-answer
  - alertname: KoggeFileLimitNear
    eval_time: 31m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: The hub is running out of open files.
        description: The hub uses 90% of its open files. Raise `ulimit -n` or `LimitNOFILE`.
        runbook: docs/operations/limits.md#limits-of-the-hubs-api
  - alertname: KoggeAPILimitReached
    eval_time: 22m
    exp_alerts:
    - exp_labels: {severity: warning, limit: requests}
      exp_annotations:
        summary: The hub keeps refusing clients.
        description: The limit `requests` refuses 2 requests or connections a second.
        runbook: docs/operations/limits.md#limits-of-the-hubs-api

- name: a failing controller has an alert, until the disk is the cause
  interval: 1m
  input_series:
  - {series: 'controller_runtime_reconcile_errors_total{job="kogge-hub",controller="works"}', values: 0+9x40}
  - {series: 'controller_runtime_reconcile_total{job="kogge-hub",controller="works"}', values: 0+10x40}
  - {series: 'controller_runtime_reconcile_errors_total{job="kogge-hub",controller="status"}', values: 0+1x40}
  - {series: 'controller_runtime_reconcile_total{job="kogge-hub",controller="status"}', values: 0+10x40}
  - {series: 'kogge_store_write_failures_total{job="kogge-hub"}', values: 0x29 1+1x10}
  alert_rule_test:
  - {alertname: KoggeControllerFailing, eval_time: 35m}
  - alertname: KoggeControllerFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, controller: works}
      exp_annotations:
        summary: A controller of the hub keeps failing.
        description: 90% of the runs of the controller works fail. The log of the hub has the errors.
        runbook: docs/operations/faults.md#the-hub-does-not-answer

- name: replicas lose their leader, and etcd fills up
  interval: 1m
  input_series:
  - {series: 'kogge_replica_leader{job="kogge-hub",replica="a:1"}', values: 1x9 0x20}
  - {series: 'kogge_replica_leader{job="kogge-hub",replica="b:1"}', values: 0x30}
  - {series: 'kogge_replica_term{job="kogge-hub"}', values: 1x9 2+1x20}
  - {series: 'kogge_replica_lag_seconds{job="kogge-hub",replica="a:1"}', values: 1x9 60+60x20}
  - {series: 'kogge_replica_reaches_leader{job="kogge-hub",replica="b:1"}', values: 1x9 0x20}
  - {series: 'kogge_etcd_size_bytes{job="kogge-hub"}', values: 1e9x9 2e9x20}
  - {series: 'kogge_etcd_alarm{job="kogge-hub",alarm="NOSPACE"}', values: 0x9 1x20}
  alert_rule_test:
  - {alertname: KoggeHubWithoutLeader, eval_time: 9m}
  - alertname: KoggeHubWithoutLeader
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: The replicas of the hub have no leader.
        description: Nothing can be changed, and nothing fails over. Check that etcd has a quorum and free space.
        runbook: docs/operations/replicas.md#etcd-has-lost-its-quorum
  - {alertname: KoggeHubLeaderChangesOften, eval_time: 9m}
  - alertname: KoggeHubLeaderChangesOften
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: The leader of the hub changes often.
        description: Each change ends shells and reconnects all agents. Check the latency of etcd, and the logs of the replicas.
        runbook: docs/operations/replicas.md#a-replica-is-lost
  - {alertname: KoggeReplicaLagging, eval_time: 9m}
  - alertname: KoggeReplicaLagging
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning, replica: 'a:1'}
      exp_annotations:
        summary: A replica of the hub lags.
        description: a:1 has stopped, or does not reach etcd. It cannot take over.
        runbook: docs/operations/replicas.md#a-replica-is-lost
  - {alertname: KoggeReplicaCutOff, eval_time: 9m}
  - alertname: KoggeReplicaCutOff
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: critical, replica: 'b:1'}
      exp_annotations:
        summary: A replica of the hub cannot connect to the leader.
        description: Writes through b:1 fail. Check the leader's --advertise-address, and the firewalls.
        runbook: docs/operations/replicas.md#a-replica-is-lost
  - {alertname: KoggeEtcdAlmostFull, eval_time: 9m}
  - alertname: KoggeEtcdAlmostFull
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: etcd is near its quota.
        description: At the quota the hub can write nothing. Defragment etcd, or raise its quota.
        runbook: docs/operations/replicas.md#etcd-is-full
  - {alertname: KoggeEtcdAlarm, eval_time: 9m}
  - alertname: KoggeEtcdAlarm
    eval_time: 25m
    exp_alerts:
    - exp_labels: {severity: critical, alarm: NOSPACE}
      exp_annotations:
        summary: etcd has an alarm.
        description: etcd refuses writes while it has the alarm NOSPACE.
        runbook: docs/operations/replicas.md#etcd-is-full

- name: certificates expire
  interval: 1m
  input_series:
  - {series: 'kogge_certificate_expiration_timestamp_seconds{job="kogge-hub",certificate="ca"}', values: 865200x20}
  - {series: 'kogge_certificate_expiration_timestamp_seconds{job="kogge-hub",certificate="serving"}', values: 31536000x20}
  - {series: 'kogge_agent_certificate_expiration_timestamp_seconds{job="kogge-hub",cluster="late"}', values: 7200x20}
  - {series: 'kogge_agent_certificate_expiration_timestamp_seconds{job="kogge-hub",cluster="due"}', values: 28800x20}
  - {series: 'kogge_agent_certificate_expiration_timestamp_seconds{job="kogge-agent",cluster="away"}', values: 7200x20}
  - {series: 'kogge_agent_hub_connected{job="kogge-hub",cluster="late"}', values: 1x20}
  - {series: 'kogge_agent_hub_connected{job="kogge-hub",cluster="due"}', values: 1x20}
  - {series: 'kogge_agent_hub_connected{job="kogge-agent",cluster="away"}', values: 0x20}
  alert_rule_test:
  - alertname: KoggeCertificateExpiring
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, certificate: ca}
      exp_annotations:
        summary: A certificate of the hub expires within 30 days.
        description: The certificate `ca` expires in 10d 0h 0m 0s. A restart renews `serving`. `kogge identity ca rotate` replaces `ca`.
        runbook: docs/operations/faults.md#the-hub-does-not-answer
  - alertname: KoggeAgentCertificateNotRenewed
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, cluster: late}
      exp_annotations:
        summary: An agent reaches its hub, but gets no new certificate.
        description: A week after its certificate has expired, the cluster late needs a new token. The agent's log has the reason.
        runbook: docs/guide/join.md#messages-of-an-agent

- name: an agent refuses a hub with new keys, and its disk is full
  interval: 1m
  input_series:
  - {series: 'up{job="kogge-hub"}', values: 1x19 0x20}
  - {series: 'kogge_agent_hub_connected{job="kogge-agent",cluster="eu"}', values: 0x40}
  - {series: 'kogge_agent_hub_connected{job="kogge-agent",cluster="silent"}', values: 0x40}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="silent"}', values: 0x19}
  - {series: 'kogge_agent_state_write_failures_total{job="kogge-agent",cluster="eu"}', values: 0+60x40}
  alert_rule_test:
  - {alertname: KoggeAgentDisconnected, eval_time: 39m}
  - alertname: KoggeAgentDisconnected
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, cluster: eu}
      exp_annotations:
        summary: An agent has no connection to its hub.
        description: The agent of the cluster eu maintains its last desired state. Its log has the reason.
        runbook: docs/guide/join.md#messages-of-an-agent
  - alertname: KoggeAgentDiskFailing
    eval_time: 15m
    exp_alerts:
    - exp_labels: {severity: warning, cluster: eu}
      exp_annotations:
        summary: An agent cannot store its desired state.
        description: After a restart without the hub, the agent of the cluster eu would repair nothing. Free space in its data directory.
        runbook: docs/guide/join.md#messages-of-an-agent

- name: firewalls hinder gossip, until a third agent accepts connections
  interval: 1m
  input_series:
  - {series: 'kogge_gossip_undialable_members{job="kogge-hub"}', values: 5x69 4x10}
  - {series: 'kogge_gossip_dialable_members{job="kogge-hub"}', values: 2x69 3x10}
  - {series: 'kogge_gossip_member_broken_links{job="kogge-hub",cluster="eu"}', values: 2x80}
  - {series: 'kogge_gossip_member_broken_links{job="kogge-hub",cluster="lost"}', values: 3x80}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="eu"}', values: 1x80}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="lost"}', values: 0x80}
  alert_rule_test:
  - {alertname: KoggeGossipPortsClosed, eval_time: 75m}
  - alertname: KoggeGossipPortsClosed
    eval_time: 65m
    exp_alerts:
    - exp_labels: {severity: info}
      exp_annotations:
        summary: Fewer than three agents accept connections for gossip.
        description: 'Agents that members cannot dial: 5. Without the hub, the fleet cannot find out which cluster is dead.'
        runbook: docs/operations/faults.md#members-do-not-see-each-other
  - alertname: KoggeGossipLinksBroken
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: info}
      exp_annotations:
        summary: Some members of the fleet do not reach each other.
        description: 'Clusters with broken links: 1. `kogge gossip -o wide` names them.'
        runbook: docs/operations/faults.md#members-do-not-see-each-other

- name: a member relays for a cluster
  interval: 1m
  input_series:
  - {series: 'kogge_cluster_condition{job="kogge-hub",cluster="eu",condition="Connected",status="false",reason="ThroughMember"}', values: 1x40}
  - {series: 'kogge_cluster_condition{job="kogge-hub",cluster="lost",condition="Connected",status="unknown",reason="Silent"}', values: 1x40}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="eu"}', values: 1x40}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="lost"}', values: 0x40}
  alert_rule_test:
  - alertname: KoggeClusterRelayed
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: info, cluster: eu}
      exp_annotations:
        summary: The hub reaches a cluster only through another member.
        description: The cluster eu has lost its direct connection to the hub. Everything still works.
        runbook: docs/operations/faults.md#a-cluster-is-not-ready

- name: Git has no alert for a suspended object, a dependency, or the health check of a lost cluster
  interval: 1m
  input_series:
  - {series: 'kogge_object_condition{job="kogge-hub",kind="Kustomization",namespace="a",name="off",condition="Ready",status="false",reason="BuildFailed"}', values: 1x20}
  - {series: 'gotk_resource_info{job="kogge-hub",customresource_kind="Kustomization",exported_namespace="a",name="off",suspended="true"}', values: 1x20}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="Kustomization",namespace="a",name="second",condition="Ready",status="false",reason="DependencyNotReady"}', values: 1x20}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="HelmRelease",namespace="a",name="dns.eu",cluster="eu",condition="Ready",status="false",reason="WaitingForWindow"}', values: 1x20}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="Kustomization",namespace="a",name="web",condition="Ready",status="false",reason="HealthCheckFailed"}', values: 1x20}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="lost"}', values: 0x20}
  alert_rule_test:
  - {alertname: KoggeGitSyncFailing, eval_time: 20m}

- name: a failed instance has one alert, with its cluster
  interval: 1m
  input_series:
  - {series: 'kogge_object_condition{job="kogge-hub",kind="HelmRelease",namespace="a",name="dns",condition="Ready",status="false",reason="InstanceFailed"}', values: 1x20}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="HelmRelease",namespace="a",name="dns.eu",cluster="eu",condition="Ready",status="false",reason="InstallFailed"}', values: 1x20}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="HelmRelease",namespace="a",name="dns.lost",cluster="lost",condition="Ready",status="false",reason="InstallFailed"}', values: 1x20}
  - {series: 'kogge_cluster_ready{job="kogge-hub",cluster="lost"}', values: 0x20}
  alert_rule_test:
  - alertname: KoggeGitSyncFailing
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, kind: HelmRelease, namespace: a, name: dns.eu, cluster: eu}
      exp_annotations:
        summary: A source, Kustomization or HelmRelease is not ready.
        description: '`kubectl get HelmRelease dns.eu -n a` shows the reason.'
        runbook: docs/guide/git.md#if-it-fails

- name: a parent that waits for an instance has no alert
  interval: 1m
  input_series:
  - {series: 'kogge_object_condition{job="kogge-hub",kind="HelmRelease",namespace="a",name="dns",condition="Ready",status="unknown",reason="Progressing"}', values: 1x20}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="HelmRelease",namespace="a",name="dns",condition="Instances",status="true",reason="ByPolicy"}', values: 1x20}
  alert_rule_test:
  - {alertname: KoggeGitSyncFailing, eval_time: 20m}

- name: a restart of the hub has no alert
  interval: 1m
  input_series:
  - {series: 'up{job="kogge-hub"}', values: 1 1 0 0 1 1}
  alert_rule_test:
  - {alertname: KoggeHubDown, eval_time: 3m}

- name: a Schedule is late, and a failed backup without a Schedule has no alert
  interval: 1m
  input_series:
  - {series: 'kogge_backup_next_timestamp_seconds{job="kogge-hub",schedule="stuck"}', values: 60x90}
  - {series: 'kogge_backup_next_timestamp_seconds{job="kogge-hub",schedule="daily"}', values: 86400x90}
  - {series: 'kogge_backup_last_failed{job="kogge-hub",source="hub"}', values: 1x90}
  alert_rule_test:
  - {alertname: KoggeBackupFailed, eval_time: 80m}
  - {alertname: KoggeBackupOverdue, eval_time: 60m}
  - alertname: KoggeBackupOverdue
    eval_time: 80m
    exp_alerts:
    - exp_labels: {severity: warning, schedule: stuck}
      exp_annotations:
        summary: A Schedule creates no backups.
        description: The next backup of the Schedule stuck is more than an hour late, since the last one has not ended.
        runbook: docs/guide/from-velero.md#faults

- name: an instance is down, and neither its parent nor a rollout has an alert
  interval: 1m
  input_series:
  - {series: 'kogge_object_condition{job="kogge-hub",kind="Kustomization",namespace="git",name="apps.eu",cluster="eu",condition="WorkloadsHealthy",status="false",reason="Unavailable"}', values: 1x5}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="Kustomization",namespace="git",name="apps.us",cluster="us",condition="WorkloadsHealthy",status="false",reason="Progressing"}', values: 1x5}
  - {series: 'kogge_object_condition{job="kogge-hub",kind="Kustomization",namespace="git",name="apps",condition="WorkloadsHealthy",status="false",reason="Unavailable"}', values: 1x5}
  alert_rule_test:
  - alertname: KoggeInstanceUnhealthy
    eval_time: 3m
    exp_alerts:
    - exp_labels: {severity: warning, kind: Kustomization, namespace: git, name: apps.eu, cluster: eu}
      exp_annotations:
        summary: An object of a Kustomization or a HelmRelease is unhealthy on a cluster.
        description: '`kogge why Kustomization/apps.eu -n git` names the object and the cause.'
        runbook: docs/reference/instances.md#live-health
