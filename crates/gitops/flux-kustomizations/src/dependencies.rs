//! The order of Kustomizations: each waits until its dependencies have applied the same revision,
//! or until their `readyExpr` holds. Pure.

use std::collections::BTreeSet;

use kogge_api::{
    Condition, ConditionStatus, condition, find_condition,
    flux::{Dependency, Kustomization},
    kind::KUSTOMIZATION,
    reason,
};
use kogge_cel::Expression;
use kogge_health::MAX_EXPRESSIONS;
use kogge_model::{ObjectKey, text::shorten};
use serde_json::Value;

use super::source_of;

/// The longest part of another Kustomization's message that is quoted, in characters.
const MAX_QUOTED: usize = 300;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unmet {
    Waits(String),
    /// A `readyExpr` has to change.
    Invalid(String),
}

/// Reads an object of the hub.
pub(super) type Find<'a> = &'a dyn Fn(&ObjectKey) -> Option<Value>;

pub(super) fn key(kustomization: &Kustomization, dependency: &Dependency) -> ObjectKey {
    let reference = &dependency.reference;
    let namespace = reference.namespace.as_deref().filter(|it| !it.is_empty());
    KUSTOMIZATION.key(namespace.unwrap_or(&kustomization.metadata.namespace), &reference.name)
}

/// Returns why a dependency keeps a Kustomization from applying `revision`, if one does.
///
/// A dependency on the same source has to have applied this revision as well. As in Flux, a
/// `readyExpr` replaces all these checks.
pub(super) fn check(
    kustomization: &Kustomization,
    revision: &str,
    find: Find<'_>,
) -> Result<(), Unmet> {
    for (dependency, expression) in
        kustomization.spec.depends_on.iter().zip(expressions(kustomization)?)
    {
        let key = key(kustomization, dependency);
        let why = match (find(&key), expression) {
            (None, _) => Some("does not exist".to_owned()),
            (Some(found), Some(expression)) => {
                unless_holds(&expression, &found, kustomization, find)
            }
            (Some(found), None) => unless_applied(kustomization, &read(found), revision, find),
        };
        if let Some(why) = why {
            return Err(Unmet::Waits(format!("dependency {} {why}", quoted(&key))));
        }
    }
    Ok(())
}

fn expressions(kustomization: &Kustomization) -> Result<Vec<Option<Expression>>, Unmet> {
    let sources: Vec<Option<&str>> = kustomization.spec.depends_on.iter().map(ready_expr).collect();
    if sources.iter().flatten().count() > MAX_EXPRESSIONS {
        let message = format!("spec.dependsOn has more than {MAX_EXPRESSIONS} expressions");
        return Err(Unmet::Invalid(message));
    }
    let compile = |(at, source): (usize, Option<&str>)| {
        let compiled = source.map(|it| Expression::compile_with(it, &["dep", "self"])).transpose();
        compiled.map_err(|error| Unmet::Invalid(format!("spec.dependsOn[{at}].readyExpr: {error}")))
    };
    sources.into_iter().enumerate().map(compile).collect()
}

fn ready_expr(dependency: &Dependency) -> Option<&str> {
    dependency.ready_expr.as_deref().filter(|it| !it.is_empty())
}

fn unless_holds(
    expression: &Expression,
    dependency: &Value,
    kustomization: &Kustomization,
    find: Find<'_>,
) -> Option<String> {
    let own = find(&own_key(kustomization)).unwrap_or_default();
    match expression.holds(&[("dep", dependency), ("self", &own)]) {
        Ok(true) => None,
        Ok(false) => Some("is not ready: its readyExpr is false".to_owned()),
        Err(error) => Some(format!("is not ready: {error}")),
    }
}

fn unless_applied(
    kustomization: &Kustomization,
    dependency: &Kustomization,
    revision: &str,
    find: Find<'_>,
) -> Option<String> {
    if !is_ready(dependency) {
        return Some(format!("is not ready{}", cause(kustomization, dependency, find)));
    }
    let is_behind = source_of(dependency) == source_of(kustomization)
        && dependency.status.last_applied_revision != revision;
    let cause = if dependency.spec.suspend { ": it is suspended" } else { "" };
    is_behind.then(|| format!("has not applied {revision} yet{cause}"))
}

/// Follows dependencies that are not ready to the first one that waits for no other. It stays in
/// the namespace of `it`, which may lack the right to read others.
fn cause(kustomization: &Kustomization, dependency: &Kustomization, find: Find<'_>) -> String {
    let mut at = dependency.clone();
    let mut seen = BTreeSet::from([own_key(kustomization)]);
    let mut path = String::new();
    while at.metadata.namespace == kustomization.metadata.namespace {
        if !seen.insert(own_key(&at)) {
            return format!("{path}: the dependencies form a cycle");
        }
        if at.spec.suspend {
            return format!("{path}: it is suspended");
        }
        let plain = at.spec.depends_on.iter().filter(|it| ready_expr(it).is_none());
        let mut all = plain.map(|on| key(&at, on)).map(|key| (find(&key).map(read), key));
        let is_unmet = |found: &Option<Kustomization>| !found.as_ref().is_some_and(is_ready);
        let next = all.find(|(found, key)| {
            key.namespace == kustomization.metadata.namespace && is_unmet(found)
        });
        let Some((next, key)) = next else { return format!("{path}{}", failure(&at)) };
        path = format!(": it waits for {}", quoted(&key));
        let Some(next) = next else { return format!("{path}, which does not exist") };
        at = next;
    }
    path
}

