//! Converts JSON to the library's values.

use std::collections::HashMap;

use cel::common::{
    types::{CelBool, CelDouble, CelInt, CelList, CelMap, CelMapKey, CelNull, CelString},
    value::Val,
};
use serde_json::Value;

/// Whole numbers become `int`, as in Kubernetes. Strings are borrowed.
pub(crate) fn from_json<'v>(value: &'v Value) -> Box<dyn Val + 'v> {
    match value {
        Value::Null => Box::new(CelNull),
        Value::Bool(it) => Box::new(CelBool::from(*it)),
        Value::Number(it) => match it.as_i64() {
            Some(whole) => Box::new(CelInt::from(whole)),
            None => Box::new(CelDouble::from(it.as_f64().unwrap_or(f64::NAN))),
        },
        Value::String(it) => Box::new(CelString::from(it.as_str())),
        Value::Array(it) => Box::new(CelList::from(it.iter().map(from_json).collect::<Vec<_>>())),
        Value::Object(it) => {
            let fields = it.iter().map(|(key, it)| (CelMapKey::from(key.as_str()), from_json(it)));
            Box::new(CelMap::from(fields.collect::<HashMap<_, _>>()))
        }
    }
}
