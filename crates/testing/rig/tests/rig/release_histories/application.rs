//! The application of a history, its repository, and the commands of its team.

use kogge_api::rollout::{Phase, RolloutRequest, RolloutStatus};
use kogge_rig::{
    Repository,
    instances::{claim, config_map, kustomization, policy},
};
use kogge_store::Entry;

use crate::{
    approvals::{ALL, ask, migration, status},
    going_back::{CANARY, web},
    mixed_histories::host::{self, Host},
};

/// No pod uses the PVCs, so Helm would wait for their volumes in vain.
const RELEASE: &str = "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: app, namespace: kogge-system}
spec: {interval: 10m, targetNamespace: default, storageNamespace: default,
  install: {disableWait: true}, upgrade: {disableWait: true},
  chart: {spec: {chart: app, sourceRef: {kind: GitRepository, name: shop}}}}
";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    Templates,
    Instances,
    /// Instances of a HelmRelease, whose migration is a hook. This needs the binary.
    Chart,
    /// Like `Chart`, after a switch. Production still has the release of the templates, and its second volume.
    SwitchedChart,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edit {
    /// A new image with its migration.
    Release,
    FailingMigration,
    /// A second PVC, and a ConfigMap.
    AddOrRemoveVolume,
    /// A merge loses the Kustomization or the HelmRelease, or a revert brings it back.
    RemoveOrRevertOwner,
    OtherFile,
}

pub struct Application {
    pub host: Host,
    way: Way,
    repository: Repository,
    version: usize,
    has_failing_migration: bool,
    has_volume: bool,
    has_owner: bool,
    /// The number of commits, and of those that have changed the application's files.
    commits: usize,
    editions: usize,
}

impl Application {
    /// Both clusters run the first version.
    pub fn start(way: Way) -> Self {
        let switches = way == Way::SwitchedChart;
        let way = if switches { Way::Chart } else { way };
        let host = Host::start(if way == Way::Chart { host::Way::Helm } else { host::Way::Rig });
        let mut application = Self {
            host,
            way,
            repository: Repository::with(&[("README", "the shop")]),
            version: 1,
            has_failing_migration: false,
            has_volume: switches,
            has_owner: true,
            commits: 0,
            editions: 0,
        };
        application.repository.commit(&application.files());
        let hub = application.host.hub();
        hub.apply(application.repository.source(
            "kogge-system",
            "shop",
            application.host.interval(),
        ));
        if way != Way::Templates && !switches {
            hub.apply(policy("app", "", ""));
        }
        hub.apply(kustomization("fleet", "shop", "fleet", ""));
        application.host.pass(super::CALM);
        application.apply_stages("approval: true");
        if switches {
            application.switch_with_held_release();
        }
        application
    }

    fn switch_with_held_release(&mut self) {
        let hub = self.host.hub();
        let switch = "switch helmrelease/app -n kogge-system";
        self.has_volume = false;
        self.commit(Edit::Release);
        hub.shows("get helmrelease app -n kogge-system", switch);
        hub.kogge(switch).ok();
        self.host.pass(super::CALM);
    }

    pub fn remove_approval(&self) {
        self.apply_stages("");
    }

