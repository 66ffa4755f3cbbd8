//! Changes by kubectl: client-side and server-side apply, patches, and other commands.

use std::{fs, os::unix::fs::PermissionsExt as _};

use super::{Kubectl, SOON, WEB, each};

const MAP: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: a, labels: {app: a}}
data: {k: v, l: w}
";

fn data(it: &Kubectl) -> String {
    it.ok(&["get", "cm", "a", "-o", "jsonpath={.data}"])
}

#[test]
fn apply_adds_changes_and_removes_fields() {
    each(|it| {
        assert_eq!(it.apply(MAP, &[]), "configmap/a created\n");
        assert_eq!(it.apply(MAP, &[]), "configmap/a unchanged\n");
        it.ok(&["patch", "cm", "a", "--type=merge", "-p", r#"{"data":{"other":"x"}}"#]);
        let less = MAP.replace(", l: w", ", m: o");
        assert_eq!(
            it.apply(&less, &["--dry-run=server"]),
            "configmap/a configured (server dry run)\n"
        );
        assert_eq!(data(it), r#"{"k":"v","l":"w","other":"x"}"#);
        assert_eq!(it.apply(&less, &[]), "configmap/a configured\n");
        assert_eq!(data(it), r#"{"k":"v","m":"o","other":"x"}"#);
        let pruned = format!("{}\n", MAP.replace("name: a,", "name: b,"));
        let result =
            it.apply(&pruned, &["--prune", "-l", "app=a", "--prune-allowlist=core/v1/ConfigMap"]);
        assert!(result.contains("configmap/a pruned"), "{result}");
    });
}

#[test]
fn items_of_a_list_are_applied_and_validated() {
    each(|it| {
        let item = |name: &str, field: &str| {
            format!("- {{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, {field}}}\n")
        };
        let list = |items: &str| format!("apiVersion: v1\nkind: List\nitems:\n{items}");
        let both = list(&(item("one", "data: {a: b}") + &item("two", "data: {a: b}")));
        assert_eq!(it.apply(&both, &[]), "configmap/one created\nconfigmap/two created\n");
        assert_eq!(it.apply(&both, &[]), "configmap/one unchanged\nconfigmap/two unchanged\n");
        let wrong = list(&item("three", "dato: {a: b}"));
        it.refuses(&["apply", "-f", "-"], &wrong, &["unknown field", "dato"]);
    });
}

#[test]
fn apply_merges_lists_by_key() {
    each(|it| {
        it.apply(WEB, &[]);
        let beside =
            r#"{"spec":{"template":{"spec":{"containers":[{"name":"log","image":"log:1"}]}}}}"#;
        it.ok(&["patch", "deploy", "web", "-p", beside]);
        let images = ["get", "deploy", "web", "-o", "jsonpath={..image}"];
        it.prints(&images, "log:1 nginx:1.29");
        assert_eq!(it.apply(&WEB.replace("1.29", "1.30"), &[]), "deployment.apps/web configured\n");
        it.prints(&images, "log:1 nginx:1.30");
        let gone =
            r#"{"spec":{"template":{"spec":{"containers":[{"name":"log","$patch":"delete"}]}}}}"#;
        it.ok(&["patch", "deploy", "web", "-p", gone]);
        it.prints(&images, "nginx:1.30");
    });
}

#[test]
fn a_diff_shows_what_would_change() {
    each(|it| {
        it.apply(MAP, &[]);
        assert_eq!(it.run(&["diff", "-f", "-"], MAP).code, Some(0));
        for words in
            [&["diff", "-f", "-"][..], &["diff", "--server-side", "--force-conflicts", "-f", "-"]]
        {
            let result = it.run(words, &MAP.replace("k: v", "k: new"));
            assert_eq!(result.code, Some(1), "{}", result.err);
            assert!(
                result.out.contains("-  k: v") && result.out.contains("+  k: new"),
                "{}",
                result.out
            );
        }
        assert_eq!(data(it), r#"{"k":"v","l":"w"}"#);
    });
}

#[test]
fn apply_conflicts_name_the_managers() {
    each(|it| {
        let ssa = |manager: &'static str| {
            ["apply", "--server-side", "-f", "-", "--field-manager", manager]
        };
        assert_eq!(it.feed(&ssa("one"), MAP), "configmap/a serverside-applied\n");
        let other = MAP.replace("k: v", "k: new");
        let texts = ["conflict", "\"one\"", ".data.k"];
        it.refuses(&ssa("two"), &other, &texts);
        it.feed(&[&ssa("two")[..], &["--force-conflicts"]].concat(), &other);
        assert_eq!(data(it), r#"{"k":"new","l":"w"}"#);
        // A field that only the first manager applies is removed when it stops doing so. Shared
        // fields stay.
        it.feed(
            &ssa("two"),
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: new}}",
        );
        it.feed(&ssa("one"), "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {}}");
        assert_eq!(data(it), r#"{"k":"new"}"#);
        it.shows(
            &["get", "cm", "a", "-o", "yaml", "--show-managed-fields"],
            &["manager: two", "operation: Apply"],
        );
    });
}

#[test]
fn client_side_apply_migrates_to_server_side() {
    each(|it| {
        it.apply(MAP, &[]);
        it.apply(&MAP.replace(", l: w", ""), &["--server-side"]);
        assert_eq!(data(it), r#"{"k":"v"}"#);
        it.apply(WEB, &["--server-side"]);
        it.apply(&WEB.replace("1.29", "1.30"), &["--server-side"]);
        it.prints(&["get", "deploy", "web", "-o", "jsonpath={..image}"], "nginx:1.30");
    });
}

#[test]
fn each_patch_type_works() {
    each(|it| {
        it.apply(WEB, &[]);
        let patch =
            |kind: &str, text: &str| it.ok(&["patch", "deploy", "web", "--type", kind, "-p", text]);
        patch(
            "json",
            r#"[{"op":"test","path":"/spec/replicas","value":2},{"op":"replace","path":"/spec/replicas","value":3}]"#,
        );
        patch("merge", r#"{"metadata":{"labels":{"x":"y"}},"spec":{"paused":true}}"#);
        patch(
            "strategic",
            r#"{"spec":{"template":{"spec":{"containers":[{"name":"web","env":[{"name":"A","value":"b"}]}]}}}}"#,
        );
        it.prints(&["get", "deploy", "web", "-o", "jsonpath={.spec.replicas} {.spec.paused} {.metadata.labels.x} {..env[0].value} {..image}"], "3 true y b nginx:1.29");
        let failed = [
            "patch",
            "deploy",
            "web",
            "--type=json",
            "-p",
            r#"[{"op":"test","path":"/spec/replicas","value":9}]"#,
        ];
        it.refuses(&failed, "", &["The request is invalid"]);
        let result = it.ok(&["patch", "deploy", "web", "-p", r#"{"spec":{"replicas":3}}"#]);
        assert_eq!(result, "deployment.apps/web patched (no change)\n");
    });
}

#[test]
fn labels_and_annotations_are_set_and_removed() {
    each(|it| {
        it.apply(MAP, &[]);
        it.prints(&["label", "cm", "a", "x=y"], "configmap/a labeled");
        it.refuses(&["label", "cm", "a", "x=z"], "", &["--overwrite"]);
        it.ok(&["label", "cm", "a", "x=z", "--overwrite"]);
        it.refuses(
            &["label", "cm", "a", "x=not allowed", "--overwrite"],
            "",
            &["a valid label must be"],
        );
        it.prints(&["annotate", "cm", "-l", "app=a", "note=text of it"], "configmap/a annotated");
        it.prints(
            &["get", "cm", "a", "-o", "jsonpath={.metadata.labels.x} {.metadata.annotations.note}"],
            "z text of it",
        );
        it.prints(&["label", "cm", "a", "x-"], "configmap/a unlabeled");
        it.prints(&["get", "cm", "a", "-o", "jsonpath={.metadata.labels}"], r#"{"app":"a"}"#);
    });
}

#[test]
fn workloads_are_scaled_set_and_edited() {
    each(|it| {
        it.apply(WEB, &[]);
        it.prints(&["scale", "deploy", "web", "--replicas=5"], "deployment.apps/web scaled");
        it.refuses(
            &["scale", "deploy", "web", "--current-replicas=2", "--replicas=1"],
            "",
            &["Expected replicas to be 2, was 5"],
        );
        it.prints(
            &[
                "get",
                "deploy",
                "web",
                "--subresource=scale",
                "-o",
                "jsonpath={.kind} {.spec.replicas} {.status.selector}",
            ],
            "Scale 5 app=web",
        );
        it.ok(&["set", "image", "deploy/web", "web=nginx:2"]);
        it.ok(&["set", "env", "deploy/web", "A=b"]);
        it.ok(&["set", "resources", "deploy/web", "--requests=cpu=100m"]);
        it.prints(
            &["get", "deploy", "web", "-o", "jsonpath={..image} {..env[0].name} {..requests.cpu}"],
            "nginx:2 A 100m",
        );
        it.ok(&["autoscale", "deploy", "web", "--min=2", "--max=6", "--cpu-percent=50"]);
        it.shows(&["get", "hpa", "web"], &["Deployment/web", "2 6"]);
        // The old version has a different schema than the stored one.
        let old = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers/web";
        let answer = it.ok(&["get", "--raw", old]);
        assert!(answer.contains("\"targetCPUUtilizationPercentage\":50"), "{answer}");
        edit(it);
    });
}

/// Runs `kubectl edit` with an editor that replaces one word.
fn edit(it: &Kubectl) {
    let editor = it.path("editor");
    fs::write(&editor, "#!/bin/sh\nsed -i 's/nginx:2/nginx:3/' \"$1\"\n").unwrap();
    fs::set_permissions(&editor, fs::Permissions::from_mode(0o755)).unwrap();
    let output =
        it.command(&["edit", "deploy", "web"]).env("KUBE_EDITOR", &editor).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    it.prints(&["get", "deploy", "web", "-o", "jsonpath={..image}"], "nginx:3");
}

#[test]
fn objects_are_replaced() {
    each(|it| {
        it.feed(&["create", "-f", "-"], MAP);
        it.refuses(&["create", "-f", "-"], MAP, &["AlreadyExists"]);
        let result = it.feed(&["replace", "-f", "-"], &MAP.replace("k: v", "k: new"));
        assert_eq!(result, "configmap/a replaced\n");
        let uid = ["get", "cm", "a", "-o", "jsonpath={.metadata.uid}"];
        let before = it.ok(&uid);
        it.feed(&["replace", "--force", "-f", "-"], MAP);
        assert_ne!(it.ok(&uid), before);
        assert_eq!(data(it), r#"{"k":"v","l":"w"}"#);
    });
}

const READY: &str = r#"{"status":{"observedGeneration":GEN,"replicas":2,"updatedReplicas":2,
  "readyReplicas":2,"availableReplicas":2,"conditions":[
  {"type":"Available","status":"True","reason":"R","message":"m"},
  {"type":"Progressing","status":"True","reason":"NewReplicaSetAvailable","message":"m"}]}}"#;

#[test]
fn rollout_and_wait_end_with_the_status() {
    each(|it| {
        it.apply(WEB, &[]);
        let mut rollout =
            it.begin("rollout", &["rollout", "status", "deploy/web", "--timeout=60s"]);
        let mut condition = it.begin(
            "condition",
            &["wait", "--for=condition=Available", "deploy/web", "--timeout=60s"],
        );
        let mut path = it.begin(
            "path",
            &["wait", "--for=jsonpath={.status.readyReplicas}=2", "deploy/web", "--timeout=60s"],
        );
        rollout.wait_log("Waiting for deployment", SOON);
        let generation = it.ok(&["get", "deploy", "web", "-o", "jsonpath={.metadata.generation}"]);
        assert_eq!(generation, "1");
        let status = READY.replace("GEN", &generation);
        it.ok(&["patch", "deploy", "web", "--subresource=status", "--type=merge", "-p", &status]);
        for (waiting, text) in [
            (&mut rollout, "deployment \"web\" successfully rolled out"),
            (&mut condition, "deployment.apps/web condition met"),
            (&mut path, "deployment.apps/web condition met"),
        ] {
            waiting.wait_log(text, SOON);
            assert!(waiting.wait_exit(SOON).unwrap().unwrap().success());
        }
        // Status updates do not change the generation, and only change the status.
        it.prints(&["get", "deploy", "web", "-o", "jsonpath={.metadata.generation}"], "1");
        it.ok(&[
            "patch",
            "deploy",
            "web",
            "--subresource=status",
            "--type=merge",
            "-p",
            r#"{"spec":{"replicas":9}}"#,
        ]);
        it.shows(&["get", "deploy", "web"], &["web 2/2 2 2"]);
        it.ok(&["rollout", "restart", "deploy/web"]);
        it.shows(
            &["get", "deploy", "web", "-o", "yaml"],
            &["kubectl.kubernetes.io/restartedAt", "generation: 2"],
        );
        it.ok(&["rollout", "pause", "deploy/web"]);
        it.ok(&["rollout", "resume", "deploy/web"]);
        it.refuses(
            &["wait", "--for=condition=Missing", "deploy/web", "--timeout=1s"],
            "",
            &["timed out"],
        );
    });
}
