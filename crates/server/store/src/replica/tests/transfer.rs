//! Moves of a whole store, and the rotation of its keys.

use tokio::time::timeout;

use super::*;
use crate::replica::simulated::Fault;
use crate::{
    INTERNAL,
    replica::{ReplicaError, inspect},
};

fn entries(count: u64) -> Vec<Entry> {
    let entry = |it| Entry {
        key: format!("/core/secrets/{it:04}").into(),
        value: "hush".into(),
        created: 1,
        modified: it,
    };
    (1..=count).map(entry).collect()
}

#[tokio::test(start_paused = true)]
async fn interrupted_upload_is_refused_and_can_be_repeated() {
    let journal = Link::default();
    let keys = Keys::default();
    journal.faults().next.extend([Fault::LoseAnswer, Fault::LoseRequest]);
    let upload = Upload::prepare(&journal, ID).await.unwrap();
    let all = entries(300);
    assert!(
        timeout(Duration::from_millis(1500), upload.write(&journal, &keys, 300, &all))
            .await
            .is_err()
    );
    assert_eq!(inspect(&journal).await.unwrap().unwrap().check(ID), Err(ReplicaError::Importing));
    let other = Upload::prepare(&journal, Uuid::nil()).await.err();
    assert!(matches!(other, Some(ReplicaError::Foreign { .. })));

    Upload::prepare(&journal, ID)
        .await
        .unwrap()
        .write(&journal, &keys, 310, &all[5..])
        .await
        .unwrap();
    let snapshot = Snapshot::load(&journal, &keys).await.unwrap();
    assert_eq!((snapshot.head().revision, &snapshot.entries[..]), (310, &all[5..]));
    assert_eq!(Upload::prepare(&journal, ID).await.err(), Some(ReplicaError::Present(310)));
}

#[tokio::test(start_paused = true)]
async fn journal_retires_only_without_a_leader() {
    let (leader, follower) = pair().await;
    let journal = leader.link.another();
    let retire =
        async || Snapshot::load(&*journal, &Keys::default()).await?.retire(&*journal).await;
    assert_eq!(retire().await, Err(ReplicaError::InUse("a".into())));
    drop((leader, follower));
    assert_eq!((retire().await, retire().await), (Ok(()), Ok(())));
    assert_eq!(inspect(&*journal).await.unwrap().unwrap().check(ID), Err(ReplicaError::Moved));
}

#[tokio::test(start_paused = true)]
async fn leader_rewrites_all_records_with_its_keys_and_causes_no_event() {
    let journal = Link::default();
    let text = Keys::generate("new");
    let keys = || Keys::parse(&text).unwrap();
    let mut all = entries(300);
    all[0].key = format!("{INTERNAL}ca.key").into();
    Upload::prepare(&journal, ID)
        .await
        .unwrap()
        .write(&journal, &Keys::default(), 300, &all)
        .await
        .unwrap();
    let leader = Node::start(&journal, "a", keys()).await;
    let follower = Node::start(&journal, "b", keys()).await;
    let mut watch = follower.store.watch("", 300).unwrap();
    assert!(leader.leads_within(100).await);
    assert!(timeout(Duration::from_secs(1), watch.next()).await.is_err());
    assert!(journal.data().records.values().all(|it| !it.ends_with(b"hush")));
    assert_eq!(Snapshot::load(&journal, &keys()).await.unwrap().entries, follower.entries().await);
    let without = Snapshot::load(&journal, &Keys::default()).await.err();
    assert!(matches!(without, Some(ReplicaError::Key(_))));
}

#[tokio::test(start_paused = true)]
async fn journal_is_abandoned_only_if_no_follower_takes_over() {
    let (leader, follower) = pair().await;
    let journal = leader.link.another();
    let is_abandoned =
        async || Snapshot::load(&*journal, &Keys::default()).await?.is_abandoned(&*journal).await;
    assert_eq!(is_abandoned().await, Ok(false));
    drop(leader);
    assert_eq!(is_abandoned().await, Ok(false));
    drop(follower);
    assert_eq!(is_abandoned().await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn journal_is_abandoned_after_its_last_leader_has_resigned() {
    let journal = new_journal().await;
    let is_abandoned =
        async || Snapshot::load(&journal, &Keys::default()).await?.is_abandoned(&journal).await;
    assert_eq!(is_abandoned().await, Ok(false));
    let only = Node::start(&journal, "a", Keys::default()).await;
    assert!(only.leads_within(1000).await);
    only.store.leave();
    let Node { _task: task, .. } = only;
    task.join_all().await;
    assert_eq!(is_abandoned().await, Ok(true));
}
