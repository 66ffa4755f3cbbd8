//! Checks the spec of a generator, and expands its `pathPattern` to the artifacts to build. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::flux::{ArtifactGeneratorSpec, OutputArtifact};
use kogge_model::names;
use regex::Regex;

use super::{
    copy::{Sources, below, first_levels},
    patterns::{check_length, split_alias},
};

/// Flux's limit for sources and for artifacts. Here it also holds after the expansion.
const MAX_ITEMS: usize = 1000;
/// The copy operations of all artifacts, after the expansion.
const MAX_OPERATIONS: usize = 20_000;

type Captures = BTreeMap<String, String>;

/// One ExternalArtifact to build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Output {
    pub spec: OutputArtifact,
    /// The captures of `pathPattern`, in lower case.
    pub labels: Captures,
}

/// Finds the faults that need no source.
pub(super) fn validate(spec: &ArtifactGeneratorSpec) -> Result<(), String> {
    for (field, count) in [("sources", spec.sources.len()), ("artifacts", spec.artifacts.len())] {
        if count > MAX_ITEMS {
            return Err(format!("spec.{field} has more than {MAX_ITEMS} entries"));
        }
    }
    let mut aliases = BTreeSet::new();
    let mut artifacts = BTreeSet::new();
    for (index, it) in spec.sources.iter().enumerate() {
        if !aliases.insert(it.alias.as_str()) {
            return Err(format!("spec.sources[{index}].alias: {} is used twice", it.alias));
        }
    }
    let check_alias = |text: &str| match split_alias(text) {
        (alias, _) if text.is_empty() || aliases.contains(alias) => Ok(()),
        (alias, _) => Err(format!("spec.sources has no alias {alias}")),
    };
    let pattern = &spec.path_pattern;
    let checked = check_alias(pattern).and_then(|()| matcher(pattern));
    checked.map_err(|why| format!("spec.pathPattern: {why}"))?;
    for (index, it) in spec.artifacts.iter().enumerate() {
        let fault = |field: &str, why: String| format!("spec.artifacts[{index}].{field}: {why}");
        if !artifacts.insert(&it.name) {
            return Err(fault("name", format!("{} is used twice", it.name)));
        } else if pattern.is_empty() {
            names::dns_subdomain(&it.name).map_err(|why| fault("name", why))?;
        }
        check_alias(&it.revision).map_err(|why| fault("revision", why))?;
    }
    Ok(())
}

/// The artifacts of a valid spec.
pub(super) fn expand(
    spec: &ArtifactGeneratorSpec,
    sources: &Sources,
) -> Result<Vec<Output>, String> {
    if spec.path_pattern.is_empty() {
        let plain = |it: &OutputArtifact| Output { spec: it.clone(), labels: Captures::new() };
        return Ok(spec.artifacts.iter().map(plain).collect());
    }
    let found = directories(&spec.path_pattern, sources)?;
    let operations: usize = spec.artifacts.iter().map(|it| it.copy.len()).sum();
    if found.len() * spec.artifacts.len() > MAX_ITEMS || found.len() * operations > MAX_OPERATIONS {
        return Err(format!(
            "it gives more than {MAX_ITEMS} artifacts or {MAX_OPERATIONS} copy operations"
        ));
    }
    let mut outputs = Vec::new();
    let mut origins = BTreeMap::new();
    for (directory, captures) in &found {
        for template in &spec.artifacts {
            let output = render(template, captures);
            let output = output.map_err(|why| format!("directory {directory}: {why}"))?;
            let name = &output.spec.name;
            if let Some(other) = origins.insert(name.clone(), directory) {
                return Err(format!("{other} and {directory} both give the artifact {name}"));
            }
            outputs.push(output);
        }
    }
    Ok(outputs)
}

/// The directories that match, each with its captures.
fn directories(pattern: &str, sources: &Sources) -> Result<BTreeMap<String, Captures>, String> {
    let (alias, path) = split_alias(pattern);
    let matcher = matcher(pattern)?;
    let fixed: Vec<&str> = path.split('/').take_while(|it| !it.contains('{')).collect();
    let fixed = fixed.join("/");
    let levels = path.split('/').count();
    let files = sources.get(alias).into_iter().flat_map(|it| below(it, &fixed));
    let parents = files.filter_map(|it| first_levels(it.0.rsplit_once('/')?.0, levels));
    let with_captures = |directory: &str| {
        let found = matcher.captures(directory)?;
        let names = matcher.capture_names().flatten();
        let captures = names.map(|it| (it.to_owned(), found[it].to_owned()));
        Some((directory.to_owned(), captures.collect()))
    };
    Ok(parents.collect::<BTreeSet<_>>().into_iter().filter_map(with_captures).collect())
}

fn matcher(pattern: &str) -> Result<Regex, String> {
    check_length(pattern)?;
    let mut seen = BTreeSet::new();
    let capture = |name: &str| {
        let is_word = name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
        let starts_well = name.starts_with(|it: char| it.is_ascii_alphabetic());
        if !is_word || !starts_well || names::qualified_name(name).is_err() {
            Err(format!("{{{name}}} must be a label key of letters, digits and underscores"))
        } else if seen.insert(name.to_owned()) {
            Ok(format!("(?P<{name}>[^/]+)"))
        } else {
            Err(format!("{{{name}}} is used twice"))
        }
    };
    let (_, path) = split_alias(pattern);
    let expression = substitute(path, regex::escape, capture)?;
    Regex::new(&format!("^{expression}$")).map_err(|_| "it is too complex".to_owned())
}

/// Names and labels get the captures in lower case, and paths get them as they are.
fn render(template: &OutputArtifact, captures: &Captures) -> Result<Output, String> {
    let fill = |text: &str, values: &Captures| {
        let unknown = |name: &str| format!("it has no capture {{{name}}} for {text}");
        substitute(text, str::to_owned, |it| values.get(it).cloned().ok_or_else(|| unknown(it)))
    };
    let mut labels = captures.clone();
    for value in labels.values_mut() {
        value.make_ascii_lowercase();
        names::label_value(value).map_err(|_| format!("{value:?} is not a valid label value"))?;
    }
    let mut spec = OutputArtifact { name: fill(&template.name, &labels)?, ..template.clone() };
    names::dns_subdomain(&spec.name).map_err(|_| format!("{:?} is not a valid name", spec.name))?;
    for it in &mut spec.copy {
        it.from = fill(&it.from, captures)?;
        it.to = fill(&it.to, captures)?;
    }
    Ok(Output { spec, labels })
}

/// Maps each `{NAME}` of a text with `capture`, and the parts between them with `literal`.
fn substitute(
    text: &str,
    literal: impl Fn(&str) -> String,
    mut capture: impl FnMut(&str) -> Result<String, String>,
) -> Result<String, String> {
    check_length(text)?;
    let unpaired = || format!("{text} has a brace without a partner");
    let mut result = String::new();
    let mut rest = text;
    while let Some(start) = rest.find(['{', '}']) {
        let inside = rest[start..].strip_prefix('{').and_then(|it| it.split_once('}'));
        let (name, after) = inside.ok_or_else(unpaired)?;
        result.extend([literal(&rest[..start]), capture(name)?]);
        rest = after;
    }
    result.push_str(&literal(rest));
    Ok(result)
}
