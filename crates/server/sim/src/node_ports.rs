//! Refuses a node port that is out of range or that another Service has, as a Kubernetes API server does.
//!
//! The hub does neither, since each of its clusters has its own range and its own Services.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use kogge_apiserver::{
    Admission, AdmissionRequest,
    status::{Cause, Failure},
};
use kogge_model::{ObjectKey, object};
use kogge_store::{RangeQuery, Store};
use serde_json::Value;

pub(crate) const NODE_PORTS: Range<i64> = 30_000..32_768;

/// The start of the keys of Services in the store.
const SERVICES: &str = "/core/services/";

pub(crate) struct NodePorts(pub Arc<dyn Store>);

impl Admission for NodePorts {
    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        let resource = &request.resource;
        if !resource.group.is_empty() || resource.plural != "services" {
            return Ok(Vec::new());
        }
        let own: BTreeSet<i64> = ports(&request.old).map(|it| it.number).collect();
        let Some(cause) = ports(&request.object)
            .filter(|it| !own.contains(&it.number))
            .find_map(|it| self.refusal(it, &request.object))
        else {
            return Ok(Vec::new());
        };
        Err(Failure::invalid("", "Service", object::name(&request.object), vec![cause]))
    }
}

struct Port {
    field: String,
    number: i64,
}

fn ports(service: &Value) -> impl Iterator<Item = Port> {
    let listed = object::items(service, "/spec/ports").iter().enumerate();
    let fields = listed.map(|(at, port)| (format!("spec.ports[{at}].nodePort"), &port["nodePort"]));
    let check = ("spec.healthCheckNodePort".to_owned(), &service["spec"]["healthCheckNodePort"]);
    fields.chain([check]).filter_map(|(field, number)| {
        Some(Port { field, number: number.as_i64().filter(|it| *it != 0)? })
    })
}

impl NodePorts {
    fn refusal(&self, Port { field, number }: Port, service: &Value) -> Option<Cause> {
        let why = if !NODE_PORTS.contains(&number) {
            let Range { start, end } = NODE_PORTS;
            format!(
                "provided port is not in the valid range. The range of valid ports is {start}-{}",
                end - 1
            )
        } else if self.is_taken(number, &ObjectKey::of(service)) {
            "provided port is already allocated".to_owned()
        } else {
            return None;
        };
        Some(Cause {
            reason: "FieldValueInvalid",
            message: format!("Invalid value: {number}: {why}"),
            field,
        })
    }

    fn is_taken(&self, number: i64, own: &ObjectKey) -> bool {
        let query = RangeQuery { prefix: SERVICES.into(), ..RangeQuery::default() };
        // Only a range at an older revision can fail.
        let entries = self.0.range(&query).unwrap_or_default().entries;
        let mut all =
            entries.iter().filter_map(|it| serde_json::from_slice::<Value>(&it.value).ok());
        all.any(|other| {
            ObjectKey::of(&other) != *own && ports(&other).any(|it| it.number == number)
        })
    }
}
