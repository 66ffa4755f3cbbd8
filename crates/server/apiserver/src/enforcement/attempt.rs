//! One write as configurations see it: their rules, selectors and conditions, and their variables.

use std::sync::{Arc, Mutex};

use kogge_cel::kubernetes::{Authorizer, Programs, Question, Scope};
use kogge_model::{
    Selector,
    json::{items, text},
    labels_of, locks,
};
use serde_json::{Value, json};

use crate::{
    admission::{GROUP, Operation, Scrutiny, configured::Configured},
    authz,
    call::Call,
    object,
    registry::Resource,
    request::RequestInfo,
    user::User,
};

pub(crate) struct Attempt<'a> {
    pub call: &'a Call,
    pub configured: Arc<Configured>,
    operation: Operation,
    /// Null for a creation. For the subresource `scale`, all objects are Scales.
    old: Value,
    /// Null for an object without a namespace.
    pub namespace: Value,
    pub notices: Mutex<Notices>,
}

#[derive(Default)]
pub(crate) struct Notices {
    pub warnings: Vec<String>,
    /// For the audit log.
    pub annotations: Vec<(String, String)>,
}

/// A write in the version that a rule has named.
pub(super) struct Matched {
    pub resource: Arc<Resource>,
    pub object: Value,
    pub old: Value,
    /// An AdmissionRequest, without its uid and its objects.
    pub request: Value,
}

impl<'a> Attempt<'a> {
    /// `None` if no configuration can apply. `old` returns the stored object.
    pub fn new(call: &'a Call, operation: Operation, old: impl FnOnce() -> Value) -> Option<Self> {
        let configured = locks::read(&call.state.configured).clone();
        if configured.is_empty() || call.resource.group == GROUP || call.scrutiny == Scrutiny::Own {
            return None;
        }
        let namespace = call.stored_namespace();
        let namespace =
            namespace.map_or(Value::Null, |it| object::parse(&it.value, it.modified, "v1"));
        Some(Self { call, configured, operation, old: old(), namespace, notices: Mutex::default() })
    }

    pub(super) fn warn(&self, warning: String) {
        locks::lock(&self.notices).warnings.push(warning);
    }

    pub(super) fn annotate(&self, key: String, value: String) {
        locks::lock(&self.notices).annotations.push((key, value));
    }

    /// Nothing that a fork stores is real.
    pub(super) fn is_dry_run(&self) -> bool {
        self.call.options.dry_run || self.call.state.is_fork
    }

    /// An eviction arrives as the deletion of its pod.
    fn subresource(&self) -> &str {
        if self.operation == Operation::Delete { "" } else { &self.call.info.subresource }
    }

    fn is_namespace(&self) -> bool {
        self.call.resource.is("", "namespaces")
    }

    /// Whether the two selectors of a webhook, a policy or a binding select the write.
    pub(super) fn is_selected(&self, holder: &Value, object: &Value) -> bool {
        let selects = |field: &str, subject: &Value| {
            let labels = labels_of(&subject["metadata"]["labels"]);
            // An unreadable selector selects everything, so that no write escapes.
            !subject.is_null()
                && (holder[field].is_null()
                    || Selector::from_value(&holder[field]).map_or(true, |it| it.matches(&labels)))
        };
        let own = if object.is_null() { &self.old } else { object };
        let namespace = if self.is_namespace() { own } else { &self.namespace };
        (namespace.is_null() || selects("namespaceSelector", namespace))
            && (selects("objectSelector", object) || selects("objectSelector", &self.old))
    }

    /// The version of the resource that one of the rules in `holder[field]` names.
    pub(super) fn ruled(
        &self,
        holder: &Value,
        field: &str,
        object: &Value,
    ) -> Option<Arc<Resource>> {
        let own = &self.call.resource;
        let registry = self.call.state.registry();
        let converts = holder["matchPolicy"] != "Exact";
        let others = registry.iter().filter(|it| converts && it.is(&own.group, &own.plural));
        let is_ruled = |it: &&Arc<Resource>| {
            items(&holder[field]).iter().any(|rule| self.fits(rule, it, self.name(object)))
        };
        [own].into_iter().chain(others).find(is_ruled).cloned()
    }

    /// The reason why the write cannot be shown in the version of a rule. Only a webhook could
    /// convert some kinds.
    pub(super) fn unconvertible(&self, ruled: &Resource) -> Option<String> {
        let own = &self.call.resource;
        (own.has_webhook && own.version != ruled.version).then(|| {
            format!(
                "its rule is for {}, and this server cannot convert {}; use apiVersion {0}",
                ruled.api_version(),
                own.api_version()
            )
        })
    }

    fn fits(&self, rule: &Value, resource: &Resource, name: &str) -> bool {
        let lists =
            |field: &str, word: &str| items(&rule[field]).iter().any(|it| it == "*" || it == word);
        let is_resource = |entry: &Value| {
            let (plural, part) = text(entry).split_once('/').unwrap_or((text(entry), ""));
            ["*", &resource.plural].contains(&plural) && ["*", self.subresource()].contains(&part)
        };
        let names = items(&rule["resourceNames"]);
        rule["scope"] != if resource.is_namespaced() { "Cluster" } else { "Namespaced" }
            && lists("operations", &self.verb().to_uppercase())
            && lists("apiGroups", &resource.group)
            && lists("apiVersions", &resource.version)
            && items(&rule["resources"]).iter().any(is_resource)
            && (names.is_empty() || names.iter().any(|it| it == name))
    }

