# deploy/release.yaml
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: %name%}
spec:
  interval: 10m
  serviceAccountName: deployer
  chart:
    spec:
      chart: ./chart # each new version in Chart.yaml is a release
      sourceRef: {kind: GitRepository, name: %name%}
  values: {}
