# Statuses for the rules of shipped-workloads.yaml. cases.yaml explains the format.
- kinds: [flink.apache.org/FlinkDeployment]
  spec: {job: {state: running}}
  Current:
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: READY, jobStatus: {state: RUNNING}, observedGeneration: 2}
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: MISSING, jobStatus: {state: FINISHED}}
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: READY}
  InProgress:
  - {lifecycleState: CREATED, jobManagerDeploymentStatus: MISSING, jobStatus: {}}
  - {lifecycleState: DEPLOYED, jobManagerDeploymentStatus: DEPLOYING, jobStatus: {state: RECONCILING}}
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: READY, jobStatus: {state: RESTARTING}}
  - {lifecycleState: UPGRADING, jobManagerDeploymentStatus: MISSING, jobStatus: {state: FINISHED}}
  - {lifecycleState: UPGRADING, jobManagerDeploymentStatus: ERROR}
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: READY, jobStatus: {state: RUNNING}, observedGeneration: 1}
  Pending: [{lifecycleState: SUSPENDED, jobManagerDeploymentStatus: MISSING, jobStatus: {state: FINISHED}}]
  Failed:
  - {lifecycleState: FAILED, jobManagerDeploymentStatus: READY, jobStatus: {state: FAILED}}
  - {lifecycleState: DEPLOYED, jobManagerDeploymentStatus: ERROR, jobStatus: {state: RECONCILING}}
  - {lifecycleState: ROLLED_BACK, jobManagerDeploymentStatus: READY, jobStatus: {state: RUNNING}}
- kinds: [flink.apache.org/FlinkDeployment]
  spec: {flinkVersion: v1_20}
  Current:
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: READY, jobStatus: {}}
  - {lifecycleState: STABLE, jobManagerDeploymentStatus: READY, jobStatus: {state: RECONCILING}}
  InProgress: [{lifecycleState: STABLE, jobManagerDeploymentStatus: DEPLOYED_NOT_READY, jobStatus: {}}]
- kinds: [flink.apache.org/FlinkDeployment, flink.apache.org/FlinkSessionJob]
  spec: {job: {}, flinkConfiguration: {execution.runtime-mode: BATCH}}
  Current: [{lifecycleState: STABLE, jobStatus: {state: FINISHED}}]
  InProgress: [{lifecycleState: STABLE, jobStatus: {state: RUNNING}}]
- kinds: [flink.apache.org/FlinkSessionJob]
  spec: {job: {}}
  Current: [{lifecycleState: STABLE, jobStatus: {state: RUNNING}}]
  InProgress: [{lifecycleState: DEPLOYED, jobStatus: {state: CREATED}}]
  Failed: [{lifecycleState: FAILED, jobStatus: {}, error: could not fetch the jar}]
- kinds: [ray.io/RayCluster]
  Current:
  - {state: ready, desiredWorkerReplicas: 1, availableWorkerReplicas: 1}
  - {state: ready, observedGeneration: 2, conditions: [HeadPodReady=True, RayClusterSuspending=False]}
  InProgress:
  - {desiredWorkerReplicas: 1, conditions: [HeadPodReady=False/HeadPodNotFound, RayClusterProvisioned=False]}
  - {state: ready, desiredWorkerReplicas: 3, availableWorkerReplicas: 1}
  - {state: ready, conditions: [HeadPodReady=False, RayClusterProvisioned=True]}
  - {state: ready, conditions: [HeadPodReady=True, ReplicaFailure=True/FailedCreateWorkerPod]}
  - {state: suspended, conditions: [HeadPodReady=False, RayClusterSuspended=False]}
  - {state: failed}
  Pending: [{state: suspended}, {state: suspended, conditions: [HeadPodReady=False, RayClusterSuspended=True]}]
- kinds: [ray.io/RayJob]
  Current: [{jobDeploymentStatus: Complete, jobStatus: SUCCEEDED}]
  InProgress:
  - {jobDeploymentStatus: Initializing}
  - {jobDeploymentStatus: Running, jobStatus: RUNNING}
  - {jobDeploymentStatus: Retrying, jobStatus: FAILED}
  Pending: [{jobDeploymentStatus: Suspended}, {jobDeploymentStatus: Waiting}]
  Failed:
  - {jobDeploymentStatus: Failed, jobStatus: FAILED, reason: AppFailed}
  - {jobDeploymentStatus: ValidationFailed}
  - {jobDeploymentStatus: Complete, jobStatus: STOPPED}
