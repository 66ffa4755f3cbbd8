rules:
- define:
    schema:
      type: object
      x-kubernetes-validations:
      - {rule: "!has(self.min) || self.min <= self.max"}
      - {rule: "!has(self.a__dash__b) || self.__namespace__ == self.a__dash__b", message: differ, fieldPath: .namespace, reason: FieldValueForbidden}
      - {rule: "!has(self.none)", messageExpression: "self.none == 1 ? 'one' : 'more'"}
      properties:
        min: {type: integer}
        max: {type: integer}
        a-b: {type: string}
        namespace: {type: string}
        none: {type: integer, nullable: true}
        ratio: {type: number, x-kubernetes-validations: [{rule: "self * 2.0 < 5.0", reason: FieldValueRequired}]}
        wait: {type: string, format: duration, x-kubernetes-validations: [{rule: "self < duration('1h')"}]}
        at: {type: string, format: date-time, x-kubernetes-validations: [{rule: "self.getFullYear() > 2000"}]}
        port: {x-kubernetes-int-or-string: true, x-kubernetes-validations: [{rule: "type(self) == string ? self.endsWith('%') : self < 100"}]}
        mode: {type: string, enum: [a]}
        labels: {type: object, maxProperties: 5, additionalProperties: {type: integer, x-kubernetes-validations: [{rule: "self > 0"}]}}
        list: {type: array, maxItems: 5, items: {type: integer, x-kubernetes-validations: [{rule: "self > 0", reason: FieldValueDuplicate}]}}
- {create: {spec: {min: 2, max: 1}}, texts: true}
- {create: {spec: {min: 2}}, texts: true}
- {create: {spec: {a-b: c, namespace: d}}, texts: true}
- {create: {spec: {none: 1}}, texts: true}
- {create: {spec: {ratio: 3}}, texts: true}
- {create: {spec: {wait: 2h}}, texts: true}
- {create: {spec: {at: "1999-01-01T00:00:00Z"}}, texts: true}
- {create: {spec: {port: a}}, texts: true}
- {create: {spec: {labels: {a: 0}}}, texts: true}
- {create: {spec: {list: [1, 0]}}, texts: true}
- {create: {spec: {mode: b, min: 2, max: 1}}, texts: true}
- create: {spec: {min: 1, max: 1, none: null, ratio: 2, wait: 5m, port: 5%, a-b: c, namespace: c}}
rule-at-the-root:
- define: {version: {schema: {openAPIV3Schema: {x-kubernetes-validations: [{rule: "self.metadata.name.startsWith('good') && self.kind == 'Thing'"}]}}}}
- {create: {}, texts: true}
- create: {metadata: {name: good}}
transition-rules:
- define:
    schema:
      type: object
      properties:
        fixed: {type: string, x-kubernetes-validations: [{rule: self == oldSelf, message: immutable}]}
        first: {type: integer, x-kubernetes-validations: [{rule: "oldSelf.hasValue() ? self >= oldSelf.value() : self == 0", optionalOldSelf: true}]}
        set: {type: array, maxItems: 5, x-kubernetes-list-type: set, items: {type: integer}, x-kubernetes-validations: [{rule: self == oldSelf}]}
        map:
          type: array
          maxItems: 5
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [key]
          items:
            type: object
            required: [key]
            properties: {key: {type: integer}, value: {type: integer, x-kubernetes-validations: [{rule: self >= oldSelf}]}}
- {create: {spec: {first: 1}}, texts: true}
- create: {spec: {fixed: a, first: 0, set: [1, 2], map: [{key: 1, value: 5}, {key: 2, value: 1}]}}
- {merge: {spec: {fixed: b}}, texts: true}
- merge: {spec: {first: 2, set: [2, 1], map: [{key: 2, value: 2}, {key: 1, value: 5}, {key: 3, value: 0}]}}
- {merge: {spec: {first: 1}}, texts: true}
- {merge: {spec: {map: [{key: 1, value: 4}]}}, texts: true}
- merge: {spec: {set: [1]}}
- merge: {spec: {fixed: null}}
ratcheting:
- define: {schema: {type: object, properties: {a: {type: integer}, b: {type: integer}, c: {type: string}}}}
- create: {spec: {a: 9, b: 1, c: long}}
- define:
    schema:
      type: object
      properties: {a: {type: integer, x-kubernetes-validations: [{rule: self < 5}]}, b: {type: integer}, c: {type: string, maxLength: 2}}
