webhook-denies:
- validating: [{path: deny}]
- await: {}
- {create: {}, texts: true}
- create: {metadata: {labels: {case: other}}}
webhook-denies-without-status:
- validating: [{path: silent}]
- await: {}
- {create: {}, texts: true}
webhook-warns:
- validating: [{path: warn}, {path: allow, admissionReviewVersions: [v1beta1]}]
- await: {}
- {create: {}, texts: true}
review-of-a-creation:
- validating: [{path: echo}]
- await: {}
- {create: {data: {a: b}}, texts: true}
- {create: {kind: Deployment}, query: dryRun=All&fieldManager=other, texts: true}
- {create: {kind: Namespace}, texts: true}
review-before-mutation:
- mutating: [{path: echo}]
- await: {}
- {create: {metadata: {name: null, generateName: a-}, data: {a: b}}, texts: true}
review-of-a-change:
- create: {data: {a: b}}
- validating: [{path: echo}]
- await: {}
- {merge: {data: {a: c}}, texts: true}
- {delete: {}, texts: true}
review-of-a-scale:
- create: {kind: Deployment}
- validating:
  - path: echo
    objectSelector: null
    rules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments/scale]}]
    matchConditions: [{name: own, expression: "request.name == 'review-of-a-scale'"}]
- await: {}
- {merge: {kind: Deployment, spec: {replicas: 3}}, subresource: scale, texts: true}
- merge: {kind: Deployment, spec: {replicas: 3}}
failure-policy-fail:
- validating: [{path: broken}]
- await: {}
- create: {}
failure-policy-ignore:
- validating: [{path: broken, failurePolicy: Ignore}, {path: other-uid, failurePolicy: Ignore}]
- await: {}
- {create: {}, texts: true}
answer-for-another-request:
- mutating: [{path: other-uid}]
- await: {}
- create: {}
untrusted-certificate:
- validating: [{path: allow, clientConfig: {caBundle: null}}]
- await: {}
- create: {}
timeout:
- validating: [{path: slow, timeoutSeconds: 1}]
- await: {}
- create: {}
- delete: {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration}
patch-of-a-validating-webhook:
- validating: [{path: replicas}]
- await: {}
- create: {kind: Deployment}
mutation-gets-defaults-and-no-owner:
- mutating:
  - {path: container, rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]}
  - {path: replicas, rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments]}]}
- await: {}
- {create: {kind: Deployment}, query: dryRun=All, texts: true}
- apply: {kind: Deployment, spec: {replicas: 5}}
- apply: {kind: Deployment, spec: {replicas: 5}}
- merge: {kind: Deployment, spec: {replicas: 7, minReadySeconds: 1, template: null}}
mutation-of-a-scale:
- create: {kind: Deployment}
- mutating:
  - path: replicas
    objectSelector: null
    rules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: ["*/scale"]}]
    matchConditions: [{name: own, expression: "object.metadata.name == 'mutation-of-a-scale'"}]
- await: {}
- {merge: {kind: Deployment, spec: {replicas: 9}}, subresource: scale}
patch-that-does-not-apply:
- mutating: [{path: nowhere}]
- await: {}
- create: {}
reinvocation:
- mutating: [{path: append/a, reinvocationPolicy: IfNeeded}, {path: append/b}, {path: append/c, reinvocationPolicy: IfNeeded}]
- await: {data: {calls: "-"}}
- create: {data: {calls: "-"}}
selectors-and-scope:
- validating:
  - {path: deny, namespaceSelector: {matchLabels: {team: a}}, rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: ["*"]}]}
  - {path: silent, rules: [{apiGroups: [rbac.authorization.k8s.io], apiVersions: ["*"], operations: ["*"], resources: ["*"], scope: Cluster}]}
- await: {}
- create: {}
- create: {metadata: {namespace: default}}
- create: {kind: Namespace}
- create: {kind: Namespace, metadata: {name: of-team-a, labels: {team: a}}}
- create: {apiVersion: rbac.authorization.k8s.io/v1, kind: Role}
- create: {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}
selector-matches-the-old-object:
- create: {}
- validating: [{path: deny}]
- await: {}
- merge: {metadata: {labels: {case: other}}}
match-conditions:
- validating:
  - path: deny
    matchConditions:
    - {name: fails, expression: "object.data.a == 'b'"}
    - {name: rights, expression: "authorizer.requestResource.check('create').allowed() && request.name != 'spared'"}
- await: {}
- create: {data: {a: b}}
- create: {data: {a: c}}
- create: {metadata: {name: without-data}}
- create: {metadata: {name: spared}}
equivalent-version:
- validating:
  - {path: deny, matchPolicy: Exact, rules: [{apiGroups: [autoscaling], apiVersions: [v1], operations: [CREATE], resources: ["*"]}]}
  - path: silent
    rules: [{apiGroups: [autoscaling], apiVersions: [v1], operations: [CREATE], resources: ["*"]}]
    matchConditions: [{name: converted, expression: "object.spec.targetCPUUtilizationPercentage == 80 && request.requestKind.version == 'v2'"}]