- kinds: [ray.io/RayService]
  Current:
  - serviceStatus: Running
    activeServiceStatus: {rayClusterName: a, applicationStatuses: {web: {status: RUNNING}}}
  - conditions: [Ready=True/NonZeroServeEndpoints, UpgradeInProgress=False/NoPendingCluster]
    activeServiceStatus: {rayClusterName: a, applicationStatuses: {web: {status: RUNNING}}}
    pendingServiceStatus: {rayClusterStatus: {}}
  InProgress:
  - {conditions: [Ready=False/Initializing], activeServiceStatus: {}, pendingServiceStatus: {rayClusterName: a}}
  - conditions: [Ready=True]
    activeServiceStatus: {rayClusterName: a, applicationStatuses: {web: {status: UNHEALTHY}}}
  - conditions: [Ready=True, UpgradeInProgress=True/BothActivePendingClustersExist]
    activeServiceStatus: {rayClusterName: a, applicationStatuses: {web: {status: DEPLOY_FAILED}}}
    pendingServiceStatus: {rayClusterName: b}
  Pending: [{conditions: [Ready=False, Suspended=True/SuspendComplete], activeServiceStatus: {}}]
  Failed:
  - {conditions: [Ready=False/InitializingTimeout]}
  - conditions: [Ready=True]
    activeServiceStatus: {rayClusterName: a, applicationStatuses: {web: {status: DEPLOY_FAILED}}}
  - conditions: [Ready=True, UpgradeInProgress=True]
    activeServiceStatus: {rayClusterName: a, applicationStatuses: {web: {status: RUNNING}}}
    pendingServiceStatus: {rayClusterName: b, applicationStatuses: {web: {status: DEPLOY_FAILED}}}
- kinds: [sparkoperator.k8s.io/SparkApplication]
  spec: {restartPolicy: {type: Never}}
  Current: [{applicationState: {state: COMPLETED}, executorState: {exec-1: FAILED}}]
  InProgress:
  - {applicationState: {state: SUBMITTED}}
  - {applicationState: {state: RUNNING}}
  - {applicationState: {state: SUBMISSION_FAILED}}
  - {applicationState: {state: FAILING, errorMessage: 'driver container failed with ExitCode: 1, Reason: Error'}}
  Pending: [{applicationState: {state: SUSPENDED}}]
  Failed:
  - {applicationState: {state: FAILED, errorMessage: 'driver container failed with ExitCode: 1, Reason: Error'}}
- kinds: [sparkoperator.k8s.io/SparkApplication]
  spec: {restartPolicy: {type: Always}}
  Current: [{applicationState: {state: RUNNING}, executionAttempts: 63}]
  InProgress: [{applicationState: {state: PENDING_RERUN}}]
- kinds: [sparkoperator.k8s.io/ScheduledSparkApplication]
  spec: {suspend: false}
  Current: [{scheduleState: Scheduled}]
  Failed: [{scheduleState: FailedValidation}]
- kinds: [kubeflow.org/PyTorchJob, kubeflow.org/TFJob, kubeflow.org/XGBoostJob, kubeflow.org/MPIJob,
    kubeflow.org/PaddleJob, kubeflow.org/JAXJob]
  Current: [{conditions: [Created=True, Running=False, Succeeded=True/JAXJobSucceeded]}]
  InProgress:
  - {conditions: [Created=True, Running=True]}
  - {conditions: [Created=True, Suspended=False, Restarting=True]}
  Pending: [{conditions: [Created=True, Suspended=True]}]
  Failed: [{conditions: [Created=True, Running=False, Failed=True]}]
- kinds: [trainer.kubeflow.org/TrainJob]
  Current: [{conditions: [Suspended=False/Resumed, Complete=True]}]
  InProgress: [{jobsStatus: [{name: node, active: 1}]}, {conditions: [Suspended=False/Resumed]}]
  Pending: [{conditions: [Suspended=True/Suspended]}]
  Failed: [{conditions: [Failed=True/TrainingRuntimeNotSupported]}]
