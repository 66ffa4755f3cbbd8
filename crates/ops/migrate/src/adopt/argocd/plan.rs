//! Tries the takeover on a hub in memory. Writes nothing to Argo CD, the hub or a cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    argo::{APPLICATION, APPLICATION_SET, Destination, PROJECT, ROLLING_SYNC},
    kind::{CLUSTER, POLICY},
};
use kogge_argo::convert::SKIP_RECONCILE;
use kogge_client::{
    Client,
    command_error::{CommandError, Context as _, Result, refuse, require},
};
use kogge_flux::preview::trial::{FirstWrite, Trial, Tried};
use kogge_model::{
    ObjectKey, command, object,
    text::list,
    well_known::{ADOPTED_FROM, DEFINITION_GROUP, SYSTEM_NAMESPACE},
};
use kogge_owners::{kinds, tenancy::trust};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{
    Request,
    clusters::{self, Reached},
    compare::{Compared, Comparison},
    decide::{self, Observed, Start},
    definition,
    installation::{Installation, resources},
    lockout::Lockout,
    roots,
};
use crate::adopt::{
    copy::{self, Item, POLICIES},
    plan::{list as list_kinds, start},
    requests::{all, find},
};

const MOST_NAMED: usize = 10;

type Trials = BTreeMap<ObjectKey, Result<Trial, String>>;

pub struct Plan {
    pub lockout: Lockout,
    pub clusters: BTreeMap<String, Reached>,
    /// The settings and the projects. The hub needs them before the roots.
    pub settings: Vec<Item>,
    pub roots: Vec<Item>,
    /// The copies of an earlier takeover that a parent or a set brings from now on.
    pub replaced: Vec<Value>,
    pub instances: Vec<Instance>,
    pub notes: BTreeSet<String>,
    /// The findings that need `--force`.
    pub risks: BTreeSet<String>,
}

/// An Application on its cluster.
pub struct Instance {
    pub application: ObjectKey,
    pub cluster: String,
    pub start: Start,
    pub mark: String,
    /// The hub adopts the objects at once, since no parent and no stage holds the Application back.
    pub is_awaited: bool,
    pub objects: Vec<Compared>,
    pub hooks: Vec<String>,
}

impl Plan {
    pub async fn new(request: &Request) -> Result<Self> {
        let Request { hub, argocd, namespace, only, .. } = request;
        let definitions = check_hub(hub, namespace).await?;
        let found = Installation::read(argocd, namespace).await?;
        let roots = roots::of(&found, namespace, only).map_err(CommandError::refused)?;
        let trials = Box::pin(render(request, &found, &roots, definitions)).await?;
        let taken: BTreeSet<_> = trials.keys().collect();
        let lockout = if only.is_empty() {
            Lockout::of_all(&found)
        } else {
            Lockout::of_some(&found, &Vec::from_iter(taken.clone()))
                .map_err(CommandError::refused)?
        };
        let projects = found.objects.iter().filter(|(key, _)| PROJECT.matches(key));
        let projects = projects.filter(|(key, _)| roots::needs_copy(&found, key, &roots, &taken));
        let settings = found.settings.iter().chain(projects.map(|(_, it)| it));
        let names = trials.values().flatten().flat_map(|it| it.renders.keys());
        let mut plan = Self {
            clusters: clusters::reach(request, names).await?,
            risks: lockout.risks().into_iter().collect(),
            lockout,
            settings: settings.map(roots::copy).collect(),
            roots: roots.iter().map(|key| roots::copy(&found.objects[key])).collect(),
            replaced: Vec::new(),
            instances: Vec::new(),
            notes: BTreeSet::new(),
        };
        for key in &roots {
            Box::pin(plan.add(&found, &trials, key)).await?;
        }
        plan.check_own_cluster(&found);
        let frozen = plan.clusters.iter().filter(|(_, it)| it.is_frozen);
        let risk = |(name, _)| {
            format!("{name} is frozen, so the hub would take nothing over there until that ends")
        };
        plan.risks.extend(frozen.map(risk));
        plan.add_leftovers(&found, &trials, only.is_empty());
        plan.find_replaced(hub, &trials).await?;
        Ok(plan)
    }

