//! `POST /kogge/v1/placement`: the clusters that a template would get. The route writes nothing.
//!
//! The body names the object. So the caller needs a right in some namespace before the body is
//! read, and the rights on that object afterwards.

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
    time::Duration,
};

use http::Response;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use kogge_admission::policy::checked_spec;
use kogge_apiserver::{
    Body, Resource, User,
    decode::{MAX_VALUES, check_values},
    schema::{
        Schema, builtin,
        intake::{Kind, intake},
        validate::validate,
    },
    serve::Incoming,
    status::Cause,
};
use kogge_controllers::placement::{observe_with, preview};
use kogge_engine::bindings;
use kogge_model::{ObjectKey, object};
use kogge_placement::Policy;
use kogge_state::{policies, templates};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    Routes,
    response::{Refusal, error, json_answer},
};

pub(super) const PATH: &str = "/kogge/v1/placement";

/// The limit of kube-apiserver.
pub(super) const LARGEST_BODY: usize = 3 << 20;
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

const POLICY: Kind =
    Kind { api_version: "policy.karmada.io/v1alpha1", kind: "PropagationPolicy", custom: true };

static POLICY_SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    let row = kogge_api::rows().into_iter().find(|it| it.kind == POLICY.kind);
    Schema::of_kind(&row.expect("the hub serves policies").schema)
});

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Input {
    template: Value,
    policy: Option<Value>,
    /// Explains the stored object that `template` names. That needs only the right to read its binding.
    #[serde(default)]
    stored: bool,
}

impl Routes {
    pub(super) fn may_preview(&self, user: &User) -> Result<(), Refusal> {
        let kinds = ["resourcebindings", "clusterresourcebindings"].map(|it| (bindings::GROUP, it));
        if self.may_get_any(user, &kinds) {
            return Ok(());
        }
        let message = format!("User {:?} cannot get resourcebindings in any namespace", user.name);
        Err(error(403, "Forbidden", &message))
    }

    pub(super) async fn preview_placement(
        &self,
        user: &User,
        body: Incoming,
    ) -> Result<Response<Body>, Refusal> {
        let Input { template, policy, stored } = read(body, LARGEST_BODY, MAX_VALUES).await?;
        let (key, resource) = self.identify(&template)?;
        let bindings =
            if key.namespace.is_empty() { "clusterresourcebindings" } else { "resourcebindings" };
        self.require(user, "get", bindings, &self.hub.cache.binding_key(&key))?;
        if stored {
            if policy.is_some() {
                return Err(invalid("policy", "must not be set together with stored"));
            }
            let template = self.hub.cache.stored_binding(&key).and(self.hub.cache.value(&key));
            let seen = observe_with(&self.hub, &self.policies, &self.reports, &key, template);
            return Ok(json_answer(&preview(&seen)));
        }
        self.authorize_preview(user, &key, &resource.plural, policy.is_some())?;
        let template = self.read_template(template, &key, &resource)?;
        let policies = match policy {
            Some(it) => self.policies.with(&self.read_policy(it, &key.namespace)?),
            None => self.policies.clone(),
        };
        let seen = observe_with(&self.hub, &policies, &self.reports, &key, Some(template));
        Ok(json_answer(&preview(&seen)))
    }

    fn identify(&self, template: &Value) -> Result<(ObjectKey, Arc<Resource>), Refusal> {
        let key = key_of("template", template)?;
        let api_version = object::text(template, "/apiVersion");
        let version = api_version.split_once('/').map_or(api_version, |(_, version)| version);
        let registry = self.positions.server.registry();
        let Some(resource) = registry.find_kind(&key.group, version, &key.kind) else {
            let why = format!("the hub serves no kind {} of {api_version}", key.kind);
            return Err(invalid("template.kind", &why));
        };
        if resource.is_namespaced() == key.namespace.is_empty() {
            let why = if key.namespace.is_empty() { "Required value" } else { "must be empty" };
            return Err(invalid("template.metadata.namespace", why));
        }
        if !templates::is_template(&self.hub.cache, &key) {
            return Err(invalid("template", &format!("{key} always stays on the hub")));
        }
        Ok((key, resource.clone()))
    }

    /// Allows users who may change the placement.
    fn authorize_preview(
        &self,
        user: &User,
        key: &ObjectKey,
        plural: &str,
        has_policy: bool,
    ) -> Result<(), Refusal> {
        let policies = if key.namespace.is_empty() {
            "clusterpropagationpolicies"
        } else {
            "propagationpolicies"
        };
        let any_policy = ObjectKey::new(policies::GROUP, "", &key.namespace, "");
        let creates_policies = self.require(user, "create", policies, &any_policy);
        if has_policy {
            return creates_policies;
        }
        creates_policies
            .or_else(|_| self.require(user, "patch", &format!("{plural}/scale"), key))
            .or_else(|_| self.require(user, "patch", plural, key))
    }

