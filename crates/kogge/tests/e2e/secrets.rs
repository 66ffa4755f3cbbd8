//! Secrets never appear in output for users without the right to read Secrets, not even in errors.

use std::fs;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{Api, Deadline, SOON};
use serde_json::Value;

use crate::{
    leaks::{
        MARK, Shown, commands,
        fleet::{Audited, tokens},
        forms, judge, leaks, marked,
        places::{self, Arguments},
        repository, silent,
    },
    pulled::Member,
};

const OBJECTS: &str = include_str!("leaks/objects.yaml");

/// The objects of [`OBJECTS`] that fail, each with a text in its status.
const FAILURES: [(&str, &str); 13] = [
    ("GitRepository/password", "AuthenticationFailed"),
    ("GitRepository/bearer", "AuthenticationFailed"),
    ("GitRepository/url-refused", "AuthenticationFailed"),
    ("GitRepository/url-unreachable", "GitOperationFailed"),
    ("GitRepository/url-port", "URLInvalid"),
    ("GitRepository/url-query", "Failed"),
    ("GitRepository/authority", "Failed"),
    ("GitRepository/identity", "Failed"),
    ("GitRepository/no-known-hosts", "AuthenticationFailed"),
    ("Cluster/bad-token", "Unauthorized"),
    ("Cluster/bad-authority", "reason"),
    ("Cluster/bad-kubeconfig", "BadCredentials"),
    ("Cluster/eu", "ClusterReady"),
];

/// Waits until the status of each object contains the text of its failure.
#[track_caller]
fn all_fail(hub: &Api, failures: &[(String, &str)]) {
    let end = Deadline::after(SOON);
    loop {
        let list = hub.get("gitrepositories,kustomizations,clusters -A -o json");
        let list: Value = serde_json::from_str(&list).expect("kubectl prints JSON");
        let mut missing = Vec::new();
        for (name, expected) in failures {
            let is_it = |it: &&Value| {
                let kind = &it["kind"];
                let given = &it["metadata"]["name"];
                format!("{kind}/{given}").replace('"', "") == *name
            };
            let object = list["items"].as_array().into_iter().flatten().find(is_it);
            let status = object.map(|it| it["status"].to_string()).unwrap_or_default();
            if !status.contains(expected) {
                missing.push(format!("{name} has no {expected:?}: {status}"));
            }
        }
        if missing.is_empty() {
            return;
        }
        assert!(!end.is_over(), "{}", missing.join("\n"));
    }
}

#[test]
fn search_finds_encoded_secrets() {
    let secrets = [MARK.to_owned()].into();
    for before in ["", "a", "ab", "abc"] {
        let text = STANDARD.encode(format!("{before}{MARK} and more"));
        assert_eq!(leaks(&secrets, &[Shown::new("base64", text)]).len(), 1, "{before}");
    }
    let bytes = format!("{:?}", format!("a{MARK}").as_bytes());
    assert_eq!(leaks(&secrets, &[Shown::new("bytes", bytes)]).len(), 1);
    assert!(forms(MARK).iter().all(|it| it.len() >= MARK.len()), "short forms are found by chance");
}

#[test]
fn failures_reveal_no_secret() {
    let dir = tempfile::tempdir().expect("temp dir");
    let (_silent, port) = silent::silent();
    let refusing = silent::refusing();
    let Some(hub) = Audited::or_skip(dir.path(), [port, refusing]) else { return };
    let arguments = Arguments::watch();
    let member = Member::start(dir.path(), "eu");
    hub.apply(&repository::create(&dir.path().join("repository")));
    let authority = fs::read(member.api.kubeconfig.with_extension("ca")).expect("written");
    let objects = marked(OBJECTS)
        .replace("SILENT", &port.to_string())
        .replace("PORT", &refusing.to_string())
        .replace("AUTHORITY", &STANDARD.encode(authority))
        .replace("ENDPOINT", &member.api.url());
    hub.apply(&objects);

    let mut shown = hub.joins(&member);
    let (agent, output) = hub.agents(&member);
    shown.extend(output);
    shown.extend(commands::run(&hub, dir.path()));
    hub.disputes(&member);
    let own = FAILURES.iter().map(|(object, expected)| ((*object).to_owned(), *expected));
    let built =
        repository::failures().map(|(name, expected)| (format!("Kustomization/{name}"), expected));
    all_fail(&hub.hub.api, &own.chain(built).collect::<Vec<_>>());

    shown.push(Shown::new("the agent's log", agent.log()));
    shown.extend(places::of_hub(&hub));
    shown.extend(places::objects("the member", &member.api));
    for data in [hub.hub.data(), dir.path().join("agent")] {
        shown.extend(places::files(&data));
    }
    let processes = arguments.end();
    assert!(processes.iter().any(|it| it.text.contains("git-upload-pack")), "ssh was not seen");
    shown.extend(processes);
    let mut secrets = tokens(&hub.hub.api);
    secrets.insert(MARK.to_owned());
    judge(&secrets, &shown);
}
