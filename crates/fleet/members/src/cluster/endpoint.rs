//! Records which API server a Secret's token is for. Pure.
//!
//! The hub sends a token only to the server that it was issued for, so that a user who may write
//! Clusters cannot read Secrets by redirecting them. An annotation of the Secret records that
//! server. Credentials without a record are new: the hub records the server before it sends them
//! there.

use kogge_api::{Message, fleet::Cluster};
use kogge_model::{ObjectKey, command, object::secret_data, well_known::SYSTEM_NAMESPACE};
use kogge_protocol::endpoint::{ENDPOINT, Record, comparable_url};
use serde_json::Value;

use super::credentials::{Missing, join_command};

const CREDENTIALS_NOT_ALLOWED: &str = "CredentialsNotAllowed";
const ENDPOINT_CHANGED: &str = "EndpointChanged";

/// Returns the record that must be written before the credentials are used, if any.
///
/// # Errors
/// If the credentials may not be used for this Cluster.
pub(super) fn check(
    cluster: &Cluster,
    key: &ObjectKey,
    secret: &Value,
) -> Result<Option<Record>, Missing> {
    let Some(wanted) = Record::wanted(cluster, secret) else { return Ok(None) };
    let is_system = key.namespace == SYSTEM_NAMESPACE;
    // A kubeconfig names its own server.
    let names_server = secret_data(secret, "token").is_none();
    match Record::of(secret) {
        None if !is_system => Err(not_allowed(cluster, key)),
        Some(it) if it == wanted => Ok(None),
        _ if names_server => Ok(None),
        Some(it) if it.fits(&wanted) => Ok(Some(wanted)),
        Some(it) if it.credentials == wanted.credentials || !is_system => {
            Err(endpoint_changed(cluster, key, &it))
        }
        _ => Ok(Some(wanted)),
    }
}

/// Returns the record for a Secret that has none because an older release joined its Cluster.
pub fn missing_record(cluster: &Cluster, secret: &Value) -> Option<Record> {
    Record::wanted(cluster, secret).filter(|_| Record::of(secret).is_none())
}

fn not_allowed(cluster: &Cluster, key: &ObjectKey) -> Missing {
    let join = join_command(cluster);
    let cause = format!(
        "spec.secretRef names Secret {}/{}, but the hub sends only Secrets of namespace \
         {SYSTEM_NAMESPACE} to clusters",
        key.namespace, key.name
    );
    let message = Message::from(cause).advice(&format!("run: {join}")).with_command(join);
    Missing { reason: CREDENTIALS_NOT_ALLOWED, message }
}

fn endpoint_changed(cluster: &Cluster, key: &ObjectKey, recorded: &Record) -> Missing {
    let now = if comparable_url(&recorded.server) == comparable_url(&cluster.spec.api_endpoint) {
        "spec.insecureSkipTLSVerification is now true".to_owned()
    } else {
        format!("spec.apiEndpoint is now {}", cluster.spec.api_endpoint)
    };
    let namespace = &key.namespace;
    let secret = &key.name;
    let server = &recorded.server;
    let join = join_command(cluster);
    let send = command!("kubectl annotate secret {} -n {} {}-", secret, namespace, ENDPOINT);
    let cause = format!(
        "the hub does not send the token in Secret {namespace}/{secret}: it is for {server}, but {now}"
    );
    let message = Message::from(cause)
        .advice(&format!("for a new token, run: {join}"))
        .to("send the current one", send);
    Missing { reason: ENDPOINT_CHANGED, message }
}

#[cfg(test)]
mod tests {
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    use serde_json::json;

    use super::*;

    const A: &str = "https://a.example.com";
    const B: &str = "https://b.example.com";

    fn cluster(server: &str, insecure: bool) -> Cluster {
        let spec = json!({"apiEndpoint": server, "insecureSkipTLSVerification": insecure});
        serde_json::from_value(json!({"metadata": {"name": "eu"}, "spec": spec}))
            .expect("a Cluster")
    }

    fn secret(token: &str, record: Option<&Record>) -> Value {
        let annotations = record.map(|it| json!({ENDPOINT: it.text()}));
        json!({"metadata": {"annotations": annotations}, "data": {"token": STANDARD.encode(token)}})
    }

    /// `want`: the server of the new record, or the reason of the refusal.
    #[track_caller]
    fn check_in(
        namespace: &str,
        cluster: &Cluster,
        secret: &Value,
        want: Result<Option<&str>, &str>,
    ) {
        let key = ObjectKey::new("", "Secret", namespace, "cluster-eu");
        let found = check(cluster, &key, secret);
        let found = found.as_ref().map(|it| it.as_ref().map(|record| record.server.as_str()));
        assert_eq!(found.map_err(|it| it.reason), want);
    }

    #[test]
    fn token_is_sent_to_one_server_only() {
        let record = Record::new(A, false, b"t1");
        let check = |cluster: &Cluster, secret: &Value, want| {
            check_in(SYSTEM_NAMESPACE, cluster, secret, want);
        };
        check(&cluster(A, false), &secret("t1", None), Ok(Some(A)));
        check(&cluster(A, false), &secret("t1", Some(&record)), Ok(None));
        let same = format!("{A}:443/");
        check(&cluster(&same, false), &secret("t1", Some(&record)), Ok(Some(&same)));
        check(&cluster(B, false), &secret("t1", Some(&record)), Err("EndpointChanged"));
        check(&cluster(A, true), &secret("t1", Some(&record)), Err("EndpointChanged"));
        // Other credentials may be for another server.
        check(&cluster(B, false), &secret("t2", Some(&record)), Ok(Some(B)));
        // A server stays the same when certificate checks are turned on.
        let record = Record::new(A, true, b"t1");
        check(&cluster(A, false), &secret("t1", Some(&record)), Ok(Some(A)));
    }

    #[test]
    fn secrets_of_other_namespaces_need_a_record() {
        let record = Record::new(A, false, b"t1");
        let check = |cluster: &Cluster, secret: &Value, want| {
            check_in("default", cluster, secret, want);
        };
        check(&cluster(A, false), &secret("t1", None), Err("CredentialsNotAllowed"));
        check(&cluster(A, false), &secret("t1", Some(&record)), Ok(None));
        check(&cluster(A, false), &secret("t2", Some(&record)), Ok(Some(A)));
        check(&cluster(B, false), &secret("t2", Some(&record)), Err("EndpointChanged"));
    }

    #[test]
    fn kubeconfig_names_its_own_server() {
        let kubeconfig = json!({"data": {"kubeconfig": STANDARD.encode("a: b")}});
        check_in(SYSTEM_NAMESPACE, &cluster(B, false), &kubeconfig, Ok(None));
        check_in("default", &cluster(B, false), &kubeconfig, Err("CredentialsNotAllowed"));
    }

    #[test]
    fn refusal_names_both_servers_and_the_commands() {
        let key = ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, "cluster-eu");
        let record = Record::new(A, false, b"t1");
        let refusal = check(&cluster(B, false), &key, &secret("t1", Some(&record))).unwrap_err();
        for part in [A, B, "kogge join eu", "kubectl annotate secret cluster-eu -n kogge-system"] {
            assert!(refusal.message.contains(part), "{}", refusal.message);
        }
    }
}
