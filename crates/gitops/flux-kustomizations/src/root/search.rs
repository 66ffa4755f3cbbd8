//! Reads the settings of a root in Git, and follows them from branch to branch.
//!
//! The search starts at the root's present branch. So a commit to another branch never moves a cluster.

use kogge_api::{
    Condition,
    flux::{Instance, InstanceStage, Kustomization},
};
use kogge_flux_core::{
    bootstrap::{self, BOOTSTRAP_HELD, CONFIRMED, Found, Settings, Taken, Variant},
    destination::sharing,
};
use kogge_flux_instances::children;
use kogge_model::{json::is_set, object, secrets::is_marked, well_known::SHARE_WITH_CLUSTERS};
use kogge_owners::{lineage, tenancy::Identity};
use serde::Deserialize as _;
use serde_json::Value;

use super::{BOOTSTRAP_FAILED, directory::Directory, prerequisites};
use crate::{KustomizationController, attempt, build::Rendered, decide::Attempt, source_of};

pub(super) const ACCOUNT: &str = "serviceAccountName";
/// Branches that name each other end a search after this many steps.
const MAX_STEPS: usize = 4;

pub(super) struct Search<'a> {
    pub controller: &'a KustomizationController,
    /// The instance without the settings of Git.
    pub written: Value,
    pub root: Kustomization,
    /// The source that the parent names, or null.
    pub origin: Value,
    present: Settings,
    /// A plan writes nothing, and reads no cluster.
    pub is_plan: bool,
}

pub(super) struct Finding {
    pub settings: Settings,
    /// `None` if the instance is no root.
    pub condition: Option<Condition>,
}

pub(super) enum Stop {
    /// The hub has not fetched or read this input.
    Unfetched(String),
    /// The instance's present directory cannot be rendered.
    Unreadable(Box<Attempt>),
    Refused(Box<Attempt>),
}

pub(super) fn refused(message: String) -> Stop {
    Stop::Refused(Box::new(Attempt::failed("", BOOTSTRAP_FAILED, message)))
}

impl<'a> Search<'a> {
    pub fn new(controller: &'a KustomizationController, instance: &Value, is_plan: bool) -> Self {
        let written = bootstrap::as_written(instance);
        // Without a spec the search finds no source, and the render of the instance names the fault.
        let root = Kustomization::deserialize(&written).unwrap_or_default();
        let origin = controller.hub.cache.unmanaged(&source_of(&root)).unwrap_or_default();
        // An administrator can remove the record, so that the root starts again.
        let taken =
            Taken::of(instance).filter(|_| is_plan || Settings::recorded(instance).is_some());
        let present = taken.map_or_else(|| Settings::none(&written), |it| it.settings);
        Self { controller, written, root, origin, present, is_plan }
    }

    pub async fn run(self) -> Result<Finding, Stop> {
        if !self.controller.may_use_source(&self.root) {
            return Ok(self.nothing());
        }
        if self.is_held() {
            return self.compare().await;
        }
        let stage = InstanceStage::of(&self.written);
        let start = self.present.clone().at(stage.as_ref());
        let mut found = self.follow(start.clone()).await?;
        found.settings.record_switch(start, stage.as_ref());
        Ok(found)
    }

    pub fn cluster(&self) -> &str {
        Instance::of(&self.written).map_or("", |it| it.cluster)
    }

    /// A hold never takes a root back that has switched.
    fn is_held(&self) -> bool {
        let key = lineage::parent_of(&self.written);
        let parent =
            key.and_then(|it| self.controller.hub.cache.unmanaged(&it)).unwrap_or_default();
        self.present.digest.is_empty()
            && sharing::lists(&parent, BOOTSTRAP_HELD, self.cluster())
            && object::annotation(&parent, &format!("{CONFIRMED}{}", self.cluster()))
                != Some("true")
    }

    fn nothing(&self) -> Finding {
        Finding { settings: Settings::none(&self.written), condition: None }
    }

    /// Only names the settings.
    async fn compare(&self) -> Result<Finding, Stop> {
        let directory = self.find(self.files(None).await?).await.map_err(Stop::Unreadable)?;
        let Some(Directory { found, objects, .. }) = directory else { return Ok(self.nothing()) };
        let in_git = self.settings(&found, &objects);
        let condition = Some(self.unconfirmed(&in_git, &found));
        Ok(Finding {
            settings: Settings { source: in_git.source, ..Settings::none(&self.written) },
            condition,
        })
    }

