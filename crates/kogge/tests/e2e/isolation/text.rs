//! Users' text stays text: in advice, in the terminal and in plans.

use std::{fs, path::Path};

use serde_json::json;

use super::hub_or_skip;
use crate::{
    flux::followed::{Followed, file, kustomization},
    watch::logs::sources,
};

#[test]
fn advice_has_no_command_of_a_tenant_and_grants_no_fleet() {
    let dir = tempfile::tempdir().unwrap();
    let Some((hub, _process)) = hub_or_skip(dir.path(), &[]) else { return };
    let secret = "{apiVersion: v1, kind: Secret, name: a, namespace: kogge-system}";
    for (name, field) in [
        ("account", "serviceAccountName: 'a -n shop; echo PASTED #'"),
        ("system", &format!("healthChecks: [{secret}]")),
    ] {
        hub.send("apply", &kustomization(name, &[field]));
        let get = ["get", "kustomization", name, "-o", "jsonpath={.status.conditions}"];
        let message = hub.wait(&get, "AccessDenied");
        assert!(!message.contains("kubectl") && !message.contains("PASTED"), "{message}");
    }
}

#[test]
fn escape_sequences_do_not_reach_the_terminal() {
    let dir = tempfile::tempdir().unwrap();
    let Some((hub, _process)) = hub_or_skip(dir.path(), &[]) else { return };
    hub.line("create configmap web -n shop").ok();
    let uid = hub.line("get configmap web -n shop -o jsonpath={.metadata.uid}").ok();
    let event = json!({
        "apiVersion": "v1", "kind": "Event", "metadata": {"name": "a", "namespace": "shop"},
        "involvedObject": {"apiVersion": "v1", "kind": "ConfigMap", "name": "web",
            "namespace": "shop", "uid": uid},
        "type": "Warning", "reason": "Any", "message": "\u{1b}[31mred",
        "lastTimestamp": "2100-01-01T00:00:00Z",
    });
    hub.send("create", &event.to_string());
    let why = hub.kogge("why configmap/web -n shop").ok();
    assert!(why.contains(r"\u001b[31mred"), "{why:?}");
}

#[test]
fn plan_puts_no_secret_into_names_and_shows_only_real_changes() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/e2e/flux/encrypted");
    let read = |name: &str| fs::read_to_string(fixtures.join("app").join(name)).unwrap();
    let base = "namespace: default\nresources: [map.yaml]\n\
                secretGenerator: [{name: files, envs: [token.env]}]\n";
    let map = |name: &str, data: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: '{name}'}}\n\
             data: {{same: '${{password}}', {data}}}\n"
        )
    };
    let files = [
        file("app/kustomization.yaml", base),
        file("app/token.env", &read("token.env")),
        file("app/map.yaml", &map("web", "size: a")),
    ];
    let Some(it) = Followed::by_hub(&files) else { return };
    let key = fixtures.join("test.agekey");
    it.hub.line(&format!("create secret generic keys --from-file {}", key.display())).ok();
    it.hub
        .line("create secret generic vars --from-literal password=hunter2 --from-literal size=5Gi")
        .ok();
    let spec = [
        "decryption: {provider: sops, secretRef: {name: keys}}",
        "postBuild: {substituteFrom: [{kind: Secret, name: vars}]}",
    ];
    it.hub.send("apply", &kustomization("app", &spec));
    it.reports("app", "Ready", "True");

    let copy = "replacements: [{source: {kind: Secret, fieldPath: data.TOKEN}, targets: \
                [{select: {name: web}, fieldPaths: [data.copy], options: {create: true}}]}]\n";
    let maps = map("web", "size: b, 'x-${password}': a") + "---\n" + &map("x-${password}", "a: b");
    let commit = it.commit_unfetched(&[
        file("app/map.yaml", &maps),
        file("app/kustomization.yaml", &format!("{base}{copy}")),
    ]);
    let plan = it.hub.kogge(&format!("plan -o json --from {commit}")).ok();
    assert!(plan.contains("data.size") && plan.contains("data.x-hidden"), "{plan}");
    for absent in ["hunter2", "data.same", "Secret"] {
        assert!(!plan.contains(absent), "{absent}: {plan}");
    }

    let claim = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: a}\nspec: \
                 {accessModes: [ReadWriteOnce], resources: {requests: {storage: '${size}'}}}\n";
    let plan = |manifest: &str| {
        let commit = it.commit_unfetched(&[
            file("app/map.yaml", manifest),
            file("app/kustomization.yaml", base),
        ]);
        it.hub.kogge(&format!("plan -o json --from {commit}")).ok()
    };
    assert!(plan(claim).contains("PersistentVolumeClaim"));
    assert!(
        plan(&claim.replace("size", "password")).contains("placeholders stand for its secrets")
    );
    let marked = r#"{"metadata":{"annotations":{"KEY":"true"}},"spec":{"patches":[{"patch":"[]","target":{}}]}}"#;
    let marked = marked.replace("KEY", kogge_api::flux::HAS_SECRETS);
    it.hub.line(&format!("patch kustomization app --type=merge -p {marked}")).ok();
    assert!(plan(claim).contains("its patches may contain a secret"));
}

#[test]
fn plan_hides_the_values_of_releases_and_the_addresses_of_providers() {
    let dir = tempfile::tempdir().unwrap();
    let Some((hub, _process)) = hub_or_skip(dir.path(), &[]) else { return };
    let objects = "
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web}
spec: {interval: 1h, suspend: true, chartRef: {kind: HelmChart, name: a}, values: {a: hunter2-old}}
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Provider
metadata: {name: chat}
spec: {type: generic, suspend: true, address: 'https://chat.invalid/hunter2-old'}
";
    hub.send("apply", objects);
    fs::write(hub.kubeconfig.with_file_name("new.yaml"), objects.replace("-old", "-new")).unwrap();
    let plan = hub.kogge("plan -f new.yaml").ok();
    assert!(plan.contains("spec.values.a") && plan.contains("spec.address"), "{plan}");
    assert!(!plan.contains("hunter2"), "{plan}");
}

/// The starts of command lines.
const COMMANDS: &str = "kubectl annotate,kubectl create,kubectl delete,kubectl describe,kubectl get,\
    kubectl label,kubectl logs,kubectl patch,kubectl rollout,kubectl scale,helm get,kogge approve,\
    kogge backup,kogge failover,kogge join,kogge restore,kogge rollout,kogge token,kogge unjoin,kogge why";

#[test]
fn commands_with_arguments_are_built_by_the_macro() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut found = Vec::new();
    for name in ["agent", "hub", "placement", "release", "sync", "web", "why"] {
        for file in sources(&crates.join(name).join("src")) {
            let text = fs::read_to_string(&file).unwrap().replace("'\"'", "").replace("\\\"", "");
            let text = text.split("mod tests {").next().unwrap();
            let code = text.lines().map(str::trim).filter(|it| !it.starts_with("//"));
            let code = code.collect::<Vec<_>>().join("\n").replace("\\\n", "");
            let parts: Vec<&str> = code.split('"').collect();
            for pair in parts.chunks_exact(2).filter(|it| !it[0].trim_end().ends_with("command!("))
            {
                let rest = COMMANDS.split(',').filter_map(|it| Some(pair[1].split_once(it)?.1));
                let has_argument =
                    |it: &str| it.split([';', ':', ',']).next().unwrap().contains('{');
                found.extend(
                    rest.filter(|it| has_argument(it))
                        .map(|_| format!("{}: {}", file.display(), pair[1])),
                );
            }
        }
    }
    assert_eq!(found, [""; 0], "kogge_model::command! quotes the arguments");
}
