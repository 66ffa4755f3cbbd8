//! Sources, Kustomizations and HelmReleases that fail. A suspended one has no finding.

use jiff::Timestamp;
use kogge_api::{
    Condition, Kind, ObjectMeta, condition,
    flux::{Dependency, HelmRelease, Kustomization, SourceRef},
    kind::{
        ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT, GIT_REPOSITORY, HELM_RELEASE, HELM_REPOSITORY,
        KUSTOMIZATION, OCI_REPOSITORY,
    },
    reason,
};
use kogge_model::{ObjectKey, well_known::APPROVE_DELETIONS};

use super::{explanation, has_passed, having, instances};
use crate::health::status::{BASE, SETTLE, START};
use crate::{Cluster, Command, Finding, Fix, Rule, Severity, Snapshot, Target};

const SOURCES: [Kind; 5] =
    [GIT_REPOSITORY, OCI_REPOSITORY, HELM_REPOSITORY, ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT];

pub const SOURCE_FAILED: Rule = Rule {
    id: "source-failed",
    title: "The hub cannot fetch a source",
    targets: &[Target::Hub],
    needs: &SOURCES,
    check: failed_sources,
    ..BASE
};

pub const KUSTOMIZATION_FAILED: Rule = Rule {
    id: "kustomization-failed",
    title: "A Kustomization fails",
    targets: &[Target::Hub],
    needs: &[KUSTOMIZATION],
    check: failed_kustomizations,
    ..BASE
};

pub const RELEASE_FAILED: Rule = Rule {
    id: "helmrelease-failed",
    title: "A HelmRelease fails",
    targets: &[Target::Hub],
    needs: &[HELM_RELEASE],
    check: failed_releases,
    ..BASE
};

pub const WITHOUT_EFFECT: Rule = Rule {
    id: "git-without-effect",
    title: "A part of a repository or a chart has no effect",
    severity: Severity::Warning,
    targets: &[Target::Hub],
    needs: &[KUSTOMIZATION, HELM_RELEASE],
    check: caveats,
    ..BASE
};

pub const HOOKS_NOT_STAGED: Rule = Rule {
    id: "hooks-not-staged",
    title: "A HelmRelease will wait, since its hooks would overtake a stage",
    severity: Severity::Warning,
    targets: &[Target::Hub],
    needs: &[HELM_RELEASE],
    check: early_hooks,
    ..BASE
};

/// A release that waits already is among the failed ones.
fn early_hooks(_: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let findings = hub.typed().releases.iter().filter_map(|(key, release)| {
        let all = &release.status.conditions;
        let waits = unready(all).is_some_and(|it| it.reason == reason::HOOKS_NOT_STAGED);
        let found = having(all, condition::HOOKS_STAGED, false).filter(|_| !waits)?;
        Some(of_condition(key, found))
    });
    findings.collect()
}

pub const CAPABILITIES_CHANGE: Rule = Rule {
    id: "capabilities-change",
    title: "The next upgrade of a HelmRelease hides an API from its chart",
    severity: Severity::Warning,
    targets: &[Target::Hub],
    needs: &[HELM_RELEASE],
    check: changing_capabilities,
    ..BASE
};

fn changing_capabilities(_: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let findings = hub.typed().releases.iter().filter_map(|(key, release)| {
        let found = having(&release.status.conditions, condition::CAPABILITIES_KEPT, false)?;
        Some(of_condition(key, found))
    });
    findings.collect()
}

/// The finding for a false condition whose message has the ways out.
fn of_condition(key: &ObjectKey, found: &Condition) -> Finding {
    let message = format!("{} is false: {}", found.kind, explanation(found));
    let finding = Finding::about(key.clone(), message).show(Command::on("describe", key, &[]));
    finding.advice("Take one of the steps that the message names.").fix(Fix::Advice)
}

fn caveats(_: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let typed = hub.typed();
    let synced = typed.kustomizations.iter().map(|(key, it)| (key, &it.status.conditions));
    let released = typed.releases.iter().map(|(key, it)| (key, &it.status.conditions));
    let mut findings = Vec::new();
    // A parent only repeats the conditions of its instances.
    for (key, all) in
        synced.chain(released).filter(|(_, it)| having(it, condition::INSTANCES, true).is_none())
    {
        let held = unready(all).filter(|it| it.reason == reason::SECOND_FLUX);
        for found in condition::CAVEATS.iter().filter_map(|it| having(all, it, false)).chain(held) {
            let message = format!("{} is false: {}", found.kind, explanation(found));
            let finding =
                Finding::about(key.clone(), message).show(Command::on("describe", key, &[]));
            findings.push(finding.advice("Take the step that the message names.").fix(Fix::Advice));
        }
    }
    findings
}

fn unready(conditions: &[Condition]) -> Option<&Condition> {
    having(conditions, condition::READY, false)
}

