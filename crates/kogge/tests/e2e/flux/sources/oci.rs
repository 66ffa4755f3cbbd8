//! OCIRepositories as the source of a Kustomization, with a registry on loopback.

use kogge_fetch::archive;
use kogge_testkit::registry::{Auth, Server};

use super::{Sources, config_map};

const KIND: &str = "OCIRepository";
const CONFIG: (&str, &[u8]) = ("application/vnd.cncf.flux.config.v1+json", b"{}");
const CONTENT: &str = "application/vnd.cncf.flux.content.v1.tar+gzip";
const ORIGIN: &str = "org.opencontainers.image.revision";

/// A layer with the ConfigMap `shop`, and with `extra`, which its `.sourceignore` excludes.
fn layer(value: &str) -> Vec<u8> {
    archive::write(&archive::Files::from([
        ("deploy/shop.yaml".into(), config_map("shop", value).into()),
        ("deploy/extra.yaml".into(), config_map("extra", value).into()),
        (".sourceignore".into(), "extra.yaml".into()),
    ]))
}

fn push(registry: &Server, tag: &str, layers: &[(&str, &[u8])]) -> String {
    registry.push("team/shop", tag, CONFIG, layers, &[])
}

/// Applies the OCIRepository `shop`. Only changes and requests start its fetches.
fn pull(hub: &Sources, registry: &Server, more: &str) {
    let url = format!("url: 'oci://{}/team/shop', insecure: true", registry.host());
    hub.source(KIND, "shop", "1h", &format!("{url}, {more}"));
}

fn request_fetch(hub: &Sources, token: &str) {
    let annotation = format!("reconcile.fluxcd.io/requestedAt={token}");
    hub.api.kubectl(format!("annotate ocirepo/shop -n kogge-system --overwrite {annotation}")).ok();
}

