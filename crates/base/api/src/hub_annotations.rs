//! The annotations that only the hub may write, since its controllers trust them.
//!
//! [`ALL`] is the one table of them. Admission refuses a user's write that sets or changes one. It
//! cannot do that where the hub copies a user's annotations into an object that it writes under its own
//! name, so each such copy passes [`may_copy`]. The hub's own backups keep them, because they are its state.

use kogge_model::{
    object,
    well_known::{ALLOW_OVERWRITE, ENFORCE_ON_HUB, RESERVED, SHARE_WITH_CLUSTERS},
};
use serde_json::Value;

use crate::{
    flux::{BOOTSTRAP_FOUND, INSTANCE_HOME, INSTANCE_OF, INSTANCE_PRESERVED, INSTANCE_STAGE},
    tenant::EXEMPT,
};

/// The time at which the hub has adopted a Cluster.
pub const ADOPTED: &str = "kogge.dev/adopted";
/// The rollouts of which a Cluster runs a newer revision than a restored hub has, as JSON.
pub const AHEAD_OF_HUB: &str = "kogge.dev/ahead-of-hub";
/// The fields that a root has taken from Git, as JSON.
pub const BOOTSTRAP_TAKEN: &str = "kogge.dev/bootstrap-taken";
/// The kind of the object from which the hub has made this one: an Application of Argo CD, or the
/// Kustomization that runs it.
pub const DERIVED_FROM: &str = "kogge.dev/derived-from";
/// The hash of an instance's manifest.
pub const INSTANCE_HASH: &str = "kogge.dev/instance-hash";
/// A hash of the object from which the hub has last written this one, such as a variant's origin. A user's
/// request or suspension stays until that object changes.
pub const ORIGIN_HASH: &str = "kogge.dev/origin-hash";
/// The taints that a Cluster has from policies: `KEY:EFFECT=POLICY`, with commas.
pub const POLICY_TAINTS: &str = "kogge.dev/policy-taints";
/// The origin of a source's copy and the fields that Git has chosen, as JSON.
pub const SOURCE_VARIANT: &str = "kogge.dev/source-variant";
/// The revision at which an earlier release has stopped a Kustomization, as JSON.
pub const STOPPED_AT: &str = "kogge.dev/stopped-at";
/// The annotation of a used token. It holds the uid of the certificate request and the name of the
/// cluster. Earlier releases wrote the name of the request.
pub const USED_BY: &str = "kogge.dev/used-by";

pub const ALL: [&str; 15] = [
    ADOPTED,
    AHEAD_OF_HUB,
    BOOTSTRAP_FOUND,
    BOOTSTRAP_TAKEN,
    DERIVED_FROM,
    INSTANCE_HASH,
    INSTANCE_HOME,
    INSTANCE_OF,
    INSTANCE_PRESERVED,
    INSTANCE_STAGE,
    ORIGIN_HASH,
    POLICY_TAINTS,
    SOURCE_VARIANT,
    STOPPED_AT,
    USED_BY,
];

/// The annotations with which an administrator gives rights.
pub const GRANTS: [&str; 5] =
    [ALLOW_OVERWRITE, ENFORCE_ON_HUB, EXEMPT, RESERVED, SHARE_WITH_CLUSTERS];

/// Whether the hub may copy an annotation from a spec, from Git or from a backup into its own write.
pub fn may_copy(name: &str) -> bool {
    !ALL.contains(&name) && !GRANTS.contains(&name)
}

/// The first annotation of the table that a write adds or changes. A removal does not count, since
/// `kubectl replace` sends none of them, and the manual removes some to end a hold.
pub fn first_written(old: &Value, new: &Value) -> Option<&'static str> {
    ALL.into_iter().find(|name| {
        object::annotation(new, name).is_some_and(|it| Some(it) != object::annotation(old, name))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_new_value_counts_as_written() {
        for name in ALL {
            let with = |value: &str| json!({"metadata": {"annotations": {name: value}}});
            assert_eq!(first_written(&Value::Null, &with("a")), Some(name));
            assert_eq!(first_written(&with("a"), &with("b")), Some(name));
            assert_eq!(first_written(&with("a"), &with("a")), None);
            assert_eq!(first_written(&with("a"), &json!({})), None);
        }
    }
}
