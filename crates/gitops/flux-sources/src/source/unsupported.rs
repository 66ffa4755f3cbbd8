//! Fields of Flux's kinds that are set but that kogge does not support. A warning at the write and
//! the condition `Unsupported` name them.

use jiff::Timestamp;
use kogge_api::{Condition, condition, flux::Instance, reason, set_condition, upstream};
use kogge_flux_core::destination::cloud;
use kogge_model::object;
use serde_json::{Value, json};

use super::{EXTERNAL, GIT, INSTEAD_OF_BUCKET, OCI};

const USE_CHART_REF: &str = "write an OCIRepository, and name it in spec.chartRef";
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
    pub blocking: Vec<String>,
    /// The fields without an effect. All other fields apply.
    ignored: Vec<String>,
    /// Whether an object that is no instance names a ServiceAccount for a cloud.
    has_account: bool,
    /// The ways around the blocking fields.
    advice: Vec<&'static str>,
}

impl Unsupported {
    /// `kind` is one of Flux's kinds.
    pub fn of(kind: &str, spec: &Value) -> Self {
        let applies = kind == "Kustomization";
        let is_harmless =
            |it: &String| it == IGNORED_BY_FLUX || kind == GIT && HARMLESS.contains(&it.as_str());
        let fields = upstream::unsupported(kind, &json!({ "spec": spec })).into_iter();
        let used = fields.filter(|it| *it != "spec.provider" || spec["provider"] != "generic");
        let (mut ignored, mut blocking): (Vec<String>, Vec<String>) =
            used.map(str::to_owned).partition(is_harmless);
        if kind == GIT && spec["provider"] == "azure" && cloud::provider(kind, spec).is_none() {
            let is_set = |field: &&str| spec[field.trim_start_matches("spec.")].is_string();
            ignored = HARMLESS.into_iter().filter(is_set).map(str::to_owned).collect();
        }
        // A Bucket is the only kind of source that the schemas allow and the hub lacks.
        let mut advice = Vec::new();
        let has_chart = spec["sourceRef"]["kind"] == "HelmChart" && spec["application"].is_object();
        let has_files = [GIT, OCI, EXTERNAL].iter().any(|it| spec["sourceRef"]["kind"] == *it);
        if applies && !has_files && !has_chart
            || kind == "HelmChart" && spec["sourceRef"]["kind"] == "Bucket"
        {
            blocking.push("spec.sourceRef.kind".to_owned());
            advice.push(INSTEAD_OF_BUCKET);
        }
        if kind == "ArtifactGenerator" {
            let sources = spec["sources"].as_array().into_iter().flatten().enumerate();
            let buckets = sources.filter(|(_, source)| source["kind"] == "Bucket");
            advice.extend(buckets.clone().next().map(|_| INSTEAD_OF_BUCKET));
            blocking.extend(
                buckets.map(|(index, _)| format!("spec.sources[{index}].kind: \"Bucket\"")),
            );
            return Self { done: "built", blocking, ignored, has_account: false, advice };
        }
        if kind == "HelmRelease" {
            return Self::of_release(spec, blocking);
        }
        Self {
            done: if applies { "applied" } else { "fetched" },
            blocking,
            ignored,
            has_account: false,
            advice,
        }
    }

    /// For an object that fetches or applies, and is no parent.
    pub fn of_running(object: &Value) -> Self {
        let kind = object::text(object, "/kind");
        let spec = &object["spec"];
        let mut found = Self::of(kind, spec);
        if cloud::account(kind, spec).is_some() && Instance::of(object).is_none() {
            found.has_account = true;
            match kind {
                // A public repository needs no sign-in.
                GIT => {}
                OCI => found.blocking.push("spec.serviceAccountName".to_owned()),
                _ => found.blocking.push("spec.decryption.serviceAccountName".to_owned()),
            }
        }
        found
    }

    /// `used` are the unsupported fields. Some other fields have unsupported values.
    fn of_release(spec: &Value, used: Vec<String>) -> Self {
        let is_harmless = |it: &String| it == "spec.rollback.recreate";
        let (mut ignored, mut blocking): (Vec<_>, Vec<_>) = used.into_iter().partition(is_harmless);
        let with = |field: &str, value: Value| {
            let found = field.split('.').fold(spec, |at, name| &at[name]);
            (*found == value).then(|| format!("spec.{field}: {value}"))
        };
        let mut advice = Vec::new();
        for (field, kind, way) in [
            ("chart.spec.sourceRef.kind", "Bucket", INSTEAD_OF_BUCKET),
            ("chart.kind", OCI, USE_CHART_REF),
        ] {
            if let Some(found) = with(field, kind.into()) {
                blocking.push(found);
                advice.push(way);
            }
        }
        ignored.extend(with("waitStrategy.name", "legacy".into()));
        ignored.extend(with("persistentClient", false.into()));
        Self { done: "released", blocking, ignored, has_account: false, advice }
    }

