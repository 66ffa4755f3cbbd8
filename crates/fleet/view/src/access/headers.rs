//! The headers of forwarded requests and of their responses. Pure.

use http::{HeaderMap, HeaderName, HeaderValue, header};
use kogge_apiserver::{User, status::Failure, websocket};
use kogge_client::forward::{AS_AGENT, IMPERSONATE_USER};
use kogge_model::well_known::{CLUSTER_ADMINS, MASTERS};

/// Headers that apply to one connection only (RFC 9110, 7.6.1).
const HOP_BY_HOP: [&str; 6] =
    ["connection", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade"];

/// Prefixes of headers with an identity or a credential.
const IDENTITY: [&str; 5] = ["authorization", "cookie", "impersonate-", "proxy-", "x-remote-"];

/// The group of all ServiceAccounts.
const ACCOUNTS: &str = "system:serviceaccounts";

/// Replaces the caller's credentials with the impersonation of `user` and its groups.
pub(super) fn of_request(
    given: &HeaderMap,
    user: &User,
    is_reserved: &dyn Fn(&str) -> bool,
) -> Result<HeaderMap, Failure> {
    let refuse = |why: &str| {
        Failure::forbidden(format!("the hub does not act as {:?} on clusters: {why}", user.name))
    };
    if is_system(&user.name, is_reserved) {
        return Err(refuse("that name belongs to a component of each cluster"));
    }
    let mut headers = end_to_end(given, true, is_of_caller);
    headers.extend(protocols(given).map(|it| (header::SEC_WEBSOCKET_PROTOCOL, it)));
    let groups = user
        .groups
        .iter()
        .filter_map(|it| Some(("impersonate-group", group_on_cluster(it, &user.name)?)));
    for (header, name) in [(IMPERSONATE_USER, user.name.as_str())].into_iter().chain(groups) {
        // HTTP drops surrounding spaces, and an empty user would turn the impersonation off.
        let value = HeaderValue::from_str(name).ok();
        let value = value.filter(|_| !name.is_empty() && name.trim() == name);
        let value =
            value.ok_or_else(|| refuse(&format!("{name:?} is not a valid header value")))?;
        headers.append(HeaderName::from_static(header), value);
    }
    Ok(headers)
}

/// Replaces the caller's credentials with those of the agent. The hub must have authorized the request.
pub(super) fn of_read(given: &HeaderMap) -> HeaderMap {
    let mut headers = end_to_end(given, false, is_of_caller);
    headers.insert(AS_AGENT, HeaderValue::from_static("true"));
    headers
}

/// Whether a header is only for the hub.
fn is_of_caller(name: &str) -> bool {
    matches!(name, "content-length" | "expect" | "sec-websocket-protocol")
        || IDENTITY.iter().any(|it| name.starts_with(it))
}

/// Keeps pages of clusters from running scripts or setting cookies under the hub's address.
pub(super) fn of_response(given: &HeaderMap, is_upgrade: bool) -> HeaderMap {
    let mut headers = end_to_end(given, is_upgrade, |name| name == "set-cookie");
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"));
    headers
}

/// Whether clusters give this name rights of their own, as they do for kogge's ServiceAccount.
fn is_system(user: &str, is_reserved: &dyn Fn(&str) -> bool) -> bool {
    match account_namespace(user) {
        Some(namespace) => {
            kogge_placement::reserved::is_system(namespace) || is_reserved(namespace)
        }
        None => user.starts_with("system:"),
    }
}

/// Leaves out groups that have rights on clusters without a decision of their owners. A cluster adds
/// `system:authenticated` by itself, and GKE's Autopilot may refuse to impersonate it.
fn group_on_cluster<'a>(group: &'a str, user: &str) -> Option<&'a str> {
    let is_own = account_namespace(user)
        .is_some_and(|namespace| group == ACCOUNTS || group == format!("{ACCOUNTS}:{namespace}"));
    match group {
        // The kubeconfigs of earlier releases have this group.
        MASTERS => Some(CLUSTER_ADMINS),
        _ if is_own => Some(group),
        _ if group.starts_with("system:") || group.starts_with("kubeadm:") => None,
        _ => Some(group),
    }
}

