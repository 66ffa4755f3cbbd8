//! Reads the taints of a template from tags and annotations. Pure.

use kogge_api::fleet::Taint;
use serde_json::json;

/// Reads `KEY=VALUE:EFFECT` or `KEY:EFFECT`. The driver checks the key and the value.
pub fn parse(text: &str) -> Option<Taint> {
    let (pair, effect) = text.rsplit_once(':')?;
    let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
    let taint =
        Taint { key: key.into(), value: value.into(), effect: effect.into(), time_added: None };
    kogge_model::Taint::from_value(&json!(taint)).is_ok().then_some(taint)
}

/// Adds a taint, in place of one with its key and its effect.
pub fn set(taints: &mut Vec<Taint>, taint: Taint) {
    taints.retain(|it| (&it.key, &it.effect) != (&taint.key, &taint.effect));
    taints.push(taint);
}
