//! Compares a listed cluster with the fleet, and joins it or updates its Cluster.

use std::collections::BTreeMap;

use kogge_api::{
    condition, find_condition,
    fleet::{Cluster, SyncMode},
    read, reason,
};
use kogge_client::{
    Apply, Client,
    command_error::{CommandError, Context as _, Result, refuse, require},
};
use kogge_model::{command, names, object, text};
use serde_json::Value;

use super::{
    copied::{self, Copied, JOINED_FROM},
    listed::Listed,
};
use crate::{Facts, Grant, Join, Options, check_version, cluster_id, clusters};

/// A second owner of the copied fields. So they stay when `kogge join NAME` or `kogge replace`
/// applies the Cluster without them.
const COPY: Apply<'_> = Apply { manager: "kogge-join-from", force: true, dry_run: false };

pub struct Settings {
    /// Names in the fleet, by the tool's name or server.
    pub names: BTreeMap<String, String>,
    /// The keys of the labels to copy. `None` for all.
    pub labels: Option<Vec<String>>,
    /// The keys of the labels with the region, the zone and the provider.
    pub location: [Option<String>; 3],
    pub allows_programs: bool,
    /// The rights on new clusters. A member keeps its mode.
    pub grant: Grant,
}

/// Plans the clusters of one list in turn.
pub struct Planner<'a> {
    hub: &'a Client,
    settings: Settings,
    /// The Clusters of the fleet before the run.
    members: Vec<Value>,
    /// The Clusters that earlier steps add. In a dry run, the fleet never gets them.
    added: Vec<Value>,
}

/// The writes for one cluster.
pub struct Step {
    /// The name in the fleet.
    pub name: String,
    /// The fields that change in the Cluster of a member.
    pub changes: Vec<String>,
    /// An earlier entry of the list adds the same cluster.
    pub is_repeated: bool,
    join: Option<(Join, Value)>,
    /// `None` for a member that does not follow the listed cluster.
    update: Option<Update>,
}

struct Update {
    patch: Value,
    /// A Cluster with only the copied fields.
    wanted: Value,
}

impl<'a> Planner<'a> {
    pub async fn new(hub: &'a Client, settings: Settings) -> Result<Self> {
        let members = hub.list(&clusters(hub).await?, "", "").await;
        let members = members.context("could not list the fleet's clusters")?;
        Ok(Self { hub, settings, members, added: Vec::new() })
    }

    pub fn copied(&self, listed: &Listed) -> Copied {
        Copied::new(listed, self.settings.labels.as_deref(), &self.settings.location)
    }

    /// Runs all checks and writes nothing.
    pub async fn plan(&self, listed: &Listed) -> Result<Step> {
        let login = listed.login.as_ref().map_err(CommandError::refused)?;
        require(
            self.settings.allows_programs || login.program().is_none(),
            "its Secret names a program; to run that on this machine, add --allow-exec",
        )?;
        let (cluster, address) = login.connect().await?;
        check_version(&cluster).await?;
        let uid = cluster_id(&cluster).await?;
        let is_same = |it: &&Value| it["spec"]["id"] == uid.as_str();
        let copied = self.copied(listed);
        if let Some(earlier) = self.added.iter().find(is_same) {
            return repeated(earlier, &copied);
        }
        let member = self.members.iter().find(is_same);
        let name = match member {
            Some(member) => object::name(member).to_owned(),
            None => self.free_name(listed)?,
        };
        let stored = member.unwrap_or(&Value::Null);
        require(!object::is_deleting(stored), format!("it is leaving the fleet as {name}"))?;
        if member.is_some() && object::annotation(stored, JOINED_FROM) != Some(&listed.origin) {
            return left_alone(stored, &copied, &listed.origin);
        }
        let wanted = copied.object(&name, stored);
        let patch = copied::patch(stored, &wanted);
        let changes = member.map(|it| copied::changes(it, &patch)).unwrap_or_default();
        let grant = self.settings.grant;
        let join = Join { name: name.clone(), cluster, address, take_over: false, grant };
        let join = match member {
            None => {
                let location = copied.location.each_ref().map(Option::as_deref);
                let mut object = join.check(self.hub, Facts { labels: &[], location }).await?;
                // A Cluster without its labels would match a selector with NotIn for a moment.
                object["metadata"] = wanted["metadata"].clone();
                Some((join, object))
            }
            Some(member) if refuses_token(member)? => {
                require(
                    !self.stays_managed(&name),
                    "it is managed and needs new credentials; for those, leave out --read-only",
                )?;
                let object = join.check_replacement(self.hub, member).await?;
                Some((join, object))
            }
            Some(_) => None,
        };
        Ok(Step { name, changes, is_repeated: false, join, update: Some(Update { patch, wanted }) })
    }

