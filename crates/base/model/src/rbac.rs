//! Matches a rule of an RBAC role with a request or with another rule, as Kubernetes does.

use std::fmt;

use serde_json::{Value, json};

const ALL: &str = "*";

/// The parts of a request that a rule compares. The binding decides on the namespace.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attributes<'a> {
    pub verb: &'a str,
    pub group: &'a str,
    /// The plural, such as `secrets`.
    pub resource: &'a str,
    pub subresource: &'a str,
    /// Empty for a request without a name.
    pub name: &'a str,
    /// The path of a request that has no resource, such as `/metrics`.
    pub path: Option<&'a str>,
}

/// The name under which a user counts against limits. All ServiceAccounts of a namespace have the
/// same one, since its users can create any number of them.
pub fn share_of(user: &str) -> &str {
    let namespace = user.rsplit_once(':').filter(|_| user.starts_with("system:serviceaccount:"));
    namespace.map_or(user, |(prefix, _)| prefix)
}

/// The hub's ClusterRole for tenants. No policy selects a role with this prefix.
pub const TENANT_ROLE: &str = "system:kogge:tenant";

/// The verb for on-call duty: the part of `patch` that cordons, freezes, approves and undoes.
pub const OPERATE: &str = "operate";

/// The hub's route for the names of the namespaces in which the caller has a RoleBinding.
pub const OWN_NAMESPACES_PATH: &str = "/kogge/v1/namespaces";

/// Whether an object is a binding to one of the hub's own roles. No cluster has those, so such a
/// binding needs no policy.
pub fn binds_role_of_hub(object: &Value) -> bool {
    let role = &object["roleRef"];
    crate::object::group(object) == crate::well_known::RBAC_GROUP
        && role["kind"] == "ClusterRole"
        && role["name"].as_str().is_some_and(|it| it.starts_with("system:kogge:"))
}

/// A `PolicyRule`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rule {
    pub verbs: Vec<String>,
    pub groups: Vec<String>,
    /// `pods`, `pods/log`, `*/scale` or `*`.
    pub resources: Vec<String>,
    /// Empty for any name.
    pub names: Vec<String>,
    /// Non-resource paths. A trailing `*` matches the rest.
    pub urls: Vec<String>,
}

impl Rule {
    pub fn read(value: &Value) -> Self {
        let list = |key: &str| {
            let items = value[key].as_array().into_iter().flatten();
            items.filter_map(Value::as_str).map(str::to_owned).collect()
        };
        Self {
            verbs: list("verbs"),
            groups: list("apiGroups"),
            resources: list("resources"),
            names: list("resourceNames"),
            urls: list("nonResourceURLs"),
        }
    }

    pub fn to_json(&self) -> Value {
        let mut out = json!({ "verbs": self.verbs });
        let rest = [
            ("apiGroups", &self.groups),
            ("resources", &self.resources),
            ("resourceNames", &self.names),
            ("nonResourceURLs", &self.urls),
        ];
        for (key, list) in rest.into_iter().filter(|(_, list)| !list.is_empty()) {
            out[key] = json!(list);
        }
        out
    }

