//! Issues a token (POST to `serviceaccounts/NAME/token`) and answers TokenReviews. Neither is
//! stored.

use http::Response;
use jiff::SignedDuration;
use serde_json::{Value, json};

use super::{input, meta, write};
use crate::{
    authn::accounts::{self, AUDIENCE, BOUND_KINDS, Grant},
    authz::reviews,
    body::Body,
    call::Call,
    object,
    options::FieldValidation,
    response,
    schema::{builtin, intake},
    status::{Cause, Failure},
};

const GROUP: &str = "authentication.k8s.io";
const REQUEST: intake::Kind =
    intake::Kind { api_version: "authentication.k8s.io/v1", kind: "TokenRequest", custom: false };

/// The lifetimes of kube-apiserver's tokens.
const DEFAULT_SECONDS: i64 = 3600;
const MIN_SECONDS: i64 = 600;
const MAX_SECONDS: i64 = 1 << 32;

pub(super) fn request(call: &mut Call) -> Result<Response<Body>, Failure> {
    let mut request = read_request(call)?;
    let tokens = call.state.authenticators.get().and_then(|it| it.accounts.as_ref());
    let tokens = tokens.ok_or_else(|| Failure::not_implemented("this server issues no tokens"))?;
    let account = write::live(call)?.object;
    check_uid("metadata.uid", &request["metadata"]["uid"], &account)?;
    let spec = &mut request["spec"];
    if spec["attestations"].as_object().is_some_and(|it| !it.is_empty()) {
        return Err(invalid(call, "spec.attestations", "attestations are not supported"));
    }
    let now = call.state.now();
    let life = life(call, spec)?;
    let bound = bound(call, spec)?;
    let mut audiences = audiences(spec);
    if audiences.is_empty() {
        audiences.push(AUDIENCE.to_owned());
    }
    let expires = Some(now + life);
    let grant = Grant { account: &account, bound: bound.as_ref(), audiences: &audiences, expires };
    let token = tokens.issue(&grant, now);
    spec["audiences"] = audiences.into();
    spec["expirationSeconds"] = life.as_secs().into();
    object::set_meta(&mut request, "uid", object::meta(&account, "uid"));
    object::set_meta(&mut request, "creationTimestamp", object::time(now));
    request["status"] = json!({"token": token, "expirationTimestamp": expires.map(object::time)});
    Ok(response::json(201, &request, call.options.pretty))
}

/// Decodes the body, and checks its types and its name.
fn read_request(call: &mut Call) -> Result<Value, Failure> {
    let mut request = input::plain(call)?;
    if !request.is_object() || request.get("kind").is_some_and(|it| it != REQUEST.kind) {
        return Err(Failure::bad_request("the body is not a TokenRequest"));
    }
    request["apiVersion"] = REQUEST.api_version.into();
    request["kind"] = REQUEST.kind.into();
    let ty = builtin().kind(REQUEST.api_version, REQUEST.kind).expect("a built-in kind");
    let unknown = intake::intake(REQUEST, ty, &mut request)?;
    match call.options.field_validation {
        FieldValidation::Strict if !unknown.is_empty() => {
            return Err(intake::strict(REQUEST, &unknown));
        }
        FieldValidation::Warn => call.warnings.extend(unknown),
        FieldValidation::Strict | FieldValidation::Ignore => {}
    }
    meta::check_identity(call, &mut request, Some(call.name()))?;
    Ok(request)
}

fn life(call: &Call, spec: &Value) -> Result<SignedDuration, Failure> {
    let seconds = spec["expirationSeconds"].as_i64().unwrap_or(DEFAULT_SECONDS);
    if !(MIN_SECONDS..=MAX_SECONDS).contains(&seconds) {
        let why = format!("{seconds}: must be between 10 minutes and 2^32 seconds");
        return Err(invalid(call, "spec.expirationSeconds", &why));
    }
    Ok(SignedDuration::from_secs(seconds))
}

/// Reads the object of `boundObjectRef`.
fn bound(call: &Call, spec: &Value) -> Result<Option<Value>, Failure> {
    const FIELD: &str = "spec.boundObjectRef";
    let reference = &spec["boundObjectRef"];
    if reference.is_null() {
        return Ok(None);
    }
    let text = |field: &str| reference[field].as_str().unwrap_or_default();
    let kind = text("kind");
    let name = text("name");
    if !BOUND_KINDS.contains(&kind) || text("apiVersion").contains('/') {
        let kinds = BOUND_KINDS.join(", ");
        let message = format!("{FIELD}: a token cannot be bound to {kind:?}, only to: {kinds}");
        return Err(Failure::bad_request(message));
    }
    let namespace = call.namespace().unwrap_or_default();
    let Some(object) = accounts::stored(&*call.state.store, kind, namespace, name) else {
        let message = format!("{FIELD}: this server stores no {kind} {name:?}");
        return Err(Failure::new(404, "NotFound", message));
    };
    check_uid(&format!("{FIELD}.uid"), &reference["uid"], &object)?;
    let account = object["spec"]["serviceAccountName"].as_str().unwrap_or("default");
    if kind == "Pod" && account != call.name() {
        let message = format!("{FIELD}: Pod {name:?} uses another ServiceAccount, {account:?}");
        return Err(Failure::bad_request(message));
    }
    Ok(Some(object))
}

fn check_uid(field: &str, given: &Value, object: &Value) -> Result<(), Failure> {
    if given.as_str().is_none_or(|it| it.is_empty() || it == object::meta(object, "uid")) {
        return Ok(());
    }
    let name = object::meta(object, "name");
    Err(Failure::conflict(format!("{field}: {given} is not the uid of {name:?}")))
}

fn invalid(call: &Call, field: &str, why: &str) -> Failure {
    let message = format!("Invalid value: {why}");
    let cause = Cause::invalid(field, message);
    Failure::invalid(GROUP, REQUEST.kind, call.name(), vec![cause])
}

fn audiences(spec: &Value) -> Vec<String> {
    let listed = spec["audiences"].as_array().into_iter().flatten();
    listed.filter_map(Value::as_str).map(str::to_owned).collect()
}

pub(super) async fn review(call: &mut Call) -> Result<Response<Body>, Failure> {
    let mut review = meta::read_object(call)?;
    meta::normalize(call, &mut review)?;
    let token = review["spec"]["token"].as_str().filter(|it| !it.is_empty());
    let token = token.ok_or_else(|| Failure::bad_request("spec.token: Required value"))?;
    let reviewed = match call.state.authenticators.get() {
        Some(it) => it.review(token, &audiences(&review["spec"])).await,
        None => Err("this server accepts no tokens".into()),
    };
    review["status"] = match reviewed {
        Ok((user, audiences)) => {
            json!({"authenticated": true, "user": reviews::user_info(&user), "audiences": audiences})
        }
        Err(error) => json!({"user": {}, "error": error}),
    };
    Ok(response::json(201, &review, call.options.pretty))
}
