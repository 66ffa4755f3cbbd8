use std::collections::BTreeMap;

use insta::assert_snapshot;
use kogge_model::{
    object,
    yaml::{self, Reading},
};

use super::{convert::convert, input::Input, render::Rendered};

/// `files` are the checkout of `https://git.example.com/shop`.
pub fn input(manifests: &str, files: &[(&str, &str)]) -> Input {
    let manifests = manifests
        .replace("\nkind: App", "\napiVersion: argoproj.io/v1alpha1\nkind: App")
        .replace("REPO", "https://git.example.com/shop.git");
    let documents = yaml::objects(&manifests, Reading::Kubectl).unwrap();
    let checkout = files.iter().map(|it| (it.0.to_owned(), it.1.to_owned())).collect();
    let checkout = ("https://git.example.com/shop".to_owned(), checkout);
    Input {
        objects: documents.into_iter().map(|it| it.value).collect(),
        checkouts: (!files.is_empty()).then_some(checkout).into_iter().collect(),
        render: Box::new(|_, _| Rendered::default()),
        clusters: BTreeMap::new(),
        default_branch: "main".to_owned(),
        namespace: "kogge-system".to_owned(),
        overwrites: false,
        has_chart_instances: false,
    }
}

/// Returns each object in one line, and the report without its general part.
fn converted(manifests: &str, files: &[(&str, &str)]) -> String {
    let result = convert(&input(manifests, files), None);
    let mut text = String::new();
    for it in result.objects.iter().filter(|it| it["kind"] != "Namespace") {
        let parts = [
            "/spec/placement/clusterAffinity",
            "/spec/stages",
            "/spec/overrideRules",
            "/spec",
            "/rules",
        ];
        let content = parts.iter().find_map(|at| it.pointer(at)).map(ToString::to_string);
        let content = content.unwrap_or_default().replace('"', "");
        let line = format!("{} {} {content}", object::text(it, "/kind"), object::name(it));
        text += &format!("{}\n", line.trim_end());
    }
    text + result.report().split("Differences for all").next().unwrap()
}