/// Returns the condition `Ready` if it reports a failure, or a wait that takes too long.
fn failure<'a>(
    metadata: &ObjectMeta,
    is_suspended: bool,
    conditions: &'a [Condition],
    now: Timestamp,
) -> Option<&'a Condition> {
    let ready = unready(conditions)?;
    let has_lasted = |span| has_passed(ready.last_transition_time, span, now);
    let has_failed = match ready.reason.as_str() {
        reason::DEPENDENCY_NOT_READY | reason::PROGRESSING => has_lasted(START),
        reason::ARTIFACT_FAILED | reason::SOURCE_NOT_READY => has_lasted(SETTLE),
        // The instance has the finding of a failure, and a user has asked for these waits.
        // A second Flux has a rule of its own.
        reason::INSTANCE_FAILED
        | reason::SECOND_FLUX
        | reason::WAITING_FOR_WINDOW
        | reason::WAITING_FOR_STAGE
        | reason::WAITING_FOR_SYNC
        | reason::WAITING_FOR_RESTORE => false,
        _ => true,
    };
    (has_failed && !is_suspended && metadata.deletion_timestamp.is_none()).then_some(ready)
}

fn failed(key: &ObjectKey, ready: &Condition) -> Finding {
    let message = format!("It is not ready ({}): {}", ready.reason, explanation(ready));
    Finding::about(key.clone(), message).show(Command::on("describe", key, &[]))
}

fn failed_sources(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let typed = hub.typed();
    let git = &typed.git_repositories;
    let oci = &typed.oci_repositories;
    let helm = &typed.helm_repositories;
    let git =
        git.iter().map(|(key, it)| (key, &it.metadata, it.spec.suspend, &it.status.conditions));
    let oci =
        oci.iter().map(|(key, it)| (key, &it.metadata, it.spec.suspend, &it.status.conditions));
    let helm =
        helm.iter().map(|(key, it)| (key, &it.metadata, it.spec.suspend, &it.status.conditions));
    let findings = git.chain(oci).chain(helm).filter_map(|(key, metadata, suspend, conditions)| {
        let finding = failed(key, failure(metadata, suspend, conditions, snapshot.now)?);
        Some(finding.advice("Check the source's URL, reference and credentials."))
    });
    findings.chain(failed_artifacts(snapshot, hub)).collect()
}

fn failed_artifacts(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let generators = &hub.typed().generators;
    let artifacts = &hub.typed().external_artifacts;
    let generators = generators
        .iter()
        .map(|(key, it)| (key, &it.metadata, it.is_suspended(), &it.status.conditions));
    let artifacts =
        artifacts.iter().map(|(key, it)| (key, &it.metadata, false, &it.status.conditions));
    let findings =
        generators.chain(artifacts).filter_map(|(key, metadata, suspend, conditions)| {
            let finding = failed(key, failure(metadata, suspend, conditions, snapshot.now)?);
            Some(finding.advice("Check the sources and the paths of the ArtifactGenerator."))
        });
    findings.collect()
}

fn failed_kustomizations(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let all = &hub.typed().kustomizations;
    let is_unready =
        |key: &ObjectKey| all.get(key).and_then(|it| unready(&it.status.conditions)).is_some();
    let findings = all.iter().filter_map(|(key, Kustomization { metadata, spec, status, .. })| {
        let ready = failure(metadata, spec.suspend, &status.conditions, snapshot.now)?;
        let dependency = dependencies(key, &spec.depends_on).find(is_unready);
        let finding = failed_consumer(key, ready, Some(&spec.source_ref), dependency);
        let finding = match (ready.reason.as_str(), status.approval()) {
            (condition::PRUNE_HELD, Some(approval)) => {
                let annotation = format!("{APPROVE_DELETIONS}={approval}");
                finding.fix(Fix::Run(Command::on("annotate", key, &[&annotation, "--overwrite"])))
            }
            (reason::ARTIFACT_FAILED | reason::SOURCE_NOT_READY, _) => finding,
            // The files of a Kustomization are in its source, so no edit on the hub helps.
            _ => finding.fix(Fix::Advice),
        };
        Some(instances::adapt(finding, hub, metadata, &status.conditions))
    });
    findings.collect()
}

fn failed_releases(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let all = &hub.typed().releases;
    let is_unready =
        |key: &ObjectKey| all.get(key).and_then(|it| unready(&it.status.conditions)).is_some();
    let findings = all.iter().filter_map(|(key, HelmRelease { metadata, spec, status, .. })| {
        let ready = failure(metadata, spec.suspend, &status.conditions, snapshot.now)?;
        let source = spec.chart_ref.as_ref().or(spec.chart.as_ref().map(|it| &it.spec.source_ref));
        let dependency = dependencies(key, &spec.depends_on).find(is_unready);
        let finding = failed_consumer(key, ready, source, dependency);
        Some(instances::adapt(finding, hub, metadata, &status.conditions))
    });
    findings.collect()
}

