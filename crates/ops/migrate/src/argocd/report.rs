//! Writes the report. A note that several objects of one kind share appears once.

use std::collections::{BTreeMap, BTreeSet};

const GENERAL: &str = "\
Differences for all Applications:
  A Kustomization moves all its objects to the destination's namespace, also those that name another.
  Deleting a HelmRelease uninstalls its release, also without Argo CD's finalizer.
  Argo CD's hooks, sync waves and custom health checks have no effect.
  A render uses the checkout as it is, whatever the revision, and assumes a cluster without CRDs.
";

/// A heading names up to this many objects, also if they are most of their kind.
const ALWAYS_NAMED: usize = 5;

/// `notes` has each object of Argo CD as `KIND NAME`.
pub fn write(notes: &BTreeMap<String, BTreeSet<String>>) -> String {
    let mut kinds: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut sharers: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    for (subject, own) in notes {
        let (kind, name) = subject.split_once(' ').unwrap_or((subject, ""));
        kinds.entry(kind).or_default().push(name);
        for note in own {
            sharers.entry((kind, note)).or_default().push(name);
        }
    }
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for ((kind, note), names) in sharers {
        groups.entry((kind, std::cmp::Reverse(names.len()), names)).or_default().push(note);
    }
    let mut text = String::new();
    for ((kind, _, names), shared) in groups {
        text += &format!("{}:\n", heading(kind, &names, &kinds[kind]));
        text.extend(shared.iter().map(|it| format!("  {it}\n")));
    }
    text + GENERAL
}

fn heading(kind: &str, names: &[&str], all: &[&str]) -> String {
    let others: Vec<&str> = all.iter().copied().filter(|it| !names.contains(it)).collect();
    if let [name] = names {
        format!("{kind} {name}")
    } else if names.len() <= ALWAYS_NAMED.max(others.len()) {
        format!("{kind}s {}", names.join(", "))
    } else if others.is_empty() {
        format!("All {} {kind}s", all.len())
    } else {
        format!("All {kind}s except {}", others.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_notes_appear_once() {
        let mut notes: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (note, names) in [("all", "abcdefg"), ("most", "abcdef"), ("two", "bg"), ("one", "a")] {
            for name in names.chars() {
                notes.entry(format!("Application {name}")).or_default().insert(note.to_owned());
            }
        }
        insta::assert_snapshot!(write(&notes).replace(GENERAL, ""), @"
        All 7 Applications:
          all
        All Applications except g:
          most
        Applications b, g:
          two
        Application a:
          one
        ");
    }
}
