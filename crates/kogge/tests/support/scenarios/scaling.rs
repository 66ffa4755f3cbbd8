//! Scales a Deployment with the manifests of the guide, on simulated or real clusters.

use kogge_testkit::{Api, manifests::policy};

fn manifest(index: usize) -> &'static str {
    let blocks = include_str!("../../../../../docs/guide/autoscale-pods.md").split("```");
    blocks.filter_map(|it| it.strip_prefix("yaml\n")).nth(index).expect("a block")
}

pub fn hpa() -> &'static str {
    manifest(0)
}

pub fn cron() -> &'static str {
    manifest(1)
}

pub fn run(hub: &Api, members: &[Api; 2]) {
    let run = |line: &str| hub.kubectl(format!("-n scaled {line}")).ok();
    let apply = |manifest: &str| hub.kubectl_with("apply -n scaled", manifest).ok();
    let status = |text: &str| hub.shows("-n scaled get fhpa web -o jsonpath={.status}", text);
    let each_runs = |pods: u32| {
        for member in members {
            member.shows("-n scaled get deploy web", &format!("{pods}/{pods} {pods} {pods}"));
        }
    };
    run("create namespace scaled");
    apply(&policy("web").divided().to_string().replace("shop", "scaled"));
    run("create deployment web --image=nginx:1.29 --replicas=2");
    run("set resources deployment web --requests=memory=64Mi");
    each_runs(1);
    for member in members {
        member.shows("-n scaled top pods", "web-");
    }

    // The CPU usage of a new pod counts only after 15 seconds.
    let busy = hpa().replace("cpu", "memory");
    apply(&busy);
    each_runs(2);
    status("AllClustersReported");
    assert!(hub.why("deploy/web", "scaled").contains("FederatedHPA web: set replicas to 4"));

    let idle = busy.replace(": 10}", ": 500}");
    apply(&idle);
    status("ScaleDownStabilized");
    let at_once = "  behavior: {scaleDown: {stabilizationWindowSeconds: 0}}";
    let custom = "{metric: {name: 'http:rate'}, target: {type: AverageValue, averageValue: 1}}";
    apply(&format!("{idle}  - {{type: Pods, pods: {custom}}}\n{at_once}"));
    status("cluster member2 does not serve the metric http:rate");
    each_runs(2);
    apply(&format!("{idle}{at_once}"));
    each_runs(1);

    apply(&cron().replace("0 8 * * mon-fri", "@every 1s"));
    hub.shows("-n scaled get deploy web", "5/5");
    hub.shows("-n scaled get cronfhpa -o yaml", "appliedMinReplicas: 5");
    apply(&busy.replace("{name: web}", "{name: second}"));
    hub.shows("-n scaled get fhpa second -o wide", "FederatedHPA web scales the same pods");
    run("delete cronfhpa,fhpa,deploy --all");
}
