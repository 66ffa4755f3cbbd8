//! Selects the events of an Alert.

use kogge_api::{
    flux::{Alert, ObjectSelector},
    reason,
};
use regex::bytes::{Regex, RegexBuilder};

use crate::{
    Event,
    selector::{ALL, has_labels, namespace_of},
};

/// The most memory for one compiled pattern, in bytes.
const PATTERN_SIZE: usize = 256 << 10;

/// The most patterns in one list. The hub keeps them compiled, and matches all tenants' events in
/// one task.
const PATTERNS: usize = 100;

/// An Alert with its compiled patterns.
#[derive(Clone, Debug)]
pub struct Filter {
    pub alert: Alert,
    inclusions: Vec<Regex>,
    exclusions: Vec<Regex>,
    /// A sentence for each invalid pattern. Such a pattern matches no message, as in Flux.
    pub faults: Vec<String>,
}

impl Filter {
    pub fn compile(alert: Alert) -> Self {
        let mut faults = Vec::new();
        let mut compile_all = |field: &str, patterns: &[String]| {
            let mut all = Vec::new();
            for (index, pattern) in patterns.iter().enumerate().take(PATTERNS) {
                match compile(pattern) {
                    Ok(it) => all.push(it),
                    Err(reason) => faults.push(format!("spec.{field}[{index}]: {reason}")),
                }
            }
            if patterns.len() > PATTERNS {
                faults.push(format!("spec.{field}: only the first {PATTERNS} patterns are used"));
            }
            all
        };
        let inclusions = compile_all("inclusionList", &alert.spec.inclusion_list);
        let exclusions = compile_all("exclusionList", &alert.spec.exclusion_list);
        Self { alert, inclusions, exclusions, faults }
    }

    /// Whether the Alert sends an event. The caller checks the right to read another namespace.
    ///
    /// The name of a parent also selects its instances. So its repetition of their failures is left
    /// out.
    pub fn selects(&self, event: &Event) -> bool {
        let spec = &self.alert.spec;
        let matches = |all: &[Regex]| all.iter().any(|it| it.is_match(event.message.as_bytes()));
        !spec.suspend
            && event.reason != reason::INSTANCE_FAILED
            && (event.is_error || spec.event_severity != "error")
            && spec.event_sources.iter().any(|it| self.is_source(it, event))
            && (spec.inclusion_list.is_empty() || matches(&self.inclusions))
            && !matches(&self.exclusions)
    }

    fn is_source(&self, source: &ObjectSelector, event: &Event) -> bool {
        source.kind == event.kind
            && namespace_of(source, &self.alert.metadata.namespace) == event.namespace
            && (source.name == ALL
                || source.name == event.name
                || event.instance().is_some_and(|(parent, _)| parent == source.name))
            && has_labels(source, |key| event.labels.get(key).map(String::as_str))
    }
}

fn compile(pattern: &str) -> Result<Regex, String> {
    let build = |is_unicode| {
        RegexBuilder::new(pattern).unicode(is_unicode).size_limit(PATTERN_SIZE).build()
    };
    // The binary has no tables for the case of letters, so `(?i)` works for ASCII only.
    build(true).or_else(|_| build(false)).map_err(|error| {
        let text = error.to_string();
        text.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn filter(mut spec: Value) -> Filter {
        let all = json!([{"kind": "Kustomization", "name": "*"}]);
        spec.as_object_mut().unwrap().entry("eventSources").or_insert(all);
        let alert = json!({"metadata": {"namespace": "shop"}, "spec": spec});
        Filter::compile(serde_json::from_value(alert).unwrap())
    }

    #[track_caller]
    fn check(spec: Value, want: bool) {
        let event = Event { labels: [("team".into(), "a".into())].into(), ..Event::failure() };
        assert_eq!(filter(spec).selects(&event), want);
    }

    #[test]
    fn sources_select_by_kind_namespace_name_and_labels() {
        let source = |it: Value| json!({"eventSources": [it]});
        let kind = "Kustomization";
        check(source(json!({"kind": kind, "name": "web"})), true);
        check(source(json!({"kind": kind, "name": "db"})), false);
        check(source(json!({"kind": "HelmRelease", "name": "web"})), false);
        check(source(json!({"kind": kind, "name": "*", "namespace": "bank"})), false);
        check(source(json!({"kind": kind, "name": "*", "matchLabels": {"team": "a"}})), true);
        check(source(json!({"kind": kind, "name": "*", "matchLabels": {"team": "b"}})), false);
        check(json!({"suspend": true}), false);
    }

    #[test]
    fn name_of_a_parent_selects_each_failure_of_its_instances_once() {
        let labels = [("kogge.dev/cluster".into(), "eu".into())].into();
        let instance = Event { name: "web.eu".into(), labels, ..Event::failure() };
        let parent = Event { reason: reason::INSTANCE_FAILED.into(), ..Event::failure() };
        let other = Event { name: "web.eu".into(), ..Event::failure() };
        let web = filter(json!({"eventSources": [{"kind": "Kustomization", "name": "web"}]}));
        assert_eq!([&instance, &parent, &other].map(|it| web.selects(it)), [true, false, false]);
        assert_eq!(instance.for_alert(&web.alert.spec).metadata["cluster"], "eu");
    }

    #[test]
    fn severity_error_leaves_out_other_events() {
        let errors = filter(json!({"eventSeverity": "error"}));
        assert!(errors.selects(&Event::failure()));
        assert!(!errors.selects(&Event::status("Progressing")));
    }

    #[test]
    fn exclusions_win_over_inclusions() {
        check(json!({"inclusionList": ["timeout", r"(?i)^NO \w+"]}), true);
        check(json!({"inclusionList": ["timeout"]}), false);
        check(json!({"inclusionList": ["such"], "exclusionList": ["file$"]}), false);
    }

    #[test]
    fn patterns_above_the_limit_are_named_and_not_compiled() {
        let filter = filter(json!({"exclusionList": vec!["a"; PATTERNS + 1]}));
        assert_eq!(filter.faults, ["spec.exclusionList: only the first 100 patterns are used"]);
        assert_eq!(filter.exclusions.len(), PATTERNS);
    }

    #[test]
    fn invalid_pattern_is_named_and_matches_nothing() {
        let faults = filter(json!({"exclusionList": ["a", "("]})).faults;
        assert_eq!(faults, ["spec.exclusionList[1]: unclosed group"]);
        check(json!({"exclusionList": ["("]}), true);
        check(json!({"inclusionList": ["("]}), false);
    }
}
