//! Tests of the advice beyond the standards.

use super::{deployment, findings, names, object, template};
use crate::fixture;

const PLAIN: &str = "containers: [{name: app, image: app}]";
const RULES: [&str; 4] =
    ["root-filesystem-writable", "memory-limit-missing", "default-token-mounted", "image-latest"];

#[test]
fn only_plain_workloads_of_users_get_advice() {
    let hardened = "automountServiceAccountToken: false, containers: [{name: app, image: 'app:1', \
        securityContext: {readOnlyRootFilesystem: true}, resources: {limits: {memory: 1Gi}}}]";
    let yaml = deployment("plain", PLAIN)
        + &deployment("hardened", hardened)
        + &object("DaemonSet", "proxy, namespace: kube-system", &template(PLAIN));
    for id in RULES {
        assert_eq!(names(id, &fixture::cluster(&yaml)), ["plain"], "{id}");
    }
}

#[test]
fn settings_outside_the_container_count() {
    let shop =
        |kind, rest| object(kind, "default, namespace: shop", rest) + &deployment("web", PLAIN);
    let with = |field| deployment("web", &format!("{field}, {PLAIN}"));
    for (id, yaml) in [
        (
            "memory-limit-missing",
            shop("LimitRange", "spec: {limits: [{type: Container, default: {memory: 1Gi}}]}"),
        ),
        ("memory-limit-missing", with("resources: {limits: {memory: 1Gi}}")),
        ("default-token-mounted", shop("ServiceAccount", "automountServiceAccountToken: false")),
        ("default-token-mounted", with("serviceAccountName: operator")),
        ("root-filesystem-writable", with("os: {name: windows}")),
    ] {
        assert_eq!(findings(id, &fixture::cluster(&yaml)), [], "{yaml}");
    }
}

#[test]
fn a_port_is_no_tag_and_a_digest_fixes_the_version() {
    for (image, count) in
        [("registry:5000/app", 1), ("app:latest", 1), ("app:latest@sha256:ab", 0), ("${IMAGE}", 0)]
    {
        let yaml = deployment("web", &format!("containers: [{{name: app, image: '{image}'}}]"));
        assert_eq!(findings("image-latest", &fixture::manifests(&yaml)).len(), count, "{image}");
    }
}
