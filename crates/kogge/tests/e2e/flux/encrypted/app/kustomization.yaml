namespace: default
resources: [secret.yaml]
patches:
- path: patch.yaml
configMapGenerator:
- {name: settings, literals: [colour=blue], options: {disableNameSuffixHash: true}}
secretGenerator:
- name: files
  envs: [token.env]
  files: [tls.key, values.yaml]