- await: {spec: {a: 9}}
- {merge: {spec: {b: 2}}, texts: true}
- {merge: {spec: {a: 8}}, texts: true}
- merge: {spec: {c: longer}}
- merge: {spec: {a: 1, c: ok}}
invalid-rules:
- schema: {type: object, x-kubernetes-validations: [{rule: "1 +"}]}
- schema: {type: object, x-kubernetes-validations: [{rule: ""}]}
- schema: {type: object, x-kubernetes-validations: [{rule: "other == 1"}]}
- schema: {type: object, x-kubernetes-validations: [{rule: "self.nothing()"}]}
- schema: {type: object, properties: {a: {type: integer}}, x-kubernetes-validations: [{rule: "self.b == 1"}]}
- schema: {type: object, x-kubernetes-validations: [{rule: "true", reason: Sad, fieldPath: .none}]}
- schema: {type: object, x-kubernetes-validations: [{rule: "true", messageExpression: "1 +"}]}
- schema: {type: object, x-kubernetes-validations: [{rule: "true", message: "a\nb"}]}
- schema: {type: object, x-kubernetes-validations: [{rule: "true", optionalOldSelf: true}]}
- schema: {type: array, maxItems: 3, items: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf}]}}
- schema: {type: object, x-kubernetes-validations: [{rule: "true &&\ntrue", messageExpression: "'a'"}]}
unusual-rules:
- define:
    schema:
      type: object
      x-kubernetes-validations:
      - rule: "!has(self.a) || self.a == self.b && self.a[0] == 2"
      - rule: "!has(self.inner) || [self.inner].all(self, !has(self.c))"
      - rule: "optional.unwrap([optional.of(1), optional.none()]) == [1] && [optional.of(2)].unwrapOpt() == [2]"
      properties:
        a: {type: array, maxItems: 5, x-kubernetes-list-type: set, items: {type: integer}}
        b: {type: array, maxItems: 5, x-kubernetes-list-type: set, items: {type: integer}}
        inner: {type: object, properties: {c: {type: integer}}}
        wait: {type: string, format: duration, x-kubernetes-validations: [{rule: "self < duration('30h')"}]}
        name: {type: string, maxLength: 9, x-kubernetes-validations: [{rule: "self.matches('^(?P<a>[a-z])(?P<a>\\\\p{L}{1,63})$')"}]}
- create: {spec: {a: [2, 1], b: [2, 1], inner: {}, wait: 1d, name: abc}}
- merge: {spec: {wait: 2d}}
- merge: {spec: {b: [1, 3]}}
sets-in-any-order:
- define:
    schema:
      type: object
      x-kubernetes-validations: [{rule: self.a == self.b}]
      properties:
        a: {type: array, maxItems: 5, x-kubernetes-list-type: set, items: {type: integer}}
        b: {type: array, maxItems: 5, x-kubernetes-list-type: set, items: {type: integer}}
