//! The sync options of an Application, and those in the annotation of an object.

use std::collections::BTreeMap;

use kogge_api::argo::ApplicationSpec;
use kogge_model::object;
use kogge_sync::marks::ARGO_OPTIONS;
use serde_json::Value;

const SWITCH: &[&str] = &["true", "false"];
const GUARD: &[&str] = &["true", "false", "confirm"];

/// The options that an object can have too, with their values.
const OF_OBJECTS: [(&str, &[&str]); 9] = [
    ("ClientSideApplyMigration", &["true"]),
    ("Delete", GUARD),
    ("Force", SWITCH),
    ("Prune", GUARD),
    ("PruneLast", SWITCH),
    ("Replace", SWITCH),
    ("ServerSideApply", SWITCH),
    ("SkipDryRunOnMissingResource", SWITCH),
    ("Validate", SWITCH),
];

/// The options that have an effect only on an Application.
const OF_APPLICATIONS: [(&str, &[&str]); 5] = [
    ("ApplyOutOfSyncOnly", SWITCH),
    ("CreateNamespace", SWITCH),
    ("FailOnSharedResource", SWITCH),
    ("PrunePropagationPolicy", &["foreground", "background", "orphan"]),
    ("RespectIgnoreDifferences", SWITCH),
];

/// Values by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options(BTreeMap<String, String>);

impl Options {
    pub(super) fn of_application(written: &[String]) -> Result<Self, String> {
        written.iter().map(|it| parse(it)).collect::<Result<_, _>>().map(Self)
    }

    /// The options of an Application, without those that are not supported.
    pub fn known_of(spec: &ApplicationSpec) -> Self {
        let written = object::items(&spec.sync_policy, "/syncOptions").iter();
        Self(written.filter_map(|it| parse(it.as_str()?).ok()).collect())
    }

    /// Finds an unknown option in the annotation of an object.
    pub(super) fn check(object: &Value) -> Result<(), String> {
        let checked = listed(object, ARGO_OPTIONS).try_for_each(|it| parse(it).map(drop));
        checked.map_err(|why| format!("annotation {ARGO_OPTIONS}: {why}"))
    }

    /// The options of an object. Its annotation wins over the Application.
    #[must_use]
    pub fn of_object(&self, object: &Value) -> Self {
        let own = listed(object, ARGO_OPTIONS).filter_map(|it| parse(it).ok());
        let own = own.filter(|(name, _)| OF_OBJECTS.iter().any(|(known, _)| known == name));
        Self(self.0.clone().into_iter().chain(own).collect())
    }

    pub fn is_on(&self, name: &str) -> bool {
        self.has(name, "true")
    }

    pub fn has(&self, name: &str, value: &str) -> bool {
        self.0.get(name).is_some_and(|it| it == value)
    }

    /// The `propagationPolicy` of a prune.
    pub fn propagation(&self) -> Option<&'static str> {
        Some(match self.0.get("PrunePropagationPolicy")?.as_str() {
            "foreground" => "Foreground",
            "orphan" => "Orphan",
            _ => "Background",
        })
    }
}

/// Whether a live object that Git lacks leaves its Application in sync.
pub fn is_ignored_extra(live: &Value) -> bool {
    listed(live, "argocd.argoproj.io/compare-options").any(|it| it == "IgnoreExtraneous")
}

/// The entries of an annotation that is a list with commas.
pub(super) fn listed<'a>(
    object: &'a Value,
    annotation: &str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let text = object::annotation(object, annotation).unwrap_or_default();
    text.split(',').map(str::trim).filter(|it| !it.is_empty())
}

fn parse(option: &str) -> Result<(String, String), String> {
    let (name, value) = option.split_once('=').unwrap_or((option, ""));
    let known = OF_OBJECTS.iter().chain(&OF_APPLICATIONS).find(|(known, _)| *known == name);
    match known {
        Some((_, values)) if values.contains(&value) => Ok((name.to_owned(), value.to_owned())),
        Some((_, values)) => {
            Err(format!("{option} is not supported; set {name} to {}", values.join(" or ")))
        }
        None => Err(format!("{option} is not supported; remove it")),
    }
}
