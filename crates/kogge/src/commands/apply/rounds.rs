//! Applies objects in rounds: the policies, the CustomResourceDefinitions, then the others, ordered
//! by kind. Further rounds retry refused objects, which may depend on objects that were applied
//! after them.

use std::{io::Write, time::Duration};

use anyhow::Context as _;
use kogge_client::{Apply, Client, Error, Fault};
use kogge_model::{ObjectKey, object, terminal::printable};
use kogge_sync::order;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{Args, files::Manifest};

/// The time limit until a new kind is served. The hub needs milliseconds, a busy cluster seconds.
const ESTABLISHED_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Group and kind.
type Kind = (String, String);

pub struct Rounds<'a> {
    args: &'a Args,
    out: &'a mut dyn Write,
    new: New,
    /// Whether a refused policy has ended the run.
    pub lacks_policy: bool,
}

/// An object that the server refused, and its error.
struct Refused {
    manifest: Manifest,
    key: ObjectKey,
    error: Error,
}

impl<'a> Rounds<'a> {
    pub fn new(args: &'a Args, out: &'a mut dyn Write) -> Self {
        Self { args, out, new: New::default(), lacks_policy: false }
    }

    /// Applies all objects, and returns a line for each refused one. Fails only if the server
    /// cannot be reached.
    pub async fn apply(&mut self, manifests: Vec<Manifest>) -> anyhow::Result<Vec<String>> {
        self.new = New::of(&manifests);
        let mut tried = manifests.len();
        let has_policy = manifests.iter().any(|it| self.new.is_policy(&it.value));
        let is_first =
            |it: &Manifest| has_policy && order::phase(&it.value) < order::Phase::AfterPolicies;
        let (first, manifests): (Vec<_>, Vec<_>) = manifests.into_iter().partition(is_first);
        let policies =
            first.iter().map(|it| it.value.clone()).filter(|it| self.new.is_policy(it)).collect();
        let mut refused = self.policies(first).await?;
        if self.lacks_policy {
            return Ok(refused.iter().map(Refused::line).collect());
        }
        let (definitions, mut objects): (Vec<_>, Vec<_>) =
            manifests.into_iter().partition(|it| is_definition(&it.value));
        // The sort is stable, so objects of one stage stay in the order of the files.
        objects.sort_by_key(|it| stage(&it.value));
        refused.extend(self.round(definitions).await?);
        if !self.args.dry_run {
            let mut needed: Vec<Kind> = objects.iter().map(|it| kind_of(&it.value)).collect();
            let is_late = |it: &Refused, kind: &Kind| defined_by(&it.manifest.value) == *kind;
            needed.retain(|kind| {
                self.new.kinds.contains(kind) && !refused.iter().any(|it| is_late(it, kind))
            });
            self.wait_until_served(&needed).await?;
        }
        refused.extend(self.round(objects).await?);
        while !refused.is_empty() && refused.len() < tried {
            tried = refused.len();
            refused = self.round(refused.into_iter().map(|it| it.manifest).collect()).await?;
        }
        self.review(policies).await?;
        Ok(refused.iter().map(Refused::line).collect())
    }

    /// Prints the warnings about policies. They come last, since most are about the other objects.
    async fn review(&self, policies: Vec<Value>) -> anyhow::Result<()> {
        if policies.is_empty() {
            return Ok(());
        }
        let client = self.args.target.any_client().await?;
        for policy in policies {
            // The write has reported any error.
            let _ = self.apply_one(&self.with_warnings(&client, &policy), policy, true).await;
        }
        Ok(())
    }

    fn with_warnings(&self, client: &Client, object: &Value) -> Client {
        let name =
            format!("{}/{}", object::text(object, "/kind").to_lowercase(), object::name(object));
        // In a dry run the hub has neither the policies of the files nor their other objects.
        let is_blind = self.args.dry_run && self.new.has_both;
        client.with_warnings(move |text| {
            if !is_blind
                || !["selects no object", "selects this"].iter().any(|it| text.contains(it))
            {
                eprintln!("warning: {}", printable(&format!("{name}: {text}")));
            }
        })
    }

    /// Applies the policies and the Namespaces, and stops at a refused policy. A dry run finds
    /// that before any write, unless the policy's namespace is new.
    async fn policies(&mut self, mut first: Vec<Manifest>) -> anyhow::Result<Vec<Refused>> {
        let mut refused = Vec::new();
        if first.is_empty() {
            return Ok(refused);
        }
        first.sort_by_key(|it| order::phase(&it.value));
        let client = self.args.target.any_client().await?;
        for manifest in first.iter().filter(|it| self.new.is_policy(&it.value)).cloned() {
            if let (key, Err(error)) = self.apply_one(&client, manifest.value.clone(), true).await
                && !error.is_unreachable()
                && self.new.missing(&key, &error).is_none()
            {
                refused.push(Refused { manifest, key, error });
            }
        }
        self.lacks_policy = !refused.is_empty();
        for phase in first.chunk_by(|a, b| order::phase(&a.value) == order::phase(&b.value)) {
            if !self.lacks_policy {
                refused.extend(self.round(phase.to_vec()).await?);
                self.lacks_policy = refused.iter().any(|it| self.new.is_policy(&it.manifest.value));
            }
        }
        Ok(refused)
    }

