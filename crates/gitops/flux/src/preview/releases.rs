//! Renders the two versions of a HelmRelease, if their inputs differ. Equal inputs are rendered once.

use std::collections::BTreeMap;

use kogge_api::flux::{HelmRelease, InstanceStage, KeptRelease};
use kogge_flux_core::{
    context::{Context, Versions},
    programs,
};
use kogge_flux_kustomizations::Obstacle;
use kogge_model::{ObjectKey, object};
use kogge_release::{
    Action, ChartVersion, Target, Wanted,
    helm::{self, Program, Template},
    hooks::{is_hook, runs_at},
};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    Objects, kept,
    release_input::{Input, archive, input},
    release_warnings::hidden_values,
    side::{Expanded, Side, unfetched},
};

const LACKS_VALUES: &str = "not planned, so its changes and its hooks are unknown; a plan reads no values from Secrets \
    or clusters, and the chart fails without them";

const SAME_VERSION: &str = "the files of its chart change, but its version does not, so the hub keeps the chart that \
    it has; raise the version in Chart.yaml";

/// The present and the planned objects of a release.
#[derive(Clone, Default)]
pub(super) struct Rendered {
    pub objects: [Objects; 2],
    /// The Jobs and Pods that Helm runs on the way.
    pub hooks: Vec<Value>,
    /// The changes of its inputs that the objects do not show.
    pub warnings: Vec<Obstacle>,
}

/// One version of a release.
#[derive(Default)]
struct Render {
    objects: Objects,
    hooks: Vec<Value>,
}

pub(super) struct Renderer<'a> {
    pub sides: &'a [Side; 2],
    pub versions: Versions,
    program: Option<Program>,
    known: BTreeMap<[Option<String>; 2], Result<Rendered, Obstacle>>,
}

impl<'a> Renderer<'a> {
    pub fn new(sides: &'a [Side; 2], versions: Versions) -> Self {
        Self { sides, versions, program: None, known: BTreeMap::new() }
    }

    /// The hub and its changed copy.
    pub fn hubs(&self) -> [&'a Context; 2] {
        self.sides.each_ref().map(|side| &*side.hub)
    }

    /// Returns no objects for equal inputs. `cluster` is empty for a release of the fleet.
    pub async fn render(
        &mut self,
        releases: [Option<&Value>; 2],
        expanded: &[Expanded; 2],
        cluster: &str,
    ) -> Result<Rendered, Obstacle> {
        let read =
            |at: usize| releases[at].map(|it| input(&self.sides[at], it, &expanded[at], cluster));
        let inputs = match [read(0), read(1)] {
            [Some(Err(old)), Some(Err(new))] if old == new && self.versions == Versions::Newest => {
                return Ok(Rendered::default());
            }
            [old, new] => {
                [old.transpose().map_err(present)?, new.transpose().map_err(Obstacle::Fails)?]
            }
        };
        let hashes = inputs.each_ref().map(|it| it.as_ref().map(|input| input.hash.clone()));
        if hashes[0] == hashes[1] {
            return Ok(Rendered::default());
        }
        let by_chart = inputs.each_ref().map(|it| it.as_ref().is_some_and(Input::starts_flux));
        let both = inputs[0].as_ref().zip(inputs[1].as_ref());
        let hidden = both.and_then(|(old, new)| hidden_values(&old.secrets, &new.secrets));
        if !self.known.contains_key(&hashes) {
            let rendered = Box::pin(self.render_both(inputs, &expanded[0])).await;
            self.known.insert(hashes.clone(), rendered);
        }
        let mut rendered = self.known[&hashes].clone()?;
        rendered.warnings.extend(hidden);
        let action = match releases {
            [None, _] => Action::Install,
            [_, None] => Action::Uninstall,
            [Some(old), Some(new)] if goes_back(old, new) => Action::Rollback(0),
            _ => Action::Upgrade,
        };
        let last = releases.into_iter().flatten().next_back();
        let spec = last.and_then(|it| HelmRelease::deserialize(it).ok()).unwrap_or_default().spec;
        rendered.hooks.retain(|it| runs_at(it, action, &spec));
        let [had_flux, has_flux] = [0, 1]
            .map(|at| by_chart[at] || rendered.objects[at].values().any(programs::starts_flux));
        if has_flux && releases[1].is_some_and(|it| !self.may_install_flux(it, had_flux)) {
            return Err(Obstacle::Waits(programs::why_held("the release")));
        }
        Ok(rendered)
    }