#[test]
fn kustomize_options_and_the_sync_policy_are_carried_over() {
    let application = "
kind: Application
metadata:
  name: web
  finalizers: [resources-finalizer.argocd.argoproj.io]
  annotations: {notifications.argoproj.io/subscribe.on-deployed.slack: shop}
spec:
  source:
    repoURL: git@git.example.com:team/shop.git
    targetRevision: v1.2.0
    path: web/
    kustomize: {namePrefix: eu-, images: ['web=mirror/web:2'], replicas: [{name: web, count: 4}], version: v3}
  destination: {name: eu, namespace: shop}
  syncPolicy:
    automated: {prune: true}
    syncOptions: [CreateNamespace=true, Replace=true]
    retry: {limit: 5, backoff: {duration: '30'}}
  ignoreDifferences: [{group: apps, kind: '*', jsonPointers: [/spec/replicas], jqPathExpressions: [.a]}]
  newField: 1
";
    assert_snapshot!(converted(application, &[]), @r"
    ClusterPropagationPolicy argocd-web {clusterNames:[eu]}
    GitRepository shop {interval:3m,ref:{tag:v1.2.0},url:ssh://git@git.example.com/team/shop.git}
    Kustomization web {deletionPolicy:Delete,ignore:[{paths:[/spec/replicas],target:{group:apps,kind:.*}}],images:[{name:web,newName:mirror/web,newTag:2}],interval:3m,namePrefix:eu-,patches:[{patch:[{\op\:\add\,\path\:\/spec/replicas\,\value\:4}],target:{kind:(Deployment|ReplicaSet|ReplicationController|StatefulSet),name:web}}],path:./web,prune:true,retryInterval:30s,sourceRef:{kind:GitRepository,name:shop},targetNamespace:shop}
    Application web:
      metadata.annotations.notifications.argoproj.io/subscribe.on-deployed.slack: not carried over
      spec.ignoreDifferences[0].jqPathExpressions: not carried over
      spec.ignoreDifferences[0].jsonPointers: apply on the hub only; agents still revert changes on clusters
      spec.newField: not carried over
      spec.source.kustomize.version: not carried over
      spec.syncPolicy.automated.selfHeal: is off, but kogge always reverts drift
      spec.syncPolicy.retry.limit: not carried over
      spec.syncPolicy.syncOptions: Replace=true is not carried over
    ");
}

#[test]
fn helm_values_keep_their_precedence() {
    let applications = "
kind: Application
metadata: {name: cache}
spec:
  sources:
  - repoURL: registry.example.com/charts
    chart: redis
    targetRevision: 18.x
    helm:
      valueFiles: [small.yaml, $own/cache.yaml]
      values: 'lost: true'
      valuesObject: {b: object, c: object}
      parameters: [{name: c, value: '3'}]
  - {repoURL: REPO, targetRevision: main, ref: own}
  destination: {name: eu, namespace: cache}
  syncPolicy: {automated: {prune: true, selfHeal: true}}
---
kind: Application
metadata: {name: web}
spec:
  source: {repoURL: REPO, path: chart}
  destination: {name: eu, namespace: web}
";
    let files = [("cache.yaml", "{a: file, b: file}"), ("chart/Chart.yaml", "")];
    assert_snapshot!(converted(applications, &files), @"
    ClusterPropagationPolicy argocd-cache {clusterNames:[eu]}
    ClusterPropagationPolicy argocd-web {clusterNames:[eu]}
    HelmRepository charts {interval:3m,type:oci,url:oci://registry.example.com/charts}
    HelmRelease cache {chart:{spec:{chart:redis,sourceRef:{kind:HelmRepository,name:charts},valuesFiles:[values.yaml,small.yaml],version:18.x}},driftDetection:{mode:enabled},install:{crds:CreateReplace,strategy:{name:RetryOnFailure}},interval:3m,releaseName:cache,storageNamespace:cache,targetNamespace:cache,upgrade:{crds:CreateReplace,strategy:{name:RetryOnFailure}},values:{a:file,b:object,c:3}}
    GitRepository shop {interval:3m,ref:{branch:main},url:https://git.example.com/shop.git}
    HelmRelease web {chart:{metadata:{annotations:{kogge.dev/version-from:files}},spec:{chart:./chart,reconcileStrategy:Revision,sourceRef:{kind:GitRepository,name:shop}}},driftDetection:{mode:enabled},install:{crds:CreateReplace,strategy:{name:RetryOnFailure}},interval:3m,releaseName:web,storageNamespace:web,suspend:true,targetNamespace:web,upgrade:{crds:CreateReplace,strategy:{name:RetryOnFailure}}}
    Application cache:
      its chart was not searched for system objects, which templates would lack; add --chart-instances (downloads are off)
      spec.sources[0].helm.valueFiles: files of other sources are copied, so later commits have no effect
    Application web:
      spec.source.path: the chart's version gets a digest of its files, which restarts pods that have the version in a label
      spec.source.targetRevision: HEAD becomes main; see --default-branch
      spec.syncPolicy.automated.prune: is off, but a Helm upgrade always prunes
      web is suspended: Argo CD syncs it only by hand
    ");
}

#[test]
fn clusters_generator_stays_a_selector_also_for_stages() {
    let set = r#"
kind: ApplicationSet
metadata: {name: addons}
spec:
  goTemplate: true
  generators:
  - matrix:
      generators:
      - git: {repoURL: REPO, directories: [{path: addons/*}, {path: addons/old, exclude: true}]}
      - clusters: {selector: {matchLabels: {tier: gold}}}
  strategy:
    type: RollingSync
    rollingSync:
      steps:
      - {matchExpressions: [{key: env, operator: In, values: [dev]}], maxUpdate: 10%}
      - {matchExpressions: [{key: env, operator: In, values: [prod]}], maxUpdate: 0}
  template:
    metadata:
      name: '{{.path.basename}}-{{.name}}'
      labels: {env: '{{index .metadata.labels "stage"}}'}
    spec:
      source: {repoURL: REPO, targetRevision: main, path: '{{.path.path}}', directory: {exclude: '{*.test.yaml,a.yaml}'}}
      destination: {server: '{{.server}}', namespace: '{{.path.basename}}'}
"#;
    let files =
        [("addons/dns/a.yaml", ""), ("addons/dns/more/b.yaml", ""), ("addons/old/a.yaml", "")];
    assert_snapshot!(converted(set, &files), @r"
    ClusterPropagationPolicy argocd-dns {labelSelector:{matchLabels:{tier:gold}}}
    ClusterStagedRollout argocd-addons [{name:step-1,targetCluster:{labelSelector:{matchExpressions:[{key:stage,operator:In,values:[dev]}]}}},{approval:true,name:step-2,targetCluster:{labelSelector:{matchExpressions:[{key:stage,operator:In,values:[prod]}]}}},{approval:true,name:manual}]
    GitRepository shop {ignore:/addons/dns/**/*.test.yaml\n/addons/dns/a.yaml\n/addons/dns/*/,interval:3m,ref:{branch:main},url:https://git.example.com/shop.git}
    Kustomization dns {deletionPolicy:Delete,interval:3m,path:./addons/dns,prune:false,sourceRef:{kind:GitRepository,name:shop},targetNamespace:dns}
    ApplicationSet addons:
      spec.generators[0].matrix.generators[0].git: is expanded once, from the checkout; import it again for new paths
      spec.generators[0].matrix.generators[1].clusters.selector: now selects the Clusters of the fleet by their labels
      spec.strategy.rollingSync.steps[0].maxUpdate: not carried over; all clusters of a stage change together
      spec.syncPolicy.automated.selfHeal: is off, but kogge always reverts drift
    ");
}

#[test]
fn equal_applications_merge_and_variants_of_one_namespace_become_instances() {
    let set = "
kind: ApplicationSet
metadata: {name: web}
spec:
  generators:
  - merge:
      mergeKeys: [cluster]
      generators:
      - git: {repoURL: REPO, files: [{path: 'clusters/**/config.json'}]}
      - list: {elements: [{cluster: us, env: test}]}
  template:
    metadata: {name: 'web-{{cluster}}'}
    spec:
      source: {repoURL: REPO, targetRevision: main, path: 'web/{{ env }}'}
      destination: {name: '{{cluster}}', namespace: web}
      syncPolicy: {automated: {selfHeal: true}}
";
    let clusters =
        "[{cluster: eu, env: prod}, {cluster: asia, env: prod}, {cluster: us, env: prod}]";
    assert_snapshot!(converted(set, &[("clusters/all/config.json", clusters)]), @"
    ClusterOverridePolicy argocd-web [{overriders:{plaintext:[{operator:add,path:/spec/path,value:./web/test}]},targetCluster:{clusterNames:[us]}}]
    ClusterPropagationPolicy argocd-web {clusterNames:[asia,eu,us]}
    ClusterPropagationPolicy argocd-prerequisites {clusterNames:[asia,eu,us]}
    GitRepository shop {interval:3m,ref:{branch:main},url:https://git.example.com/shop.git}
    Kustomization web {deletionPolicy:Delete,interval:3m,path:./web/prod,prune:false,retryInterval:30s,sourceRef:{kind:GitRepository,name:shop},targetNamespace:web}
    ApplicationSet web:
      spec.generators[0].merge.generators[0].git: is expanded once, from the checkout; import it again for new paths
    ");
}

#[test]
fn parameters_of_a_cluster_become_variables_unless_their_values_would_change() {
    let set = "
kind: ApplicationSet
metadata: {name: dns}
spec:
  generators: [{clusters: {selector: {matchLabels: {tier: gold}}}}]
  template:
    metadata: {name: '{{name}}-dns'}
    spec:
      source: {repoURL: REPO, chart: dns, helm: {values: 'size: {{metadata.labels.size}}'}}
      destination: {server: '{{server}}', namespace: kube-system}
      syncPolicy: {automated: {prune: true, selfHeal: true}}
";
    let secret = |name: &str, size: &str| {
        format!(
            "---\napiVersion: v1\nkind: Secret\nstringData: {{name: {name}, server: {name}}}\nmetadata: \
             {{name: {name}, labels: {{argocd.argoproj.io/secret-type: cluster, tier: gold, size: '{size}'}}}}\n"
        )
    };
    let with_size =
        |size| converted(&[set, &secret("eu", "small"), &secret("us", size)].concat(), &[]);
    for text in [converted(set, &[]), with_size("large")] {
        assert!(text.contains("argocd-dns {labelSelector:{matchLabels:{tier:gold}}}"), "{text}");
        assert!(text.contains("releaseName,value:${MEMBER-CLUSTER-NAME}-dns}"), "{text}");
        assert!(text.contains("values:{size:${MEMBER-CLUSTER-LABEL-KEY-size}}"), "{text}");
    }
    let text = with_size("3");
    assert!(text.contains("path:/spec/values/size,value:3}"), "{text}");
    assert!(text.contains("argocd-dns {clusterNames:[eu,us]}"), "{text}");
}

#[test]
fn project_limits_become_roles_and_credentials_stay_out() {
    let objects = "
kind: AppProject
metadata: {name: shop}
spec:
  sourceRepos: ['https://git.example.com/*']
  destinations: [{name: 'EU_*', namespace: 'shop-*'}, {name: us, namespace: shop-web}]
  namespaceResourceBlacklist: [{group: '', kind: ResourceQuota}]
  clusterResourceWhitelist: [{group: storage.k8s.io, kind: StorageClass}]
  syncWindows: [{kind: deny}]
---
apiVersion: v1
kind: Secret
metadata: {name: eu, labels: {argocd.argoproj.io/secret-type: cluster}}
stringData: {name: EU_1, server: 'https://eu.example.com', config: hunter2}
---
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {argocd.argoproj.io/secret-type: repo-creds}}
stringData: {url: 'https://git.example.com', password: hunter2}
---
kind: Application
metadata: {name: web}
spec:
  project: shop
  source: {repoURL: REPO, targetRevision: main, path: web}
  destination: {server: 'https://eu.example.com', namespace: shop-web}
---
kind: Application
metadata: {name: intruder}
spec:
  project: shop
  source: {repoURL: REPO, path: web}
  destination: {name: EU_1, namespace: billing}
";
    assert_snapshot!(converted(objects, &[]), @"
    ServiceAccount argocd-shop
    ClusterRole argocd-shop [{apiGroups:[*],resources:[*],verbs:[*]}]
    TenantPolicy argocd-shop {clusters:{clusterNames:[eu-1,us]},deniedKinds:[{group:,kind:ResourceQuota}],serviceAccounts:[{name:argocd-shop,namespace:kogge-system}],sources:[https://git.example.com/*]}
    RoleBinding argocd-shop
    ClusterRole argocd-shop-cluster [{apiGroups:[storage.k8s.io],resources:[storageclasses],verbs:[*]}]
    ClusterRoleBinding argocd-shop-cluster
    ClusterPropagationPolicy argocd-web {clusterNames:[eu-1]}
    GitRepository shop {interval:3m,ref:{branch:main},secretRef:{name:login},url:https://git.example.com/shop.git}
    Kustomization web {deletionPolicy:Orphan,interval:3m,path:./web,prune:false,serviceAccountName:argocd-shop,sourceRef:{kind:GitRepository,name:shop},suspend:true,targetNamespace:shop-web}
    AppProject shop:
      spec.destinations: roles cover the namespaces in use
      spec.destinations: the TenantPolicy lets each namespace use the clusters of all destinations; add one with spec.namespaces to narrow that
      spec.syncWindows: not carried over
    Application intruder:
      left out: spec.project: shop does not allow the destination
    Application web:
      spec.destination: is the cluster eu-1; see --cluster EU_1=NAME
      spec.source.path: is read with its subdirectories, and not as a chart; add --checkout to check it
      spec.source.repoURL: create the Secret login in kogge-system to log in
      web is suspended: Argo CD syncs it only by hand
    ");
}

#[test]
fn set_that_cannot_be_expanded_gives_way_to_its_applications() {
    let objects = "
kind: ApplicationSet
metadata: {name: previews}
spec: {generators: [{pullRequest: {}}], template: {metadata: {}, spec: {}}}
---
kind: ApplicationSet
metadata: {name: broken}
spec: {generators: [{list: {elements: [1]}}], template: {metadata: {}, spec: {}}}
---
kind: Application
metadata: {name: pr-7, ownerReferences: [{kind: ApplicationSet, name: previews}]}
spec: {source: {repoURL: REPO, plugin: {}}, destination: {name: eu}}
";
    assert_snapshot!(converted(objects, &[]), @"
    Application pr-7:
      left out: spec.source.plugin: kogge runs no plugins
    ApplicationSet broken:
      left out: spec.generators[0].list.elements: each must be a map
    ApplicationSet previews:
      spec.generators[0]: kogge converts only the generators list, clusters, git, matrix, merge; its Applications are converted instead
    ");
}

#[test]
fn application_gains_no_namespace_and_gets_each_reason_for_its_suspension() {
    let objects = "
kind: AppProject
metadata: {name: shop}
spec: {sourceRepos: ['*'], destinations: [{name: '*', namespace: shop}]}
---
kind: Application
metadata: {name: elsewhere}
spec:
  project: shop
  source: {repoURL: REPO, path: web, kustomize: {namespace: billing}}
  destination: {name: eu, namespace: shop}
---
kind: Application
metadata: {name: metrics}
spec: {source: {repoURL: REPO, path: web}, destination: {name: eu, namespace: kogge-system}}
---
kind: Application
metadata: {name: web}
spec:
  project: unknown
  source: {repoURL: REPO, targetRevision: 53e28ff, path: web, kustomize: {}}
  destination: {name: eu, namespace: web}
";
    assert_snapshot!(converted(objects, &[]), @"
    ClusterPropagationPolicy argocd-web {clusterNames:[eu]}
    GitRepository shop {interval:3m,ref:{branch:53e28ff},url:https://git.example.com/shop.git}
    Kustomization web {deletionPolicy:Orphan,interval:3m,path:./web,prune:false,sourceRef:{kind:GitRepository,name:shop},suspend:true,targetNamespace:web}
    Application elsewhere:
      left out: spec.project: shop does not allow the destination
    Application metrics:
      left out: spec.destination: kogge places nothing in kogge-system
    Application web:
      spec.source.targetRevision: becomes a branch; a commit needs all 40 digits
      web is suspended: Argo CD syncs it only by hand
      web is suspended: its AppProject is not in the input, so it would have no limits
    ");
}
