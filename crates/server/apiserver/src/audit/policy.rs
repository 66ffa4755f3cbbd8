//! The selection of requests and their level of detail: `Policy` of `audit.k8s.io/v1`. No IO.

use kogge_model::{
    Error,
    names::dns_subdomain,
    yaml::{self, Reading},
};
use serde::{Deserialize, Serialize};

use crate::{request::RequestInfo, user::User};

pub(super) const API_VERSION: &str = "audit.k8s.io/v1";

/// The level of detail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Level {
    #[default]
    None,
    Metadata,
    /// `Metadata` and the request body.
    Request,
    /// `Request` and the response body.
    RequestResponse,
}

/// The stage of a request that an event describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    RequestReceived,
    /// The headers of a watch or another long response have been sent.
    ResponseStarted,
    ResponseComplete,
    Panic,
}

/// The rules, in order. The first one that matches a request decides.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Policy {
    #[serde(default)]
    api_version: String,
    #[serde(default)]
    kind: String,
    /// Has no effect, here as in Kubernetes.
    #[serde(default, rename = "metadata")]
    _metadata: serde_json::Value,
    #[serde(default)]
    rules: Vec<Rule>,
    #[serde(default)]
    omit_stages: Vec<Stage>,
    #[serde(default)]
    omit_managed_fields: bool,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Rule {
    level: Level,
    #[serde(default)]
    users: Vec<String>,
    #[serde(default)]
    user_groups: Vec<String>,
    #[serde(default)]
    verbs: Vec<String>,
    #[serde(default)]
    resources: Vec<GroupResources>,
    /// `""` is for objects without a namespace.
    #[serde(default)]
    namespaces: Vec<String>,
    #[serde(default, rename = "nonResourceURLs")]
    non_resource_urls: Vec<String>,
    #[serde(default)]
    omit_stages: Vec<Stage>,
    omit_managed_fields: Option<bool>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct GroupResources {
    #[serde(default)]
    group: String,
    #[serde(default)]
    resources: Vec<String>,
    #[serde(default)]
    resource_names: Vec<String>,
}

/// The decision of a policy about one request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scope {
    pub level: Level,
    omitted: Vec<Stage>,
    pub omits_managed_fields: bool,
}

impl Scope {
    pub fn includes(&self, stage: Stage) -> bool {
        self.level != Level::None && !self.omitted.contains(&stage)
    }
}

impl Policy {
    /// Parses a policy file.
    ///
    /// # Errors
    /// Names the invalid field and the reason.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let documents = yaml::documents(text, Reading::Kubectl)
            .map_err(|it| Error::new(format!("line {}", it.line), it.reason))?;
        let [document] = <[_; 1]>::try_from(documents)
            .map_err(|it| Error::new("file", format!("has {} YAML documents, not 1", it.len())))?;
        let policy: Self = serde_path_to_error::deserialize(document.value)
            .map_err(|it| Error::new(it.path().to_string(), it.inner().to_string()))?;
        for (field, found, want) in
            [("apiVersion", &policy.api_version, API_VERSION), ("kind", &policy.kind, "Policy")]
        {
            if found != want {
                return Err(Error::new(field, format!("must be {want}")));
            }
        }
        if policy.rules.is_empty() {
            return Err(Error::new("rules", "is empty, so nothing would be logged"));
        }
        for (i, rule) in policy.rules.iter().enumerate() {
            rule.check().map_err(|it| it.within(&format!("rules[{i}]")))?;
        }
        Ok(policy)
    }

    /// Selects the level of detail for a request. `user` is `None` if the caller could not be
    /// authenticated.
    pub fn scope(&self, user: Option<&User>, info: &RequestInfo) -> Scope {
        let Some(rule) = self.rules.iter().find(|it| it.matches(user, info)) else {
            return Scope::default();
        };
        Scope {
            level: rule.level,
            omitted: self.omit_stages.iter().chain(&rule.omit_stages).copied().collect(),
            omits_managed_fields: rule.omit_managed_fields.unwrap_or(self.omit_managed_fields),
        }
    }
}

