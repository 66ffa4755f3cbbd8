//! Reads the selected objects, and passes them to the tarball.

use kogge_backup::{
    ApiResource, BackupSelection, ObjectRef, Outcome, Problem, Report, Source, Unsaved,
};
use kogge_bucket::Writer;
use kogge_model::{
    Resource,
    object::{name, namespace},
};
use serde_json::Value;

use super::options::Take;
use crate::{
    api::{
        Api, DEFINITIONS, NAMESPACES, Refusal, discovery::resource, item::Item, pages::Pages, path,
    },
    error::Error,
    limits::Progress,
    log::Log,
};

const NOT_SAVED: &str = "NotSaved";
const UNKNOWN_RESOURCE: &str = "UnknownResource";

/// One of the methods of [`BackupSelection`] that decide on an object.
type Select = fn(&mut BackupSelection, &str, &Value) -> bool;

pub struct Collection<'a> {
    api: &'a Api,
    take: &'a Take,
    selection: BackupSelection,
    writer: &'a mut Writer,
    log: &'a mut Log,
    pub report: Report,
    pub denials: Denials,
    pub volumes_without_data: u64,
}

/// The requests that RBAC denied.
#[derive(Default)]
pub struct Denials {
    pub count: usize,
    pub first: Option<String>,
}

/// A resource, and the way in which its objects are selected.
struct Pass {
    id: String,
    api_version: String,
    resource: Resource,
    select: Select,
    fields: &'static [&'static str],
}

impl Pass {
    fn new(of: &ApiResource, select: Select) -> Self {
        let id = of.id();
        let api_version = of.api_version();
        let fields = BackupSelection::read_fields(&id);
        Self { id, api_version, resource: resource(of), select, fields }
    }
}

impl<'a> Collection<'a> {
    pub fn new(
        api: &'a Api,
        take: &'a Take,
        selection: BackupSelection,
        writer: &'a mut Writer,
        log: &'a mut Log,
    ) -> Self {
        let report = Report::default();
        let denials = Denials::default();
        Self { api, take, selection, writer, log, report, denials, volumes_without_data: 0 }
    }

    pub async fn run(&mut self) -> Result<(), Error> {
        for resource in self.selection.resources().to_vec() {
            let pass = Pass::new(&resource, BackupSelection::select);
            let before = self.writer.count();
            self.list_selected(&resource, &pass).await?;
            if pass.id == NAMESPACES && self.report.errors() == 0 {
                self.warn_of_missing_namespaces();
            }
            let saved = self.writer.count() - before;
            if saved > 0 {
                self.log.info(format_args!("Backed up {saved} items of {}", pass.id));
            }
        }
        for resource in self.selection.binding_resources() {
            let pass = Pass::new(&resource, BackupSelection::select_binding);
            self.list(&pass, "", "").await?;
        }
        while let Some((resource, at)) = self.selection.next_additional() {
            let pass = Pass::new(&resource, BackupSelection::select_additional);
            self.get(&pass, &at).await?;
        }
        for warning in self.selection.warnings() {
            self.report.warn(None, Problem::new(UNKNOWN_RESOURCE, warning));
        }
        Ok(())
    }

    fn warn_of_missing_namespaces(&mut self) {
        for name in self.selection.missing_namespaces() {
            let message = format!("the namespace {name} does not exist");
            self.report.warn(None, Problem::new("NotFound", message));
        }
    }

    async fn list_selected(&mut self, resource: &ApiResource, pass: &Pass) -> Result<(), Error> {
        for at in self.selection.first(resource) {
            self.get(pass, &at).await?;
        }
        let of_spec = self.selection.label_query().filter(|_| pass.id != NAMESPACES);
        let of_caller = self.take.filter.label_selector(&pass.resource);
        let selector = of_spec.into_iter().chain(of_caller).collect::<Vec<_>>().join(",");
        let namespaces = self.selection.namespaces().filter(|_| resource.namespaced);
        for namespace in namespaces.unwrap_or_else(|| vec![String::new()]) {
            self.list(pass, &namespace, &selector).await?;
        }
        Ok(())
    }

    async fn list(&mut self, pass: &Pass, namespace: &str, selector: &str) -> Result<(), Error> {
        let action = match namespace {
            "" => format!("could not list {}", pass.id),
            _ => format!("could not list {} in namespace {namespace}", pass.id),
        };
        let mut pages = Pages::new(self.api, &pass.resource, namespace, selector);
        while let Some(page) = pages.next().await? {
            let page = match page {
                Ok(page) => page,
                Err(refusal) => {
                    self.refused(None, &refusal, &action);
                    break;
                }
            };
            for json in &page.items {
                self.save(pass, json).await?;
            }
            let done = self.writer.count() as u64;
            (self.take.progress)(Progress { total: done.saturating_add(page.remaining), done });
        }
        Ok(())
    }

    async fn get(&mut self, pass: &Pass, at: &ObjectRef) -> Result<(), Error> {
        match self.api.bytes(&path(&pass.resource, &at.namespace, Some(&at.name))).await? {
            Ok(json) => self.save(pass, &json).await?,
            // The resources of aggregated APIs have no CustomResourceDefinition.
            Err(refusal) if refusal.is(404) && pass.id == DEFINITIONS => {}
            Err(refusal) => self.refused(Some(at), &refusal, "could not get it"),
        }
        Ok(())
    }

    async fn save(&mut self, pass: &Pass, json: &[u8]) -> Result<(), Error> {
        let Some(item) = Item::parse(json, pass.fields) else {
            let action = format!("could not read an object of {}", pass.id);
            self.report.fail(None, Refusal::malformed().problem(&action));
            return Ok(());
        };
        let object = &item.head;
        let is_selected = self.take.filter.object(&pass.resource, object)
            && (pass.select)(&mut self.selection, &pass.id, object);
        if !is_selected {
            return Ok(());
        }
        let entry = kogge_bucket::Item {
            resource: &pass.id,
            api_version: &pass.api_version,
            kind: &pass.resource.kind,
            namespace: namespace(object),
            name: name(object),
        };
        match self.writer.add(&entry, &item.complete(&pass.resource)).await {
            Ok(true) => self.record_unsaved(&pass.id, object),
            Ok(false) => {}
            Err(
                error
                @ (kogge_bucket::Error::Invalid { .. } | kogge_bucket::Error::TooLarge { .. }),
            ) => {
                let problem = Problem::new(NOT_SAVED, error.to_string());
                self.report.record(&ObjectRef::of(&pass.id, object), Outcome::Failed(problem));
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// The pods and PVCs of the hub are templates, and their copies count on each cluster.
    fn record_unsaved(&mut self, resource: &str, object: &Value) {
        let Unsaved { has_data, warnings } = Unsaved::of(resource, object);
        if self.take.backup.source() != Source::Hub {
            self.volumes_without_data += u64::from(has_data);
            for warning in warnings {
                self.report.warn(Some(&ObjectRef::of(resource, object)), warning);
            }
        }
    }

    /// An object or a resource that was deleted during the backup is only a warning.
    fn refused(&mut self, at: Option<&ObjectRef>, refusal: &Refusal, action: &str) {
        let problem = refusal.problem(action);
        if refusal.is(404) {
            return self.report.warn(at, problem);
        }
        if refusal.is(403) {
            self.denials.count += 1;
            self.denials.first.get_or_insert_with(|| problem.message.clone());
        }
        self.report.fail(at, problem);
    }
}
