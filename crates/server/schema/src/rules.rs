//! Evaluates the rules in CEL of a custom kind (`x-kubernetes-validations`).
//!
//! A broken rule is only a warning while its value stays the same, unless it reads `oldSelf`. So is a
//! rule beyond the limits of the interpreter, which the clusters then check.

use kogge_cel::kubernetes::{Fault, Program, Programs, Scope, TOTAL_COST};
use kogge_model::json::{entries, items, strings, text};
use serde_json::Value;

use super::path::Path;
use crate::status::{Cause, known_reason};

pub(super) const RULES: &str = "x-kubernetes-validations";

/// After such a fault, a rule could meet a missing field or a value of any size.
const BLOCKING: [&str; 5] = [
    "FieldValueNotSupported",
    "FieldValueRequired",
    "FieldValueTooLong",
    "FieldValueTooMany",
    "FieldValueTypeInvalid",
];

pub fn has_any(schema: &Value) -> bool {
    let nested = ["items", "additionalProperties"].into_iter().filter_map(|it| schema.get(it));
    !items(&schema[RULES]).is_empty()
        || entries(&schema["properties"]).map(|(_, property)| property).chain(nested).any(has_any)
}

/// Returns the faults of an object, and warnings. `known` are its other faults.
pub fn validate(
    schema: &Value,
    programs: &Programs,
    object: &Value,
    old: Option<&Value>,
    known: &[Cause],
) -> (Vec<Cause>, Vec<String>) {
    if known.iter().any(|it| BLOCKING.contains(&it.reason)) {
        let why = "Invalid value: null: some validation rules were not checked because the object was invalid; \
                   correct the existing errors to complete validation";
        return (vec![Cause::invalid("<nil>", why)], Vec::new());
    }
    of_value(schema, programs, &visible(object), old.map(visible).as_ref())
}

/// Like [`validate`], for any value.
pub(super) fn of_value(
    schema: &Value,
    programs: &Programs,
    value: &Value,
    old: Option<&Value>,
) -> (Vec<Cause>, Vec<String>) {
    let mut walk = Walk { programs, cost: 0, causes: Vec::new(), warnings: Vec::new() };
    walk.value(Node { schema, value, old, is_unchanged: false }, &Path::Root);
    if walk.cost > TOTAL_COST {
        walk.warnings.push(
            "the rules of the CRD exceed the cost limit, so only clusters check the rest"
                .to_owned(),
        );
    }
    (walk.causes, walk.warnings)
}

/// Rules see only the name of an object, and none of its other metadata.
fn visible(object: &Value) -> Value {
    let names =
        entries(&object["metadata"]).filter(|(key, _)| *key == "name" || *key == "generateName");
    let fields = entries(object)
        .filter(|(key, _)| *key != "metadata")
        .map(|(key, value)| (key.clone(), value.clone()));
    let metadata = Value::Object(names.map(|(key, value)| (key.clone(), value.clone())).collect());
    Value::Object(fields.chain([("metadata".to_owned(), metadata)]).collect())
}

#[derive(Clone, Copy)]
struct Node<'a> {
    schema: &'a Value,
    value: &'a Value,
    /// The stored value at the same place, if that place can be identified.
    old: Option<&'a Value>,
    is_unchanged: bool,
}

struct Walk<'a> {
    programs: &'a Programs,
    cost: usize,
    causes: Vec<Cause>,
    warnings: Vec<String>,
}

