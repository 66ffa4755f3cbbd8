//! Converts the values of custom resources by their OpenAPI schema.

use std::collections::HashMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use cel::common::{
    types::{CelBytes, CelDouble, CelList, CelMap, CelMapKey, CelString},
    value::{CowVal, Val},
};
use kogge_model::{duration, json};
use serde_json::Value;

use crate::values;

pub(super) fn from_json<'v>(value: &'v Value, schema: &Value, sorts: bool) -> Box<dyn Val + 'v> {
    match value {
        Value::Number(it) if schema["type"] == "number" => {
            Box::new(CelDouble::from(it.as_f64().unwrap_or(f64::NAN)))
        }
        Value::String(text) => formatted(text, json::text(&schema["format"]))
            .unwrap_or_else(|| values::from_json(value)),
        Value::Array(items) => {
            let mut items: Vec<_> = items.iter().collect();
            let keys = json::strings(&schema["x-kubernetes-list-map-keys"]);
            match json::text(&schema["x-kubernetes-list-type"]) {
                "set" if sorts => items.sort_by_cached_key(ToString::to_string),
                "map" if sorts => items.sort_by_cached_key(|item| {
                    keys.iter().map(|it| item[it].to_string()).collect::<Vec<_>>()
                }),
                _ => {}
            }
            Box::new(CelList::from(
                items
                    .into_iter()
                    .map(|it| from_json(it, &schema["items"], sorts))
                    .collect::<Vec<_>>(),
            ))
        }
        Value::Object(fields) => {
            let field = |(name, value): (&'v String, &'v Value)| {
                let own = schema["properties"].get(name);
                let schema = own.unwrap_or(&schema["additionalProperties"]);
                // A field with the value null counts as absent. An entry of a map does not.
                (own.is_none() || !value.is_null())
                    .then(|| (CelMapKey::from(name.as_str()), from_json(value, schema, sorts)))
            };
            Box::new(CelMap::from(fields.iter().filter_map(field).collect::<HashMap<_, _>>()))
        }
        _ => values::from_json(value),
    }
}

fn formatted<'v>(text: &str, format: &str) -> Option<Box<dyn Val + 'v>> {
    let (function, text) = match format {
        "byte" => return Some(Box::new(CelBytes::from(STANDARD.decode(text).ok()?))),
        "duration" if text.ends_with(['d', 'w']) => {
            ("duration", format!("{}s", duration::parse_flag(text).ok()?.as_secs()))
        }
        "duration" => ("duration", text.to_owned()),
        "date-time" => ("timestamp", text.to_owned()),
        "date" => ("timestamp", format!("{text}T00:00:00Z")),
        _ => return None,
    };
    let arguments = vec![CowVal::owned(CelString::from(text))];
    let convert = super::library::environment().find_overload(function, &arguments)?;
    convert(arguments).ok().map(CowVal::into_owned)
}
