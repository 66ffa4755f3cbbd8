//! One test for each rule of the protocol.

use std::time::Duration;

use futures::{StreamExt as _, future::join_all};
use tokio::time::{Instant, advance, timeout};

use super::*;
use crate::replica::simulated::Fault;
use crate::replica::{ReplicaError, inspect};

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn follower_has_the_events_of_the_leader_and_refuses_writes() {
    let (leader, follower) = pair().await;
    let watches = [&leader, &follower].map(|it| it.store.watch("/", 0).unwrap().take(601));
    let delete = Op { key: "/1".into(), expect: Expect::Anything, change: Change::Delete };
    let large = "x".repeat(20_000);
    let txns = (0..599).map(|it| vec![put(&format!("/{}", it % 200), &large)]);
    let txns = txns.chain([vec![put("/z", "1"), delete]]);
    let revisions = join_all(txns.map(|it| leader.store.txn(it))).await;
    assert!(revisions.into_iter().map(Result::unwrap).eq(1..=600));
    let events = join_all(watches.map(futures::StreamExt::collect::<Vec<_>>)).await;
    assert!(events[0] == events[1]);
    assert!(leader.link.data().commits.len() < 20);
    assert!(matches!(follower.put("/a", "1").await, Err(TxnError::NotLeader)));
}

