//! The files in data directories. A path that ends with a slash stands for all files below it.

use super::table;
use crate::data_dir::ENCRYPTION_FILE;

const INTRODUCTION: &str = "\
Each data directory has mode 0700. A file that ends in `.part` or `.new` is an unfinished write. For the keys among
these files, see [security](operations/security.md#files-that-hold-keys).
";

const HUB: &[[&str; 2]] = &[
    ["kubeconfig", "the admin's kubeconfig, written at each start"],
    ["hub/id", "the id of the hub's store"],
    ["hub/store/", "all objects, in [the store](internals/store.md#on-disk)"],
    [
        "hub/etcd-revision",
        "the last revision that a [replica](operations/replicas.md) has seen in etcd",
    ],
    ["hub/store.moved/", "the embedded store before its move to etcd. The hub no longer reads it"],
    [ENCRYPTION_FILE, "the [keys](operations/encryption.md) of the Secrets in the store"],
    ["hub/pki/ca.crt", "the hub's CA"],
    ["hub/pki/ca.key", "the key of that CA"],
    ["hub/pki/rotated.json", "the CA after a [rotation](operations/credentials.md#rotate-the-ca)"],
    ["hub/gossip/fleet.json", "the keys that sign for members of the gossip"],
    ["hub/gossip/incarnation", "the number of the hub's life in the gossip"],
    ["hub/gossip/port", "the gossip port"],
    ["hub/gossip/table", "the last known members"],
    ["hub/recovering.json", "the state of a [recovery](operations/recovery.md)"],
    ["hub/departures.json", "the names of removed clusters, whose agents may not return"],
    ["hub/events/", "the [archive of Events](operations/events.md)"],
    ["hub/git/", "fetched repositories and artifacts. The hub can fetch them again"],
    ["hub/charts/", "fetched indexes and charts. The hub can fetch them again"],
];

const AGENT: &[[&str; 2]] = &[
    ["identity.json", "the agent's name, key and certificate, and the hub's address and CA"],
    ["pending.json", "a request for a certificate that the hub has not answered yet"],
    ["kept", "the last desired state, with its Secrets, encrypted with AES-256-GCM"],
    ["kept.key", "the key of `kept`"],
    ["remembered.json", "the Cluster's labels, region and taints, for a hub that loses its state"],
    ["lock", "locked while an agent runs"],
    ["holder.json", "the agent's name in the Lease of `--lease`"],
    ["gossip/member.json", "the agent's key for gossip, and its admission by the hub"],
    ["gossip/incarnation", "the number of the agent's life in the gossip"],
    ["gossip/port", "the gossip port"],
    ["gossip/table", "the last known members"],
];

const UP: &[[&str; 2]] = &[
    ["my-project/", "the Git repository that is synced to all clusters"],
    ["sample", "marks that the sample objects were created"],
    ["members/NAME/kubeconfig", "the kubeconfig of a simulated cluster, without the hub"],
    ["members/NAME/token", "the hub's token for that cluster"],
    ["members/NAME/store/", "the cluster's objects"],
    ["members/NAME/pki/", "the cluster's CA"],
    ["members/NAME/gossip/", "the cluster's key and state in the gossip"],
];

const OTHERS: &[[&str; 2]] = &[
    ["~/.kube/config", "the last default of `--kubeconfig`"],
    ["$XDG_DATA_HOME/kogge/charts/", "the archives that `kogge chart` writes"],
    ["/var/run/secrets/kubernetes.io/serviceaccount/", "the credentials of an agent in a pod"],
];

pub fn section() -> String {
    let part = |title: &str, note: &str, rows: &[[&str; 2]]| {
        let rows = rows.iter().map(|[path, content]| [format!("`{path}`"), (*content).to_owned()]);
        format!("### {title}\n{note}\n\n{}", table(["path", "content"], rows))
    };
    let parts = [
        part("Files of a hub", "The default of `--data-dir` is `$XDG_DATA_HOME/kogge`.", HUB),
        part(
            "Files of an agent",
            "The default of `--data-dir` is `$XDG_DATA_HOME/kogge/agent`.",
            AGENT,
        ),
        part("Files of kogge up", "`kogge up` has the files of a hub, and these:", UP),
        part("Other files", "kogge also uses these paths outside of data directories:", OTHERS),
    ];
    format!("## Files\n{INTRODUCTION}\n{}", parts.join("\n"))
}
