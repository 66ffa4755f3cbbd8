//! The parents that get another version on a cluster after a request to their rollout, and the commits
//! that come with it. `charts` renders their objects.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::rollout::Phase;
use kogge_flux::{
    Fleet as _, Git, Staged,
    preview::{self, Difference, Log, Origin, Preview},
    stages,
};
use kogge_model::{ObjectKey, secrets::is_secret, text::cut, well_known::UNSTAGED};
use kogge_placement::{Cluster, instances, overrides::OverridePolicy};
use kogge_plan::{Commit, Commits, Plan, Remark};
use kogge_stages::fleet::{FluxFleet, flux_context};
use kogge_state::policies;
use kogge_sync::canonical;
use serde_json::{Value, json};

use super::{reader::Reader, waiting::Waiting};

/// The characters of a commit's title or author.
const LONGEST_TEXT: usize = 200;

/// Adds the commits to the plan, and returns the other changes of the parents.
pub(super) fn describe(
    reader: &Reader,
    git: &Git,
    waiting: &Waiting,
    plan: &mut Plan,
) -> Vec<Difference> {
    let live = &reader.live;
    let mut differences = Vec::new();
    let mut keys = live.hub.cache.keys(|(group, kind)| policies::is_parent_kind(group, kind));
    keys.retain(|it| !waiting.is_foreign(it));
    for parent in keys.iter().filter_map(|it| live.hub.cache.value(it)).filter(stages::may_run) {
        let key = ObjectKey::of(&parent);
        let Some(policy) = live.policies.select_for_instances(&parent) else { continue };
        let limits = live.hub.tenants.limits_of(&parent);
        let is_selected = |cluster: &&Cluster| {
            instances::selects(&policy, cluster, true) && limits.forbidding(cluster).is_none()
        };
        for cluster in live.policies.clusters().iter().filter(is_selected) {
            let mut both =
                [live, &reader.copy].map(|it| FluxFleet::of(it).staged(&parent, cluster));
            if let [Some(old), Some(new)] = &mut both
                && reader.may("get", &key)
            {
                move_commits(reader, git, old, new, plan);
            }
            let versions = both.map(|it| it.and_then(version));
            if versions[1].is_some() && versions[0] != versions[1] {
                let origin =
                    Origin { owner: key.clone(), root: key.clone(), cluster: cluster.name.clone() };
                differences.push(Difference { origin, key: key.clone(), versions });
            }
        }
    }
    differences
}

/// Names each Secret that an undo sets back, also to a caller who may not read it.
pub(super) fn add_old_secrets(reader: &Reader, preview: &Preview, plan: &mut Plan) {
    let mut secrets = BTreeSet::new();
    for rollout in reader.live.hub.rollouts.all().iter().filter(|it| reader.may("get", &it.key)) {
        let planned = reader.copy.hub.rollouts.get(&rollout.key);
        let undo = planned.and_then(|it| it.status.undo.clone());
        if let Some(undo) = undo.filter(|it| rollout.status.undo.as_ref() != Some(it)) {
            let found = rollout.secrets_set_back(rollout.status.running(), undo.revision);
            secrets.extend(found.into_iter().cloned());
        }
    }
    let is_set_back = |change: &&Difference| {
        is_secret(&change.key)
            && change.versions.iter().all(Option::is_some)
            && reader.may("get", &change.origin.root)
    };
    secrets.extend(preview.differences.iter().filter(is_set_back).map(|it| it.key.clone()));
    let message = format!(
        "the undo sets it back to its earlier content; to keep the present one, give it the annotation {UNSTAGED}=true"
    );
    plan.warnings.extend(secrets.iter().map(|key| Remark::new(key, &message)));
}

/// Warns of each undone rollout in which the planned change starts a revision. The plan compares with the hub's
/// newest version, which the clusters of such a rollout do not run.
pub(super) fn add_undone(reader: &Reader, preview: &Preview, plan: &mut Plan) {
    let hooks = preview.hooks.iter().map(|(origin, _)| origin);
    let origins = preview.differences.iter().map(|it| &it.origin).chain(hooks);
    let changes = plan.hub.iter().chain(plan.clusters.iter().flat_map(|it| &it.changes));
    let changed: BTreeSet<&ObjectKey> =
        origins.map(|it| &it.root).chain(changes.map(|it| &it.object)).collect();
    let message = "its last release was undone; this change also releases all of that again which it does not \
                   revert, and the plan shows only the change itself";
    for rollout in
        reader.live.hub.rollouts.all().iter().filter(|it| it.status.phase == Phase::Undone)
    {
        let first = rollout.objects().find(|it| changed.contains(it) && reader.may("get", it));
        let about = first.map(|it| if reader.may("get", &rollout.key) { &rollout.key } else { it });
        plan.warnings.extend(about.map(|it| Remark::new(it, message)));
    }
}

/// Takes the sources whose commits the plan can list out of both versions.
fn move_commits(reader: &Reader, git: &Git, old: &mut Staged, new: &mut Staged, plan: &mut Plan) {
    let hub = flux_context(&reader.live);
    let is_undo = new.stage.is_undo;
    new.stage.sources.retain(|id, planned| {
        let Some(present) = old.stage.sources.get(id) else { return true };
        let Some(logs) = preview::logs(&hub, git, id, [present, planned], is_undo) else {
            return true;
        };
        for it in logs {
            add(plan, it);
        }
        old.stage.sources.remove(id);
        false
    });
}

/// Clusters may start from different commits, so the longest list of a source counts.
fn add(plan: &mut Plan, log: Log) {
    let commits = log.commits.into_iter().map(|(id, it)| Commit {
        id,
        title: cut(&it.subject, LONGEST_TEXT, "..."),
        author: cut(&it.author, LONGEST_TEXT, "..."),
    });
    let new = Commits {
        source: log.source,
        commits: commits.collect(),
        undone: log.is_taken_back,
        incomplete: !log.is_complete,
    };
    let length = |it: &Commits| (it.commits.len(), it.incomplete);
    match plan.commits.iter_mut().find(|it| it.source == new.source && it.undone == new.undone) {
        Some(known) if length(known) < length(&new) => *known = new,
        Some(_) => {}
        None => plan.commits.push(new),
    }
}

/// The spec of a parent, with the revision of each source and a hash of each override policy.
fn version(Staged { parent, stage, overrides, .. }: Staged) -> Option<Value> {
    let sources: BTreeMap<_, _> =
        stage.sources.into_iter().map(|(id, artifact)| (id, artifact.revision)).collect();
    let hash =
        |it: &OverridePolicy| canonical::hash(format!("{:?}", it.spec).as_bytes())[..8].to_owned();
    let overrides: BTreeMap<_, _> = overrides.iter().map(|it| (&it.name, hash(it))).collect();
    let mut version = parent?;
    version["sources"] = json!(sources);
    version["overridePolicies"] = json!(overrides);
    Some(version)
}
