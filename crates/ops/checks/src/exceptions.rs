//! Exceptions: findings that an owner accepts until a date.

use jiff::{Timestamp, civil::Date, tz::TimeZone};
use kogge_model::{
    ObjectKey,
    glob::matches,
    yaml::{self, Reading},
};
use serde::Serialize;
use serde_json::{Map, Value};

use crate::object::scope;
use crate::rule::{self, Rule};

const FIELDS: [&str; 7] = ["rule", "cluster", "namespace", "object", "owner", "reason", "expires"];

/// The exceptions of one file.
#[derive(Debug, Clone, Default)]
pub struct Exceptions(pub Vec<Exception>);

/// An exception. In its scope, `*` stands for any text, and a missing field matches everything.
#[derive(Debug, Clone, Serialize)]
pub struct Exception {
    /// The position in the file, from 1.
    pub number: usize,
    pub rule: String,
    pub cluster: Option<String>,
    pub namespace: Option<String>,
    /// `KIND/NAME` of the object or of its workload. The kind has any case.
    pub object: Option<String>,
    pub owner: String,
    pub reason: String,
    /// The last day, in UTC.
    pub expires: Date,
}

/// The reasons why a file of exceptions is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.join("; "))]
pub struct ExceptionsError(pub Vec<String>);

impl Exceptions {
    /// Reads YAML or JSON in UTF-8 or UTF-16. Each exception must name one of `rules`.
    pub fn parse(bytes: &[u8], rules: &[&'static Rule]) -> Result<Self, ExceptionsError> {
        let entries = entries(bytes).map_err(|it| ExceptionsError(vec![it]))?;
        let mut all = Vec::new();
        let mut errors = Vec::new();
        for (number, entry) in (1..).zip(&entries) {
            match Exception::parse(number, entry, rules) {
                Ok(exception) => all.push(exception),
                Err(reason) => errors.push(format!("exception {number}: {reason}")),
            }
        }
        if errors.is_empty() { Ok(Self(all)) } else { Err(ExceptionsError(errors)) }
    }

    /// Returns the index of the first valid exception that covers one of the objects.
    pub(crate) fn find(
        &self,
        rule: &str,
        cluster: &str,
        objects: [&ObjectKey; 2],
        now: Timestamp,
    ) -> Option<usize> {
        self.0.iter().position(|exception| {
            exception.rule == rule
                && allows(exception.cluster.as_deref(), cluster)
                && objects.iter().any(|key| exception.covers(key))
                && !exception.has_expired(now)
        })
    }
}

fn entries(bytes: &[u8]) -> Result<Vec<Value>, String> {
    let text = yaml::decode_text(bytes).map_err(|it| it.to_string())?;
    let mut entries = Vec::new();
    for document in yaml::documents(&text, Reading::Kustomize).map_err(|it| it.to_string())? {
        let at = |reason: &str| format!("line {}: {reason}", document.line);
        let fields =
            document.value.as_object().ok_or_else(|| at("expected the field exceptions"))?;
        refuse_unknown(fields, &["exceptions"]).map_err(|it| at(&it))?;
        match &document.value["exceptions"] {
            Value::Array(more) => entries.extend(more.iter().cloned()),
            Value::Null => {}
            _ => return Err(at("exceptions must be a list")),
        }
    }
    Ok(entries)
}

fn refuse_unknown(fields: &Map<String, Value>, known: &[&str]) -> Result<(), String> {
    let Some(name) = fields.keys().find(|it| !known.contains(&it.as_str())) else { return Ok(()) };
    Err(match kogge_model::text::closest(name, known.iter().copied()) {
        Some(other) => format!("unknown field {name:?} (did you mean {other}?)"),
        None => format!("unknown field {name:?} (the fields are {})", known.join(", ")),
    })
}

impl Exception {
    fn parse(number: usize, entry: &Value, rules: &[&'static Rule]) -> Result<Self, String> {
        let fields =
            entry.as_object().ok_or("expected the fields rule, owner, reason and expires")?;
        refuse_unknown(fields, &FIELDS)?;
        // An empty scope is an error, since it would widen the exception to everything.
        let optional = |field: &str| match fields.get(field) {
            None => Ok(None),
            Some(Value::String(text)) if !text.trim().is_empty() => {
                Ok(Some(text.trim().to_owned()))
            }
            Some(Value::String(_) | Value::Null) => Err(format!("{field} is empty")),
            Some(_) => Err(format!("{field} must be one string")),
        };
        let required = |field: &str| optional(field)?.ok_or_else(|| format!("{field} is missing"));
        let rule = rule::find(rules, &required("rule")?)?.id.to_owned();
        let object = optional("object")?;
        let has_form = |it: &str| it.split('/').map(str::is_empty).eq([false, false]);
        if let Some(object) = object.as_ref().filter(|it| !has_form(it)) {
            return Err(format!("object {object:?} must be KIND/NAME, such as Deployment/web"));
        }
        let expires = required("expires")?;
        let expires = Date::strptime("%Y-%m-%d", &expires)
            .map_err(|_| format!("expires {expires:?} must be a date such as 2027-03-31"))?;
        Ok(Self {
            number,
            rule,
            cluster: optional("cluster")?,
            namespace: optional("namespace")?,
            object,
            owner: required("owner")?,
            reason: required("reason")?,
            expires,
        })
    }

    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        self.expires < TimeZone::UTC.to_datetime(now).date()
    }