/// `dependency` is the first object in `dependsOn` that is not ready.
fn failed_consumer(
    key: &ObjectKey,
    ready: &Condition,
    source: Option<&SourceRef>,
    dependency: Option<ObjectKey>,
) -> Finding {
    let (caused_by, advice, fix) = match ready.reason.as_str() {
        reason::DEPENDENCY_NOT_READY => {
            (dependency, "Repair the object in dependsOn.", Fix::Advice)
        }
        reason::ARTIFACT_FAILED | reason::SOURCE_NOT_READY => {
            let source = source.and_then(|it| source_key(key, it));
            (source, "Check its source, and the path or chart in it.", Fix::Edit)
        }
        condition::PRUNE_HELD => {
            (None, "Review the deletions, then approve them or revert the commit.", Fix::Edit)
        }
        reason::HEALTH_CHECK_FAILED => {
            (None, "Repair the workloads that the message names.", Fix::Advice)
        }
        _ => {
            let advice =
                "Correct the files or values that the message names, or revert the last change.";
            (None, advice, Fix::Edit)
        }
    };
    Finding { caused_by, ..failed(key, ready).advice(advice).fix(fix) }
}

fn dependencies(consumer: &ObjectKey, all: &[Dependency]) -> impl Iterator<Item = ObjectKey> {
    all.iter().map(move |Dependency { reference, .. }| {
        let namespace = reference.namespace.as_ref().unwrap_or(&consumer.namespace);
        ObjectKey::new(&consumer.group, &consumer.kind, namespace, &reference.name)
    })
}

fn source_key(consumer: &ObjectKey, source: &SourceRef) -> Option<ObjectKey> {
    let kind = SOURCES.into_iter().find(|it| source.kind == it.name)?;
    Some(kind.key(source.namespace.as_ref().unwrap_or(&consumer.namespace), &source.name))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::health::fixture::*;

    fn failing(kind: Kind, name: &str, reason: &str, minutes: i64) -> Value {
        let spec = json!({"sourceRef": {"kind": "GitRepository", "name": "repo"},
            "dependsOn": [{"name": "base"}]});
        conditioned(
            object(kind, name, json!({"spec": spec})),
            &format!("Ready=False {reason}: no"),
            minutes,
        )
    }

    #[test]
    fn failure_counts_at_once_unless_suspended() {
        for rule in [SOURCE_FAILED, KUSTOMIZATION_FAILED, RELEASE_FAILED] {
            let failed = failing(rule.needs[0], "app", "Failed", 0);
            check(&rule, &[with(failed.clone(), json!({"spec": {"suspend": true}}))], "");
            check(&rule, &[conditioned(failed.clone(), "Ready=Unknown Progressing", 60)], "");
            check(&rule, &[failed], "It is not ready (Failed): no.");
        }
    }

    #[test]
    fn release_whose_hooks_will_wait_is_named_once() {
        let release = object(HELM_RELEASE, "app", json!({}));
        let settled = conditioned(release, "HooksStaged=False HooksNotStaged: no", 0);
        check(&HOOKS_NOT_STAGED, std::slice::from_ref(&settled), "HooksStaged is false: no.");
        check(&HOOKS_NOT_STAGED, &[conditioned(settled, "Ready=False HooksNotStaged: no", 0)], "");
    }

    #[test]
    fn part_without_effect_is_no_failure() {
        let held = [failing(HELM_RELEASE, "flux", "SecondFlux", 60)];
        check(&RELEASE_FAILED, &held, "");
        check(&WITHOUT_EFFECT, &held, "Ready is false: no.");
        let root = conditioned(
            object(KUSTOMIZATION, "root", json!({})),
            "Bootstrap=False NotConfirmed: no",
            0,
        );
        check(&WITHOUT_EFFECT, &[root], "Bootstrap is false: no.");
    }

    #[test]
    fn long_wait_names_the_source_or_dependency() {
        let app = |reason, minutes| failing(KUSTOMIZATION, "app", reason, minutes);
        check(&KUSTOMIZATION_FAILED, &[app("ArtifactFailed", 1)], "");
        check(&KUSTOMIZATION_FAILED, &[app("DependencyNotReady", 9)], "");
        check(&KUSTOMIZATION_FAILED, &[app("WaitingForWindow", 600)], "");
        let want = "It is not ready (ArtifactFailed): no. <- GitRepository shop/repo";
        check(&KUSTOMIZATION_FAILED, &[app("ArtifactFailed", 2)], want);
        let want = "It is not ready (DependencyNotReady): no. <- Kustomization shop/base";
        let base = failing(KUSTOMIZATION, "base", "Progressing", 0);
        check(&KUSTOMIZATION_FAILED, &[app("DependencyNotReady", 10), base], want);
    }

    #[test]
    fn approval_is_for_the_held_deletions_only() {
        let history = json!({"status": {"history": [{"metadata": {"approval": "only-1a"}}]}});
        let held = with(failing(KUSTOMIZATION, "app", "PruneHeld", 0), history);
        assert!(fix(&KUSTOMIZATION_FAILED, &[held]).contains("approve-deletions=only-1a"));
    }
}