    /// Whether the run is for read-only clusters, and this one is a managed member.
    pub fn stays_managed(&self, name: &str) -> bool {
        let mut members = self.members.iter().filter_map(|it| read::<Cluster>(it).ok());
        let is_managed = |it: &Cluster| !it.spec.id.is_empty() && !it.spec.is_read_only();
        self.settings.grant.is_read_only()
            && members.any(|it| it.metadata.name == name && is_managed(&it))
    }

    /// Remembers the cluster that a step adds, since a list may have a name or a cluster twice.
    pub fn record(&mut self, step: &Step) {
        let Some((_, object)) = &step.join else { return };
        if self.members.iter().all(|it| it["spec"]["id"] != object["spec"]["id"]) {
            self.added.push(object.clone());
        }
    }

    fn free_name(&self, listed: &Listed) -> Result<String> {
        let given = &self.settings.names;
        let name = given.get(&listed.name).or(given.get(&listed.server)).unwrap_or(&listed.name);
        let has_name = |it: &&Value| object::name(it) == name;
        // A Cluster without an id comes from a Federation, and waits for its credentials.
        let has_joined = |it: &Value| !object::text(it, "/spec/id").is_empty();
        let fault = match names::cluster_name(name) {
            Err(why) => format!("its name is not valid in a fleet: {why}"),
            Ok(()) if self.members.iter().filter(has_name).any(has_joined) => {
                format!("another cluster is already a member as {name}")
            }
            Ok(()) if self.added.iter().any(|it| object::name(it) == name) => {
                format!("another cluster of the list has the name {name}")
            }
            Ok(()) => return Ok(name.clone()),
        };
        let old = if listed.server.is_empty() { &listed.name } else { &listed.server };
        refuse(format!("{fault}; add {}", command!("--cluster {}=NAME", old)))
    }
}

/// The first entry of a cluster decides its labels.
fn repeated(earlier: &Value, copied: &Copied) -> Result<Step> {
    let name = object::name(earlier);
    let missing = copied::changes(earlier, &copied.object(name, &Value::Null));
    if missing.is_empty() {
        return Ok(Step { is_repeated: true, ..Step::without_writes(name) });
    }
    refuse(format!(
        "it is the same cluster as {name} above, and differs in {}; choose one with --selector",
        text::list(missing, 3)
    ))
}

/// A member of another origin stays as it is, because its labels decide which Secrets it gets.
fn left_alone(member: &Value, copied: &Copied, origin: &str) -> Result<Step> {
    let name = object::name(member);
    let missing = copied::changes(member, &copied.object(name, &Value::Null));
    if missing.is_empty() {
        return Ok(Step::without_writes(name));
    }
    refuse(format!(
        "it has joined in another way, as {name}, and differs in {}; to let this command change \
         it, run: {}",
        text::list(missing, 3),
        command!("kubectl annotate cluster {} --overwrite {}={}", name, JOINED_FROM, origin)
    ))
}

fn refuses_token(member: &Value) -> Result<bool> {
    let member: Cluster = read(member).map_err(CommandError::refused)?;
    let ready = find_condition(&member.status.conditions, condition::READY);
    Ok(member.spec.sync_mode == SyncMode::Push
        && ready.is_some_and(|it| it.reason == reason::CREDENTIALS_REFUSED))
}

impl Step {
    fn without_writes(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            changes: Vec::new(),
            is_repeated: false,
            join: None,
            update: None,
        }
    }

    /// Whether the hub gets new credentials for the cluster.
    pub fn joins(&self) -> bool {
        self.join.is_some()
    }

    /// The end of `stop` undoes a join that has not ended.
    pub async fn write(
        &self,
        hub: &Client,
        options: Options,
        stop: impl Future<Output = ()>,
    ) -> Result<()> {
        if let Some((join, object)) = &self.join {
            join.write(hub, object, options, stop).await?;
        }
        let Some(Update { patch, wanted }) = &self.update else { return Ok(()) };
        let clusters = clusters(hub).await?;
        let failed = "could not copy its labels and annotations";
        hub.merge(&clusters, "", &self.name, None, patch).await.context(failed)?;
        hub.apply(&clusters, wanted, COPY).await.map(drop).context(failed)
    }
}
