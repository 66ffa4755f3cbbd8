//! Kubernetes events, as `kubectl describe` shows them.

use jiff::Timestamp;
use kogge_model::object;
use serde_json::{Value, json};

use crate::time::seconds;

/// An event about an object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event<'a> {
    /// Needs apiVersion, kind, name, namespace and uid.
    pub object: &'a Value,
    /// `Normal` or `Warning`.
    pub kind: &'a str,
    pub reason: &'a str,
    pub message: &'a str,
    /// The name of the component that reports the event.
    pub component: &'a str,
}

impl Event<'_> {
    /// Returns the event as a Kubernetes object.
    pub fn to_value(self, now: Timestamp) -> Value {
        let object = self.object;
        let time = seconds(now);
        let name = object::name(object);
        let namespace = object::namespace(object);
        json!({
            "apiVersion": "v1", "kind": "Event",
            "metadata": {"name": format!("{name}.{:x}", now.as_nanosecond()),
                "namespace": namespace},
            "involvedObject": {"apiVersion": object["apiVersion"], "kind": object["kind"],
                "name": name, "namespace": namespace, "uid": object::uid(object)},
            "type": self.kind, "reason": self.reason, "message": self.message, "count": 1,
            "source": {"component": self.component}, "reportingComponent": self.component,
            "reportingInstance": "", "firstTimestamp": time, "lastTimestamp": time,
        })
    }
}
