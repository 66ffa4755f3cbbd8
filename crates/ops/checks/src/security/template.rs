//! The pod of a workload, and strategic merge patches for it.

use kogge_model::{
    json::{items, text},
    object::pod_template_path,
};
use serde_json::{Map, Value, json};

use crate::object::Object;

/// A pod, or the pod template of a workload.
#[derive(Clone, Copy)]
pub struct Template<'a> {
    pub metadata: &'a Value,
    pub spec: &'a Value,
    /// The keys that lead from the object to the template.
    path: &'static [&'static str],
}

#[derive(Clone, Copy)]
pub struct Container<'a> {
    pub name: &'a str,
    pub value: &'a Value,
    /// The field of the pod's spec that lists the container.
    pub list: &'static str,
}

/// The pod or one of its containers. Both have a `securityContext`.
#[derive(Clone, Copy)]
pub enum Part<'a> {
    Pod(&'a Value),
    Container(Container<'a>),
}

impl<'a> Template<'a> {
    /// Returns `None` if objects of this kind have no pod.
    pub fn of(object: &'a Object) -> Option<Self> {
        let path = pod_template_path(object.group(), object.kind())?;
        let pod = object.pod_template()?;
        pod["spec"].is_object().then(|| Self {
            metadata: &pod["metadata"],
            spec: &pod["spec"],
            path,
        })
    }

    /// All containers, including init containers and ephemeral containers.
    pub fn containers(self) -> impl Iterator<Item = Container<'a>> {
        ["initContainers", "containers", "ephemeralContainers"].into_iter().flat_map(move |list| {
            items(&self.spec[list]).iter().map(move |value| Container {
                name: text(&value["name"]),
                value,
                list,
            })
        })
    }

    pub fn pod(self) -> Part<'a> {
        Part::Pod(self.spec)
    }

    pub fn container_parts(self) -> impl Iterator<Item = Part<'a>> {
        self.containers().map(Part::Container)
    }

    /// The pod, and then its containers.
    pub fn parts(self) -> impl Iterator<Item = Part<'a>> {
        std::iter::once(self.pod()).chain(self.container_parts())
    }

    pub fn is_windows(self) -> bool {
        self.spec["os"]["name"] == "windows"
    }

    /// The template's path in its object, with a dot before each key. It is empty for a pod.
    pub fn json_path(self) -> String {
        self.path.iter().fold(String::new(), |path, key| path + "." + key)
    }

    /// Joins patches of the template into one patch of its object.
    pub fn patch(self, patches: impl IntoIterator<Item = Value>) -> Value {
        let mut all = json!({});
        for patch in patches {
            merge(&mut all, patch);
        }
        self.keep_order(&mut all);
        nested(self.path.iter().copied(), all)
    }

    /// A strategic merge may move the items that a patch names. Init containers run in their
    /// order, so a patch of some of them names all.
    fn keep_order(self, patch: &mut Value) {
        for list in ["initContainers", "containers"] {
            let Some(Value::Array(patched)) = patch.pointer_mut(&format!("/spec/{list}")) else {
                continue;
            };
            let ordered = items(&self.spec[list]).iter().map(|container| {
                let found = patched.iter().find(|it| it["name"] == container["name"]);
                found.cloned().unwrap_or_else(|| json!({"name": container["name"]}))
            });
            *patched = ordered.collect();
        }
    }
}

impl<'a> Part<'a> {
    /// The value of a field with a dotted path, or null.
    pub fn get(self, field: &str) -> &'a Value {
        let start = match self {
            Self::Pod(spec) => spec,
            Self::Container(container) => container.value,
        };
        field.split('.').fold(start, |value, key| &value[key])
    }

    /// A patch of the template that sets the field. Null removes it. Ephemeral containers cannot
    /// be changed, so they have no patch.
    pub fn set(self, field: &str, value: Value) -> Option<Value> {
        let mut change = nested(field.split('.'), value);
        match self {
            Self::Pod(_) => Some(json!({"spec": change})),
            Self::Container(Container { list: "ephemeralContainers", .. }) => None,
            Self::Container(Container { name, list, .. }) => {
                change["name"] = name.into();
                Some(json!({"spec": {list: [change]}}))
            }
        }
    }
}

impl std::fmt::Display for Part<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self::Container(Container { name, list, .. }) = self else {
            return out.write_str("the pod");
        };
        match *list {
            "initContainers" => write!(out, "init container {name}"),
            "ephemeralContainers" => write!(out, "ephemeral container {name}"),
            _ => write!(out, "container {name}"),
        }
    }
}

fn nested<'k>(keys: impl DoubleEndedIterator<Item = &'k str>, value: Value) -> Value {
    keys.rfold(value, |inner, key| Value::Object(Map::from_iter([(key.to_owned(), inner)])))
}

/// Merges maps by key, and lists of containers by name. Other values are replaced.
fn merge(into: &mut Value, patch: Value) {
    let (Some(into), Value::Object(patch)) = (into.as_object_mut(), patch) else { return };
    for (key, value) in patch {
        let by_name = key == "containers" || key == "initContainers";
        match (into.get_mut(&key), value) {
            (Some(old @ Value::Object(_)), new @ Value::Object(_)) => merge(old, new),
            (Some(Value::Array(old)), Value::Array(new)) if by_name => {
                for container in new {
                    match old.iter_mut().find(|it| it["name"] == container["name"]) {
                        Some(same) => merge(same, container),
                        None => old.push(container),
                    }
                }
            }
            (_, new) => drop(into.insert(key, new)),
        }
    }
}
