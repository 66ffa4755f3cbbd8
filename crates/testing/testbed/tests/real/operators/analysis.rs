//! A stage's check by Argo Rollouts and Prometheus. Prometheus scrapes the canary, so `up` is 0 while
//! the application answers with an error.

use anyhow::Result;

use crate::fleet::{Fleet, contains, wait_for};

const SETUP: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: api}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: api, namespace: api}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}, {apiVersion: v1, kind: Service}]
  placement: {clusterAffinity: {}}
---
apiVersion: v1
kind: Service
metadata: {name: api, namespace: api}
spec: {type: LoadBalancer, selector: {app: api}, ports: [{port: 80}]}
---
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: answers, namespace: api}
spec:
  args: [{name: cluster}]
  metrics:
  - name: up
    initialDelay: 15s
    interval: 2s
    count: 2
    consecutiveErrorLimit: 1
    successCondition: result[0] == 1
    provider: {prometheus: {address: 'http://127.0.0.1:9090', query: 'up{job=\"{{args.cluster}}\"}'}}";

const STAGES: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: api, namespace: api}
spec:
  onFailure: Undo
  stages:
  - name: canary
    targetCluster: {clusterNames: [eu-1]}
    verification:
      analysisTemplates: [{name: answers}]
      args: [{name: cluster, value: '${MEMBER-CLUSTER-NAME}'}]
  - {name: production}";

/// A version that is always ready, and answers with this status.
fn version(number: u32, status: u16) -> String {
    format!(
        r#"
apiVersion: apps/v1
kind: Deployment
metadata: {{name: api, namespace: api}}
spec:
  selector: {{matchLabels: {{app: api}}}}
  template:
    metadata: {{labels: {{app: api, version: '{number}'}}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: api
        image: busybox:1
        readinessProbe: {{tcpSocket: {{port: 80}}, periodSeconds: 1}}
        command: [sh, -ec]
        args:
        - |
          mkdir -p /www/cgi-bin && cd /www
          printf '%s\n' '#!/bin/sh' 'printf "Status: {status} Test\r\n\r\n"' > cgi-bin/metrics
          chmod +x cgi-bin/metrics && exec httpd -f"#
    )
}

fn start_prometheus(fleet: &Fleet) -> Result<String> {
    let address = fleet.address("eu-1", "api", "api")?;
    fleet.hub(&format!(r#"
        echo "scrape_configs: [{{job_name: eu-1, scrape_interval: 2s, metrics_path: /cgi-bin/metrics,
          static_configs: [{{targets: ['{address}:80']}}]}}]" > prometheus.yml
        setsid -f sh -c 'echo $$ > prometheus.pid; exec prometheus --config.file=prometheus.yml \
          --storage.tsdb.path=metrics --web.listen-address=127.0.0.1:9090' </dev/null >prometheus.log 2>&1"#))
}

fn reports(fleet: &Fleet, text: &str) -> Result<()> {
    wait_for(text, || {
        fleet.hub(
            "kubectl -n api get stagedrollout api -o 'jsonpath={.status.conditions[*].message}'",
        )
    })
}

/// Checks the canary's version, and that production has changed exactly once.
fn runs(fleet: &Fleet, canary: u32) -> Result<()> {
    let read = "kubectl -n api get deploy api -o 'jsonpath=version {.spec.template.metadata.labels.version}, generation {.metadata.generation}'";
    contains(&fleet.on("eu-1", read)?, &format!("version {canary},"))?;
    contains(&fleet.on("us-1", read)?, "version 2, generation 2")
}

pub(super) fn play(fleet: &mut Fleet) {
    fleet.step("a good version passes its analysis", |it| {
        it.apply(SETUP)?;
        it.apply(&version(1, 200))?;
        it.wait_rollout("us-1", "api", "deployment/api")?;
        start_prometheus(it)?;
        it.apply(STAGES)?;
        reports(it, "revision 1 is on all stages")?;
        it.apply(&version(2, 200))?;
        reports(it, "waits for its check")?;
        reports(it, "revision 2 is on all stages")?;
        runs(it, 2)
    });
    fleet.step(
        "a version that answers 500 is undone, although the hub is killed meanwhile",
        |it| {
            it.apply(&version(3, 500))?;
            reports(it, "it runs")?;
            let analysis =
                "kubectl -n api get analysisruns -o 'jsonpath=<{.items[*].metadata.uid}>'";
            let first = it.on("eu-1", analysis)?;
            it.on("us-1", "kubectl -n kogge delete pods --all --force --grace-period=0")?;
            reports(it, "revision 3: stage canary has failed its check")?;
            reports(it, "the clusters are back on revision 2")?;
            contains(&it.on("eu-1", analysis)?, &first)?;
            runs(it, 2)
        },
    );
    fleet.step("a stopped Prometheus undoes nothing", |it| {
        it.hub("kill $(cat prometheus.pid)")?;
        it.apply(&version(4, 200))?;
        reports(it, "revision 4: stage canary has no verdict from its check")?;
        runs(it, 4)?;
        it.hub("kogge rollout undo api -n api")?;
        runs(it, 2)
    });
}
