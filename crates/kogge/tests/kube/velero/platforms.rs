//! The rules of OpenShift, Autopilot and Pod Security, on a real API server.

use std::thread;

use kogge_rig::instances::definition;
use kogge_testkit::{
    Api, Hub, Printed, SOON,
    kube::{self, Cluster, Options},
    registry::Server,
    s3::{CREDENTIALS, Moto},
    wait_until,
};

const BASELINE: &str = "{apiVersion: v1, kind: Namespace, \
    metadata: {name: velero, labels: {pod-security.kubernetes.io/enforce: baseline}}}";

/// Stands for Autopilot's webhook.
const NO_HOST_PATHS: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: warden}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  validations:
  - {expression: "object.spec.volumes.all(it, !has(it.hostPath))", message: autogke-no-write-mode-hostpath}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: warden}
spec: {policyName: warden, validationActions: [Deny]}"#;

const INSTANCE: &str = "get helmrelease kogge-velero.eu -n kogge-system -o json";

struct Setup {
    hub: Hub,
    member: Api,
    _cluster: Cluster,
    store: Moto,
    /// It lacks the chart, so no installation ends.
    charts: Server,
}

impl Setup {
    fn or_skip(name: &str) -> Option<Self> {
        let binary = kube::or_skip()?;
        let hub = Hub::or_skip(&[])?;
        let store = Moto::start_or_skip()?;
        store.create_bucket("vault");
        let cluster = Cluster::start(&binary, &Options::named(name)).unwrap();
        let member = cluster.api();
        hub.join("eu", &member.kubeconfig);
        member
            .kubectl("create clusterrolebinding admins --clusterrole=cluster-admin --group=kogge:cluster-admins")
            .ok();
        member.shows("get serviceaccounts -n default", "default");
        Some(Self { hub, member, _cluster: cluster, store, charts: Server::start() })
    }

    fn serve(&self, group: &str) {
        self.member.apply(definition("Rule", "size").replace("example.com", group));
        self.hub.api.shows("get cluster eu -o jsonpath={.status.apiEnablements}", group);
    }

    /// The line of the command, without the URL.
    fn line(&self, timeout: &str) -> String {
        let dir = self.hub.dir().display();
        std::fs::write(format!("{dir}/aws.ini"), CREDENTIALS).unwrap();
        let charts = self.charts.url();
        let store = self.store.url();
        format!(
            "backup volumes --password-file {dir}/password --credentials-file {dir}/aws.ini \
             --chart-repository {charts} --s3-url {store} --timeout {timeout}"
        )
    }

    fn install(&self, timeout: &str) -> Printed {
        self.hub.api.kogge(format!("{} s3://vault", self.line(timeout)))
    }
}

#[test]
fn pod_security_ends_the_installation_early_with_its_cause() {
    let Some(setup) = Setup::or_skip("baseline") else { return };
    let Setup { hub, member, .. } = &setup;
    hub.api.kogge(format!("{} gs://vault", setup.line("1s"))).fails("only Velero's plugin for S3");
    // The namespace appears during the installation, as it does if Helm creates it.
    let line = format!("{} s3://vault", setup.line("1m"));
    let api = hub.api.clone();
    thread::scope(|scope| {
        let installing = scope.spawn(move || api.kogge(line));
        hub.api.shows(INSTANCE, "koggeSettings");
        member.apply(BASELINE);
        installing.join().unwrap().fails("violates PodSecurity");
    });

    hub.api.delete("helmrelease kogge-velero -n kogge-system");
    hub.api.wait_gone("get helmrelease kogge-velero -n kogge-system");
    setup.install("1s").fails("pod-security.kubernetes.io/enforce=privileged");
    hub.api.lacks("helmrelease kogge-velero -n kogge-system");

    member.label("namespace velero", "pod-security.kubernetes.io/enforce=privileged");
    setup.install("1s").fails("Velero does not run on all clusters yet");
    hub.api.shows(INSTANCE, "koggeSettings");
}

#[test]
fn openshift_gets_its_values_and_autopilot_is_refused() {
    let Some(setup) = Setup::or_skip("platforms") else { return };
    let hub = &setup.hub.api;
    // A standard cluster of GKE may serve this group too.
    setup.serve("auto.gke.io");
    setup.install("1s").fails("Velero does not run on all clusters yet");
    assert!(!hub.shows(INSTANCE, "koggeSettings").contains("privileged"));

    setup.serve("security.openshift.io");
    setup.install("1s").fails("Velero does not run on all clusters yet");
    let instance = hub.shows(INSTANCE, "--node-agent-configmap=velero-openshift");
    for part in ["\"privileged\"", "privilegedFsBackup", "policy.yaml", "tolerations"] {
        assert!(instance.contains(part), "{part} is not in {instance}");
    }

    setup.member.apply(NO_HOST_PATHS);
    let refusal = wait_until(SOON, "the policy is active", || {
        setup
            .install("1s")
            .result()
            .err()
            .filter(|it| it.contains("autogke-no-write-mode-hostpath"))
    });
    assert!(refusal.contains("GKE Autopilot never allows that volume"), "{refusal}");
}
