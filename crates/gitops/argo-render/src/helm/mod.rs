//! Renders a chart with `helm template`. No release is stored, and `lookup` finds nothing.
//!
//! This file turns the field `helm` of a source into a [`Template`], with the files of `values`.
//! `template` runs it, unless its result is stored.

mod template;
mod values;

use kogge_api::argo::Source;
use kogge_git::{Range, RenderedObject, version_of};
use kogge_model::yaml::{self, Reading};

pub(crate) use self::{
    template::{Chart, Template},
    values::refuse_encrypted,
};
use crate::{
    build::{Fetched, Part},
    error::Error,
    files::Files,
    settings::Helm,
};

pub(crate) fn render(part: &Part<'_>, helm: &Helm) -> Result<Vec<RenderedObject>, Error> {
    check_version(part)?;
    let or_else = |own: &str, default: &str| if own.is_empty() { default } else { own }.to_owned();
    let (chart, file) = match &part.files {
        Files::Chart { archive, .. } => (Chart::Packed(archive), part.source.chart.as_str()),
        Files::Tree(tree) => (Chart::Directory(tree, tree.path()), tree.path()),
    };
    let mut template = Template {
        chart,
        name: or_else(&helm.release_name, part.build.name),
        namespace: or_else(&helm.namespace, &part.build.spec.destination.namespace),
        flags: flags(part, helm),
        files: Vec::new(),
        kube_version: &helm.kube_version,
        api_versions: &helm.api_versions,
        reading: Reading::Helm,
    };
    for content in values::files(part, helm)? {
        template.add_values(content);
    }
    // Argo CD does not merge these two fields.
    if !helm.values_object.is_null() {
        template.add_values(yaml::to_string(&helm.values_object).into_bytes());
    } else if !helm.values.is_empty() {
        template.add_values(helm.values.clone().into_bytes());
    }
    for it in &helm.file_parameters {
        let field = format!("{}.helm.fileParameters", part.field);
        // Helm would read the text after such a character as a further path.
        if it.name.contains(['=', ',']) || it.name.ends_with('\\') {
            return Err(Error::Invalid(format!("{field}: {} is not the name of a value", it.name)));
        }
        let content = values::file(part, &it.path, &field)?;
        template.files.push((format!("--set-file={}=", it.name), content));
    }
    let file = or_else(file, ".");
    let object = |value| RenderedObject { value, file: file.clone(), line: 0 };
    Ok(template.objects(part)?.into_iter().map(object).collect())
}

/// A HelmChart keeps its last artifact while it cannot fetch the next one.
fn check_version(part: &Part<'_>) -> Result<(), Error> {
    let Source { chart, target_revision, .. } = part.source;
    let Fetched { key, revision, .. } = part.fetched;
    let both = Range::parse(target_revision).ok().zip(version_of(revision));
    let is_other = both.is_some_and(|(range, it)| !range.matches(&it));
    if chart.is_empty() || revision == target_revision || !is_other {
        return Ok(());
    }
    Err(Error::Waits(format!(
        "{key} has version {revision} of {chart}, and not {target_revision} yet"
    )))
}

fn flags(part: &Part<'_>, helm: &Helm) -> Vec<String> {
    let switches = [
        ("--include-crds", !helm.skip_crds),
        ("--skip-tests", helm.skip_tests),
        (template::SKIP_SCHEMAS, helm.skip_schema_validation),
    ];
    let switches = switches.into_iter().filter(|(_, is_on)| *is_on).map(|(it, _)| it.to_owned());
    let parameters = helm.parameters.iter().map(|parameter| {
        let flag = if parameter.force_string { "--set-string" } else { "--set" };
        let value = part.expand(parameter.value.as_deref().unwrap_or_default());
        format!("{flag}={}={}", parameter.name, escape_commas(&value))
    });
    switches.chain(parameters).collect()
}

/// A comma is part of the value, except in Helm's lists such as `{a,b}`.
fn escape_commas(value: &str) -> String {
    if value.starts_with('{') && value.ends_with('}') {
        return value.to_owned();
    }
    value.replace("\\,", ",").replace(',', "\\,")
}
