//! Fields of Flux's kinds that are set but that kogge does not support. A warning at the write and
//! the condition `Unsupported` name them.

use jiff::Timestamp;
use kogge_api::{Condition, condition, reason, set_condition, upstream};
use serde_json::{Value, json};

use super::{EXTERNAL, GIT, OCI};

const FIELDS_IGNORED: &str = "FieldsIgnored";

/// Fields of a GitRepository that may be ignored: credentials come from the Secret all the same.
const HARMLESS: [&str; 2] = ["spec.provider", "spec.serviceAccountName"];

/// A field of a HelmRepository that has no effect in Flux either.
const IGNORED_BY_FLUX: &str = "spec.accessFrom";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsupported {
    /// `applied`, `built`, `fetched` or `released`
    done: &'static str,
    /// Ignoring these would give another result than the user requested, so nothing is done.
    pub(crate) blocking: Vec<String>,
    /// The fields without an effect. All other fields apply.
    ignored: Vec<String>,
}

impl Unsupported {
    /// `kind` is one of Flux's kinds.
    pub fn of(kind: &str, spec: &Value) -> Self {
        let applies = kind == "Kustomization";
        let is_harmless =
            |it: &String| it == IGNORED_BY_FLUX || kind == GIT && HARMLESS.contains(&it.as_str());
        let fields = upstream::unsupported(kind, &json!({ "spec": spec })).into_iter();
        let used = fields.filter(|it| *it != "spec.provider" || spec["provider"] != "generic");
        let (ignored, mut blocking): (Vec<String>, Vec<String>) =
            used.map(str::to_owned).partition(is_harmless);
        if applies && [GIT, OCI, EXTERNAL].iter().all(|it| spec["sourceRef"]["kind"] != *it) {
            blocking.push("spec.sourceRef.kind".to_owned());
        }
        if kind == "HelmChart" && spec["sourceRef"]["kind"] == "Bucket" {
            blocking.push("spec.sourceRef.kind".to_owned());
        }
        if kind == "ArtifactGenerator" {
            let sources = spec["sources"].as_array().into_iter().flatten().enumerate();
            let buckets = sources.filter(|(_, source)| source["kind"] == "Bucket");
            blocking.extend(
                buckets.map(|(index, _)| format!("spec.sources[{index}].kind: \"Bucket\"")),
            );
            return Self { done: "built", blocking, ignored };
        }
        if kind == "HelmRelease" {
            return Self::of_release(spec, blocking);
        }
        Self { done: if applies { "applied" } else { "fetched" }, blocking, ignored }
    }

    /// `used` are the unsupported fields. Some other fields have unsupported values.
    fn of_release(spec: &Value, used: Vec<String>) -> Self {
        let is_harmless = |it: &String| it == "spec.rollback.recreate";
        let (mut ignored, mut blocking): (Vec<_>, Vec<_>) = used.into_iter().partition(is_harmless);
        let with = |field: &str, value: Value| {
            let found = field.split('.').fold(spec, |at, name| &at[name]);
            (*found == value).then(|| format!("spec.{field}: {value}"))
        };
        blocking.extend(with("chart.spec.sourceRef.kind", "Bucket".into()));
        ignored.extend(with("waitStrategy.name", "legacy".into()));
        ignored.extend(with("persistentClient", false.into()));
        Self { done: "released", blocking, ignored }
    }

    /// Returns the reason why nothing is done, if a field blocks it.
    pub(crate) fn refusal(&self) -> Option<String> {
        let (verb, them) =
            if self.blocking.len() == 1 { ("is", "it is") } else { ("are", "they are") };
        let fields = self.blocking.join(", ");
        let done = self.done;
        (!self.blocking.is_empty()).then(|| {
            format!("{fields} {verb} not supported yet; nothing is {done} while {them} set")
        })
    }

    /// One sentence for the fields that block, and one for those without effect.
    pub fn messages(&self) -> Vec<String> {
        let verb = if self.ignored.len() == 1 { "has" } else { "have" };
        let ignored = (!self.ignored.is_empty())
            .then(|| format!("{} {verb} no effect yet", self.ignored.join(", ")));
        self.refusal().into_iter().chain(ignored).collect()
    }

    /// Sets the condition, or removes it if no such field is set.
    pub(crate) fn report(&self, conditions: &mut Vec<Condition>, generation: i64, now: Timestamp) {
        let messages = self.messages();
        if messages.is_empty() {
            conditions.retain(|it| it.kind != condition::UNSUPPORTED);
            return;
        }
        let reason =
            if self.blocking.is_empty() { FIELDS_IGNORED } else { reason::FIELDS_NOT_SUPPORTED };
        let it = Condition::new(condition::UNSUPPORTED, true, reason, messages.join("; "));
        set_condition(conditions, it.observed(generation), now);
    }
}

#[cfg(test)]
mod tests {
    use kogge_api::find_condition;

    use super::*;

    #[track_caller]
    fn check(kind: &str, spec: &Value, want: &[&str]) {
        assert_eq!(Unsupported::of(kind, spec).messages(), want);
    }

    fn kustomization(field: &str, value: &Value) -> Value {
        json!({"sourceRef": {"kind": "GitRepository", "name": "repo"}, (field): value})
    }

    #[test]
    fn fields_of_a_kustomization_without_effect_are_named() {
        let check = |field, value: Value, want: &[&str]| {
            check("Kustomization", &kustomization(field, &value), want);
        };
        let blocks = "not supported yet; nothing is applied while it is set";
        check("postBuild", json!({"substitute": {"a": "b"}}), &[]);
        check("decryption", json!({"provider": "sops", "secretRef": {"name": "keys"}}), &[]);
        check(
            "decryption",
            json!({"provider": "sops", "serviceAccountName": "kms"}),
            &[&format!("spec.decryption.serviceAccountName is {blocks}")],
        );
        check("serviceAccountName", json!("dev"), &[]);
        let ready = json!([{"name": "a"}, {"name": "b", "readyExpr": "true"}]);
        check("dependsOn", ready, &[]);
        check(
            "sourceRef",
            json!({"kind": "Bucket"}),
            &[&format!("spec.sourceRef.kind is {blocks}")],
        );
        check("force", json!(true), &[]);
    }

    #[test]
    fn fields_of_a_git_repository_without_effect_are_named() {
        check("GitRepository", &json!({"provider": "generic", "url": "https://a"}), &[]);
        check("GitRepository", &json!({"provider": "github"}), &[]);
        check("GitRepository", &json!({"provider": "azure"}), &["spec.provider has no effect yet"]);
    }

    #[test]
    fn keyless_signatures_and_cloud_providers_block_an_oci_repository() {
        check("OCIRepository", &json!({"provider": "generic", "serviceAccountName": "a"}), &[]);
        check(
            "OCIRepository",
            &json!({"provider": "aws", "verify": {"provider": "cosign"}}),
            &[
                "spec.provider, spec.verify without secretRef are not supported yet; nothing is fetched \
                 while they are set",
            ],
        );
    }

    #[test]
    fn condition_disappears_with_the_fields() {
        let mut conditions = Vec::new();
        let mut report = |spec: &Value| {
            let now = Timestamp::UNIX_EPOCH;
            Unsupported::of("GitRepository", spec).report(&mut conditions, 1, now);
            find_condition(&conditions, condition::UNSUPPORTED).map(|it| it.message.clone())
        };
        let message = "spec.provider has no effect yet";
        assert_eq!(report(&json!({"provider": "aws"})).as_deref(), Some(message));
        assert_eq!(report(&json!({})), None);
    }
}
