//! Merges the contexts of a fleet into a kubeconfig. Pure.
//!
//! Each written entry is marked with the hub's address and the prefix. A later merge changes and
//! removes only entries with its own mark.

use anyhow::ensure;
use kogge_client::{
    kubeconfig::{CLUSTERS, CONTEXTS, ORIGIN, Section, USERS},
    kubeconfig_files::{Access, document},
};
use kogge_model::{
    names::{FLEET_CONTEXT, context_of},
    object::text,
};
use serde_json::{Value, json};

/// Fields that decide whether a client trusts a server. Old and new ones must not be mixed.
const TRUST: [&str; 4] = [
    "certificate-authority",
    "certificate-authority-data",
    "insecure-skip-tls-verify",
    "tls-server-name",
];

/// Fields of a user that decide its identity.
const CREDENTIALS: [&str; 12] = [
    "as",
    "as-groups",
    "auth-provider",
    "client-certificate",
    "client-certificate-data",
    "client-key",
    "client-key-data",
    "exec",
    "password",
    "token",
    "tokenFile",
    "username",
];

/// A context for a fleet, and one for each of its clusters.
pub struct Contexts<'a> {
    pub access: &'a Access,
    pub clusters: &'a [String],
    /// The start of all names.
    pub prefix: &'a str,
    /// Whether other entries with the same names are replaced.
    pub overwrite: bool,
}

struct NamedEntry {
    section: Section,
    name: String,
    fields: Value,
}

impl Contexts<'_> {
    /// Returns `config`, which is an object, with these contexts.
    pub fn merge(&self, mut config: Value) -> anyhow::Result<Value> {
        let entries = self.entries();
        if CONTEXTS.entries(&config).is_empty() && text(&config, "/current-context").is_empty() {
            config["current-context"] = format!("{}{FLEET_CONTEXT}", self.prefix).into();
        }
        let mut conflicts = Vec::new();
        for entry in &entries {
            match self.merged_fields(entry, entry.section.find(&config, &entry.name)) {
                Some(fields) => upsert(&mut config, entry, fields),
                None => conflicts.push(format!("{} {}", entry.section.item, entry.name)),
            }
        }
        ensure!(
            conflicts.is_empty(),
            "it has other entries with the same names: {}; choose other names with --prefix, or \
             replace these entries with --overwrite",
            conflicts.join(", ")
        );
        self.remove_departed(&mut config, &entries);
        config["apiVersion"] = "v1".into();
        config["kind"] = "Config".into();
        Ok(config)
    }

    fn mark(&self) -> Value {
        json!({"hub": self.access.server(), "prefix": self.prefix})
    }

    fn entries(&self) -> Vec<NamedEntry> {
        let prefix = self.prefix;
        let hub = self.access.server();
        let fleet = format!("{prefix}{FLEET_CONTEXT}");
        let clusters = self.clusters.iter();
        let clusters = clusters
            .map(|it| (format!("{prefix}{}", context_of(it)), format!("{hub}/clusters/{it}")));
        let entry = |section, name: &str, fields| NamedEntry { section, name: name.into(), fields };
        let mut user = self.access.user.as_object().cloned().unwrap_or_default();
        user.remove(ORIGIN);
        let mut entries = vec![entry(USERS, &fleet, user.into())];
        for (name, server) in [(fleet.clone(), hub.to_owned())].into_iter().chain(clusters) {
            let mut cluster = self.access.hub.clone();
            cluster["server"] = server.into();
            entries.push(entry(CLUSTERS, &name, cluster));
            entries.push(entry(CONTEXTS, &name, json!({"cluster": name, "user": fleet})));
        }
        entries
    }

    /// Returns the fields that an entry gets. `None` if the old ones must not be replaced.
    fn merged_fields(&self, entry: &NamedEntry, old: Option<&Value>) -> Option<Value> {
        let mark = self.mark();
        let new = || document::with_mark(&entry.fields, &mark);
        let Some(old) = old else { return Some(new()) };
        let mut merged = old.as_object()?.clone();
        merged.retain(|name, _| !TRUST.contains(&name.as_str()));
        merged.extend(entry.fields.as_object()?.clone());
        let merged = Value::Object(merged);
        // The file may have the only copy of another identity's credentials.
        let has_same_credentials = CREDENTIALS.iter().all(|it| old[it] == entry.fields[it]);
        if has_same_credentials && document::mark(old) == Some(&mark) {
            Some(document::with_mark(&merged, &mark))
        } else if has_same_credentials && merged == *old {
            Some(merged)
        } else {
            self.overwrite.then(new)
        }
    }

    /// Removes the marked entries of clusters that left. An entry of `clusters` stays while a
    /// context uses it.
    fn remove_departed(&self, config: &mut Value, entries: &[NamedEntry]) {
        let mark = self.mark();
        let stays = |section: Section, stored: &Value| {
            document::mark(&stored[section.item]) != Some(&mark)
                || entries.iter().any(|entry| stored["name"] == entry.name)
        };
        let (contexts, removed): (Vec<Value>, Vec<Value>) =
            CONTEXTS.entries(config).iter().cloned().partition(|it| stays(CONTEXTS, it));
        // With the fleet as its successor, a command for one cluster would reach all of them.
        if removed.iter().any(|it| it["name"] == config["current-context"]) {
            config["current-context"] = "".into();
        }
        let is_used = |it: &Value| contexts.iter().any(|by| by["context"]["cluster"] == it["name"]);
        if let Some(clusters) = config[CLUSTERS.list].as_array_mut() {
            clusters.retain(|it| stays(CLUSTERS, it) || is_used(it));
        }
        config[CONTEXTS.list] = contexts.into();
    }
}

