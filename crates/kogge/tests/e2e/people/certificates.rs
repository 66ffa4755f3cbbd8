//! Client certificates from CertificateSigningRequests.

use crate::people::User as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_apiserver::pki;
use kogge_testkit::{
    Api, Hub,
    kubectl::{self, Version},
};
use serde_json::{Value, json};

use super::{assert_error, openssl};
use crate::pulled::now;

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
    let Some(hub) = Hub::or_skip(&[]) else { return };
    for (version, days) in Version::ALL.into_iter().zip([2, 999]) {
        let Some(binary) = kubectl::or_skip(version) else { return };
        let admin = Api::at(hub.api.kubeconfig.clone()).with_kubectl(&binary);
        let name = version.name();
        let key = pki::request("ada", "team").unwrap();
        let mut object = request(name, &key.request_pem);
        object["spec"]["expirationSeconds"] = (days * 86_400).into();
        admin.submit(&object).unwrap();
        admin.kubectl(["certificate", "approve", name]).ok();
        admin.shows(["get", "csr", name], "Approved,Issued");
        assert!(admin.kubectl(["get", "csr", name]).ok().contains("Approved,Issued"));
        let encoded = admin.kubectl(["get", "csr", name, "-ojsonpath={.status.certificate}"]).ok();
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
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let admin = &hub.api;
    let grant = |verb: &str, resource: &str, names: &[&str]| {
        let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": verb}, "rules": [{"apiGroups": ["certificates.k8s.io"],
                "verbs": [verb], "resources": [resource], "resourceNames": names}]});
        admin.submit(&role).unwrap();
        admin
            .kubectl(format!("create clusterrolebinding {verb} --clusterrole={verb} --user=lead"))
            .ok();
    };
    admin.submit(&request_of("ada", "team")).unwrap();
    grant("*", "*", &["ada"]);
    let status = "patch csr ada --as=lead --subresource=status --type=merge -p";
    let approved = r#"{"status":{"conditions":[{"type":"Approved","status":"True"}]}}"#;
    admin.refuses("certificate approve ada --as=lead", "cannot approve resource \"signers\"");
    admin.refuses(&format!("{status} {approved}"), "cannot sign");
    grant("sign", "signers", &["kubernetes.io/*"]);
    admin.refuses(&format!("{status} {approved}"), "through the subresource approval");
    grant("approve", "signers", &["kubernetes.io/kube-apiserver-client"]);
    admin.kubectl("certificate deny ada --as=lead").ok();
    admin.refuses("certificate approve ada", "Denied");
    admin.refuses(&format!(r#"{status} {{"status":{{"conditions":[]}}}}"#), "cannot be removed");
}

#[test]
fn certificate_for_a_reserved_name_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    for user in ["system:kogge:hub", "system:cluster:eu", "kogge-admin", "kogge:restore"] {
        assert_error(hub.api.submit(&request_of(user, "team")), "is reserved");
    }
    for group in ["system:masters", "system:clusters", "kogge:cluster-admins"] {
        assert_error(hub.api.submit(&request_of("ada", group)), "is reserved");
    }
    assert_error(hub.api.submit(&request_of("ada", " system:masters")), "outer spaces");
    let key = dir.path().join("key");
    for (subject, extension, reason) in [
        ("/CN=ada/O=a/O=system:masters/O=b", "keyUsage=digitalSignature", "is reserved"),
        ("/CN=ada/CN=rob", "keyUsage=digitalSignature", "one common name"),
        ("/CN=ada", "subjectAltName=URI:kogge://hub/cluster/eu", "alternative names"),
    ] {
        let new = ["req", "-new", "-newkey", "ed25519", "-nodes", "-keyout", key.to_str().unwrap()];
        let args = [&new[..], &["-subj", subject, "-addext", extension]].concat();
        let Some(pem) = openssl(&args) else { return };
        assert_error(hub.api.submit(&request("ada", pem)), reason);
    }
}

#[test]
fn invalid_certificate_request_is_refused_with_its_field() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    for (field, value) in [
        ("request", json!("eA==")),
        ("usages", json!(["client auth", "server auth"])),
        ("usages", json!([])),
        ("expirationSeconds", json!(599)),
    ] {
        let mut object = request_of("ada", "team");
        object["spec"][field] = value;
        assert_error(hub.api.submit(&object), &format!("spec.{field}: Invalid value"));
    }
}
