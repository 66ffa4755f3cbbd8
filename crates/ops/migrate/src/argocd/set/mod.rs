//! Expands an ApplicationSet to its Applications.
//!
//! `generators` and `git` compute parameters, and `kogge_argo` inserts them. `stages` converts a
//! RollingSync. If only the destination depends on the clusters generator, that generator stays a
//! label selector, so a cluster that joins later gets the objects too.

mod generators;
mod git;
mod stages;

use std::collections::BTreeSet;

use kogge_argo::set::{GENERATORS, template::Style, values::flatten, with_own_template};
use kogge_gotemplate::normalize;
use kogge_join::inventory::is_copied;
use kogge_model::{
    Selector,
    object::{self, items},
};
use serde_json::{Value, json};

use self::generators::{ANY_CLUSTER, Generators, Params};
pub use self::stages::{Rollout, Strategy};
use super::{
    app::{Application, annotation_notes},
    fields::{Fields, is_set, scalar},
    input::Input,
    output::fleet_selector,
};

/// The parameters of the clusters generator.
const CLUSTER_PARAMS: [&str; 5] = ["name", "nameNormalized", "server", "metadata", "project"];

pub struct Expanded {
    pub applications: Vec<Application>,
    pub strategy: Option<Strategy>,
    pub notes: BTreeSet<String>,
}

pub fn expand(set: &Value, input: &Input) -> Result<Expanded, String> {
    expand_for(set, None, input)
}

/// With `only`, expands a set as if this Secret were Argo CD's only cluster.
pub fn expand_for(set: &Value, only: Option<&Value>, input: &Input) -> Result<Expanded, String> {
    let mut spec = Fields::new("spec", set["spec"].clone());
    let options: Vec<String> = spec.list("goTemplateOptions").iter().map(scalar).collect();
    let style = Style::of(spec.flag("goTemplate"), &options);
    let style = style.map_err(|why| spec.about("goTemplateOptions", &why))?;
    let mut template = spec.take("template");
    if !template["spec"].is_object() || !template["metadata"].is_object() {
        return Err(spec.about("template", "it needs metadata and a spec"));
    }
    if is_set(spec.get("templatePatch")) {
        return Err(spec.about("templatePatch", "kogge does not evaluate it"));
    }
    if !spec.flag("syncPolicy.preserveResourcesOnDeletion") {
        template["metadata"]["finalizers"] = json!(["resources-finalizer.argocd.argoproj.io"]);
    } else if only.is_none() && keeps_selector(set) {
        let note = "a release is still uninstalled from a cluster that is no longer selected";
        spec.note("syncPolicy.preserveResourcesOnDeletion", note);
    }
    let strategy = Strategy::take(&mut spec, &template);
    let keeps_selector = only.is_none() && keeps_selector(set);
    let generators = Generators { input, style, keeps_selector, only };
    let generated = spec.each("generators", |generator| {
        let template = with_own_template(generator.rest(), &template);
        for kind in GENERATORS {
            generator.take(&format!("{kind}.template"));
        }
        let render = |params| application(set, &template, &params, style, strategy.is_some());
        generators.params(generator)?.into_iter().map(render).collect::<Result<Vec<_>, _>>()
    });
    let applications: Vec<Vec<_>> = generated.into_iter().collect::<Result<_, _>>()?;
    let mut notes = spec.finish();
    notes.extend(annotation_notes(set));
    Ok(Expanded { applications: applications.into_iter().flatten().collect(), strategy, notes })
}

fn application(
    set: &Value,
    template: &Value,
    params: &Params,
    style: Style,
    is_staged: bool,
) -> Result<Application, String> {
    let failed = |why| format!("spec.template: {why}");
    if !template["metadata"].is_object() {
        return Err(failed("its metadata is not a map".to_owned()));
    }
    let mut template = template.clone();
    if params.selector.is_some() {
        for map in ["labels", "annotations"] {
            if let Some(Value::Object(entries)) = template["metadata"].get_mut(map) {
                entries.retain(|_, it| !uses_cluster(it));
            }
        }
    }
    let mut object = style.render_all(&template, &params.values).map_err(failed)?;
    if params.selector.is_some() {
        // A template such as `toJson .` reads the cluster without naming one of its parameters.
        let mut spec = Fields::new("", object["spec"].clone());
        spec.take("destination.server");
        spec.take("destination.name");
        spec.take("info");
        if spec.rest().to_string().contains(ANY_CLUSTER) {
            return Err(failed("it reads all parameters; name those that it needs".to_owned()));
        }
        let name = object::name(&object).replace(ANY_CLUSTER, "").replace("--", "-");
        let name = Some(normalize(&name)).filter(|it| !it.is_empty());
        object["metadata"]["name"] = name.as_deref().unwrap_or(object::name(set)).into();
    }
    Ok(Application { object, selector: params.selector.clone(), is_staged })
}