    /// Applies each object once.
    async fn round(&mut self, manifests: Vec<Manifest>) -> anyhow::Result<Vec<Refused>> {
        let mut refused = Vec::new();
        if manifests.is_empty() {
            return Ok(refused);
        }
        // A new client, since each client caches the kinds that the server serves.
        let client = self.args.target.any_client().await?;
        for manifest in manifests {
            let warning = self.with_warnings(&client, &manifest.value);
            let client = if self.new.is_policy(&manifest.value) { &client } else { &warning };
            let (key, applied) =
                self.apply_one(client, manifest.value.clone(), self.args.dry_run).await;
            let Err(error) = applied else {
                let dry = if self.args.dry_run { " (dry run)" } else { "" };
                writeln!(self.out, "{key} applied{dry}")?;
                continue;
            };
            if error.is_unreachable() {
                return Err(error).with_context(|| format!("{key} was not applied"));
            }
            match self.new.missing(&key, &error).filter(|_| self.args.dry_run) {
                Some(it) => {
                    writeln!(self.out, "{key} not checked (dry run): {it} does not exist yet")?;
                }
                None => refused.push(Refused { manifest, key, error }),
            }
        }
        Ok(refused)
    }

    async fn apply_one(
        &self,
        client: &Client,
        mut object: Value,
        dry_run: bool,
    ) -> (ObjectKey, Result<(), Error>) {
        let text = |path: &str| object::text(&object, path).to_owned();
        let resource = match client.resource(&text("/apiVersion"), &text("/kind")).await {
            Ok(resource) => resource,
            Err(error) => return (ObjectKey::of(&object), Err(error)),
        };
        if resource.namespaced && object::namespace(&object).is_empty() {
            object["metadata"]["namespace"] = self.args.namespace().into();
        }
        let key = ObjectKey::of(&object);
        if key.name.is_empty() {
            let reason = "it has a generateName, but apply needs a metadata.name";
            let target = key.to_string();
            let fault = Fault::Invalid(reason.to_owned());
            return (key, Err(Error { verb: "apply", target, fault }));
        }
        let applied =
            client.apply(&resource, &object, Apply { dry_run, ..self.args.apply_options() }).await;
        (key, applied.map(drop))
    }

    /// Waits until the server serves new kinds. After a timeout, it refuses objects of missing
    /// kinds.
    async fn wait_until_served(&self, kinds: &[Kind]) -> anyhow::Result<()> {
        if kinds.is_empty() {
            return Ok(());
        }
        let client = self.args.target.any_client().await?;
        let deadline = Instant::now() + ESTABLISHED_TIMEOUT;
        while Instant::now() < deadline {
            let served = client.discover().await?;
            let is_served = |(group, kind): &Kind| {
                served.iter().any(|it| it.group == *group && it.kind == *kind)
            };
            if kinds.iter().all(is_served) {
                break;
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

impl Refused {
    fn line(&self) -> String {
        format!("{} ({}): {}", self.key, self.manifest.place, self.error.chain())
    }
}

/// The kinds and namespaces that the files define.
#[derive(Default)]
struct New {
    kinds: Vec<Kind>,
    namespaces: Vec<String>,
    /// Whether there are policies, and other objects.
    has_both: bool,
}

impl New {
    fn of(manifests: &[Manifest]) -> Self {
        let all = || manifests.iter().map(|it| &it.value);
        let is_namespace = |it: &&Value| ObjectKey::of(it).is_namespace();
        let name = |it: &Value| object::name(it).to_owned();
        let policies =
            all().map(kind_of).filter(|(group, kind)| order::is_policy(group, kind)).count();
        Self {
            has_both: (1..manifests.len()).contains(&policies),
            kinds: all().filter(|it| is_definition(it)).map(defined_by).collect(),
            namespaces: all().filter(is_namespace).map(name).collect(),
        }
    }

    /// Files that define the kind of a policy are for another server than a hub.
    fn is_policy(&self, object: &Value) -> bool {
        let (group, kind) = kind_of(object);
        order::is_policy(&group, &kind) && !self.kinds.contains(&(group, kind))
    }

    /// Returns the missing kind or namespace, if the files define it. A dry run cannot create it,
    /// so the server cannot check the object.
    fn missing(&self, key: &ObjectKey, error: &Error) -> Option<String> {
        let is_kind = |(group, kind): &Kind| (group, kind) == (&key.group, &key.kind);
        match error.fault {
            Fault::NoSuchKind { .. } if self.kinds.iter().any(is_kind) => {
                Some(format!("kind {}", key.kind))
            }
            Fault::NotFound(_) if self.namespaces.contains(&key.namespace) => {
                Some(format!("namespace {}", key.namespace))
            }
            _ => None,
        }
    }
}

fn kind_of(object: &Value) -> Kind {
    let ObjectKey { group, kind, .. } = ObjectKey::of(object);
    (group, kind)
}

/// Returns the kind that a CustomResourceDefinition defines.
fn defined_by(definition: &Value) -> Kind {
    let text = |path| object::text(definition, path).to_owned();
    (text("/spec/group"), text("/spec/names/kind"))
}

fn is_definition(object: &Value) -> bool {
    ObjectKey::of(object).is_definition()
}

fn stage(object: &Value) -> u8 {
    let (group, kind) = kind_of(object);
    order::stage(&group, &kind)
}
