//! Finds the NodeGroup of a provider's group, or the name of a new one. Pure.

use std::collections::BTreeMap;

use kogge_api::nodes::NodeGroup;
use kogge_sync::canonical::hash;

/// The annotation with the provider's id of a group. kogge deletes only NodeGroups that have it.
pub(crate) const ID_ANNOTATION: &str = "kogge.dev/provider-group";

/// The name of a group is also the value of a label.
const LONGEST_NAME: usize = 63;

/// Returns the provider's NodeGroups by the id of their group. A user's own NodeGroup has its name as
/// the id. A later copy of a NodeGroup gets an id that no provider lists.
pub(crate) fn by_id<'a>(all: &'a [NodeGroup], provider: &str) -> BTreeMap<String, &'a NodeGroup> {
    let mut own: Vec<&NodeGroup> = all.iter().filter(|it| it.spec.provider == provider).collect();
    own.sort_by_key(|it| (it.metadata.creation_timestamp, &it.metadata.name));
    let mut groups = BTreeMap::new();
    for group in own {
        let name = &group.metadata.name;
        let id = group.metadata.annotations.get(ID_ANNOTATION).unwrap_or(name);
        let is_copy = groups.contains_key(id);
        groups.insert(
            if is_copy { format!("{id} a second time, as {name}") } else { id.clone() },
            group,
        );
    }
    groups
}

/// Returns the last part of the id in the letters of a name. A hash of the id follows if that is
/// taken or too long.
pub(crate) fn name_for(id: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let last = id.trim_end_matches('/').rsplit('/').next().unwrap_or(id).to_ascii_lowercase();
    let words = last.split(|letter: char| !letter.is_ascii_alphanumeric());
    let mut name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    if name.is_empty() || name.len() > LONGEST_NAME || is_taken(&name) {
        name.truncate(LONGEST_NAME - 9);
        name = format!("{}-{}", name.trim_end_matches('-'), &hash(id.as_bytes())[..8]);
    }
    name.trim_start_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use kogge_model::names::dns_label;

    use super::*;

    #[test]
    fn each_id_gets_a_valid_name_of_its_own() {
        assert_eq!(name_for("MachineDeployment/eu/Workers_A", |_| false), "workers-a");
        let ids = ["a/workers", "b/workers", "ü", "/", &"long-".repeat(30), &"long-".repeat(31)];
        let names = ids.map(|id| name_for(id, |name| name == "workers"));
        for (at, name) in names.iter().enumerate() {
            assert_eq!(dns_label(name), Ok(()));
            assert!(name != "workers" && !names[..at].contains(name), "{names:?}");
        }
    }
}
