//! `metadata.managedFields`: the field managers, their fields and timestamps.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::LazyLock,
};

use jiff::Timestamp;
use kogge_model::json::text;
use serde_json::{Map, Value, json};

use super::set::Set;

/// The context of a write: manager, version, time and subresource.
#[derive(Clone, Copy, Debug)]
pub struct Write<'a> {
    /// The `fieldManager` of the request, or the start of its user agent.
    pub manager: &'a str,
    /// The API version in the request, such as `apps/v1`.
    pub api_version: &'a str,
    pub now: Timestamp,
    /// `""` for the main resource.
    pub subresource: &'a str,
    /// Whether the kind has a status subresource.
    pub has_status: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Apply,
    Update,
}

/// The identity of an entry of `managedFields`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    pub operation: Operation,
    pub name: String,
    pub subresource: String,
    /// Empty for `Apply`, since an applier keeps its entry when it uses another version.
    pub version: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owned {
    pub api_version: String,
    /// RFC 3339 with seconds, as on the wire.
    pub time: Option<String>,
    pub set: Set,
}

/// All owners of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Owners(pub BTreeMap<Owner, Owned>);

impl Write<'_> {
    pub fn owner(&self, operation: Operation) -> Owner {
        let version = match operation {
            Operation::Apply => "",
            Operation::Update => self.api_version,
        };
        Owner {
            operation,
            name: self.manager.into(),
            subresource: self.subresource.into(),
            version: version.into(),
        }
    }

    pub fn time(&self) -> String {
        format!("{:.0}", self.now)
    }

    /// The fields that a write through this subresource cannot change.
    pub(crate) fn read_only(&self) -> &'static Set {
        const OWNERS: &[&str] = &["metadata", "managedFields"];
        static ALWAYS: LazyLock<Set> = LazyLock::new(|| Set::of_fields(&[OWNERS]));
        static STATUS: LazyLock<Set> = LazyLock::new(|| Set::of_fields(&[OWNERS, &["status"]]));
        static BUT_STATUS: LazyLock<Set> = LazyLock::new(|| {
            Set::of_fields(&[
                OWNERS,
                &["spec"],
                &["metadata", "labels"],
                &["metadata", "finalizers"],
                &["metadata", "ownerReferences"],
            ])
        });
        match self.subresource {
            "" if self.has_status => &STATUS,
            "status" | "approval" => &BUT_STATUS,
            _ => &ALWAYS,
        }
    }
}

/// Fields without an owner: identity, and metadata that the server maintains.
pub(crate) fn never_owned() -> &'static Set {
    static NEVER: LazyLock<Set> = LazyLock::new(|| {
        Set::of_fields(&[
            &["apiVersion"],
            &["kind"],
            &["metadata"],
            &["metadata", "name"],
            &["metadata", "namespace"],
            &["metadata", "creationTimestamp"],
            &["metadata", "selfLink"],
            &["metadata", "uid"],
            &["metadata", "clusterName"],
            &["metadata", "generation"],
            &["metadata", "managedFields"],
            &["metadata", "resourceVersion"],
        ])
    });
    &NEVER
}

/// The format in conflict errors: `"kubectl" using apps/v1`.
impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.name)?;
        if !self.subresource.is_empty() {
            write!(f, " with subresource {:?}", self.subresource)?;
        }
        match self.operation {
            Operation::Apply => Ok(()),
            Operation::Update => write!(f, " using {}", self.version),
        }
    }
}

impl Owners {
    /// The owners in an object. Empty if its `managedFields` are missing or invalid.
    pub fn of(object: &Value) -> Self {
        Self::read(&object["metadata"]["managedFields"]).unwrap_or_default()
    }

    /// Parses `managedFields`. `None` if an entry is invalid.
    pub fn read(entries: &Value) -> Option<Self> {
        Self::read_some(entries.as_array()?)
    }

