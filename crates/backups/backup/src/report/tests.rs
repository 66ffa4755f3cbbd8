use insta::assert_snapshot;
use proptest::prelude::*;

use super::*;

fn at(resource: &str, name: &str) -> ObjectRef {
    ObjectRef::new(resource, "shop", name)
}

fn difference(length: usize) -> Difference {
    Difference { path: "spec.replicas".into(), backup: Some("3".repeat(length)), live: None }
}

fn example() -> Report {
    let mut report = Report::default();
    for name in ["a", "b", "c", "d", "e", "f", "g"] {
        report.record(&at("configmaps", name), Outcome::Created);
        let problem = Problem::new("Forbidden", format!("secrets \"{name}\" is forbidden"));
        report.record(&at("secrets", name), Outcome::Failed(problem));
    }
    report.record(&at("services", "web"), Outcome::Unchanged);
    report.record(&at("deployments.apps", "web"), Outcome::Differs(vec![difference(1)]));
    report.record(&at("jobs.batch", "seed"), Outcome::Skipped(Skip::Finished));
    report.record(&at("pods", "seed-1"), Outcome::Skipped(Skip::Finished));
    report.record(
        &at("pods", "x"),
        Outcome::Failed(Problem::new("Invalid", "Pod \"x\"\nis invalid")),
    );
    report.warn(None, Problem::new("Spec", "the target has no resource \"typo\""));
    report
}

#[test]
fn the_text_folds_objects_by_cause() {
    assert_snapshot!(example().text(Mode::DryRun), @r#"
    Would create:
      configmaps shop/a, shop/b, shop/c, shop/d, shop/e and 2 more

    Would skip:
      Finished (2): finished Jobs and pods do not run again
        jobs.batch shop/seed, pods shop/seed-1

    Different from the backup, and would not change:
      deployments.apps shop/web
        spec.replicas: 3 in the backup, absent now

    Warnings:
      Spec (1): the target has no resource "typo"

    Errors:
      Forbidden (7): secrets "<name>" is forbidden
        secrets shop/a, shop/b, shop/c, shop/d, shop/e and 2 more
      Invalid (1): Pod "x"\nis invalid
        pods shop/x

    19 objects: 7 to create, 1 unchanged, 1 different, 2 skipped, 8 failed.
    "#);
}

#[test]
fn the_results_have_veleros_format() {
    let report = example();
    assert_eq!((report.errors(), report.warnings()), (8, 2));
    assert_eq!(report.phase(), RestorePhase::PartiallyFailed);
    assert_snapshot!(serde_json::to_string_pretty(&report.results()).unwrap(), @r#"
    {
      "errors": {
        "velero": [
          "secrets \"<name>\" is forbidden (7 objects: secrets shop/a, shop/b, shop/c, shop/d, shop/e and 2 more)"
        ],
        "namespaces": {
          "shop": [
            "pods shop/x: Pod \"x\"\\nis invalid"
          ]
        }
      },
      "warnings": {
        "velero": [
          "the target has no resource \"typo\""
        ],
        "namespaces": {
          "shop": [
            "deployments.apps shop/web: not restored, since the target has another version"
          ]
        }
      }
    }
    "#);
}

#[test]
fn an_empty_report_says_that_nothing_was_selected() {
    assert_eq!(Report::default().text(Mode::Restore), "No object was selected.\n");
}

fn outcome(kind: usize, variant: usize, length: usize) -> Outcome {
    match kind % 6 {
        0 => Outcome::Created,
        1 => Outcome::Unchanged,
        2 => Outcome::Updated(vec![difference(length); 10]),
        3 => Outcome::Differs(vec![difference(length); 10]),
        4 => Outcome::Skipped(Skip::Generated),
        _ => Outcome::Failed(Problem::new("Invalid", variant.to_string().repeat(length))),
    }
}

#[test]
fn the_size_is_bounded_if_every_object_has_its_own_cause() {
    let mut report = Report::default();
    for number in 0..12_000 {
        let at = at(&format!("kind{number}"), &"n".repeat(253));
        report.record(&at, outcome(number, number, 80));
        report.warn(Some(&at), Problem::new("Odd", number.to_string().repeat(200)));
    }
    assert_eq!(
        (report.counts.total(), report.errors(), report.warnings()),
        (12_000, 2_000, 14_000)
    );
    assert!(serde_json::to_vec(&report).unwrap().len() < 100 << 10);
}

proptest! {
    #[test]
    fn a_checkpoint_and_a_merge_lose_no_object(
        objects in prop::collection::vec((0..6_usize, 0..60_usize), 0..150),
        split in 0..150_usize,
    ) {
        let record = |mut report: Report, objects: &[(usize, usize)]| {
            for (kind, variant) in objects {
                report.record(&at(&format!("kind{variant}"), "a"), outcome(*kind, *variant, 300));
            }
            report
        };
        let (first, second) = objects.split_at(split.min(objects.len()));
        let whole = record(Report::default(), &objects);
        let mut merged = record(Report::default(), first);

        let saved = serde_json::from_value(serde_json::to_value(&merged).unwrap()).unwrap();
        prop_assert_eq!(&record(saved, second), &whole);

        merged.merge(record(Report::default(), second));
        prop_assert_eq!((merged.counts, merged.errors()), (whole.counts, whole.counts.failed));
    }
}