impl Walk<'_> {
    fn value(&mut self, node: Node<'_>, path: &Path) {
        let Node { schema, value, .. } = node;
        if value.is_null() || !schema.is_object() || self.cost > TOTAL_COST {
            return;
        }
        let old = node.old.filter(|it| !it.is_null());
        let node = Node { old, is_unchanged: node.is_unchanged || old == Some(value), ..node };
        for rule in items(&schema[RULES]) {
            let checked =
                self.programs.get(text(&rule["rule"])).map_err(|it| Fault::Limit(it.to_string()));
            match checked.and_then(|it| self.rule(rule, &it, node, path)) {
                Ok(()) => {}
                Err(Fault::Limit(why)) => self.warnings.push(format!(
                    "{}: only clusters check the rule {:?}: {why}",
                    field(path),
                    title(rule)
                )),
                Err(Fault::Wrong(why)) => {
                    let message = format!(
                        "Invalid value: {}: {why} evaluating rule: {}",
                        schema["type"],
                        title(rule)
                    );
                    self.causes.push(Cause::invalid(field(path), message));
                }
            }
        }
        for (name, value) in entries(value) {
            let old = old.and_then(|it| it.get(name));
            match schema["properties"].get(name) {
                Some(schema) => self.value(Node { schema, value, old, ..node }, &path.field(name)),
                None => self.value(
                    Node { schema: &schema["additionalProperties"], value, old, ..node },
                    &path.key(name),
                ),
            }
        }
        let keys = strings(&schema["x-kubernetes-list-map-keys"]);
        let identity =
            |item: &Value| keys.iter().map(|it| item[it].to_string()).collect::<Vec<_>>();
        let before = old.filter(|_| !keys.is_empty()).map_or(&[][..], items);
        let before: std::collections::BTreeMap<_, _> =
            before.iter().map(|it| (identity(it), it)).collect();
        for (index, value) in items(value).iter().enumerate() {
            let old = before.get(&identity(value)).copied();
            self.value(Node { schema: &schema["items"], value, old, ..node }, &path.index(index));
        }
    }

    fn rule(
        &mut self,
        rule: &Value,
        program: &Program,
        node: Node<'_>,
        path: &Path,
    ) -> Result<(), Fault> {
        let is_transition = program.uses("oldSelf");
        let is_optional = rule["optionalOldSelf"] == true;
        if is_transition && !is_optional && node.old.is_none() {
            return Ok(());
        }
        let evaluate = |sorts, cost| {
            let mut scope = Scope::default();
            scope.cost = cost;
            scope.bind_typed("self", node.value, node.schema, sorts);
            match node.old {
                old if is_optional => scope.bind_optional("oldSelf", old, node.schema, sorts),
                Some(old) if is_transition || rule.get("messageExpression").is_some() => {
                    scope.bind_typed("oldSelf", old, node.schema, sorts);
                }
                _ => {}
            }
            (scope.holds(program), scope)
        };
        let (mut holds, mut scope) = evaluate(false, self.cost);
        // Kubernetes compares sets, and lists with keys, without their order. This interpreter cannot.
        if holds == Ok(false) && evaluate(true, scope.cost).0 == Ok(true) {
            holds = Ok(true);
        }
        let message = (holds == Ok(false))
            .then(|| scope.message(self.programs, text(&rule["messageExpression"])));
        self.cost = scope.cost;
        let is_tolerated = node.is_unchanged && !is_transition;
        match (message, holds) {
            (Some(message), _) if is_tolerated => {
                let cause = broken(rule, message, node.value, path);
                self.warnings.push(format!("{}: {}", cause.field, cause.message));
            }
            (Some(message), _) => self.causes.push(broken(rule, message, node.value, path)),
            // A stored object stays writable.
            (None, Err(fault)) if !node.is_unchanged => return Err(fault),
            (None, _) => {}
        }
        Ok(())
    }
}

fn field(path: &Path) -> String {
    if matches!(path, Path::Root) { "<nil>".to_owned() } else { path.to_string() }
}

fn title(rule: &Value) -> &str {
    text(rule.get("message").unwrap_or(&rule["rule"])).trim()
}

fn broken(rule: &Value, message: Option<String>, value: &Value, path: &Path) -> Cause {
    let prefix = if rule.get("message").is_some() { "" } else { "failed rule: " };
    let detail = message.unwrap_or_else(|| format!("{prefix}{}", title(rule)));
    let field = match rule["fieldPath"].as_str() {
        Some(below) => format!("{path}{}", below.replace("['", ".[").replace("']", "]"))
            .trim_start_matches('.')
            .to_owned(),
        None => field(path),
    };
    let shown =
        if value.is_object() || value.is_array() { String::new() } else { format!(": {value}") };
    let reason = rule["reason"].as_str().map_or("FieldValueInvalid", known_reason);
    let message = match reason {
        "FieldValueForbidden" => format!("Forbidden: {detail}"),
        "FieldValueRequired" => format!("Required value: {detail}"),
        "FieldValueDuplicate" => format!("Duplicate value{shown}"),
        _ => format!("Invalid value{shown}: {detail}"),
    };
    Cause::new(reason, field, message)
}
