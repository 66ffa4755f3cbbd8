//! Keeps a restored parent of instances from running for the fleet.
//!
//! A restore drops the status, and may leave out the policy that asked for instances. The hub would
//! then install the add-on as templates. So the parent gets the annotation that forbids that.

use std::borrow::Cow;

use kogge_api::{condition, flux::INSTANCES};
use kogge_model::object::{self, annotation};
use serde_json::Value;

use crate::json::{remove, set};

fn is_parent(object: &Value) -> bool {
    object::group(object).ends_with(".fluxcd.io") && object::is_true(object, condition::INSTANCES)
}

/// Call it while the object has its status.
pub(super) fn mark(object: &mut Value) {
    if is_parent(object) {
        set(object, &["metadata", "annotations", INSTANCES], "true");
    }
}

/// Returns the object to compare with `live`. A parent that exists needs no annotation.
pub(super) fn for_live<'a>(prepared: &'a Value, live: &Value) -> Cow<'a, Value> {
    let mut object = Cow::Borrowed(prepared);
    if is_parent(live) && annotation(live, INSTANCES).is_none() {
        remove(object.to_mut(), "/metadata/annotations", &[INSTANCES]);
    }
    object
}
