//! An entry of the log: `Event` of `audit.k8s.io/v1`, as a line of JSON. No IO.

use std::{collections::BTreeMap, fmt::Write as _};

use jiff::Timestamp;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::policy::{Level, Stage};
use crate::{request::RequestInfo, user::User};

/// The maximum length of a user agent in characters. Longer ones are truncated, as in Kubernetes.
const MAX_USER_AGENT: usize = 1024;

/// A request at one stage.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    kind: &'static str,
    api_version: &'static str,
    pub level: Level,
    #[serde(rename = "auditID")]
    pub audit_id: String,
    pub stage: Stage,
    #[serde(rename = "requestURI")]
    pub request_uri: String,
    pub verb: String,
    pub user: UserInfo,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub impersonated_user: Option<UserInfo>,
    #[serde(rename = "sourceIPs", skip_serializing_if = "Vec::is_empty")]
    pub source_ips: Vec<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub user_agent: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object_ref: Option<ObjectRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_status: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_object: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_object: Option<Value>,
    #[serde(serialize_with = "micros")]
    pub request_received_timestamp: Timestamp,
    #[serde(serialize_with = "micros")]
    pub stage_timestamp: Timestamp,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct UserInfo {
    #[serde(skip_serializing_if = "String::is_empty")]
    username: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    uid: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    groups: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    extra: BTreeMap<String, Vec<String>>,
}

impl From<&User> for UserInfo {
    fn from(user: &User) -> Self {
        let User { name, uid, groups, extra } = user.clone();
        Self { username: name, uid, groups, extra }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    #[serde(skip_serializing_if = "String::is_empty")]
    resource: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    api_group: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    api_version: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    subresource: String,
}

impl ObjectRef {
    pub fn new(info: &RequestInfo) -> Option<Self> {
        info.is_resource.then(|| Self {
            resource: info.resource.clone(),
            namespace: info.namespace.clone().unwrap_or_default(),
            name: info.name.clone().unwrap_or_default(),
            api_group: info.group.clone(),
            api_version: info.version.clone(),
            subresource: info.subresource.clone(),
        })
    }
}

fn micros<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&format_args!("{time:.6}"))
}

impl Event {
    pub fn new(level: Level, audit_id: String, info: &RequestInfo, now: Timestamp) -> Self {
        Self {
            kind: "Event",
            api_version: "audit.k8s.io/v1",
            level,
            audit_id,
            stage: Stage::RequestReceived,
            request_uri: info.path.clone(),
            verb: info.verb.clone(),
            user: UserInfo::default(),
            impersonated_user: None,
            source_ips: Vec::new(),
            user_agent: String::new(),
            object_ref: ObjectRef::new(info),
            response_status: None,
            request_object: None,
            response_object: None,
            request_received_timestamp: now,
            stage_timestamp: now,
            annotations: BTreeMap::new(),
        }
    }

    pub fn set_user_agent(&mut self, text: &str) {
        self.user_agent = kogge_model::text::cut(text, MAX_USER_AGENT, "");
    }

    /// The event as one line, including the line feed.
    ///
    /// Callers control some of the text. JSON escapes line feeds. This function also escapes other
    /// characters that a reader may treat as the end of a line, or a terminal as a command.
    pub fn to_line(&self) -> String {
        let text = serde_json::to_string(self).expect("it has only strings as keys");
        let mut line = String::with_capacity(text.len() + 1);
        if text.is_ascii() && !text.contains('\u{7f}') {
            line.push_str(&text);
        } else {
            for char in text.chars() {
                if char.is_control() || matches!(char, '\u{2028}' | '\u{2029}') {
                    write!(line, "\\u{:04x}", u32::from(char)).expect("a String takes all");
                } else {
                    line.push(char);
                }
            }
        }
        line.push('\n');
        line
    }
}

/// The `responseStatus` from the code of a response and from its body, if that is a `Status`.
pub fn response_status(code: u16, body: Option<&Value>) -> Value {
    let mut status = json!({"metadata": {}, "code": code});
    let status_object = body.filter(|it| it["kind"] == "Status" && it["apiVersion"] == "v1");
    for field in ["status", "message", "reason", "details"] {
        if let Some(value) = status_object.and_then(|it| it.get(field)) {
            status[field] = value.clone();
        }
    }
    status
}

#[cfg(test)]
mod tests {
    use http::Method;

    use super::*;

    fn event(path: &str) -> Event {
        let info = RequestInfo::parse(&Method::GET, path, false);
        Event::new(Level::Metadata, "1".into(), &info, Timestamp::UNIX_EPOCH)
    }

    #[test]
    fn event_has_the_format_of_kubernetes() {
        let mut event = event("/apis/apps/v1/namespaces/shop/deployments/web/scale");
        event.user = (&User::new("ada", ["dev".to_owned()])).into();
        event.source_ips = vec!["192.0.2.1".into()];
        event.stage = Stage::ResponseComplete;
        event.response_status = Some(response_status(200, Some(&json!({"kind": "Scale"}))));
        event.annotations.insert("authorization.k8s.io/decision".into(), "allow".into());
        let want = concat!(
            r#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Metadata","auditID":"1","#,
            r#""stage":"ResponseComplete","requestURI":"/apis/apps/v1/namespaces/shop/deployments/web/scale","#,
            r#""verb":"get","user":{"username":"ada","groups":["dev","system:authenticated"]},"#,
            r#""sourceIPs":["192.0.2.1"],"objectRef":{"resource":"deployments","namespace":"shop","#,
            r#""name":"web","apiGroup":"apps","apiVersion":"v1","subresource":"scale"},"#,
            r#""responseStatus":{"code":200,"metadata":{}},"#,
            r#""requestReceivedTimestamp":"1970-01-01T00:00:00.000000Z","#,
            r#""stageTimestamp":"1970-01-01T00:00:00.000000Z","#,
            r#""annotations":{"authorization.k8s.io/decision":"allow"}}"#,
            "\n"
        );
        assert_eq!(event.to_line(), want);
    }

    #[test]
    fn caller_text_cannot_start_a_line() {
        let mut event = event("/version");
        let agent = "a\n{\"kind\":\"Event\"}\r\u{85}\u{2028}\u{2029}\u{1b}[2J\u{7f}é";
        event.set_user_agent(agent);
        let line = event.to_line();
        let controls =
            line.chars().filter(|it| it.is_control() || "\u{2028}\u{2029}".contains(*it));
        assert_eq!(controls.collect::<String>(), "\n");
        let read: Value = serde_json::from_str(&line).unwrap();
        assert_eq!(read["userAgent"], agent);
    }

    #[test]
    fn long_user_agent_is_truncated() {
        let mut event = event("/version");
        event.set_user_agent(&"é".repeat(5_000));
        assert_eq!(event.user_agent.chars().count(), MAX_USER_AGENT);
    }

    #[test]
    fn denied_request_has_its_reason() {
        let body = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": "no", "reason": "Forbidden", "code": 403,
        });
        let want = json!({
            "metadata": {}, "status": "Failure", "message": "no", "reason": "Forbidden", "code": 403,
        });
        assert_eq!(response_status(403, Some(&body)), want);
    }
}
