//! Chooses the action for one object on one cluster. Pure.

use std::collections::BTreeSet;

use kogge_agent::{FIELD_MANAGER, link::Mode};
use kogge_model::{ObjectKey, object, well_known::NAMESPACE_NAME_LABEL};
use kogge_sync::{diff::changed_fields, fields::entries, strip::strip};
use serde_json::{Map, Value};

use super::tool::{self, ADOPTED, Tool, Unplaced};

pub struct Observed {
    /// An object with only its API version, kind, namespace and name.
    pub name: Value,
    pub live: Option<Value>,
    /// The manifest that the tool has applied, with defaults.
    pub sent: Option<Value>,
    pub wanted: Option<Wanted>,
}

/// kogge's work for the object.
pub struct Wanted {
    /// The manifest of the work, with defaults.
    pub manifest: Value,
    pub mode: Mode,
    /// Fields of `spec` that keep their value on the cluster.
    pub initial: Vec<String>,
    pub trial: Trial,
}

/// The dry run of the agent's apply.
pub enum Trial {
    Applied(Value),
    Failed(String),
    /// The agent applies nothing until a suspension ends.
    Suspended,
    /// The object is missing, or it has another owner.
    Skipped,
}

#[derive(Debug)]
pub struct Step {
    pub key: ObjectKey,
    pub name: Value,
    pub action: Action,
    pub risk: Option<String>,
    /// Whether the agent applies the object at once.
    pub is_awaited: bool,
    /// The present number on the cluster.
    pub replicas: Option<i64>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Action {
    /// kogge becomes the owner of these fields, given as `FieldsV1`. With `None` it inherits
    /// the tool's fields, and its next apply removes those that its work lacks.
    Take(Option<Value>),
    /// The hub's field manager replaces the tool's. An instance applies the object from now on.
    Succeed,
    /// The object loses the tool's marks and keeps running without an owner.
    Release,
    /// kogge owns the object already.
    Keep,
    Create,
    /// The object has another owner.
    Leave,
}

/// Returns `None` for an object that neither the tool owns nor kogge needs.
pub fn decide(tool: &Tool, seen: &Observed) -> Option<Step> {
    let (action, risk) = match (&seen.live, &seen.wanted) {
        (None, Some(Wanted { trial: Trial::Suspended, .. })) => (Action::Create, None),
        (None, Some(_)) => (Action::Create, Some("kogge would create it".to_owned())),
        (Some(live), Some(wanted)) if is_foreign(tool, live) => {
            let risk =
                || format!("it lacks {}'s label, but its policy would overwrite it", tool.name);
            (Action::Leave, (wanted.mode == Mode::Overwrite).then(risk))
        }
        (Some(live), Some(wanted)) => take(tool, live, seen.sent.as_ref(), wanted),
        (Some(live), None) if (tool.owns)(live) => release(tool, live)?,
        (_, None) => return None,
    };
    let number = |pointer| object::number(seen.live.as_ref()?, pointer);
    Some(Step {
        key: ObjectKey::of(&seen.name),
        name: seen.name.clone(),
        action,
        risk,
        is_awaited: matches!(seen.wanted, Some(Wanted { trial: Trial::Applied(_), .. })),
        replicas: number("/spec/replicas").or_else(|| number("/spec/parallelism")),
    })
}

fn take(
    tool: &Tool,
    live: &Value,
    sent: Option<&Value>,
    wanted: &Wanted,
) -> (Action, Option<String>) {
    let is_taken = !(tool.owns)(live) && own_fields(live).is_some();
    let (fields, risk) = match &wanted.trial {
        Trial::Applied(result) => {
            let changed =
                |a, b| changed_fields(&content(tool, a, wanted), &content(tool, b, wanted));
            let mut paths = BTreeSet::from_iter(changed(live, result));
            // The dry run removes no field, since the tool still owns it. The manifests show those.
            if let Some(sent) = sent.filter(|_| !is_taken) {
                paths.extend(changed(sent, &wanted.manifest));
            }
            (own_fields(result).filter(|_| paths.is_empty()).cloned(), describe(paths))
        }
        Trial::Failed(why) => (None, Some(format!("kogge cannot apply it: {why}"))),
        Trial::Suspended | Trial::Skipped => (None, None),
    };
    (if is_taken { Action::Keep } else { Action::Take(fields) }, risk)
}

fn release(tool: &Tool, live: &Value) -> Option<(Action, Option<String>)> {
    let risk = "kogge would not place it there; it keeps running, but gets no more changes";
    match (tool.unplaced)(live) {
        Unplaced::Foreign => None,
        Unplaced::NeededLater => Some((Action::Take(None), None)),
        Unplaced::Unneeded => Some((Action::Release, None)),
        Unplaced::Needed => Some((Action::Release, Some(risk.to_owned()))),
    }
}

pub fn describe(paths: BTreeSet<String>) -> Option<String> {
    let restarts = paths.iter().any(|it| it.starts_with("spec.template"));
    let end = if restarts { "; its pods would restart" } else { "" };
    let paths = Vec::from_iter(paths).join(", ");
    (!paths.is_empty()).then(|| format!("kogge would change {paths}{end}"))
}

/// Whether the object belongs neither to the tool nor to kogge, and no earlier run released it.
pub fn is_foreign(tool: &Tool, live: &Value) -> bool {
    !(tool.owns)(live) && object::label(live, ADOPTED).is_none() && own_fields(live).is_none()
}

fn own_fields(object: &Value) -> Option<&Value> {
    entries(object)
        .find(|it| it.manager == FIELD_MANAGER && it.operation == "Apply")
        .map(|it| it.fields)
}

/// The part of an object that the takeover must not change.
fn content(tool: &Tool, object: &Value, wanted: &Wanted) -> Value {
    let is_mark =
        |it: &str| (tool.is_record)(it) || tool::is_kogges(it) || it == NAMESPACE_NAME_LABEL;
    let mut content = strip(tool::without(object.clone(), is_mark));
    if let Some(Value::Object(spec)) = content.get_mut("spec") {
        spec.retain(|name, _| !wanted.initial.contains(name));
    }
    // The labels that `strip` removes from the pods of a Job may have been the only ones.
    if let Some(Value::Object(metadata)) = content.pointer_mut("/spec/template/metadata") {
        metadata.retain(|_, it| !it.as_object().is_some_and(Map::is_empty));
    }
    content
}