    /// Checks the fields that placement reads, and returns the template as the hub would store it.
    fn read_template(
        &self,
        mut template: Value,
        key: &ObjectKey,
        resource: &Resource,
    ) -> Result<Value, Refusal> {
        let kind = Kind { api_version: resource.api_version(), kind: &key.kind, custom: false };
        if let Some(schema) = builtin().kind(kind.api_version, kind.kind) {
            intake(kind, schema, &mut template).map_err(|it| invalid("template", &it.message))?;
            for field in ["replicas", "parallelism", "completions"] {
                if template["spec"][field].as_i64().is_some_and(i64::is_negative) {
                    return Err(invalid(&format!("template.spec.{field}"), "must not be negative"));
                }
            }
        }
        Option::<BTreeMap<String, String>>::deserialize(&template["metadata"]["labels"])
            .map_err(|it| invalid("template.metadata.labels", &it.to_string()))?;
        // A write keeps these fields. With another uid the template would lose its policy.
        if let Some(stored) = self.hub.cache.value(key) {
            template["apiVersion"] = stored["apiVersion"].clone();
            for field in ["uid", "creationTimestamp"] {
                template["metadata"][field] = stored["metadata"][field].clone();
            }
        }
        Ok(template)
    }

    /// Sets the defaults of a policy and checks its spec, as a write does.
    fn read_policy(&self, mut policy: Value, namespace: &str) -> Result<Policy, Refusal> {
        let key = key_of("policy", &policy)?;
        for (field, wanted) in [("apiVersion", POLICY.api_version), ("kind", POLICY.kind)] {
            if policy[field] != wanted {
                return Err(invalid(&format!("policy.{field}"), &format!("must be {wanted}")));
            }
        }
        if namespace.is_empty() {
            return Err(invalid("policy", "a PropagationPolicy selects only namespaced objects"));
        }
        if key.namespace != namespace {
            let why = format!("must be {namespace}, the namespace of the template");
            return Err(invalid("policy.metadata.namespace", &why));
        }
        let schema = POLICY_SCHEMA.root();
        let old = self.hub.cache.value(&key);
        intake(POLICY, schema, &mut policy).map_err(|it| invalid("policy", &it.message))?;
        let faults = validate(POLICY, schema, &policy, old.as_ref());
        if !faults.is_empty() {
            return Err(invalid_policy(&faults));
        }
        let spec = checked_spec(POLICY.kind, &policy, &old.unwrap_or_default());
        let spec = spec.map_err(|it| invalid_policy(&it))?;
        Ok(Policy { namespace: Some(key.namespace), name: key.name, spec })
    }
}

/// Reads a body of JSON with at most `limit` bytes and `values` values.
pub(super) async fn read<T: DeserializeOwned>(
    body: Incoming,
    limit: usize,
    values: usize,
) -> Result<T, Refusal> {
    let read = timeout(BODY_TIMEOUT, Limited::new(body, limit).collect()).await;
    let bytes = match read {
        Ok(Ok(it)) => it.to_bytes(),
        Ok(Err(it)) if it.is::<LengthLimitError>() => {
            let message = format!("the body has more than {limit} bytes");
            return Err(error(413, "RequestEntityTooLarge", &message));
        }
        Ok(Err(it)) => return Err(error(400, "BadRequest", &it.to_string())),
        Err(_) => return Err(error(408, "Timeout", "the body did not arrive in time")),
    };
    check_values("the body", &bytes, values)?;
    serde_json::from_slice(&bytes)
        .map_err(|it| error(400, "BadRequest", &format!("could not read the body: {it}")))
}

/// The key of the object in a field of the body.
fn key_of(field: &str, value: &Value) -> Result<ObjectKey, Refusal> {
    for path in ["/apiVersion", "/kind", "/metadata/name"] {
        if object::text(value, path).is_empty() {
            return Err(invalid(&format!("{field}{}", path.replace('/', ".")), "Required value"));
        }
    }
    Ok(ObjectKey::of(value))
}

fn invalid(field: &str, why: &str) -> Refusal {
    error(422, "Invalid", &format!("{field}: {why}"))
}

fn invalid_policy(faults: &[Cause]) -> Refusal {
    let all: Vec<_> =
        faults.iter().map(|it| format!("policy.{}: {}", it.field, it.message)).collect();
    error(422, "Invalid", &all.join("; "))
}
