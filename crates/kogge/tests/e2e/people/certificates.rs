//! Client certificates from CertificateSigningRequests.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_apiserver::pki;
use kogge_testkit::kubectl::{self, Version};
use serde_json::{Value, json};

use super::{assert_error, openssl};
use crate::{
    common::Kubectl,
    pulled::{Hub, now},
};

pub fn request(name: &str, pem: impl AsRef<[u8]>) -> Value {
    json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"name": name},
        "spec": {"request": STANDARD.encode(pem), "usages": ["client auth", "digital signature"],
            "signerName": "kubernetes.io/kube-apiserver-client"},
    })
}

fn request_of(user: &str, group: &str) -> Value {
    request("ada", pki::request(user, group).unwrap().request_pem)
}

#[test]
fn approved_certificate_has_the_requested_life_up_to_a_year() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(dir.path(), "24h") else { return };
    for (version, days) in Version::ALL.into_iter().zip([2, 999]) {
        let Some(binary) = kubectl::or_skip(version) else { return };
        let admin = Kubectl { binary, kubeconfig: hub.kubectl.kubeconfig.clone() };
        let (name, key) = (version.name(), pki::request("ada", "team").unwrap());
        let mut object = request(name, &key.request_pem);
        object["spec"]["expirationSeconds"] = (days * 86_400).into();
        admin.create(&object).unwrap();
        admin.ok(&["certificate", "approve", name]);
        admin.wait(&["get", "csr", name], "Approved,Issued");
        let encoded = admin.ok(&["get", "csr", name, "-ojsonpath={.status.certificate}"]);
        let pem = String::from_utf8(STANDARD.decode(&encoded).unwrap()).unwrap();
        let life = pki::certificate_info(&pem).unwrap().expires.duration_since(now());
        assert_eq!(life.as_hours() + 1, days.min(365) * 24);
        let key = STANDARD.encode(key.key_pem);
        let ada = admin.with(&json!({"client-certificate-data": encoded, "client-key-data": key}));
        assert_eq!(
            ada.whoami(),
            json!({"username": "ada", "groups": ["team", "system:authenticated"]})
        );
    }
}

#[test]
fn decision_needs_the_right_on_the_signer_and_is_final() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(dir.path(), "24h") else { return };
    let admin = &hub.kubectl;
    let grant = |verb: &str, resource: &str, names: &[&str]| {
        let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": verb}, "rules": [{"apiGroups": ["certificates.k8s.io"],
                "verbs": [verb], "resources": [resource], "resourceNames": names}]});
        admin.create(&role).unwrap();
        admin
            .ok_line(&format!("create clusterrolebinding {verb} --clusterrole={verb} --user=lead"));
    };
    admin.create(&request_of("ada", "team")).unwrap();
    grant("*", "*", &["ada"]);
    let status = "patch csr ada --as=lead --subresource=status --type=merge -p";
    let approved = r#"{"status":{"conditions":[{"type":"Approved","status":"True"}]}}"#;
    admin.refuses("certificate approve ada --as=lead", "cannot approve resource \"signers\"");
    admin.refuses(&format!("{status} {approved}"), "cannot sign");
    grant("sign", "signers", &["kubernetes.io/*"]);
    admin.refuses(&format!("{status} {approved}"), "through the subresource approval");
    grant("approve", "signers", &["kubernetes.io/kube-apiserver-client"]);
    admin.ok_line("certificate deny ada --as=lead");
    admin.refuses("certificate approve ada", "Denied");
    admin.refuses(&format!(r#"{status} {{"status":{{"conditions":[]}}}}"#), "cannot be removed");
}

#[test]
fn certificate_for_a_reserved_name_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(dir.path(), "24h") else { return };
    for user in ["system:kogge:hub", "system:cluster:eu", "kogge-admin", "kogge:restore"] {
        assert_error(hub.kubectl.create(&request_of(user, "team")), "is reserved");
    }
    for group in ["system:masters", "system:clusters", "kogge:cluster-admins"] {
        assert_error(hub.kubectl.create(&request_of("ada", group)), "is reserved");
    }
    assert_error(hub.kubectl.create(&request_of("ada", " system:masters")), "outer spaces");
    let key = dir.path().join("key");
    for (subject, extension, reason) in [
        ("/CN=ada/O=a/O=system:masters/O=b", "keyUsage=digitalSignature", "is reserved"),
        ("/CN=ada/CN=rob", "keyUsage=digitalSignature", "one common name"),
        ("/CN=ada", "subjectAltName=URI:kogge://hub/cluster/eu", "alternative names"),
    ] {
        let new = ["req", "-new", "-newkey", "ed25519", "-nodes", "-keyout", key.to_str().unwrap()];
        let args = [&new[..], &["-subj", subject, "-addext", extension]].concat();
        let Some(pem) = openssl(&args) else { return };
        assert_error(hub.kubectl.create(&request("ada", pem)), reason);
    }
}

#[test]
fn invalid_certificate_request_is_refused_with_its_field() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(dir.path(), "24h") else { return };
    for (field, value) in [
        ("request", json!("eA==")),
        ("usages", json!(["client auth", "server auth"])),
        ("usages", json!([])),
        ("expirationSeconds", json!(599)),
    ] {
        let mut object = request_of("ada", "team");
        object["spec"][field] = value;
        assert_error(hub.kubectl.create(&object), &format!("spec.{field}: Invalid value"));
    }
}
