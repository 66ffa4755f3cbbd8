//! Annotations and labels that control how an object from Git is applied, as in Flux.

use kogge_sync::marks::{has, key, values};
use serde_json::Value;

/// Names and valid values. Case does not matter in a value.
const MARKS: [(&str, &[&str]); 4] = [
    ("prune", &["disabled", "enabled"]),
    ("reconcile", &["disabled", "enabled"]),
    ("ssa", &["Override", "Merge", "IfNotPresent", "Ignore"]),
    ("force", &["enabled", "disabled"]),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Treatment {
    /// The object stays as it is on the hub, or absent.
    LeaveAlone,
    Apply {
        /// Fields that kubectl added stay.
        merge: bool,
        /// The object is deleted and created again where a change is refused.
        force: bool,
    },
}

/// Reads the treatment of an object from its marks in Git and on the hub.
pub(super) fn treatment(manifest: &Value, live: Option<&Value>) -> Treatment {
    let either =
        |name, value| has(manifest, name, value) || live.is_some_and(|it| has(it, name, value));
    let created_once = live.is_some() && has(manifest, "ssa", "IfNotPresent");
    if created_once || either("reconcile", "disabled") || either("ssa", "Ignore") {
        return Treatment::LeaveAlone;
    }
    Treatment::Apply { merge: either("ssa", "Merge"), force: either("force", "enabled") }
}

/// The marks with which no apply changes an object that exists.
pub(super) fn exemptions() -> Vec<(String, String)> {
    let all = [("reconcile", "disabled"), ("ssa", "Ignore"), ("ssa", "IfNotPresent")];
    all.map(|(name, value)| (key(name), value.to_owned())).into()
}

/// Whether a Kustomization leaves an object alone, also after it has left Git.
pub(super) fn is_ignored(live: &Value) -> bool {
    has(live, "reconcile", "disabled") || has(live, "ssa", "Ignore")
}

/// Returns a message for each mark with an invalid value.
pub(super) fn invalid(manifest: &Value) -> Vec<String> {
    let wrong = |(name, known): &(&str, &[&str])| {
        let value = values(manifest, name)
            .into_iter()
            .flatten()
            .find(|it| !known.iter().any(|known| known.eq_ignore_ascii_case(it)))?;
        let known = known.join(", ");
        Some(format!("{} is {value:?}, which has no effect; valid values: {known}", key(name)))
    };
    MARKS.iter().filter_map(wrong).collect()
}

/// Returns the fault of a ConfigMap that a generator has made from an encrypted dotenv file.
pub(super) fn ciphertext(manifest: &Value) -> Option<String> {
    let is_encrypted = manifest["kind"] == "ConfigMap" && manifest["data"]["sops_mac"].is_string();
    (is_encrypted && !has(manifest, "decrypt", "disabled")).then(|| {
        format!(
            "its values are encrypted with SOPS, and the hub decrypts no file of a \
             configMapGenerator; use a secretGenerator, or annotate it with {}: disabled to apply \
             it as it is",
            key("decrypt")
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn annotated(name: &str, value: &str) -> Value {
        json!({"metadata": {"annotations": {(key(name)): value}}})
    }

    fn labelled(name: &str, value: &str) -> Value {
        json!({"metadata": {"labels": {(key(name)): value}}})
    }

    const PLAIN: Treatment = Treatment::Apply { merge: false, force: false };

    #[track_caller]
    fn check(name: &str, value: &str, new: Treatment, known: Treatment) {
        for manifest in [annotated(name, value), labelled(name, value)] {
            assert_eq!(treatment(&manifest, None), new);
            assert_eq!(treatment(&manifest, Some(&json!({}))), known);
        }
    }

    #[test]
    fn marks_in_git_decide_how_an_object_is_applied() {
        let alone = Treatment::LeaveAlone;
        check("ssa", "Ignore", alone, alone);
        check("ssa", "ignore", alone, alone);
        check("reconcile", "Disabled", alone, alone);
        check("ssa", "IfNotPresent", PLAIN, alone);
        check("ssa", "Override", PLAIN, PLAIN);
        check("prune", "disabled", PLAIN, PLAIN);
        let merged = Treatment::Apply { merge: true, force: false };
        check("ssa", "Merge", merged, merged);
        let forced = Treatment::Apply { merge: false, force: true };
        check("force", "Enabled", forced, forced);
        assert_eq!(treatment(&json!({}), None), PLAIN);
    }

    #[test]
    fn marks_on_the_hub_count_too_except_if_not_present() {
        let live = |name, value| treatment(&json!({}), Some(&annotated(name, value)));
        assert_eq!(live("reconcile", "disabled"), Treatment::LeaveAlone);
        assert_eq!(live("ssa", "Ignore"), Treatment::LeaveAlone);
        assert_eq!(live("ssa", "IfNotPresent"), PLAIN);
    }

    #[test]
    fn case_of_a_value_does_not_matter() {
        for value in ["disabled", "Disabled", "DISABLED"] {
            assert!(is_ignored(&annotated("reconcile", value)));
            assert!(is_ignored(&labelled("reconcile", value)));
        }
        assert!(is_ignored(&annotated("ssa", "Ignore")));
        assert!(!is_ignored(&annotated("ssa", "Merge")));
    }

    #[test]
    fn invalid_value_is_named() {
        assert_eq!(invalid(&annotated("ssa", "ifNotPresent")), [""; 0]);
        assert_eq!(
            invalid(&annotated("ssa", "IfNotExists")),
            ["kustomize.toolkit.fluxcd.io/ssa is \"IfNotExists\", which has no effect; valid \
                 values: Override, Merge, IfNotPresent, Ignore"]
        );
    }
}
