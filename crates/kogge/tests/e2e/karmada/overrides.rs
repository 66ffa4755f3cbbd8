//! Override policies, from kubectl to the clusters.

use std::fs;

use kogge_rig::Rig;
use kogge_testkit::Api;

const GUIDE: &str = include_str!("../../../../../docs/guide/overrides.md");

const WEB: &str = "get deploy web -o jsonpath=<{.spec.replicas},{..image}>";

fn policy(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: policy.karmada.io/v1alpha1
kind: {kind}
metadata: {{name: {name}}}
spec: {{{spec}}}"
    )
}

fn add(api_version: &str, kind: &str, path: &str, value: &str) -> String {
    format!(
        "resourceSelectors: [{{apiVersion: {api_version}, kind: {kind}}}], \
         targetCluster: {{clusterNames: [member2]}}, \
         overriders: {{plaintext: [{{operator: add, path: {path}, value: {value}}}]}}"
    )
}

#[test]
fn overrides_survive_failures_restarts_and_upgrades() {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let one = hub.member("member1");
    let two = hub.member("member2");
    follow_guide(&hub);
    two.shows(WEB, "<1,mirror.example.com/nginx:1.29>");
    hub.label("cluster member1", "site=edge");
    one.shows(WEB, "<1,mirror.example.com/nginx:1.29>");
    hub.label("cluster member1", "site-");
    one.shows(WEB, "<3,nginx:1.29>");

    let version = || two.get("deploy web -o jsonpath={.metadata.uid},{.metadata.generation}");
    let before = version();
    hub.apply(policy("OverridePolicy", "bad", &add("apps/v1", "Deployment", "/a/b", "1")));
    hub.shows("get events", "ApplyOverridePolicyFailed");
    hub.shows("get resourcebinding web-deployment -o yaml", "OverridePolicy default/bad");
    assert!(hub.kogge("why deploy/web").out.contains("cannot add /a/b"));
    rig.restart();
    hub.kubectl("set image deploy/web nginx=nginx:2").ok();
    one.shows(WEB, "<3,nginx:2>");
    hub.shows("get works -n karmada-es-member2 -o yaml", "ApplyOverridePolicyFailed");
    hub.shows("get resourcebinding web-deployment -o yaml", "observedGeneration: 4");
    assert_eq!(version(), before);
    hub.delete("overridepolicy bad");
    two.shows(WEB, "<1,mirror.example.com/nginx:2>");
    hub.annotate("namespace kube-system", "kogge.dev/overrides-recorded-");
    rig.restart();
    two.shows(WEB, "<3,nginx:2>");
    hub.annotate("overridepolicy edge", "kogge.dev/inactive-");
    two.shows(WEB, "<1,mirror.example.com/nginx:2>");
}

fn follow_guide(hub: &Api) {
    let block =
        |tag: &str| GUIDE.split("```").find_map(|it| it.strip_prefix(tag)).expect("a block");
    for line in block("sh\n").lines() {
        match line.trim_start_matches("kubectl ") {
            "apply -f edge.yaml" => hub.apply(block("yaml\n")),
            line if line.starts_with("rollout") => {
                drop(hub.kubectl(format!("{line} --timeout=1m")).ok());
            }
            line => drop(hub.kubectl(line).ok()),
        }
    }
    hub.shows(
        "get works -n karmada-es-member2 -o jsonpath={..annotations.*}",
        r#"[{"policyName":"edge"}]"#,
    );
    hub.shows("get resourcebinding web-deployment -o jsonpath={..health}", "Healthy Healthy");
}

#[test]
fn overrides_reach_dependencies_within_the_rights_of_their_author() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = &rig.hub();
    let two = hub.member("member2");
    let apply = |kind: &str, name: &str, spec: &str| {
        hub.kubectl_with("apply -n shop", policy(kind, name, spec)).ok()
    };
    hub.delete("clusterpropagationpolicies --all");
    hub.create("namespace shop");
    let waits = "resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], placement: {}, \
                 propagateDeps: true, dependentOverrides: [login]";
    apply("PropagationPolicy", "web", waits);
    hub.kubectl("-n shop create secret generic login --from-literal=user=a").ok();
    hub.kubectl("-n shop create deployment web --image=nginx:1").ok();
    hub.kubectl("-n shop set env deploy/web --from=secret/login").ok();
    let binding = "-n shop get resourcebinding web-deployment -o yaml";
    hub.shows(binding, "WaitingForOverrides");

    let user = "-n shop get secret login -o jsonpath={.data.user}";
    apply("OverridePolicy", "login", &add("v1", "Secret", "/stringData", "{user: b}"));
    two.shows(user, "Yg==");
    apply("ClusterOverridePolicy", "a", &add("v1", "Namespace", "/metadata/labels/a", "b"));
    two.shows("get namespace -l a=b", "shop");
    let surge = add("apps/v1", "Deployment", "/spec/strategy/rollingUpdate/maxSurge", "7");
    apply("OverridePolicy", "surge", &surge.replace("add", "replace"));
    two.shows("-n shop get deploy web -o yaml", "maxSurge: 7");
    apply("OverridePolicy", "login", &add("v1", "Secret", "/data/user", "hunter-2"));
    hub.shows(binding, "is not base64");
    assert!(!hub.get("resourcebindings,events,works -A -o yaml").contains("hunter"));
    two.shows(user, "Yg==");

    hub.delete("-n shop overridepolicy login");
    hub.shows(binding, "waits for OverridePolicy login");
    two.shows(user, "YQ==");
    failed_override_keeps_the_old_copy(hub);
    check_rights(hub);
}