    /// Adds a root and all that it brings.
    async fn add(&mut self, found: &Installation, trials: &Trials, root: &ObjectKey) -> Result<()> {
        let mut open = vec![(roots::copy(&found.objects[root]).object, true)];
        let mut seen = BTreeSet::new();
        while let Some((written, is_free)) = open.pop() {
            let key = ObjectKey::of(&written);
            let trial = match trials.get(&key).filter(|_| seen.insert(key.clone())) {
                Some(Ok(trial)) => trial,
                Some(Err(why)) => {
                    self.risks.insert(format!("the hub cannot run {key}: {why}"));
                    continue;
                }
                None => continue,
            };
            if let Some(live) = found.objects.get(&key).filter(|_| APPLICATION.matches(&key)) {
                let fields =
                    list(definition::differences(&roots::copy(live).object, &written), MOST_NAMED);
                let risk =
                    format!("Argo CD runs {key} with other values than Git has for {fields}");
                self.risks.extend((!fields.is_empty()).then_some(risk));
            }
            let mut is_free = is_free && object::label(&written, ROLLING_SYNC).is_none();
            for (cluster, tried) in &trial.renders {
                let instance = self.compare(found, &written, cluster, tried).await;
                let instance =
                    instance.with_context(|| format!("could not check {key} on {cluster}"))?;
                is_free &= instance.start == Start::Adopts;
                self.instances.push(Instance { is_awaited: is_free, ..instance });
            }
            if !trial.of_flux.is_empty() {
                let names = list(&trial.of_flux, MOST_NAMED);
                self.risks.insert(format!("{key} brings {names}, which the hub itself would run"));
            }
            open.extend(trial.children.iter().map(|it| (it.clone(), is_free)));
        }
        Ok(())
    }

    async fn compare(
        &mut self,
        found: &Installation,
        written: &Value,
        cluster: &str,
        tried: &Tried,
    ) -> Result<Instance> {
        let key = ObjectKey::of(written);
        let client = self.clusters[cluster].client.clone();
        let application = found.objects.get(&key);
        let name = |hook: &Value| {
            let names =
                ["/metadata/name", "/metadata/generateName"].map(|it| object::text(hook, it));
            format!("{} {}", object::text(hook, "/kind"), names.concat())
        };
        let hooks: Vec<_> = tried.hooks.iter().map(name).collect();
        let compare_all = async |write| {
            let tracking_label = found.tracking_label();
            let comparison = Comparison {
                cluster: &client,
                application: &key.name,
                tried,
                tracking_label,
                write,
            };
            all(tried.objects.iter().map(|it| comparison.of(it))).await
        };
        let mut objects = compare_all(FirstWrite::Adoption).await?;
        let facts = Observed {
            application,
            objects: &[],
            hooks: &hooks,
            is_automated: tried.is_automated(),
            is_suspended: object::annotation(written, SKIP_RECONCILE) == Some("true"),
        };
        let start = decide::start(&Observed { objects: &objects, ..facts });
        if start != Start::Adopts {
            objects = compare_all(FirstWrite::Sync).await?;
        }
        let risks = decide::risks(&Observed { objects: &objects, ..facts });
        self.risks.extend(risks.iter().map(|it| format!("{key} on {cluster}: {it}")));
        let of_argo = application.into_iter().flat_map(resources).filter(|it| !kinds::is_argos(it));
        self.add_left_out(&key, &decide::left_out(of_argo, &objects), found);
        let mark = tried.mark.clone();
        let cluster = cluster.to_owned();
        Ok(Instance { application: key, cluster, start, mark, is_awaited: false, objects, hooks })
    }

    /// A plugin shows here, since its source has other objects than its files.
    fn add_left_out(&mut self, application: &ObjectKey, keys: &[ObjectKey], found: &Installation) {
        if keys.is_empty() {
            return;
        }
        let names = list(keys, MOST_NAMED);
        if found.controllers.iter().any(|it| keys.contains(&ObjectKey::of(it))) {
            self.notes
                .insert(format!("{application} installs Argo CD, so the hub leaves out {names}"));
        } else {
            self.risks.insert(format!(
                "the hub's render of {application} lacks {names}; they would get no more changes"
            ));
        }
    }

    /// Each Argo CD calls its own cluster `in-cluster`, and the hub has only one cluster of that name.
    fn check_own_cluster(&mut self, found: &Installation) {
        let is_in_cluster = |application: &Value| {
            Destination::deserialize(&application["spec"]["destination"])
                .is_ok_and(|it| it.is_in_cluster())
        };
        for Instance { application, cluster, .. } in &self.instances {
            if found.objects.get(application).is_some_and(is_in_cluster)
                && !self.clusters[cluster].is_local
            {
                self.risks.insert(format!(
                    "on the hub, in-cluster means {cluster}, but this Argo CD runs on another cluster"
                ));
            }
        }
    }

