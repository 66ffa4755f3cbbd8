//! Orders the objects and the hooks of a render into the steps of a sync.

use std::collections::BTreeMap;

use kogge_api::flux::{SyncPart, SyncStep};
use kogge_model::{ObjectKey, object};
use kogge_sync::order;
use serde_json::Value;

use super::{
    hook::{Role, wave},
    options::Options,
};

/// The objects and the hooks of one wave, as positions in the render.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Step {
    pub at: SyncStep,
    pub objects: Vec<usize>,
    pub hooks: Vec<usize>,
}

/// The steps in their order. One of them is the prune. The error names an object that no sync can apply.
pub fn steps(render: &[&Value], options: &Options) -> Result<Vec<Step>, String> {
    let mut placed = Vec::new();
    for (index, object) in render.iter().enumerate() {
        let role = Role::of(object, options);
        check(object, &role).map_err(|why| format!("{}: {why}", ObjectKey::of(object)))?;
        let at = |part| SyncStep { part, wave: wave(object) };
        match role {
            Role::Object => placed.push(Placed { index, at: at(SyncPart::Sync), is_hook: false }),
            Role::Hook(parts) => {
                let hook = |part| Placed { index, at: at(part), is_hook: true };
                placed.extend(parts.into_iter().map(hook));
            }
        }
    }
    move_prerequisites(render, &mut placed);
    placed.sort_by(|a, b| order::compare(render[a.index], render[b.index]));
    let prune = SyncStep { part: SyncPart::Prune, wave: 0 };
    let mut steps = BTreeMap::from([(prune, Step { at: prune, ..Step::default() })]);
    for Placed { index, at, is_hook } in placed {
        let step = steps.entry(at).or_insert_with(|| Step { at, ..Step::default() });
        if is_hook { &mut step.hooks } else { &mut step.objects }.push(index);
    }
    Ok(steps.into_values().collect())
}

struct Placed {
    index: usize,
    at: SyncStep,
    is_hook: bool,
}

fn check(object: &Value, role: &Role) -> Result<(), String> {
    if *role == Role::Object && object::name(object).is_empty() {
        return Err("only a hook can have metadata.generateName; give it a name".to_owned());
    }
    Options::check(object)
}

/// Moves a Namespace, a CRD or a source to the first step that needs it.
fn move_prerequisites(render: &[&Value], placed: &mut [Placed]) {
    for at in 0..placed.len() {
        let object = render[placed[at].index];
        let key = ObjectKey::of(object);
        let is_source = key.group == "source.toolkit.fluxcd.io";
        if placed[at].is_hook || !(key.is_namespace() || key.is_definition() || is_source) {
            continue;
        }
        let needs_it = |other: &Value| {
            if key.is_namespace() {
                object::namespace(other) == key.name
            } else if is_source {
                other["spec"]["application"].is_object()
            } else {
                object["spec"]["group"] == object::group(other)
                    && object["spec"]["names"]["kind"] == other["kind"]
            }
        };
        let users = placed.iter().filter(|it| needs_it(render[it.index]));
        placed[at].at = users.map(|it| it.at).fold(placed[at].at, Ord::min);
    }
}

/// Whether the objects that are applied up to this step must be healthy before the next one.
///
/// As in Argo CD, the last wave is not awaited unless something follows it. A prune follows it at once,
/// since an old object may keep a new one from starting.
pub fn awaits_health(steps: &[Step], step: &Step, prunes_last: bool) -> bool {
    let next = steps.iter().find(|it| it.at > step.at).map(|it| it.at.part);
    match step.at.part {
        SyncPart::Prune => next == Some(SyncPart::PostSync),
        _ => !step.objects.is_empty() && (next != Some(SyncPart::Prune) || prunes_last),
    }
}

/// Names a step in messages, such as `PreSync wave -1`.
pub fn step_name(at: SyncStep) -> String {
    match at.part {
        SyncPart::Sync => format!("wave {}", at.wave),
        SyncPart::Prune => "the last wave".to_owned(),
        part if at.wave == 0 => format!("{part:?}"),
        part => format!("{part:?} wave {}", at.wave),
    }
}
