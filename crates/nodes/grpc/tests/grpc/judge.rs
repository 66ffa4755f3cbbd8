//! The provider against tests/grpc/main.go: a server on Google's gRPC library, with mutual TLS and
//! Kubernetes' own encoding of a Node. `cargo xtask judge grpc` builds it.

use std::{env, process::Command, time::Duration};

use kogge_api::{ObjectMeta, nodes::InstanceState};
use kogge_provider::{ErrorKind, Provider as _};
use kogge_testkit::{Process, TempDir, process::Leash, skip, wait_until};

use crate::{certificates::Authority, check, server::configure};

/// Returns the server for a format, and the line with its address.
fn start(format: &str, dir: &TempDir) -> Option<(Process, String)> {
    let missing = "the server in Go is not built; cargo xtask judge grpc runs this test";
    let mut command = Command::new(skip::unless_given(env::var_os("KOGGE_GRPC_SERVER"), missing)?);
    command.arg(format).current_dir(dir.path());
    let process =
        Process::spawn("server", command, &dir.path().join("log"), Leash::Watchdog).unwrap();
    let line = wait_until(Duration::from_mins(1), "the server prints its address", || {
        Some(process.log().split_once('\n')?.0.to_owned())
    });
    Some((process, line))
}

#[tokio::test]
async fn group_grows_and_shrinks_in_both_formats() {
    for format in ["1.34", "1.35"] {
        let authority = Authority::new();
        let far = TempDir::new().unwrap();
        let near = TempDir::new().unwrap();
        authority.write(far.path());
        let Some((_server, address)) = start(format, &far) else { return };
        let provider =
            configure(&near, format!("{address}\n{}", authority.write(near.path()))).unwrap();
        let list = async || provider.list().await.unwrap().remove("workers").unwrap().unwrap();

        let group = list().await;
        assert_eq!(
            (group.min, group.size, group.max, group.price.as_deref()),
            (0, 0, 9, Some("0.25"))
        );
        assert_eq!(format!("{:?}", group.template.labels), r#"{"size": "m"}"#);
        assert_eq!(
            format!("{:?}", group.template.capacity),
            r#"{"cpu": "3900m", "memory": "16Gi"}"#
        );
        assert_eq!(group.template.taints[0].effect, "NoSchedule");
        assert!(group.warnings.concat().contains("options: scaleDownUnreadyTime;"), "{group:?}");

        // The quota is two machines.
        provider.set_size(&group, 4).await.unwrap();
        let group = list().await;
        assert_eq!(group.instances["go://3"], InstanceState::Requested);
        check(group.shortage.clone().map_or(Ok(()), Err), ErrorKind::OutOfQuota, "QUOTA_EXCEEDED");
        check(provider.set_size(&group, 5).await, ErrorKind::OutOfQuota, "über 100 %");
        provider.remove(&group, "go://3", 3).await.unwrap();
        provider.set_size(&list().await, 2).await.unwrap();

        let mut group = list().await;
        check(provider.remove(&group, "go://1", 1).await, ErrorKind::Unavailable, "no Node");
        let node = ObjectMeta { name: "node-1".to_owned(), ..ObjectMeta::default() };
        group.leaving.insert("go://1".to_owned(), node);
        provider.remove(&group, "go://1", 2).await.unwrap();
        assert_eq!(list().await.instances.into_keys().collect::<Vec<_>>(), ["go://2", "go://5"]);

        // The client trusts the server, but has a certificate of another authority.
        Authority::new().write(near.path());
        std::fs::copy(far.path().join("cacert"), near.path().join("cacert")).unwrap();
        let error = provider.list().await.unwrap_err();
        assert!(error.to_string().contains("that it accepts cert"), "{error}");
        authority.write(near.path());
        assert_eq!(list().await.size, 2);
    }
}
