# The health of batch jobs, data jobs and other workloads. shipped.yaml explains the format, and
# cases-workloads.yaml has the test cases.
#
# A batch job is in progress until it ends, as a Job is. A streaming job is healthy while it runs.

# Flink. A deployment without a job is a session cluster, and a session job has no JobManager. STABLE
# stays while a job restarts. The hub drops jobStatus from a very long status.
- group: flink.apache.org
  kinds: [FlinkDeployment, FlinkSessionJob]
  inProgress: status.lifecycleState in ['UPGRADING', 'ROLLING_BACK', 'SUSPENDED']
  failed: >-
    status.lifecycleState in ['FAILED', 'ROLLED_BACK']
    || status.?jobManagerDeploymentStatus.orValue('') == 'ERROR'
  current: >-
    status.lifecycleState == 'STABLE' && (
      has(spec.job) && status.?jobStatus.?state.orValue('') == 'FINISHED'
      || status.?jobManagerDeploymentStatus.orValue('READY') == 'READY' && (!has(spec.job)
        || status.?jobStatus.?state.orValue('RUNNING') == 'RUNNING'
        && !(spec.?flinkConfiguration[?'execution.runtime-mode'].orValue('') in ['BATCH', 'batch'])))
  pending:
    message: suspended
    when: spec.?job.?state.orValue('') == 'suspended' || status.lifecycleState == 'SUSPENDED'

# KubeRay. A RayCluster keeps the state ready when it loses pods, and the operator replaces them.
- group: ray.io
  kinds: [RayCluster]
  current: >-
    has(status.state) && status.state == 'ready'
    && status.?availableWorkerReplicas.orValue(0) >= status.?desiredWorkerReplicas.orValue(0)
    && !status.?conditions.orValue([]).exists(c, c.type == 'HeadPodReady' && c.status != 'True'
      || c.type in ['ReplicaFailure', 'RayClusterSuspending'] && c.status == 'True')
  pending:
    message: suspended
    when: >-
      status.state == 'suspended'
      && !status.?conditions.orValue([]).exists(c, c.type == 'RayClusterSuspended' && c.status == 'False')
- group: ray.io
  kinds: [RayJob]
  failed: >-
    status.jobDeploymentStatus in ['Failed', 'ValidationFailed']
    || status.jobDeploymentStatus == 'Complete' && status.jobStatus in ['FAILED', 'STOPPED']
  current: status.jobDeploymentStatus == 'Complete'
  pending:
    message: suspended, or waiting for a user to submit it
    when: status.jobDeploymentStatus in ['Suspended', 'Waiting']
