//! FlowSchemas and PriorityLevelConfigurations.

use serde_json::Value;

use super::{inner, set};

pub fn apply(kind: &str, object: &mut Value) {
    let Some(spec) = inner(object, &["spec"]) else { return };
    if kind == "FlowSchema" {
        return positive(spec, "matchingPrecedence", 1000);
    }
    for (level, shares) in [("exempt", 0), ("limited", 30)] {
        if let Some(level) = inner(spec, &[level]) {
            set(level, "nominalConcurrencyShares", shares);
            set(level, "lendablePercent", 0);
        }
    }
    if let Some(queuing) = inner(spec, &["limited", "limitResponse", "queuing"]) {
        for (field, default) in [("handSize", 8), ("queues", 64), ("queueLengthLimit", 50)] {
            positive(queuing, field, default);
        }
    }
}

fn positive(holder: &mut Value, field: &str, default: i64) {
    if holder[field].as_i64().unwrap_or(0) == 0 {
        holder[field] = default.into();
    }
}
