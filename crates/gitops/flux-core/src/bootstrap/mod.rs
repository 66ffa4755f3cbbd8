//! Gives a root the settings that `flux bootstrap` has put into Git.
//!
//! A *root* is the instance of a parent whose directory defines that Kustomization or its source. The
//! hub's objects take the place of both, so their settings take this way:
//! 1. The root reads them before it applies anything (`found`, `flux-kustomizations/root`), and records them.
//! 2. Its parent, the only writer of its spec, merges them into that spec (`settings`).
//! 3. If Git names another branch, the root and its results read a `variant` of the hub's source, which
//!    the controller of variants keeps up to date.

mod found;
mod settings;
mod variant;

pub use kogge_api::flux::BOOTSTRAP_HELD;
use kogge_api::{
    flux::{BOOTSTRAP_FOUND, INSTANCE_OF, Instance},
    hub_annotations,
    kind::KUSTOMIZATION,
};
use kogge_model::object;
use serde_json::Value;

pub use self::{
    found::{Found, own_keys},
    settings::{Settings, Taken, as_written},
    variant::Variant,
};

/// With a cluster's name, the annotation of a parent that ends the hold of that cluster. Two commands
/// that each shorten the list would undo each other.
pub const CONFIRMED: &str = "bootstrap-confirmed.kogge.dev/";

/// The annotations with [`Settings`], [`Taken`] and [`Variant`], as JSON.
pub const FOUND: &str = BOOTSTRAP_FOUND;
pub const TAKEN: &str = hub_annotations::BOOTSTRAP_TAKEN;
pub const VARIANT: &str = hub_annotations::SOURCE_VARIANT;

/// Whether an object is an instance whose directory may make it a root.
pub fn may_be_root(object: &Value) -> bool {
    object["kind"] == KUSTOMIZATION.name
        && object["spec"]["application"].is_null()
        && Instance::of(object).is_some()
        && object::annotation(object, INSTANCE_OF).is_some()
}
