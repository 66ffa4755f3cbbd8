//! The chart and the values that a release should have.

use kogge_api::flux::{HelmRelease, HelmReleaseStatus};
use serde_json::{Map, Value, json};

use crate::{stored::Stored, values};

/// The digits of a digest in a chart's version, as in Flux.
const VERSION_DIGITS: usize = 12;
/// The digits of a hash in a label.
const LABEL_DIGITS: usize = 40;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChartVersion {
    pub name: String,
    pub version: String,
    /// Empty unless the chart is the artifact of an OCIRepository.
    pub oci_digest: String,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Wanted {
    pub chart: ChartVersion,
    pub values: Map<String, Value>,
    pub(crate) values_digest: String,
    /// Empty if there are none, like the next one.
    pub(crate) post_renderers_digest: String,
    pub(crate) common_metadata_digest: String,
    preserves_values: bool,
    /// The revision in Helm's history that is wanted as it is, and its hash of inputs.
    pub(crate) kept_version: Option<i64>,
    kept_inputs: Option<String>,
}

impl ChartVersion {
    /// The chart of an OCIRepository with the revision `TAG@DIGEST` or `DIGEST`. Its version ends
    /// with the digest, so that a new push of the same tag is an upgrade.
    pub fn of_artifact(name: &str, version: &str, revision: &str) -> Result<Self, String> {
        let (tag, digest) = revision.split_once('@').unwrap_or(("", revision));
        let without_build = |it: &str| it.split(['+', '_']).next().unwrap_or_default().to_owned();
        let version = without_build(version.trim_start_matches('v'));
        let tagged = without_build(tag.trim_start_matches('v'));
        let numbers: Vec<&str> = tagged.split('-').next().unwrap_or_default().split('.').collect();
        let is_version = numbers.len() == 3 && numbers.iter().all(|it| it.parse::<u64>().is_ok());
        if is_version && tagged != version {
            return Err(format!("artifact revision {tag} does not match chart version {version}"));
        }
        let digits = digest.split_once(':').and_then(|(_, hex)| hex.get(..VERSION_DIGITS));
        let digits = digits.ok_or_else(|| format!("invalid artifact revision {revision}"))?;
        let version = format!("{version}+{digits}");
        Ok(Self { name: name.to_owned(), version, oci_digest: digest.to_owned() })
    }
}

impl Wanted {
    pub fn new(release: &HelmRelease, chart: ChartVersion, values: Map<String, Value>) -> Self {
        let spec = &release.spec;
        let digest = |it: Value| kogge_fetch::digest(it.to_string().as_bytes());
        let post_renderers = Some(&spec.post_renderers).filter(|it| !it.is_empty());
        let common_metadata = spec.common_metadata.as_ref();
        Self {
            chart,
            values_digest: values::digest(&values),
            values,
            post_renderers_digest: post_renderers.map(|it| digest(json!(it))).unwrap_or_default(),
            common_metadata_digest: common_metadata.map(|it| digest(json!(it))).unwrap_or_default(),
            preserves_values: spec.upgrade.preserve_values,
            ..Self::default()
        }
    }

    /// Asks for a stored revision instead. No upgrade can make that, so only a rollback leads to it.
    pub fn keep(&mut self, stored: &Stored) {
        self.chart = ChartVersion {
            name: stored.chart_name.clone(),
            version: stored.chart_version.clone(),
            oci_digest: String::new(),
        };
        self.values.clone_from(&stored.values);
        self.values_digest = values::digest(&stored.values);
        self.preserves_values = false;
        self.kept_version = Some(stored.version);
        self.kept_inputs.clone_from(&stored.inputs);
    }

    /// A hash of all inputs beside the chart. It fits into a label.
    pub fn inputs(&self) -> String {
        if let Some(kept) = &self.kept_inputs {
            return kept.clone();
        }
        let all =
            json!([self.values_digest, self.post_renderers_digest, self.common_metadata_digest]);
        kogge_fetch::digest(all.to_string().as_bytes())["sha256:".len()..][..LABEL_DIGITS].into()
    }

    /// Whether a revision in the HelmRelease's history needs no upgrade.
    pub(crate) fn is_met_by(&self, stored: &Stored, status: &HelmReleaseStatus) -> bool {
        match &stored.inputs {
            Some(inputs) => self.has_chart_of(stored) && *inputs == self.inputs(),
            None => {
                self.is_like(stored)
                    && status.observed_post_renderers_digest == self.post_renderers_digest
                    && status.observed_common_metadata_digest == self.common_metadata_digest
            }
        }
    }

    /// Whether any revision has this chart and these values. Its label of inputs is not enough,
    /// since a user's `helm upgrade` keeps that.
    pub(crate) fn is_like(&self, stored: &Stored) -> bool {
        let mut values = if self.preserves_values { json!(stored.values) } else { json!({}) };
        values::merge(&mut values, &json!(self.values));
        self.has_chart_of(stored)
            && values.as_object().map(values::digest) == Some(values::digest(&stored.values))
            && stored.inputs.as_ref().is_none_or(|it| *it == self.inputs())
    }

    /// Whether only an earlier one among all revisions of a release has this chart and these values.
    pub fn goes_back_in(&self, mut all: Vec<Stored>) -> bool {
        all.sort_by_key(|it| it.version);
        all.pop().is_some_and(|latest| !self.is_like(&latest))
            && all.iter().any(|it| self.is_like(it))
    }

    fn has_chart_of(&self, stored: &Stored) -> bool {
        (&stored.chart_name, &stored.chart_version) == (&self.chart.name, &self.chart.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(version: &str, tag: &str, want: Result<&str, &str>) {
        let revision = format!("{tag}sha256:0123456789abcdef");
        let found = ChartVersion::of_artifact("web", version, &revision).map(|it| it.version);
        assert_eq!(found.as_deref().map_err(String::as_str), want);
    }

    #[test]
    fn upgrade_goes_back_only_to_an_earlier_chart_with_its_values() {
        let values = |tag: &str| Map::from_iter([("tag".to_owned(), json!(tag))]);
        let stored = |version, chart: &str, tag| Stored {
            version,
            chart_version: chart.to_owned(),
            values: values(tag),
            ..Stored::default()
        };
        let history = [stored(3, "1", "b"), stored(1, "1", "a"), stored(2, "2", "b")];
        let goes_back = |chart: &str, tag| {
            let chart = ChartVersion { version: chart.to_owned(), ..ChartVersion::default() };
            Wanted::new(&HelmRelease::default(), chart, values(tag)).goes_back_in(history.to_vec())
        };
        assert!(goes_back("1", "a"));
        assert!(!goes_back("1", "b"), "a forced upgrade");
        assert!(!goes_back("1", "c"), "a rotation");
        assert!(!goes_back("2", "a"));
    }

    #[test]
    fn version_of_an_artifact_ends_with_its_digest() {
        check("1.2.3", "1.2.3@", Ok("1.2.3+0123456789ab"));
        check("v1.2.3-rc.1+x", "1.2.3-rc.1_x@", Ok("1.2.3-rc.1+0123456789ab"));
        check("1.2.3", "latest@", Ok("1.2.3+0123456789ab"));
        check("1.2.3", "", Ok("1.2.3+0123456789ab"));
        check("1.2.3", "2.0.0@", Err("artifact revision 2.0.0 does not match chart version 1.2.3"));
    }
}