    fn apply_stages(&self, production: &str) {
        let hub = self.host.hub();
        hub.apply(format!(
            "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}}, spec: {{
              stages: [{{{CANARY}}}, {{name: production, {production}}}],
              resourceSelectors: [{{apiVersion: '*', kind: '*', namespace: default}},
                {{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: app}},
                {{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: app}}]}}}}"
        ));
        self.host.pass(6);
    }

    fn files(&self) -> Vec<(&'static str, String)> {
        let mut job =
            migration(&format!("migrate-{}", self.version), self.has_failing_migration.into());
        let mut objects = web(&self.version.to_string()) + &claim("default", "data");
        if self.has_volume {
            objects += &(claim("default", "scratch") + &config_map("default", "extra", 1));
        }
        let mut files = vec![("README", format!("{} commits", self.commits))];
        let owner = if self.way == Way::Chart {
            let hook = "annotations: {helm.sh/hook: 'pre-install,pre-upgrade'}, namespace:";
            job = job.replace("namespace:", hook);
            let chart = format!("{{apiVersion: v2, name: app, version: 1.0.{}}}", self.editions);
            files.extend([("app/Chart.yaml", chart), ("app/templates/all.yaml", objects + &job)]);
            RELEASE.to_owned()
        } else {
            files.push(("app/all.yaml", objects + &job));
            kustomization("app", "shop", "app", "")
        };
        let owner = if self.has_owner { &owner } else { "" };
        files.push(("fleet/all.yaml", config_map("kogge-system", "stays", 1) + owner));
        files
    }

    pub fn can_take(&self, edit: Edit) -> bool {
        self.has_owner || matches!(edit, Edit::RemoveOrRevertOwner | Edit::OtherFile)
    }

    /// Whether Helm ends at its hook, which no preview can know.
    pub fn fails_before_its_objects(&self) -> bool {
        self.way == Way::Chart && self.has_failing_migration
    }

    /// Plans a branch and merges it. Returns the plan.
    pub fn commit(&mut self, edit: Edit) -> String {
        match edit {
            Edit::Release | Edit::FailingMigration => {
                self.version += 1;
                self.has_failing_migration = edit == Edit::FailingMigration;
            }
            Edit::AddOrRemoveVolume => self.has_volume ^= true,
            Edit::RemoveOrRevertOwner => self.has_owner ^= true,
            Edit::OtherFile => {}
        }
        self.commits += 1;
        self.editions += usize::from(!matches!(edit, Edit::RemoveOrRevertOwner | Edit::OtherFile));
        self.repository.propose(&self.files());
        let plan = self.host.hub().kogge("plan --from next").ok();
        self.repository.merge();
        plan
    }

    /// Whether the templates are at rest, as a switch needs them.
    pub fn can_switch(&self) -> bool {
        let is_sound = self.has_owner && !self.has_failing_migration;
        self.way == Way::Templates && is_sound && self.status().phase == Phase::Complete
    }

    /// Returns the plan.
    pub fn switch(&mut self) -> String {
        self.way = Way::Instances;
        self.host.hub().kogge("switch kustomization/app -n kogge-system").ok()
    }

    pub fn can_restore(&self) -> bool {
        self.way != Way::Chart
    }

    /// Restores a backup of the hub, and ends the recovery. Returns the preview of that end.
    pub fn restore(&mut self, backup: Vec<Entry>) -> String {
        self.host.rig().recover(backup);
        self.host.pass(super::CALM / 2);
        let preview = self.host.hub().kogge("identity recovered --force").ok();
        // The backup may be from before the switch.
        let parent = self
            .host
            .hub()
            .try_get("kustomization app -n kogge-system -o jsonpath={.status.inventory}");
        if self.way == Way::Instances && parent.is_ok_and(|inventory| !inventory.is_empty()) {
            self.host.pass(super::CALM / 2);
            self.switch();
            self.host.pass(super::CALM);
            self.ask(RolloutRequest::Approve);
        }
        preview
    }

    /// Drains production, and opens it again. Returns the plan.
    pub fn drain(&self) -> String {
        // The exit status is 3 if the application would be down without the cluster.
        let plan = self.host.hub().kogge("drain member2 --no-wait").out;
        assert!(plan.contains("The drain has begun"), "{plan}");
        self.host.pass(super::CALM / 2);
        self.host.hub().kogge("uncordon member2").ok();
        plan
    }

    pub fn status(&self) -> RolloutStatus {
        status(&self.host.hub(), ALL)
    }

    pub fn preview(&self, request: RolloutRequest) -> String {
        let command = format!("{request:?}").to_lowercase();
        self.host.hub().kogge(format!("rollout {command} all --cluster-wide --dry-run")).ok()
    }

    /// Returns the preview of the request.
    pub fn ask(&self, request: RolloutRequest) -> String {
        let preview = self.preview(request);
        ask(&self.host.hub(), ALL, request);
        preview
    }
}
