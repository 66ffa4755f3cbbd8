# Objects of the hub that fail. Each secret contains MARK. The server at PORT refuses every request.

# Repositories with wrong or unusable credentials.
apiVersion: v1
kind: Secret
metadata: {name: password, namespace: default}
stringData: {username: git, password: git-password-MARK}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: password, namespace: default}
spec: {interval: 1m, url: "http://127.0.0.1:PORT/repository", secretRef: {name: password}}
---
apiVersion: v1
kind: Secret
metadata: {name: bearer, namespace: default}
stringData: {bearerToken: git-bearer-MARK}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: bearer, namespace: default}
spec: {interval: 1m, url: "http://127.0.0.1:PORT/repository", secretRef: {name: bearer}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: url-refused, namespace: default}
spec: {interval: 1m, url: "http://git:url-refused-MARK@127.0.0.1:PORT/repository"}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: url-unreachable, namespace: default}
spec: {interval: 1m, url: "https://git:url-unreachable-MARK@127.0.0.1:1/repository"}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: url-port, namespace: default}
spec: {interval: 1m, url: "https://git:url-port-MARK@127.0.0.1:port/repository"}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: url-query, namespace: default}
spec: {interval: 1m, url: "http://127.0.0.1:PORT/repository?private_token=url-query-MARK"}
---
apiVersion: v1
kind: Secret
metadata: {name: authority, namespace: default}
stringData:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
    authority-MARK
    -----END CERTIFICATE-----
  password: authority-password-MARK
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: authority, namespace: default}
spec: {interval: 1m, url: "https://127.0.0.1:PORT/repository", secretRef: {name: authority}}
---
apiVersion: v1
kind: Secret
metadata: {name: identity, namespace: default}
stringData:
  identity: |
    -----BEGIN OPENSSH PRIVATE KEY-----
    identity-MARK
    -----END OPENSSH PRIVATE KEY-----
  known_hosts: "[127.0.0.1]:SILENT ssh-ed25519 known-hosts-MARK"
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: identity, namespace: default}
spec: {interval: 1m, timeout: 3s, url: "ssh://git@127.0.0.1:SILENT/repository", secretRef: {name: identity}}
---
apiVersion: v1
kind: Secret
metadata: {name: no-known-hosts, namespace: default}
stringData: {identity: identity-alone-MARK}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: no-known-hosts, namespace: default}
spec: {interval: 1m, url: "ssh://git@127.0.0.1:SILENT/repository", secretRef: {name: no-known-hosts}}
---
# Clusters with wrong credentials.
apiVersion: v1
kind: Secret
metadata: {name: bad-token, namespace: kogge-system}
stringData: {token: cluster-token-MARK}
data: {caBundle: AUTHORITY}
---
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: bad-token}
spec: {syncMode: Push, apiEndpoint: "ENDPOINT", secretRef: {namespace: kogge-system, name: bad-token}}
---
apiVersion: v1
kind: Secret
metadata: {name: bad-authority, namespace: kogge-system}
stringData: {token: authority-token-MARK, caBundle: cluster-authority-MARK}
---
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: bad-authority}
spec: {syncMode: Push, apiEndpoint: "ENDPOINT", secretRef: {namespace: kogge-system, name: bad-authority}}
---
apiVersion: v1
kind: Secret
metadata: {name: bad-kubeconfig, namespace: kogge-system}
stringData:
  kubeconfig: |
    users:
    - name: admin
      user: {token: "kubeconfig-token-MARK
---
apiVersion: cluster.karmada.io/v1alpha1
kind: Cluster
metadata: {name: bad-kubeconfig}
spec: {syncMode: Push, apiEndpoint: "ENDPOINT", secretRef: {namespace: kogge-system, name: bad-kubeconfig}}
