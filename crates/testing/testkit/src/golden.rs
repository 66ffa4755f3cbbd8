//! Objects that were created on a real kube-apiserver 1.37.
//!
//! Each line of `testdata/created.jsonl` has the request (`in`) and the response as JSON (`out`)
//! and as protobuf (`pb`), without the fields that differ between runs.

use serde_json::Value;

pub struct Created {
    pub sent: Value,
    pub made: Value,
    pub protobuf: String,
}

pub fn created() -> Vec<Created> {
    let lines = include_str!("../testdata/created.jsonl").lines();
    let parse = |line: &str| {
        let mut record: Value = serde_json::from_str(line).expect("a line of JSON");
        Created {
            sent: record["in"].take(),
            made: record["out"].take(),
            protobuf: record["pb"].as_str().unwrap_or_default().to_owned(),
        }
    };
    lines.map(parse).collect()
}

/// Removes the fields that differ between runs.
pub fn without_identity(mut object: Value) -> Value {
    if let Some(meta) = object["metadata"].as_object_mut() {
        for field in ["uid", "creationTimestamp", "managedFields", "resourceVersion"] {
            meta.remove(field);
        }
    }
    object
}
