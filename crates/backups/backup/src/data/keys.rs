//! The keys of buckets that the Velero of a cluster gets, and those of the hub's locations.
//!
//! Two keys are the same if their secret parts are. The sets below are only compared, and never shown.

use std::collections::BTreeSet;

use kogge_model::{object, yaml};
use serde_json::Value;

/// The name of Velero's release, and the start of the names of its Secrets on the hub.
pub const ADD_ON: &str = "kogge-velero";
/// The entry of such a Secret with values for the chart.
pub const VALUES: &str = "values.yaml";
/// The value of Velero's chart with the file of credentials.
pub const CREDENTIALS: &str = "/credentials/secretContents/cloud";

/// The keys of all profiles in a credentials file of AWS.
pub fn in_file(file: &str) -> BTreeSet<String> {
    let settings = file.lines().filter_map(|line| line.split_once('='));
    let keys =
        settings.filter(|(name, _)| name.trim().eq_ignore_ascii_case("aws_secret_access_key"));
    keys.filter_map(|(_, value)| Some(value.split_whitespace().next()?.to_owned())).collect()
}

/// The values for the chart in one of its Secrets.
pub fn values_of(secret: &Value) -> Option<Value> {
    let text = String::from_utf8(object::secret_data(secret, VALUES)?).ok()?;
    Some(yaml::documents(&text, yaml::Reading::Kubectl).ok()?.pop()?.value)
}

pub fn in_values(values: &Value) -> BTreeSet<String> {
    in_file(object::text(values, CREDENTIALS))
}

/// `secret` is the one that the location's `spec.credential` names.
pub fn in_location(location: &Value, secret: &Value) -> BTreeSet<String> {
    let file = object::secret_data(secret, object::text(location, "/spec/credential/key"));
    in_file(&String::from_utf8_lossy(&file.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_found_in_any_profile_and_spelling() {
        let file = "[default]\naws_secret_access_key = a=\r\n[other]\n AWS_SECRET_ACCESS_KEY=b # old\n\
            # aws_secret_access_key = c\naws_access_key_id = d\naws_secret_access_key =";
        assert_eq!(Vec::from_iter(in_file(file)), ["a=", "b"]);
    }
}
