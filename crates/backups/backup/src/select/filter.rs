//! Lists of included and excluded names, and label selectors.

use kogge_model::{Selector, glob::Syntax, labels_of};
use serde_json::Value;

use crate::{ApiResource, FieldError};

/// Selects names that match an included pattern and no excluded one. An empty list includes all.
#[derive(Debug, Clone, Default)]
pub(crate) struct NameFilter {
    included: Vec<String>,
    excluded: Vec<String>,
    /// The names of resources that [`Self::resolve`] has not replaced by an id.
    unresolved: Vec<String>,
}

impl NameFilter {
    pub fn new(included: &[String], excluded: &[String]) -> Self {
        // Velero's command writes `[""]` for an empty flag.
        let names = |list: &[String]| list.iter().filter(|it| !it.is_empty()).cloned().collect();
        Self { included: names(included), excluded: names(excluded), unresolved: Vec::new() }
    }

    /// Returns a filter of resource ids. An ambiguous name means the first resource that has it.
    pub fn of_resources<'a>(
        included: &[String],
        excluded: &[String],
        known: impl IntoIterator<Item = &'a ApiResource>,
    ) -> Self {
        let mut filter = Self::new(included, excluded);
        let names = filter.included.iter().chain(&filter.excluded);
        filter.unresolved = names.filter(|it| !is_glob(it)).cloned().collect();
        let (core, others): (Vec<_>, Vec<_>) =
            known.into_iter().partition(|it| it.group.is_empty());
        for resource in core.into_iter().chain(others) {
            filter.resolve(resource);
        }
        filter
    }

    /// Replaces the names of `resource`, such as `deploy`, by its id.
    pub fn resolve(&mut self, resource: &ApiResource) {
        for name in self.unresolved.extract_if(.., |it| resource.has_name(it)) {
            for it in self.included.iter_mut().chain(&mut self.excluded).filter(|it| **it == name) {
                *it = resource.id();
            }
        }
    }

    pub fn unresolved(&self) -> &[String] {
        &self.unresolved
    }

    pub fn selects(&self, name: &str) -> bool {
        !self.excludes(name) && (self.included.is_empty() || self.includes(name))
    }

    pub fn includes(&self, name: &str) -> bool {
        self.included.iter().any(|it| Syntax::Velero.matches(it, name))
    }

    pub fn excludes(&self, name: &str) -> bool {
        self.excluded.iter().any(|it| Syntax::Velero.matches(it, name))
    }

    pub fn is_empty(&self) -> bool {
        self.included.is_empty() && self.excluded.is_empty()
    }

    pub fn selects_all(&self) -> bool {
        self.excluded.is_empty() && self.included.iter().all(|it| it == "*")
    }

    /// Returns the selected names that are spelled out, without wildcards.
    pub fn literals(&self) -> impl Iterator<Item = &String> {
        self.included.iter().filter(|it| !is_glob(it) && !self.excludes(it))
    }

    /// Whether the filter selects nothing but its [literals](Self::literals).
    pub fn is_literal(&self) -> bool {
        !self.included.is_empty() && !self.included.iter().any(|it| is_glob(it))
    }
}

/// Selects the objects that match one of its selectors. Without selectors it selects all.
#[derive(Debug, Clone, Default)]
pub(crate) struct LabelFilter(Vec<Selector>);

impl LabelFilter {
    pub fn new(single: Option<&Value>, any: &[Value]) -> Result<Self, FieldError> {
        let field = if single.is_some() { "spec.labelSelector" } else { "spec.orLabelSelectors" };
        let selectors = single.into_iter().chain(any).map(Selector::from_value);
        selectors.collect::<Result<_, _>>().map(Self).map_err(|it| it.within(field))
    }

    pub fn selects_all(&self) -> bool {
        self.0.is_empty()
    }

    pub fn selects(&self, object: &Value) -> bool {
        self.selects_all() || {
            let labels = labels_of(&object["metadata"]["labels"]);
            self.0.iter().any(|it| it.matches(&labels))
        }
    }

    /// Returns a query that selects at least the same objects, if one exists.
    pub fn query(&self) -> Option<String> {
        let [selector] = self.0.as_slice() else { return None };
        let is_plain = |value: &str| kogge_model::names::label_value(value).is_ok();
        let equalities =
            selector.0.iter().filter_map(|requirement| match requirement.values.as_slice() {
                [value] if requirement.operator == kogge_model::Operator::In && is_plain(value) => {
                    Some(format!("{}={value}", requirement.key))
                }
                _ => None,
            });
        Some(equalities.collect::<Vec<_>>().join(",")).filter(|it| !it.is_empty())
    }
}

fn is_glob(text: &str) -> bool {
    text.contains(['*', '?', '['])
}
