//! Selects clusters by the words of a command line.

use kogge_model::{glob, text::suggestion};

use super::cluster::Cluster;

impl Cluster {
    /// A cluster of which only the name is known.
    pub fn named(name: &str) -> Self {
        let mut cluster = Self::default();
        name.clone_into(&mut cluster.metadata.name);
        cluster
    }
}

/// Returns the clusters that match any term: a name, a name with `*`, or `KEY=VALUE`. The key is
/// `cluster`, `region`, `zone`, `provider`, or a label. A term without a match is an error.
pub fn select_clusters<'a>(
    all: &[&'a Cluster],
    terms: &[String],
) -> Result<Vec<&'a Cluster>, String> {
    let Some(term) = terms.iter().find(|term| !all.iter().any(|it| has_property(it, term))) else {
        let is_selected = |it: &&Cluster| terms.iter().any(|term| has_property(it, term));
        return Ok(all.iter().copied().filter(is_selected).collect());
    };
    let (key, value) = split(term);
    let hint = suggestion(value, all.iter().flat_map(|it| property(it, key)));
    Err(format!("no cluster matches {term:?}{hint}; see: kubectl get clusters"))
}

/// Whether a cluster matches one term of [`select_clusters`].
pub fn has_property(cluster: &Cluster, term: &str) -> bool {
    let (key, pattern) = split(term);
    property(cluster, key).into_iter().any(|it| glob::matches(pattern, it))
}

fn split(term: &str) -> (&str, &str) {
    term.split_once('=').unwrap_or(("cluster", term))
}

/// Returns a cluster's values for the key of a term. A label stands in for a field that is empty.
pub fn property<'a>(Cluster { metadata, spec, .. }: &'a Cluster, key: &str) -> Vec<&'a str> {
    let fields = match key {
        "cluster" => vec![&metadata.name],
        "region" => vec![&spec.region],
        "provider" => vec![&spec.provider],
        "zone" if spec.zones.is_empty() => vec![&spec.zone],
        "zone" => spec.zones.iter().collect(),
        _ => Vec::new(),
    };
    let mut values: Vec<&String> = fields.into_iter().filter(|it| !it.is_empty()).collect();
    if values.is_empty() {
        values.extend(
            metadata
                .labels
                .get(key)
                .or_else(|| metadata.labels.get(&format!("topology.kubernetes.io/{key}"))),
        );
    }
    values.into_iter().map(String::as_str).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn selected(terms: &str) -> String {
        let cluster = |name: &str, region: &str, env: &str| -> Cluster {
            let metadata = json!({"name": name, "labels": {"env": env}});
            let spec = json!({"region": region, "zones": [format!("{region}-a"), "shared"]});
            serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
        };
        let all = [
            cluster("eu-1", "eu", "prod"),
            cluster("eu-2", "eu", "test"),
            cluster("us-1", "us", "prod"),
        ];
        let terms: Vec<String> = terms.split(',').map(str::to_owned).collect();
        select_clusters(&all.each_ref(), &terms).map_or_else(
            |error| error,
            |found| found.iter().map(|it| &*it.metadata.name).collect::<Vec<_>>().join(" "),
        )
    }

    #[test]
    fn terms_name_clusters_patterns_fields_and_labels() {
        assert_eq!(selected("us-1,eu-1"), "eu-1 us-1");
        assert_eq!(selected("eu-*"), "eu-1 eu-2");
        assert_eq!(selected("region=eu,zone=us-a"), "eu-1 eu-2 us-1");
        assert_eq!(selected("env=prod"), "eu-1 us-1");
    }

    #[test]
    fn term_without_a_match_gets_the_nearest_value() {
        let error =
            r#"no cluster matches "env=prd" (did you mean prod?); see: kubectl get clusters"#;
        assert_eq!(selected("eu-1,env=prd"), error);
        assert!(selected("us1").contains("did you mean us-1?"));
    }
}