- await: {}
- create: {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}, maxReplicas: 2}}
invalid-webhooks:
- validating: [{path: a, name: short.name}]
- validating: [{path: a, sideEffects: Some}]
- validating: [{path: a, sideEffects: null, admissionReviewVersions: null}]
- validating: [{path: a, admissionReviewVersions: [v9], timeoutSeconds: 31, failurePolicy: Maybe, matchPolicy: Near}]
- validating: [{path: a, clientConfig: {url: "http://a.example"}}]
- validating: [{path: a, clientConfig: {url: null}}]
- validating: [{path: a, rules: [{operations: [READ], apiGroups: ["*", apps], scope: Wide}]}]
- validating: [{path: a, matchConditions: [{name: a, expression: "params.a"}, {name: b, expression: "1 +"}]}]
- mutating: [{path: a, name: a.example.com, reinvocationPolicy: Always}, {path: a, name: a.example.com}]
policy-denies:
- policy:
    variables: [{name: a, expression: object.data.a}, {name: twice, expression: variables.a + variables.a}]
    validations:
    - {expression: "has(object.data)", message: " needs data ", reason: Forbidden}
    - {expression: "variables.twice != 'bb'", messageExpression: "'not ' + string(variables.a)"}
    - {expression: "variables.a != 'c'", messageExpression: "string(object.data.none)", message: fixed}
    - {expression: "variables.a != 'd'"}
    - {expression: "variables.a != 'e' || namespaceObject.metadata.labels.team != 'a' || request.operation != 'CREATE' || oldObject != null"}
- binding: {}
- await: {}
- {create: {}, texts: true}
- {create: {data: {a: b}}, texts: true}
- {create: {data: {a: c}}, texts: true}
- {create: {data: {a: d}}, texts: true}
- {create: {data: {a: e}}, texts: true}
- create: {data: {b: a}}
- create: {data: {a: f}}
- merge: {data: {a: e}}
policy-warns:
- policy: {validations: [{expression: "false", message: one}, {expression: "false", message: two}]}
- binding: {validationActions: [Warn, Audit]}
- await: {}
- {create: {}, texts: true}
policy-ignores-failures:
- policy: {failurePolicy: Ignore, validations: [{expression: "object.data.a == 'b'"}]}
- binding: {}
- await: {data: {a: c}}
- create: {}
policy-with-parameters:
- create: {metadata: {name: limit-low, labels: {case: limits, limits: "yes"}}, data: {most: "3"}}
- create: {metadata: {name: limit-high, labels: {case: limits, limits: "yes"}}, data: {most: "5"}}
- policy: {paramKind: {apiVersion: v1, kind: ConfigMap}, validations: [{expression: "object.spec.replicas <= int(params.data.most)"}]}
- binding: {paramRef: {selector: {matchLabels: {limits: "yes"}}, parameterNotFoundAction: Deny}}
- await: {kind: Deployment, spec: {replicas: 9}}
- {create: {kind: Deployment, spec: {replicas: 4}}, texts: true}
- create: {kind: Deployment, spec: {replicas: 3}}
- {create: {kind: Deployment, metadata: {namespace: default}}, texts: true}
- create: {kind: Namespace}
binding-narrows-its-policy:
- policy: {validations: [{expression: "false"}], matchConditions: [{name: a, expression: "object.metadata.name != 'spared-too'"}]}
- binding:
    matchResources:
      namespaceSelector: {matchLabels: {team: a}}
      excludeResourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps], resourceNames: [excluded]}]
- await: {}
- create: {}
- create: {metadata: {name: excluded}}
- create: {metadata: {name: spared-too}}
- create: {metadata: {namespace: default}}
policy-checks-rights:
- policy:
    validations:
    - expression: >-
        authorizer.serviceAccount('judge', 'nobody').group('').resource('secrets').namespace('judge').check(object.data.verb).allowed()
        || authorizer.serviceAccount('judge', 'nobody').path(object.data.path).check('get').allowed()
- binding: {}
- await: {}
- create: {data: {verb: get, path: /metrics}}
- create: {data: {verb: get, path: /version}}
invalid-policies:
- policy: {}
- policy: {matchConstraints: null, validations: [{expression: "true", reason: Sad}]}
- policy: {validations: [{expression: "params.a"}, {expression: "object.nothing()"}, {expression: ""}]}
- binding: {validationActions: [Deny, Warn]}
- binding: {policyName: null, validationActions: [Log]}
- binding: {paramRef: {name: a}}
- binding: {paramRef: {parameterNotFoundAction: Deny}}
pod-security:
- create: {kind: Namespace, metadata: {labels: {pod-security.kubernetes.io/enforce: baseline}}}
- create: {kind: Pod, metadata: {namespace: pod-security}, spec: {hostPID: true, containers: [{name: a, image: "a:1"}]}}
- create: {kind: Pod, metadata: {namespace: pod-security}, spec: {containers: [{name: a, image: "a:1"}]}}
- create: {kind: Namespace, metadata: {name: bad-level, labels: {pod-security.kubernetes.io/enforce: strict}}}
pod-security-of-a-template:
- create: {kind: Namespace, metadata: {labels: {pod-security.kubernetes.io/enforce: restricted}}}
- create: {kind: Deployment, metadata: {namespace: pod-security-of-a-template}}
