dry-runs:
- {create: {}, query: dryRun=All}
- get: {}
- create: {data: {a: b}}
- {create: {}, query: dryRun=All}
- {merge: {data: {a: c}}, query: dryRun=All}
- {delete: {}, query: dryRun=All}
- get: {}
bad-options:
- {create: {}, query: dryRun=Some}
- {create: {}, query: fieldValidation=Maybe}
- create: {}
- {merge: {}, query: force=true}
- {merge: {}, query: dryRun=Some}
- {replace: {}, query: fieldManager=%07}
- {delete: {}, query: propagationPolicy=Later}
- {delete: {}, query: propagationPolicy=Orphan&orphanDependents=true}
- request: [PATCH, /api/v1/NS/configmaps/NAME, {apiVersion: v1, kind: ConfigMap}, application/apply-patch+yaml]
- request: [GET, /api/v1/NS/configmaps?limit=ten]
- request: [GET, /api/v1/NS/configmaps?labelSelector=a%20b]
- request: [GET, /api/v1/NS/configmaps?fieldSelector=data.a=b]
- request: [GET, /api/v1/NS/configmaps?resourceVersionMatch=Exact]
- request: [GET, /api/v1/NS/configmaps?resourceVersionMatch=Newest&resourceVersion=1]
- request: [GET, /api/v1/NS/configmaps?continue=nonsense&limit=1]
- request: [GET, /api/v1/NS/configmaps?watch=1&sendInitialEvents=true]
bad-patches:
- create: {data: {a: b}}
- request: [PATCH, /api/v1/NS/configmaps/NAME, "{", application/merge-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, {a: b}, application/json-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, [{op: test, path: /data/a, value: c}], application/json-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, [{op: remove, path: /data/none}], application/json-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, {data: {a: 1}}, application/merge-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, {metadata: {name: other}}, application/merge-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, {}, application/json]
- request: [PATCH, /api/v1/NS/configmaps/none, {}, application/merge-patch+json]
- apply: {data: {a: c}}
- {apply: {data: {a: c}}, query: force=true}
codes-of-patches:
- create: {}
- request: [PATCH, /api/v1/NS/configmaps/NAME, {metadata: {uid: other}}, application/merge-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, {data: {$patch: maybe}}, application/strategic-merge-patch+json]
replacement-of-a-missing-key:
- create: {data: {a: b}}
- request: [PATCH, /api/v1/NS/configmaps/NAME, [{op: replace, path: /data/c, value: d}], application/json-patch+json]
- request: [PATCH, /api/v1/NS/configmaps/NAME, [{op: replace, path: /binaryData/c, value: ""}], application/json-patch+json]
bad-bodies:
- request: [POST, /api/v1/NS/configmaps, "{"]
- request: [POST, /api/v1/NS/configmaps, {}]
- request: [POST, /api/v1/NS/configmaps, {metadata: {name: a}}, text/plain]
- request: [POST, /api/v1/NS/configmaps, {apiVersion: v1, kind: Secret, metadata: {name: a}}]
- request: [POST, /api/v1/NS/configmaps, {metadata: {name: a, namespace: default}}]
- create: {metadata: {namespace: none}}
- {create: {other: 1}, query: fieldValidation=Strict}
- {create: {other: 1}, texts: true}
- replace: {metadata: {resourceVersion: "1"}}
- replace: {metadata: {name: absent}}
deletions:
- create: {metadata: {finalizers: [example.com/a]}}
- request: [DELETE, /api/v1/NS/configmaps/NAME, {preconditions: {uid: other}}]
- delete: {}
- merge: {metadata: {finalizers: [example.com/a, example.com/b]}}
- merge: {metadata: {finalizers: null}}
- delete: {}
- request: [DELETE, /api/v1/namespaces/default]
immutable-fields:
- create: {immutable: true, data: {a: b}}
- merge: {data: {a: c}}
- create: {kind: Deployment}
- merge: {kind: Deployment, spec: {selector: {matchLabels: {c: d}}, template: {metadata: {labels: {c: d}}}}}
- {merge: {kind: Deployment, spec: {replicas: -1}}, subresource: scale}
reviews:
- request: [POST, /apis/authorization.k8s.io/v1/subjectaccessreviews, {spec: {user: a, resourceAttributes: {verb: get, resource: pods}}}]
- request: [POST, /apis/authorization.k8s.io/v1/subjectaccessreviews, {spec: {groups: ["system:masters"], nonResourceAttributes: {verb: get, path: /a}}}]
- request: [POST, /apis/authorization.k8s.io/v1/subjectaccessreviews, {spec: {user: a}}]
- request: [POST, /apis/authorization.k8s.io/v1/subjectaccessreviews, {spec: {resourceAttributes: {verb: get}}}]
- request: [POST, /apis/authorization.k8s.io/v1/selfsubjectaccessreviews, {spec: {}}]
- request: [POST, /apis/authorization.k8s.io/v1/NS/localsubjectaccessreviews, {spec: {user: a, resourceAttributes: {namespace: judge}}}]
- request: [POST, /apis/authorization.k8s.io/v1/NS/localsubjectaccessreviews, {spec: {user: a, resourceAttributes: {namespace: other}}}]
- request: [POST, /apis/authorization.k8s.io/v1/selfsubjectrulesreviews, {spec: {}}]
- request: [GET, /apis/authorization.k8s.io/v1/subjectaccessreviews]
unknown-paths:
- request: [GET, /apis/none/v1]
- request: [GET, /api/v1/nothings]
- request: [GET, /api/v1/NS/configmaps/none/status]
- request: [POST, /api/v1/NS/configmaps/none, {}]
- request: [GET, /apis/apps]
