//! Converts all objects of the input.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{self, items, text};
use serde_json::Value;

use super::{
    app::{self, App, Application, Clusters, Part},
    charts::{self, Downloads},
    input::Input,
    output::Output,
    project, report,
    selected::{self, Selected},
    set::{self, Rollout},
};

#[derive(Default)]
pub struct Converted {
    pub objects: Vec<Value>,
    /// By the kind and the name of an object of Argo CD.
    notes: BTreeMap<String, BTreeSet<String>>,
    pub left_out: BTreeSet<String>,
}

/// The Applications of an ApplicationSet, or a single one.
struct Group {
    subject: String,
    apps: Vec<App>,
    rollout: Option<Rollout>,
}

/// Blocks while it renders sources and downloads charts.
pub fn convert(input: &Input, downloads: Option<Downloads>) -> Converted {
    let mut converted = Converted::default();
    let mut groups = converted.groups(input);
    separate_collisions(&mut groups);
    converted.search_charts(&mut groups, downloads);
    let mut output = Output::new(input);
    let accounts = converted.accounts(input, &groups, &mut output);
    for Group { subject, apps, rollout } in groups {
        let mut selectors = Vec::new();
        for app in &apps {
            selectors.extend(output.add(app, accounts.get(&app.project).map(String::as_str)));
            let obstacles = app.parts.iter().flat_map(|it| &it.obstacles);
            converted
                .note(&subject, obstacles.map(|it| format!("{} is suspended: {it}", app.name)));
        }
        output.rules.extend(rollout.filter(|_| !apps.is_empty()).map(|it| it.object(&selectors)));
    }
    Converted { objects: output.finish(), ..converted }
}

impl Converted {
    fn groups(&mut self, input: &Input) -> Vec<Group> {
        let mut groups = Vec::new();
        let mut expanded = BTreeSet::new();
        for it in input.all("ApplicationSet") {
            let name = object::name(it);
            let subject = format!("ApplicationSet {name}");
            if let Some(group) = self.with_selector(it, &subject, input) {
                groups.push(group);
                expanded.insert(name);
                continue;
            }
            match set::expand(it, input) {
                Ok(set::Expanded { applications, strategy, notes }) => {
                    self.note(&subject, notes);
                    let note =
                        "spec.generators: they yield no Application today, so the output has none";
                    self.note(&subject, applications.is_empty().then(|| note.to_owned()));
                    let apps = self.apps(&subject, &applications, input);
                    let (rollout, notes) = strategy.map(|it| it.rollout(name, &apps)).unzip();
                    self.note(&subject, notes.into_iter().flatten());
                    groups.push(Group { subject, apps: merged(apps, name), rollout });
                    expanded.insert(name);
                }
                Err(why) if input.all("Application").any(|it| owner(it) == name) => {
                    self.note(&subject, [format!("{why}; its Applications are converted instead")]);
                }
                Err(why) => self.leave_out(&subject, &why),
            }
        }
        for it in input.all("Application").filter(|it| !expanded.contains(owner(it))) {
            let subject = format!("Application {}", object::name(it));
            let given = Application { object: it.clone(), selector: None, is_staged: false };
            let apps = self.apps(&subject, &[given], input);
            groups.push(Group { subject, apps, rollout: None });
        }
        groups
    }

    /// Returns `None` for a set that [`set::expand`] has to expand.
    fn with_selector(&mut self, set: &Value, subject: &str, input: &Input) -> Option<Group> {
        // Such a set needs a variable only to keep the name of its release on each cluster.
        let is_uniform = set::keeps_selector(set);
        if set::clusters_generators(&set["spec"]).is_empty()
            || is_uniform && !input.has_chart_instances
        {
            return None;
        }
        match selected::convert(set, input) {
            Ok(Selected { apps, strategy, notes }) => {
                let (rollout, more) =
                    strategy.map(|it| it.rollout(object::name(set), &apps)).unzip();
                self.note(subject, notes.into_iter().chain(more.into_iter().flatten()));
                Some(Group { subject: subject.to_owned(), apps, rollout })
            }
            Err(why) => {
                let note = format!("spec.generators: later clusters get nothing, because {why}");
                self.note(subject, (!is_uniform).then_some(note));
                None
            }
        }
    }

    /// Gives instances to the charts that templates cannot deliver whole.
    fn search_charts(&mut self, groups: &mut [Group], mut downloads: Option<Downloads>) {
        for Group { subject, apps, .. } in groups {
            for app in apps.iter_mut().filter(|it| !it.has_instances) {
                for release in app.parts.iter().filter(|it| it.kind == "HelmRelease") {
                    let note = match charts::search(release, downloads.as_mut()) {
                        Ok(None) => continue,
                        Ok(Some(sign)) => {
                            app.has_instances = true;
                            format!("its chart gets instances, because it names {sign}")
                        }
                        Err(why) => format!(
                            "its chart was not searched for system objects, which templates \
                             would lack; add --chart-instances ({why})"
                        ),
                    };
                    self.note(subject, [note]);
                }
            }
        }
    }