impl Rule {
    fn check(&self) -> Result<(), Error> {
        for (i, url) in self.non_resource_urls.iter().enumerate() {
            let failed = |reason| Err(Error::new(format!("nonResourceURLs[{i}]"), reason));
            if url != "*" && !url.starts_with('/') {
                return failed("must begin with /");
            }
            if url.strip_suffix('*').unwrap_or(url).contains('*') {
                return failed("may have a * only as its last character");
            }
        }
        let has_resources = !self.resources.is_empty() || !self.namespaces.is_empty();
        if has_resources && !self.non_resource_urls.is_empty() {
            let reason = "cannot be in one rule with resources or namespaces";
            return Err(Error::new("nonResourceURLs", reason));
        }
        for (i, it) in self.resources.iter().enumerate() {
            if !it.group.is_empty() && dns_subdomain(&it.group).is_err() {
                let reason = "must be a group without version, such as apps";
                return Err(Error::new(format!("resources[{i}].group"), reason));
            }
            if it.resources.is_empty() && !it.resource_names.is_empty() {
                let reason = "needs resources in the same element";
                return Err(Error::new(format!("resources[{i}].resourceNames"), reason));
            }
        }
        Ok(())
    }

    fn matches(&self, user: Option<&User>, info: &RequestInfo) -> bool {
        let is_user = self.users.is_empty() || user.is_some_and(|it| self.users.contains(&it.name));
        let is_group = self.user_groups.is_empty()
            || user
                .is_some_and(|it| it.groups.iter().any(|group| self.user_groups.contains(group)));
        if !is_user || !is_group || !(self.verbs.is_empty() || self.verbs.contains(&info.verb)) {
            return false;
        }
        if !self.namespaces.is_empty() || !self.resources.is_empty() {
            return info.is_resource && self.matches_resource(info);
        }
        self.non_resource_urls.is_empty()
            || (!info.is_resource && self.non_resource_urls.iter().any(|it| covers(it, &info.path)))
    }

    fn matches_resource(&self, info: &RequestInfo) -> bool {
        let namespace = info.namespace.as_deref().unwrap_or_default();
        (self.namespaces.is_empty() || self.namespaces.iter().any(|it| it == namespace))
            && (self.resources.is_empty() || self.resources.iter().any(|it| it.matches(info)))
    }
}

/// `/healthz*` covers everything that begins with `/healthz`.
fn covers(pattern: &str, path: &str) -> bool {
    pattern == path || pattern.strip_suffix('*').is_some_and(|it| path.starts_with(it))
}

impl GroupResources {
    fn matches(&self, info: &RequestInfo) -> bool {
        let name = info.name.as_deref().unwrap_or_default();
        let is_named =
            self.resource_names.is_empty() || self.resource_names.iter().any(|it| it == name);
        self.group == info.group
            && (self.resources.is_empty()
                || (is_named && self.resources.iter().any(|it| is_resource(it, info))))
    }
}

/// Matches a pattern: `pods`, `pods/log`, `pods/*`, `*/scale` or `*`. As in Kubernetes, `pods` does
/// not match subresources, and `pods/*` matches pods too.
fn is_resource(pattern: &str, info: &RequestInfo) -> bool {
    let resource = info.resource.as_str();
    let subresource = info.subresource.as_str();
    match pattern.split_once('/') {
        None => pattern == "*" || (pattern == resource && subresource.is_empty()),
        Some(("*", sub)) => !subresource.is_empty() && sub == subresource,
        Some((its, "*")) => its == resource,
        Some((its, sub)) => its == resource && sub == subresource,
    }
}

#[cfg(test)]
mod tests {
    use http::Method;

    use super::*;

    /// The example of Kubernetes' documentation.
    const EXAMPLE: &str = r#"
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: ["RequestReceived"]
rules:
  - level: RequestResponse
    resources:
    - group: ""
      resources: ["pods"]
  - level: Metadata
    resources:
    - group: ""
      resources: ["pods/log", "pods/status"]
  - level: None
    resources:
    - group: ""
      resources: ["configmaps"]
      resourceNames: ["controller-leader"]
  - level: None
    users: ["system:kube-proxy"]
    verbs: ["watch"]
    resources:
    - group: ""
      resources: ["endpoints", "services"]
  - level: None
    userGroups: ["system:authenticated"]
    nonResourceURLs:
    - "/api*"
    - "/version"
  - level: Request
    resources:
    - group: ""
      resources: ["configmaps"]
    namespaces: ["kube-system"]
  - level: Metadata
    resources:
    - group: ""
      resources: ["secrets", "configmaps"]
  - level: Request
    resources:
    - group: ""
    - group: "extensions"
  - level: Metadata
    omitStages:
      - "RequestReceived"
"#;

    fn level(policy: &Policy, user: Option<&str>, method: &Method, path: &str) -> Level {
        let user = user.map(|it| User::new(it, []));
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let info = RequestInfo::parse(method, path, query == "watch=1");
        policy.scope(user.as_ref(), &info).level
    }

