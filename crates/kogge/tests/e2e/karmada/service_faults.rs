//! Services across clusters with bad input, churn, restarts and a dead cluster.

use std::fs;

use kogge_testkit::{Api, Fleet, Hub, Process, Wire, agent};

use crate::{
    pulled::{Member, POLICY},
    scenarios::{
        plan::assert_has,
        services::{self, DEFINITIONS, block, follow_guide, wait_copied},
    },
};

/// Reaches the derived Service, and must not reach the slices.
const OVERRIDE: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: OverridePolicy
metadata: {name: all}
spec:
  targetCluster: {clusterNames: [member2]}
  overriders: {labelsOverrider: [{operator: add, value: {overridden: 'yes'}}]}";

const MOVE_MARKER: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: marker}
spec:
  preemption: Always
  resourceSelectors: [{apiVersion: v1, kind: ConfigMap, name: marker}]
  placement:
    clusterAffinity: {clusterNames: [member1]}
    clusterTolerations: [{operator: Exists}]";

#[test]
fn services_reach_other_clusters() {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    let clusters = ["member1", "member2"].map(|it| hub.member(it));
    services::run(hub, &clusters);
    hub.kubectl_with("-n east apply", OVERRIDE).ok();
    clusters[1].shows("-n east get services -l overridden", "derived-cart");
    assert_eq!(clusters[1].get("-n east endpointslices -l overridden"), "");

    let patch = |spec: &str| {
        hub.kubectl(format!(r#"-n east patch svcim cart --type=merge -p {{"spec":{{{spec}}}}}"#))
    };
    patch(r#""type":"Headless""#).fails("spec.type: Invalid value");
    patch(r#""ports":[{"port":1},{"port":2}]"#).fails("spec.ports[0].name: Required");
    patch(r#""ips":["10.0.0.1"]"#).warns("spec.ips is stored");
    hub.kubectl("-n east wait svcim cart --for=condition=Unsupported").ok();

    hub.kubectl("label cluster member1 member2 kogge.dev/clusterset=main").ok();
    hub.kubectl("wait cluster member1 member2 --for=condition=ServicesShared").ok();
    hub.kubectl("-n east wait svcex cart --for=condition=Conflict=false").ok();
    for object in ["cluster/member1", "serviceexport/cart -n east"] {
        let explained = hub.kogge(format!("why {object}")).ok();
        assert!(!explained.contains("wrong"), "{explained}");
    }
}

#[test]
fn plan_shows_the_derived_service_and_warns_of_endpoints() {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    let plan = |manifests: &str| {
        fs::write(hub.kubeconfig.with_file_name("plan.yaml"), manifests).expect("written");
        hub.kogge("plan -f plan.yaml").ok()
    };
    let guide = block("yaml\n");
    assert_has(&plan(guide), "derived-cart");
    hub.apply(guide);
    hub.shows("get serviceimports", "member1 has no Service");
    let unchanged = plan(guide);
    assert!(!unchanged.contains("the plan omits"), "{unchanged}");
    assert_has(&plan(&guide.replace("[member1]", "[member2]")), "gain or lose endpoints");
}

#[test]
fn endpoints_survive_restarts_and_leave_with_a_dead_cluster() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let members = ["member1", "member2"].map(|it| Member::start(dir.path(), it));
    let [one, two] = members.each_ref().map(|it| &it.api);
    let (wire, _exporter) = join_through_wire(&hub, one);
    let token = hub.local_token("member2");
    let start_agent = || agent(&dir.path().join("agent"), &two.kubeconfig, &token);
    let running = start_agent();
    hub.api.apply(POLICY);
    hub.api.apply(DEFINITIONS);
    two.shows("get crds", "serviceimports.multicluster.x-k8s.io");
    // A new agent discovers the kinds at once.
    drop(running);
    let _running = start_agent();
    follow_guide(&hub.api, "shop", block("yaml\n"));
    two.shows("-n shop get serviceimports", "cart");

    let stored = versions(&hub.api, "svcex,svcim");
    churn(one, two);
    let copies = versions(two, "services,endpointslices");
    restart(&mut hub, two);
    assert_eq!(versions(&hub.api, "svcex,svcim"), stored);
    wire.cut();
    restart(&mut hub, two);
    assert_eq!(versions(two, "services,endpointslices"), copies);

    hub.api.annotate("cluster member1", "kogge.dev/dead-after=1s");
    two.shows("-n shop get endpointslices -o jsonpath={.items}", "[]");
    hub.api.shows("-n shop get serviceimports", "member1 is dead");
    wire.repair();
    wait_copied("shop", one, two, 2);
}

/// Starts an agent that reaches its cluster through a wire.
fn join_through_wire(hub: &Hub, cluster: &Api) -> (Wire, Process) {
    let server = cluster.kubectl("config view -o jsonpath={..server}").ok();
    let address = server.trim_start_matches("https://");
    let wire = Wire::to(address);
    let wired = cluster.kubeconfig.with_extension("wired");
    let direct = fs::read_to_string(&cluster.kubeconfig).expect("a kubeconfig");
    fs::write(&wired, direct.replace(address, &wire.address)).expect("written");
    (wire, agent(&wired.with_extension("agent"), &wired, &hub.local_token("member1")))
}

fn versions(of: &Api, kinds: &str) -> String {
    of.get(format!("-n shop {kinds} -o jsonpath={{.items[*].metadata.resourceVersion}}"))
}

/// Returns after the importer's agent has deleted the objects that its new set lacks.
fn restart(hub: &mut Hub, importer: &Api) {
    hub.process.kill().expect("the hub ends");
    hub.restart();
    hub.api.create("-n shop configmap marker");
    importer.shows("-n shop get configmaps", "marker");
    // The agent delays this deletion as long as that of a missing object.
    hub.api.kubectl_with("-n shop apply", MOVE_MARKER).ok();
    importer.wait_gone(["-n", "shop", "get", "configmap", "marker"]);
    hub.api.delete("-n shop configmap/marker propagationpolicy/marker");
}

/// Adds and removes more slices than the guard against mass deletions allows.
fn churn(exporter: &Api, importer: &Api) {
    let slice = |n| {
        format!(
            "apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: extra-{n}, labels: {{kubernetes.io/service-name: cart}}}}
addressType: IPv4
endpoints: [{{addresses: [10.9.0.{n}]}}]"
        )
    };
    let slices = (1..=20).map(slice).collect::<Vec<_>>().join("\n---\n");
    for (verb, count) in [("create", 22), ("delete --wait=false", 2)] {
        exporter.kubectl_with(&format!("-n shop {verb}"), &slices).ok();
        wait_copied("shop", exporter, importer, count);
    }
}
