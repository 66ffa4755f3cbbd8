//! Ingresses whose backend, class or certificate is missing.

use kogge_model::json::{items, text};
use serde_json::Value;

use super::backends::{Backends, Outage, routes};
use super::services::NO_ENDPOINTS;
use crate::health::status::{BASE, SETTLE, START, create_for, described, is_settled};
use crate::kinds::{
    DAEMON_SET, DEPLOYMENT, ENDPOINT_SLICE, INGRESS, INGRESS_CLASS, POD, SECRET, SERVICE,
    STATEFUL_SET,
};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const BACKEND: Rule = Rule {
    id: "ingress-backend",
    title: "An Ingress routes to a Service that cannot answer",
    needs: &[INGRESS, SERVICE, ENDPOINT_SLICE, POD, DEPLOYMENT, STATEFUL_SET, DAEMON_SET],
    uses: NO_ENDPOINTS.uses,
    check: broken_backends,
    ..BASE
};

pub const CLASS_MISSING: Rule = Rule {
    id: "ingress-class-missing",
    title: "No controller serves an Ingress",
    needs: &[INGRESS, INGRESS_CLASS],
    check: missing_classes,
    ..BASE
};

pub const CERTIFICATE_MISSING: Rule = Rule {
    id: "ingress-certificate-missing",
    title: "The TLS Secret of an Ingress does not exist",
    severity: Severity::Warning,
    needs: &[INGRESS, SECRET],
    check: missing_certificates,
    ..BASE
};

/// The port name with which the AWS Load Balancer Controller refers to an action, not a Service.
const ACTION: &str = "use-annotation";

fn broken_backends<'a>(snapshot: &'a Snapshot, cluster: &'a Cluster) -> Vec<Finding> {
    let backends = Backends::of(snapshot, cluster);
    let finding = |ingress: &'a Object, backend: &Value| {
        let name = backend["name"].as_str().filter(|_| backend["port"]["name"] != ACTION)?;
        let Some(service) = cluster.get(SERVICE, ingress.namespace(), name) else {
            let finding = described(ingress, format!("Service {name} does not exist."));
            return Some(finding.advice("Create the Service, or correct the backend's name."));
        };
        if let Some(port) = missing_port(service, &backend["port"]) {
            let finding = Finding::new(ingress, format!("Service {name} has no port {port}."));
            let show = Command::on("describe", &service.key(), &[]);
            return Some(
                finding.advice("Set the backend's port to a port of the Service.").show(show),
            );
        }
        let outage = backends.outage(service)?;
        (!matches!(outage, Outage::Idle)).then(|| {
            let finding = described(ingress, format!("Service {name} has no ready pod."));
            finding.caused_by(service.key()).advice("Repair the Service's pods.").fix(Fix::Advice)
        })
    };
    let first_broken = |ingress: &'a Object| routes(ingress).find_map(|it| finding(ingress, it));
    cluster
        .all(INGRESS)
        .iter()
        .filter(|it| is_settled(it, SETTLE, snapshot.now))
        .filter_map(first_broken)
        .collect()
}

fn missing_port(service: &Value, port: &Value) -> Option<String> {
    let (field, wanted) = port.get("number").map_or(("name", &port["name"]), |it| ("port", it));
    let exists = items(&service["spec"]["ports"]).iter().any(|it| it[field] == *wanted);
    (!exists && service["spec"]["type"] != "ExternalName").then(|| wanted.to_string())
}

/// Some controllers need no IngressClass, so an address proves that one serves the Ingress.
fn missing_classes(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |ingress: &Object| {
        let class = ingress["spec"]["ingressClassName"].as_str()?;
        let has_address = !items(&ingress["status"]["loadBalancer"]["ingress"]).is_empty();
        (!has_address && cluster.get(INGRESS_CLASS, "", class).is_none()).then(|| {
            Finding::new(ingress, format!("IngressClass {class} does not exist."))
                .shared_cause(class)
                .advice(
                    "Install its controller, or set ingressClassName to a class of this cluster.",
                )
                .show(Command::kubectl(["get", "ingressclasses"]))
        })
    };
    cluster
        .all(INGRESS)
        .iter()
        .filter(|it| is_settled(it, START, snapshot.now))
        .filter_map(finding)
        .collect()
}

fn missing_certificates(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |ingress: &Object| {
        let mut names = items(&ingress["spec"]["tls"]).iter().map(|it| text(&it["secretName"]));
        // Contour accepts `NAMESPACE/NAME`.
        let is_local = |name: &str| !name.is_empty() && !name.contains('/');
        let name = names
            .find(|it| is_local(it) && cluster.get(SECRET, ingress.namespace(), it).is_none())?;
        let finding =
            described(ingress, format!("Secret {name} with its certificate does not exist."));
        let create =
            ["secret", "tls", name, "-n", ingress.namespace(), "--cert=tls.crt", "--key=tls.key"];
        Some(
            finding
                .advice("Create the Secret, or repair the issuer that creates it.")
                .fix(create_for(cluster, Some(ingress), &create)),
        )
    };
    cluster
        .all(INGRESS)
        .iter()
        .filter(|it| is_settled(it, START, snapshot.now))
        .filter_map(finding)
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    #[test]
    fn backend_needs_a_service_a_port_and_a_pod() {
        check(&BACKEND, &[ingress(80)], "Service web does not exist.");
        check(&BACKEND, &[ingress(81), service(), pod()], "Service web has no port 81.");
        check(
            &BACKEND,
            &[ingress(80), service()],
            "Service web has no ready pod. <- Service shop/web",
        );
        check(&BACKEND, &[ingress(80), young(ingress(81)), service(), pod()], "");
        let action = json!({"service": {"name": "redirect", "port": {"name": ACTION}}});
        check(&BACKEND, &[object(INGRESS, "a", json!({"spec": {"defaultBackend": action}}))], "");
    }

    #[test]
    fn class_is_needed_only_without_an_address() {
        let named = with(ingress(80), json!({"spec": {"ingressClassName": "edge"}}));
        let served = with(named.clone(), json!({"status": {"loadBalancer": {"ingress": [{}]}}}));
        check(&CLASS_MISSING, &[served, ingress(80)], "");
        check(&CLASS_MISSING, &[named.clone(), object(INGRESS_CLASS, "edge", json!({}))], "");
        check(&CLASS_MISSING, &[named], "IngressClass edge does not exist.");
    }

    #[test]
    fn issuer_has_ten_minutes_for_a_certificate() {
        let secure = with(ingress(80), json!({"spec": {"tls": [{}, {"secretName": "tls"}]}}));
        check(&CERTIFICATE_MISSING, &[young(secure.clone())], "");
        check(&CERTIFICATE_MISSING, &[secure.clone(), object(SECRET, "tls", json!({}))], "");
        check(&CERTIFICATE_MISSING, &[secure], "Secret tls with its certificate does not exist.");
    }
}