    #[test]
    fn kubernetes_example_policy_works() {
        let policy = Policy::parse(EXAMPLE).unwrap();
        let ada = Some("ada");
        for (user, path, want) in [
            (ada, "/api/v1/namespaces/a/pods", Level::RequestResponse),
            (ada, "/api/v1/namespaces/a/pods/b/log", Level::Metadata),
            (ada, "/api/v1/namespaces/a/pods/b/exec", Level::Request),
            (ada, "/api/v1/namespaces/a/configmaps/controller-leader", Level::None),
            (ada, "/api/v1/namespaces/a/configmaps/other", Level::Metadata),
            (ada, "/api/v1/namespaces/kube-system/configmaps/other", Level::Request),
            (ada, "/api/v1/namespaces/a/secrets/b", Level::Metadata),
            (Some("system:kube-proxy"), "/api/v1/services?watch=1", Level::None),
            (Some("system:kube-proxy"), "/api/v1/services", Level::Request),
            (ada, "/api/v1/services?watch=1", Level::Request),
            (ada, "/apis/apps/v1/deployments", Level::Metadata),
            (ada, "/apis", Level::None),
            (ada, "/version", Level::None),
            (None, "/version", Level::Metadata),
            (ada, "/kogge/v1/agents", Level::Metadata),
        ] {
            assert_eq!(level(&policy, user, &Method::GET, path), want, "{user:?} {path}");
        }
        let info = RequestInfo::parse(&Method::GET, "/api/v1/pods", false);
        let scope = policy.scope(None, &info);
        assert!(scope.includes(Stage::ResponseComplete) && !scope.includes(Stage::RequestReceived));
    }

    fn rules(rules: &str) -> Result<Policy, Error> {
        Policy::parse(&format!("{{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{rules}]}}"))
    }

    #[test]
    fn wildcards_of_subresources_match_as_in_kubernetes() {
        let scale = "/apis/apps/v1/namespaces/a/deployments/b/scale";
        let plain = "/apis/apps/v1/namespaces/a/deployments/b";
        for (resource, of_plain, of_scale) in [
            ("'*'", true, true),
            ("deployments", true, false),
            ("deployments/scale", false, true),
            ("deployments/*", true, true),
            ("'*/scale'", false, true),
            ("'*/status'", false, false),
        ] {
            let rule = format!(
                "{{level: Metadata, resources: [{{group: apps, resources: [{resource}]}}]}}"
            );
            let policy = rules(&rule).unwrap();
            let is = |path| level(&policy, None, &Method::GET, path) == Level::Metadata;
            assert_eq!((is(plain), is(scale)), (of_plain, of_scale), "{resource}");
        }
    }

    #[test]
    fn rule_can_include_managed_fields() {
        let text = EXAMPLE.replacen("omitStages", "omitManagedFields: true\nomitStages", 1);
        let text = text.replacen(
            "- level: RequestResponse",
            "- omitManagedFields: false\n    level: Request",
            1,
        );
        let policy = Policy::parse(&text).unwrap();
        let omits = |path| {
            let info = RequestInfo::parse(&Method::GET, path, false);
            policy.scope(None, &info).omits_managed_fields
        };
        assert!(!omits("/api/v1/pods") && omits("/api/v1/services"));
    }

    #[track_caller]
    fn check_error(rule: &str, wanted: &str) {
        assert_eq!(rules(rule).unwrap_err().to_string(), wanted);
    }

    #[test]
    fn errors_name_the_invalid_field() {
        check_error("", "rules: is empty, so nothing would be logged");
        check_error("{users: [a]}", "rules[0]: missing field `level`");
        check_error(
            "{level: All}",
            "rules[0].level: unknown variant `All`, expected one of `None`, `Metadata`, `Request`, \
             `RequestResponse`",
        );
        check_error(
            "{level: None, nonResourceURLs: [version]}",
            "rules[0].nonResourceURLs[0]: must begin with /",
        );
        check_error(
            "{level: None, nonResourceURLs: ['/a*/b']}",
            "rules[0].nonResourceURLs[0]: may have a * only as its last character",
        );
        check_error(
            "{level: None, nonResourceURLs: [/a], namespaces: [b]}",
            "rules[0].nonResourceURLs: cannot be in one rule with resources or namespaces",
        );
        check_error(
            "{level: None, resources: [{group: apps/v1}]}",
            "rules[0].resources[0].group: must be a group without version, such as apps",
        );
        check_error(
            "{level: None, resources: [{resourceNames: [a]}]}",
            "rules[0].resources[0].resourceNames: needs resources in the same element",
        );
    }
}
