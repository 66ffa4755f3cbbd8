//! Finds code in the hub that makes its own client for a system user.
//!
//! The rules of admission do not check such a client. Controllers write through `HubClient`, which
//! sends each spec through the rules.

use super::{Files, Finding, text::product_lines};

/// The folders whose code has the hub's API server at hand.
const FOLDERS: [&str; 5] =
    ["crates/backups/", "crates/fleet/", "crates/gitops/", "crates/hub/", "crates/server/engine/"];

const ALLOWED: [&str; 7] = [
    // A restore is checked, by its user's name.
    "crates/backups/backup-controllers/src/restore/mod.rs",
    // These three use a copy of the hub, or only ask for a right.
    "crates/backups/backup-controllers/src/snapshot.rs",
    "crates/hub/plans/src/plan/remarks.rs",
    "crates/hub/plans/src/sandbox/mod.rs",
    // An agent must be able to join while the cluster of a webhook is away.
    "crates/fleet/members/src/signing/mod.rs",
    "crates/hub/hub/src/hub/mod.rs",
    "crates/server/engine/src/hub_client/mod.rs",
];

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    for (path, text) in files {
        if !FOLDERS.iter().any(|it| path.starts_with(it)) || ALLOWED.contains(&path.as_str()) {
            continue;
        }
        for (number, _) in
            product_lines(path, text).filter(|(_, line)| line.contains("User::system("))
        {
            let advice = "no rule of admission checks this user; write with the engine's client";
            findings.push(Finding::Fault(format!("{path}:{number}: {advice}")));
        }
    }
}