- kinds: [batch.volcano.sh/Job]
  spec: {tasks: [{name: worker}], policies: [{event: PodEvicted, action: RestartJob}]}
  Current: [{state: {phase: Completed}}]
  InProgress: [{state: {phase: Pending}}, {state: {phase: Running}}, {state: {phase: Restarting}}]
  Pending: [{state: {phase: Aborted}}]
  Failed: [{state: {phase: Failed}}, {state: {phase: Terminated}}]
- kinds: [batch.volcano.sh/Job]
  spec: {tasks: [{name: worker, policies: [{event: PodFailed, action: AbortJob}]}]}
  Failed: [{state: {phase: Aborted}}]
- kinds: [apps.kruise.io/CloneSet]
  spec: {replicas: 3}
  Current:
  - {observedGeneration: 2, replicas: 3, availableReplicas: 3, updatedReadyReplicas: 3, expectedUpdatedReplicas: 3}
  - {observedGeneration: 2, replicas: 3, availableReplicas: 3, updatedReadyReplicas: 1, expectedUpdatedReplicas: 1}
  - {observedGeneration: 2, replicas: 0, availableReplicas: 0, updatedReadyReplicas: 0}
  InProgress:
  - {observedGeneration: 2, replicas: 0, availableReplicas: 0, updatedReadyReplicas: 0, expectedUpdatedReplicas: 3}
  - {observedGeneration: 2, replicas: 3, availableReplicas: 3, updatedReadyReplicas: 1, expectedUpdatedReplicas: 3}
  - {observedGeneration: 2, replicas: 3, availableReplicas: 2, updatedReadyReplicas: 1, expectedUpdatedReplicas: 1}
  - {observedGeneration: 2, replicas: 0, availableReplicas: 0, updatedReadyReplicas: 0, conditions: [FailedScale=True]}
  Failed: [{observedGeneration: 2, conditions: [Progressing=False/ProgressDeadlineExceeded]}]
- kinds: [apps.kruise.io/StatefulSet]
  spec: {replicas: 3, updateStrategy: {rollingUpdate: {partition: 1}}}
  Current: [{observedGeneration: 2, replicas: 3, availableReplicas: 3, updatedReplicas: 2}]
  InProgress:
  - {observedGeneration: 2, replicas: 1, availableReplicas: 1, updatedReplicas: 1}
  - {observedGeneration: 2, replicas: 3, availableReplicas: 2, updatedReplicas: 2}
  - {observedGeneration: 2, replicas: 3, availableReplicas: 3, updatedReplicas: 1}
- kinds: [apps.kruise.io/DaemonSet]
  spec: {updateStrategy: {rollingUpdate: {partition: 1}}}
  Current:
  - {observedGeneration: 2, desiredNumberScheduled: 3, numberAvailable: 3, updatedNumberScheduled: 2}
  - {observedGeneration: 2, desiredNumberScheduled: 0, updatedNumberScheduled: 0}
  InProgress:
  - {observedGeneration: 2, desiredNumberScheduled: 3, updatedNumberScheduled: 3}
  - {observedGeneration: 2, desiredNumberScheduled: 3, numberAvailable: 3, updatedNumberScheduled: 1}
- kinds: [apps.kruise.io/CloneSet, apps.kruise.io/StatefulSet, apps.kruise.io/DaemonSet]
  spec: {replicas: 3, updateStrategy: {type: OnDelete}}
  Current:
  - {observedGeneration: 2, replicas: 3, availableReplicas: 3, updatedReplicas: 0, updatedReadyReplicas: 0,
    expectedUpdatedReplicas: 3, desiredNumberScheduled: 3, numberAvailable: 3, updatedNumberScheduled: 0}
- kinds: [apps.kruise.io/BroadcastJob]
  spec: {completionPolicy: {type: Always}}
  Current: [{phase: completed, desired: 3, active: 0, succeeded: 3, failed: 0}]
  InProgress: [{phase: running, desired: 3, active: 1, succeeded: 2, failed: 0}]
  Pending: [{phase: paused, desired: 3, active: 0, succeeded: 1, failed: 0}]
  Failed: [{phase: failed, failed: 1}, {phase: paused, desired: 3, active: 0, succeeded: 1, failed: 1}]
- kinds: [apps.kruise.io/BroadcastJob]
  spec: {completionPolicy: {type: Never}}
  Current: [{phase: running, desired: 3, active: 0, succeeded: 3, failed: 0}]
  InProgress: [{phase: running, desired: 3, active: 0, succeeded: 2, failed: 1}]
