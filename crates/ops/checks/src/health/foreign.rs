//! Objects of kogge in which an earlier deployer still owns fields.

use kogge_model::{
    json::{items, text},
    text::list,
};
use kogge_sync::takeover::OFFERED;
use serde_json::{Value, json};

use super::status::BASE;
use crate::{Command, Finding, Fix, Object, Rule, Severity, kinds::WITH_OWNERS, trim::SOLE_FIELDS};

const MOST_NAMED: usize = 8;

pub const FIELDS: Rule = Rule {
    id: "foreign-fields",
    title: "An earlier deployer still owns fields of an object that kogge manages",
    severity: Severity::Warning,
    uses: &WITH_OWNERS,
    check: |_, cluster| {
        WITH_OWNERS.iter().flat_map(|kind| cluster.all(*kind)).filter_map(finding).collect()
    },
    ..BASE
};

fn finding(object: &Object) -> Option<Finding> {
    let entries = items(&object["metadata"]["managedFields"]).iter().enumerate();
    let earlier: Vec<_> = entries.filter(|(_, entry)| entry[SOLE_FIELDS].is_array()).collect();
    if earlier.is_empty() {
        return None;
    }
    let managers = list(earlier.iter().map(|(_, entry)| text(&entry["manager"])), MOST_NAMED);
    let sole: Vec<&str> =
        earlier.iter().flat_map(|(_, entry)| items(&entry[SOLE_FIELDS])).map(text).collect();
    let mut message =
        format!("A field that leaves its manifest stays, because of the field manager {managers}.");
    let finding = if sole.is_empty() {
        Finding::new(object, message)
            .severity(Severity::Info)
            .advice("Let kogge take the fields over. That changes no value.")
    } else {
        message += &format!(" The manifest lacks {}.", list(sole, MOST_NAMED));
        Finding::new(object, message).advice(
            "Add the fields that you need to the manifest, then let kogge take all over. Its next \
             write removes the others, or sets their defaults, which may restart pods.",
        )
    };
    let patch: Value = earlier.iter().flat_map(|(index, entry)| offer(*index, entry)).collect();
    let key = object.key();
    let command = Command::on("patch", &key, &["--type=json", "-p", &patch.to_string()]);
    let show = Command::on("get", &key, &["-o", "yaml", "--show-managed-fields"]);
    Some(finding.show(show).fix(Fix::Run(command)))
}

/// The steps of a JSON patch that rename a manager. The test fails if the entries have moved since.
fn offer(index: usize, entry: &Value) -> [Value; 2] {
    let path = format!("/metadata/managedFields/{index}/manager");
    let manager = text(&entry["manager"]);
    [
        json!({"op": "test", "path": path, "value": manager}),
        json!({"op": "replace", "path": path, "value": format!("{OFFERED}{manager}")}),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::{cluster, messages};

    /// Each manager has the listed keys of a ConfigMap.
    #[track_caller]
    fn check(labels: &str, managers: &[(&str, &[&str])], want: &str) {
        let entry = |(manager, keys): &(&str, &[&str])| {
            let keys: Value = keys.iter().map(|key| (format!("f:{key}"), json!({}))).collect();
            json!({"manager": manager, "fieldsV1": {"f:data": keys}})
        };
        let entries: Value = managers.iter().map(entry).collect();
        let yaml = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: \
             {{name: a, namespace: shop, labels: {{{labels}}}, managedFields: {entries}}}}}"
        );
        let found = messages(&FIELDS, &cluster(&yaml)).concat();
        assert_eq!(found.split("field manager ").last().unwrap(), want);
    }

    #[test]
    fn earlier_deployer_is_named_with_the_fields_that_only_it_has() {
        let argo = ("argocd-controller", &["a", "debug"][..]);
        check("", &[argo, ("kogge", &["a"])], "argocd-controller. The manifest lacks data.debug.");
        check("", &[argo, ("kogge-kustomization", &["a", "debug"])], "argocd-controller.");
    }

    #[test]
    fn controllers_edits_and_objects_of_others_give_no_finding() {
        check("", &[("kogge", &["a"]), ("operator", &["b"]), ("kubectl-edit", &["c"])], "");
        check("", &[("helm", &["a"]), ("argocd-controller", &["b"])], "");
    }

    #[test]
    fn helm_is_foreign_unless_the_hub_runs_it_on_the_cluster() {
        let release = "helm.toolkit.fluxcd.io/name: shop";
        check(release, &[("helm", &["a"]), ("kogge-kustomization", &["a"])], "");
        check(release, &[("helm", &["a"]), ("helm-controller", &["a"])], "helm-controller.");
        check(release, &[("helm", &["a"]), ("kogge", &["a"])], "helm.");
    }
}
