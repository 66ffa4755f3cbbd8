//! Converts all objects of the input. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{self, items, text};
use serde_json::Value;

use super::{
    app::{self, App, Application, Clusters, Part},
    input::Input,
    output::Output,
    project,
    set::{self, Rollout},
};

const GENERAL: &str = "\
Differences for all Applications:
  A Kustomization moves all its objects to the destination's namespace, also those that name another.
  Deleting a HelmRelease uninstalls its release, also without Argo CD's finalizer.
  Argo CD's hooks, sync waves and custom health checks have no effect.
";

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

pub fn convert(input: &Input) -> Converted {
    let mut converted = Converted::default();
    let mut groups = converted.groups(input);
    suspend_collisions(&mut groups);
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
        let (mut groups, mut expanded) = (Vec::new(), BTreeSet::new());
        for it in input.all("ApplicationSet") {
            let name = object::name(it);
            let subject = format!("ApplicationSet {name}");
            match set::expand(it, input) {
                Ok(set::Expanded { applications, strategy, notes }) => {
                    self.note(&subject, notes);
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
                let rights = project::rights(project, &namespaces, &input.namespace);
                self.note(&subject, rights.notes);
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
        let mut text = String::new();
        for (subject, notes) in self.notes.iter().filter(|it| !it.1.is_empty()) {
            text += &format!("{subject}:\n");
            text.extend(notes.iter().map(|it| format!("  {it}\n")));
        }
        text + GENERAL
    }
}

/// Returns the name of the ApplicationSet that has generated an Application, or nothing.
fn owner(application: &Value) -> &str {
    let mut owners = items(application, "/metadata/ownerReferences").iter();
    owners.find(|it| it["kind"] == "ApplicationSet").map_or("", |it| text(it, "/name"))
}

/// Combines Applications that differ only in their cluster. A single result gets the set's name.
fn merged(apps: Vec<App>, set: &str) -> Vec<App> {
    let (count, mut merged) = (apps.len(), Vec::<App>::new());
    for app in apps {
        let is_equal = |it: &&mut App| it.parts == app.parts && it.project == app.project;
        match (merged.iter_mut().find(is_equal), &app.clusters) {
            (Some(App { clusters: Clusters::Named(all), labels, .. }), Clusters::Named(own)) => {
                all.extend(own.iter().cloned());
                if let Value::Object(labels) = labels {
                    labels.retain(|name, value| app.labels[name] == *value);
                }
            }
            _ => merged.push(app),
        }
    }
    if let ([only], 2..) = (merged.as_mut_slice(), count) {
        set.clone_into(&mut only.name);
    }
    merged
}

/// The hub has one object of each name, so variants for different clusters would overwrite each
/// other. Without a render, only equal releases and equal repositories point to such variants.
fn suspend_collisions(groups: &mut [Group]) {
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
        for part in &mut app.parts {
            if clusters[&identity(part)].iter().any(|it| *it != app.clusters) {
                part.obstacles.insert(
                    "an Application for other clusters may have the same objects in its namespace",
                );
            }
        }
    }
}
