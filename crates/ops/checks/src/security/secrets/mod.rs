//! Rules for Secrets and for credentials outside them.
//!
//! They read only the facts that `conceal` left in the objects. No command that they propose for a
//! Secret prints its values.

pub mod unused;

use jiff::Timestamp;
use kogge_model::{
    json::{items, text},
    well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE},
};
use serde_json::Value;

use super::template::Part;
use super::workloads::{self, Workload, sentences};
use crate::finding::{Command, Finding, Fix, Severity};
use crate::kinds::{CONFIG_MAP, SECRET};
use crate::object::Object;
use crate::snapshot::{Cluster, Snapshot};

const DAY: i64 = 24 * 60 * 60;

fn about_secret(secret: &Object, message: String) -> Finding {
    Finding::new(secret, message).show(Command::on("describe", &secret.key(), &[])).fix(Fix::Advice)
}

fn credentials(object: &Object) -> Option<String> {
    Some(sentences(object["credentials"].as_array()?.iter().map(text)))
}

pub fn in_config_map(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let check = |map: &Object| {
        let advice = "Move the value into a Secret. Then rotate it, since everyone who may read ConfigMaps could see it.";
        Some(Finding::new(map, credentials(map)?).advice(advice))
    };
    cluster.all(CONFIG_MAP).iter().filter_map(check).collect()
}

pub fn in_plain_variable(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let check = |workload: Workload<'_>| {
        let advice = "Move the value into a Secret. Then rotate it, since everyone who may read pods could see it.";
        Some(workload.finding(credentials(workload.object)?, advice, Vec::new()))
    };
    workloads::with_pods(cluster).filter(|it| it.owner.is_none()).filter_map(check).collect()
}

pub fn secret_in_variable(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let of_container = |container: Part<'_>| {
        let single = items(container.get("env")).iter().map(|it| &it["valueFrom"]["secretKeyRef"]);
        let whole = items(container.get("envFrom")).iter().map(|it| &it["secretRef"]);
        let mut names: Vec<_> = single.chain(whole).filter_map(|it| it["name"].as_str()).collect();
        names.sort_unstable();
        names.dedup();
        let clause = |name| format!("{container} has Secret {name} in its environment");
        names.into_iter().map(clause).collect::<Vec<_>>()
    };
    let check = |workload: Workload<'_>| {
        let clauses: Vec<_> = workload.template.container_parts().flat_map(of_container).collect();
        let advice = "Mount the Secret as a file if the program can read one. Child processes and crash reports copy the environment, and a rotation does not update it.";
        (!clauses.is_empty()).then(|| workload.finding(sentences(clauses), advice, Vec::new()))
    };
    workloads::of_users(cluster).filter_map(check).collect()
}

pub fn expiring_certificate(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let check = |secret: &Object| {
        let (message, severity) = expiry(&secret["facts"]["certificate"], snapshot.now)?;
        let finding = about_secret(secret, message).severity(severity);
        Some(match secret.annotation("cert-manager.io/certificate-name") {
            Some(name) => finding
                .advice("The renewal by cert-manager is overdue. The Certificate's events have the reason.")
                .show(Command::kubectl(["describe", &format!("certificate.cert-manager.io/{name}"), "-n", secret.namespace()])),
            None => finding.advice("Store a new certificate and its key in the Secret."),
        })
    };
    cluster.all(SECRET).iter().filter_map(check).collect()
}

/// Issuers renew when a third of the lifetime is left. The warning starts at a quarter, and at
/// most 30 days before the end.
fn expiry(certificate: &Value, now: Timestamp) -> Option<(String, Severity)> {
    if certificate["unreadable"] == true {
        return Some((
            "The key tls.crt holds no certificate in PEM format.".to_owned(),
            Severity::Warning,
        ));
    }
    let start = certificate["notBefore"].as_i64()?;
    let end = certificate["notAfter"].as_i64()?;
    let left = end - now.as_second();
    let time = Timestamp::from_second(end).ok()?.strftime("%Y-%m-%d at %H:%M UTC");
    if left < 0 {
        return Some((format!("The certificate expired on {time}."), Severity::Error));
    }
    let is_soon = left < ((end - start) / 4).min(30 * DAY);
    is_soon.then(|| (format!("The certificate expires on {time}."), Severity::Warning))
}

pub fn long_lived_token(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let report = |secret: &Object| {
        let account = secret.annotation(ACCOUNT_NAME).unwrap_or_default();
        let mut message = format!("The token of ServiceAccount {account} never expires.");
        if let Some(day) = secret.label("kubernetes.io/legacy-token-last-used") {
            message += &format!(" It was last used on {day}.");
        }
        about_secret(secret, message)
            .cause(account)
            .advice("Give its users tokens that expire, from a projected volume or kubectl create token. Then delete the Secret.")
            .fix(Fix::Delete)
    };
    let tokens = cluster.all(SECRET).iter().filter(|it| it["type"] == ACCOUNT_TOKEN_TYPE);
    // Kubernetes refuses a token with this label.
    let valid = tokens.filter(|it| it.label("kubernetes.io/legacy-token-invalid-since").is_none());
    valid
        .filter(|it| !workloads::is_system(it.namespace()) || is_made_by_user(it))
        .map(report)
        .collect()
}

/// Before v1.24, Kubernetes made a Secret `ACCOUNT-token-XXXXX` for each of its own controllers.
fn is_made_by_user(token: &Object) -> bool {
    token.name().rsplit_once("-token-").is_none_or(|(_, suffix)| suffix.len() != 5)
}

pub fn plain_in_manifest(_: &Snapshot, manifests: &Cluster) -> Vec<Finding> {
    let check = |secret: &Object| {
        let keys: Vec<_> = items(&secret["facts"]["plainKeys"]).iter().map(text).collect();
        let advice = "Encrypt the file with SOPS. If it was ever committed, rotate the values, since Git keeps its history.";
        let message = format!("These keys are not encrypted: {}.", keys.join(", "));
        (!keys.is_empty()).then(|| about_secret(secret, message).advice(advice))
    };
    manifests.all(SECRET).iter().filter_map(check).collect()
}
