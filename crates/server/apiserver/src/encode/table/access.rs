//! Roles, bindings, webhooks and admission policies.

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    AGE, Printer,
    age::age,
    cells::{NONE, UNSET, or},
    integer, string, wide,
};

pub fn printer(kind: &str) -> Option<&'static Printer> {
    Some(match kind {
        "RoleBinding" | "ClusterRoleBinding" => &BINDING,
        "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration" => &WEBHOOKS,
        "ValidatingAdmissionPolicy" => &VALIDATING,
        "MutatingAdmissionPolicy" => &MUTATING,
        "ValidatingAdmissionPolicyBinding" | "MutatingAdmissionPolicyBinding" => &POLICY_BINDING,
        _ => return None,
    })
}

static BINDING: Printer = Printer {
    columns: &[string("Role"), AGE, wide("Users"), wide("Groups"), wide("ServiceAccounts")],
    cells: |object, now| {
        let role = &object["roleRef"];
        let of = |kind: &str, show: fn(&Value) -> String| -> Value {
            let subjects = items(object, "subjects").iter().filter(|it| it["kind"] == kind);
            subjects.map(show).collect::<Vec<_>>().join(", ").into()
        };
        let plain = |it: &Value| text(it, "name").to_owned();
        vec![
            format!("{}/{}", text(role, "kind"), text(role, "name")).into(),
            age(object, now),
            of("User", plain),
            of("Group", plain),
            of("ServiceAccount", |it| format!("{}/{}", text(it, "namespace"), text(it, "name"))),
        ]
    },
};

static WEBHOOKS: Printer = Printer {
    columns: &[integer("Webhooks"), AGE],
    cells: |object, now| vec![items(object, "webhooks").len().into(), age(object, now)],
};

fn parameters(spec: &Value) -> Value {
    let kind = &spec["paramKind"];
    if !kind.is_object() {
        return UNSET.into();
    }
    format!("{}/{}", text(kind, "apiVersion"), text(kind, "kind")).into()
}

static VALIDATING: Printer = Printer {
    columns: &[integer("Validations"), string("ParamKind"), AGE],
    cells: |object, now| {
        let spec = &object["spec"];
        let count = items(spec, "validations").len();
        vec![count.into(), parameters(spec), age(object, now)]
    },
};

static MUTATING: Printer = Printer {
    columns: &[integer("Mutations"), string("ParamKind"), AGE],
    cells: |object, now| {
        let spec = &object["spec"];
        let count = items(spec, "mutations").len();
        vec![count.into(), parameters(spec), age(object, now)]
    },
};

static POLICY_BINDING: Printer = Printer {
    columns: &[string("PolicyName"), string("ParamRef"), AGE],
    cells: |object, now| {
        let spec = &object["spec"];
        let parameter = &spec["paramRef"];
        let shown = match (text(parameter, "namespace"), text(parameter, "name")) {
            _ if !parameter.is_object() => UNSET.to_owned(),
            ("", name) => or(name, NONE).to_owned(),
            (namespace, name) => format!("{namespace}/{name}"),
        };
        vec![text(spec, "policyName").into(), shown.into(), age(object, now)]
    },
};