- create: {spec: {a: [2, 1], b: [1, 2]}}
types-of-a-rule:
- schema: {type: integer, x-kubernetes-validations: [{rule: "self == 'a'"}]}
cost-of-a-rule:
- schema: {type: array, items: {type: string}, x-kubernetes-validations: [{rule: "self.all(a, self.all(b, a.contains(b)))"}]}
structural-schemas:
- schema: {properties: {a: {type: string}}}
- schema: {type: array}
- schema: {type: text}
- schema: {type: object, anyOf: [{properties: {a: {minLength: 1}}}]}
- schema: {type: object, properties: {a: {type: string}}, oneOf: [{properties: {a: {type: string, description: a}}}]}
- schema: {type: string, not: {default: a, nullable: true}}
- schema: {type: object, x-kubernetes-preserve-unknown-fields: false}
- schema: {x-kubernetes-int-or-string: true, x-kubernetes-preserve-unknown-fields: true}
- schema: {type: object, x-kubernetes-embedded-resource: true}
- schema: {type: object, properties: {a: {type: string}}, additionalProperties: {type: string}}
- schema: {type: array, uniqueItems: true, items: {type: string}}
- schema: {type: array, x-kubernetes-list-type: set, items: {type: object}}
- schema: {type: array, x-kubernetes-list-type: map, items: {type: object}}
- schema: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [a], items: {type: object, properties: {a: {type: string}}}}
- schema: {type: string, x-kubernetes-map-type: atomic}
- schema: {type: string, pattern: "("}
- definition: {version: {schema: {openAPIV3Schema: {properties: {metadata: {type: object, properties: {labels: {type: object}}}}}}}}
- definition: {version: {schema: {openAPIV3Schema: {properties: {kind: {type: integer}}}}}}
- {schema: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}, query: dryRun=All}
- {schema: {x-kubernetes-int-or-string: true, allOf: [{anyOf: [{type: integer}, {type: string}]}, {maxLength: 3}]}, query: dryRun=All}
- {schema: {type: object, properties: {a: {type: string}}, additionalProperties: true}, query: dryRun=All}
- {schema: {type: string, pattern: '^[\p{L}\p{N}_\-]{1,256}\/?[\w-.]*$'}, query: dryRun=All}
- {schema: {type: object, properties: {a: {type: string}}, oneOf: [{required: [a]}, {required: [b]}]}, query: dryRun=All}
- definition: {version: {schema: {openAPIV3Schema: {anyOf: [{properties: {a: {minLength: 1}}}]}}}}
patterns:
- define:
    schema:
      type: object
      properties:
        a: {type: string, pattern: '^[\w-.]{1,512}$'}
        b: {type: string, pattern: '^{{.*}}\d{,2}$'}
        c: {type: string, pattern: '^[^][&&~~]\Q.+\E\<[+--[:upper:]\pL-]$'}
        d: {type: string, pattern: '^[a-c-e\--/]\S\x{41}$'}
- {create: {spec: {a: a-b.c, b: "{{a}}1{,2}", c: "a.+<,", d: "-äA"}}, query: dryRun=All}
- create: {spec: {a: ä, b: "{{a}}1", c: "&.+<,", d: dxA}}
quantity-without-a-number:
- define: {schema: {type: object, x-kubernetes-validations: [{rule: "isQuantity('Mi')"}]}}
- create: {spec: {}}
invalid-defaults:
- schema: {type: integer, default: a}
- schema: {type: integer, maximum: 1, default: 2}
- schema: {type: object, default: {a: 1}}
- schema: {type: object, properties: {a: {type: integer, minimum: 1}}, default: {a: 0}}
- schema: {type: integer, default: 2, x-kubernetes-validations: [{rule: self < 2}]}
- {schema: {type: object, required: [a], properties: {a: {type: integer, default: 1}}, default: {}}, query: dryRun=All}
defaults-of-maps-and-lists:
- {schema: {type: object, additionalProperties: {type: string}, default: {default: warn}}, query: dryRun=All}
- {schema: {type: object, additionalProperties: {type: object}, default: {a: {b: 1}}}, query: dryRun=All}
- {schema: {type: object, properties: {metadata: {type: object, properties: {a: {type: string}}}}, default: {metadata: {a: b}}}, query: dryRun=All}
- {schema: {type: array, items: {type: object}, default: [{a: 1}]}, query: dryRun=All}
invalid-names:
- definition: {metadata: {name: things.example}, spec: {group: example}}
- definition: {metadata: {name: things.a.k8s.io}, spec: {group: a.k8s.io}}
- definition: {spec: {names: {singular: Thing, shortNames: [a_b], listKind: Thing}}}
- definition: {spec: {scope: Wide}}
- definition: {spec: {preserveUnknownFields: true}}
- definition: {spec: {conversion: {strategy: Webhook}}}
- definition: {version: {schema: null}}
paths-of-a-version:
- definition: {version: {name: V1}}
- definition: {version: {additionalPrinterColumns: [{name: a, type: text, jsonPath: spec}]}}
- definition: {version: {subresources: {scale: {specReplicasPath: .status.a, statusReplicasPath: .status.a}}}}
defaults-and-pruning:
- define:
    schema:
      type: object
      default: {}
      properties:
        a: {type: integer, default: 1}
        b: {type: string, nullable: true, default: b}
        free: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {known: {type: object}}}
        map: {type: object, additionalProperties: {type: integer, default: 3}}
        inner: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
