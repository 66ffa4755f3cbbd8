//! Refuses changes of a ControllerRevision whose `data` was not encoded as Go encodes it.
//!
//! Kubernetes stores that field as raw bytes, and a patch encodes them again. If the bytes then
//! differ, the immutable field seems to have changed, and no controller can adopt the revision.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
};

use kogge_apiserver::{
    Admission, AdmissionRequest, Operation,
    status::{Cause, Failure},
};
use kogge_model::{go_json, locks, object};
use serde_json::{Value, value::RawValue};

/// The uids of the revisions with other bytes. A restart of the simulator forgets them.
#[derive(Default)]
pub(crate) struct RawRevisions(Mutex<BTreeSet<String>>);

impl Admission for RawRevisions {
    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        if request.resource.group != "apps" || request.resource.plural != "controllerrevisions" {
            return Ok(Vec::new());
        }
        let mut uids = locks::lock(&self.0);
        let old = object::uid(&request.old);
        match request.operation {
            // The simulator's own controllers stand for programs in Go.
            Operation::Create if request.user.name == "system:kube-controller-manager" => {}
            Operation::Create if has_other_bytes(&request.body) => {
                uids.insert(object::uid(&request.object).to_owned());
            }
            Operation::Update if uids.contains(old) => {
                let field = "data".into();
                let message = "field is immutable".into();
                let cause = Cause { reason: "FieldValueInvalid", message, field };
                return Err(Failure::invalid(
                    "apps",
                    "ControllerRevision",
                    &request.name,
                    vec![cause],
                ));
            }
            Operation::Delete if !request.dry_run => {
                uids.remove(old);
            }
            _ => {}
        }
        Ok(Vec::new())
    }
}

/// A body in another format than JSON is converted by the API server, and so has Go's bytes.
fn has_other_bytes(body: &[u8]) -> bool {
    let fields = serde_json::from_slice::<BTreeMap<String, &RawValue>>(body);
    let Some(raw) = fields.ok().and_then(|mut it| it.remove("data")) else { return false };
    serde_json::from_str::<Value>(raw.get()).is_ok_and(|it| go_json::encode(&it) != raw.get())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_and_the_order_of_keys_count() {
        let differs = |data: &str| has_other_bytes(format!("{{\"data\": {data}}}").as_bytes());
        assert!(!differs("{\"a\":\"\\u0026\",\"b\":1}"));
        assert!(differs(r#"{"a":"&","b":1}"#));
        assert!(differs(r#"{"b":1,"a":2}"#));
    }
}
