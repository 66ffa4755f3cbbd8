//! OCIRepositories and HelmCharts with `spec.verify`. cosign has signed the files of its crate.

use std::{collections::BTreeMap, fs};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::registry::Server;
use serde_json::{Value, json};

use super::{Sources, config_map};

const VERIFY: &str = "verify: {provider: cosign, secretRef: {name: keys}}";

fn file(name: &str) -> String {
    let path = format!("{}/../gitops/cosign/tests/files/{name}", env!("CARGO_MANIFEST_DIR"));
    fs::read_to_string(path).expect(name)
}

fn registry() -> Server {
    let stored: BTreeMap<String, String> = serde_json::from_str(&file("registry.json")).unwrap();
    let server = Server::start();
    for (path, body) in stored {
        server.put(&path, STANDARD.decode(body).unwrap());
    }
    server
}

/// The chart has only keyless signatures, in the repositories `tag-good` and `bundle-good`.
fn keyless_registry() -> Server {
    let stored: BTreeMap<String, String> = serde_json::from_str(&file("registry.json")).unwrap();
    let cases: Value = serde_json::from_str(&file("keyless.json")).unwrap();
    let server = Server::start();
    for name in ["tag-good", "bundle-good"] {
        for (path, body) in stored.iter().filter(|(path, _)| !path.contains("/sha256-")) {
            server.put(&path.replace("tag-p256", name), STANDARD.decode(body).unwrap());
        }
        for (path, body) in cases[name]["files"].as_object().unwrap() {
            server.put(&format!("/v2/{name}/web/{path}"), body.as_str().unwrap());
        }
    }
    server
}

fn trust(hub: &Sources, key: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "keys", "namespace": "kogge-system"},
        "stringData": {"cosign.pub": file(key)}});
    hub.api.apply(secret.to_string());
}

#[test]
fn artifact_is_used_only_while_a_trusted_key_has_signed_it() {
    let Some(hub) = Sources::start() else { return };
    let registry = registry();
    let files = [("deploy/shop.yaml".into(), config_map("shop", "unsigned").into())];
    let layer = kogge_fetch::archive::write(&files.into());
    registry.push("tag-p256/web", "2.0.0", ("config", b"{}"), &[("layer", &layer)], &[]);
    let pull = |tag: &str, more: &str| {
        let url = format!("url: 'oci://{}/tag-p256/web', insecure: true", registry.host());
        hub.source("OCIRepository", "shop", "1h", &format!("{url}, ref: {{tag: {tag}}}, {more}"));
    };
    pull("2.0.0", "");
    hub.follow("OCIRepository", "shop");
    hub.has("shop", "unsigned");
    pull("2.0.0", VERIFY);
    hub.reports("ocirepo/shop", "SourceVerified=False VerificationError Secret kogge-system/keys");
    hub.reports("ks/shop", "no artifact with a verified signature");
    trust(&hub, "p256.pub");
    pull("1.0.0", VERIFY);
    hub.reports(
        "ocirepo/shop",
        "SourceVerified=True Succeeded verified signature of revision 1.0.0@",
    );
    hub.has("shop", "signed");

    pull("2.0.0", VERIFY);
    hub.reports(
        "ocirepo/shop",
        "SourceVerified=False VerificationError the registry has no signature",
    );
    hub.restores("shop", "signed");
    pull("1.0.0", VERIFY);
    hub.reports("ocirepo/shop", "Ready=True");
    let signature_reads =
        registry.requests().into_iter().filter(|it| it.path.rsplit('.').next() == Some("sig"));
    assert_eq!(signature_reads.filter(|it| it.status == 200).count(), 1);

    trust(&hub, "rsa.pub");
    hub.reports("ocirepo/shop", "no key of spec.verify.secretRef has signed sha256:");
    hub.reports("ks/shop", "no artifact with a verified signature");
    pull("1.0.0", "verify: {provider: notation, secretRef: {name: keys}}");
    hub.reports("ocirepo/shop", "Stalled=True Unsupported spec.verify with a provider other than");
}

#[test]
fn chart_is_used_only_while_a_trusted_key_has_signed_it() {
    let Some(hub) = Sources::start() else { return };
    let registry = registry();
    let url = format!("type: oci, url: 'oci://{}/bundle-p256', insecure: true", registry.host());
    hub.source("HelmRepository", "charts", "1h", &url);
    let chart = |source: &str| {
        format!("chart: web, version: 1.0.0, sourceRef: {{kind: {source}, name: charts}}, {VERIFY}")
    };
    trust(&hub, "p256.pub");
    hub.source("HelmChart", "web", "1h", &chart("HelmRepository"));
    hub.reports("hc/web", "SourceVerified=True Succeeded verified signature of version 1.0.0");

    trust(&hub, "rsa.pub");
    hub.reports(
        "hc/web",
        "SourceVerified=False ChartVerificationError no key of spec.verify.secretRef",
    );
    let release = |name: &str, chart: &str| {
        let object = format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
             metadata: {{name: {name}, namespace: kogge-system}}\nspec: {{interval: 1h, {chart}}}"
        );
        hub.api.apply(&object);
    };
    release("shared", "chartRef: {kind: HelmChart, name: web}");
    hub.reports("hr/shared", "no artifact with a verified signature");
    release("own", &format!("chart: {{spec: {{{}}}}}", chart("HelmRepository")));
    hub.reports("hr/own", "is not ready: no key of spec.verify.secretRef has signed");

    hub.source("HelmChart", "git", "1h", &chart("GitRepository"));
    hub.reports("hc/git", "Unsupported spec.verify needs a HelmRepository with the type oci");
}

#[test]
fn keyless_signature_counts_only_while_its_identity_matches() {
    let Some(hub) = Sources::start() else { return };
    let registry = keyless_registry();
    let url = |path: &str| format!("url: 'oci://{}/{path}', insecure: true", registry.host());
    hub.source("HelmRepository", "charts", "1h", &format!("type: oci, {}", url("bundle-good")));
    let expect_signer = |subject: &str| {
        let verify = format!(
            "verify: {{trustedRootSecretRef: {{name: root}}, \
             matchOIDCIdentity: [{{issuer: login, subject: {subject}}}]}}"
        );
        let artifact = format!("{}, ref: {{tag: 1.0.0}}, {verify}", url("tag-good/web"));
        hub.source("OCIRepository", "shop", "1h", &artifact);
        hub.api.apply(format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
             metadata: {{name: web, namespace: kogge-system}}\n\
             spec: {{interval: 1h, chart: {{spec: {{chart: web, version: 1.0.0, {verify}, \
             sourceRef: {{kind: HelmRepository, name: charts}}}}}}}}"
        ));
    };
    let both_report = |text: &str| {
        hub.reports("ocirepo/shop", text);
        hub.reports("hc/kogge-system-web", text);
    };
    expect_signer("shop");
    hub.follow("OCIRepository", "shop");
    both_report("Secret kogge-system/root does not exist");
    hub.api.apply(json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "root", "namespace": "kogge-system"},
        "stringData": {"trusted_root.json": file("trusted_root.json")}}));
    both_report("SourceVerified=True Succeeded");
    hub.has("shop", "signed");

    expect_signer("bank");
    both_report(
        "spec.verify.matchOIDCIdentity does not match the subject https://git.example/shop/",
    );
    hub.reports("ks/shop", "no artifact with a verified signature");
}