    pub(super) fn read_some<'a>(entries: impl IntoIterator<Item = &'a Value>) -> Option<Self> {
        let mut owners = BTreeMap::new();
        for entry in entries {
            let (owner, owned) = read_entry(entry)?;
            owners.insert(owner, owned);
        }
        Some(Self(owners))
    }

    /// Writes `metadata.managedFields` into `object`. Removes the field if there are no owners.
    pub fn write_to(&self, object: &mut Value) {
        self.write_beside(Vec::new(), object);
    }

    /// Like [`Owners::write_to`], with the unparsed `entries` of other owners.
    pub(super) fn write_beside(&self, mut entries: Vec<Value>, object: &mut Value) {
        let Some(meta) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
        entries.extend(self.0.iter().map(|(owner, owned)| entry(owner, owned)));
        if entries.is_empty() {
            meta.remove("managedFields");
            return;
        }
        entries.sort_by(|a, b| rank(a).cmp(&rank(b)));
        meta.insert("managedFields".into(), entries.into());
    }

    /// All owned fields.
    pub fn union(&self) -> Set {
        self.0.values().fold(Set::default(), |all, it| all.union(&it.set))
    }

    pub fn drop_empty(&mut self) {
        self.0.retain(|_, it| !it.set.is_empty());
    }

    /// Merges the oldest `Update` entries of a version until at most `max` remain.
    pub fn cap_updates(&mut self, max: usize) {
        let mut updates: Vec<(Option<String>, Owner)> = self
            .0
            .iter()
            .filter(|(owner, _)| owner.operation == Operation::Update)
            .map(|(owner, owned)| (owned.time.clone(), owner.clone()))
            .collect();
        updates.sort();
        let mut remaining = updates.len();
        let mut oldest: BTreeMap<String, Owner> = BTreeMap::new();
        let mut merged = BTreeSet::new();
        for (_, owner) in updates {
            if remaining <= max {
                break;
            }
            let bucket = Owner {
                name: "ancient-changes".into(),
                subresource: String::new(),
                ..owner.clone()
            };
            let Some(first) = oldest.get(&owner.version) else {
                oldest.insert(owner.version.clone(), owner);
                continue;
            };
            if merged.insert(bucket.clone())
                && !self.0.contains_key(&bucket)
                && let Some(owned) = self.0.remove(first)
            {
                self.0.insert(bucket.clone(), owned);
            }
            if owner == bucket {
                continue;
            }
            if let Some(newer) = self.0.remove(&owner)
                && let Some(owned) = self.0.get_mut(&bucket)
            {
                owned.set = owned.set.union(&newer.set);
                owned.time = newer.time;
                remaining -= 1;
            }
        }
    }
}

fn rank(entry: &Value) -> [&str; 5] {
    ["operation", "time", "manager", "apiVersion", "subresource"].map(|field| text(&entry[field]))
}

fn entry(owner: &Owner, owned: &Owned) -> Value {
    let operation = match owner.operation {
        Operation::Apply => "Apply",
        Operation::Update => "Update",
    };
    let mut entry = json!({
        "manager": owner.name,
        "operation": operation,
        "apiVersion": owned.api_version,
        "fieldsType": "FieldsV1",
    });
    entry["fieldsV1"] = owned.set.to_fields_v1();
    if let Some(time) = &owned.time {
        entry["time"] = time.as_str().into();
    }
    if !owner.subresource.is_empty() {
        entry["subresource"] = owner.subresource.as_str().into();
    }
    entry
}

fn read_entry(entry: &Value) -> Option<(Owner, Owned)> {
    let entry: &Map<String, Value> = entry.as_object()?;
    let text = |key: &str| match entry.get(key) {
        None | Some(Value::Null) => Some(String::new()),
        Some(Value::String(it)) => Some(it.clone()),
        Some(_) => None,
    };
    let api_version = text("apiVersion")?;
    let (operation, version) = match text("operation")?.as_str() {
        "Apply" => (Operation::Apply, String::new()),
        "Update" => (Operation::Update, api_version.clone()),
        _ => return None,
    };
    if text("fieldsType")? != "FieldsV1" {
        return None;
    }
    let time = match text("time")? {
        none if none.is_empty() => None,
        some => {
            let time: Timestamp = some.parse().ok()?;
            Some(format!("{time:.0}"))
        }
    };
    let set = match entry.get("fieldsV1") {
        None | Some(Value::Null) => Set::default(),
        Some(fields) => Set::from_fields_v1(fields)?,
    };
    let owner =
        Owner { operation, name: text("manager")?, subresource: text("subresource")?, version };
    Some((owner, Owned { api_version, time, set }))
}
