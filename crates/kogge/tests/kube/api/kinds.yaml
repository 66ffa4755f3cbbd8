devices:
- create: {apiVersion: resource.k8s.io/v1, kind: DeviceClass, spec: {}}
- create:
    apiVersion: resource.k8s.io/v1
    kind: ResourceClaimTemplate
    spec: {spec: {devices: {requests: [{name: a, exactly: {deviceClassName: gpu}}, {name: b, firstAvailable: [{name: c, deviceClassName: gpu, allocationMode: All}]}]}}}
- create: {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: {devices: {requests: [{name: a, exactly: {deviceClassName: gpu, count: 2}}]}}}
invalid-device-claim:
- create: {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, spec: {devices: {requests: [{name: a}]}}}
flow-control:
- create: {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, spec: {priorityLevelConfiguration: {name: a}}}
- create: {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {}}}}}
component-status:
- request: [GET, /api/v1/componentstatuses/scheduler]
sysctls:
- create:
    apiVersion: v1
    kind: Pod
    spec:
      containers: [{name: a, image: a}]
      securityContext: {sysctls: [{name: a-, value: "1"}, {name: net/b_c.d, value: "1"}, {name: net/b_c.d, value: "1"}, {name: "", value: "1"}]}
names-that-are-no-subdomains:
- create: {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: "A:b"}, spec: {minAvailable: 1}}
- create: {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: "fe80::1"}, spec: {parentRef: {resource: services, name: a}}}
- create: {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: "fe80:0::2"}, spec: {parentRef: {resource: services, name: a}}}
annotation-by-status:
- create: {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {minAvailable: 1}}
- request: [PATCH, /apis/policy/v1/NS/poddisruptionbudgets/NAME/status, {metadata: {annotations: {a: b}}, spec: {minAvailable: 2}}, application/merge-patch+json]
