//! A restore takes the objects that an earlier release has accepted by fewer rules.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use kogge_apiserver::{
    Admission, AdmissionRequest, Config, Enforcer, Scrutiny, User, WebhookCall, status::Failure,
};
use serde_json::{Value, json};

use crate::common::{TestServer, config};

const TEMPLATES: &str = "/api/v1/namespaces/default/podtemplates";

struct Hub;

impl Admission for Hub {
    fn review(&self, _: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        Ok(Vec::new())
    }

    fn enforcer(&self) -> Option<&dyn Enforcer> {
        Some(self)
    }
}

impl Enforcer for Hub {
    fn enforces(&self, configuration: &Value) -> bool {
        configuration["metadata"]["name"] == "marked"
    }

    fn scrutiny(&self, user: &User, _: bool) -> Scrutiny {
        if user.name.ends_with("restorer") { Scrutiny::Restoring } else { Scrutiny::Checked }
    }

    fn call<'a>(&'a self, _: WebhookCall<'a>) -> BoxFuture<'a, Result<Bytes, String>> {
        unreachable!("no configuration is stored")
    }
}

#[tokio::test]
async fn faulty_template_is_restored_and_stays_writable() {
    let admin = TestServer::with(Config { admission: vec![Arc::new(Hub)], ..config() }).await;
    let restorer = admin.as_user(User::system("restorer"));
    let pod = json!({"containers": [{"name": "a", "image": "a"}], "dnsConfig": {"nameservers": ["none"]}});
    let template =
        json!({"metadata": {"name": "old", "generateName": "old."}, "template": {"spec": pod}});
    assert_eq!(admin.post(TEMPLATES, &template).await.code, 422);
    assert_eq!(restorer.post(TEMPLATES, &template).await.code, 201);
    for (hostname, code) in [("web", 200), ("No Name", 422)] {
        let patch = json!({"template": {"spec": {"hostname": hostname}}});
        assert_eq!(admin.merge(&format!("{TEMPLATES}/old"), &patch).await.code, code);
    }

    let corrected = json!({"template": {"spec": {"dnsConfig": null}}});
    assert_eq!(admin.merge(&format!("{TEMPLATES}/old"), &corrected).await.code, 200);
    assert_eq!(restorer.put(&format!("{TEMPLATES}/old"), &template).await.code, 200);
    let role = json!({"metadata": {"name": "held", "finalizers": ["hold"]}});
    assert_eq!(
        restorer.post("/apis/rbac.authorization.k8s.io/v1/clusterroles", &role).await.code,
        201
    );

    // The server itself acts on these.
    let policies = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
    for path in [policies, "/apis/rbac.authorization.k8s.io/v1/clusterroles"] {
        let object = json!({"metadata": {"name": "marked"}, "rules": [{}]});
        assert_eq!(restorer.post(path, &object).await.code, 422, "{path}");
    }
}