    pub fn allows<'a>(&self, request: impl Into<Attributes<'a>>) -> bool {
        let request = request.into();
        self.allows_some_name(request)
            && (self.names.is_empty()
                || request.path.is_some()
                || self.names.iter().any(|it| it == request.name))
    }

    /// Like [`Self::allows`], but ignores `resourceNames`.
    pub fn allows_some_name<'a>(&self, request: impl Into<Attributes<'a>>) -> bool {
        let Attributes { verb, group, resource, subresource, path, .. } = request.into();
        if !has(&self.verbs, verb) {
            return false;
        }
        if let Some(path) = path {
            return self.urls.iter().any(|it| url_covers(it, path));
        }
        has(&self.groups, group)
            && self.resources.iter().any(|it| is_resource(it, resource, subresource))
    }

    /// Splits the rule into rules with a single verb, group, resource and name (or verb and URL).
    pub fn split(&self) -> Vec<Self> {
        let mut split = Vec::new();
        let anyone = [String::new()];
        let names: &[String] = if self.names.is_empty() { &anyone } else { &self.names };
        let one = |it: &String| vec![it.clone()];
        for verb in &self.verbs {
            for group in &self.groups {
                for resource in &self.resources {
                    split.extend(names.iter().map(|name| Self {
                        verbs: one(verb),
                        groups: one(group),
                        resources: one(resource),
                        names: if name.is_empty() { Vec::new() } else { one(name) },
                        urls: Vec::new(),
                    }));
                }
            }
            let urls = self.urls.iter();
            split.extend(urls.map(|url| Self {
                verbs: one(verb),
                urls: one(url),
                ..Self::default()
            }));
        }
        split
    }

    /// Whether this rule grants everything that `piece` grants.
    pub fn covers(&self, piece: &Self) -> bool {
        let all = |own: &[String], theirs: &[String]| theirs.iter().all(|it| has(own, it));
        all(&self.verbs, &piece.verbs)
            && all(&self.groups, &piece.groups)
            && piece.resources.iter().all(|full_name| {
                let (resource, sub) = full_name.split_once('/').unwrap_or((full_name, ""));
                self.resources.iter().any(|own| own == full_name || is_resource(own, resource, sub))
            })
            && (self.names.is_empty()
                || (!piece.names.is_empty() && all_in(&piece.names, &self.names)))
            && piece.urls.iter().all(|it| self.urls.iter().any(|own| url_covers(own, it)))
    }
}

fn has(list: &[String], wanted: &str) -> bool {
    list.iter().any(|it| it == ALL || it == wanted)
}

fn all_in(some: &[String], all: &[String]) -> bool {
    some.iter().all(|it| all.contains(it))
}

fn is_resource(pattern: &str, resource: &str, sub: &str) -> bool {
    match pattern.split_once('/') {
        None => pattern == ALL || (pattern == resource && sub.is_empty()),
        Some((pattern, pattern_sub)) => {
            !sub.is_empty() && pattern_sub == sub && (pattern == ALL || pattern == resource)
        }
    }
}

fn url_covers(pattern: &str, path: &str) -> bool {
    pattern == path || (pattern.ends_with('*') && path.starts_with(pattern.trim_end_matches('*')))
}

/// The format of Kubernetes' errors: `{APIGroups:[""], Resources:["pods"], Verbs:["get"]}`.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            ("NonResourceURLs", &self.urls),
            ("APIGroups", &self.groups),
            ("Resources", &self.resources),
            ("ResourceNames", &self.names),
            ("Verbs", &self.verbs),
        ];
        let parts = parts.iter().filter(|(_, list)| !list.is_empty());
        let fields: Vec<String> = parts
            .map(|(name, list)| {
                let list: Vec<String> = list.iter().map(|it| format!("{it:?}")).collect();
                format!("{name}:[{}]", list.join(" "))
            })
            .collect();
        write!(f, "{{{}}}", fields.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(resource: &str) -> Attributes<'_> {
        let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        Attributes { verb: "get", resource, subresource, ..Attributes::default() }
    }

    #[track_caller]
    fn check(pattern: &str, resource: &str, allowed: bool) {
        let rule = json!({"verbs": ["get"], "apiGroups": [""], "resources": [pattern]});
        assert_eq!(Rule::read(&rule).allows(get(resource)), allowed);
    }

    #[test]
    fn subresource_needs_its_own_entry_or_a_wildcard_in_front() {
        check("pods", "pods", true);
        check("pods", "pods/log", false);
        check("pods/log", "pods", false);
        check("pods/log", "nodes/log", false);
        check("pods/", "pods", false);
        check("pods/*", "pods/log", false);
        check("*/log", "pods/log", true);
        check("*/log", "pods", false);
        check("*", "pods/log", true);
    }

    #[test]
    fn names_have_no_wildcard_and_exclude_requests_without_a_name() {
        let rule = Rule::read(&json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"],
            "resourceNames": ["db", "*"]}));
        let allows = |name| rule.allows(Attributes { name, ..get("secrets") });
        assert_eq!(["db", "web", ""].map(allows), [true, false, false]);
    }

    #[test]
    fn path_matches_exactly_or_by_a_trailing_star() {
        let rule = Rule::read(&json!({"verbs": ["get"], "nonResourceURLs": ["/api", "/logs/**"]}));
        let allows = |path| rule.allows(Attributes { path: Some(path), ..get("") });
        assert_eq!(["/api", "/api/v1", "/logs/a", "/logs"].map(allows), [true, false, true, false]);
    }
}