    /// Whether a check of this cluster, in one namespace or in all, includes the scope.
    pub(crate) fn is_within(&self, cluster: &str, namespace: Option<&str>) -> bool {
        allows(self.cluster.as_deref(), cluster)
            && namespace.is_none_or(|it| self.namespace.as_deref() == Some(it))
    }

    fn covers(&self, key: &ObjectKey) -> bool {
        let object = self.object.as_ref().and_then(|it| it.split_once('/'));
        // A rule that is not assessable has no object, and `*` must not accept that.
        if key.kind.is_empty() {
            return self.namespace.is_none() && object.is_none();
        }
        allows(self.namespace.as_deref(), scope(key))
            && object.is_none_or(|(kind, name)| {
                (kind == "*" || kind.eq_ignore_ascii_case(&key.kind)) && matches(name, &key.name)
            })
    }
}

fn allows(pattern: Option<&str>, name: &str) -> bool {
    pattern.is_none_or(|it| matches(it, name))
}

#[cfg(test)]
mod tests {
    use insta::assert_snapshot;

    use super::*;
    use crate::{Group, Severity};

    static RULE: Rule = Rule {
        id: "pod-crash-loop",
        group: Group::Health,
        title: "",
        severity: Severity::Error,
        targets: &[],
        needs: &[],
        uses: &[],
        check: |_, _| Vec::new(),
    };

    const GOOD: &str =
        "exceptions:\r\n- {rule: pod-crash-loop, owner: ada, reason: é, expires: 2026-06-01}\r\n";

    fn error(text: &str) -> String {
        Exceptions::parse(text.as_bytes(), &[&RULE]).unwrap_err().0.join("\n")
    }

    #[test]
    fn files_are_read_in_each_encoding() {
        let marked = format!("\u{feff}{GOOD}");
        let wide: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [GOOD.as_bytes(), marked.as_bytes(), &wide] {
            assert_eq!(Exceptions::parse(bytes, &[&RULE]).unwrap().0[0].reason, "é");
        }
        assert!(Exceptions::parse(b"# none yet\n", &[&RULE]).unwrap().0.is_empty());
    }

    #[test]
    fn an_exception_holds_until_the_end_of_its_day() {
        let exception = &Exceptions::parse(GOOD.as_bytes(), &[&RULE]).unwrap().0[0];
        assert!(!exception.has_expired("2026-06-01T23:59:59Z".parse().unwrap()));
        assert!(exception.has_expired("2026-06-02T00:00:00Z".parse().unwrap()));
    }

    #[test]
    fn each_invalid_exception_is_named() {
        let errors = error(
            "exceptions:
- {rule: pod-crashloop, owner: a, reason: b, expires: 2027-01-01}
- {rule: pod-crash-loop, namspace: shop, owner: a, reason: b, expires: 2027-01-01}
- {rule: pod-crash-loop, reason: b, expires: 2027-01-01}
- {rule: pod-crash-loop, owner: a, reason: b, expires: 2027-02-30}
- {rule: pod-crash-loop, cluster: , owner: a, reason: b, expires: 2027-01-01}
- {rule: pod-crash-loop, cluster: [a, b], owner: a, reason: b, expires: 2027-01-01}
- {rule: pod-crash-loop, object: web, owner: a, reason: b, expires: 2027-01-01}
- pod-crash-loop",
        );
        assert_snapshot!(errors, @r#"
        exception 1: unknown rule "pod-crashloop" (did you mean pod-crash-loop?)
        exception 2: unknown field "namspace" (did you mean namespace?)
        exception 3: owner is missing
        exception 4: expires "2027-02-30" must be a date such as 2027-03-31
        exception 5: cluster is empty
        exception 6: cluster must be one string
        exception 7: object "web" must be KIND/NAME, such as Deployment/web
        exception 8: expected the fields rule, owner, reason and expires
        "#);
    }

    #[test]
    fn files_of_another_shape_are_refused() {
        assert_eq!(error("- rule: a"), "line 1: expected the field exceptions");
        assert_eq!(error("exceptions: {rule: a}"), "line 1: exceptions must be a list");
        assert!(error("exception: []").ends_with("(did you mean exceptions?)"));
    }

    #[test]
    fn a_star_stands_for_any_text() {
        for (pattern, name) in [("*", ""), ("eu-*", "eu-1"), ("*-1", "eu-1"), ("a*b*c", "abbc")] {
            assert!(matches(pattern, name), "{pattern}");
        }
        for (pattern, name) in [("eu", "eu-1"), ("a*a", "a"), ("a*b*c", "ac"), ("*x*", "eu")] {
            assert!(!matches(pattern, name), "{pattern}");
        }
    }
}