/// The namespace of a ServiceAccount. `None` for other users.
fn account_namespace(user: &str) -> Option<&str> {
    let (namespace, _) = user.strip_prefix("system:serviceaccount:")?.split_once(':')?;
    Some(namespace)
}

fn end_to_end(
    given: &HeaderMap,
    may_upgrade: bool,
    is_dropped: impl Fn(&str) -> bool,
) -> HeaderMap {
    let is_kept = |name: &str| !HOP_BY_HOP.contains(&name) && !is_dropped(name);
    let kept = given.iter().filter(|(name, _)| is_kept(name.as_str()));
    let mut headers: HeaderMap = kept.map(|(name, value)| (name.clone(), value.clone())).collect();
    if let Some(protocol) = given.get(header::UPGRADE).filter(|_| may_upgrade) {
        headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(header::UPGRADE, protocol.clone());
    }
    headers
}

/// The offered WebSocket protocols, without a token.
fn protocols(given: &HeaderMap) -> Option<HeaderValue> {
    let kept: Vec<&str> = websocket::protocols(given).collect();
    HeaderValue::from_str(&kept.join(", ")).ok().filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forwarded(user: &str, given: &[(&str, &str)]) -> Result<String, u16> {
        let given = given.iter().map(|it| (it.0.parse().unwrap(), it.1.parse().unwrap())).collect();
        let user = User::new(user, ["shop".to_owned()]);
        let headers = of_request(&given, &user, &|it| it == "argocd").map_err(|it| it.code)?;
        let mut lines: Vec<_> = headers.iter().map(|it| format!("{}: {:?}", it.0, it.1)).collect();
        lines.sort();
        Ok(lines.join("\n"))
    }

    #[test]
    fn cluster_gets_the_identity_and_no_credential() {
        let given = [
            ("authorization", "Bearer secret"),
            ("cookie", "session=secret"),
            ("impersonate-group", "system:masters"),
            ("x-remote-user", "root"),
            ("connection", "upgrade, impersonate-user"),
            ("upgrade", "websocket"),
            ("sec-websocket-protocol", "base64url.bearer.authorization.k8s.io.secret, v5"),
        ];
        insta::assert_snapshot!(forwarded("ann", &given).unwrap(), @r#"
        connection: "Upgrade"
        impersonate-group: "shop"
        impersonate-user: "ann"
        sec-websocket-protocol: "v5"
        upgrade: "websocket"
        "#);
    }

    #[test]
    fn privileged_groups_stay_on_the_hub() {
        let forwarded = |group| group_on_cluster(group, "system:serviceaccount:shop:a");
        assert_eq!(forwarded(MASTERS), Some(CLUSTER_ADMINS));
        for group in ["kubeadm:cluster-admins", "system:nodes", "system:serviceaccounts:other"] {
            assert_eq!(forwarded(group), None, "{group}");
        }
        for group in ["developers", ACCOUNTS, "system:serviceaccounts:shop"] {
            assert_eq!(forwarded(group), Some(group));
        }
    }

    #[test]
    fn names_that_would_borrow_rights_are_refused() {
        for name in ["", " ", " admin", "a\nb", "system:kube-scheduler", "system:anonymous"] {
            assert_eq!(forwarded(name, &[]), Err(403), "{name:?}");
        }
        let account = |namespace| forwarded(&format!("system:serviceaccount:{namespace}:a"), &[]);
        for namespace in ["kogge-system", "kube-system", "argocd"] {
            assert_eq!(account(namespace), Err(403), "{namespace}");
        }
        assert!(account("shop").is_ok() && forwarded("zoë@example.com", &[]).is_ok());
    }
}