/// Progress is not quoted, since each of its steps would cause a write of every dependent.
fn failure(kustomization: &Kustomization) -> String {
    let ready = find_condition(&kustomization.status.conditions, condition::READY);
    let failed = ready.filter(|it| {
        it.status == ConditionStatus::False && it.reason != reason::DEPENDENCY_NOT_READY
    });
    failed.map_or_else(String::new, |it| {
        format!(": {}: {}", it.reason, shorten(&it.message, MAX_QUOTED))
    })
}

pub(super) fn is_ready(kustomization: &Kustomization) -> bool {
    find_condition(&kustomization.status.conditions, condition::READY)
        .is_some_and(Condition::is_true)
        && kustomization.metadata.generation <= kustomization.status.observed_generation
}

fn read(object: Value) -> Kustomization {
    serde_json::from_value(object).unwrap_or_default()
}

fn own_key(kustomization: &Kustomization) -> ObjectKey {
    KUSTOMIZATION.key(&kustomization.metadata.namespace, &kustomization.metadata.name)
}

fn quoted(key: &ObjectKey) -> String {
    format!("'{}/{}'", key.namespace, key.name)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A Kustomization of the source `repo` that has applied revision 1.
    fn named(name: &str, dependencies: &[&str], ready: &str) -> Value {
        let dependencies: Vec<Value> = dependencies.iter().map(|it| json!({"name": it})).collect();
        json!({"apiVersion": KUSTOMIZATION.api_version(), "kind": "Kustomization",
            "metadata": {"name": name, "namespace": "infra", "labels": {"version": "1"}},
            "spec": {"sourceRef": {"kind": "GitRepository", "name": "repo"}, "dependsOn": dependencies},
            "status": {"lastAppliedRevision": "1", "conditions": [
                {"type": "Ready", "status": ready, "reason": "BuildFailed", "message": "a.yaml"}]}})
    }

    /// Checks the dependencies of the first Kustomization.
    fn result(all: &[Value], revision: &str) -> Result<(), Unmet> {
        let find = |key: &ObjectKey| all.iter().find(|it| ObjectKey::of(it) == *key).cloned();
        check(&read(all[0].clone()), revision, &find)
    }

    fn waits(why: &str) -> Result<(), Unmet> {
        Err(Unmet::Waits(format!("dependency 'infra/base' {why}")))
    }

    fn app() -> Value {
        named("app", &["base"], "False")
    }

    #[test]
    fn dependency_on_the_same_source_has_to_apply_the_same_revision() {
        let mut all = [app(), named("base", &[], "True")];
        assert_eq!(result(&all, "1"), Ok(()));
        assert_eq!(result(&all, "2"), waits("has not applied 2 yet"));
        all[1]["spec"]["suspend"] = true.into();
        assert_eq!(result(&all, "2"), waits("has not applied 2 yet: it is suspended"));
        all[1]["spec"]["sourceRef"]["name"] = "other".into();
        assert_eq!(result(&all, "2"), Ok(()));
    }

    #[test]
    fn message_names_the_cause_at_the_end_of_a_chain() {
        assert_eq!(result(&[app()], "1"), waits("does not exist"));
        let base = |dependencies| named("base", dependencies, "False");
        let check = |all: &[Value], why: &str| {
            assert_eq!(result(all, "1"), waits(&format!("is not ready{why}")));
        };
        check(&[app(), named("base", &[], "Unknown")], "");
        check(&[app(), base(&[])], ": BuildFailed: a.yaml");
        check(&[app(), base(&["db"])], ": it waits for 'infra/db', which does not exist");
        let broken = named("db", &[], "False");
        check(&[app(), base(&["db"]), broken], ": it waits for 'infra/db': BuildFailed: a.yaml");
        check(
            &[app(), base(&["app"])],
            ": it waits for 'infra/app': the dependencies form a cycle",
        );
    }

    #[test]
    fn failure_in_another_namespace_is_not_quoted() {
        let mut all = [app(), named("base", &[], "False")];
        all[0]["spec"]["dependsOn"][0]["namespace"] = "other".into();
        all[1]["metadata"]["namespace"] = "other".into();
        let message = "dependency 'other/base' is not ready";
        assert_eq!(result(&all, "1"), Err(Unmet::Waits(message.into())));
    }

    #[test]
    fn ready_expr_replaces_the_built_in_checks() {
        let with = |expression: &str| {
            let mut all = [app(), named("base", &[], "False")];
            all[0]["spec"]["dependsOn"][0]["readyExpr"] = expression.into();
            result(&all, "2")
        };
        assert_eq!(with("dep.metadata.labels.version == self.metadata.labels.version"), Ok(()));
        assert_eq!(with("dep == self"), waits("is not ready: its readyExpr is false"));
        let missing = "is not ready: could not evaluate the CEL expression: no such key: a";
        assert_eq!(with("dep.a"), waits(missing));
        let Err(Unmet::Invalid(message)) = with("other.a") else { panic!("it is accepted") };
        assert!(message.starts_with("spec.dependsOn[0].readyExpr: invalid CEL"), "{message}");
    }
}
