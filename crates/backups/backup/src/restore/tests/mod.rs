//! Tests of the rules of a restore, and their fixtures.

mod decide;
mod modifiers;
mod prepare;
mod select;

use serde_json::{Value, json};

use super::*;
use crate::{
    BackupSpec,
    testing::{discovery, object, yaml},
};

fn cluster_backup() -> Backup {
    Backup::new("b", BackupSpec::default()).for_cluster("eu-1")
}

fn restore(spec: &str) -> Restore {
    let spec = yaml(&format!("{{{spec}}}"));
    Restore::from_value(&json!({"metadata": {"name": "r"}, "spec": spec})).unwrap()
}

/// Returns the rules of a restore from a cluster into itself.
fn rules(spec: &str) -> RestoreRules {
    let backup = cluster_backup();
    RestoreRules::new(&restore(spec), &backup, &backup.source(), &discovery()).unwrap()
}

#[track_caller]
fn ready(rules: &RestoreRules, resource: &str, object: Value) -> Prepared {
    match rules.prepare(resource, object) {
        Preparation::Ready(prepared) => prepared,
        other => panic!("{other:?}"),
    }
}

fn skipped(rules: &RestoreRules, resource: &str, object: Value) -> Option<Skip> {
    match rules.prepare(resource, object) {
        Preparation::Skip(_, reason) => Some(reason),
        Preparation::Ready(_) => None,
        other => panic!("{other:?}"),
    }
}