    /// Returns the reason why nothing is done, if a field blocks it.
    pub fn refusal(&self) -> Option<String> {
        let (verb, them) =
            if self.blocking.len() == 1 { ("is", "it is") } else { ("are", "they are") };
        let fields = self.blocking.join(", ");
        let done = self.done;
        let ways = self.has_account.then_some(cloud::ONLY_INSTANCES).into_iter();
        let advice: String =
            ways.chain(self.advice.iter().copied()).flat_map(|it| ["; ", it]).collect();
        (!self.blocking.is_empty()).then(|| {
            format!("{fields} {verb} not supported yet; nothing is {done} while {them} set{advice}")
        })
    }

    /// One sentence for the fields that block, and one for those without effect.
    pub fn messages(&self) -> Vec<String> {
        let verb = if self.ignored.len() == 1 { "has" } else { "have" };
        let ignored = (!self.ignored.is_empty())
            .then(|| format!("{} {verb} no effect yet", self.ignored.join(", ")));
        let account =
            self.has_account.then(|| format!("spec.serviceAccountName: {}", cloud::ONLY_INSTANCES));
        self.refusal().or(account).into_iter().chain(ignored).collect()
    }

    /// Sets the condition, or removes it if no such field is set.
    pub fn report(&self, conditions: &mut Vec<Condition>, generation: i64, now: Timestamp) {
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
        check("decryption", json!({"provider": "sops", "serviceAccountName": "kms"}), &[]);
        check("serviceAccountName", json!("dev"), &[]);
        let ready = json!([{"name": "a"}, {"name": "b", "readyExpr": "true"}]);
        check("dependsOn", ready, &[]);
        check(
            "sourceRef",
            json!({"kind": "Bucket"}),
            &[&format!("spec.sourceRef.kind is {blocks}; {INSTEAD_OF_BUCKET}")],
        );
        check("force", json!(true), &[]);
    }

    #[test]
    fn new_fields_of_flux_stop_their_object() {
        let refusal = |kind: &str, spec: Value| Unsupported::of(kind, &spec).refusal().unwrap();
        let chart = json!({"chart": {"kind": "OCIRepository", "spec": {"url": "oci://a/b"}}});
        assert!(refusal("HelmRelease", chart).ends_with(&format!("are set; {USE_CHART_REF}")));
        let artifacts = json!({"artifacts": [{"namespace": "other"}]});
        assert!(refusal("ArtifactGenerator", artifacts).starts_with("spec.artifacts[].namespace"));
    }

    #[test]
    fn fields_of_a_git_repository_without_effect_are_named() {
        check("GitRepository", &json!({"provider": "generic", "url": "https://a"}), &[]);
        check("GitRepository", &json!({"provider": "github"}), &[]);
        check("GitRepository", &json!({"provider": "azure"}), &["spec.provider has no effect yet"]);
    }

    #[test]
    fn azure_signs_in_only_at_its_own_hosts_and_without_a_secret() {
        let mut spec = json!({"provider": "azure", "url": "https://org@dev.azure.com/org/a"});
        check(GIT, &spec, &[]);
        spec["secretRef"] = json!({"name": "token"});
        check(GIT, &spec, &["spec.provider has no effect yet"]);
    }

    #[test]
    fn service_account_of_the_hub_cannot_sign_in_at_a_cloud() {
        let refusal = |kind: &str, spec: Value| {
            Unsupported::of_running(&json!({"kind": kind, "spec": spec})).messages().pop()
        };
        assert_eq!(refusal(OCI, json!({"provider": "generic", "serviceAccountName": "a"})), None);
        assert_eq!(refusal(OCI, json!({"provider": "aws"})), None);
        for (kind, spec) in [
            (OCI, json!({"provider": "aws", "serviceAccountName": "a"})),
            (
                GIT,
                json!({"provider": "azure", "url": "https://dev.azure.com", "serviceAccountName": "a"}),
            ),
            ("Kustomization", kustomization("decryption", &json!({"serviceAccountName": "a"}))),
        ] {
            assert!(refusal(kind, spec).unwrap().contains(cloud::ONLY_INSTANCES));
        }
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