fn upsert(config: &mut Value, entry: &NamedEntry, fields: Value) {
    let Section { list, item } = entry.section;
    let mut entries = config[list].as_array_mut().map(std::mem::take).unwrap_or_default();
    match entries.iter_mut().find(|it| it["name"] == entry.name) {
        Some(old) => old[item] = fields,
        None => entries.push(json!({"name": entry.name, item: fields})),
    }
    config[list] = entries.into();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merge(config: Value, clusters: &[&str], prefix: &str) -> anyhow::Result<Value> {
        let hub = json!({"server": "https://hub"});
        let user = json!({"token": "t"});
        let access = Access { hub, user, namespace: None, cluster: None };
        let clusters: Vec<String> = clusters.iter().map(ToString::to_string).collect();
        Contexts { access: &access, clusters: &clusters, prefix, overwrite: false }.merge(config)
    }

    fn names(section: Section, config: &Value) -> Vec<&str> {
        section.entries(config).iter().map(|it| text(it, "/name")).collect()
    }

    #[test]
    fn second_merge_keeps_the_fields_that_users_added() {
        let mut config = merge(json!({"future": [1]}), &["eu"], "").unwrap();
        assert_eq!(config["future"], json!([1]));
        config["contexts"][1]["context"]["namespace"] = "shop".into();
        config["clusters"][1]["cluster"]["future"] = true.into();
        assert_eq!(merge(config.clone(), &["eu"], "").unwrap(), config);
    }

    #[test]
    fn only_own_unused_entries_of_departed_clusters_are_removed() {
        let mine = json!({"contexts": [{"name": "mine", "context": {"cluster": "us"}}]});
        let mut config = merge(merge(mine, &["eu"], "b-").unwrap(), &["eu", "us"], "").unwrap();
        config["current-context"] = "eu".into();
        let config = merge(config, &[], "").unwrap();
        assert_eq!(names(CONTEXTS, &config), ["mine", "b-fleet", "b-eu", "fleet"]);
        assert_eq!(names(CLUSTERS, &config), ["b-fleet", "b-eu", "fleet", "us"]);
        assert_eq!(config["current-context"], "");
    }

    #[test]
    fn foreign_entry_is_a_conflict_unless_it_is_equal() {
        let with = |it: &str| json!({"clusters": [{"name": "fleet", "cluster": {"server": it}}]});
        let merged = merge(with("https://hub"), &[], "").unwrap();
        assert_eq!(merged["clusters"], with("https://hub")["clusters"]);
        let error = merge(with("https://other"), &[], "").unwrap_err().to_string();
        assert!(error.contains("same names: cluster fleet;"), "{error}");
    }

    #[test]
    fn cluster_named_fleet_does_not_hide_the_hub() {
        let config = merge(json!({}), &["fleet"], "").unwrap();
        assert_eq!(names(CONTEXTS, &config), ["fleet", "fleet.cluster"]);
        assert_eq!(Access::of(&config, Some("fleet.cluster")).unwrap().server(), "https://hub");
    }
}