    /// A release that has installed Flux already keeps getting its upgrades.
    fn may_install_flux(&self, release: &Value, had_flux: bool) -> bool {
        let stored = self.sides[0].hub.cache.value(&ObjectKey::of(release));
        had_flux && stored.is_some_and(|it| !programs::is_held(&it))
            || HelmRelease::deserialize(release).is_ok_and(|it| programs::is_allowed(&it.metadata))
    }

    async fn render_both(
        &mut self,
        [old, new]: [Option<Input>; 2],
        before: &Expanded,
    ) -> Result<Rendered, Obstacle> {
        let mut planned = Render::default();
        let mut planned_input = None;
        let mut ignored = None;
        let has_other_secrets =
            old.as_ref().zip(new.as_ref()).is_some_and(|(old, new)| old.secrets != new.secrets);
        if let Some(mut new) = new {
            let stored = || self.sides[0].hub.cache.value(&new.source);
            let known = before.get(&new.source).cloned().or_else(stored).unwrap_or_default();
            let is_changed = known["spec"] != new.source_object["spec"];
            if is_changed && new.source.kind != "HelmRepository" {
                return Err(unfetched(&new.source));
            }
            let archive = archive(&self.sides[1], &new, is_changed).await;
            let refuse = |why| match (new.is_whole, is_changed) {
                (true, false) => Obstacle::Fails(why),
                (true, true) => Obstacle::Waits(why),
                (false, _) => Obstacle::Waits(format!("{LACKS_VALUES}: {why}")),
            };
            let archive = archive.map_err(|it| Obstacle::Waits(format!("not planned: {it}")))?;
            new.template.chart = archive.used;
            ignored = archive.ignored;
            planned = self.template(new.template.clone()).await.map_err(refuse)?;
            planned_input = Some(new.template);
        }
        if let Some((old, new)) = old.as_ref().zip(planned_input.as_ref())
            && [&old.template, new].iter().any(|it| kept_of(it).is_some())
        {
            return self.compare_with_kept(old, new, planned).await;
        }
        let Some(mut old) = old else {
            return Ok(Rendered {
                objects: [Objects::new(), planned.objects],
                hooks: planned.hooks,
                ..Rendered::default()
            });
        };
        let running = archive(&self.sides[0], &old, false).await.map_err(present)?;
        let lacks_version = ignored.is_some() && ignored != running.ignored;
        let warnings = Vec::from_iter(lacks_version.then(|| Obstacle::Waits(SAME_VERSION.into())));
        old.template.chart = running.used;
        let first = self.template(old.template.clone()).await.map_err(present)?;
        let hooks = match planned_input {
            Some(new) if has_other_secrets || is_upgrade(&old.template, &new) => planned.hooks,
            Some(_) => Vec::new(),
            None => first.hooks,
        };
        // A second render shows the random values, such as passwords and certificates.
        for (key, again) in self.template(old.template).await.map_err(present)?.objects {
            if let Some((new, first)) = planned.objects.get_mut(&key).zip(first.objects.get(&key)) {
                keep_random(new, first, &again);
            }
        }
        Ok(Rendered { objects: [first.objects, planned.objects], hooks, warnings })
    }