#[tokio::test(start_paused = true)]
async fn barrier_waits_for_an_acknowledged_write() {
    let (leader, follower) = pair().await;
    follower.link.faults().lags_until = Some(Instant::now() + SECOND);
    leader.put("/a", "1").await.unwrap();
    assert_eq!(follower.store.get("/a"), None);
    assert_eq!(follower.entries().await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn follower_takes_over_only_after_the_permit_has_ended() {
    let (leader, follower) = pair().await;
    assert!(!follower.leads_within(20_000).await);
    leader.link.faults().is_cut = true;
    assert!(!follower.leads_within(2_100).await);
    assert!(!leader.store.has_permit());
    assert!(follower.leads_within(1_700).await);
    assert!(timeout(SECOND, leader.store.barrier()).await.is_err());
    assert!(matches!(leader.store.ended().await, ReplicaError::CutOff { .. }));
}

#[tokio::test(start_paused = true)]
async fn loser_of_an_election_follows_the_winner_at_once() {
    let (leader, first) = pair().await;
    let second = Node::start(&leader.link, "c", Keys::default()).await;
    assert!(!second.leads_within(1_000).await);
    leader.store.leave();
    for node in [&first, &second] {
        let mut leadership = node.store.leadership();
        let next_term = leadership.wait_for(|it| it.term == 2);
        assert!(timeout(Duration::from_millis(50), next_term).await.is_ok());
    }
}

#[tokio::test(start_paused = true)]
async fn leader_that_leaves_is_replaced_at_once() {
    let (leader, follower) = pair().await;
    leader.store.leave();
    assert!(follower.leads_within(50).await);
    assert!(!leader.store.has_permit());
    assert!(matches!(leader.put("/a", "1").await, Err(TxnError::NotLeader)));
}

#[tokio::test(start_paused = true)]
async fn outage_of_the_journal_deposes_nobody() {
    let (leader, follower) = pair().await;
    for is_cut in [true, false] {
        leader.link.faults().is_cut = is_cut;
        follower.link.faults().is_cut = is_cut;
        assert!(!follower.leads_within(6_000).await);
    }
    assert!(leader.store.has_permit());
}

#[tokio::test(start_paused = true)]
async fn commit_without_a_clear_answer_happens_once() {
    let (leader, follower) = pair().await;
    let faults = [Fault::LoseAnswer, Fault::LoseRequest, Fault::Delay(SECOND * 2), Fault::Fill];
    for (fault, revision) in faults.into_iter().zip(1..) {
        leader.link.faults().next.push_back(fault);
        assert_eq!(leader.put("/a", "1").await.unwrap(), revision, "{fault:?}");
    }
    assert!(!follower.leads_within(5_000).await);
    assert_eq!(follower.entries().await[0].modified, 4);
}

#[tokio::test(start_paused = true)]
async fn request_that_is_delayed_past_a_takeover_is_never_committed() {
    let (leader, follower) = pair().await;
    leader.link.faults().next.extend([Fault::Delay(SECOND * 6); 5]);
    assert!(matches!(leader.put("/a", "1").await, Err(TxnError::Unknown)));
    assert_eq!(leader.store.ended().await, ReplicaError::Superseded);
    assert!(timeout(SECOND * 10, follower.store.ended()).await.is_err());
    assert_eq!((follower.entries().await, follower.link.data().records.len()), (vec![], 0));
}

#[tokio::test(start_paused = true)]
async fn full_journal_refuses_writes_and_changes_nothing() {
    let (leader, follower) = pair().await;
    leader.link.data().is_full = true;
    assert!(matches!(leader.put("/a", "1").await, Err(TxnError::Unavailable(_))));
    assert!(matches!(leader.store.ended().await, ReplicaError::CutOff { .. }));
    assert_eq!(follower.entries().await, []);
    leader.link.data().is_full = false;
    assert!(follower.leads_within(1_000).await);
}

#[tokio::test(start_paused = true)]
async fn follower_that_missed_changes_loads_them_and_ends_its_watches() {
    let (leader, follower) = pair().await;
    let mut watch = follower.store.watch("/", 0).unwrap();
    follower.link.faults().is_cut = true;
    advance(SECOND).await;
    leader.put("/a", "1").await.unwrap();
    let newest = leader.link.data().commits.len() as u64;
    leader.link.data().compacted = newest;
    follower.link.faults().is_cut = false;
    assert_eq!(follower.entries().await.len(), 1);
    assert_eq!(watch.next().await, None);
    assert!(follower.store.watch("/", 0).is_err());
}

#[tokio::test(start_paused = true)]
async fn follower_that_is_cut_off_ends_its_watches() {
    let (_leader, follower) = pair().await;
    let mut watch = follower.store.watch("/", 0).unwrap();
    follower.link.faults().is_cut = true;
    assert_eq!(timeout(SECOND * 11, watch.next()).await, Ok(None));
    assert!(!follower.store.is_current());
}

#[tokio::test(start_paused = true)]
async fn older_or_empty_journal_ends_all_replicas() {
    for (is_emptied, why) in [(false, ReplicaError::Rewound), (true, ReplicaError::Emptied)] {
        let (leader, follower) = pair().await;
        let older = if is_emptied {
            crate::replica::simulated::Data::default()
        } else {
            leader.link.data().clone()
        };
        leader.put("/a", "1").await.unwrap();
        follower.entries().await;
        *leader.link.data() = older.clone();
        assert_eq!(follower.store.ended().await, why);
        assert_eq!(leader.store.ended().await, ReplicaError::Superseded);
        assert_eq!(leader.link.data().commits.len(), older.commits.len());
    }
}

#[tokio::test(start_paused = true)]
async fn follower_that_shuts_down_leaves_the_lead_to_another() {
    let (leader, follower) = pair().await;
    follower.store.begin_shutdown();
    leader.store.leave();
    assert!(!follower.leads_within(5000).await);
    let other = Node::start(&leader.link, "c", Keys::default()).await;
    other.store.elected().await.unwrap();
    other.put("a", "1").await.unwrap();
    assert_eq!(follower.entries().await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn concurrent_writers_share_commits_and_a_single_one_never_waits() {
    let (leader, _follower) = pair().await;
    let write = async |writer: u64| {
        for _ in 0..20 {
            // Each writer needs another time between two writes.
            let _ = timeout(Duration::from_millis(writer), std::future::pending::<()>()).await;
            leader.put(&format!("/{writer}"), "x").await.unwrap();
        }
    };
    let start = Instant::now();
    write(0).await;
    assert!(start.elapsed() <= Duration::from_millis(20 * 4 + 4), "{:?}", start.elapsed());
    let counter = async || inspect(&*leader.link).await.unwrap().unwrap().counter;
    let before = counter().await;
    join_all((0..8).map(write)).await;
    assert!(counter().await - before <= 23);
}

#[tokio::test(start_paused = true)]
async fn slow_journal_lengthens_the_permit_and_the_wait_of_followers() {
    let (leader, follower) = pair().await;
    leader.link.data().write_time = Duration::from_millis(3500);
    assert!(!follower.leads_within(20_000).await);
    for _ in 0..100 {
        assert!(leader.store.has_permit() && !follower.leads_within(100).await);
    }
    leader.link.faults().is_cut = true;
    leader.link.data().write_time = Duration::ZERO;
    assert!(follower.leads_within(15_000).await);
    assert!(!leader.store.has_permit());
}