    fn verb(&self) -> String {
        format!("{:?}", self.operation)
    }

    pub(super) fn name<'o>(&'o self, object: &'o Value) -> &'o str {
        self.call.info.name.as_deref().unwrap_or_else(|| object::meta(object, "name"))
    }

    pub(super) fn matched(&self, resource: Arc<Resource>, object: &Value) -> Matched {
        let Call { resource: own, user, options, .. } = self.call;
        let named = |it: &Resource| json!({"group": it.group, "version": it.version, "resource": it.plural});
        let kind = |version: &Resource| match self.subresource() {
            "scale" => json!({"group": "autoscaling", "version": "v1", "kind": "Scale"}),
            _ => json!({"group": version.group, "version": version.version, "kind": version.kind}),
        };
        let name = self.name(object);
        let mut request = json!({
            "kind": kind(&resource), "resource": named(&resource), "subResource": self.subresource(),
            "requestKind": kind(own), "requestResource": named(own), "requestSubResource": self.subresource(),
            "name": name, "namespace": if self.is_namespace() { Some(name) } else { self.call.namespace() },
            "operation": self.verb().to_uppercase(), "dryRun": self.is_dry_run(),
            "userInfo": {"username": user.name, "uid": user.uid, "groups": user.groups, "extra": user.extra},
            "options": {"apiVersion": "meta.k8s.io/v1", "kind": self.verb() + "Options",
                "fieldManager": options.field_manager, "dryRun": self.is_dry_run().then_some(["All"])},
        });
        omit_empty(&mut request["userInfo"]);
        omit_empty(&mut request["options"]);
        omit_empty(&mut request);
        let [object, old] = [object, &self.old].map(|it| self.converted(it, own, &resource));
        Matched { resource, object, old, request }
    }

    pub(super) fn converted(&self, object: &Value, from: &Resource, to: &Resource) -> Value {
        if from.version == to.version || object.is_null() || self.subresource() == "scale" {
            return object.clone();
        }
        let mut converted = to.read(&from.to_stored(object), 0);
        converted["metadata"]["resourceVersion"] = object["metadata"]["resourceVersion"].clone();
        omit_empty(&mut converted["metadata"]);
        converted
    }

    /// The variables that all expressions have.
    pub(super) fn scope<'v>(&self, matched: &'v Matched) -> Scope<'v> {
        let mut scope = Scope::default();
        for (name, value) in [
            ("object", &matched.object),
            ("oldObject", &matched.old),
            ("request", &matched.request),
        ] {
            scope.bind(name, value);
        }
        let state = self.call.state.clone();
        let user = self.call.user.clone();
        let answer = move |question: &Question| {
            let user = asking(question).unwrap_or_else(|| (*user).clone());
            let request = request_of(question);
            authz::check(&*state.authorizer, &user, &request).ok()?;
            Some(state.authorizer.authorize(&user, &request).reason)
        };
        let fields = [
            ("group", "/resource/group"),
            ("resource", "/resource/resource"),
            ("subresource", "/subResource"),
            ("namespace", "/namespace"),
            ("name", "/name"),
        ];
        let own = fields.map(|(name, path)| {
            (name.to_owned(), kogge_model::object::text(&matched.request, path).to_owned())
        });
        scope.bind_authorizer(&Authorizer(Arc::new(answer)), own.into());
        scope
    }
}

/// Evaluates `matchConditions`. One that is false outweighs the errors of others.
pub(super) fn conditions_hold(
    holder: &Value,
    programs: &Programs,
    scope: &mut Scope<'_>,
) -> Result<bool, String> {
    let mut result = Ok(true);
    for condition in items(&holder["matchConditions"]) {
        match holds(condition, programs, scope) {
            Ok(true) => {}
            Ok(false) => return Ok(false),
            failed => result = result.and(failed),
        }
    }
    result
}

/// Evaluates the field `expression`.
pub(super) fn holds(
    holder: &Value,
    programs: &Programs,
    scope: &mut Scope<'_>,
) -> Result<bool, String> {
    let source = text(&holder["expression"]);
    let result = programs.get(source).and_then(|it| scope.holds(&it));
    result.map_err(|fault| format!("expression '{source}' resulted in error: {fault}"))
}

fn omit_empty(object: &mut Value) {
    if let Value::Object(fields) = object {
        fields.retain(|_, it| !it.is_null() && it != "" && *it != json!({}) && *it != json!([]));
    }
}

/// The ServiceAccount that a question names.
fn asking(question: &Question) -> Option<User> {
    let account = question.get("serviceAccount")?;
    let groups = [
        "system:serviceaccounts".to_owned(),
        format!("system:serviceaccounts:{}", account.split(':').next()?),
    ];
    // As in Kubernetes, it lacks the group of authenticated users.
    Some(User {
        name: format!("system:serviceaccount:{account}"),
        groups: groups.into(),
        ..User::default()
    })
}

fn request_of(question: &Question) -> RequestInfo {
    let some = |name: &str| question.get(name).filter(|it| !it.is_empty()).cloned();
    let word = |name: &str| some(name).unwrap_or_default();
    RequestInfo {
        is_resource: !question.contains_key("path"),
        path: word("path"),
        verb: word("check"),
        group: word("group"),
        resource: word("resource"),
        subresource: word("subresource"),
        namespace: some("namespace"),
        name: some("name"),
        ..RequestInfo::default()
    }
}
