//! The dry run before a restore, and the comparison after it.

use std::collections::{BTreeMap, BTreeSet};

use kogge_backup::{
    Action, EarlierPlacement, ObjectRef, Outcome, Prepared, Problem, Report, RestoreRules,
};
use kogge_client::Client;
use kogge_model::Resource;
use serde_json::Value;

use super::{
    options::{Contents, Restoring},
    placement::{Bindings, Target},
    plan::{Loaded, Plan, Step},
    read_back::{Live, ReadBack},
    volumes::VolumeCheck,
};
use crate::{
    api::{Api, NAMESPACES, defines_kinds, discovery::Discovery, path},
    error::Error,
    thread::off_runtime,
};

const MISSING: &str = "Missing";
const NAMESPACE_MISSING: &str = "NamespaceMissing";

/// Finds the outcome of an object from the target's object.
type Judge = fn(&RestoreRules, &Prepared, Option<&Value>) -> Outcome;

/// Reports the outcomes that a restore would have. It sends no write, so it cannot foresee the
/// refusals of validation and admission.
pub async fn dry_run(
    client: &Client,
    backup: &Contents,
    options: &Restoring,
) -> Result<Report, Error> {
    let judge: Judge = |rules, prepared, live| rules.decide(prepared, live).into();
    let mut report = report(client, backup, options, judge).await?;
    report.fail_if_empty();
    Ok(report)
}

/// Reports the objects that the target lacks as failed, and those with other content as differing.
pub async fn compare(
    client: &Client,
    backup: &Contents,
    options: &Restoring,
) -> Result<Report, Error> {
    report(client, backup, options, compared).await
}

fn compared(rules: &RestoreRules, prepared: &Prepared, live: Option<&Value>) -> Outcome {
    if let Action::Skip(skip) = rules.decide(prepared, live) {
        return Outcome::Skipped(skip);
    }
    let Some(live) = live else {
        return Outcome::Failed(Problem::new(MISSING, "it does not exist at the target"));
    };
    let differences = kogge_backup::compare(&prepared.object, live);
    if differences.is_empty() { Outcome::Unchanged } else { Outcome::Differs(differences) }
}

async fn report(
    client: &Client,
    backup: &Contents,
    options: &Restoring,
    judge: Judge,
) -> Result<Report, Error> {
    let api = Api::new(client, options.limits);
    let backup = backup.clone();
    let options = options.clone();
    off_runtime(async move {
        let discovery = Discovery::read(&api).await?;
        let plan = Plan::new(&api, &backup, &options, &discovery).await?;
        let mut preview = Preview {
            target: Target {
                api: &api,
                discovery: &discovery,
                rules: &plan.rules,
                objects: &plan.objects,
            },
            bindings: Bindings::of(&plan.objects, &plan.rules)?,
            placed: Vec::new(),
            written_policies: BTreeMap::new(),
            judge,
            report: plan.first_report(),
            written_definitions: BTreeSet::new(),
            known_namespaces: BTreeSet::new(),
            used_namespaces: BTreeSet::new(),
        };
        let visit = &mut |loaded, live| preview.record(loaded, live);
        ReadBack { api: &api, plan: &plan, discovery: &discovery, visit }
            .run(&plan.candidates)
            .await?;
        preview.check_policies().await?;
        preview.warn_of_namespaces(&api).await?;
        let volumes = VolumeCheck {
            api: &api,
            plan: &plan,
            discovery: &discovery,
            options: &options,
            is_dry_run: true,
        };
        volumes.run(&mut preview.report).await?;
        Ok(preview.report)
    })
    .await
}

struct Preview<'a> {
    target: Target<'a>,
    bindings: Bindings,
    /// The templates that would be created, if their policy allows that.
    placed: Vec<(ObjectRef, Result<EarlierPlacement, Error>)>,
    written_policies: BTreeMap<ObjectRef, Value>,
    judge: Judge,
    report: Report,
    /// The resources that the target would serve after the first wave.
    written_definitions: BTreeSet<String>,
    /// The Namespaces that have an outcome of their own.
    known_namespaces: BTreeSet<String>,
    /// The namespaces in which objects would be created.
    used_namespaces: BTreeSet<String>,
}

impl Preview<'_> {
    fn record(&mut self, loaded: Loaded, live: Live) {
        let Loaded { at, step, .. } = loaded;
        let outcome = match (step, live) {
            (Step::Settled(outcome), _) => outcome,
            (Step::Unserved(_), _) if self.written_definitions.contains(&at.resource) => {
                Outcome::Created
            }
            (Step::Unserved(problem), _) => Outcome::Failed(problem),
            (Step::Ready(..), Err(refusal)) => Outcome::Failed(refusal.problem("could not get it")),
            (Step::Ready(_, prepared), Ok(live)) => {
                let outcome = (self.judge)(self.target.rules, &prepared, live.as_ref());
                if matches!(outcome, Outcome::Created | Outcome::Updated(_)) {
                    self.record_write(&prepared);
                }
                if outcome == Outcome::Created
                    && let Some(earlier) =
                        self.bindings.earlier(&self.target, &prepared).transpose()
                {
                    return self.placed.push((at, earlier.map(|(_, placement)| placement)));
                }
                outcome
            }
        };
        self.count(&at, outcome);
    }

    fn record_write(&mut self, prepared: &Prepared) {
        let at = &prepared.at;
        prepared.warnings.iter().for_each(|it| self.report.warn(Some(at), it.clone()));
        if defines_kinds(&at.resource) {
            self.written_definitions.insert(at.name.clone());
        } else if self.target.rules.is_policy(&at.resource) {
            self.written_policies.insert(at.clone(), prepared.object.clone());
        }
    }

    async fn check_policies(&mut self) -> Result<(), Error> {
        for (at, earlier) in std::mem::take(&mut self.placed) {
            let earlier = earlier?;
            match self.target.check(&earlier, self.written_policies.get(&earlier.policy)).await? {
                Ok(warning) => {
                    if let Some(it) = warning {
                        self.report.warn(Some(&at), it);
                    }
                    self.count(&at, Outcome::Created);
                }
                Err(failure) => self.count(&at, Outcome::Failed(failure.problem)),
            }
        }
        Ok(())
    }

    fn count(&mut self, at: &ObjectRef, outcome: Outcome) {
        if at.resource == NAMESPACES && !matches!(outcome, Outcome::Skipped(_)) {
            self.known_namespaces.insert(at.name.clone());
        } else if outcome == Outcome::Created && !at.namespace.is_empty() {
            self.used_namespaces.insert(at.namespace.clone());
        }
        self.report.record(at, outcome);
    }

    /// A restore creates the namespaces of its objects, even if it does not select them.
    async fn warn_of_namespaces(&mut self, api: &Api) -> Result<(), Error> {
        for name in self.used_namespaces.difference(&self.known_namespaces) {
            if let Ok(None) = api.find(&path(&Resource::namespaces(), "", Some(name))).await? {
                let message = "it does not exist, so the restore would also create it";
                let at = ObjectRef::new(NAMESPACES, "", name);
                self.report.warn(Some(&at), Problem::new(NAMESPACE_MISSING, message));
            }
        }
        Ok(())
    }
}
