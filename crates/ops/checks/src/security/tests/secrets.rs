//! Tests of the rules for Secrets and credentials.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{deployment, findings, messages, names, object};
use crate::fixture;
use crate::security::RULES;

/// It is valid for 90 days, until 2026-06-13.
const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----
MIHVMIGIAgEBMAUGAytlcDAXMRUwEwYDVQQDDAxzaG9wLmV4YW1wbGUwHhcNMjYw
MzE1MDAwMDAwWhcNMjYwNjEzMDAwMDAwWjAXMRUwEwYDVQQDDAxzaG9wLmV4YW1w
bGUwKjAFBgMrZXADIQABkgs5YTDVD9HxNngWaE4asANjqZku2KpRCSsB/qcI9TAF
BgMrZXADQQAys8xTbzkybdJKZRdAt8tbc3W7Rljw0hyb9gni0Wl1n9wAbQgHAs2n
fKl4dsk6oEjT70MGIoZlWj/2Bb/xRWED
-----END CERTIFICATE-----";

fn secret(name: &str, rest: &str) -> String {
    object("Secret", &format!("{name}, namespace: shop"), rest)
}

fn leaky() -> String {
    let copy = "annotations: {kapp.k14s.io/original: hunter2}";
    deployment("web", "containers: [{name: app, env: [{name: DB_PASSWORD, value: hunter2}]}]")
        + &object(
            "ConfigMap",
            "web, namespace: shop",
            r#"data: {app.ini: "a=b\npassword=hunter2"}"#,
        )
        + &secret(
            &format!("db, {copy}"),
            "stringData: {password: hunter2}, data: {key: aHVudGVyMg==}",
        )
}

