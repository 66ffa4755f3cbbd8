//! The encrypted store and the audit log of a hub without clusters.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{Api, Hub, Setup, kogge};
use serde_json::{Value, json};

/// The value of a Secret; its base64 has no padding.
const MARK: &str = "hunter2-in-the-store-abcdef";

const POLICY: &str = "
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: RequestResponse
  resources: [{group: '', resources: [secrets]}]
- level: Metadata
";

fn text(it: &Path) -> &str {
    it.to_str().expect("temporary paths are text")
}

fn serve(data: &Path, args: &[&str]) -> Hub {
    Setup::new(args).with_data(data).hub()
}

#[track_caller]
fn shows_no_secret(directory: &Path) {
    for file in fs::read_dir(directory).expect("there") {
        let bytes = fs::read(file.expect("read").path()).expect("read");
        for mark in [MARK, &STANDARD.encode(MARK)] {
            assert!(!bytes.windows(mark.len()).any(|it| it == mark.as_bytes()), "{mark}");
        }
    }
}

#[test]
fn store_is_encrypted_and_opens_with_an_exported_identity() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("data");
    let api = Api::at(data.join("kubeconfig"));
    let mut hub = serve(&data, &[]);
    api.apply(format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: db}}, stringData: {{password: {MARK}}}}}"
    ));
    hub.stop();
    shows_no_secret(&data.join("hub/store"));
    let keys = data.join("hub/encryption.yaml");
    let mode = keys.metadata().expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    let exported = dir.path().join("identity.json");
    let mut export = kogge();
    export.args(["identity", "export", text(&exported), "--data-dir", text(&data)]);
    assert!(export.status().expect("kogge runs").success());
    let old = dir.path().join("old.yaml");
    fs::rename(&keys, &old).expect("moved");
    let output = Setup::new(&[]).with_data(&data).failing_hub();
    assert!(output.contains("hub/encryption.yaml is missing"), "{output}");
    assert!(!keys.exists(), "new keys are of no use");

    let newer = fs::read_to_string(&old).expect("read").replace("name: key1", "name: key2");
    let given = dir.path().join("given.yaml");
    fs::write(&given, newer).expect("written");
    let output =
        Setup::new(&["--encryption-provider-config", text(&given)]).with_data(&data).failing_hub();
    assert!(
        output.contains("/core/secrets/") && output.contains(r#"the key "key1" of aesgcm"#),
        "{output}"
    );

    let mut hub = serve(&data, &["--identity", text(&exported)]);
    let value = api.get("secret db -o jsonpath={.data.password}");
    assert_eq!(value, STANDARD.encode(MARK));
    hub.stop();
}

/// Returns kubectl for the same server, with an invalid token.
fn invalid_user(api: &Api, dir: &Path) -> Api {
    let server = api.url();
    let cluster = json!({"server": server, "insecure-skip-tls-verify": true});
    let config = kogge_client::kubeconfig::single("a", &cluster, &json!({"token": "unknown"}));
    let kubeconfig = dir.join("stranger");
    fs::write(&kubeconfig, config.to_string()).expect("written");
    api.with_kubeconfig(kubeconfig)
}

#[track_caller]
fn find<'a>(events: &'a [Value], what: &str, is: impl Fn(&Value) -> bool) -> &'a Value {
    events.iter().find(|it| is(it)).unwrap_or_else(|| panic!("no event of {what}"))
}

const AUDITING_RULE: &str = "\
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: owners, annotations: {kogge.dev/enforce-on-hub: 'true'}}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [secrets]}]}
  validations: [{expression: has(object.metadata.labels), message: no owner}]
  auditAnnotations: [{key: name, valueExpression: string(object.metadata.name)}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: owners, annotations: {kogge.dev/enforce-on-hub: 'true'}}
spec: {policyName: owners, validationActions: [Audit]}
";

#[test]
fn audit_log_has_every_request_and_no_secret() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("data");
    let policy = dir.path().join("policy.yaml");
    let log = dir.path().join("audit.log");
    let Some(api) = Api::or_skip(data.join("kubeconfig")) else { return };
    fs::write(&policy, POLICY).expect("written");
    let args = ["--audit-policy-file", text(&policy), "--audit-log-path", text(&log)];
    let mut hub = serve(&data, &args);
    api.apply(AUDITING_RULE);
    api.kubectl(["create", "secret", "generic", "db", &format!("--from-literal=password={MARK}")])
        .ok();
    api.kubectl("get secret db -o yaml").ok();
    api.kubectl("get pods --as ada").result().expect_err("ada may not");
    api.kubectl("get --raw /kogge/v1/recovery").ok();
    invalid_user(&api, dir.path()).kubectl("get pods").result().expect_err("nobody knows it");
    hub.stop();

    let written = fs::read_to_string(&log).expect("read");
    assert!(!written.contains(MARK) && !written.contains(&STANDARD.encode(MARK)));
    let events: Vec<Value> =
        written.lines().map(|it| serde_json::from_str(it).expect("a line is JSON")).collect();
    let created = find(&events, "the creation", |it| {
        it["verb"] == "create"
            && it["objectRef"]["name"] == "db"
            && it["objectRef"]["resource"] == "secrets"
    });
    assert_eq!(created["requestObject"]["data"]["password"], "REDACTED");
    assert_eq!(created["responseStatus"]["code"], 201);
    assert_eq!(created["sourceIPs"], json!(["127.0.0.1"]));
    assert_eq!(created["annotations"]["authorization.k8s.io/decision"], "allow");
    assert_eq!(created["annotations"]["owners/name"], "db");
    let failures = &created["annotations"]["validation.policy.admission.k8s.io/validation_failure"];
    assert!(failures.as_str().is_some_and(|it| it.contains("no owner")), "{created}");
    let denied = find(&events, "the refusal", |it| it["impersonatedUser"]["username"] == "ada");
    assert_eq!(denied["responseStatus"]["reason"], "Forbidden");
    assert_eq!(denied["annotations"]["authorization.k8s.io/decision"], "forbid");
    assert_ne!(denied["user"]["username"], "ada");
    find(&events, "a route beside the API", |it| it["requestURI"] == "/kogge/v1/recovery");
    find(&events, "the stranger", |it| it["responseStatus"]["code"] == 401);
    let own = |it: &&Value| it["sourceIPs"].is_null();
    assert!(events.iter().filter(own).count() > 0, "the log has the hub's own writes");
    assert!(events.iter().filter(own).all(|it| it["verb"] != "get" && it["verb"] != "list"));
}