    async fn follow(&self, mut settings: Settings) -> Result<Finding, Stop> {
        for step in 0..MAX_STEPS {
            let stop = if step == 0 { Stop::Unreadable } else { Stop::Refused };
            let files = self.files(settings.variant.as_ref()).await?;
            let Some(directory) = self.find(files).await.map_err(stop)? else {
                let condition = self.departed(&settings);
                return Ok(if condition.is_some() {
                    Finding { settings, condition }
                } else {
                    self.nothing()
                });
            };
            let mut next = self.settings(&directory.found, &directory.objects);
            let is_open = directory.found.source["spec"].to_string().contains("${");
            if next.variant == settings.variant || is_open {
                next = self.complete(&directory, next).await?;
            }
            if next.variant == settings.variant {
                let condition = Some(self.followed(&next, Some(&directory.found)));
                return Ok(Finding { settings: next, condition });
            }
            settings = next;
        }
        Err(refused(format!(
            "spec.ref of the root's source in {} leads from branch to branch without an end; let the \
             branch that the cluster should follow name itself",
            self.root.spec.path
        )))
    }

    /// The settings after the root's own variables and patches, which Flux also applies to the root.
    async fn complete(&self, directory: &Directory, first: Settings) -> Result<Settings, Stop> {
        let found = &directory.found;
        found.refusal(&self.origin).map_or(Ok(()), |it| Err(refused(it)))?;
        let mut reader = self.written.clone();
        first.clone().merge_into(&mut reader);
        let is_new = found.digest != self.present.digest;
        if is_new && !self.is_plan && !prerequisites::among(found, &directory.objects).is_empty() {
            let fields = ["patches", "components", "ignoreMissingComponents"];
            let needed =
                prerequisites::among(found, &self.render_again(directory, &reader, &fields).await?);
            let created = prerequisites::create(&self.controller.hub, &self.root, needed).await;
            created.map_err(|it| Stop::Refused(Box::new(attempt::failure("", it))))?;
        }
        let has_variables = found.has_variables() && is_set(&reader["spec"]["postBuild"]);
        let reads_cluster = has_variables && !sharing::values_of(&reader).is_empty();
        if reads_cluster && self.is_plan {
            let unread = Stop::Unfetched("the variables of the cluster".to_owned());
            return if is_new { Err(unread) } else { Ok(self.present.clone()) };
        }
        if !has_variables && !first.fields.contains_key("patches") {
            return Ok(first);
        }
        // The patches of the parent are not meant for the root.
        reader["spec"]["patches"] = found.kustomization["spec"]["patches"].clone();
        let fields: &[&str] = if has_variables { &["patches", "postBuild"] } else { &["patches"] };
        let objects = self.render_again(directory, &reader, fields).await?;
        let second =
            Found::among(&self.controller.hub.cache, &objects, &self.root, &source_of(&self.root));
        // The settings are stored in the clear, so a variable of a Secret stays a variable.
        let second = second.filter(|it| !is_marked(&it.kustomization) && !is_marked(&it.source));
        let Some(settings) = second.map(|it| self.settings(&it, &objects)) else {
            return Ok(first);
        };
        if reads_cluster && settings.variant.is_some() && settings.variant != first.variant {
            self.check_shared()?;
        }
        Ok(Settings { digest: first.digest, ..settings })
    }

    /// A variant has the credentials of the hub's source, and staging must not choose production's files.
    fn check_shared(&self) -> Result<(), Stop> {
        let cluster = self.cluster();
        if sharing::lists(&self.origin, SHARE_WITH_CLUSTERS, cluster) {
            return Ok(());
        }
        Err(refused(format!(
            "a variable of cluster {cluster} would choose the branch of the root; to allow that, run: {}",
            sharing::how_to_list(&self.origin, SHARE_WITH_CLUSTERS, cluster)
        )))
    }

    fn settings(&self, found: &Found, objects: &Rendered) -> Settings {
        let mut own = found.clone();
        children::name_targets(
            &self.controller.hub,
            &self.root.metadata,
            &mut own.kustomization,
            objects,
        );
        let mut fields = own.fields();
        if !self.may_choose_account() {
            fields.remove(ACCOUNT);
        }
        let source = own.source["spec"].take();
        // The root itself applies a source that is an instance.
        let variant = Variant::between(&self.origin, &source)
            .filter(|_| Instance::of(&self.origin).is_none());
        Settings { digest: own.digest, fields, variant, source, ..Settings::none(&self.written) }
    }

    /// Git may only lower the rights of a root.
    pub fn may_choose_account(&self) -> bool {
        self.controller.hub.tenants.identity(&self.root) == Identity::Hub
    }
}
