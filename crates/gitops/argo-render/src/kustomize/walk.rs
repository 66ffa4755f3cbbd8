//! Visits a kustomization and its bases in the repository, to render their charts and to find plugins.

use std::collections::{BTreeMap, BTreeSet};

use kogge_git::{
    Tree,
    path::{join, resolve, split},
    read_kustomization,
};
use kogge_model::{
    json::{self, items},
    yaml::{self, Reading},
};
use serde_json::Value;

use super::{charts::Charts, edit::list};
use crate::{build::Part, error::Error, manifests, settings::Kustomize};

/// The fields with directories that have a kustomization.
const BASES: [&str; 3] = ["resources", "bases", "components"];
const PLUGINS: [&str; 3] = ["generators", "transformers", "validators"];
/// The file with the objects of a kustomization's charts.
const RENDERED: &str = ".helmCharts.yaml";

pub(super) struct Walk<'a> {
    charts: Charts<'a>,
    enables_helm: bool,
    /// The directories that have yet to be read, each with the namespace of its overlays.
    to_visit: Vec<(String, String)>,
    /// The files that kustomize gets in place of those of the repository.
    pub edits: BTreeMap<String, Vec<u8>>,
    /// The namespace that the charts of a kustomization have got.
    namespaces: BTreeMap<String, String>,
}

impl<'a> Walk<'a> {
    pub fn new(part: &'a Part<'a>, tree: &'a Tree, top: &'a Kustomize, enables_helm: bool) -> Self {
        let (to_visit, edits, namespaces) = Default::default();
        Self { charts: Charts { part, tree, top }, enables_helm, to_visit, edits, namespaces }
    }

    /// Starts at the kustomization in `file`, which the source has edited.
    pub fn all(&mut self, file: String, written: &Value, edited: Value) -> Result<(), Error> {
        let top = split(&file).0.to_owned();
        self.visit(file, written, edited, "")?;
        let mut seen = BTreeSet::new();
        while let Some((directory, namespace)) = self.to_visit.pop() {
            // kustomize reports a cycle.
            if directory != top
                && seen.insert((directory.clone(), namespace.clone()))
                && let Some((file, written)) = read_kustomization(self.charts.tree, &directory)?
            {
                self.visit(file, &written, written.clone(), &namespace)?;
            }
        }
        Ok(())
    }

    fn visit(
        &mut self,
        file: String,
        written: &Value,
        mut edited: Value,
        inherited: &str,
    ) -> Result<(), Error> {
        let (directory, _) = split(&file);
        let own = edited["namespace"].as_str().filter(|it| !it.is_empty());
        let namespace = own.unwrap_or(inherited).to_owned();
        let bases = BASES.iter().flat_map(|it| items(&edited[it]));
        let bases = bases.filter_map(|it| resolve(directory, it.as_str()?));
        self.to_visit.extend(bases.map(|it| (it, namespace.clone())));
        for plugin in PLUGINS.iter().flat_map(|it| items(&edited[it])) {
            self.refuse_plugin(&file, json::text(plugin))?;
        }
        if !items(&edited["helmChartInflationGenerator"]).is_empty() {
            return Err(old_generator(&file));
        }
        if !items(&edited["helmCharts"]).is_empty() {
            self.replace_charts(&file, &mut edited, &namespace)?;
        }
        if edited != *written {
            self.edits.insert(file, yaml::to_string(&edited).into_bytes());
        }
        Ok(())
    }

    fn replace_charts(
        &mut self,
        file: &str,
        kustomization: &mut Value,
        namespace: &str,
    ) -> Result<(), Error> {
        if !self.enables_helm {
            let reason = "helmCharts needs --enable-helm in kustomize.buildOptions of the ConfigMap \
                          argocd-cm on the hub";
            return Err(manifests::invalid(file, 0, reason));
        }
        let earlier = self.namespaces.insert(file.to_owned(), namespace.to_owned());
        if earlier.is_some_and(|it| it != namespace) {
            return Err(Error::Unsupported(format!(
                "{file} has helmCharts, and is the base of overlays with different namespaces, \
                 which is not supported in one source; use one source for each overlay"
            )));
        }
        let objects = self.charts.render(file, kustomization, namespace)?;
        let documents: Vec<String> = objects.iter().map(yaml::to_string).collect();
        self.edits.insert(join(split(file).0, RENDERED), documents.join("---\n").into_bytes());
        kustomization.as_object_mut().map(|it| [it.remove("helmCharts"), it.remove("helmGlobals")]);
        list(kustomization, "resources").push(RENDERED.into());
        Ok(())
    }

    /// `item` is the configuration of a plugin, or its path. kustomize reports all other faults.
    fn refuse_plugin(&self, file: &str, item: &str) -> Result<(), Error> {
        let path = resolve(split(file).0, item);
        let content = path.and_then(|it| self.charts.tree.file(&it).ok()?);
        let text = String::from_utf8_lossy(content.as_deref().unwrap_or(item.as_bytes()));
        for it in yaml::documents(&text, Reading::Helm).unwrap_or_default() {
            let Some(kind) = it.value["kind"].as_str() else { continue };
            if it.value["apiVersion"] != "builtin" {
                return Err(Error::needs_plugin(&format!("{file}: {kind}")));
            } else if kind == "HelmChartInflationGenerator" {
                return Err(old_generator(file));
            }
        }
        Ok(())
    }
}

fn old_generator(file: &str) -> Error {
    Error::Unsupported(format!(
        "{file}: HelmChartInflationGenerator is not supported; move the chart to helmCharts"
    ))
}
