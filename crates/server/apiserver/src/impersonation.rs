//! Impersonation: the `Impersonate-*` headers let a caller act as another user. `authz` decides
//! whether it has the right to do so.

use std::sync::Arc;

use http::{HeaderMap, HeaderName};
use kogge_model::well_known::AUTHENTICATED;

use crate::{
    authz::check,
    options::percent_decode,
    request::RequestInfo,
    state::State,
    status::Failure,
    user::{ANONYMOUS, UNAUTHENTICATED, User},
};

const AS_USER: HeaderName = HeaderName::from_static("impersonate-user");
const AS_GROUP: HeaderName = HeaderName::from_static("impersonate-group");
const AS_UID: HeaderName = HeaderName::from_static("impersonate-uid");
const AS_EXTRA: &str = "impersonate-extra-";

/// The user that a request is made for. Fails with 403 if the caller may not impersonate it.
pub(crate) fn impersonate(
    state: &State,
    caller: Arc<User>,
    headers: &HeaderMap,
) -> Result<Arc<User>, Failure> {
    let all = |name: HeaderName| {
        headers.get_all(name).into_iter().filter_map(|it| it.to_str().ok()).map(str::to_owned)
    };
    let extra: Vec<(String, String)> = headers
        .iter()
        .filter_map(|(name, value)| {
            // Clients escape the keys, since HTTP headers allow fewer characters. A plus is
            // literal.
            let key = name.as_str().strip_prefix(AS_EXTRA)?.replace('+', "%2B");
            Some((percent_decode(&key), value.to_str().ok()?.to_owned()))
        })
        .collect();
    let groups: Vec<String> = all(AS_GROUP).collect();
    let uid = all(AS_UID).next();
    let Some(name) = all(AS_USER).next().filter(|it| !it.is_empty()) else {
        if !groups.is_empty() || uid.is_some() || !extra.is_empty() {
            return Err(Failure::bad_request(
                "requested impersonation without impersonating a user",
            ));
        }
        return Ok(caller);
    };
    check_impersonation(state, &caller, "users", &name)?;
    for group in &groups {
        check_impersonation(state, &caller, "groups", group)?;
    }
    if let Some(it) = &uid {
        check_impersonation(state, &caller, "uids", it)?;
    }
    for (key, value) in &extra {
        check_impersonation(state, &caller, &format!("userextras/{key}"), value)?;
    }
    let mut user = User { name, uid: uid.unwrap_or_default(), groups, ..User::default() };
    for (key, value) in extra {
        user.extra.entry(key).or_default().push(value);
    }
    let authentication_group = if user.name == ANONYMOUS { UNAUTHENTICATED } else { AUTHENTICATED };
    add_service_account_groups(&mut user);
    // The requested groups decide, not the name.
    if !user.is_in(authentication_group) && !user.is_in(UNAUTHENTICATED) {
        user.groups.push(authentication_group.into());
    }
    Ok(Arc::new(user))
}

fn add_service_account_groups(user: &mut User) {
    let Some((namespace, _)) = service_account(&user.name) else { return };
    if user.groups.is_empty() {
        user.groups =
            vec!["system:serviceaccounts".into(), format!("system:serviceaccounts:{namespace}")];
    }
}

/// Namespace and name of a ServiceAccount. `None` for other users, even if their names look
/// similar.
fn service_account(user: &str) -> Option<(&str, &str)> {
    let (namespace, name) = user.strip_prefix("system:serviceaccount:")?.split_once(':')?;
    let is_name = |it: &str| !it.is_empty() && !it.contains(':');
    (is_name(namespace) && is_name(name)).then_some((namespace, name))
}

fn check_impersonation(
    state: &State,
    caller: &User,
    resource: &str,
    name: &str,
) -> Result<(), Failure> {
    let mut info = RequestInfo {
        is_resource: true,
        verb: "impersonate".into(),
        version: "v1".into(),
        resource: resource.into(),
        name: Some(name.to_owned()),
        ..RequestInfo::default()
    };
    if let Some((resource, key)) = resource.split_once('/') {
        info.resource = resource.into();
        info.subresource = key.into();
    }
    if matches!(info.resource.as_str(), "uids" | "userextras") {
        info.group = "authentication.k8s.io".into();
    }
    if let Some((namespace, account)) = service_account(name) {
        info.resource = "serviceaccounts".into();
        info.namespace = Some(namespace.to_owned());
        info.name = Some(account.to_owned());
    }
    check(&*state.authorizer, caller, &info)
}
