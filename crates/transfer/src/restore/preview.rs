//! The dry run before a restore, and the comparison after it.

use std::collections::BTreeSet;

use kogge_backup::{Action, ObjectRef, Outcome, Prepared, Problem, Report, RestoreRules};
use kogge_client::{Client, Resource};
use serde_json::Value;

use super::{
    options::{Contents, Restoring},
    plan::{Loaded, Plan, Step},
    read_back::{Live, ReadBack},
};
use crate::{
    api::{Api, DEFINITIONS, NAMESPACES, discovery::Discovery, path},
    error::Error,
    thread::off_runtime,
};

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
        return Outcome::Failed(Problem::new("Missing", "it does not exist at the target"));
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
    let (api, backup, options) =
        (Api::new(client, options.limits), backup.clone(), options.clone());
    off_runtime(async move {
        let discovery = Discovery::read(&api).await?;
        let plan = Plan::new(&api, &backup, &options, &discovery).await?;
        let mut preview = Preview {
            rules: &plan.rules,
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
        preview.warn_of_namespaces(&api).await?;
        Ok(preview.report)
    })
    .await
}

struct Preview<'a> {
    rules: &'a RestoreRules,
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
                let outcome = (self.judge)(self.rules, &prepared, live.as_ref());
                if matches!(outcome, Outcome::Created | Outcome::Updated(_)) {
                    prepared.warnings.into_iter().for_each(|it| self.report.warn(Some(&at), it));
                    let is_definition = at.resource == DEFINITIONS;
                    self.written_definitions.extend(is_definition.then(|| at.name.clone()));
                }
                outcome
            }
        };
        if at.resource == NAMESPACES && !matches!(outcome, Outcome::Skipped(_)) {
            self.known_namespaces.insert(at.name.clone());
        } else if outcome == Outcome::Created && !at.namespace.is_empty() {
            self.used_namespaces.insert(at.namespace.clone());
        }
        self.report.record(&at, outcome);
    }

    /// A restore creates the namespaces of its objects, even if it does not select them.
    async fn warn_of_namespaces(&mut self, api: &Api) -> Result<(), Error> {
        for name in self.used_namespaces.difference(&self.known_namespaces) {
            if let Ok(None) = api.find(&path(&Resource::namespaces(), "", Some(name))).await? {
                let message = "it does not exist, so the restore would also create it";
                let at = ObjectRef::new(NAMESPACES, "", name);
                self.report.warn(Some(&at), Problem::new("NamespaceMissing", message));
            }
        }
        Ok(())
    }
}
