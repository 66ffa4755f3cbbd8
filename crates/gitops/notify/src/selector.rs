//! Matches objects with the references of Receivers and Alerts.

use kogge_api::flux::ObjectSelector;

pub(crate) const ALL: &str = "*";

/// The API group of a kind that a reference may name. `None` if the hub does not act on the kind.
pub fn group_of(kind: &str) -> Option<&'static str> {
    Some(match kind {
        "ArtifactGenerator" => "source.extensions.fluxcd.io",
        "ExternalArtifact" | "GitRepository" | "HelmChart" | "HelmRepository" | "OCIRepository" => {
            "source.toolkit.fluxcd.io"
        }
        "Kustomization" => "kustomize.toolkit.fluxcd.io",
        "HelmRelease" => "helm.toolkit.fluxcd.io",
        _ => return None,
    })
}

/// The namespace of the selected objects. `own` is that of the Receiver or the Alert.
pub fn namespace_of<'a>(selector: &'a ObjectSelector, own: &'a str) -> &'a str {
    selector.namespace.as_deref().unwrap_or(own)
}

/// Whether an object has all of `matchLabels`. `label` returns the value of one of its labels.
pub(crate) fn has_labels<'a>(
    selector: &ObjectSelector,
    label: impl Fn(&str) -> Option<&'a str>,
) -> bool {
    selector.match_labels.iter().flatten().all(|(key, value)| label(key) == Some(value))
}