    /// One of the versions is the release from before a switch. `planned` is the render of `new`.
    async fn compare_with_kept(
        &mut self,
        old: &Input,
        new: &Template,
        planned: Render,
    ) -> Result<Rendered, Obstacle> {
        match [kept_of(&old.template), kept_of(new)] {
            [Some(kept), None] => {
                let recorded = self.recorded(&old.template.release, &kept, new, &planned).await?;
                Ok(Rendered {
                    objects: [recorded, planned.objects],
                    hooks: planned.hooks,
                    ..Rendered::default()
                })
            }
            [None, Some(kept)] if kept.overridden_on.is_empty() => {
                let chart = archive(&self.sides[0], old, false).await.map_err(present)?.used;
                let running = Template { chart, ..old.template.clone() };
                let first = self.template(running.clone()).await.map_err(present)?;
                let recorded = self.recorded(&new.release, &kept, &running, &first).await?;
                Ok(Rendered { objects: [first.objects, recorded], ..Rendered::default() })
            }
            _ => Ok(Rendered::default()),
        }
    }

    /// The objects of a kept release, as far as a plan may show them beside `first`, a render of `other`.
    async fn recorded(
        &mut self,
        instance: &HelmRelease,
        kept: &KeptRelease,
        other: &Template,
        first: &Render,
    ) -> Result<Objects, Obstacle> {
        let unknown = |why| {
            Obstacle::Waits(format!("not planned, so its changes and its hooks are unknown: {why}"))
        };
        let recorded = kept::recorded(&self.sides[0].hub, instance, kept).await.map_err(unknown)?;
        let mut objects = self.locate(recorded, &Target::wanted(instance)).await.objects;
        let second = self.template(other.clone()).await.map_err(unknown)?;
        for (key, object) in &mut objects {
            if let Some((first, second)) = first.objects.get(key).zip(second.objects.get(key)) {
                keep_random(object, first, second);
                kept::hide_unknown(object, first);
            }
        }
        Ok(objects)
    }

    async fn template(&mut self, template: Template) -> Result<Render, String> {
        let program = match &self.program {
            Some(found) => found,
            None => self.program.insert(Program::find().await?),
        };
        let target = Target::wanted(&template.release);
        let rendered =
            helm::template(program, template).await.map_err(|it| helm::shortened(&it))?;
        Ok(self.locate(rendered, &target).await)
    }

    /// Gives objects the namespace and the marks with which Helm applies them.
    async fn locate(
        &self,
        rendered: Vec<Value>,
        Target { name, namespace, .. }: &Target,
    ) -> Render {
        let mut render = Render::default();
        for mut it in rendered {
            let api_version = object::text(&it, "/apiVersion");
            let kind = object::text(&it, "/kind");
            let resource = self.sides[0].hub.resource(api_version, kind).await;
            if object::namespace(&it).is_empty() && resource.is_ok_and(|found| found.namespaced) {
                it["metadata"]["namespace"] = namespace.as_str().into();
            }
            if is_hook(&it) {
                render.hooks.push(it);
            } else {
                kogge_release::mark(&mut it, name, namespace);
                render.objects.insert(ObjectKey::of(&it), it);
            }
        }
        render
    }
}

fn kept_of(template: &Template) -> Option<KeptRelease> {
    InstanceStage::kept_release(&template.release.metadata)
}

/// A commit that leaves the chart's archive as it is starts no Helm.
fn is_upgrade(old: &Template, new: &Template) -> bool {
    let inputs = |it: &Template| {
        Wanted::new(&it.release, ChartVersion::default(), it.values.clone()).inputs()
    };
    old.chart != new.chart || inputs(old) != inputs(new)
}

/// Whether an undo takes an instance to an earlier revision.
fn goes_back(old: &Value, new: &Value) -> bool {
    let stages = InstanceStage::of(old).zip(InstanceStage::of(new));
    stages.is_some_and(|(old, new)| new.is_undo && new.revision < old.revision)
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of map_err")]
fn present(why: String) -> Obstacle {
    Obstacle::Waits(format!("not planned, since its present version fails: {why}"))
}

/// Gives `new` the values of `first` where two renders of one input differ.
fn keep_random(new: &mut Value, first: &Value, second: &Value) {
    match new {
        _ if first == second => {}
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(name, it)| keep_random(it, &first[name], &second[name]));
        }
        Value::Array(items) => {
            items
                .iter_mut()
                .enumerate()
                .for_each(|(at, it)| keep_random(it, &first[at], &second[at]));
        }
        _ => new.clone_from(first),
    }
}