    fn apps(&mut self, subject: &str, applications: &[Application], input: &Input) -> Vec<App> {
        let mut apps = Vec::new();
        for it in applications {
            match app::convert(it, input) {
                Ok((app, notes)) => {
                    self.note(subject, notes);
                    apps.push(app);
                }
                Err(why) => {
                    self.leave_out(&format!("Application {}", object::name(&it.object)), &why);
                }
            }
        }
        apps
    }

    /// Adds the roles of the projects in use. Returns their ServiceAccounts by project.
    fn accounts(
        &mut self,
        input: &Input,
        groups: &[Group],
        output: &mut Output<'_>,
    ) -> BTreeMap<String, String> {
        let mut used: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for app in groups.iter().flat_map(|it| &it.apps) {
            let namespaces = app.parts.iter().filter_map(|it| it.spec["targetNamespace"].as_str());
            used.entry(&app.project).or_default().extend(namespaces.map(str::to_owned));
        }
        let mut accounts = BTreeMap::new();
        for (name, namespaces) in used {
            let subject = format!("AppProject {name}");
            if let Some(project) = project::find(input, name) {
                let rights = project::rights(project, &namespaces, input);
                self.note(&subject, rights.notes);
                let apps = groups.iter().flat_map(|it| &it.apps);
                for app in apps.filter(|it| it.has_instances && it.project == name) {
                    output.place_roles(&rights.objects, app);
                }
                output.rules.extend(rights.objects);
                accounts.extend(rights.account.map(|it| (name.to_owned(), it)));
            }
        }
        accounts
    }

    fn note(&mut self, subject: &str, notes: impl IntoIterator<Item = String>) {
        self.notes.entry(subject.to_owned()).or_default().extend(notes);
    }

    fn leave_out(&mut self, subject: &str, why: &str) {
        self.note(subject, [format!("left out: {why}")]);
        self.left_out.insert(subject.to_owned());
    }

    pub fn report(&self) -> String {
        report::write(&self.notes)
    }
}

/// Returns the name of the ApplicationSet that has generated an Application, or nothing.
fn owner(application: &Value) -> &str {
    let mut owners = items(application, "/metadata/ownerReferences").iter();
    owners.find(|it| it["kind"] == "ApplicationSet").map_or("", |it| text(it, "/name"))
}

/// Combines Applications that differ only in their cluster, and then the variants of one Application
/// for different clusters. A single result gets the set's name.
fn merged(apps: Vec<App>, set: &str) -> Vec<App> {
    let count = apps.len();
    let equal = combined(apps, |a, b| a.parts == b.parts);
    let mut merged = combined(equal, is_variant);
    if let ([only], 2..) = (merged.as_mut_slice(), count) {
        set.clone_into(&mut only.name);
    }
    merged
}

fn combined(apps: Vec<App>, fits: impl Fn(&App, &App) -> bool) -> Vec<App> {
    let mut merged = Vec::<App>::new();
    for app in apps {
        let first = merged.iter_mut().find(|it| it.project == app.project && fits(it, &app));
        let Some(first) = first else {
            merged.push(app);
            continue;
        };
        let (Clusters::Named(all), Clusters::Named(own)) = (&mut first.clusters, &app.clusters)
        else {
            merged.push(app);
            continue;
        };
        all.extend(own.iter().cloned());
        if let Value::Object(labels) = &mut first.labels {
            labels.retain(|name, value| app.labels[name] == *value);
        }
        if first.parts != app.parts {
            first.has_instances = true;
            first.variants.extend(own.iter().map(|it| (it.clone(), app.parts.clone())));
        }
    }
    merged
}

/// Whether two Applications put the same kind of content into one namespace of different clusters.
fn is_variant(a: &App, b: &App) -> bool {
    let (Clusters::Named(first), Clusters::Named(second)) = (&a.clusters, &b.clusters) else {
        return false;
    };
    let is_alike = |(a, b): (&Part, &Part)| {
        let is_equal = |path: &str| a.spec.pointer(path) == b.spec.pointer(path);
        (a.kind, &a.obstacles) == (b.kind, &b.obstacles)
            && is_equal("/targetNamespace")
            && is_equal("/chart/spec/chart")
    };
    first.is_disjoint(second)
        && a.namespace_metadata == b.namespace_metadata
        && a.parts.len() == b.parts.len()
        && a.parts.iter().zip(&b.parts).all(is_alike)
}

/// The hub has one template of each name, so Applications for different clusters with the same
/// objects need instances. Without a render, only equal releases and repositories point to those.
fn separate_collisions(groups: &mut [Group]) {
    let identity = |part: &Part| {
        let name = part.spec.get("releaseName").unwrap_or(&part.source.spec["url"]);
        format!("{} {name}", part.spec["targetNamespace"])
    };
    let mut clusters: BTreeMap<String, Vec<Clusters>> = BTreeMap::new();
    for app in groups.iter().flat_map(|it| &it.apps) {
        for part in &app.parts {
            clusters.entry(identity(part)).or_default().push(app.clusters.clone());
        }
    }
    for app in groups.iter_mut().flat_map(|it| &mut it.apps) {
        let collides = |part| clusters[&identity(part)].iter().any(|it| *it != app.clusters);
        app.has_instances |= app.parts.iter().any(collides);
    }
}
