//! Services that cannot answer.

use std::collections::BTreeSet;

use kogge_model::json::{items, text};
use serde_json::{Value, json};

use super::backends::{Backends, LabelIndex, Outage, pairs, routes};
use crate::health::events::Warnings;
use crate::health::status::{BASE, START, described, explanation, is_settled};
use crate::kinds::{
    CRON_JOB, DAEMON_SET, DEPLOYMENT, ENDPOINT_SLICE, EVENT, INGRESS, JOB, NODE, POD, SERVICE,
    STATEFUL_SET,
};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot, Target};

pub const NO_ENDPOINTS: Rule = Rule {
    id: "service-no-endpoints",
    title: "A Service has no ready endpoint",
    needs: &[SERVICE, ENDPOINT_SLICE, POD, DEPLOYMENT, STATEFUL_SET, DAEMON_SET],
    uses: &[NODE, JOB, CRON_JOB, INGRESS],
    check: outages,
    ..BASE
};

pub const PORT_MISMATCH: Rule = Rule {
    id: "service-port-mismatch",
    title: "A Service's target port is not a port of its pods",
    targets: &[Target::Cluster, Target::Manifests],
    needs: &[SERVICE, POD],
    check: mismatches,
    ..BASE
};

pub const NO_ADDRESS: Rule = Rule {
    id: "service-no-address",
    title: "A load balancer has no address",
    severity: Severity::Warning,
    needs: &[SERVICE],
    uses: &[EVENT],
    check: pending_load_balancers,
    ..BASE
};

fn is_headless(service: &Value) -> bool {
    service["spec"]["clusterIP"] == "None"
}

fn outages<'a>(snapshot: &'a Snapshot, cluster: &'a Cluster) -> Vec<Finding> {
    let backends = Backends::of(snapshot, cluster);
    let targets =
        |ingress: &'a Object| routes(ingress).map(|it| (ingress.namespace(), text(&it["name"])));
    let routed: BTreeSet<_> = cluster.all(INGRESS).iter().flat_map(targets).collect();
    let finding = |service| match backends.outage(service)? {
        Outage::Faulty(cause) => {
            let finding = described(service, "The Service has no ready pod.").caused_by(cause);
            Some(finding.advice("Find out why its pods are not ready.").fix(Fix::Advice))
        }
        Outage::NothingSelected if routed.contains(&(service.namespace(), service.name())) => {
            Some(nothing_selected(service))
        }
        // Charts and operators create such Services for pods that may never exist.
        Outage::NothingSelected if is_headless(service) || service.controller().is_some() => None,
        Outage::NothingSelected => Some(nothing_selected(service).severity(Severity::Warning)),
        Outage::Idle => None,
    };
    cluster.all(SERVICE).iter().filter_map(finding).collect()
}

fn nothing_selected(service: &Object) -> Finding {
    let labels: Vec<_> =
        pairs(&service["spec"]["selector"]).map(|(key, value)| format!("{key}={value}")).collect();
    Finding::new(service, format!("No pod has the labels {}.", labels.join(",")))
        .advice("Correct the selector, or delete the Service if its workload is gone.")
        .show(Command::kubectl(["get", "pods", "-n", service.namespace(), "--show-labels"]))
}

fn mismatches(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let is_live = cluster.target == Target::Cluster;
    let index =
        if is_live { LabelIndex::of_pods(cluster) } else { LabelIndex::of_workloads(cluster) };
    let services = cluster
        .all(SERVICE)
        .iter()
        .filter(|it| !is_headless(it) && it["spec"]["type"] != "ExternalName");
    services.filter_map(|it| mismatch(it, &index.selected(it))).collect()
}

fn mismatch(service: &Object, pods: &[&Object]) -> Option<Finding> {
    let specs = || pods.iter().filter_map(|it| it.pod_template()).map(|it| &it["spec"]);
    let containers = || specs().flat_map(|it| items(&it["containers"]));
    let declared = || {
        let sidecars = specs().flat_map(|it| items(&it["initContainers"]));
        containers().chain(sidecars).flat_map(|it| items(&it["ports"]))
    };
    let is_declared = |target: &Value| {
        declared().any(|it| it["name"] == *target || it["containerPort"] == *target)
    };
    let ports = items(&service["spec"]["ports"]).iter();
    let targets: Vec<&Value> =
        ports.map(|it| it.get("targetPort").unwrap_or(&it["port"])).collect();
    // Charts list optional ports, and a webhook may add the sidecar. So one working port suffices.
    if pods.is_empty() || targets.iter().any(|it| is_declared(it)) {
        return None;
    }
    let advice = "Set targetPort to a port on which the pods listen.";
    if targets.iter().all(|it| it.is_string()) {
        let message =
            format!("No container of its pods has a port named {}.", text(targets.first()?));
        let fix = retarget(service, declared());
        return Some(described(service, message).advice(advice).fix(fix));
    }
    // A program may listen on a port that it does not declare.
    containers().all(|it| !items(&it["ports"]).is_empty()).then_some(())?;
    let target = targets.first()?;
    let other = &declared().next()?["containerPort"];
    let message = format!("It targets port {target}, but its pods declare port {other}.");
    Some(described(service, message).severity(Severity::Warning).advice(advice))
}

