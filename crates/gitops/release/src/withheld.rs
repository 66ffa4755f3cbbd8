//! The APIs of the hub that a chart must not find in `.Capabilities.APIVersions`. Pure.
//!
//! The hub serves the kinds of all its clusters. Many charts ask for such a kind to detect their
//! platform, and for example leave out `fsGroup` if they find an API of OpenShift.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::chart_files;

/// The digits of a digest that fit into a label.
const DIGEST_DIGITS: usize = 32;

/// APIs as Helm names them: `GROUP/VERSION` and `GROUP/VERSION/KIND`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Withheld(pub BTreeSet<String>);

impl Withheld {
    /// Returns the APIs that a packed chart has as quoted texts. `None` if it never asks for any API.
    pub fn named_in(&self, chart: &[u8]) -> Result<Option<Self>, String> {
        let mut named = BTreeSet::new();
        let mut asks = false;
        chart_files::walk(chart, |_, content| {
            let text = String::from_utf8_lossy(content);
            asks |= text.contains("APIVersions");
            named.extend(text.split(['"', '`']).filter_map(|it| self.0.get(it)).cloned());
            Ok(())
        })?;
        Ok(asks.then_some(Self(named)))
    }

    pub fn digest(&self) -> String {
        let digest = kogge_fetch::digest(format!("{:?}", self.0).as_bytes());
        digest["sha256:".len()..][..DIGEST_DIGITS].to_owned()
    }

    /// Whether [`Withheld::remove_from`] may change the answer to a GET of this path.
    pub(crate) fn affects(&self, path: &str) -> bool {
        let Some(api_version) = path.strip_prefix("/apis/") else {
            return path == "/apis" && !self.0.is_empty();
        };
        let kinds = format!("{api_version}/");
        api_version.contains('/') && self.0.iter().any(|it| it.starts_with(&kinds))
    }

    /// Removes the APIs from an APIGroupList or an APIResourceList.
    pub(crate) fn remove_from(&self, discovery: &mut Value) {
        let api_version = |it: &Value| it["groupVersion"].as_str().unwrap_or_default().to_owned();
        let listed = api_version(discovery);
        // Helm does not list the kinds of a version that is withheld as a whole, but `lookup` does.
        if !self.0.contains(&listed)
            && let Some(Value::Array(resources)) = discovery.get_mut("resources")
        {
            let name = |it: &Value| format!("{listed}/{}", it["kind"].as_str().unwrap_or_default());
            resources.retain(|it| !self.0.contains(&name(it)));
        }
        let Some(Value::Array(groups)) = discovery.get_mut("groups") else { return };
        groups.retain_mut(|group| {
            let Some(Value::Array(versions)) = group.get_mut("versions") else { return true };
            versions.retain(|it| !self.0.contains(&api_version(it)));
            let Some(first) = versions.first().cloned() else { return false };
            if self.0.contains(&api_version(&group["preferredVersion"])) {
                group["preferredVersion"] = first;
            }
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn withheld(apis: &[&str]) -> Withheld {
        Withheld(apis.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn discovery_loses_the_versions_and_kinds() {
        let apis = withheld(&["a.io/v1", "b.io/v2", "b.io/v1/Old"]);
        let [a, b1, b2] = ["a.io/v1", "b.io/v1", "b.io/v2"].map(|it| json!({"groupVersion": it}));
        let mut groups = json!({"groups": [
            {"versions": [a], "preferredVersion": a},
            {"versions": [b2, b1], "preferredVersion": b2}]});
        apis.remove_from(&mut groups);
        assert_eq!(groups, json!({"groups": [{"versions": [b1], "preferredVersion": b1}]}));

        let mut kinds =
            json!({"groupVersion": "b.io/v1", "resources": [{"kind": "Old"}, {"kind": "New"}]});
        apis.remove_from(&mut kinds);
        assert_eq!(kinds["resources"], json!([{"kind": "New"}]));
        assert!(apis.affects("/apis") && apis.affects("/apis/b.io/v1"));
        assert!(!apis.affects("/apis/b.io/v1/olds") && !apis.affects("/apis/apps/v1"));
    }
}
