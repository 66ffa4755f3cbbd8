//! All output that users without rights on Secrets can read: objects, logs, metrics, commands,
//! processes.

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use kogge_testkit::{Api, wait_until};
use serde_json::Value;

use super::{Shown, fleet::Audited, marked};

/// Commands of kogge that explain something.
const COMMANDS: [&str; 12] = [
    "kogge why secret/conflict -n keep",
    "kogge why secret/immutable -n take",
    "kogge why secret/type -n take",
    "kogge why secret/drift -n keep",
    "kogge why cluster/eu",
    "kogge why cluster/bad-token",
    "kogge events -A --limit=5000",
    "kogge gossip",
    "kogge token list",
    "kubectl describe secrets -A",
    "kubectl describe clusters",
    "kubectl get events -A -o wide",
];

/// Every object of a server but Secrets.
pub fn objects(name: &str, api: &Api) -> Vec<Shown> {
    let kinds = api.kubectl("api-resources --verbs=list -o name").ok();
    let kinds: Vec<&str> = kinds.lines().filter(|it| *it != "secrets").collect();
    let args = ["get", &kinds.join(","), "-A", "-o", "json", "--show-managed-fields"];
    let list: Value = serde_json::from_str(&api.kubectl(args).ok()).expect("kubectl prints JSON");
    let mut objects = list["items"].as_array().expect("a list").clone();
    let shown = objects.iter_mut().map(|object| {
        // The user wrote these fields. The status and all output based on it must not repeat them.
        if object["kind"] == "GitRepository" {
            object["spec"]["url"] = Value::Null;
        }
        let place = format!("{} {} of {name}", object["kind"], object["metadata"]["name"]);
        Shown::new(place, object.to_string())
    });
    shown.collect()
}

/// The hub's objects, log, metrics and explanations.
pub fn of_hub(hub: &Audited) -> Vec<Shown> {
    let mut shown = objects("the hub", &hub.hub.api);
    shown.push(Shown::new("the hub's log", hub.hub.process.log()));
    // As on a real server, errors in the audit log contain invalid keys. `repository` has one.
    let audit = hub.audit_log().replace(&marked("MARK/second"), "");
    shown.push(Shown::new("the audit log", audit));
    shown.push(Shown::new("metrics", hub.hub.api.kubectl("get --raw /metrics").ok()));
    for args in COMMANDS {
        let output = hub.command(args).output().expect("it runs");
        let text = [output.stdout, output.stderr].concat();
        shown.push(Shown::new(args, String::from_utf8_lossy(&text)));
    }
    shown
}

/// Credentials that the user wrote into the URL of a GitRepository, which is stored as it is.
const IN_URLS: [&str; 4] = ["url-refused", "url-unreachable", "url-port", "url-query"];

/// Every file in a directory. A data directory may be in a backup that others read.
pub fn files(dir: &Path) -> Vec<Shown> {
    let mut shown = Vec::new();
    for entry in fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            shown.extend(files(&path));
        } else if let Ok(bytes) = fs::read(&path) {
            let text = String::from_utf8_lossy(&bytes).into_owned();
            let text = IN_URLS
                .iter()
                .fold(text, |text, it| text.replace(&marked(&format!("{it}-MARK")), ""));
            shown.push(Shown::new(path.display().to_string(), text));
        }
    }
    shown
}

/// Collects the arguments of all processes of this machine until `end` is called.
pub struct Arguments {
    is_over: Arc<AtomicBool>,
    seen: JoinHandle<BTreeSet<String>>,
}

impl Arguments {
    pub fn watch() -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let over = is_over.clone();
        let seen = thread::spawn(move || {
            let mut seen = BTreeSet::new();
            wait_until(Duration::from_mins(10), "the end of the test", || {
                seen.extend(arguments());
                over.load(Ordering::Relaxed).then_some(())
            });
            seen
        });
        Self { is_over, seen }
    }

    pub fn end(self) -> Vec<Shown> {
        self.is_over.store(true, Ordering::Relaxed);
        let seen = self.seen.join().expect("it only reads");
        seen.into_iter().map(|it| Shown::new("a process", it)).collect()
    }
}

fn arguments() -> impl Iterator<Item = String> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    // A process may end at any moment.
    let read = processes.filter_map(|it| fs::read(it.path().join("cmdline")).ok());
    read.filter(|it| !it.is_empty()).map(|it| String::from_utf8_lossy(&it).replace('\0', " "))
}