    fn add_leftovers(&mut self, found: &Installation, trials: &Trials, takes_all: bool) {
        for key in trials.keys().filter(|it| !found.objects.contains_key(it)) {
            self.risks.insert(format!("Git brings {key}, which this Argo CD does not have"));
        }
        let copied = self.roots.iter().chain(&self.settings);
        for (key, writer) in copied.filter_map(|it| Some((&it.key, found.writer(&it.key)?))) {
            let writer = ObjectKey::of(writer);
            self.notes.insert(format!("the hub's copy of {key} does not follow {writer}"));
        }
        if !takes_all {
            return;
        }
        let own =
            found.objects.keys().filter(|it| !PROJECT.matches(it) && !trials.contains_key(it));
        for key in own.chain(&found.elsewhere) {
            self.risks.insert(format!(
                "the hub would not run {key}, so its objects would get no more changes"
            ));
        }
    }

    async fn find_replaced(&mut self, hub: &Client, trials: &Trials) -> Result<()> {
        // Only a takeover of single Applications makes copies that Git can replace.
        let children = trials.values().flatten().flat_map(|it| &it.children);
        let children = children.filter(|it| APPLICATION.matches(&ObjectKey::of(it)));
        for stored in all(children.map(|it| find(hub, it))).await?.into_iter().flatten() {
            let key = ObjectKey::of(&stored);
            let is_root = self.roots.iter().any(|it| it.key == key);
            if !is_root && object::label(&stored, ADOPTED_FROM).is_some() {
                self.notes
                    .insert(format!("Git replaces the hub's copy of {key}; its objects stay"));
                self.replaced.push(stored);
            }
        }
        Ok(())
    }
}

/// Returns the CRDs of Argo CD's kinds on the hub.
async fn check_hub(hub: &Client, namespace: &str) -> Result<Vec<Value>> {
    copy::check_hub(hub).await?;
    let named = [APPLICATION, APPLICATION_SET, PROJECT].map(|kind| {
        json!({"apiVersion": format!("{DEFINITION_GROUP}/v1"), "kind": kinds::DEFINITION,
            "metadata": {"name": kind.qualified_plural()}})
    });
    let found: Option<Vec<_>> =
        all(named.iter().map(|it| find(hub, it))).await?.into_iter().collect();
    let Some(definitions) = found.filter(|it| kinds::is_run_on_hub(&it[0])) else {
        let run = command!("kubectl apply -f deploy/manifests/argocd-kinds.yaml");
        return refuse(format!("the hub does not run Applications; first run: {run}"));
    };
    let is_trusted =
        namespace == SYSTEM_NAMESPACE || trust::list(hub).await?.iter().any(|it| it == namespace);
    let run = command!("kogge trust {}", namespace);
    let advice =
        format!("the hub does not trust namespace {namespace}; create it there, and run: {run}");
    require(is_trusted, advice)?;
    Ok(definitions)
}

/// Renders the roots on a hub in memory that has the fleet's clusters and policies.
async fn render(
    request: &Request,
    found: &Installation,
    roots: &[ObjectKey],
    definitions: Vec<Value>,
) -> Result<Trials> {
    let Request { hub, namespace, now, .. } = request;
    let clusters = list_kinds(hub, CLUSTER.group, &[CLUSTER.name]).await?;
    let mut sandbox = start(clusters.iter(), *now).await?;
    let mut policies = list_kinds(hub, POLICY.group, &POLICIES).await?;
    policies.retain(|it| ["", namespace].contains(&object::namespace(it)));
    let own = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
    let base = definitions.iter().chain(&policies).chain([&own]).map(|it| Item::new(it, None));
    let is_copied = |key: &ObjectKey| PROJECT.matches(key) || roots.contains(key);
    let objects = found.objects.iter().filter(|(key, _)| is_copied(key)).map(|(_, it)| it);
    let mut copies: Vec<_> = found.settings.iter().chain(objects).map(roots::copy).collect();
    // The hub keeps an object that it has already.
    let stored = all(copies.iter().map(|it| find(hub, &it.object))).await?;
    for (copy, stored) in copies.iter_mut().zip(stored) {
        stored.inspect(|it| *copy = Item::new(it, None));
    }
    let refused = copy::write_to_sandbox(&mut sandbox, base.chain(copies).collect()).await?;
    if let Some((key, why)) = refused.first_key_value() {
        return refuse(format!("the hub would refuse {key}: {why}"));
    }
    let client = sandbox.client();
    sandbox.run(trust::add(&client, std::slice::from_ref(namespace))).await?;
    let rendered = Box::pin(sandbox.render_applications()).await;
    rendered.map_err(|it| CommandError::refused(kogge_model::chain(&it)))
}