fn failed_override_keeps_the_old_copy(hub: &Api) {
    let place = |cluster: &str| {
        let spec = format!(
            "resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment}}], \
             dependentOverrides: [typo], \
             placement: {{clusterAffinity: {{clusterNames: [{cluster}]}}}}"
        );
        hub.apply(policy("PropagationPolicy", "lone", &spec));
    };
    let typo = add("apps/v1", "Deployment", "/spec/replicaz", "1");
    hub.apply(policy("OverridePolicy", "typo", &typo));
    hub.annotate("overridepolicy typo", "kogge.dev/inactive=test");
    place("member1");
    hub.kubectl("create deployment lone --image=nginx:1").ok();
    hub.member("member1").shows("get deployments", "lone");
    hub.kubectl("annotate overridepolicy typo kogge.dev/inactive-").warns("now changes objects");
    place("member2");
    hub.shows(
        "get rb lone-deployment -o jsonpath={..appliedMessage}",
        "default/typo: unknown field",
    );
    assert!(hub.get("works -n karmada-es-member1").contains("lone"));
    hub.annotate("overridepolicy typo", "kogge.dev/inactive=test");
    hub.member("member2").shows("get deployments", "lone");
    hub.member("member1").wait_gone(["get", "deployment", "lone"]);
}

fn check_rights(hub: &Api) {
    hub.kubectl("-n shop create role overrides --verb=* --resource=overridepolicies").ok();
    hub.kubectl("-n shop create rolebinding overrides --role=overrides --user=jane").ok();
    hub.kubectl("-n shop create rolebinding admin --clusterrole=admin --user=jane").ok();
    hub.shows("-n shop auth can-i patch deployments --as=jane", "yes");
    let create = |spec: &str| {
        let file = hub.kubeconfig.with_file_name("jane.yaml");
        fs::write(&file, policy("OverridePolicy", "jane", spec)).expect("written");
        hub.kubectl(format!("-n shop --as=jane create --dry-run=server -f {}", file.display()))
    };
    let scale = add("apps/v1", "Deployment", "/spec/replicas", "1");
    create(&scale).ok();
    hub.kubectl_with("apply -n shop", policy("OverridePolicy", "all", "")).ok();
    hub.kubectl("-n shop --as=jane annotate overridepolicy all kogge.dev/inactive=me")
        .fails("turning this policy off");
    create("").fails(r#"jane may not create "*""#);
    create(&add("v1", "ResourceQuota", "/spec", "{}")).fails("resourcequotas");
    create(&add("rbac.authorization.k8s.io/v1", "Role", "/rules", "[]")).fails("may not escalate");
    create(&add("v1", "Secret", "/metadata/namespace", "b")).fails("plaintext[0].path");
    hub.annotate("namespace shop", "kogge.dev/reserved=true");
    hub.member("member2").shows("-n shop get deploy web -o jsonpath={..maxSurge}", "25%");
    create(&scale).warns("namespace shop is reserved");
}

#[test]
fn unreplaced_copy_survives_a_restart() {
    keep_through_a_restart(false, ".spec.surplus");
    keep_through_a_restart(true, ".status.keptObjects");
}

fn keep_through_a_restart(stops_first: bool, field: &str) {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let one = hub.member("member1");
    let spec = "resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], \
                placement: {clusterAffinity: {clusterNames: [member1]}}";
    hub.apply(policy("PropagationPolicy", "web", spec));
    hub.apply(policy("OverridePolicy", "bad", &add("apps/v1", "Deployment", "/a/b", "1")));
    hub.kubectl("create deployment web --image=nginx").ok();
    hub.annotate("deployment web", format!("kogge.dev/stop-first={stops_first}"));
    hub.create("configmap marker");
    one.shows("get deploy/web cm/marker -o name", "deployment.apps/web configmap/marker");
    hub.apply(policy("PropagationPolicy", "web", &spec.replace("member1", "member2")));
    hub.shows(format!("get resourcebinding web-deployment -o jsonpath={{{field}}}"), "member1");
    rig.restart();
    // The agent deletes the marker only when its set is complete.
    hub.delete("configmap marker");
    one.wait_gone(["get", "configmap", "marker"]);
    one.kubectl(WEB).ok();
    hub.delete("overridepolicy bad");
    one.wait_gone(["get", "deployment", "web"]);
}