/// Returns a patch if the Service and its pods have one port each, so that nothing is guessed.
fn retarget<'a>(service: &Object, mut declared: impl Iterator<Item = &'a Value>) -> Fix {
    match (items(&service["spec"]["ports"]), declared.next()) {
        ([port], Some(first)) if declared.all(|it| it == first) => {
            let target = first.get("name").unwrap_or(&first["containerPort"]);
            Fix::Patch(json!({"spec": {"ports": [{"port": port["port"], "targetPort": target}]}}))
        }
        _ => Fix::Edit,
    }
}

fn pending_load_balancers(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |service| {
        let finding = match warnings.newest(service, |_| true) {
            Some(event) => described(
                service,
                format!("The load balancer is not created: {}", explanation(event)),
            ),
            None => described(service, "No controller has created the load balancer."),
        };
        finding
            .cause("")
            .advice("Check the cluster's load balancer controller, or change the Service's type.")
    };
    let is_pending = |service: &&Object| {
        service["spec"]["type"] == "LoadBalancer"
            && items(&service["status"]["loadBalancer"]["ingress"]).is_empty()
            && is_settled(service, START, snapshot.now)
    };
    cluster.all(SERVICE).iter().filter(is_pending).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::fixture::*;

    fn changed(spec: &Value) -> Value {
        with(service(), json!({"spec": spec}))
    }

    #[test]
    fn outage_names_its_cause() {
        let want = "The Service has no ready pod. <-";
        check(
            &NO_ENDPOINTS,
            &[service(), crashing("Error", 1)],
            &format!("{want} Pod shop/web-7d4-a"),
        );
        check(&NO_ENDPOINTS, &[service(), deployment(0)], &format!("{want} Deployment shop/web"));
        let typo = changed(&json!({"selector": {"tier": "x"}}));
        check(&NO_ENDPOINTS, &[typo, pod()], "No pod has the labels app=web,tier=x.");
    }

    #[test]
    fn service_may_be_empty_on_purpose_or_for_a_moment() {
        check(&NO_ENDPOINTS, &[service(), slice(), crashing("Error", 1)], "");
        check(&NO_ENDPOINTS, &[service(), young(waiting("ContainerCreating", ""))], "");
        check(
            &NO_ENDPOINTS,
            &[service(), with(deployment(0), json!({"spec": {"replicas": 0}}))],
            "",
        );
        check(&NO_ENDPOINTS, &[young(service())], "");
        for spec in [
            json!({"selector": null}),
            json!({"type": "ExternalName"}),
            json!({"clusterIP": "None"}),
        ] {
            check(&NO_ENDPOINTS, &[changed(&spec)], "");
        }
    }

    #[test]
    fn empty_service_is_an_error_only_behind_an_ingress() {
        assert_eq!(findings(&NO_ENDPOINTS, &[service()])[0].severity, Some(Severity::Warning));
        assert_eq!(findings(&NO_ENDPOINTS, &[service(), ingress(80)])[0].severity, None);
    }

    #[test]
    fn workload_may_run_on_other_clusters() {
        let mut fleet = snapshot(Target::Cluster, &[service()]);
        fleet.clusters.extend(snapshot(Target::Cluster, &[service(), slice()]).clusters);
        assert_eq!(crate::fixture::messages(&NO_ENDPOINTS, &fleet), [""; 0]);
    }

    #[test]
    fn one_declared_port_suffices() {
        let to = |targets: Value| {
            let ports: Vec<_> =
                items(&targets).iter().map(|it| json!({"targetPort": it})).collect();
            changed(&json!({"ports": ports}))
        };
        check(
            &PORT_MISMATCH,
            &[to(json!(["web"])), pod()],
            "No container of its pods has a port named web.",
        );
        check(
            &PORT_MISMATCH,
            &[to(json!([80])), pod()],
            "It targets port 80, but its pods declare port 8080.",
        );
        check(&PORT_MISMATCH, &[to(json!([8080, "metrics"])), service(), pod()], "");
        check(
            &PORT_MISMATCH,
            &[to(json!([80])), with(pod(), json!({"spec": {"containers": [{}]}}))],
            "",
        );
        let manifests = [to(json!(["web"])), deployment(0)].map(Object::from);
        let manifests = Snapshot::of_manifests(manifests, crate::fixture::now());
        assert_eq!(crate::fixture::findings(&PORT_MISMATCH, &manifests).len(), 1);
    }

    #[test]
    fn load_balancer_has_ten_minutes() {
        let pending = changed(&json!({"type": "LoadBalancer"}));
        let ready = with(pending.clone(), json!({"status": {"loadBalancer": {"ingress": [{}]}}}));
        check(&NO_ADDRESS, &[ready, young(pending.clone()), service()], "");
        check(&NO_ADDRESS, &[pending], "No controller has created the load balancer.");
    }

    #[test]
    fn target_is_patched_only_if_there_is_no_choice() {
        let port = json!({"port": 80, "targetPort": "htp"});
        let want = json!({"spec": {"ports": [{"port": 80, "targetPort": "http"}]}});
        assert_eq!(
            fix(&PORT_MISMATCH, &[changed(&json!({"ports": [port]})), pod()]),
            want.to_string()
        );
        assert_eq!(fix(&PORT_MISMATCH, &[changed(&json!({"ports": [port, port]})), pod()]), "Edit");
    }
}