/// Whether [`expand`] yields the selector of the clusters generator, and not today's clusters.
pub fn keeps_selector(set: &Value) -> bool {
    let spec = &set["spec"];
    let strategy = Strategy::take(&mut Fields::new("spec", spec.clone()), &spec["template"]);
    is_equal_on_all_clusters(set)
        && lost_label(set).is_none()
        && strategy.as_ref().is_none_or(Strategy::selects_cluster_labels)
}

/// Returns a label that a set selects by, and that `kogge join --from argocd` does not copy.
pub fn lost_label(set: &Value) -> Option<String> {
    let generators = clusters_generators(&set["spec"]).into_iter();
    let selectors =
        generators.flat_map(|it| Selector::from_value(&fleet_selector(&it["selector"])));
    selectors.flat_map(|it| it.0).map(|it| it.key).find(|it| !is_copied(it))
}

/// Returns the clusters generators of a spec, a matrix or a merge, at any depth.
pub fn clusters_generators(parent: &Value) -> Vec<&Value> {
    let mut found = Vec::new();
    for generator in items(parent, "/generators") {
        found.extend(generator.get("clusters").filter(|it| it.is_object()));
        found.extend(["matrix", "merge"].iter().flat_map(|it| clusters_generators(&generator[it])));
    }
    found
}

/// Whether the parameters of one clusters generator decide the destination and nothing else.
fn is_equal_on_all_clusters(set: &Value) -> bool {
    let [generator] = items(set, "/spec/generators") else { return false };
    let children = items(generator, "/matrix/generators");
    let all = || children.iter().chain([generator]);
    let mut spec = Fields::new("", set["spec"]["template"]["spec"].clone());
    let destination = json!([spec.take("destination.server"), spec.take("destination.name")]);
    let has_selector = |it: &Value| is_set(&it["selector"]) || it["clusters"]["flatList"] == true;
    let name = scalar(&set["spec"]["template"]["metadata"]["name"]);
    // A list element could replace a parameter of the cluster.
    let elements = all().flat_map(|it| items(it, "/list/elements"));
    let is_replaced = |it: &Value| CLUSTER_PARAMS.iter().any(|name| it.get(name).is_some());
    all().filter(|it| it["clusters"].is_object()).count() == 1
        && !all().any(has_selector)
        && !elements.into_iter().any(is_replaced)
        && !name.contains("metadata")
        && uses_cluster(&destination)
        && !destination.to_string().contains("metadata")
        && !uses_cluster(generator)
        && !["project", "source", "sources", "destination", "syncPolicy", "ignoreDifferences"]
            .iter()
            .any(|it| uses_cluster(spec.get(it)))
}

/// Whether a part of a template uses a parameter of the clusters generator.
pub fn uses_cluster(value: &Value) -> bool {
    let is_used = |text: &str| roots(text).any(|it| CLUSTER_PARAMS.contains(&it));
    flatten(value, true).values().filter_map(Value::as_str).any(is_used)
}

/// Returns the first segment of each word in the actions of a text. These include all parameters
/// that the text names.
fn roots(text: &str) -> impl Iterator<Item = &str> {
    let actions =
        text.split("{{").skip(1).filter_map(|it| it.split_once("}}")).map(|(action, _)| action);
    let is_separator = |it: char| it.is_whitespace() || "()|\"`".contains(it);
    let words = actions.flat_map(move |it| it.split(is_separator));
    words.filter_map(|it| it.trim_start_matches(['-', '.', '$']).split('.').next())
}
