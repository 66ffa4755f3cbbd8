//! Mistakes that need no hub to be found.

use super::{check, command};

#[test]
fn bad_flags_of_backups_are_named() {
    let dir = tempfile::tempdir().unwrap();
    for (line, status, expected) in [
        ("backup create Night", 2, "lowercase letters"),
        ("backup create --ttl=soon", 2, "such as 30m, 12h or 30d"),
        ("backup create --cluster=eu-*", 2, "the name of one cluster"),
        ("backup create --cluster=eu --hub-only", 2, "cannot be used with"),
        ("backup create --selector=a>1", 2, "--selector"),
        ("backup create --recipient=age1x", 2, "--to <URL>"),
        ("backup schedule night --schedule=daily", 2, "expected exactly 5 fields"),
        ("backup schedule night --schedule=@daily --time-zone=Mars", 2, "such as Europe/Berlin"),
        ("backup schedule night --schedule=@daily --keep=hourly=1", 2, "not last, daily"),
        ("backup list --from=ftp://vault", 1, "a directory, or s3://BUCKET/PREFIX"),
        ("backup list --from=~/vault", 1, "write $HOME"),
        ("backup list --from=. --region=eu", 1, "need an s3:// URL"),
        ("backup verify night --from=.", 1, "no complete backup night"),
        ("restore night --namespace-mappings=shop", 2, "shop:shop-copy"),
        ("restore night --namespace-mappings=a:b,a:c", 1, "a namespace twice"),
        ("restore night --existing-resource-policy=replace", 2, "none, update"),
        ("restore night --from=. --cluster=eu", 2, "cannot be used with"),
        ("restore night", 1, "no kubeconfig"),
    ] {
        check(command(dir.path(), line), status, &[expected]);
    }
}