#[test]
fn findings_name_the_place_of_a_credential() {
    let snapshot = fixture::manifests(&leaky());
    let found = ["credential-in-env", "credential-in-configmap", "secret-unencrypted"]
        .map(|id| messages(id, &snapshot));
    insta::assert_snapshot!(found.join("\n"), @r"
    Deployment shop/web: The variable DB_PASSWORD of container app holds a password or key.
    ConfigMap shop/web: The key app.ini holds a password or key in line 2.
    Secret shop/db: These keys are not encrypted: key, password.
    ");
}

#[test]
fn no_snapshot_or_finding_holds_a_value() {
    for snapshot in [fixture::cluster(&leaky()), fixture::manifests(&leaky())] {
        let found: Vec<_> = RULES.iter().flat_map(|it| fixture::findings(it, &snapshot)).collect();
        let all = format!("{snapshot:?} {found:?}");
        assert!(
            all.contains("DB_PASSWORD") && !all.contains("hunter2") && !all.contains("aHVudGVy")
        );
    }
}

#[test]
fn encrypted_public_and_empty_values_may_be_in_git() {
    let encrypted = "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]";
    let file = STANDARD.encode(format!("password: {encrypted}"));
    let yaml = secret(
        "sops",
        &format!("data: {{password: '{encrypted}', tls.crt: '{encrypted}'}}, sops: {{}}"),
    ) + &secret("generated", &format!("data: {{values.yaml: '{file}'}}"))
        + &secret("harmless", "stringData: {a: '', b: '${PASSWORD}', ca.crt: text}")
        + &secret("partly", &format!("stringData: {{old: '{encrypted}', new: 1234}}, sops: {{}}"));
    let snapshot = fixture::manifests(&yaml);
    assert_eq!(
        messages("secret-unencrypted", &snapshot),
        "Secret shop/partly: These keys are not encrypted: new."
    );
    assert_eq!(messages("certificate-expiry", &snapshot), "");
}

#[test]
fn a_certificate_is_reported_once_its_renewal_is_overdue() {
    let on = |day: &str, pem: &str| {
        let mut snapshot = fixture::cluster(&secret(
            "tls",
            &format!("data: {{tls.crt: '{}'}}", STANDARD.encode(pem)),
        ));
        snapshot.now = format!("{day}T00:00:00Z").parse().unwrap();
        let found = findings("certificate-expiry", &snapshot).pop();
        found
            .map(|it| format!("{}: {}", it.severity.unwrap().name(), it.message))
            .unwrap_or_default()
    };
    assert_eq!(on("2026-05-15", CERTIFICATE), "");
    assert_eq!(
        on("2026-06-01", CERTIFICATE),
        "warning: The certificate expires on 2026-06-13 at 00:00 UTC."
    );
    assert_eq!(
        on("2026-06-14", CERTIFICATE),
        "error: The certificate expired on 2026-06-13 at 00:00 UTC."
    );
    assert_eq!(
        on("2026-06-01", "text"),
        "warning: The key tls.crt holds no certificate in PEM format."
    );
}

#[test]
fn tokens_that_users_made_are_reported() {
    let token = |metadata| object("Secret", metadata, "type: kubernetes.io/service-account-token");
    let yaml = token("ci, namespace: kube-system")
        + &token("job-controller-token-x2x1p, namespace: kube-system")
        + &token(
            "old, namespace: shop, labels: {kubernetes.io/legacy-token-invalid-since: '2026-01-01'}",
        );
    assert_eq!(names("token-long-lived", &fixture::cluster(&yaml)), ["ci"]);
}

#[test]
fn a_secret_in_the_environment_is_named_once() {
    let spec = "containers: [{name: app, envFrom: [{secretRef: {name: db}}], env: [{name: A, valueFrom: {secretKeyRef: {name: db}}}]}]";
    let found = messages("secret-in-env", &fixture::cluster(&deployment("web", spec)));
    assert_eq!(found, "Deployment shop/web: Container app has Secret db in its environment.");
}

#[test]
fn every_kind_of_reference_is_a_use() {
    let pods = [
        "volumes: [{secret: {secretName: db}}]",
        "volumes: [{projected: {sources: [{secret: {name: db}}]}}]",
        "volumes: [{csi: {nodePublishSecretRef: {name: db}}}]",
        "imagePullSecrets: [{name: db}]",
        "initContainers: [{envFrom: [{secretRef: {name: db}}]}]",
        "containers: [{env: [{valueFrom: {secretKeyRef: {name: db}}}]}]",
        "containers: [{args: [--certificate=shop/db]}]",
    ];
    let others = [
        object("ServiceAccount", "a, namespace: shop", "imagePullSecrets: [{name: db}]"),
        object("Ingress", "a, namespace: shop", "spec: {tls: [{secretName: db}]}"),
        object(
            "Ingress",
            "a, namespace: shop, annotations: {nginx.ingress.kubernetes.io/auth-secret: db}",
            "",
        ),
        object(
            "Gateway",
            "a, namespace: edge",
            "spec: {listeners: [{tls: {certificateRefs: [{name: db, namespace: shop}]}}]}",
        ),
        object("Role", "a, namespace: shop", "rules: [{resourceNames: [db]}]"),
        object(
            "PersistentVolume",
            "a",
            "spec: {csi: {nodeStageSecretRef: {name: db, namespace: shop}}}",
        ),
        object("StorageClass", "a", "parameters: {csi.storage.k8s.io/provisioner-secret-name: db}"),
    ];
    for user in pods.map(|it| deployment("web", it)).into_iter().chain(others) {
        let yaml = secret("db", "") + &secret("spare", "") + &user;
        assert_eq!(names("secret-unused", &fixture::cluster(&yaml)), ["spare"], "{user}");
    }
}

#[test]
fn an_equal_name_is_no_use() {
    let yaml = secret("db", "")
        + &deployment(
            "db",
            "containers: [{name: db}], volumes: [{name: db, configMap: {name: db}}]",
        )
        + &object("Ingress", "a, namespace: other", "spec: {tls: [{secretName: db}]}");
    assert_eq!(names("secret-unused", &fixture::cluster(&yaml)), ["db"]);
}

#[test]
fn secrets_of_programs_are_never_unused() {
    let yaml = secret("release", "type: helm.sh/release.v1")
        + &secret("owned, ownerReferences: [{name: a}]", "")
        + &secret("repository, labels: {argocd.argoproj.io/secret-type: repository}", "");
    assert_eq!(messages("secret-unused", &fixture::cluster(&yaml)), "");
}

#[test]
fn private_key_beside_a_certificate_is_not_public() {
    let yaml = secret("tls", "stringData: {bundle.crt: '-----BEGIN PRIVATE KEY-----'}");
    assert_eq!(names("secret-unencrypted", &fixture::manifests(&yaml)), ["tls"]);
}
