//! A user's RBAC rules in one namespace. They select the parts and buttons of a page. The hub still
//! authorizes every request.

use kogge_model::Resource;
use serde::Deserialize;

/// The status of a SelfSubjectRulesReview.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rights {
    resource_rules: Vec<Rule>,
    non_resource_rules: Vec<Rule>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Rule {
    verbs: Vec<String>,
    api_groups: Vec<String>,
    resources: Vec<String>,
    resource_names: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    urls: Vec<String>,
}

impl Rights {
    /// `target` is empty for all objects, or `NAME`, `NAME/SUBRESOURCE` or `/SUBRESOURCE`.
    pub fn allow(&self, verb: &str, resource: &Resource, target: &str) -> bool {
        let (name, subresource) = target.split_at(target.find('/').unwrap_or(target.len()));
        let spellings = [&resource.plural, "*"].map(|it| format!("{it}{subresource}"));
        self.resource_rules.iter().any(|rule| {
            has(&rule.verbs, verb)
                && has(&rule.api_groups, &resource.group)
                && spellings.iter().any(|it| has(&rule.resources, it))
                && (rule.resource_names.is_empty()
                    || rule.resource_names.iter().any(|it| it == name))
        })
    }

    pub fn allow_path(&self, verb: &str, path: &str) -> bool {
        let covers =
            |url: &String| url.strip_suffix('*').map_or(url == path, |it| path.starts_with(it));
        self.non_resource_rules.iter().any(|it| has(&it.verbs, verb) && it.urls.iter().any(covers))
    }
}

fn has(values: &[String], value: &str) -> bool {
    values.iter().any(|it| it == value || it == "*")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(resource: &str, names: &[&str], target: &str, want: bool) {
        let rights = json!({"resourceRules": [{"verbs": ["patch"], "apiGroups": ["apps"],
            "resources": [resource], "resourceNames": names}]});
        let rights: Rights = serde_json::from_value(rights).unwrap();
        assert_eq!(rights.allow("patch", &Resource::deployments(), target), want);
        assert!(!rights.allow("get", &Resource::deployments(), target));
        assert!(!rights.allow("patch", &Resource::pods(), target));
    }

    #[test]
    fn rules_match_as_in_rbac() {
        check("deployments", &[], "web", true);
        check("deployments", &[], "web/scale", false);
        check("*", &[], "web/scale", true);
        check("*/scale", &["web"], "web/scale", true);
        check("*/scale", &[], "web", false);
        check("deployments", &["web"], "", false);
    }
}
