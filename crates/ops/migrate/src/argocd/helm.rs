//! Converts a source with a chart to a HelmRelease.

use kogge_argo::set::values::merge;
use kogge_model::{
    well_known::VERSION_FROM,
    yaml::{self, Reading},
};
use serde_json::{Value, json};

use super::{
    app::{Context, Part},
    charts,
    fields::{Fields, is_set, put, scalar},
    findings::STARTS_ARGO_CD,
    input::normalized,
    source::{Origin, joined},
    values, variables,
};

pub const MISSING_VALUES: &str = "some of its values are missing";

pub fn convert(
    source: &mut Fields,
    origin: &Origin<'_>,
    app: &Context<'_>,
) -> Result<Part, String> {
    let mut part = chart(source, origin, app);
    let mut name = source.text("helm.releaseName");
    if name.is_empty() {
        if app.is_for_any_cluster && !variables::is_in(&app.name) {
            source.note("helm.releaseName", &format!("is {} on all clusters", app.name));
        }
        name.clone_from(&app.name);
    }
    let namespace = [source.text("helm.namespace"), app.namespace.clone()];
    let namespace = namespace.iter().find(|it| !it.is_empty()).map_or("default", String::as_str);
    let spec = &mut part.spec;
    spec["releaseName"] = name.into();
    spec["targetNamespace"] = namespace.into();
    spec["storageNamespace"] = namespace.into();
    let crds = if source.flag("helm.skipCrds") { "Skip" } else { "CreateReplace" };
    let skips_schema = source.flag("helm.skipSchemaValidation");
    for action in ["install", "upgrade"] {
        spec[action] = json!({"crds": crds});
        put(&mut spec[action], "disableSchemaValidation", skips_schema);
    }
    // A HelmRelease runs no tests by default.
    source.take("helm.skipTests");
    app.sync.configure_release(spec);
    let values = all_values(source, origin, app, &mut part)?;
    if values != json!({}) {
        part.spec["values"] = values;
    }
    Ok(part)
}

fn chart(source: &mut Fields, origin: &Origin<'_>, app: &Context<'_>) -> Part {
    let name = source.text("chart");
    if !name.is_empty() {
        let mut part = Part::new("HelmRelease", origin.chart_repository(source, app.input));
        put(&mut part.source.spec, "passCredentials", source.flag("helm.passCredentials"));
        if name.rsplit('/').next() == Some("argo-cd") {
            part.obstacles.insert(STARTS_ARGO_CD);
        }
        put(&mut part.spec, "chart.spec.chart", name);
        put(&mut part.spec, "chart.spec.version", origin.revision.as_str());
        return part;
    }
    let mut part = Part::new("HelmRelease", origin.repository(source, app.input));
    if origin.is_oci() {
        let layer = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
        part.source.spec["layerSelector"] = json!({"mediaType": layer, "operation": "copy"});
    } else {
        // Argo CD deploys each change, also if the chart keeps its version.
        let path = format!("./{}", origin.path);
        part.spec["chart"]["spec"] = json!({"chart": path, "reconcileStrategy": "Revision"});
        part.spec["chart"]["metadata"] = json!({"annotations": {VERSION_FROM: "files"}});
        let note = "the chart's version gets a digest of its files, which restarts pods that have \
                    the version in a label";
        source.note("path", note);
        part.search = origin.has("Chart.yaml").then(|| charts::search_checkout(origin));
    }
    part
}

/// Later values win: files, then `values` or `valuesObject`, then parameters.
fn all_values(
    source: &mut Fields,
    origin: &Origin<'_>,
    app: &Context<'_>,
    part: &mut Part,
) -> Result<Value, String> {
    let mut values = value_files(source, origin, app, part)?;
    let text = source.text("helm.values");
    let object = source.take("helm.valuesObject");
    let inline = if object.is_object() { Ok(object) } else { parse(&text) };
    merge(&mut values, inline.map_err(|why| source.about("helm.values", &why))?);
    let results = source.each("helm.parameters", |parameter| {
        let text = parameter.text("value").replace("$ARGOCD_APP_NAMESPACE", &app.namespace);
        let text = text.replace("$ARGOCD_APP_NAME", &app.name);
        if text.replace("$$", "").contains('$') {
            parameter.note("value", "kogge does not replace its variables");
            part.obstacles.insert(MISSING_VALUES);
        }
        let name = parameter.text("name");
        let is_string = parameter.flag("forceString");
        let done = values::set(&mut values, &name, &text.replace("$$", "$"), is_string);
        done.map_err(|why| parameter.about("name", &why))
    });
    results.into_iter().collect::<Result<(), _>>()?;
    if is_set(source.get("helm.fileParameters")) {
        part.obstacles.insert(MISSING_VALUES);
    }
    Ok(values)
}

/// Refers to the files that are in the chart's own source. Returns the content of the others.
fn value_files(
    source: &mut Fields,
    origin: &Origin<'_>,
    app: &Context<'_>,
    part: &mut Part,
) -> Result<Value, String> {
    let files: Vec<String> = source.list("helm.valueFiles").iter().map(scalar).collect();
    let is_optional = source.flag("helm.ignoreMissingValueFiles");
    let mut own = Vec::new();
    let mut values = json!({});
    for (at, file) in files.iter().enumerate() {
        let field = format!("helm.valueFiles[{at}]");
        let (from, path) = locate(file, origin, app);
        let is_own = |it: &Origin<'_>| {
            normalized(&it.url) == normalized(&origin.url) && it.revision == origin.revision
        };
        // The content of `spec.values` wins over all files, so no file may follow a copied one.
        if from.is_some_and(is_own) && part.spec["chart"].is_object() && values == json!({}) {
            own.push(path);
        } else if let Some(text) = from.and_then(|it| it.checkout?.get(&path)) {
            merge(&mut values, parse(text).map_err(|why| source.about(&field, &why))?);
            let note = "files of other sources are copied, so later commits have no effect";
            source.note("helm.valueFiles", note);
        } else if !(is_optional && from.is_some_and(|it| it.checkout.is_some())) {
            source.note(&field, "not carried over; --checkout can copy a file of a repository");
            part.obstacles.insert(MISSING_VALUES);
        }
    }
    if !own.is_empty() {
        // The files of a HelmChart replace the chart's defaults.
        let defaults = joined(&origin.path, "values.yaml");
        if own[0] != defaults && (origin.checkout.is_none() || origin.has("values.yaml")) {
            own.insert(0, defaults);
        }
        put(&mut part.spec, "chart.spec.valuesFiles", own);
        put(&mut part.spec, "chart.spec.ignoreMissingValuesFiles", is_optional);
    }
    Ok(values)
}

/// Returns the source that has a value file, and the path from its root.
fn locate<'a>(
    file: &str,
    origin: &'a Origin<'a>,
    app: &'a Context<'a>,
) -> (Option<&'a Origin<'a>>, String) {
    let (from, path) = match file.strip_prefix('$').and_then(|it| it.split_once('/')) {
        Some((name, path)) => (app.references.get(name), joined("", path)),
        None => (Some(origin), joined(&origin.path, file)),
    };
    (from.filter(|_| !file.contains("://") && !path.contains(['*', '$'])), path)
}

/// The error has no part of the text, since values may be secret.
fn parse(text: &str) -> Result<Value, String> {
    let documents = yaml::documents(text, Reading::Helm);
    let mut values = json!({});
    for it in documents.map_err(|error| format!("line {} is not valid YAML", error.line))? {
        if !it.value.is_object() {
            return Err("it is not a map".to_owned());
        }
        merge(&mut values, it.value);
    }
    Ok(values)
}