- {create: {}, query: dryRun=All}
- {create: {spec: {a: null, b: null, c: 1, free: {x: 1, known: {z: 1}}, map: {a: null}}}, query: dryRun=All, texts: true}
- {create: {spec: {c: 1}}, query: fieldValidation=Strict}
- {create: {spec: {inner: {kind: Pod}}}}
- {create: {spec: {a: text}}, texts: true}
default-added-later:
- define: {schema: {type: object, properties: {a: {type: integer}}}}
- create: {spec: {}}
- define: {schema: {type: object, properties: {a: {type: integer, default: 1, maximum: 1}}}}
- await: {spec: {a: 2}}
- get: {}
values:
- define:
    schema:
      type: object
      required: [a]
      properties:
        a: {type: integer, minimum: 1, multipleOf: 2}
        text: {type: string, minLength: 2, maxLength: 4, pattern: "^[a-z]+$"}
        address: {type: string, format: ipv4}
        set: {type: array, x-kubernetes-list-type: set, maxItems: 2, items: {type: string}}
        either: {type: object, properties: {a: {type: string}, b: {type: string}}, oneOf: [{required: [a]}, {required: [b]}]}
- {create: {spec: {}}, texts: true}
- {create: {spec: {a: 0}}, texts: true}
- {create: {spec: {a: 3}}, texts: true}
- {create: {spec: {a: 2, text: abcde}}, texts: true}
- {create: {spec: {a: 2, text: A1}}, texts: true}
- {create: {spec: {a: 2, address: a}}, texts: true}
- {create: {spec: {a: 2, set: [a, a]}}, texts: true}
- {create: {spec: {a: 2, set: [a, b, c]}}, texts: true}
- {create: {spec: {a: 2, either: {a: a, b: b}}}, texts: true}
subresources:
- define:
    schema: {type: object, properties: {count: {type: integer}}}
    version:
      subresources: {status: {}, scale: {specReplicasPath: .spec.count, statusReplicasPath: .status.count}}
      schema: {openAPIV3Schema: {properties: {status: {type: object, properties: {count: {type: integer, x-kubernetes-validations: [{rule: self < 5}]}}}}}}
- create: {spec: {count: 1}, status: {count: 1}}
- {merge: {spec: {count: 2}, status: {count: 2}}, subresource: status}
- {merge: {status: {count: 7}}, subresource: status}
- {merge: {spec: {replicas: 4}}, subresource: scale}
- get: {}
- replace: {spec: {count: 1}}
several-versions:
- define:
    spec:
      versions:
      - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {a: {type: integer}}}}}
      - {name: v2, served: true, storage: false, deprecated: true, schema: {openAPIV3Schema: {type: object, properties: {a: {type: integer, maximum: 3}}}}}
      - {name: v3, served: false, storage: false, schema: {openAPIV3Schema: {type: object}}}
- create: {a: 1}
- {get: {apiVersion: several-versions.example.com/v2}, texts: true}
- merge: {apiVersion: several-versions.example.com/v2, a: 4}
- merge: {apiVersion: several-versions.example.com/v2, a: 2}
- get: {}
- request: [GET, /apis/NAME.example.com/v3/NS/things]
- request: [PATCH, /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.NAME.example.com, {spec: {scope: Cluster}}, application/merge-patch+json]
removal-of-a-stored-version:
- define: {}
- create: {}
- request:
  - PATCH
  - /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.NAME.example.com
  - [{op: replace, path: /spec/versions/0/name, value: v4}]
  - application/json-patch+json