# During an upgrade the old Ray cluster serves, and the applications of the pending one count.
- group: ray.io
  kinds: [RayService]
  failed: >-
    status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'False'
      && c.reason in ['InitializingTimeout', 'ValidationFailed'])
    || [status.?pendingServiceStatus.?rayClusterName.hasValue()
      ? status.pendingServiceStatus : status.activeServiceStatus].exists(s,
      has(s.applicationStatuses)
      && s.applicationStatuses.exists(name, s.applicationStatuses[name].status == 'DEPLOY_FAILED'))
  current: >-
    (status.?serviceStatus.orValue('') == 'Running'
      || status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True'))
    && !status.?pendingServiceStatus.?rayClusterName.hasValue()
    && (!has(status.activeServiceStatus.applicationStatuses)
      || status.activeServiceStatus.applicationStatuses.all(name,
        status.activeServiceStatus.applicationStatuses[name].status == 'RUNNING'))
  pending: &suspended
    message: suspended
    when: status.conditions.exists(c, c.type == 'Suspended' && c.status == 'True')

# Spark. An application that always restarts is a streaming job. FAILING and SUBMISSION_FAILED lead
# to another attempt or to FAILED.
- group: sparkoperator.k8s.io
  kinds: [SparkApplication]
  failed: status.applicationState.state == 'FAILED'
  current: >-
    status.applicationState.state == 'COMPLETED'
    || status.applicationState.state == 'RUNNING' && spec.?restartPolicy.?type.orValue('') == 'Always'
  pending:
    message: suspended
    when: status.applicationState.state == 'SUSPENDED'
- group: sparkoperator.k8s.io
  kinds: [ScheduledSparkApplication]
  failed: status.scheduleState == 'FailedValidation'
  current: status.scheduleState == 'Scheduled'
  pending:
    message: suspended
    when: spec.suspend

# Kubeflow
- group: kubeflow.org
  kinds: [PyTorchJob, TFJob, XGBoostJob, MPIJob, PaddleJob, JAXJob]
  failed: &failed status.conditions.exists(c, c.type == 'Failed' && c.status == 'True')
  current: status.conditions.exists(c, c.type == 'Succeeded' && c.status == 'True')
  pending: *suspended
- group: trainer.kubeflow.org
  kinds: [TrainJob]
  failed: *failed
  current: status.conditions.exists(c, c.type == 'Complete' && c.status == 'True')
  pending: *suspended

# Volcano. A job is Aborted when a user suspends it, and when one of its policies reacts to a fault.
- group: batch.volcano.sh
  kinds: [Job]
  failed: >-
    status.state.phase in ['Failed', 'Terminated']
    || status.state.phase == 'Aborted' && ([spec] + spec.?tasks.orValue([])).exists(part,
      part.?policies.orValue([]).exists(p, p.?action.orValue('') == 'AbortJob'))
  current: status.state.phase == 'Completed'
  pending:
    message: suspended
    when: status.state.phase == 'Aborted'

# OpenKruise. An update is done when it has reached its partition, which expectedUpdatedReplicas
# includes. The controller retries after FailedScale and the like.
- group: apps.kruise.io
  kinds: [CloneSet]
  failed: >-
    status.?conditions.orValue([]).exists(c, c.type == 'Progressing' && c.status == 'False'
      && c.reason == 'ProgressDeadlineExceeded')
  current: >-
    has(status.observedGeneration) && status.availableReplicas == status.replicas
    && status.replicas >= status.?expectedUpdatedReplicas.orValue(0)
    && (spec.?updateStrategy.?type.orValue('') == 'OnDelete'
      || status.updatedReadyReplicas >= status.?expectedUpdatedReplicas.orValue(0))
    && !status.?conditions.orValue([]).exists(c, c.type in ['FailedScale', 'FailedUpdate'] && c.status == 'True')
- group: apps.kruise.io
  kinds: [StatefulSet]
  current: >-
    has(status.observedGeneration) && status.availableReplicas == status.replicas
    && status.replicas >= spec.?replicas.orValue(1)
    && (spec.?updateStrategy.?type.orValue('') == 'OnDelete'
      || status.updatedReplicas >= status.replicas - spec.?updateStrategy.?rollingUpdate.?partition.orValue(0))
- group: apps.kruise.io
  kinds: [DaemonSet]
  current: >-
    has(status.observedGeneration) && status.?numberAvailable.orValue(0) >= status.desiredNumberScheduled
    && (status.updatedNumberScheduled >= status.desiredNumberScheduled
      || spec.?updateStrategy.?type.orValue('') == 'OnDelete'
      || spec.?updateStrategy.?rollingUpdate.?selector.hasValue()
      || status.updatedNumberScheduled
        >= status.desiredNumberScheduled - spec.?updateStrategy.?rollingUpdate.?partition.orValue(0))
# A job with the completion policy Never waits for new nodes. A failure policy may pause a job.
- group: apps.kruise.io
  kinds: [BroadcastJob]
  failed: status.phase == 'failed' || status.phase == 'paused' && status.failed > 0
  current: >-
    status.phase == 'completed'
    || status.phase == 'running' && spec.?completionPolicy.?type.orValue('') == 'Never'
      && status.active == 0 && status.succeeded >= status.desired
  pending:
    message: paused
    when: status.phase == 'paused'