#[test]
fn artifacts_are_selected_pulled_once_and_applied() {
    let Some(mut hub) = Sources::start() else { return };
    let registry = Server::start();
    let layers = [(CONTENT, &*layer("first"))];
    let first = registry.push("team/shop", "latest", CONFIG, &layers, &[(ORIGIN, "main@sha1:1")]);
    pull(&hub, &registry, "");
    hub.follow(KIND, "shop");
    hub.has("shop", "first");
    hub.reports("ks/shop", &format!("latest@{first}"));
    hub.api.shows("get ks/shop -n kogge-system -o yaml", "lastAppliedOriginRevision: main@sha1:1");
    assert!(hub.get("ocirepo/shop", ".status.artifact.metadata").contains("main@sha1:1"));
    hub.api.lacks("configmap extra");

    request_fetch(&hub, "1");
    hub.api.shows("get ocirepo/shop -n kogge-system -o yaml", r#"lastHandledReconcileAt: "1""#);
    assert_eq!(registry.requests().iter().filter(|it| it.path.contains("/blobs/")).count(), 1);

    for (tag, value) in
        [("1.9.0", "old"), ("1.10.0", "stable"), ("2.0.0-rc.1", "rc"), ("2.0.0-x", "x")]
    {
        push(&registry, tag, &[("text/plain", b"notes"), (CONTENT, &layer(value))]);
    }
    let selector = format!("layerSelector: {{mediaType: {CONTENT}}}");
    pull(&hub, &registry, &format!("ref: {{semver: 1.x}}, {selector}"));
    hub.has("shop", "stable");
    assert_eq!(hub.get("ocirepo/shop", ".status.artifact.metadata"), "");
    pull(&hub, &registry, &format!("ref: {{semver: '>=1.0.0-0', semverFilter: -rc}}, {selector}"));
    hub.has("shop", "rc");

    let pinned = format!("ref: {{digest: '{first}', tag: 1.9.0}}");
    pull(&hub, &registry, &format!("{pinned}, layerSelector: {{operation: copy}}, ignore: '*'"));
    hub.has("extra", "first");
    assert_eq!(hub.get("ocirepo/shop", ".status.artifact.revision"), first);
    pull(&hub, &registry, &format!("{pinned}, ignore: \"!extra.yaml\\nshop.yaml\""));
    hub.api.wait_gone(["get", "configmap", "shop"]);

    hub.restart_without_cache();
    hub.restores("extra", "first");

    // The fetch of `other` shows that the hub has seen the earlier change.
    pull(&hub, &registry, "suspend: true");
    let url = format!("url: 'oci://{}/team/shop', insecure: true", registry.host());
    hub.source(KIND, "other", "1h", &url);
    hub.reports("ocirepo/other", "Ready=True");
    assert_eq!(hub.get("ocirepo/shop", ".status.artifact.revision"), first);
}

/// An archive whose only file has the path `../x`.
fn climbing() -> Vec<u8> {
    let mut tar = Vec::new();
    let packed = archive::write(&archive::Files::from([("aa/x".into(), Vec::new())]));
    std::io::copy(&mut archive::gunzip(packed.as_slice()), &mut tar).expect("it is gzip");
    // The sum of the bytes stays the same, and so does the header's checksum.
    tar[..5].copy_from_slice(b"../xf");
    archive::gzip(&tar)
}

#[test]
fn failed_pull_names_its_cause_and_keeps_the_artifact() {
    let Some(hub) = Sources::start() else { return };
    let registry = Server::start();
    let good = layer("good");
    push(&registry, "latest", &[(CONTENT, &good)]);
    registry.require(Auth::Token("robot", "hunter2"));
    pull(&hub, &registry, "");
    hub.follow(KIND, "shop");
    hub.reports("ocirepo/shop", "FetchFailed=True AuthenticationFailed");
    let account = "apiVersion: v1\nkind: ServiceAccount\n\
                   metadata: {name: puller, namespace: kogge-system}\nimagePullSecrets: [{name: login}]";
    hub.api.apply(account);
    pull(&hub, &registry, "serviceAccountName: puller");
    hub.reports("ocirepo/shop", "Secret kogge-system/login does not exist");
    let login = format!(
        "--docker-server={} --docker-username=robot --docker-password=hunter2",
        registry.host()
    );
    hub.api.kubectl(format!("create secret docker-registry login -n kogge-system {login}")).ok();
    hub.has("shop", "good");

    push(&registry, "cut", &[(CONTENT, &good[..good.len() - 12])]);
    push(&registry, "climbs", &[(CONTENT, &climbing())]);
    push(&registry, "huge", &[(CONTENT, &archive::gzip(&vec![0; 1 << 20]).repeat(101))]);
    push(&registry, "text", &[("text/plain", b"no archive")]);
    for (more, message) in [
        ("ref: {tag: cut}", "the gzip stream ends early"),
        ("ref: {tag: climbs}", r#"the path "../xf" leaves the archive"#),
        ("ref: {tag: huge}", "it unpacks to more than"),
        ("ref: {tag: text}", "ArtifactOutdated=True NewRevision new upstream revision 'text@"),
        ("layerSelector: {mediaType: a/b}", "no layer of the type a/b; it has application/"),
        ("ref: {tag: missing}", "OCIArtifactPullFailed"),
        ("ref: {semver: 9.x}", "no tag in the range"),
        ("certSecretRef: {name: ca}", "Secret kogge-system/ca does not exist"),
        ("proxySecretRef: {name: login}", "has no key address"),
        ("verify: {}", "VerificationError the registry has no signature of cosign"),
        ("provider: aws, serviceAccountName: a", "Unsupported spec.serviceAccountName is not"),
    ] {
        pull(&hub, &registry, &format!("secretRef: {{name: login}}, {more}"));
        assert!(hub.reports("ocirepo/shop", message).contains("Ready=False"), "{more}");
    }
    hub.restores("shop", "good");
    assert!(!hub.running.process.log().contains("hunter2"));

    let of_tenant = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1beta2\nkind: OCIRepository\nmetadata: {{name: shop}}\n\
         spec: {{interval: 1h, url: 'oci://{}/team/shop', insecure: true}}",
        registry.host()
    );
    hub.api.apply(&of_tenant);
    hub.api.shows("get ocirepo/shop", "closed to tenants");
}
