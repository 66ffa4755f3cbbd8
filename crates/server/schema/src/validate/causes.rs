//! The types of causes, worded as in Kubernetes.

use std::{collections::BTreeSet, net::IpAddr};

use serde_json::Value;

use super::texts::{self, Rule};
use crate::{path::Path, status::Cause};

/// An answer has no more causes, so that their number does not grow with the object.
const MAX_CAUSES: usize = 1_000;

#[derive(Debug, Default)]
pub struct Causes(Vec<Cause>);

impl Causes {
    pub fn done(self) -> Vec<Cause> {
        self.0
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn add(&mut self, cause: Cause) {
        self.0.push(cause);
    }

    fn push(&mut self, reason: &'static str, path: &Path, message: String) {
        if self.0.len() < MAX_CAUSES {
            self.0.push(Cause { reason, message, field: path.to_string() });
        }
    }

    /// The object as a whole is too long.
    pub fn object_too_long(&mut self, most: usize) {
        let message = format!("Too long: may not be more than {most} bytes");
        let field = "[]".to_owned();
        self.0.push(Cause { reason: "FieldValueTooLong", message, field });
    }

    /// `detail` may be empty.
    pub fn required(&mut self, path: &Path, detail: &str) {
        let colon = if detail.is_empty() { "" } else { ": " };
        self.push("FieldValueRequired", path, format!("Required value{colon}{detail}"));
    }

    pub fn invalid(&mut self, path: &Path, value: &Value, why: impl AsRef<str>) {
        self.push("FieldValueInvalid", path, format!("Invalid value: {value}: {}", why.as_ref()));
    }

    pub fn unsupported(&mut self, path: &Path, value: &Value, supported: &[&str]) {
        let supported: Vec<String> = supported.iter().map(|it| format!("{it:?}")).collect();
        let message =
            format!("Unsupported value: {value}: supported values: {}", supported.join(", "));
        self.push("FieldValueNotSupported", path, message);
    }

    pub fn duplicate(&mut self, path: &Path, value: &Value) {
        self.push("FieldValueDuplicate", path, format!("Duplicate value: {value}"));
    }

    pub fn not_found(&mut self, path: &Path, value: &Value) {
        self.push("FieldValueNotFound", path, format!("Not found: {value}"));
    }

    pub fn too_long(&mut self, path: &Path, most: usize) {
        let message = format!("Too long: may not be more than {most} bytes");
        self.push("FieldValueTooLong", path, message);
    }

    pub fn forbidden(&mut self, path: &Path, why: &str) {
        self.push("FieldValueForbidden", path, format!("Forbidden: {why}"));
    }

    pub fn address(&mut self, text: &str, path: &Path) {
        self.check(text, path, texts::address);
    }

    pub fn check(&mut self, text: &str, path: &Path, rule: Rule) {
        if let Some(why) = rule(text) {
            self.invalid(path, &text.into(), why);
        }
    }

    /// A text, or a list of texts. It may be absent.
    pub fn text(&mut self, holder: &Value, path: &Path, field: &str, rule: Rule) {
        match holder.get(field) {
            Some(Value::String(text)) => self.check(text, &path.field(field), rule),
            _ => self.each(holder, path, field, |it, path, causes| {
                causes.check(kogge_model::json::text(it), path, rule);
            }),
        }
    }

    /// A text that may not be absent or empty. Returns it.
    pub fn required_text<'a>(
        &mut self,
        holder: &'a Value,
        path: &Path,
        field: &str,
        rule: Rule,
    ) -> &'a str {
        let text = kogge_model::json::text(&holder[field]);
        if text.is_empty() {
            self.required(&path.field(field), "");
        } else {
            self.check(text, &path.field(field), rule);
        }
        text
    }

    /// A text of at most so many bytes, or absent.
    pub fn at_most(&mut self, holder: &Value, path: &Path, field: &str, most: usize) {
        if kogge_model::json::text(&holder[field]).len() > most {
            self.too_long(&path.field(field), most);
        }
    }

    /// A number within inclusive bounds, or absent.
    pub fn within(&mut self, holder: &Value, path: &Path, field: &str, least: i64, most: i64) {
        let why = match holder[field].as_i64() {
            Some(it) if it < least => format!("must be greater than or equal to {least}"),
            Some(it) if it > most => format!("must be less than or equal to {most}"),
            _ => return,
        };
        self.invalid(&path.field(field), &holder[field], why);
    }

    /// Fields that may not be set.
    pub fn absent(&mut self, holder: &Value, path: &Path, fields: &[&str], why: &str) {
        for field in fields.iter().filter(|it| has(holder, it)) {
            self.forbidden(&path.field(field), why);
        }
    }

    /// Refuses a field's value if `is_wrong`.
    pub fn refuse(&mut self, is_wrong: bool, holder: &Value, path: &Path, field: &str, why: &str) {
        if is_wrong {
            self.invalid(&path.field(field), &holder[field], why);
        }
    }

    /// A list without repeated items.
    pub fn distinct(&mut self, holder: &Value, path: &Path, field: &str) {
        let mut seen = BTreeSet::new();
        self.each(holder, path, field, |it, path, causes| {
            if !seen.insert(it.to_string()) {
                causes.duplicate(path, it);
            }
        });
    }

    /// A list in which no two items have the same `key`.
    pub fn unique(&mut self, holder: &Value, path: &Path, field: &str, key: &str) {
        let mut seen = BTreeSet::new();
        self.each(holder, path, field, |it, path, causes| {
            if !seen.insert(kogge_model::json::text(&it[key])) {
                causes.duplicate(&path.field(key), &it[key]);
            }
        });
    }

    /// An IP address outside the loopback range.
    pub fn non_loopback_address(&mut self, text: &str, path: &Path) {
        self.address(text, path);
        if text.parse::<IpAddr>().is_ok_and(|it| it.is_loopback()) {
            let why = "may not be in the loopback range (127.0.0.0/8, ::1/128)";
            self.invalid(path, &text.into(), why);
        }
    }

    /// Fields that may not be absent or empty.
    pub fn present(&mut self, holder: &Value, path: &Path, fields: &[&str]) {
        for field in fields.iter().filter(|it| is_blank(&holder[it])) {
            self.required(&path.field(field), "");
        }
    }

    /// Checks each item of a list.
    pub fn each<'a>(
        &mut self,
        holder: &'a Value,
        path: &Path,
        field: &str,
        mut check: impl FnMut(&'a Value, &Path, &mut Self),
    ) {
        for (index, item) in kogge_model::json::items(&holder[field]).iter().enumerate() {
            check(item, &path.field(field).index(index), self);
        }
    }

    /// A text field that must be one of `supported`, or absent.
    pub fn one_of(&mut self, holder: &Value, path: &Path, field: &str, supported: &[&str]) {
        if let Some(value @ Value::String(given)) = holder.get(field)
            && !supported.contains(&given.as_str())
        {
            self.unsupported(&path.field(field), value, supported);
        }
    }

    /// A text field that must be one of `supported`.
    pub fn required_one_of(
        &mut self,
        holder: &Value,
        path: &Path,
        field: &str,
        supported: &[&str],
    ) {
        if kogge_model::json::text(&holder[field]).is_empty() {
            self.required(&path.field(field), "");
        } else {
            self.one_of(holder, path, field, supported);
        }
    }

    /// A whole number or a percentage such as `25%`, not negative.
    pub fn count_or_percent(&mut self, holder: &Value, path: &Path, field: &str) {
        let Some(value) = holder.get(field) else { return };
        if let Value::String(text) = value
            && percent(text).is_none()
        {
            let why = "a valid percent string must be a numeric string followed by an ending '%' \
                       (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')";
            self.invalid(&path.field(field), value, why);
        }
        self.not_negative(holder, path, field);
    }

    /// A percentage of at most 100 %.
    pub fn at_most_100_percent(&mut self, holder: &Value, path: &Path, field: &str) {
        let Some(value) = holder.get(field) else { return };
        if value.as_str().and_then(percent).is_some_and(|it| it > 100) {
            self.invalid(&path.field(field), value, "must not be greater than 100%");
        }
    }

    /// A number that is not negative, or absent.
    pub fn not_negative(&mut self, holder: &Value, path: &Path, field: &str) {
        if let Some(value) = holder.get(field)
            && value.as_i64().is_some_and(|it| it < 0)
        {
            self.invalid(&path.field(field), value, "must be greater than or equal to 0");
        }
    }
}

/// The number before `%`.
fn percent(text: &str) -> Option<u64> {
    let digits = text.strip_suffix('%')?;
    let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
    is_number.then(|| digits.parse().unwrap_or(u64::MAX))
}

/// The keys and values of a map. None if it is missing.
pub fn entries<'a>(holder: &'a Value, field: &str) -> impl Iterator<Item = (&'a str, &'a Value)> {
    let map = holder.get(field).and_then(Value::as_object);
    map.into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

pub fn has(holder: &Value, field: &str) -> bool {
    holder.get(field).is_some_and(|it| !it.is_null())
}

fn is_blank(value: &Value) -> bool {
    value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty)
}
